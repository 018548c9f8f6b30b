/* The processes of the profile `replicas`: started, killed, waited for. */
#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/log.h"
#include "cli/cluster_client.h"
#include "cli/http_client.h"
#include "compat/replicas/server/replicas.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#define LOOK_MS    10
#define RECOVER_MS 30000
#define STOP_MS    10000 /* From TERM to KILL. */

static void pause_ms(int time_ms)
{
    (void)poll(NULL, 0, time_ms);
}

bool replicas_init(
    struct replicas *replicas, size_t count, uint16_t base_port, char *error, size_t error_size)
{
    (void)pthread_mutex_init(&replicas->lock, NULL);
    for (size_t i = 0; i < REPLICAS_KEY_LOCKS; i++) {
        (void)pthread_mutex_init(&replicas->key_locks[i], NULL);
    }
    size_t used = 0;
    for (size_t i = 0; i < count; i++) {
        struct dev_child *child = &replicas->nodes[i].child;
        child->number = (unsigned)i;
        child->port = (uint16_t)(base_port + DEV_PORTS_PER_NODE * i);
        (void)snprintf(child->directory, sizeof child->directory, "%.*s/node-%zu", PATH_MAX - 64,
                       replicas->directory, i);
        used += (size_t)snprintf(replicas->cluster + used, sizeof replicas->cluster - used,
                                 "%s127.0.0.1:%u", i > 0 ? "," : "", child->port + 2U);
        if (!dev_child_prepare(child, error, error_size)) {
            return false;
        }
    }
    const ssize_t length =
        readlink("/proc/self/exe", replicas->program, sizeof replicas->program - 1);
    replicas->program[length > 0 ? length : 0] = '\0';
    replicas->launch.program = replicas->program;
    replicas->launch.cluster = replicas->cluster;
    replicas->count = count;
    return true;
}

static void start(struct replicas_node *node, const struct dev_launch *launch)
{
    char error[400];
    if (!dev_child_start(&node->child, launch, error, sizeof error)) {
        log_event(LOG_ERROR, "node_not_started", "node=%u reason=\"%s\"", node->child.number,
                  error);
        dev_child_plan_restart(&node->child, clock_monotonic_ms());
    }
}

static void report_end(const struct replicas_node *node, int status)
{
    char last[600];
    dev_child_last_words(&node->child, last, sizeof last);
    for (char *at = strchr(last, '"'); at != NULL; at = strchr(at, '"')) {
        *at = '\''; /* The whole is in quotes here. */
    }
    log_event(LOG_WARN, "node_ended", "node=%u signal=%d code=%d last_line=\"%s\" log=\"%s/log\"",
              node->child.number, WIFSIGNALED(status) ? WTERMSIG(status) : 0,
              WIFEXITED(status) ? WEXITSTATUS(status) : 0, last, node->child.directory);
}

void replicas_look_after(struct replicas *replicas)
{
    if (pthread_mutex_trylock(&replicas->lock) != 0) {
        return; /* Somebody waits for the end of a process: next time. */
    }
    const uint64_t now_ms = clock_monotonic_ms();
    for (size_t i = 0; i < replicas->count && !replicas->is_stopping; i++) {
        struct replicas_node *node = &replicas->nodes[i];
        int status = 0;
        if (dev_child_reap(&node->child, &status)) {
            report_end(node, status);
            dev_child_plan_restart(&node->child, now_ms);
        } else if (node->child.pid == 0 && !node->is_failed &&
                   now_ms >= node->child.restart_at_ms) {
            start(node, &replicas->launch);
        }
    }
    (void)pthread_mutex_unlock(&replicas->lock);
}

static void drop_connections(struct replicas_node *node)
{
    while (node->kept_count > 0) {
        resp_connection_free(node->kept[--node->kept_count]);
    }
}

void replicas_fail(struct replicas *replicas, size_t place)
{
    struct replicas_node *node = &replicas->nodes[place];
    (void)pthread_mutex_lock(&replicas->lock);
    node->is_failed = true;
    drop_connections(node);
    if (node->child.pid != 0) {
        (void)kill(node->child.pid, SIGKILL);
        int status = 0;
        while (!dev_child_reap(&node->child, &status)) {
            pause_ms(1);
        }
    }
    (void)pthread_mutex_unlock(&replicas->lock);
}

