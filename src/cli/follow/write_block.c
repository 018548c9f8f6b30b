#include "cli/follow/write_block.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/follow/lock.h"
#include "cli/import/redis/traits.h"

#include <poll.h>
#include <stdarg.h>

#define FOREVER_MS (UINT64_C(10) * 365 * 24 * 3600 * 1000)
/* Added to min-replicas-to-write, so that any process can restore the former value. The second
 * offset also records that min-replicas-max-lag was 0. */
#define UNMET_REPLICAS    1000000
#define UNMET_WITHOUT_LAG 2000000
#define MIN_REPLICAS      "min-replicas-to-write"
#define MAX_LAG           "min-replicas-max-lag"
/* For replicas to apply their master's last writes before they are paused. */
#define REPLICATE_MS 500
#define POLL_MS      5
#define SKIP_ADVICE  "--skip-replicas leaves the replicas as they are"

__attribute__((format(printf, 2, 3))) static bool fail(struct closing *closing,
                                                       const char *format,
                                                       ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(closing->error, sizeof closing->error, format, arguments);
    va_end(arguments);
    return false;
}

static bool is_replica(const struct closing *closing, const struct closing_server *server)
{
    return server != &closing->servers[server->master];
}

/* Reports the last error of masters_ask. */
static bool fail_at(struct closing *closing, const struct closing_server *server)
{
    return is_replica(closing, server) && !closing->lacks_lease
               ? fail(closing, "the replica %s: %s; " SKIP_ADVICE, server->link.address,
                      closing->masters->error)
               : fail(closing, "%s", closing->masters->error);
}

/* ---- commands; results as of masters_ask ---- */

__attribute__((format(printf, 3, 4))) static int ask(struct closing *closing,
                                                     struct closing_server *server,
                                                     const char *format,
                                                     ...)
{
    closing->lacks_lease = closing->lock != NULL && import_lock_check(closing->lock) != Q_OK;
    if (closing->lacks_lease) {
        (void)snprintf(closing->masters->error, IMPORT_ERROR_SIZE, "%.*s", IMPORT_ERROR_SIZE - 1,
                       closing->lock->target->error);
        return Q_EUNAVAILABLE;
    }
    char line[100];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    struct bytes words[4];
    size_t count = 0;
    for (struct bytes rest = bytes_of_text(line); rest.size > 0 && count < 4; count++) {
        words[count] = resp_info_take(&rest, ' ');
    }
    return masters_ask(closing->masters, &server->link, words, count);
}

static struct bytes reply_of(const struct closing_server *server)
{
    return redis_reply(server->link.redis)->bytes;
}

static int get_setting(struct closing *closing,
                       struct closing_server *server,
                       const char *name,
                       int64_t *out_value)
{
    const int result = ask(closing, server, "CONFIG GET %s", name);
    if (result != Q_OK) {
        return result;
    }
    const struct resp_connection *reply = server->link.redis->connection;
    if (reply->item_count == 3 && bytes_to_int64(reply->items[2].bytes, out_value)) {
        return Q_OK;
    }
    (void)snprintf(closing->masters->error, IMPORT_ERROR_SIZE, "%s has no setting %s",
                   server->link.address, name);
    return Q_EINVAL;
}

static int set_min_replicas(struct closing *closing, struct closing_server *server, int64_t count)
{
    return ask(closing, server, "CONFIG SET " MIN_REPLICAS " %lld", (long long)count);
}

static int pause_writes(struct closing *closing, struct closing_server *server, uint64_t pause_ms)
{
    return ask(closing, server, "CLIENT PAUSE %llu WRITE", (unsigned long long)pause_ms);
}

static int refuse_writes(struct closing *closing, struct closing_server *server)
{
    int64_t count = 0;
    int64_t lag = 0;
    int result = get_setting(closing, server, MIN_REPLICAS, &count);
    result = result == Q_OK ? get_setting(closing, server, MAX_LAG, &lag) : result;
    /* A lag of 0 turns the rule off, whatever the count is. */
    if (lag == 0 || count < UNMET_REPLICAS) {
        count = count % UNMET_REPLICAS + (lag == 0 ? UNMET_WITHOUT_LAG : UNMET_REPLICAS);
    }
    result = result == Q_OK ? set_min_replicas(closing, server, count) : result;
    return result == Q_OK && lag == 0 ? ask(closing, server, "CONFIG SET " MAX_LAG " 10") : result;
}

