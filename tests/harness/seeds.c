/* Seeds; see seeds.h. */
#include "harness/seeds.h"

#include "base/bytes.h"
#include "harness/test.h"

#include <signal.h>
#include <unistd.h>

static char seed_line[64]; /* Ready for the handler, which may not format. */
static size_t seed_line_size;

/* A failed Q_CHECK aborts: the seed must still be known. */
static void print_seed(int number)
{
    if (write(STDERR_FILENO, seed_line, seed_line_size) > 0) {
        (void)signal(number, SIG_DFL);
        (void)raise(number);
    }
}

static uint64_t number_of(const char *prefix, const char *name, uint64_t fallback)
{
    char variable[64];
    (void)snprintf(variable, sizeof variable, "%s_%s", prefix, name);
    const char *text = getenv(variable);
    int64_t value = 0;
    if (text == NULL || !bytes_to_int64(bytes_of_text(text), &value) || value < 0) {
        return fallback;
    }
    return (uint64_t)value;
}

struct seeds seeds_of(const char *prefix, uint64_t runs_default)
{
    const uint64_t only = number_of(prefix, "SEED", 0);
    return (struct seeds){
        .first = only != 0 ? only : number_of(prefix, "FIRST", 1),
        .count = only != 0 ? 1 : number_of(prefix, "RUNS", runs_default),
    };
}

uint64_t seeds_count(uint64_t short_count, uint64_t long_count)
{
    return number_of("QUORATE", "LONG", 0) == 1 ? long_count : short_count;
}

void seeds_announce(uint64_t seed)
{
    const int size =
        snprintf(seed_line, sizeof seed_line, "# aborted at seed %llu\n", (unsigned long long)seed);
    REQUIRE(size > 0);
    seed_line_size = (size_t)size;
    (void)signal(SIGABRT, print_seed);
}
