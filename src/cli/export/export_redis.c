/* `quorate export redis`: pipelined RESTORE into a server, or into the masters of a Redis Cluster.
 *
 * The target must be empty or be flushed. Merging would bring back keys that were deleted here.
 */
#include "base/err.h"
#include "base/os/heap.h"
#include "cli/export/export.h"
#include "cli/follow/masters.h"
#include "cli/resp_batch.h"

#include <inttypes.h>

#define BATCH_COUNT 1000
#define BATCH_SIZE  ((size_t)1024 * 1024)
/* Redis's default for proto-max-bulk-len. */
#define PAYLOAD_SIZE_MAX ((size_t)512 * 1024 * 1024)
/* Redirections in a row after which no key was accepted. */
#define REDIRECTS_MAX 16

struct target {
    struct exporting *exporting;
    const struct import_redis_options *peer;
    struct export_server server;
    struct masters *masters; /* Owned; NULL if the peer is no cluster. */
    struct redis *redis;     /* Owned: the current connection. */
    uint64_t evictions;      /* Summed over the masters. */
    bool is_dry;             /* Values are encoded and not sent. */
    struct resp_batch batch;
    /* The current key. */
    struct rdb_writer writer;
    struct buf payload;
    struct bytes key;
    uint64_t expires_ms;
};

/* ---- connections ---- */

/* Returns false. */
static bool fail(const struct target *target, const char *error)
{
    cluster_complain(&target->exporting->request->client, "%s", error);
    return false;
}

static bool fail_with(struct target *target, const char *problem)
{
    cluster_complain(&target->exporting->request->client, "%s: %s", target->redis->address,
                     problem);
    return false;
}

/* A cut-over leaves the server paused. */
static bool fail_unanswered(struct target *target)
{
    return fail_with(target,
                     "a write was not answered; if its clients are paused, send CLIENT UNPAUSE");
}

static bool connect_to(struct target *target, const char *address)
{
    char error[IMPORT_ERROR_SIZE];
    struct import_redis_options options = *target->peer;
    options.address = address;
    redis_free(target->redis);
    target->redis = redis_connect(&options, error);
    return target->redis != NULL || fail(target, error);
}

/* `command` has one word or two. */
static bool ask(struct target *target, const char *command)
{
    struct bytes argument = bytes_of_text(command);
    const struct bytes name = resp_info_take(&argument, ' ');
    const struct bytes words[] = {name, argument};
    return redis_ask(target->redis, words, argument.size > 0 ? 2 : 1, command) == Q_OK ||
           fail(target, target->redis->source.error);
}

static struct bytes last_reply(const struct target *target)
{
    return redis_reply(target->redis)->bytes;
}

static bool select_number(struct target *target, uint64_t database)
{
    char command[40];
    (void)snprintf(command, sizeof command, "SELECT %" PRIu64, database);
    return ask(target, command);
}

static bool for_each_master(struct target *target, bool (*visit)(struct target *target))
{
    if (target->masters == NULL) {
        return connect_to(target, target->peer->address) && visit(target);
    }
    for (size_t i = 0; i < target->masters->count; i++) {
        if (!connect_to(target, target->masters->items[i].address) || !visit(target)) {
            return false;
        }
    }
    return true;
}

/* ---- before anything is written ---- */

static bool identify(struct target *target)
{
    if (!connect_to(target, target->peer->address) || !ask(target, "INFO")) {
        return false;
    }
    const struct bytes info = last_reply(target);
    const bool is_valkey = resp_info_field(info, "valkey_version").size > 0;
    const struct bytes release =
        resp_info_field(info, is_valkey ? "valkey_version" : "redis_version");
    char cluster_id[CLUSTER_ID_TEXT_SIZE];
    char name[60];
    (void)snprintf(name, sizeof name, "%s-%.*s", is_valkey ? "valkey" : "redis", (int)release.size,
                   release.size > 0 ? (const char *)release.data : "");
    if (resp_info_cluster_id(info, cluster_id)) {
        return fail_with(target, "it is a node of Quorate; `quorate restore` fills a cluster");
    }
    if (!export_server_read(name, &target->server)) {
        return fail_with(target, "it must be Redis 5 or later, or Valkey");
    }
    /* Outside a cluster, the master of a replica is not the server that the user has named. */
    if (!bytes_equal(resp_info_field(info, "cluster_enabled"), bytes_of_text("1"))) {
        return true;
    }
    target->masters = heap_alloc(sizeof *target->masters);
    target->masters->options = target->peer;
    return masters_find(target->masters, "") == Q_OK || fail(target, target->masters->error);
}

