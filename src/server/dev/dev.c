/* `quorate dev`: runs a whole cluster on this machine, as real processes under one supervisor.
 *
 * The nodes run the ordinary `quorate serve`, with flags generated here. A node that dies is
 * restarted, unless --no-restart is given. The nodes end when the supervisor dies, and Ctrl-C stops
 * everything within a bounded time. The "lab" (lab.h) is the supervisor's HTTP API for injecting
 * faults.
 */
#include "base/bytes.h"
#include "base/limits.h"
#include "base/os/clock.h"
#include "cli/connect/cli_tls.h"
#include "server/commands/commands.h"
#include "server/config/config.h"
#include "server/dev/banner.h"
#include "server/dev/control.h"
#include "server/dev/lab.h"
#include "server/dev/ready.h"
#include "server/dev/tls.h"
#include "server/program.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define LOOK_MS      100
#define PATIENCE_MS  5000  /* Interval between reports of nodes that are not ready. */
#define STOP_MS      10000 /* From TERM to KILL. */
#define STOP_WAIT_MS 15000 /* `dev stop` waits a little longer than STOP_MS. */
#define CLUSTER_SIZE ((size_t)NODES_MAX * 24)
#define PID_FILE     "dev.pid"
#define DETACHED_LOG "dev.log"

static const struct option_spec specs[] = {
    {"nodes", OPTION_NUMBER, false, "3",
     "number of nodes; partitioned starts with 4, and sharded with 6", 1, NODES_MAX, NULL},
    {"cells", OPTION_NUMBER, false, "1", "number of serving threads in each node", 1,
     PROCESS_CELLS_MAX, NULL},
    {"zones", OPTION_TEXT, false, "",
     "the nodes' zones, with commas; a shorter list starts over; give the same at every start", 0,
     0, NULL},
    {"dir", OPTION_PATH, false, DEV_DIRECTORY_DEFAULT, "where data, logs and pid files go", 0, 0,
     NULL},
    {"base-port", OPTION_NUMBER, false, "7480",
     "first of node 1's five ports: Redis, HTTP, peer, stand-alone Redis and Redis Cluster; each "
     "further node's are 10 higher",
     1, 65535 - DEV_PORTS_PER_NODE *NODES_MAX, NULL},
    {"bind", OPTION_CHOICE, false, "127.0.0.1",
     "where the ports for clients and the lab listen; 0.0.0.0 lets a container publish them, and "
     "gives full access to whoever reaches them",
     0, 0, "127.0.0.1|0.0.0.0"},
    {"profile", OPTION_CHOICE, false, "", "run one of the five older systems", 0, 0,
     "raft-keys|ring|partitioned|sharded|replicas"},
    {"port", OPTION_NUMBER, false, "",
     "with a profile: the first node's client port; each further node's is 1 higher", 1,
     DEV_PROFILE_PORT_MAX, NULL},
    {"tls", OPTION_SWITCH, false, "false", "use TLS on all ports; the CA is DIR/certs/ca.crt", 0, 0,
     NULL},
    {"throw-away", OPTION_SWITCH, false, "false",
     "delete the data on exit; without --dir, use a temporary directory", 0, 0, NULL},
    {"no-restart", OPTION_SWITCH, false, "false", "do not restart a node that dies", 0, 0, NULL},
    {"detach", OPTION_SWITCH, false, "false",
     "continue in the background once ready, until `quorate dev stop`", 0, 0, NULL},
};

const struct option_table dev_options = {
    .command = "dev",
    .purpose = "Runs a whole cluster on this machine. Prints 'ready' once every node serves.\n"
               "`quorate dev stop --dir D` ends the one that runs in D.\n"
               "`stop N`, `kill N` and `start N` act on its node N alone.",
    .examples = "  quorate dev --nodes 3\n"
                "  quorate dev --nodes 3 --throw-away --base-port 9000\n"
                "  quorate dev --nodes 3 -- --heartbeat-ms 30\n"
                "  quorate dev --nodes 4 --zones east,east,west,west\n"
                "  quorate dev --profile ring --detach\n"
                "  quorate dev --profile sharded\n"
                "  quorate dev kill 2\n"
                "  quorate dev start 2\n",
    .specs = specs,
    .count = sizeof specs / sizeof specs[0],
    .operands = "[stop | stop|kill|start N...]",
    .operands_max = 1 + NODES_MAX,
    .rest = "[-- flags of serve]",
};