static int accept_writes(struct closing *closing, struct closing_server *server)
{
    int64_t count = 0;
    int result = get_setting(closing, server, MIN_REPLICAS, &count);
    server->was_refusing = result == Q_OK && count >= UNMET_REPLICAS;
    if (count >= UNMET_WITHOUT_LAG) {
        result = ask(closing, server, "CONFIG SET " MAX_LAG " 0");
    }
    return result == Q_OK && server->was_refusing
               ? set_min_replicas(closing, server, count % UNMET_REPLICAS)
               : result;
}

/* ---- finding the servers ---- */

static bool add_server(struct closing *closing, const char *address, size_t master)
{
    if (closing->count == KNOWN_MAX) {
        return fail(closing, "the source has more than %d servers; " SKIP_ADVICE, KNOWN_MAX);
    }
    struct closing_server *server = &closing->servers[closing->count++];
    (void)snprintf(server->link.address, IMPORT_NAME_SIZE, "%s", address);
    server->master = master;
    return true;
}

/* Unlike INFO, CLUSTER NODES has the host names that certificates need. */
static bool add_cluster_replicas(struct closing *closing, size_t index)
{
    struct closing_server *server = &closing->servers[index];
    if (ask(closing, server, "CLUSTER NODES") != Q_OK) {
        return fail_at(closing, server);
    }
    struct bytes nodes = reply_of(server);
    const struct bytes id = redis_own_master(nodes).id;
    bool is_sound = true;
    while (nodes.size > 0 && is_sound) {
        const struct cluster_line line = redis_take_cluster_line(&nodes);
        char address[IMPORT_NAME_SIZE];
        redis_node_address(&line, closing->masters->options, address);
        is_sound =
            line.has_failed || !bytes_equal(line.master, id) || add_server(closing, address, index);
    }
    return is_sound;
}

/* Reads a server's INFO, and adds its replicas. */
static bool survey(struct closing *closing, size_t index)
{
    struct closing_server *server = &closing->servers[index];
    const bool is_cluster = closing->masters->slots_digest != 0;
    if (ask(closing, server, "INFO") != Q_OK) {
        return fail_at(closing, server);
    }
    struct bytes info = reply_of(server);
    const struct bytes id = resp_info_field(info, "master_replid");
    (void)snprintf(server->link.id, MASTER_ID_SIZE, "%.*s", (int)id.size, (const char *)id.data);
    /* Through a tunnel or NAT, a replica's address may lead to an unrelated server. */
    if (is_replica(closing, server) &&
        (resp_info_field(info, "master_host").size == 0 ||
         strcmp(server->link.id, closing->servers[server->master].link.id) != 0)) {
        return fail(closing,
                    "%s is listed as a replica, but lacks its master's history. Wait until it is "
                    "in sync; " SKIP_ADVICE,
                    server->link.address);
    }
    server->is_read_only = redis_info_number(info, "slave_read_only") == 1;
    server->has_min_replicas = resp_info_field(info, "min_slaves_good_slaves").size > 0;
    server->may_be_paused = redis_release(info, "redis_version") >= 60200 &&
                            !bytes_equal_word(resp_info_field(info, "paused_actions"), "NONE");
    server->lets_scripts_write = redis_scripts_ignore_min_replicas(info);
    if (closing->skips_replicas || is_cluster) {
        return closing->skips_replicas || is_replica(closing, server) ||
               add_cluster_replicas(closing, index);
    }
    char address[IMPORT_NAME_SIZE];
    bool is_sound = true;
    while (is_sound && masters_next_replica(&info, address)) {
        is_sound = address[0] == '\0' || add_server(closing, address, index);
    }
    return is_sound;
}

static void list_masters(struct closing *closing)
{
    closing->servers = heap_alloc(KNOWN_MAX * sizeof *closing->servers);
    for (size_t i = 0; i < closing->masters->count; i++) {
        (void)add_server(closing, closing->masters->items[i].address, i); /* They fit. */
    }
}

