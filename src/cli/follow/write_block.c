#include "cli/follow/write_block.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/follow/lock.h"
#include "cli/import/redis/traits.h"

#include <poll.h>
#include <stdarg.h>

#define FOREVER_MS (UINT64_C(10) * 365 * 24 * 3600 * 1000)
/* One of these offsets is added to min-replicas-to-write to make a server refuse writes, so that
 * any process can restore the former value. The second also records that min-replicas-max-lag was
 * 0. */
#define UNMET_REPLICAS    1000000
#define UNMET_WITHOUT_LAG 2000000
#define MIN_REPLICAS      "min-replicas-to-write"
#define MAX_LAG           "min-replicas-max-lag"
/* How long replicas get to apply their master's last writes before they are paused. */
#define REPLICATE_MS 500
#define POLL_MS      5
#define SKIP_ADVICE  "--skip-replicas leaves the replicas as they are"

__attribute__((format(printf, 2, 3))) static bool set_error(struct write_block *write_block,
                                                            const char *format,
                                                            ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(write_block->error, sizeof write_block->error, format, arguments);
    va_end(arguments);
    return false;
}

static bool is_replica(const struct write_block *write_block,
                       const struct write_block_server *server)
{
    return server != &write_block->servers[server->master];
}

/* Reports the last error of masters_ask. */
static bool fail_at(struct write_block *write_block, const struct write_block_server *server)
{
    return is_replica(write_block, server) && !write_block->lacks_lease
               ? set_error(write_block, "the replica %s: %s; " SKIP_ADVICE, server->link.address,
                           write_block->masters->error)
               : set_error(write_block, "%s", write_block->masters->error);
}

/* ---- commands; results are as for masters_ask ---- */

__attribute__((format(printf, 3, 4))) static int send_command(struct write_block *write_block,
                                                              struct write_block_server *server,
                                                              const char *format,
                                                              ...)
{
    write_block->lacks_lease =
        write_block->lock != NULL && import_lock_check(write_block->lock) != Q_OK;
    if (write_block->lacks_lease) {
        (void)snprintf(write_block->masters->error, IMPORT_ERROR_SIZE, "%.*s",
                       IMPORT_ERROR_SIZE - 1, write_block->lock->target->error);
        return Q_EUNAVAILABLE;
    }
    char line[100];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    return masters_ask(write_block->masters, &server->link, line);
}

static struct bytes reply_of(const struct write_block_server *server)
{
    return redis_reply(server->link.redis)->bytes;
}

static int get_setting(struct write_block *write_block,
                       struct write_block_server *server,
                       const char *name,
                       int64_t *out_value)
{
    const int result = send_command(write_block, server, "CONFIG GET %s", name);
    if (result != Q_OK) {
        return result;
    }
    const struct resp_connection *reply = server->link.redis->connection;
    if (reply->item_count == 3 && bytes_to_int64(reply->items[2].bytes, out_value)) {
        return Q_OK;
    }
    (void)snprintf(write_block->masters->error, IMPORT_ERROR_SIZE, "%s has no setting %s",
                   server->link.address, name);
    return Q_EINVAL;
}

static int set_min_replicas(struct write_block *write_block,
                            struct write_block_server *server,
                            int64_t count)
{
    return send_command(write_block, server, "CONFIG SET " MIN_REPLICAS " %lld", (long long)count);
}

static int pause_writes(struct write_block *write_block,
                        struct write_block_server *server,
                        uint64_t pause_ms)
{
    return send_command(write_block, server, "CLIENT PAUSE %llu WRITE",
                        (unsigned long long)pause_ms);
}

static int refuse_writes(struct write_block *write_block, struct write_block_server *server)
{
    int64_t count = 0;
    int64_t lag = 0;
    int result = get_setting(write_block, server, MIN_REPLICAS, &count);
    result = result == Q_OK ? get_setting(write_block, server, MAX_LAG, &lag) : result;
    /* A lag of 0 turns the rule off, whatever the count is. */
    if (lag == 0 || count < UNMET_REPLICAS) {
        count = count % UNMET_REPLICAS + (lag == 0 ? UNMET_WITHOUT_LAG : UNMET_REPLICAS);
    }
    result = result == Q_OK ? set_min_replicas(write_block, server, count) : result;
    return result == Q_OK && lag == 0
               ? send_command(write_block, server, "CONFIG SET " MAX_LAG " 10")
               : result;
}