struct dev {
    char directory[PATH_MAX];
    struct dev_layout layout;
    char program[PATH_MAX];
    char cluster[CLUSTER_SIZE];
    char certs[PATH_MAX]; /* With --tls. */
    bool had_certs;       /* They existed before this run, so --throw-away keeps them. */
    struct dev_launch launch;
    struct lab *lab; /* Owned; NULL for the replica manager. */
    bool is_default_directory;
    bool throws_away;
    bool restarts;
    int lock_fd;  /* The locked file DIR/dev.pid. */
    FILE *parent; /* With --detach: a pipe that reports readiness; else NULL. */
    bool is_ready;
    uint64_t tell_at_ms; /* When to report next why nodes are not ready. */
    uint64_t ask_at_ms;  /* When to poll next the nodes that `dev start` waits for. */
};

static bool print_error(const char *what, const char *path)
{
    (void)fprintf(stderr, "quorate dev: cannot %s %s: %s\n", what, path, strerror(errno));
    return false;
}

/* Uses a temporary directory with --throw-away and no --dir. */
static bool choose_directory(struct dev *dev, const struct options *options, bool may_make)
{
    const char *wanted = options_text(options, "dir");
    if (dev->throws_away && !options_is_given(options, "dir")) {
        (void)snprintf(dev->directory, sizeof dev->directory, "/tmp/quorate-dev-XXXXXX");
        return mkdtemp(dev->directory) != NULL || print_error("make", dev->directory);
    }
    if (may_make && mkdir(wanted, 0755) != 0 && errno != EEXIST) {
        return print_error("make directory", wanted);
    }
    char absolute[PATH_MAX];
    if (realpath(wanted, absolute) == NULL) {
        return print_error("use directory", wanted);
    }
    if (strlen(absolute) + 64 > sizeof dev->directory) {
        (void)fprintf(stderr, "quorate dev: the path is too long: %s\n", wanted);
        return false;
    }
    (void)snprintf(dev->directory, sizeof dev->directory, "%s", absolute);
    return true;
}

static void path_in(const struct dev *dev, const char *name, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%.*s/%s", PATH_MAX - 64, dev->directory, name);
}

/* Allows one supervisor per directory. Returns the lock's descriptor, or -1 after an error or if
 * another supervisor holds the lock (its pid is in `out_holder`). */
static int lock_directory(const struct dev *dev, long *out_holder)
{
    char path[PATH_MAX];
    path_in(dev, PID_FILE, path);
    *out_holder = 0;
    const int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0) {
        (void)print_error("write", path);
        return -1;
    }
    if (flock(fd, LOCK_EX | LOCK_NB) == 0) {
        return fd;
    }
    char holder[32] = "";
    int64_t number = 0;
    (void)!pread(fd, holder, sizeof holder - 1, 0); /* On failure `holder` stays empty. */
    if (bytes_to_int64(bytes_of(holder, strcspn(holder, "\n")), &number)) {
        *out_holder = (long)number;
    }
    (void)close(fd);
    return -1;
}

static bool write_own_pid(const struct dev *dev)
{
    char text[32];
    const int length = snprintf(text, sizeof text, "%ld\n", (long)getpid());
    return ftruncate(dev->lock_fd, 0) == 0 &&
           pwrite(dev->lock_fd, text, (size_t)length, 0) == length;
}

/* Whether every node's port at `offset` is free. If not, warns that there will be no such ports. */
static bool has_free_ports(const struct dev *dev, unsigned offset, const char *kind)
{
    for (size_t i = 0; i < dev->layout.count; i++) {
        const uint16_t port = (uint16_t)(dev->layout.children[i].port + offset);
        if (!dev_port_is_free(port)) {
            (void)fprintf(stderr,
                          "quorate dev: there will be no %s ports, because port %u is in use; "
                          "--base-port chooses other ports\n",
                          kind, port);
            return false;
        }
    }
    return true;
}

/* Whether the environment or a file may have listeners, which a flag --listener would override. */
static bool has_configured_listeners(const struct dev_launch *launch)
{
    bool has_own = getenv("QUORATE_LISTENER") != NULL || getenv("QUORATE_CONFIG") != NULL;
    for (size_t i = 0; i < launch->flag_count; i++) {
        has_own |= strncmp(launch->flags[i], "--config", strlen("--config")) == 0;
    }
    return has_own;
}

