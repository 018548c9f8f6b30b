/* `quorate bench replicas`: starts a temporary cluster, benchmarks it, and deletes it. */
#include "compat/replicas/cli/replicas_bench.h"
#include "compat/replicas/front/replicas.h"
#include "server/commands/commands.h"
#include "server/config/config.h"
#include "server/dev/child.h"
#include "server/program.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define TIMEOUT_MS 60000

static const struct option_spec specs[] = {
    {"keys", OPTION_NUMBER, false, "100", "repeat the run with this many keys; 0 skips that", 0,
     10000000, NULL},
    {"port", OPTION_NUMBER, false, "5900",
     "port of the test cluster; its nodes' ports are 10,000 higher", 1024, 50000, NULL},
    {"dir", OPTION_PATH, false, "/tmp", "directory for temporary data, on the disk to measure", 0,
     0, NULL},
};

static const struct option_table table = {
    .command = "bench replicas",
    .purpose =
        "Starts three nodes, runs the scenarios that an older system was measured with, and\n"
        "prints its figures beside ours.",
    .examples = "  quorate bench replicas\n"
                "  quorate bench replicas --keys 100000\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
};

/* Runs in the child: executes the server, which gets SIGTERM when the parent exits. */
static _Noreturn void become_server(const char *port, const char *directory, pid_t parent)
{
    char log[600];
    char data[600];
    (void)snprintf(log, sizeof log, "%s/log", directory);
    (void)snprintf(data, sizeof data, "--data-dir=%s/data", directory);
    (void)setpgid(0, 0);
    (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
    const int fd = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (getppid() == parent && fd >= 0 && dup2(fd, 1) >= 0 && dup2(fd, 2) >= 0) {
        (void)execl(program_path(), "quorate", "serve", "--profile=replicas", port, "3", data,
                    "--token=" REPLICAS_TOKEN_DEFAULT, (char *)NULL);
    }
    _exit(EXIT_ERROR);
}

/* Polls until the server answers, which it does once its nodes are ready. Returns false if the
 * server exits or time runs out. */
static bool is_ready(const struct replicas_client *client, pid_t server)
{
    for (int tries = 0; tries < 600 && waitpid(server, NULL, WNOHANG) == 0; tries++) {
        json_t *answer = NULL;
        const int status = replicas_call(client, "GET", "/nodes", bytes_of_text(""), NULL, &answer);
        json_decref(answer);
        if (status == 200) {
            return true;
        }
        (void)usleep(100000);
    }
    return false;
}

static enum cli_exit run_bench(const struct options *options, const struct cluster_client *tool)
{
    char directory[500];
    char address[32];
    const char *port = options_text(options, "port");
    (void)snprintf(directory, sizeof directory, "%.400s/quorate-bench-XXXXXX",
                   options_text(options, "dir"));
    (void)snprintf(address, sizeof address, "127.0.0.1:%s", port);
    if (mkdtemp(directory) == NULL) {
        (void)fprintf(stderr, "quorate bench: cannot make directory %s\n", directory);
        return CLI_ERROR;
    }
    const pid_t parent = getpid();
    const pid_t server = fork();
    if (server == 0) {
        become_server(port, directory, parent);
    }
    const struct replicas_client client = {
        .address = address, .token = REPLICAS_TOKEN_DEFAULT, .timeout_ms = TIMEOUT_MS};
    if (server < 0 || !is_ready(&client, server)) {
        (void)fprintf(stderr, "quorate bench: its cluster does not start; see %s/log\n", directory);
        return CLI_ERROR;
    }
    const enum cli_exit code =
        replicas_bench_run(&client, options_number(options, "keys"), tool->out, tool->errors);
    (void)kill(server, SIGTERM);
    (void)waitpid(server, NULL, 0);
    (void)dev_remove_tree(directory);
    return code;
}

static const struct subcommand replicas = {"replicas", &table, .run = run_bench};
const struct subcommands bench_command = {
    .name = "bench", .purpose = "Measures a cluster.", .subcommands = &replicas, .count = 1};
