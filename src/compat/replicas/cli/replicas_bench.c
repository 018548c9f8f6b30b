#include "compat/replicas/cli/replicas_bench.h"

#include "base/os/clock.h"
#include "cli/table.h"

#define NODE_COUNT 3

enum step { WRITE, READ, FAIL, RECOVER, STEP_COUNT };

static const char *const STEPS[] = {"write", "read", "fail", "recover"};

/* The older system's times in seconds; negative = not measured. */
struct figures {
    double published[STEP_COUNT];
    double repeated[STEP_COUNT]; /* Measured again on a two-core machine. */
};

static const struct scenario {
    const char *strategy;
    int factor;
    size_t keys;
    struct figures figures;
} scenarios[] = {
    {"consistent",
     2,
     10,
     {.published = {0.1703, 0.0105, 0.0200, 0.0100}, .repeated = {0.0161, 0.0006, -1, -1}}},
    {"full",
     3,
     5,
     {.published = {0.1118, 0.0000, 0.0000, 0.2274}, .repeated = {0.0120, 0.0003, -1, 0.0121}}},
};

#define SCENARIO_COUNT (sizeof scenarios / sizeof scenarios[0])

struct bench {
    const struct replicas_client *client;
    FILE *out;
    FILE *errors;
};

static double now_s(void)
{
    return (double)clock_monotonic_us() / 1e6;
}

/* Sends one request, which must succeed. Unless `value` is negative, the answer must contain that
 * value. */
static bool call_or_fail(
    const struct bench *bench, const char *method, const char *path, json_t *body, int value)
{
    json_t *answer = NULL;
    const int status = replicas_call(bench->client, method, path, bytes_of_text(""), body, &answer);
    const json_t *found = json_object_get(answer, "value");
    const bool is_right = status == 200 && (value < 0 || json_integer_value(found) == value);
    if (!is_right) {
        (void)fprintf(bench->errors, "quorate bench: %s %s: status %d, %s\n", method, path, status,
                      replicas_message(answer));
    }
    json_decref(answer);
    return is_right;
}

static bool set_strategy(const struct bench *bench, const struct scenario *scenario)
{
    json_t *body = json_pack("{s:s,s:i}", "strategy", scenario->strategy, "replication_factor",
                             scenario->factor);
    return call_or_fail(bench, "POST", "/set_replication_strategy", body, -1);
}

/* Each run uses its own keys, because /write refuses an existing key. */
static bool write_keys(const struct bench *bench, const char *run, size_t keys)
{
    bool is_fine = true;
    for (size_t i = 0; i < keys && is_fine; i++) {
        char name[80];
        (void)snprintf(name, sizeof name, "%s_%zu_%zu", run, keys, i);
        json_t *body = json_pack("{s:s,s:I}", "key", name, "value", (json_int_t)i);
        is_fine = call_or_fail(bench, "POST", "/write", body, -1);
    }
    return is_fine;
}

static bool read_keys(const struct bench *bench, const char *run, size_t keys)
{
    bool is_fine = true;
    for (size_t i = 0; i < keys && is_fine; i++) {
        char path[100];
        (void)snprintf(path, sizeof path, "/read/%s_%zu_%zu", run, keys, i);
        is_fine = call_or_fail(bench, "GET", path, NULL, (int)i);
    }
    return is_fine;
}

/* Fails or recovers the nodes one after the other, as the published scenarios do. */
static bool ask_for_each_node(const struct bench *bench, const char *verb)
{
    bool is_fine = true;
    for (size_t i = 0; i < NODE_COUNT && is_fine; i++) {
        char path[32];
        (void)snprintf(path, sizeof path, "/%s/%zu", verb, i);
        is_fine = call_or_fail(bench, "POST", path, NULL, -1);
    }
    return is_fine;
}

static bool run_step(const struct bench *bench, enum step step, const char *run, size_t keys)
{
    switch (step) {
    case WRITE: return write_keys(bench, run, keys);
    case READ: return read_keys(bench, run, keys);
    case FAIL:
    case RECOVER: return ask_for_each_node(bench, STEPS[step]);
    case STEP_COUNT: break;
    }
    return false;
}

static const struct table_column COLUMNS[] = {{"", "strategy", -11},
                                              {"", "keys", 7},
                                              {"", " seconds", -9},
                                              {"", "published", 10},
                                              {"", "repeated", 10},
                                              {"", "quorate", 10},
                                              {0}};

static const char *format_figure(double seconds, char out[24])
{
    (void)snprintf(out, 24, seconds < 0 ? "-" : "%.4f", seconds);
    return out;
}

static bool run_scenario(const struct bench *bench, const struct scenario *scenario, size_t keys)
{
    const bool is_published = keys == scenario->keys;
    bool is_fine = set_strategy(bench, scenario);
    for (size_t step = 0; step < STEP_COUNT && is_fine; step++) {
        const double began_s = now_s();
        is_fine = run_step(bench, (enum step)step, scenario->strategy, keys);
        const double took_s = now_s() - began_s;
        char texts[3][24];
        table_print_line(
            COLUMNS, bench->out, "%s\t%zu\t %s\t%s\t%s\t%s", scenario->strategy, keys, STEPS[step],
            format_figure(is_published ? scenario->figures.published[step] : -1, texts[0]),
            format_figure(is_published ? scenario->figures.repeated[step] : -1, texts[1]),
            format_figure(took_s, texts[2]));
        (void)fflush(bench->out);
    }
    /* Not timed: checks that the recovery lost no keys. */
    return is_fine && read_keys(bench, scenario->strategy, keys);
}

enum cli_exit replicas_bench_run(const struct replicas_client *client,
                                 size_t keys,
                                 FILE *out,
                                 FILE *errors)
{
    const struct bench bench = {.client = client, .out = out, .errors = errors};
    bool is_fine = true;
    table_print_titles(COLUMNS, out);
    for (size_t i = 0; i < SCENARIO_COUNT && is_fine; i++) {
        is_fine = run_scenario(&bench, &scenarios[i], scenarios[i].keys);
    }
    for (size_t i = 0; i < SCENARIO_COUNT && is_fine && keys > 0; i++) {
        is_fine = keys == scenarios[i].keys || run_scenario(&bench, &scenarios[i], keys);
    }
    return is_fine ? CLI_OK : CLI_ERROR;
}