/* Stand-alone ports are optional: the cluster also runs without them. */
static bool can_open_standalone(const struct dev *dev)
{
    if (dev->launch.profile != NULL) {
        return false;
    }
    if (has_configured_listeners(&dev->launch) ||
        dev_launch_has_flag(&dev->launch, "name=standalone")) {
        (void)fprintf(stderr, "quorate dev: no stand-alone ports are added to the listeners of "
                              "your configuration\n");
        return false;
    }
    return has_free_ports(dev, DEV_STANDALONE_OFFSET, "stand-alone");
}

/* Whether a flag after `--` names an address with that port. */
static bool flags_use_port(const struct dev_launch *launch, unsigned port)
{
    char text[16];
    (void)snprintf(text, sizeof text, ":%u", port);
    return dev_launch_has_flag(launch, text);
}

static bool can_open_redis_cluster(const struct dev *dev)
{
    return dev->launch.has_standalone && !dev_launch_has_flag(&dev->launch, "name=redis-cluster") &&
           !flags_use_port(&dev->launch, dev->layout.children[0].port + DEV_REDIS_CLUSTER_OFFSET) &&
           has_free_ports(dev, DEV_REDIS_CLUSTER_OFFSET, "Redis Cluster");
}

static bool plan_layout(struct dev *dev, const struct options *options)
{
    char error[800];
    const bool is_base_fixed = options_is_given(options, "base-port");
    if (!dev_layout_init(&dev->layout, options, dev->directory, error, sizeof error) ||
        !dev_layout_claim_ports(&dev->layout, is_base_fixed, error, sizeof error)) {
        (void)fprintf(stderr, "quorate dev: %s\n", error);
        return false;
    }
    return true;
}

static bool plan(struct dev *dev, const struct options *options)
{
    char nodes[PATH_MAX];
    path_in(dev, "nodes", nodes);
    if (mkdir(nodes, 0700) != 0 && (errno != EEXIST || dev->throws_away)) {
        if (errno == EEXIST) {
            (void)fprintf(stderr,
                          "quorate dev: %s holds data already, which --throw-away would "
                          "remove; give another --dir\n",
                          dev->directory);
            return false;
        }
        return print_error("make directory", nodes);
    }
    size_t used = 0;
    for (size_t i = 0; i < dev->layout.count; i++) {
        struct dev_child *child = &dev->layout.children[i];
        char error[400];
        used += (size_t)snprintf(dev->cluster + used, sizeof dev->cluster - used, "%s127.0.0.1:%u",
                                 i > 0 ? "," : "", child->port + 2U);
        if (!dev_child_prepare(child, error, sizeof error)) {
            (void)fprintf(stderr, "quorate dev: %s\n", error);
            return false;
        }
    }
    program_real_path(dev->program, sizeof dev->program);
    dev->launch = (struct dev_launch){.program = dev->program,
                                      .cluster = dev->cluster,
                                      .memory_split = dev->layout.count,
                                      .cell_count = options_number(options, "cells"),
                                      .profile = dev->layout.profile->name,
                                      .flags = options->rest,
                                      .flag_count = options->rest_count};
    dev->launch.has_standalone = can_open_standalone(dev);
    dev->launch.has_redis_cluster = can_open_redis_cluster(dev);
    return true;
}

/* Only --bind takes ports off loopback. The container image's QUORATE_BIND would open those of a
 * profile, so the nodes do not get it. Call it after `plan`. */
static bool plan_bind(struct dev *dev, const struct options *options)
{
    dev->launch.is_open = strcmp(options_text(options, "bind"), "0.0.0.0") == 0;
    if (dev->launch.is_open && has_configured_listeners(&dev->launch)) {
        (void)fprintf(stderr,
                      "quorate dev: --bind would override the listeners of QUORATE_LISTENER "
                      "or of a configuration file; give your settings as flags after --\n");
        return false;
    }
    if (dev->launch.is_open) {
        (void)fprintf(stderr, "quorate dev: warning: --bind 0.0.0.0: whoever reaches these ports "
                              "can read and change all data, and stop nodes; publish them on "
                              "127.0.0.1 only\n");
    } else if (getenv("QUORATE_BIND") != NULL) {
        (void)fprintf(stderr,
                      "quorate dev: QUORATE_BIND is ignored, and the ports are on loopback; "
                      "to publish them from a container, give --bind 0.0.0.0\n");
    }
    (void)unsetenv("QUORATE_BIND");
    return true;
}

