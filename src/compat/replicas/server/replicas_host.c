#include "compat/replicas/server/replicas_host.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "cli/connect/http_client.h"
#include "cli/connect/resp_connection.h"
#include "cli/text/text_file.h"
#include "server/program.h"
#include "server/server.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define POLL_MS       10
#define FILE_SIZE_MAX (1 << 20)
#define STOP_MS       10000 /* Time between SIGTERM and SIGKILL. */

/* ---- time and locks ---- */

static void sleep_ms(void *context, uint32_t time_ms)
{
    (void)context;
    (void)poll(NULL, 0, (int)time_ms);
}

static void lock(void *context, size_t which)
{
    (void)pthread_mutex_lock(&((struct replicas_host *)context)->locks[which]);
}

static void unlock(void *context, size_t which)
{
    (void)pthread_mutex_unlock(&((struct replicas_host *)context)->locks[which]);
}

/* ---- files ---- */

static void path_of(const struct replicas_host *host, const char *name, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%.*s/%.60s", PATH_MAX - 64, host->directory, name);
}

static bool node_has_file(void *context, size_t place, const char *file)
{
    char name[48];
    char path[PATH_MAX];
    (void)snprintf(name, sizeof name, "node-%zu/data/%s", place, file);
    path_of(context, name, path);
    return access(path, F_OK) == 0;
}

static bool read_file(void *context, const char *name, struct buf *out)
{
    char path[PATH_MAX];
    char error[200];
    path_of(context, name, path);
    return out != NULL ? text_file_read(path, FILE_SIZE_MAX, out, error, sizeof error)
                       : access(path, F_OK) == 0;
}

static bool write_file(void *context, const char *name, const char *text)
{
    char path[PATH_MAX];
    path_of(context, name, path);
    char *slash = strrchr(path, '/');
    *slash = '\0';
    (void)mkdir(path, 0700); /* Recreates a deleted node directory; usually it exists. */
    *slash = '/';
    return dev_replace_file(path, text, true);
}

static void remove_file(void *context, const char *name)
{
    char path[PATH_MAX];
    path_of(context, name, path);
    (void)unlink(path); /* The file may not exist. */
}

/* ---- processes ---- */

/* Appends the comma-separated peer addresses of the nodes in the bit set `places` to `text`. */
static void list_peers(const struct replicas *replicas, uint32_t places, char *text, size_t size)
{
    const char *separator = "";
    for (size_t i = 0; i < replicas->count; i++) {
        if ((places >> i & 1) != 0) {
            const size_t used = strlen(text);
            (void)snprintf(text + used, size - used, "%s%s", separator, replicas->nodes[i].peer);
            separator = ",";
        }
    }
}

static bool start(void *context, size_t place, struct replicas_launch wanted)
{
    struct replicas_host *host = context;
    struct dev_launch launch = host->launch;
    char join[sizeof host->cluster] = "--join=";
    char await_invite[] = "--await-invite";
    /* All nodes run this program, and failed ones do not answer. */
    char upgrade_alone[] = "--upgrade-without=all";
    char **flags = heap_alloc((launch.flag_count + 2) * sizeof *flags);
    memcpy(flags, launch.flags, launch.flag_count * sizeof *flags);
    launch.flags = flags;
    flags[launch.flag_count++] = upgrade_alone;
    if (wanted.contacts != 0 || wanted.awaits_invite) {
        list_peers(host->replicas, wanted.contacts, join, sizeof join);
        launch.cluster = "";
        flags[launch.flag_count++] = wanted.awaits_invite ? await_invite : join;
    }
    char error[400];
    const bool is_started = dev_child_start(&host->children[place], &launch, error, sizeof error);
    if (!is_started) {
        log_event(LOG_ERROR, "node_not_started", "node=%zu reason=\"%s\"", place, error);
    }
    heap_free(flags);
    return is_started;
}

static void kill_child(void *context, size_t place)
{
    const struct dev_child *child = &((struct replicas_host *)context)->children[place];
    if (child->pid != 0) {
        (void)kill(child->pid, SIGKILL);
    }
}

static void report_end(const struct dev_child *child, int status)
{
    char last[600];
    dev_child_last_words(child, last, sizeof last);
    for (char *at = strchr(last, '"'); at != NULL; at = strchr(at, '"')) {
        *at = '\''; /* The log field is in double quotes. */
    }
    log_event(LOG_WARN, "node_ended", "node=%u signal=%d code=%d last_line=\"%s\" log=\"%s/log\"",
              child->number, WIFSIGNALED(status) ? WTERMSIG(status) : 0,
              WIFEXITED(status) ? WEXITSTATUS(status) : 0, last, child->directory);
}

static bool reap(void *context, size_t place, bool is_expected)
{
    struct dev_child *child = &((struct replicas_host *)context)->children[place];
    int status = 0;
    if (dev_child_reap(child, &status) && !is_expected) {
        report_end(child, status);
    }
    return child->pid == 0;
}

static uint64_t plan_restart(void *context, size_t place)
{
    struct dev_child *child = &((struct replicas_host *)context)->children[place];
    dev_child_plan_restart(child, clock_monotonic_ms());
    return child->restart_at_ms;
}