static int accept_writes(struct write_block *write_block, struct write_block_server *server)
{
    int64_t count = 0;
    int result = get_setting(write_block, server, MIN_REPLICAS, &count);
    server->was_refusing = result == Q_OK && count >= UNMET_REPLICAS;
    if (count >= UNMET_WITHOUT_LAG) {
        result = send_command(write_block, server, "CONFIG SET " MAX_LAG " 0");
    }
    return result == Q_OK && server->was_refusing
               ? set_min_replicas(write_block, server, count % UNMET_REPLICAS)
               : result;
}

/* ---- finding the servers ---- */

static bool add_server(struct write_block *write_block, const char *address, size_t master)
{
    if (write_block->count == KNOWN_MAX) {
        return set_error(write_block, "the source has more than %d servers; " SKIP_ADVICE,
                         KNOWN_MAX);
    }
    struct write_block_server *server = &write_block->servers[write_block->count++];
    (void)snprintf(server->link.address, IMPORT_NAME_SIZE, "%s", address);
    server->master = master;
    return true;
}

/* Unlike INFO, CLUSTER NODES has the host names that certificates need. */
static bool add_cluster_replicas(struct write_block *write_block, size_t index)
{
    struct write_block_server *server = &write_block->servers[index];
    if (send_command(write_block, server, "CLUSTER NODES") != Q_OK) {
        return fail_at(write_block, server);
    }
    struct bytes nodes = reply_of(server);
    const struct bytes id = redis_own_master(nodes).id;
    bool is_sound = true;
    while (nodes.size > 0 && is_sound) {
        const struct cluster_line line = redis_take_cluster_line(&nodes);
        char address[IMPORT_NAME_SIZE];
        redis_node_address(&line, write_block->masters->options, address);
        is_sound = line.has_failed || !bytes_equal(line.master, id) ||
                   add_server(write_block, address, index);
    }
    return is_sound;
}

/* Reads a server's INFO, and adds its replicas. */
static bool survey_server(struct write_block *write_block, size_t index)
{
    struct write_block_server *server = &write_block->servers[index];
    const bool is_cluster = write_block->masters->slots_digest != 0;
    if (send_command(write_block, server, "INFO") != Q_OK) {
        return fail_at(write_block, server);
    }
    struct bytes info = reply_of(server);
    const struct bytes id = resp_info_field(info, "master_replid");
    bytes_to_text(id, server->link.id, MASTER_ID_SIZE);
    /* Through a tunnel or NAT, a replica's address may lead to an unrelated server. */
    if (is_replica(write_block, server) &&
        (resp_info_field(info, "master_host").size == 0 ||
         strcmp(server->link.id, write_block->servers[server->master].link.id) != 0)) {
        return set_error(
            write_block,
            "%s is listed as a replica, but lacks its master's history. Wait until it is "
            "in sync; " SKIP_ADVICE,
            server->link.address);
    }
    server->is_read_only = redis_info_number(info, "slave_read_only") == 1;
    server->has_min_replicas = resp_info_field(info, "min_slaves_good_slaves").size > 0;
    server->may_be_paused = redis_release(info, "redis_version") >= 60200 &&
                            !bytes_equal_word(resp_info_field(info, "paused_actions"), "NONE");
    server->lets_scripts_write = redis_scripts_ignore_min_replicas(info);
    if (write_block->skips_replicas || is_cluster) {
        return write_block->skips_replicas || is_replica(write_block, server) ||
               add_cluster_replicas(write_block, index);
    }
    char address[IMPORT_NAME_SIZE];
    bool is_sound = true;
    while (is_sound && masters_next_replica(&info, address)) {
        is_sound = address[0] == '\0' || add_server(write_block, address, index);
    }
    return is_sound;
}

static void list_masters(struct write_block *write_block)
{
    write_block->servers = heap_alloc(KNOWN_MAX * sizeof *write_block->servers);
    for (size_t i = 0; i < write_block->masters->count; i++) {
        /* Cannot fail: MASTERS_MAX < KNOWN_MAX. */
        (void)add_server(write_block, write_block->masters->items[i].address, i);
    }
}

/* ---- choosing methods ---- */

