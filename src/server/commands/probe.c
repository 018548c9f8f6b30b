/* `quorate probe`: the health check and the stop hook of a container. */
#include "server/probe.h"

#include "base/os/clock.h"
#include "server/commands/commands.h"

#include <poll.h>
#include <stdio.h>

#define POLL_MS           250
#define PROGRESS_EVERY_MS 5000

static const struct option_spec specs[] = {
    {"socket", OPTION_TEXT, false, "",
     "the node's --probe-socket; default QUORATE_PROBE_SOCKET, which the image sets", 0, 0, NULL},
    {"timeout-ms", OPTION_NUMBER, false, "3000", "how long to wait for the answer", 1, 600000,
     NULL},
    {"may-stop", OPTION_SWITCH, false, "false",
     "exit 0 only if every shard would still take writes without this node", 0, 0, NULL},
    {"wait-s", OPTION_NUMBER, false, "0",
     "with --may-stop: seconds to wait until the node may stop", 0, 604800, NULL},
};

static const struct option_table probe_options = {
    .command = "probe",
    .purpose = "Exits 0 if the node in this container responds, whatever its profile and ports.",
    .examples = "  quorate probe\n"
                "  quorate probe --socket node --timeout-ms 1000\n"
                "  quorate probe --may-stop --wait-s 300\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
};

static enum cli_exit fail(enum cli_exit code, const char *reason)
{
    (void)fprintf(stderr, "quorate probe: %s\n", reason);
    return code;
}

static enum cli_exit await_stop(const char *name, int timeout_ms, uint64_t wait_ms)
{
    const uint64_t end_ms = clock_monotonic_ms() + wait_ms;
    uint64_t progress_at_ms = 0;
    char text[PROBE_TEXT_SIZE];
    enum stop_check verdict = probe_ask_may_stop(name, timeout_ms, text);
    while (verdict == STOP_NOT_YET && clock_monotonic_ms() < end_ms) {
        if (clock_monotonic_ms() >= progress_at_ms) {
            progress_at_ms = clock_monotonic_ms() + PROGRESS_EVERY_MS;
            (void)fprintf(stderr, "quorate probe: waiting: %s\n", text);
        }
        (void)poll(NULL, 0, POLL_MS);
        verdict = probe_ask_may_stop(name, timeout_ms, text);
    }
    if (verdict != STOP_ALLOWED) {
        return fail(CLI_ERROR, text);
    }
    (void)puts(text);
    return CLI_OK;
}

static enum cli_exit run(const struct options *options, const struct cluster_client *client)
{
    (void)client;
    const char *name = options_is_set(options, "socket")
                           ? options_text(options, "socket")
                           : options_variable(options, "QUORATE_PROBE_SOCKET");
    char text[PROBE_TEXT_SIZE] = "give --socket or QUORATE_PROBE_SOCKET: the node's --probe-socket";
    if (name == NULL || !probe_name_check(name, text, sizeof text)) {
        return fail(CLI_USAGE, text);
    }
    const int timeout_ms = (int)options_number(options, "timeout-ms");
    const uint64_t wait_ms = options_number(options, "wait-s") * 1000;
    if (options_switch(options, "may-stop")) {
        return await_stop(name, timeout_ms, wait_ms);
    }
    if (wait_ms > 0) {
        return fail(CLI_USAGE, "--wait-s needs --may-stop");
    }
    if (!probe_ask(name, timeout_ms, text)) {
        return fail(CLI_ERROR, text);
    }
    (void)puts("ok");
    return CLI_OK;
}

const struct subcommand probe_command = {"probe", &probe_options, .run = run};