/* An export of all keyspaces also needs the databases to be empty that it has no keys for. */
static bool is_empty(struct target *target)
{
    char field[30];
    (void)snprintf(field, sizeof field, "db%" PRIu64, target->exporting->database);
    if (!ask(target, "INFO keyspace")) {
        return false;
    }
    const struct bytes info = last_reply(target);
    const bool has_keys = target->exporting->request->keyspace != NULL
                              ? resp_info_field(info, field).size > 0
                              : memmem(info.data, info.size, ":keys=", 6) != NULL;
    return !has_keys ||
           fail_with(target, "it has keys, and nothing was written. --flush deletes them first");
}

static bool count_evictions(struct target *target)
{
    int64_t count = 0;
    if (!ask(target, "INFO stats")) {
        return false;
    }
    (void)bytes_to_int64(resp_info_field(last_reply(target), "evicted_keys"), &count);
    target->evictions += (uint64_t)count;
    return true;
}

/* ---- writing ---- */

static bool flush_keys(struct target *target)
{
    const struct exporting *exporting = target->exporting;
    const bool is_all = exporting->request->keyspace == NULL;
    if (!is_all && !select_number(target, exporting->database)) {
        return false;
    }
    const char *name = is_all ? "FLUSHALL" : "FLUSHDB";
    const struct bytes words[] = {bytes_of_text(name), bytes_of_text("ASYNC")};
    const int err = redis_ask(target->redis, words, 2, name);
    return err == Q_EUNKNOWN ? fail_unanswered(target)
                             : err == Q_OK || fail(target, target->redis->source.error);
}

/* "MOVED slot host:port". Redis leaves the host out to mean the one that the client uses. */
static void read_redirection(const struct target *target, char out[ADDRESS_SIZE_MAX])
{
    struct bytes rest = last_reply(target);
    (void)resp_info_take(&rest, ' ');
    (void)resp_info_take(&rest, ' ');
    struct address address = redis_split_address(rest);
    struct address current;
    if (address.host[0] == '\0' && address_parse(target->redis->address, &current)) {
        memcpy(address.host, current.host, sizeof address.host);
    }
    address_format(&address, out);
}

static bool fail_command(struct target *target, struct bytes command)
{
    char key[IMPORT_EXAMPLE_SIZE];
    char what[IMPORT_EXAMPLE_SIZE + 10] = "a function library";
    const struct bytes reply = last_reply(target);
    if (bytes_equal_word(resp_word_of(command, 0), "RESTORE")) {
        import_print_key(resp_word_of(command, 1), key);
        (void)snprintf(what, sizeof what, "key \"%s\"", key);
    }
    char problem[IMPORT_ERROR_SIZE];
    (void)snprintf(problem, sizeof problem, "%s was refused: %.*s", what, (int)reply.size,
                   (const char *)reply.data);
    return fail_with(target, problem);
}

/* Sends the batch once. What belongs to other masters stays in it, and `out_next` is one of these.
 */
static bool exchange(struct target *target, char out_next[ADDRESS_SIZE_MAX])
{
    struct resp_connection *connection = target->redis->connection;
    const int timeout_ms = target->peer->timeout_ms;
    struct resp_batch moved = {0};
    int err = resp_connection_send(connection, buf_bytes(&target->batch.bytes), timeout_ms);
    bool is_accepted = true;
    for (size_t i = 0; i < target->batch.count && err == Q_OK && is_accepted; i++) {
        const struct bytes command = resp_batch_at(&target->batch, i);
        err = resp_connection_next(connection, timeout_ms);
        if (err == Q_OK && resp_connection_failed(connection, "MOVED ")) {
            read_redirection(target, out_next);
            resp_batch_add_written(&moved, command);
        } else if (err == Q_OK && connection->items[0].type == RESP_TYPE_ERROR) {
            is_accepted = fail_command(target, command);
        }
    }
    resp_batch_deinit(&target->batch);
    target->batch = moved;
    return err == Q_OK ? is_accepted : fail_unanswered(target);
}

/* MOVED names a master by its IP address, while its certificate may have only the host name that it
 * announces. */
static bool connect_to_master(struct target *target, const char *address)
{
    if (target->peer->tls == NULL) {
        return connect_to(target, address);
    }
    if (!ask(target, "CLUSTER NODES")) {
        return false;
    }
    char text[IMPORT_NAME_SIZE];
    for (struct bytes nodes = last_reply(target); nodes.size > 0;) {
        const struct cluster_line line = redis_take_cluster_line(&nodes);
        const struct address listed = redis_split_address(line.address);
        address_format(&listed, text);
        if (strcmp(text, address) == 0) {
            redis_node_address(&line, target->peer, text);
            return connect_to(target, text);
        }
    }
    return connect_to(target, address);
}