/* Call it after `plan`. */
static bool plan_tls(struct dev *dev, const struct options *options)
{
    char error[700] = "--tls: the clients of ring and replicas have no TLS";
    if (!options_switch(options, "tls")) {
        /* QUORATE_TLS_CA may be meant for another cluster. */
        return cli_tls_configure(&(struct cli_tls){.use = CLI_TLS_OFF}, error, sizeof error);
    }
    path_in(dev, DEV_TLS_DIRECTORY, dev->certs);
    dev->launch.certs = dev->certs;
    dev->had_certs = access(dev->certs, F_OK) == 0;
    const enum dev_system system = dev->layout.profile->system;
    if (system == DEV_RING || system == DEV_REPLICAS ||
        !dev_tls_prepare(dev->certs, error, sizeof error)) {
        (void)fprintf(stderr, "quorate dev: %s\n", error);
        return false;
    }
    return true;
}

static bool start_child(struct dev *dev, struct dev_child *child)
{
    char error[400];
    if (!dev_child_start(child, &dev->launch, error, sizeof error)) {
        (void)fprintf(stderr, "quorate dev: %s: %s\n", child->name, error);
        return false;
    }
    return true;
}

static void report_end(const struct dev *dev, const struct dev_child *child, int status)
{
    const bool killed = WIFSIGNALED(status);
    char last[600];
    dev_child_last_words(child, last, sizeof last);
    (void)fprintf(stderr, "quorate dev: %s %s %d; %s (see %s/log)\n", child->name,
                  killed ? "was ended by signal" : "ended with code",
                  killed ? WTERMSIG(status) : WEXITSTATUS(status),
                  dev->restarts ? "starting it again" : "left alone", child->directory);
    if (!killed && WEXITSTATUS(status) != EXIT_OK && last[0] != '\0') {
        (void)fprintf(stderr, "    %s\n", last);
    }
}

/* A node that the lab has killed stays down until the lab starts it. */
static void supervise_killed(struct dev *dev, struct dev_child *child)
{
    int status = 0;
    if (dev_child_reap(child, &status)) {
        (void)fprintf(stderr, "quorate dev: %s was stopped on request\n", child->name);
    }
    if (child->pid == 0 && child->fault == DEV_FAULT_RESTARTING) {
        child->fault = DEV_FAULT_NONE;
        (void)start_child(dev, child); /* A failure is printed, and retried later. */
    }
}

/* False: the cluster cannot work at all (wrong flags, a foreign data directory). */
static bool supervise_children(struct dev *dev)
{
    const uint64_t now_ms = clock_monotonic_ms();
    for (size_t i = 0; i < dev->layout.count; i++) {
        struct dev_child *child = &dev->layout.children[i];
        int status = 0;
        if (child->fault == DEV_FAULT_KILLED || child->fault == DEV_FAULT_RESTARTING) {
            supervise_killed(dev, child);
        } else if (dev_child_reap(child, &status)) {
            child->fault = DEV_FAULT_NONE;
            child->has_failed = true;
            dev_child_last_words(child, child->reason, sizeof child->reason);
            const int code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
            if (code == EXIT_ERROR && dev_child_note_removal(child)) {
                (void)fprintf(stderr,
                              "quorate dev: %s has left the cluster, and is not started again\n",
                              child->name);
                continue;
            }
            report_end(dev, child, status);
            if (!dev->is_ready && !child->was_ready &&
                (code == EXIT_USAGE || code == EXIT_LOCKED || code == EXIT_TRY_AGAIN)) {
                return false;
            }
            dev_child_plan_restart(child, now_ms);
        } else if (child->pid == 0 && dev->restarts && !child->has_left &&
                   now_ms >= child->restart_at_ms && !start_child(dev, child)) {
            dev_child_plan_restart(child, now_ms);
        }
    }
    return true;
}

/* Writes the files that later commands read. A failure is not fatal. */
static void publish(const struct dev *dev)
{
    char error[400];
    if (!dev_layout_save(&dev->layout, error, sizeof error)) {
        (void)fprintf(stderr, "quorate dev: %s\n", error);
    }
    char path[PATH_MAX];
    path_in(dev, DEV_CONTROL_FILE, path);
    const struct lab_board *board = dev->lab != NULL ? lab_board_of(dev->lab) : NULL;
    if ((board != NULL || dev->layout.children[0].is_manager) &&
        !dev_control_publish(path, &dev->layout, board)) {
        (void)print_error("write", path);
    }
}

