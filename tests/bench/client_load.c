/* The GETs and SETs of `quorate bench`, through one handle of libquorate.
 *
 * usage: client_load [flags of quorate bench]
 *
 * The library has its own connections and loop, so this shares only the flags, the requests and the
 * output with the generator. --clients times --pipeline requests are in flight, in a closed loop on
 * uniform keys of keyspace 0, at its default level. There are no latencies. The output is JSON.
 */
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/load/mix.h"
#include "cli/load/print.h"
#include "server/commands/commands.h"

#include <quorate/quorate.h>
#include <unistd.h>

struct run {
    struct mix mix;
    struct load_result result;
    uint64_t from_us; /* The end of the warm-up. */
    uint64_t end_us;
    uint64_t now_us; /* As of the last poll. */
};

static void count_error(struct run *run, const struct quorate *db)
{
    if (run->result.errors++ == 0) {
        (void)snprintf(run->result.error, LOAD_ERROR_SIZE, "%s", quorate_error(db));
    }
}

static void on_reply(struct quorate *db, int code, const struct quorate_reply *reply, void *context)
{
    struct run *run = context;
    if (code != QUORATE_OK) {
        count_error(run, db);
        return;
    }
    run->result.all_operations++;
    run->result.operations += run->now_us >= run->from_us && run->now_us < run->end_us;
    run->result.misses += quorate_reply_type(reply) == QUORATE_NIL;
}

static void send_request(struct run *run, struct quorate *db)
{
    const struct load_request request = mix_next(&run->mix, run->now_us);
    const struct quorate_bytes words[] = {quorate_text(request.is_read ? "GET" : "SET"),
                                          {request.key, LOAD_KEY_SIZE},
                                          {request.value.data, request.value.size}};
    if (quorate_send(db, words, request.is_read ? 2 : 3, NULL, on_reply, run) != QUORATE_OK) {
        count_error(run, db);
    }
}

/* Each request ends within the library's timeout, which bounds the last polls. */
static void run_loop(struct run *run, struct quorate *db, const struct load_plan *plan)
{
    run->now_us = clock_monotonic_us();
    run->from_us = run->now_us + plan->warm_up_us;
    run->end_us = run->from_us + plan->duration_us;
    run->result.measured_us = plan->duration_us;
    size_t in_flight = 0;
    do {
        for (; run->now_us < run->end_us && in_flight < plan->client_count * plan->pipeline;
             in_flight++) {
            send_request(run, db);
        }
        in_flight = (size_t)quorate_poll(db, plan->timeout_ms);
        run->now_us = clock_monotonic_us();
    } while (run->now_us < run->end_us || in_flight > 0);
}

static int measure(const struct options *options, struct quorate *db)
{
    const struct load_plan plan = {.client_count = options_number(options, "clients"),
                                   .pipeline = options_number(options, "pipeline"),
                                   .warm_up_us = options_number(options, "warm-up-ms") * 1000,
                                   .duration_us = options_number(options, "duration-ms") * 1000,
                                   .timeout_ms = (int)options_number(options, "timeout-ms"),
                                   .read_percent = options_number(options, "reads"),
                                   .key_count = options_number(options, "keys"),
                                   .value_size = options_number(options, "value-size"),
                                   .output = CLI_JSON,
                                   .out = stdout};
    struct run *run = heap_alloc(sizeof *run);
    mix_init(&run->mix, &plan, clock_monotonic_us());
    run_loop(run, db, &plan);
    load_print_result(&plan, &run->result);
    const int code = run->result.errors == 0 ? CLI_OK : CLI_ERROR;
    if (code != CLI_OK) {
        (void)fprintf(stderr, "client_load: requests failed, the first with: %s\n",
                      run->result.error);
    }
    mix_deinit(&run->mix);
    heap_free(run);
    return code;
}

static int open_and_measure(const struct options *options)
{
    const char *password = options_variable(options, "QUORATE_PASSWORD");
    struct quorate *db = NULL;
    int code = CLI_USAGE;
    if (quorate_open(options_text(options, "nodes"), &db) == QUORATE_OK &&
        (password == NULL || quorate_set_credentials(db, options_variable(options, "QUORATE_USER"),
                                                     password) == QUORATE_OK)) {
        code = measure(options, db);
    } else {
        (void)fputs("client_load: libquorate refuses --nodes or the login\n", stderr);
    }
    quorate_close(db);
    return code;
}

int main(int argc, char **argv)
{
    struct options options;
    int code = CLI_OK;
    if (options_begin(&options, &bench_options, argc - 1, argv + 1, environ, &code)) {
        code = open_and_measure(&options);
    }
    options_deinit(&options);
    return code;
}