/* Tests whether a method is permitted, by sending its commands in a form that changes nothing. */
static int try_method(struct write_block *write_block,
                      struct write_block_server *server,
                      enum write_block_method method)
{
    server->method = method;
    if (method == WRITE_BLOCK_PAUSE) {
        return pause_writes(write_block, server, 0);
    }
    int64_t count = 0;
    const int result = get_setting(write_block, server, MIN_REPLICAS, &count);
    server->was_refusing = count >= UNMET_REPLICAS;
    return result == Q_OK ? set_min_replicas(write_block, server, count) : result;
}

static bool leaves_scripts(const struct write_block_server *server)
{
    return server->method == WRITE_BLOCK_REFUSE && server->lets_scripts_write;
}

static bool check_scripts(struct write_block *write_block, struct write_block_server *server)
{
    if (!leaves_scripts(server)) {
        return true;
    }
    if (send_command(write_block, server, "INFO commandstats") != Q_OK) {
        return fail_at(write_block, server);
    }
    return !redis_has_run_scripts(reply_of(server)) ||
           set_error(write_block, "%s cannot be paused, and " REDIS_OLD_SCRIPTS_ADVICE,
                     server->link.address);
}

static bool plan_master(struct write_block *write_block, struct write_block_server *server)
{
    enum redis_sentinels sentinels = REDIS_SENTINELS_NONE;
    if (redis_find_sentinels(server->link.redis, &sentinels) != Q_OK) {
        return set_error(write_block, "%s", server->link.redis->source.error);
    }
    int result = sentinels == REDIS_SENTINELS_NONE
                     ? try_method(write_block, server, WRITE_BLOCK_PAUSE)
                     : Q_EINVAL;
    result = result == Q_EINVAL ? try_method(write_block, server, WRITE_BLOCK_REFUSE) : result;
    if (result != Q_EINVAL) {
        return result == Q_OK ? check_scripts(write_block, server) : fail_at(write_block, server);
    }
    if (sentinels == REDIS_SENTINELS_NONE) {
        return set_error(write_block,
                         "writes cannot be stopped: CLIENT PAUSE WRITE is refused, and %s",
                         write_block->masters->error);
    }
    return set_error(
        write_block,
        "Sentinel %s the source, and would fail over if it were paused. Allow +config|get "
        "+config|set on it and its replicas, or %s. %s",
        sentinels == REDIS_SENTINELS_FOUND ? "monitors" : "may monitor",
        sentinels == REDIS_SENTINELS_FOUND ? "first send SENTINEL REMOVE to each sentinel"
                                           : "+pubsub|numsub if there is no sentinel",
        write_block->masters->error);
}

/* min-replicas-to-write takes effect only when a replica is promoted, so a writable replica must be
 * paused. */
static bool plan_replica(struct write_block *write_block, struct write_block_server *server)
{
    const bool prefers_refusing = server->is_read_only && !server->lets_scripts_write;
    int result =
        try_method(write_block, server, prefers_refusing ? WRITE_BLOCK_REFUSE : WRITE_BLOCK_PAUSE);
    if (result == Q_EINVAL && server->is_read_only) {
        result = try_method(write_block, server,
                            prefers_refusing ? WRITE_BLOCK_PAUSE : WRITE_BLOCK_REFUSE);
    }
    return result == Q_OK || fail_at(write_block, server);
}

/* ---- closing and reopening ---- */

static bool close_server(struct write_block *write_block,
                         struct write_block_server *server,
                         uint64_t pause_ms)
{
    const int result = server->method == WRITE_BLOCK_PAUSE
                           ? pause_writes(write_block, server, pause_ms)
                           : refuse_writes(write_block, server);
    return result == Q_OK || fail_at(write_block, server);
}

/* Returns the server's replication offset, or 0 if it does not report one. */
static int64_t offset_of(struct write_block *write_block, struct write_block_server *server)
{
    return send_command(write_block, server, "INFO replication") == Q_OK
               ? redis_info_number(reply_of(server), "master_repl_offset")
               : 0;
}

static void await_replication(struct write_block *write_block,
                              struct write_block_server *replica,
                              uint64_t until_ms)
{
    const int64_t wanted = offset_of(write_block, &write_block->servers[replica->master]);
    while (offset_of(write_block, replica) < wanted && clock_monotonic_ms() < until_ms) {
        (void)poll(NULL, 0, POLL_MS);
    }
}

static bool undo_refusal(struct write_block *write_block, struct write_block_server *server)
{
    const int result = accept_writes(write_block, server);
    if (result != Q_EINVAL) {
        return result == Q_OK || fail_at(write_block, server);
    }
    return !(server->has_min_replicas || server->was_refusing) ||
           set_error(write_block,
                     "%s. It has " MIN_REPLICAS
                     " set, as after a cut-over: allow +config|get +config|set",
                     write_block->masters->error);
}