static void withdraw_control_file(const struct dev *dev)
{
    char path[PATH_MAX];
    path_in(dev, DEV_CONTROL_FILE, path);
    (void)unlink(path); /* There may be none. */
}

static void announce(struct dev *dev)
{
    const char *directory = dev->is_default_directory ? NULL : dev->directory;
    (void)printf("ready\n");
    dev_banner_print(&dev->layout, &dev->launch, directory, stdout);
    (void)printf("%s\n", dev->parent != NULL ? "`quorate dev stop` with this --dir ends it."
                                             : "Ctrl-C stops all.");
    (void)fflush(stdout);
    if (dev->parent != NULL) {
        (void)fputc('r', dev->parent);
        if (dev->launch.profile != NULL) {
            dev_banner_print(&dev->layout, &dev->launch, directory, dev->parent);
        }
        (void)fclose(dev->parent); /* The waiting parent may have gone, which is harmless. */
        dev->parent = NULL;
    }
}

/* Prints why each node that has not been ready yet is not. */
static void print_missing_nodes(const struct dev *dev)
{
    for (size_t i = 0; i < dev->layout.count; i++) {
        const struct dev_child *child = &dev->layout.children[i];
        if (!child->was_ready) {
            const char *reason = child->pid == 0 ? "it is not running" : child->reason;
            (void)fprintf(stderr, "quorate dev: %s is not ready: %s (see %s/log)\n", child->name,
                          reason[0] != '\0' ? reason : "it does not answer", child->directory);
        }
    }
}

static void poll_readiness(struct dev *dev)
{
    const bool tells = clock_monotonic_ms() >= dev->tell_at_ms;
    bool is_ready = true;
    /* A check may take a moment, so stop at the first unready node, unless all are to be reported
     * or a node's readiness depends on the others' answers. */
    const bool asks_all = tells || dev->layout.profile->system == DEV_PARTITIONED;
    for (size_t i = 0; i < dev->layout.count && (is_ready || asks_all); i++) {
        struct dev_child *child = &dev->layout.children[i];
        const bool good = child->was_ready || dev_ready_check(&dev->layout, child, true);
        is_ready = is_ready && good;
    }
    if (!is_ready && tells) {
        print_missing_nodes(dev);
        dev->tell_at_ms = clock_monotonic_ms() + PATIENCE_MS;
    }
    if (!is_ready) {
        return;
    }
    dev->is_ready = true;
    publish(dev);
    announce(dev);
}

static void ask_awaited_children(struct dev *dev)
{
    const uint64_t now_ms = clock_monotonic_ms();
    if (now_ms < dev->ask_at_ms) {
        return;
    }
    for (size_t i = 0; i < dev->layout.count; i++) {
        struct dev_child *child = &dev->layout.children[i];
        if (now_ms < child->awaited_until_ms && !child->is_ready && !child->has_failed &&
            child->fault == DEV_FAULT_NONE) {
            (void)dev_ready_check(&dev->layout, child, false); /* The lab reports the result. */
        }
    }
    dev->ask_at_ms = clock_monotonic_ms() + LOOK_MS;
}

/* Signals are blocked, and received only here. Returns the signal's number, or 0 after the
 * timeout. */
static int wait_for_signal(const sigset_t *signals, uint32_t wait_ms)
{
    const struct timespec wait = {.tv_sec = wait_ms / 1000,
                                  .tv_nsec = (long)(wait_ms % 1000) * 1000000};
    const int number = sigtimedwait(signals, NULL, &wait);
    return number > 0 ? number : 0;
}

static bool supervise(struct dev *dev, const sigset_t *signals)
{
    for (;;) {
        if (!supervise_children(dev)) {
            return false;
        }
        if (!dev->is_ready) {
            poll_readiness(dev);
        }
        /* While the lab is served, readiness is polled only by ask_awaited_children, at intervals,
         * because polling is slow and would delay each request to the lab. */
        const bool serves_lab = dev->lab != NULL && dev->is_ready;
        if (serves_lab) {
            ask_awaited_children(dev);
            lab_serve(dev->lab, LOOK_MS);
        }
        const int number = wait_for_signal(signals, serves_lab ? 0 : LOOK_MS);
        if (number != 0 && number != SIGCHLD) {
            return true;
        }
    }
}

