#include "server/dev/child.h"

#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/connect/cli_tls.h"
#include "net/address.h"
#include "server/program.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define DELAY_FIRST_MS 100
#define DELAY_MAX_MS   5000
#define YOUNG_MS       1000 /* A child that dies sooner will likely die again. */
#define PORT_LOOK_MS   10
#define FLAGS_MAX      128

static bool set_error(const char *what, const char *path, char *error, size_t size)
{
    (void)snprintf(error, size, "cannot %s %s: %s", what, path, strerror(errno));
    return false;
}

const char *dev_launch_host(const struct dev_launch *launch)
{
    return launch->is_open ? "0.0.0.0" : "127.0.0.1";
}

bool dev_launch_has_flag(const struct dev_launch *launch, const char *text)
{
    for (size_t i = 0; i < launch->flag_count; i++) {
        if (strstr(launch->flags[i], text) != NULL) {
            return true;
        }
    }
    return false;
}

bool dev_child_prepare(struct dev_child *child, char *error, size_t error_size)
{
    child->delay_ms = DELAY_FIRST_MS;
    if (mkdir(child->directory, 0700) != 0 && errno != EEXIST) {
        return set_error("make directory", child->directory, error, error_size);
    }
    return true;
}

/* Other reasons why an address cannot be bound are left to the node to report. */
static bool is_in_use(const struct address *address)
{
    struct sockaddr_storage where;
    if (!address_resolve(address, &where)) {
        return false;
    }
    const int fd = socket(where.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return false;
    }
    const int yes = 1;
    const bool is_taken = setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) == 0 &&
                          bind(fd, (const struct sockaddr *)&where, sizeof where) != 0 &&
                          (errno == EADDRINUSE || errno == EACCES);
    (void)close(fd);
    return is_taken;
}

bool dev_port_is_free(uint16_t port)
{
    return !is_in_use(&(struct address){.host = "127.0.0.1", .port = port});
}

static bool await_free(const struct address *address, uint64_t until_ms)
{
    while (is_in_use(address)) {
        if (clock_monotonic_ms() >= until_ms) {
            return false;
        }
        (void)poll(NULL, 0, PORT_LOOK_MS);
    }
    return true;
}

uint16_t dev_child_await_ports(const struct dev_child *child, uint64_t until_ms)
{
    for (uint16_t offset = 0; offset < 3; offset++) {
        const struct address address = {.host = "127.0.0.1",
                                        .port = (uint16_t)(child->port + offset)};
        if (!await_free(&address, until_ms)) {
            return address.port;
        }
    }
    return 0;
}

uint16_t dev_child_await_profile_ports(const struct dev_child *child, uint64_t until_ms)
{
    const char *const texts[] = {child->server, child->peer};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct address address;
        if (address_parse(texts[i], &address) && !await_free(&address, until_ms)) {
            return address.port;
        }
    }
    return 0;
}

static bool sync_parent(const char *path)
{
    char copy[PATH_MAX];
    (void)snprintf(copy, sizeof copy, "%s", path);
    const int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    /* Some file systems do not sync directories. */
    const bool is_synced = fsync(fd) == 0 || errno == EINVAL;
    (void)close(fd);
    return is_synced;
}

bool dev_replace_file(const char *path, const char *text, bool is_durable)
{
    char fresh[PATH_MAX + 8];
    (void)snprintf(fresh, sizeof fresh, "%s.new", path);
    (void)unlink(fresh); /* Left by a crash, if it exists. */
    const int fd = open(fresh, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return false;
    }
    const bool is_written =
        write(fd, text, strlen(text)) == (ssize_t)strlen(text) && (!is_durable || fsync(fd) == 0);
    return close(fd) == 0 && is_written && rename(fresh, path) == 0 &&
           (!is_durable || sync_parent(path));
}

static int remove_one(const char *path, const struct stat *status, int kind, struct FTW *walk)
{
    (void)status;
    (void)kind;
    (void)walk;
    return remove(path);
}

bool dev_remove_tree(const char *path)
{
    return nftw(path, remove_one, 16, FTW_DEPTH | FTW_PHYS) == 0;
}

static void path_in(const struct dev_child *child, const char *name, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%.*s/%s", PATH_MAX - 32, child->directory, name);
}

/* Writes the pid file atomically, so that no reader sees a partial one. */
static bool write_pid(const struct dev_child *child)
{
    char path[PATH_MAX];
    char text[32];
    path_in(child, "pid", path);
    (void)snprintf(text, sizeof text, "%ld\n", (long)child->pid);
    return dev_replace_file(path, text, false);
}

/* Returns the child's environment, without the variables that name a client's TLS files: `serve`
 * would use them as its own. The caller frees the array, which borrows its entries. */