static bool undo_pause(struct write_block *write_block, struct write_block_server *server)
{
    const int result = send_command(write_block, server, "CLIENT UNPAUSE");
    if (result != Q_EINVAL) {
        return result == Q_OK || fail_at(write_block, server);
    }
    /* A cut-over uses one method at each server, and cannot pause one that lacks the command. */
    return server->was_refusing || !server->may_be_paused ||
           resp_connection_failed(server->link.redis->connection, "ERR unknown") ||
           set_error(write_block, "%s. Allow +client|unpause", write_block->masters->error);
}

/* Undoes both methods. The cut-over may have used another login, so a denied command does not prove
 * that its method was not used. */
static bool undo_both(struct write_block *write_block,
                      struct write_block_server *server,
                      bool unpauses)
{
    const bool accepts = undo_refusal(write_block, server);
    return (!unpauses || undo_pause(write_block, server)) && accepts;
}

static bool reopen_server(struct write_block *write_block,
                          struct write_block_server *server,
                          bool unpauses)
{
    int result = Q_OK;
    switch (server->method) {
    case WRITE_BLOCK_UNPLANNED: return undo_both(write_block, server, unpauses);
    case WRITE_BLOCK_PAUSE:
        result = unpauses ? send_command(write_block, server, "CLIENT UNPAUSE") : Q_OK;
        break;
    case WRITE_BLOCK_REFUSE: result = accept_writes(write_block, server); break;
    }
    return result == Q_OK || fail_at(write_block, server);
}

void write_block_deinit(struct write_block *write_block)
{
    for (size_t i = 0; i < write_block->count; i++) {
        redis_free(write_block->servers[i].link.redis);
    }
    heap_free(write_block->servers);
}

bool write_block_plan(struct write_block *write_block)
{
    bool is_sound = true;
    list_masters(write_block);
    for (size_t i = 0; i < write_block->count && is_sound; i++) {
        struct write_block_server *server = &write_block->servers[i];
        is_sound =
            survey_server(write_block, i) &&
            (is_replica(write_block, server) ? plan_replica : plan_master)(write_block, server);
    }
    return is_sound;
}

bool write_block_begin(struct write_block *write_block, uint64_t pause_ms)
{
    bool is_closed = true;
    for (size_t i = 0; i < write_block->masters->count && is_closed; i++) {
        is_closed = close_server(write_block, &write_block->servers[i], pause_ms) &&
                    check_scripts(write_block, &write_block->servers[i]);
    }
    return is_closed;
}

bool write_block_complete(struct write_block *write_block)
{
    bool is_closed = write_block_begin(write_block, FOREVER_MS);
    const uint64_t until_ms = clock_monotonic_ms() + REPLICATE_MS;
    for (size_t i = write_block->masters->count; i < write_block->count && is_closed; i++) {
        if (write_block->servers[i].method == WRITE_BLOCK_PAUSE) {
            await_replication(write_block, &write_block->servers[i], until_ms);
        }
        is_closed = close_server(write_block, &write_block->servers[i], FOREVER_MS);
    }
    return is_closed;
}

bool write_block_refuses(const struct write_block *write_block)
{
    bool refuses = false;
    for (size_t i = 0; i < write_block->masters->count; i++) {
        refuses = refuses || write_block->servers[i].method == WRITE_BLOCK_REFUSE;
    }
    return refuses;
}

bool write_block_leaves_scripts(const struct write_block *write_block)
{
    bool leaves = false;
    for (size_t i = 0; i < write_block->count; i++) {
        leaves = leaves || leaves_scripts(&write_block->servers[i]);
    }
    return leaves;
}

bool write_block_undo(struct write_block *write_block, bool unpauses_masters)
{
    const bool has_plan = write_block->servers != NULL;
    bool is_open = true;
    if (!has_plan) {
        list_masters(write_block);
    }
    for (size_t i = 0; i < write_block->count && (is_open || !write_block->lacks_lease); i++) {
        struct write_block_server *server = &write_block->servers[i];
        is_open = (has_plan || survey_server(write_block, i)) &&
                  reopen_server(write_block, server,
                                unpauses_masters || is_replica(write_block, server)) &&
                  is_open;
    }
    return is_open;
}