static size_t signal_children(struct dev *dev, int number)
{
    size_t running = 0;
    for (size_t i = 0; i < dev->layout.count; i++) {
        int status = 0;
        (void)dev_child_reap(&dev->layout.children[i], &status);
        if (dev->layout.children[i].pid != 0) {
            running++;
            if (number != 0) {
                (void)kill(dev->layout.children[i].pid, number);
            }
        }
    }
    return running;
}

static void stop_children(struct dev *dev, const sigset_t *signals)
{
    size_t running = signal_children(dev, SIGTERM);
    const uint64_t until_ms = clock_monotonic_ms() + STOP_MS;
    while (running > 0 && clock_monotonic_ms() < until_ms) {
        (void)wait_for_signal(signals, LOOK_MS);
        running = signal_children(dev, 0);
    }
    if (running > 0) {
        (void)fprintf(stderr, "quorate dev: %zu node(s) did not stop in time; killed\n", running);
        (void)signal_children(dev, SIGKILL);
        while (signal_children(dev, 0) > 0) {
            (void)wait_for_signal(signals, LOOK_MS);
        }
    }
}

/* Removes only what this run has made: the nodes' directories, and the top directory if it is then
 * empty. */
static void remove_directories(const struct dev *dev)
{
    char path[PATH_MAX];
    path_in(dev, "nodes", path);
    if (!dev_remove_tree(path)) {
        (void)print_error("remove", path);
    }
    if (dev->launch.certs != NULL && !dev->had_certs) {
        dev_tls_remove(dev->certs);
    }
    path_in(dev, PID_FILE, path);
    (void)unlink(path);
    (void)rmdir(dev->directory); /* Fails if the directory holds other files. */
}

/* The replica manager injects faults itself, and needs no lab. A failure to open the lab is not
 * fatal. */
static void open_lab(struct dev *dev)
{
    char error[400];
    if (!dev->layout.children[0].is_manager) {
        dev->lab = lab_new(&dev->layout, &dev->launch, error, sizeof error);
        if (dev->lab == NULL) {
            (void)fprintf(stderr, "quorate dev: there will be no lab: %s\n", error);
        }
    }
}

static int run(struct dev *dev)
{
    sigset_t signals;
    (void)sigemptyset(&signals);
    const int numbers[] = {SIGCHLD, SIGTERM, SIGINT, SIGHUP};
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        (void)sigaddset(&signals, numbers[i]);
    }
    (void)sigprocmask(SIG_BLOCK, &signals, NULL);
    (void)signal(SIGPIPE, SIG_IGN);
    (void)printf("starting %zu node(s) in %s\n", dev_layout_node_count(&dev->layout),
                 dev->directory);
    (void)fflush(stdout);
    dev->tell_at_ms = clock_monotonic_ms() + PATIENCE_MS;
    open_lab(dev);
    bool is_fine = write_own_pid(dev) || print_error("write", "the pid file");
    for (size_t i = 0; i < dev->layout.count && is_fine; i++) {
        is_fine = start_child(dev, &dev->layout.children[i]);
    }
    is_fine = is_fine && supervise(dev, &signals);
    withdraw_control_file(dev);
    lab_free(dev->lab);
    stop_children(dev, &signals);
    if (dev->throws_away) {
        remove_directories(dev);
    }
    return is_fine ? EXIT_OK : EXIT_ERROR;
}

/* Forks. The parent waits until the child reports that the cluster is ready, and then exits.
 * Returns the parent's exit code, or -1 in the child. */
static int detach(struct dev *dev)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        (void)print_error("make", "a pipe");
        return EXIT_ERROR;
    }
    const pid_t pid = fork();
    if (pid < 0) {
        (void)print_error("start", "a process");
        return EXIT_ERROR;
    }
    char path[PATH_MAX];
    path_in(dev, DETACHED_LOG, path);
    if (pid > 0) {
        (void)close(ends[1]);
        char byte = 0;
        const bool is_ready = read(ends[0], &byte, 1) == 1;
        (void)printf(is_ready ? "ready\nprocess %ld, see %s\n" : "process %ld failed, see %s\n",
                     (long)pid, path);
        while (read(ends[0], &byte, 1) == 1) {
            (void)putchar(byte);
        }
        return is_ready ? EXIT_OK : EXIT_ERROR;
    }
    (void)close(ends[0]);
    (void)setsid();
    dev->parent = fdopen(ends[1], "w");
    const int log = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0600);
    const int nothing = open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (dev->parent == NULL || log < 0 || nothing < 0 || dup2(nothing, 0) < 0 || dup2(log, 1) < 0 ||
        dup2(log, 2) < 0) {
        _exit(EXIT_ERROR);
    }
    return -1;
}