/* ---- choosing methods ---- */

/* Sends the method's commands in a form that changes nothing. */
static int try_method(struct closing *closing,
                      struct closing_server *server,
                      enum closing_method method)
{
    server->method = method;
    if (method == CLOSING_PAUSE) {
        return pause_writes(closing, server, 0);
    }
    int64_t count = 0;
    const int result = get_setting(closing, server, MIN_REPLICAS, &count);
    server->was_refusing = count >= UNMET_REPLICAS;
    return result == Q_OK ? set_min_replicas(closing, server, count) : result;
}

static bool leaves_scripts(const struct closing_server *server)
{
    return server->method == CLOSING_REFUSE && server->lets_scripts_write;
}

static bool check_scripts(struct closing *closing, struct closing_server *server)
{
    if (!leaves_scripts(server)) {
        return true;
    }
    if (ask(closing, server, "INFO commandstats") != Q_OK) {
        return fail_at(closing, server);
    }
    return !redis_has_run_scripts(reply_of(server)) ||
           fail(closing, "%s cannot be paused, and " REDIS_OLD_SCRIPTS_ADVICE,
                server->link.address);
}

static bool plan_master(struct closing *closing, struct closing_server *server)
{
    enum redis_sentinels sentinels = REDIS_SENTINELS_NONE;
    if (redis_find_sentinels(server->link.redis, &sentinels) != Q_OK) {
        return fail(closing, "%s", server->link.redis->source.error);
    }
    int result =
        sentinels == REDIS_SENTINELS_NONE ? try_method(closing, server, CLOSING_PAUSE) : Q_EINVAL;
    result = result == Q_EINVAL ? try_method(closing, server, CLOSING_REFUSE) : result;
    if (result != Q_EINVAL) {
        return result == Q_OK ? check_scripts(closing, server) : fail_at(closing, server);
    }
    if (sentinels == REDIS_SENTINELS_NONE) {
        return fail(closing, "writes cannot be stopped: CLIENT PAUSE WRITE is refused, and %s",
                    closing->masters->error);
    }
    return fail(closing,
                "Sentinel %s the source, and would fail over if it were paused. Allow +config|get "
                "+config|set on it and its replicas, or %s. %s",
                sentinels == REDIS_SENTINELS_FOUND ? "monitors" : "may monitor",
                sentinels == REDIS_SENTINELS_FOUND ? "first send SENTINEL REMOVE to each sentinel"
                                                   : "+pubsub|numsub if there is no sentinel",
                closing->masters->error);
}

/* min-replicas-to-write takes effect only when a replica is promoted. */
static bool plan_replica(struct closing *closing, struct closing_server *server)
{
    const bool prefers_refusing = server->is_read_only && !server->lets_scripts_write;
    int result = try_method(closing, server, prefers_refusing ? CLOSING_REFUSE : CLOSING_PAUSE);
    if (result == Q_EINVAL && server->is_read_only) {
        result = try_method(closing, server, prefers_refusing ? CLOSING_PAUSE : CLOSING_REFUSE);
    }
    return result == Q_OK || fail_at(closing, server);
}

/* ---- closing and reopening ---- */

static bool close_server(struct closing *closing, struct closing_server *server, uint64_t pause_ms)
{
    const int result = server->method == CLOSING_PAUSE ? pause_writes(closing, server, pause_ms)
                                                       : refuse_writes(closing, server);
    return result == Q_OK || fail_at(closing, server);
}

/* 0 if the server does not tell. */
static int64_t offset_of(struct closing *closing, struct closing_server *server)
{
    return ask(closing, server, "INFO replication") == Q_OK
               ? redis_info_number(reply_of(server), "master_repl_offset")
               : 0;
}

static void await_replication(struct closing *closing,
                              struct closing_server *replica,
                              uint64_t until_ms)
{
    const int64_t wanted = offset_of(closing, &closing->servers[replica->master]);
    while (offset_of(closing, replica) < wanted && clock_monotonic_ms() < until_ms) {
        (void)poll(NULL, 0, POLL_MS);
    }
}

