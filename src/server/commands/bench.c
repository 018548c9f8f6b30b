/* `quorate bench`: its flags. The work is done in cli/load. */
#include "base/os/heap.h"
#include "cli/connect/cli_tls.h"
#include "cli/load/print.h"
#include "cli/load/protocol.h"
#include "core/cluster/slot.h"
#include "server/commands/commands.h"

#include <inttypes.h>
#include <sys/resource.h>

#define DAY_MS 86400000
#define MIB    ((uint64_t)1024 * 1024)
/* Limit on the total size of the values in flight, which the load generator may all buffer at
 * once. */
#define IN_FLIGHT_SIZE_MAX (1024 * MIB)

static const struct option_spec specs[] = {
    CLUSTER_OPTIONS,
    {"nodes", OPTION_URLS, false, "127.0.0.1:7480",
     "Redis addresses, instead of --url; clients connect to them in turn", 0, 0, NULL},
    {"cluster-aware", OPTION_SWITCH, false, "false",
     "send each request to the node that leads its key at the start", 0, 0, NULL},
    KEYSPACE_OPTION,
    {"level", OPTION_TEXT, false, "", "consistency level (default: the keyspace's)", 0, 0, NULL},
    {"clients", OPTION_NUMBER, false, "50", "clients, each with its own connections", 1, 10000,
     NULL},
    {"pipeline", OPTION_NUMBER, false, "1", "requests that a client may have in flight", 1, 1024,
     NULL},
    {"rate", OPTION_NUMBER, false, "0",
     "requests a second of all clients (open loop); 0: as fast as replies come", 0, 100000000,
     NULL},
    {"duration-ms", OPTION_NUMBER, false, "10000", "how long to measure; Ctrl-C ends it sooner", 1,
     DAY_MS, NULL},
    {"warm-up-ms", OPTION_NUMBER, false, "1000", "duration of the load before measuring starts", 0,
     DAY_MS, NULL},
    {"reads", OPTION_NUMBER, false, "50", "percent of the requests that are GET; the rest are SET",
     0, 100, NULL},
    {"fill", OPTION_SWITCH, false, "false",
     "write each key once, instead of running for a fixed time", 0, 0, NULL},
    {"keys", OPTION_NUMBER, false, "100000", "number of keys, from bench:0000000000 on", 1,
     LOAD_KEYS_MAX, NULL},
    {"distribution", OPTION_CHOICE, false, "uniform", "how keys are drawn", 0, 0, "uniform|zipf"},
    {"value-size", OPTION_SIZE, false, "128", "bytes of a value", 0, 16 * MIB, NULL},
    {"every-ms", OPTION_NUMBER, false, "0", "interval between progress lines; 0 prints none", 0,
     60000, NULL},
    {"output", OPTION_CHOICE, false, "table", "output format, also -o", 0, 0, "table|json|plain"},
    {"timeout-ms", OPTION_NUMBER, false, "15000", "give up after this long without a reply", 1,
     600000, NULL},
};

const struct option_table bench_options = {
    .command = "bench",
    .purpose = "Puts a cluster under load, and prints throughput and latency. Its keys stay there.",
    .examples = "  quorate bench --fill --pipeline 16\n"
                "  quorate bench --reads 95 --distribution zipf --cluster-aware\n"
                "  quorate bench --reads 0 --rate 5000 --every-ms 1000\n"
                "  quorate bench replicas --help\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
};

static struct load_plan plan_of(const struct options *options, const struct load_protocol *protocol)
{
    const char form = options_text(options, "output")[0];
    return (struct load_plan){
        .protocol = protocol,
        .slot_of = options_switch(options, "cluster-aware") ? slot_of_key : NULL,
        .keyspace = options_text(options, "keyspace"),
        .level = options_text(options, "level"),
        .client_count = options_number(options, "clients"),
        .pipeline = options_number(options, "pipeline"),
        .rate = options_number(options, "rate"),
        .warm_up_us = options_number(options, "warm-up-ms") * 1000,
        .duration_us = options_number(options, "duration-ms") * 1000,
        .timeout_ms = (int)options_number(options, "timeout-ms"),
        .fills = options_switch(options, "fill"),
        .read_percent = options_number(options, "reads"),
        .key_count = options_number(options, "keys"),
        .is_zipf = strcmp(options_text(options, "distribution"), "zipf") == 0,
        .value_size = options_number(options, "value-size"),
        .interval_us = options_number(options, "every-ms") * 1000,
        .output = form == 'j'   ? CLI_JSON
                  : form == 'p' ? CLI_PLAIN
                                : CLI_TABLE,
        .out = stdout,
    };
}

static void allow_many_connections(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        limit.rlim_cur = limit.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &limit); /* On failure, a connect reports the limit. */
    }
}

static enum cli_exit report(const struct load_plan *plan, const struct load_result *result)
{
    load_print_result(plan, result);
    const bool is_printed = fflush(plan->out) == 0;
    if (result->errors > 0) {
        (void)fprintf(stderr, "quorate bench: %" PRIu64 " requests failed, the first with: %s\n",
                      result->errors, result->error);
    }
    if (result->unsent > 0) {
        (void)fprintf(
            stderr,
            "quorate bench: %" PRIu64
            " requests were due and never sent; lower --rate, or raise --clients or --pipeline\n",
            result->unsent);
    }
    return is_printed && result->errors == 0 && result->unsent == 0 ? CLI_OK : CLI_ERROR;
}

static enum cli_exit run(const struct load_plan *plan)
{
    if (plan->client_count * plan->pipeline * plan->value_size > IN_FLIGHT_SIZE_MAX) {
        (void)fputs("quorate bench: more than 1 GiB would be in flight; lower --clients, "
                    "--pipeline or --value-size\n",
                    stderr);
        return CLI_USAGE;
    }
    allow_many_connections();
    struct load_result *result = heap_alloc(sizeof *result);
    enum cli_exit code = CLI_ERROR;
    if (load_run(plan, result)) {
        code = report(plan, result);
    } else {
        (void)fprintf(stderr, "quorate bench: %s\n", result->error);
    }
    heap_free(result);
    return code;
}

/* With a URL, the load goes to those nodes that answer. With --nodes, all must answer. */
static enum cli_exit locate_and_run(struct options *options, const struct load_protocol *protocol)
{
    struct locator *locator = cluster_options_read(options, NULL, NULL);
    if (locator == NULL) {
        return CLI_USAGE;
    }
    struct buf nodes = {0};
    char error[LOCATOR_ERROR_SIZE];
    enum cli_exit code = CLI_ERROR;
    if (locator_find_all(locator, cluster_options_has(options, "nodes"), &nodes, error)) {
        struct load_plan plan = plan_of(options, protocol);
        plan.nodes = (const char *)buf_bytes(&nodes).data;
        code = run(&plan);
    } else {
        (void)fprintf(stderr, "quorate bench: %s\n", error);
    }
    buf_deinit(&nodes);
    heap_free(locator);
    return code;
}

int bench_load_main(const struct load_protocol *protocol,
                    int argc,
                    char *const *argv,
                    char *const *environment)
{
    struct options options;
    int code = CLI_OK;
    if (options_begin(&options, &bench_options, argc, argv, environment, &code)) {
        code = (int)locate_and_run(&options, protocol);
    }
    options_deinit(&options);
    return code;
}

int bench_main(int argc, char *const *argv, char *const *environment)
{
    if (argc > 0 && strcmp(argv[0], "replicas") == 0) {
        cli_tls_turn_off();
        return subcommand_run(&bench_command, argc, argv, environment);
    }
    return bench_load_main(&load_resp, argc, argv, environment);
}