/* Returns the pid of the directory's supervisor, or 0 after saying that there is none. */
static long find_supervisor(const struct dev *dev)
{
    long holder = 0;
    const int fd = lock_directory(dev, &holder);
    if (fd >= 0) {
        (void)close(fd);
    }
    if (holder <= 0) {
        (void)fprintf(stderr, "quorate dev: no cluster runs in %s\n", dev->directory);
        return 0;
    }
    return holder;
}

static int stop_other(struct dev *dev, long holder)
{
    if (kill((pid_t)holder, SIGTERM) != 0) {
        (void)print_error("stop", "it");
        return EXIT_ERROR;
    }
    const uint64_t until_ms = clock_monotonic_ms() + STOP_WAIT_MS;
    char path[PATH_MAX];
    path_in(dev, PID_FILE, path);
    /* The file is opened only once, because --throw-away deletes it. */
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0) {
        return errno == ENOENT || print_error("read", path) ? EXIT_OK : EXIT_ERROR;
    }
    bool has_ended = false;
    while (!has_ended && clock_monotonic_ms() < until_ms) {
        (void)usleep(LOOK_MS * 1000);
        has_ended = flock(fd, LOCK_EX | LOCK_NB) == 0;
    }
    (void)close(fd);
    if (!has_ended) {
        (void)fprintf(stderr, "quorate dev: process %ld does not stop\n", holder);
        return EXIT_ERROR;
    }
    return EXIT_OK;
}

static int control_other(struct dev *dev, const struct options *options)
{
    const long supervisor = find_supervisor(dev);
    if (supervisor == 0) {
        return EXIT_ERROR;
    }
    char path[PATH_MAX];
    path_in(dev, DEV_CONTROL_FILE, path);
    return options->operand_count > 1 ? dev_control_run(path, options)
                                      : stop_other(dev, supervisor);
}

static int start(struct dev *dev, const struct options *options)
{
    long holder = 0;
    dev->lock_fd = lock_directory(dev, &holder);
    if (dev->lock_fd < 0) {
        if (holder > 0) {
            (void)fprintf(stderr, "quorate dev: process %ld runs a cluster in %s already\n", holder,
                          dev->directory);
        }
        return EXIT_ERROR;
    }
    withdraw_control_file(dev);
    if (!plan_layout(dev, options) || !plan(dev, options) || !plan_bind(dev, options) ||
        !plan_tls(dev, options)) {
        return EXIT_ERROR;
    }
    if (options_switch(options, "detach")) {
        const int code = detach(dev);
        if (code >= 0) {
            return code;
        }
    }
    return run(dev);
}

int dev_main(int argc, char *const *argv, char *const *environment)
{
    struct options options;
    char error[800];
    options_init(&options, &dev_options);
    int code = EXIT_USAGE;
    const bool is_loaded = options_load(&options, argc, argv, environment, error, sizeof error);
    if (!is_loaded || !dev_control_accepts(&options)) {
        (void)fprintf(stderr, "quorate dev: %s\n",
                      is_loaded ? "expected stop, or stop, kill or start with node numbers;"
                                  " see quorate dev --help"
                                : error);
        goto out;
    }
    if (options.wants_help) {
        options_print_help(&dev_options, stdout);
        code = EXIT_OK;
        goto out;
    }
    struct dev dev = {
        .is_default_directory =
            !options_is_given(&options, "dir") && !options_switch(&options, "throw-away"),
        .throws_away = options_switch(&options, "throw-away"),
        .restarts = !options_switch(&options, "no-restart"),
        .lock_fd = -1,
    };
    code = EXIT_ERROR;
    if (choose_directory(&dev, &options, options.operands[0] == NULL)) {
        code = options.operands[0] != NULL ? control_other(&dev, &options) : start(&dev, &options);
    }
out:
    options_deinit(&options);
    return code;
}