bool replicas_is_alive(struct replicas *replicas, size_t place)
{
    const struct replicas_node *node = &replicas->nodes[place];
    (void)pthread_mutex_lock(&replicas->lock);
    const bool is_alive = node->child.pid != 0 && !node->is_failed;
    (void)pthread_mutex_unlock(&replicas->lock);
    return is_alive;
}

bool replicas_is_failed(struct replicas *replicas, size_t place)
{
    (void)pthread_mutex_lock(&replicas->lock);
    const bool is_failed = replicas->nodes[place].is_failed;
    (void)pthread_mutex_unlock(&replicas->lock);
    return is_failed;
}

void replicas_http_address(const struct replicas *replicas, size_t place, char out[32])
{
    (void)snprintf(out, 32, "127.0.0.1:%u", replicas->nodes[place].child.port + 1U);
}

json_t *replicas_status(struct replicas *replicas, size_t place)
{
    char address[32];
    char error[400];
    struct http_answer answer;
    replicas_http_address(replicas, place, address);
    if (!replicas_is_alive(replicas, place) ||
        http_get(address, "/status", REPLICAS_ASK_MS, &answer, error, sizeof error) != Q_OK) {
        return NULL;
    }
    const struct bytes body = buf_bytes(&answer.body);
    json_t *status = json_loadb((const char *)body.data, body.size, 0, NULL);
    buf_deinit(&answer.body);
    const char *waits_for = json_string_value(json_object_get(status, "waiting_for"));
    if (answer.status != 200 || waits_for == NULL || waits_for[0] != '\0') {
        json_decref(status);
        return NULL;
    }
    return status;
}

/* How many writes of the node whose page it is `member` lacks. */
static int64_t backlog_of(const json_t *status, uint32_t member)
{
    const json_t *backlog = json_object_get(json_object_get(status, "leaderless"), "backlog");
    for (size_t i = 0; i < json_array_size(backlog); i++) {
        const json_t *peer = json_array_get(backlog, i);
        if (cluster_number(peer, "node") == (int64_t)member) {
            return cluster_number(peer, "writes");
        }
    }
    return 0;
}

static bool has_caught_up(struct replicas *replicas, size_t node)
{
    json_t *own = replicas_status(replicas, node);
    bool is_there = own != NULL;
    json_decref(own);
    for (size_t i = 0; i < replicas->count && is_there; i++) {
        json_t *status = i != node ? replicas_status(replicas, i) : NULL;
        is_there = backlog_of(status, replicas->nodes[node].member) == 0;
        json_decref(status);
    }
    return is_there;
}

bool replicas_recover(struct replicas *replicas, size_t place)
{
    struct replicas_node *node = &replicas->nodes[place];
    (void)pthread_mutex_lock(&replicas->lock);
    node->is_failed = false;
    node->child.restart_at_ms = 0; /* replicas_look_after starts it. */
    (void)pthread_mutex_unlock(&replicas->lock);
    const uint64_t until_ms = clock_monotonic_ms() + RECOVER_MS;
    while (!has_caught_up(replicas, place)) {
        if (clock_monotonic_ms() >= until_ms || replicas->is_stopping ||
            replicas_is_failed(replicas, place)) {
            return false;
        }
        pause_ms(LOOK_MS);
    }
    return true;
}

/* How many still run, after a signal if `number` is one. */
static size_t signal_all(struct replicas *replicas, int number)
{
    size_t running = 0;
    for (size_t i = 0; i < replicas->count; i++) {
        struct dev_child *child = &replicas->nodes[i].child;
        int status = 0;
        (void)dev_child_reap(child, &status);
        if (child->pid != 0) {
            running++;
            (void)kill(child->pid, number);
        }
    }
    return running;
}

void replicas_deinit(struct replicas *replicas)
{
    replicas->is_stopping = true;
    (void)pthread_mutex_lock(&replicas->lock);
    size_t running = signal_all(replicas, SIGTERM);
    const uint64_t until_ms = clock_monotonic_ms() + STOP_MS;
    while (running > 0) {
        pause_ms(LOOK_MS);
        running = signal_all(replicas, clock_monotonic_ms() < until_ms ? 0 : SIGKILL);
    }
    for (size_t i = 0; i < replicas->count; i++) {
        drop_connections(&replicas->nodes[i]);
    }
    (void)pthread_mutex_unlock(&replicas->lock);
}