/* Sends signal `number` (0 = none) to all running nodes. Returns how many still run. */
static size_t signal_all(struct replicas_host *host, int number)
{
    size_t running = 0;
    for (size_t i = 0; i < host->replicas->count; i++) {
        if (!reap(host, i, true)) {
            running++;
            (void)kill(host->children[i].pid, number);
        }
    }
    return running;
}

static bool await_ports(const struct replicas_host *host, char *error, size_t error_size)
{
    const uint64_t until_ms = clock_monotonic_ms() + STOP_MS;
    for (size_t i = 0; i < host->replicas->count; i++) {
        const uint16_t port = dev_child_await_ports(&host->children[i], until_ms);
        if (port != 0) {
            (void)snprintf(error, error_size,
                           "port %u, which node %zu needs, is in use: stop what listens there, or "
                           "choose another port for this server",
                           port, i);
            return false;
        }
    }
    return true;
}

/* ---- connections ---- */

static void *connect_to(void *context, size_t place)
{
    const struct replicas_host *host = context;
    char address[32];
    char keyspace[8];
    char error[200];
    struct resp_connection *connection = NULL;
    (void)snprintf(address, sizeof address, "127.0.0.1:%u", (unsigned)host->children[place].port);
    (void)snprintf(keyspace, sizeof keyspace, "%d", REPLICAS_KEYSPACE_NUMBER);
    (void)resp_connection_open(address, keyspace, REPLICAS_ASK_MS, &connection, error,
                               sizeof error);
    return connection;
}

static bool send_commands(void *context,
                          struct replicas_connection *connection,
                          struct bytes commands)
{
    (void)context;
    return resp_connection_send(connection->transport, commands, REPLICAS_ASK_MS) == Q_OK;
}

static bool receive_reply(void *context, struct replicas_connection *connection)
{
    (void)context;
    struct resp_connection *transport = connection->transport;
    const int err = resp_connection_next(transport, REPLICAS_ASK_MS);
    connection->items = transport->items;
    connection->item_count = transport->item_count;
    return err == Q_OK;
}

static void disconnect(void *context, void *transport)
{
    (void)context;
    resp_connection_free(transport);
}

static int http(void *context,
                size_t place,
                const struct replicas_http_call *wanted,
                struct buf *out_body)
{
    const struct replicas_host *host = context;
    char address[32];
    char error[400];
    (void)snprintf(address, sizeof address, "127.0.0.1:%u", host->children[place].port + 1U);
    const struct http_call call = {.address = address,
                                   .method = wanted->method,
                                   .path = wanted->path,
                                   .body = bytes_of_text(wanted->body),
                                   .timeout_ms = (int)wanted->timeout_ms};
    struct http_answer answer;
    if (http_call(&call, &answer, error, sizeof error) != Q_OK) {
        return 0;
    }
    buf_append(out_body, buf_bytes(&answer.body));
    buf_deinit(&answer.body);
    return answer.status;
}

bool replicas_host_init(struct replicas_host *host,
                        struct replicas *replicas,
                        size_t count,
                        uint16_t base_port,
                        char *error,
                        size_t error_size)
{
    for (size_t i = 0; i < REPLICAS_LOCKS; i++) {
        (void)pthread_mutex_init(&host->locks[i], NULL);
    }
    host->replicas = replicas;
    replicas->env = (struct replicas_env){.context = host,
                                          .monotonic_ms = server_monotonic_ms,
                                          .sleep = sleep_ms,
                                          .lock = lock,
                                          .unlock = unlock,
                                          .node_has_file = node_has_file,
                                          .read_file = read_file,
                                          .write_file = write_file,
                                          .remove_file = remove_file,
                                          .start = start,
                                          .kill = kill_child,
                                          .reap = reap,
                                          .plan_restart = plan_restart,
                                          .connect = connect_to,
                                          .send = send_commands,
                                          .receive = receive_reply,
                                          .disconnect = disconnect,
                                          .http = http};
    replicas_find_members(replicas, count);
    for (size_t i = 0; i < replicas->count; i++) {
        struct dev_child *child = &host->children[i];
        child->number = (unsigned)i;
        child->port = (uint16_t)(base_port + DEV_PORTS_PER_NODE * i);
        (void)snprintf(child->directory, sizeof child->directory, "%.*s/node-%zu", PATH_MAX - 64,
                       host->directory, i);
        (void)snprintf(replicas->nodes[i].peer, sizeof replicas->nodes[i].peer, "127.0.0.1:%u",
                       child->port + 2U);
        if (!dev_child_prepare(child, error, error_size)) {
            return false;
        }
    }
    list_peers(replicas, UINT32_MAX, host->cluster, sizeof host->cluster);
    program_real_path(host->program, sizeof host->program);
    host->launch.program = host->program;
    host->launch.cluster = host->cluster;
    return await_ports(host, error, error_size);
}

void replicas_host_deinit(struct replicas_host *host)
{
    replicas_stop(host->replicas);
    lock(host, REPLICAS_LOCK_STATE);
    size_t running = signal_all(host, SIGTERM);
    const uint64_t until_ms = clock_monotonic_ms() + STOP_MS;
    while (running > 0) {
        sleep_ms(host, POLL_MS);
        running = signal_all(host, clock_monotonic_ms() < until_ms ? 0 : SIGKILL);
    }
    unlock(host, REPLICAS_LOCK_STATE);
}