static char **child_environment(struct dev_child *child)
{
    size_t count = 0;
    while (environ[count] != NULL) {
        count++;
    }
    char **kept = (char **)heap_alloc((count + DEV_VARIABLES_MAX + 1) * sizeof *kept);
    size_t kept_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (!cli_tls_is_file_variable(bytes_of(environ[i], strcspn(environ[i], "=")))) {
            kept[kept_count++] = environ[i];
        }
    }
    for (size_t i = 0; i < DEV_VARIABLES_MAX && child->variables[i][0] != '\0'; i++) {
        kept[kept_count++] = child->variables[i];
    }
    return kept;
}

/* Runs in the child between fork and exec, so it makes only async-signal-safe calls. `fds` has
 * standard input and the log. */
static _Noreturn void exec_child(
    const char *path, char *const *words, char *const *environment, const int fds[2], pid_t parent)
{
    /* With its own process group, the child does not get Ctrl-C; the supervisor stops it. */
    (void)setpgid(0, 0);
    (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() != parent) {
        _exit(1); /* The parent died before the prctl call. */
    }
    sigset_t none;
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    if (dup2(fds[0], 0) >= 0 && dup2(fds[1], 1) >= 0 && dup2(fds[1], 2) >= 0) {
        (void)execve(path, words, environment);
        /* The file was replaced or removed meanwhile. */
        (void)execve(program_path(), words, environment);
    }
    _exit(1);
}

static bool spawn(struct dev_child *child,
                  const char *program,
                  char *const *words,
                  char *error,
                  size_t error_size)
{
    char log[PATH_MAX];
    path_in(child, "log", log);
    const int log_fd = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (log_fd < 0) {
        return set_error("open", log, error, error_size);
    }
    const int null_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    const pid_t parent = getpid();
    char **environment = child_environment(child);
    const pid_t pid = null_fd >= 0 ? fork() : -1;
    if (pid == 0) {
        exec_child(program, words, environment, (const int[]){null_fd, log_fd}, parent);
    }
    const int reason = errno;
    heap_free((void *)environment);
    (void)close(log_fd);
    if (null_fd >= 0) {
        (void)close(null_fd);
    }
    if (pid < 0) {
        errno = reason;
        return set_error("start", "a process", error, error_size);
    }
    child->pid = pid;
    return true;
}

#define OWN_WORDS 16
typedef char own_word[PATH_MAX + 32];

/* Writes the flags that move the child's ports for clients off loopback, and returns their number.
 * None repeats a flag of the user's, which `serve` would refuse. */
static size_t write_opening_words(const struct dev_child *child,
                                  const struct dev_launch *launch,
                                  own_word *words)
{
    const size_t size = sizeof words[0];
    size_t count = 0;
    if (launch->profile != NULL) {
        (void)snprintf(words[count++], size, "--bind=%s", dev_launch_host(launch));
    }
    if (launch->profile != NULL && !child->is_manager) {
        (void)snprintf(words[count++], size, "--peer=%s", child->peer);
    }
    if (!dev_launch_has_flag(launch, "--insecure")) {
        (void)snprintf(words[count++], size, "--insecure");
    }
    const char *const names[] = {"name=client", "name=http"};
    for (size_t i = 0; i < sizeof names / sizeof names[0] && !child->is_manager; i++) {
        if (!dev_launch_has_flag(launch, names[i])) {
            (void)snprintf(words[count++], size, "--listener=%s,advertise=127.0.0.1", names[i]);
        }
    }
    return count;
}

/* Writes the flag of a listener that is named after its mode. */
static void write_listener(const struct dev_launch *launch,
                           const char *mode,
                           unsigned port,
                           own_word word)
{
    (void)snprintf(word, sizeof(own_word),
                   "--listener=name=%s,listen=%s:%u,advertise=127.0.0.1:%u,mode=%s,hello=redis",
                   mode, dev_launch_host(launch), port, port, mode);
}

