/* `quorate probe`: the health check of the container image. */
#include "server/commands/commands.h"
#include "server/config/config.h"
#include "server/probe.h"

#include <stdio.h>

static const struct option_spec specs[] = {
    {"socket", OPTION_TEXT, false, "",
     "the node's --probe-socket; default QUORATE_PROBE_SOCKET, which the image sets", 0, 0, NULL},
    {"timeout-ms", OPTION_NUMBER, false, "3000", "how long to wait for the answer", 1, 600000,
     NULL},
};

const struct option_table probe_options = {
    .command = "probe",
    .purpose = "Exits 0 if the node in this container responds, whatever its profile and ports.",
    .examples = "  quorate probe\n"
                "  quorate probe --socket node --timeout-ms 1000\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
    .flags_only = true,
};

static int run(const struct options *options)
{
    const char *name = options_is_set(options, "socket")
                           ? options_text(options, "socket")
                           : options_variable(options, "QUORATE_PROBE_SOCKET");
    char error[200] = "give --socket or QUORATE_PROBE_SOCKET: the node's --probe-socket";
    int code = EXIT_USAGE;
    if (name != NULL && probe_name_check(name, error, sizeof error)) {
        const int timeout_ms = (int)options_number(options, "timeout-ms");
        code = probe_ask(name, timeout_ms, error, sizeof error) ? EXIT_OK : EXIT_ERROR;
    }
    if (code == EXIT_OK) {
        (void)puts("ok");
    } else {
        (void)fprintf(stderr, "quorate probe: %s\n", error);
    }
    return code;
}

int probe_main(int argc, char *const *argv, char *const *environment)
{
    struct options options;
    int code = EXIT_OK;
    if (options_begin(&options, &probe_options, argc, argv, environment, &code)) {
        code = run(&options);
    }
    options_deinit(&options);
    return code;
}