static bool undo_refusal(struct closing *closing, struct closing_server *server)
{
    const int result = accept_writes(closing, server);
    if (result != Q_EINVAL) {
        return result == Q_OK || fail_at(closing, server);
    }
    return !(server->has_min_replicas || server->was_refusing) ||
           fail(closing,
                "%s. It has " MIN_REPLICAS
                " set, as after a cut-over: allow +config|get +config|set",
                closing->masters->error);
}

static bool undo_pause(struct closing *closing, struct closing_server *server)
{
    const int result = ask(closing, server, "CLIENT UNPAUSE");
    if (result != Q_EINVAL) {
        return result == Q_OK || fail_at(closing, server);
    }
    /* A cut-over uses one method at each server, and cannot pause one that lacks the command. */
    return server->was_refusing || !server->may_be_paused ||
           resp_connection_failed(server->link.redis->connection, "ERR unknown") ||
           fail(closing, "%s. Allow +client|unpause", closing->masters->error);
}

/* The cut-over may have had another login, so a denied command proves nothing. */
static bool undo_both(struct closing *closing, struct closing_server *server, bool unpauses)
{
    const bool accepts = undo_refusal(closing, server);
    return (!unpauses || undo_pause(closing, server)) && accepts;
}

static bool reopen_server(struct closing *closing, struct closing_server *server, bool unpauses)
{
    int result = Q_OK;
    switch (server->method) {
    case CLOSING_UNPLANNED: return undo_both(closing, server, unpauses);
    case CLOSING_PAUSE: result = unpauses ? ask(closing, server, "CLIENT UNPAUSE") : Q_OK; break;
    case CLOSING_REFUSE: result = accept_writes(closing, server); break;
    }
    return result == Q_OK || fail_at(closing, server);
}

void closing_deinit(struct closing *closing)
{
    for (size_t i = 0; i < closing->count; i++) {
        redis_free(closing->servers[i].link.redis);
    }
    heap_free(closing->servers);
}

bool closing_plan(struct closing *closing)
{
    bool is_sound = true;
    list_masters(closing);
    for (size_t i = 0; i < closing->count && is_sound; i++) {
        struct closing_server *server = &closing->servers[i];
        is_sound = survey(closing, i) &&
                   (is_replica(closing, server) ? plan_replica : plan_master)(closing, server);
    }
    return is_sound;
}

bool closing_begin(struct closing *closing, uint64_t pause_ms)
{
    bool is_closed = true;
    for (size_t i = 0; i < closing->masters->count && is_closed; i++) {
        is_closed = close_server(closing, &closing->servers[i], pause_ms) &&
                    check_scripts(closing, &closing->servers[i]);
    }
    return is_closed;
}

bool closing_complete(struct closing *closing)
{
    bool is_closed = closing_begin(closing, FOREVER_MS);
    const uint64_t until_ms = clock_monotonic_ms() + REPLICATE_MS;
    for (size_t i = closing->masters->count; i < closing->count && is_closed; i++) {
        if (closing->servers[i].method == CLOSING_PAUSE) {
            await_replication(closing, &closing->servers[i], until_ms);
        }
        is_closed = close_server(closing, &closing->servers[i], FOREVER_MS);
    }
    return is_closed;
}

bool closing_refuses(const struct closing *closing)
{
    bool refuses = false;
    for (size_t i = 0; i < closing->masters->count; i++) {
        refuses = refuses || closing->servers[i].method == CLOSING_REFUSE;
    }
    return refuses;
}

bool closing_leaves_scripts(const struct closing *closing)
{
    bool leaves = false;
    for (size_t i = 0; i < closing->count; i++) {
        leaves = leaves || leaves_scripts(&closing->servers[i]);
    }
    return leaves;
}

bool closing_undo(struct closing *closing, bool unpauses_masters)
{
    const bool has_plan = closing->servers != NULL;
    bool is_open = true;
    if (!has_plan) {
        list_masters(closing);
    }
    for (size_t i = 0; i < closing->count && (is_open || !closing->lacks_lease); i++) {
        struct closing_server *server = &closing->servers[i];
        is_open = (has_plan || survey(closing, i)) &&
                  reopen_server(closing, server, unpauses_masters || is_replica(closing, server)) &&
                  is_open;
    }
    return is_open;
}