/* Writes the child's flags for `serve`, and returns their number. */
static size_t write_words(const struct dev_child *child,
                          const struct dev_launch *launch,
                          own_word *words)
{
    const size_t size = sizeof words[0];
    size_t count = 0;
    /* Each profile is another cluster, and so has its own directory. */
    (void)snprintf(words[count++], size, "--data-dir=%s/%s", child->directory,
                   launch->profile != NULL ? launch->profile : "data");
    if (!child->is_manager) {
        const char *host = dev_launch_host(launch);
        (void)snprintf(words[count++], size, "--listen=%s:%u", host, child->port);
        (void)snprintf(words[count++], size, "--http=%s:%u", host, child->port + 1U);
    }
    if (child->zone.text[0] != '\0') {
        (void)snprintf(words[count++], size, "--zone=%s", child->zone.text);
    }
    if (launch->has_standalone) {
        write_listener(launch, "standalone", child->port + DEV_STANDALONE_OFFSET, words[count++]);
    }
    if (launch->has_redis_cluster) {
        write_listener(launch, "redis-cluster", child->port + DEV_REDIS_CLUSTER_OFFSET,
                       words[count++]);
    }
    if (launch->is_open) {
        count += write_opening_words(child, launch, words + count);
    }
    if (launch->profile != NULL) {
        (void)snprintf(words[count++], size, "--profile=%s", launch->profile);
    } else {
        (void)snprintf(words[count++], size, "--peer=127.0.0.1:%u", child->port + 2U);
        (void)snprintf(words[count++], size, "--cluster=%s", launch->cluster);
    }
    if (launch->certs != NULL) {
        (void)snprintf(words[count++], size, "--tls-ca=%s/ca.crt", launch->certs);
        (void)snprintf(words[count++], size, "--tls-cert=%s/node.crt", launch->certs);
        (void)snprintf(words[count++], size, "--tls-key=%s/node.key", launch->certs);
    }
    return count;
}

bool dev_child_start(struct dev_child *child,
                     const struct dev_launch *launch,
                     char *error,
                     size_t error_size)
{
    own_word own[OWN_WORDS];
    char program[] = "quorate";
    char command[] = "serve";
    char *words[FLAGS_MAX] = {program, command};
    size_t count = 2;
    const size_t own_count = write_words(child, launch, own);
    for (size_t i = 0; i < own_count; i++) {
        words[count++] = own[i];
    }
    for (size_t i = 0; i < DEV_OPERANDS_MAX && child->operands[i][0] != '\0'; i++) {
        words[count++] = child->operands[i];
    }
    char cells[32];
    if (launch->cell_count > 1) {
        (void)snprintf(cells, sizeof cells, "--cells=%zu", launch->cell_count);
        words[count++] = cells;
    }
    char split[48];
    if (launch->memory_split > 1) {
        (void)snprintf(split, sizeof split, "--memory-split=%zu", launch->memory_split);
        words[count++] = split;
    }
    if (launch->flag_count + count + 1 > FLAGS_MAX) {
        (void)snprintf(error, error_size, "too many flags after --");
        return false;
    }
    for (size_t i = 0; i < launch->flag_count; i++) {
        words[count++] = launch->flags[i];
    }
    if (!spawn(child, launch->program, words, error, error_size)) {
        return false;
    }
    child->started_at_ms = clock_monotonic_ms();
    return write_pid(child) || set_error("write", "the pid file", error, error_size);
}

bool dev_child_reap(struct dev_child *child, int *out_status)
{
    if (child->pid == 0 || waitpid(child->pid, out_status, WNOHANG) != child->pid) {
        return false;
    }
    child->pid = 0;
    child->is_ready = false;
    char path[PATH_MAX];
    path_in(child, "pid", path);
    (void)unlink(path); /* A stale pid could later name another process. */
    return true;
}

void dev_child_last_words(const struct dev_child *child, char *out, size_t size)
{
    char path[PATH_MAX];
    path_in(child, "log", path);
    out[0] = '\0';
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return;
    }
    /* Lines are far shorter than this. */
    char tail[2048];
    (void)fseek(file, 0, SEEK_END);
    const long end = ftell(file);
    const long from = end > (long)sizeof tail - 1 ? end - (long)sizeof tail + 1 : 0;
    (void)fseek(file, from, SEEK_SET);
    size_t length = fread(tail, 1, sizeof tail - 1, file);
    (void)fclose(file);
    while (length > 0 && tail[length - 1] == '\n') {
        length--;
    }
    tail[length] = '\0';
    const char *line = strrchr(tail, '\n');
    (void)snprintf(out, size, "%s", line != NULL ? line + 1 : tail);
}

bool dev_child_note_removal(struct dev_child *child)
{
    char last[1024];
    dev_child_last_words(child, last, sizeof last);
    /* The removal is recognized by its log message. The exit code is 1 as for any failure, and
     * cannot change because exit codes are a released interface. */
    child->has_left = strstr(last, "this node has left the cluster") != NULL;
    child->was_ready = child->was_ready || child->has_left;
    return child->has_left;
}

void dev_child_plan_restart(struct dev_child *child, uint64_t now_ms)
{
    if (now_ms - child->started_at_ms >= YOUNG_MS) {
        child->delay_ms = DELAY_FIRST_MS;
    }
    child->restart_at_ms = now_ms + child->delay_ms;
    child->delay_ms = child->delay_ms * 2 < DELAY_MAX_MS ? child->delay_ms * 2 : DELAY_MAX_MS;
}