/* Keys come in the order of their slots, so the master seldom changes. */
static bool send_batch(struct target *target)
{
    for (size_t idle = 0; target->batch.count > 0;) {
        const size_t count = target->batch.count;
        char next[ADDRESS_SIZE_MAX] = "";
        if (!exchange(target, next) ||
            (target->batch.count > 0 && !connect_to_master(target, next))) {
            return false;
        }
        idle = target->batch.count < count ? 0 : idle + 1;
        if (idle > REDIRECTS_MAX) {
            return fail_with(target, "the masters of its cluster disagree about their slots");
        }
    }
    return true;
}

static bool load_functions(struct target *target)
{
    for (struct reader r = reader_of(buf_bytes(&target->exporting->functions));
         reader_left(&r) > 0;) {
        const struct bytes words[] = {bytes_of_text("FUNCTION"), bytes_of_text("LOAD"),
                                      bytes_of_text("REPLACE"), read_sized(&r)};
        resp_batch_add(&target->batch, words, 4);
    }
    return send_batch(target);
}

/* The dry run selects too, to find a database that the server lacks. */
static int select_database(void *context, const struct export_job *job)
{
    struct target *target = context;
    return send_batch(target) && select_number(target, job->database) ? Q_OK : Q_EIO;
}

static void append_payload(void *context, struct bytes bytes)
{
    struct target *target = context;
    if (buf_size(&target->payload) <= PAYLOAD_SIZE_MAX) {
        buf_append(&target->payload, bytes);
    }
}

static void begin_key(void *context, enum rdb_type type, struct bytes key, uint64_t expires_ms)
{
    struct target *target = context;
    target->key = key;
    target->expires_ms = expires_ms;
    target->writer.checksum = 0;
    buf_clear(&target->payload);
    rdb_write_uint(&target->writer, type, 1);
}

static int end_key(void *context)
{
    struct target *target = context;
    rdb_end_payload(&target->writer, (uint16_t)target->server.version);
    if (buf_size(&target->payload) > PAYLOAD_SIZE_MAX) {
        struct value_encoder *encoder = &target->exporting->encoder;
        (void)snprintf(encoder->problem, sizeof encoder->problem,
                       "RESTORE takes at most 512 MiB; use `quorate export rdb`");
        return Q_ETOOBIG;
    }
    if (target->is_dry) {
        return Q_OK;
    }
    uint8_t time[20];
    const struct bytes words[] = {
        bytes_of_text("RESTORE"), target->key,
        bytes_of(time, bytes_from_int64((int64_t)target->expires_ms, time)),
        buf_bytes(&target->payload), bytes_of_text("ABSTTL")};
    resp_batch_add(&target->batch, words, 5);
    const bool is_full =
        target->batch.count >= BATCH_COUNT || buf_size(&target->batch.bytes) >= BATCH_SIZE;
    return !is_full || send_batch(target) ? Q_OK : Q_EIO;
}

static bool walk(struct target *target, bool is_dry)
{
    target->is_dry = is_dry;
    target->writer = (struct rdb_writer){.write = append_payload,
                                         .context = target,
                                         .version = target->server.version,
                                         .has_short_backlen = target->server.has_short_backlen};
    const struct value_sink sink = {&target->writer, begin_key, end_key, target};
    return export_walk(target->exporting, &target->server, &sink, select_database) &&
           send_batch(target);
}

static bool write_all(struct target *target, bool flushes)
{
    if (!for_each_master(target, count_evictions)) {
        return false;
    }
    const uint64_t evictions = target->evictions;
    target->evictions = 0;
    const bool is_written = (!flushes || for_each_master(target, flush_keys)) &&
                            for_each_master(target, load_functions) && walk(target, false) &&
                            for_each_master(target, count_evictions);
    if (is_written && target->evictions == evictions) {
        return true;
    }
    if (is_written) {
        (void)fail_with(target, "keys were evicted; raise maxmemory");
    }
    cluster_complain(&target->exporting->request->client,
                     "the export is incomplete; --flush repeats it from the beginning");
    return false;
}

enum cli_exit export_redis(const struct export_request *request,
                           const struct import_redis_options *server,
                           bool flushes)
{
    struct exporting exporting = {.request = request, .directory_fd = -1, .cleaner_fd = -1};
    struct target target = {.exporting = &exporting, .peer = server};
    enum cli_exit code = CLI_ERROR;
    /* The server may close a connection that is idle while the backup is taken. */
    if (identify(&target) && export_open(&exporting, request, spool_directory()) &&
        connect_to(&target, server->address)) {
        if (!flushes && !for_each_master(&target, is_empty)) {
            code = CLI_CONDITION_FAILED;
        } else if (walk(&target, true) && write_all(&target, flushes)) {
            code = export_report(&exporting, server->address, request->client.out);
        }
    }
    export_close(&exporting);
    redis_free(target.redis);
    resp_batch_deinit(&target.batch);
    if (target.masters != NULL) {
        masters_close(target.masters);
        heap_free(target.masters);
    }
    buf_deinit(&target.payload);
    return code;
}
