/* `quorate export redis`: sends the keys with pipelined RESTORE to a server, or to the masters of a
 * Redis Cluster.
 *
 * The target must be empty or be flushed. Merging would bring back keys that were deleted in
 * Quorate. A "cut-over" is the last step of an earlier `quorate import redis --follow`, which
 * closed this server to writes.
 */
#include "base/err.h"
#include "base/os/heap.h"
#include "cli/connect/resp_batch.h"
#include "cli/export/export.h"
#include "cli/export/guard.h"
#include "cli/follow/masters.h"
#include "cli/follow/write_block.h"
#include "cli/import/redis/write_digest.h"
#include "cli/text/plural.h"
#include "core/cluster/slot.h"

#include <inttypes.h>

#define BATCH_COUNT 1000
#define BATCH_SIZE  ((size_t)1024 * 1024)
/* Redis's default for proto-max-bulk-len. */
#define PAYLOAD_SIZE_MAX ((size_t)512 * 1024 * 1024)
/* The most consecutive redirections during which no key is accepted. */
#define REDIRECTS_MAX 16

struct target {
    struct exporting *exporting;
    const struct import_redis_options *peer;
    struct export_server server;
    struct masters *masters;     /* Owned; NULL if the peer is not a cluster. */
    struct redis *redis;         /* Owned: the current connection. */
    uint64_t evictions;          /* Summed over the masters. */
    bool lacks_statistics;       /* A master does not count its commands. */
    uint32_t write_digest;       /* A digest of the write counts of all masters. */
    const char *write_objection; /* NULL, or a static text about writes after the cut-over. */
    uint32_t *slot_keys;         /* Owned: the number of exported keys in each hash slot. */
    size_t job;                  /* The index of the job that is being written. */
    /* Owned. By job: keys without expiry that were sent, minus those the target counts. */
    int64_t *missing;
    bool is_dry; /* Values are encoded and not sent. */
    struct resp_batch batch;
    /* The current key. */
    struct rdb_writer writer;
    struct buf payload;
    struct bytes key;
    uint64_t expires_ms;
    bool is_in_pieces; /* The key is a large bitmap, written with SETRANGE. */
};

/* ---- connections ---- */

/* Always returns false. */
static bool print_error(const struct target *target, const char *error)
{
    cluster_error(&target->exporting->request->client, "%s", error);
    return false;
}

static bool fail_with(struct target *target, const char *problem)
{
    cluster_error(&target->exporting->request->client, "%s: %s", target->redis->address, problem);
    return false;
}

/* Reports an unanswered write. A likely cause is that a cut-over has left the server paused. */
static bool fail_unanswered(struct target *target)
{
    return fail_with(target, "a write was not answered; if its clients are paused, send CLIENT "
                             "UNPAUSE, or run `quorate import redis --reopen`");
}

/* Explains NOREPLICAS: under Sentinel, a cut-over leaves the server refusing writes. Always returns
 * false. */
static bool explain_refusal(struct target *target)
{
    return resp_connection_failed(target->redis->connection, "NOREPLICAS") &&
           fail_with(target, "if a cut-over has closed it, CLIENT UNPAUSE is not enough: run "
                             "`quorate import redis --reopen` with the cut-over's login");
}

static bool connect_to(struct target *target, const char *address)
{
    char error[IMPORT_ERROR_SIZE];
    struct import_redis_options options = *target->peer;
    options.address = address;
    redis_free(target->redis);
    target->redis = redis_connect(&options, error);
    return target->redis != NULL || print_error(target, error);
}

static bool query_server(struct target *target, const char *command)
{
    return redis_query(target->redis, command) == Q_OK ||
           print_error(target, target->redis->source.error);
}

static struct bytes last_reply(const struct target *target)
{
    return redis_reply(target->redis)->bytes;
}

static bool select_number(struct target *target, uint64_t database)
{
    return redis_select(target->redis, database) == Q_OK ||
           print_error(target, target->redis->source.error);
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
    if (!connect_to(target, target->peer->address) || !query_server(target, "INFO")) {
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
    /* Only in a cluster are masters looked up. Otherwise only the server that the user has named
     * may be written, never its master. */
    if (!bytes_equal(resp_info_field(info, "cluster_enabled"), bytes_of_text("1"))) {
        return true;
    }
    target->masters = heap_alloc(sizeof *target->masters);
    target->masters->options = target->peer;
    return masters_find(target->masters, "") == Q_OK || print_error(target, target->masters->error);
}

/* Reads from the text of INFO the next database that has keys and that the export replaces. An
 * export of all keyspaces also replaces the databases for which it has no keys. */
static bool next_replaced(const struct target *target,
                          struct bytes *info,
                          int64_t *out_database,
                          int64_t *out_keys)
{
    const struct exporting *exporting = target->exporting;
    struct bytes statistics;
    while (redis_next_database(info, out_database, &statistics)) {
        *out_keys = redis_statistic(statistics, "keys");
        if (*out_keys != 0 &&
            (exporting->keyspace == NULL || (uint64_t)*out_database == exporting->database)) {
            return true;
        }
    }
    return false;
}

static bool is_empty(struct target *target)
{
    int64_t database = 0;
    int64_t keys = 0;
    if (!query_server(target, "INFO keyspace")) {
        return false;
    }
    struct bytes info = last_reply(target);
    target->exporting->is_refused = next_replaced(target, &info, &database, &keys);
    return !target->exporting->is_refused ||
           fail_with(target, "it has keys, and nothing was written. --flush deletes them first");
}

static bool add_write_digest(struct target *target)
{
    if (!query_server(target, "INFO ALL")) {
        return false;
    }
    target->lacks_statistics |= !write_digest_add(&target->write_digest, last_reply(target));
    return true;
}

/* Sets write_objection if the target may have taken writes since the cut-over. Prints an error and
 * returns false on failure. */
static bool find_later_writes(struct target *target)
{
    if (!export_has_import(target->exporting, IMPORT_CUT_OVER)) {
        return true;
    }
    if (!for_each_master(target, add_write_digest)) {
        return false;
    }
    if (target->lacks_statistics) {
        target->write_objection =
            "without INFO commandstats, writes since the cut-over cannot be ruled out";
    } else if (!export_has_writes(target->exporting, target->write_digest)) {
        target->write_objection =
            "the target has taken writes since the cut-over, or has another master now. Such "
            "writes would be lost; `quorate import redis --verify-only` names keys that differ";
    }
    return true;
}

/* Returns the number of exported keys for the current master. The last reply must be that of
 * CLUSTER NODES. */
static int64_t count_share(const struct target *target)
{
    struct bytes ranges = redis_own_master(last_reply(target)).slots;
    int64_t first = 0;
    int64_t last = 0;
    int64_t count = 0;
    while (redis_next_slots(&ranges, &first, &last)) {
        for (int64_t slot = first; slot <= last; slot++) {
            count += target->slot_keys[slot];
        }
    }
    return count;
}

static bool may_flush(struct target *target)
{
    int64_t database = 0;
    int64_t keys = 0;
    if (target->masters != NULL && !query_server(target, "CLUSTER NODES")) {
        return false;
    }
    const int64_t share = target->masters != NULL ? count_share(target) : -1;
    if (!query_server(target, "INFO keyspace")) {
        return false;
    }
    for (struct bytes info = last_reply(target); next_replaced(target, &info, &database, &keys);) {
        const char *objection = export_objection(target->exporting, database);
        if (objection == NULL && share >= 0 &&
            export_may_lack_master(target->exporting, keys, share)) {
            objection = "the export has under a tenth as many in its slots, so this master may "
                        "never have been imported";
        }
        objection = objection != NULL ? objection : target->write_objection;
        if (objection != NULL) {
            target->exporting->is_refused = true;
            cluster_error(&target->exporting->request->client,
                          "--flush would delete the %" PRId64 " %s of database %" PRId64
                          " at %s, but %s",
                          keys, plural((uint64_t)keys, "key", "keys"), database,
                          target->redis->address, objection);
        }
    }
    return !target->exporting->is_refused ||
           print_error(target, "nothing was done. --force deletes them anyway");
}

/* Refuses a replica, whose keys would be replaced at its next synchronization. The last reply must
 * be that of INFO. */
static bool is_master(struct target *target)
{
    return resp_info_field(last_reply(target), "master_host").size == 0 ||
           fail_with(target, "it is a replica now; export into its master");
}

static bool count_evictions(struct target *target)
{
    int64_t count = 0;
    if (!query_server(target, "INFO") || !is_master(target)) {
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
    int64_t database = 0;
    int64_t keys = 0;
    if ((!is_all && !select_number(target, exporting->database)) ||
        !query_server(target, "INFO keyspace")) {
        return false;
    }
    for (struct bytes info = last_reply(target); next_replaced(target, &info, &database, &keys);) {
        cluster_error(&exporting->request->client,
                      "deleting the %" PRId64 " %s of database %" PRId64 " at %s", keys,
                      plural((uint64_t)keys, "key", "keys"), database, target->redis->address);
    }
    const char *name = is_all ? "FLUSHALL" : "FLUSHDB";
    const struct bytes words[] = {bytes_of_text(name), bytes_of_text("ASYNC")};
    const int err = redis_ask(target->redis, words, 2, name);
    if (err == Q_EINVAL) {
        (void)print_error(target, target->redis->source.error);
        return explain_refusal(target);
    }
    return err == Q_EUNKNOWN ? fail_unanswered(target)
                             : err == Q_OK || print_error(target, target->redis->source.error);
}

/* Parses "MOVED slot host:port". An empty host means the host of the current connection. */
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
    if (!bytes_equal_word(resp_word_of(command, 0), "FUNCTION")) {
        import_print_key(resp_word_of(command, 1), key);
        (void)snprintf(what, sizeof what, "key \"%s\"", key);
    }
    char problem[IMPORT_ERROR_SIZE];
    (void)snprintf(problem, sizeof problem, "%s was refused: %.*s", what, (int)reply.size,
                   (const char *)reply.data);
    (void)fail_with(target, problem);
    return explain_refusal(target);
}

/* Sends the batch once. Commands that were redirected stay in the batch, and `out_next` is the
 * address of one of their masters. */
static bool exchange_batch(struct target *target, char out_next[ADDRESS_SIZE_MAX])
{
    struct resp_connection *connection = target->redis->connection;
    const int timeout_ms = target->peer->timeout_ms;
    struct resp_batch moved = {0};
    buf_append(&target->redis->commands, buf_bytes(&target->batch.bytes));
    int err = redis_send(target->redis);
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

/* MOVED names a master by its IP address, but its certificate may cover only the host name that it
 * announces. So with TLS, that name is looked up. */
static bool connect_to_master(struct target *target, const char *address)
{
    if (target->peer->tls == NULL) {
        return connect_to(target, address);
    }
    if (!query_server(target, "CLUSTER NODES")) {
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
        const uint64_t database = target->redis->database;
        char next[ADDRESS_SIZE_MAX] = "";
        if (!exchange_batch(target, next) ||
            (target->batch.count > 0 &&
             !(connect_to_master(target, next) && select_number(target, database)))) {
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

/* The dry run also selects each database, to detect early that the server lacks one. */
static int select_database(void *context, const struct export_job *job)
{
    struct target *target = context;
    target->job = (size_t)(job - target->exporting->jobs);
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
    target->is_in_pieces = false;
    target->slot_keys[slot_of_key(key)] += target->is_dry;
    target->expires_ms = expires_ms;
    target->missing[target->job] += !target->is_dry && expires_ms == 0 &&
                                    type != RDB_TYPE_EXPIRING_HASH &&
                                    type != RDB_TYPE_EXPIRING_HASH_1;
    target->writer.checksum = 0;
    buf_clear(&target->payload);
    rdb_write_uint(&target->writer, type, 1);
}

static int add_command(struct target *target, const struct bytes *words, size_t count)
{
    if (target->is_dry) {
        return Q_OK;
    }
    resp_batch_add(&target->batch, words, count);
    const bool is_full =
        target->batch.count >= BATCH_COUNT || buf_size(&target->batch.bytes) >= BATCH_SIZE;
    return !is_full || send_batch(target) ? Q_OK : Q_EIO;
}

static int put_piece(void *context, uint64_t offset, struct bytes bytes)
{
    struct target *target = context;
    uint8_t text[20];
    const struct bytes words[] = {bytes_of_text("SETRANGE"), target->key,
                                  resp_number((int64_t)offset, text), bytes};
    target->is_in_pieces = true;
    return add_command(target, words, 4);
}

static int end_key(void *context)
{
    struct target *target = context;
    uint8_t text[20];
    const struct bytes time = resp_number((int64_t)target->expires_ms, text);
    if (target->is_in_pieces) {
        const struct bytes expire[] = {bytes_of_text("PEXPIREAT"), target->key, time};
        return target->expires_ms != 0 ? add_command(target, expire, 3) : Q_OK;
    }
    rdb_end_payload(&target->writer, (uint16_t)target->server.version);
    if (buf_size(&target->payload) > PAYLOAD_SIZE_MAX) {
        struct value_encoder *encoder = &target->exporting->encoder;
        (void)snprintf(encoder->problem, sizeof encoder->problem,
                       "RESTORE takes at most 512 MiB; use `quorate export rdb`");
        return Q_ETOOBIG;
    }
    const struct bytes words[] = {bytes_of_text("RESTORE"), target->key, time,
                                  buf_bytes(&target->payload), bytes_of_text("ABSTTL")};
    return add_command(target, words, 5);
}

static bool send_keys(struct target *target, bool is_dry)
{
    target->is_dry = is_dry;
    target->writer = (struct rdb_writer){.write = append_payload,
                                         .context = target,
                                         .version = target->server.version,
                                         .has_short_backlen = target->server.has_short_backlen};
    const struct value_sink sink = {&target->writer, begin_key, end_key, target, put_piece};
    return export_walk(target->exporting, &target->server, &sink, select_database) &&
           send_batch(target);
}

/* ---- the whole export ---- */

static bool count_keys(struct target *target)
{
    const struct exporting *exporting = target->exporting;
    if (!query_server(target, "INFO keyspace")) {
        return false;
    }
    for (size_t i = 0; i < exporting->job_count; i++) {
        char name[24];
        (void)snprintf(name, sizeof name, "db%" PRIu64, exporting->jobs[i].database);
        const struct bytes statistics = resp_info_field(last_reply(target), name);
        target->missing[i] -=
            redis_statistic(statistics, "keys") - redis_statistic(statistics, "expires");
    }
    return true;
}

static bool has_all_keys(struct target *target)
{
    const struct exporting *exporting = target->exporting;
    bool has_all = for_each_master(target, count_keys);
    for (size_t i = 0; i < exporting->job_count && has_all; i++) {
        has_all = target->missing[i] <= 0;
        if (!has_all) {
            cluster_error(&exporting->request->client,
                          "database %" PRIu64 " of the target counts %" PRId64
                          " %s fewer than it was sent",
                          exporting->jobs[i].database, target->missing[i],
                          plural((uint64_t)target->missing[i], "key", "keys"));
        }
    }
    return has_all;
}

/* Undoes a cut-over's write block on all servers. CLIENT UNPAUSE at the master leaves the rest in
 * place, and a paused replica would not apply the export. */
static void reopen_servers(const struct target *target)
{
    struct masters *masters = heap_alloc(sizeof *masters);
    struct write_block write_block = {.masters = masters};
    masters->options = target->peer;
    /* Warn only about replicas: a master that stays closed fails the export anyway. */
    if (masters_find(masters, "") != Q_OK ||
        (!write_block_undo(&write_block, false) && write_block.count > masters->count)) {
        cluster_error(&target->exporting->request->client,
                      "warning: if a cut-over has closed the target's replicas, they may still "
                      "be closed; see `quorate import redis --reopen`");
    }
    write_block_deinit(&write_block);
    masters_close(masters);
    heap_free(masters);
}

static bool write_all(struct target *target, bool flushes)
{
    if (!for_each_master(target, count_evictions)) {
        return false;
    }
    const uint64_t evictions = target->evictions;
    target->evictions = 0;
    if (flushes) {
        reopen_servers(target);
    }
    const bool is_written = (!flushes || for_each_master(target, flush_keys)) &&
                            for_each_master(target, load_functions) && send_keys(target, false) &&
                            for_each_master(target, count_evictions);
    if (is_written && target->evictions != evictions) {
        (void)fail_with(target, "keys were evicted; raise maxmemory");
    } else if (is_written && has_all_keys(target)) {
        return true;
    }
    cluster_error(&target->exporting->request->client,
                  "the export is incomplete; --flush repeats it from the beginning");
    return false;
}

enum cli_exit export_redis(const struct export_request *request,
                           const struct import_redis_options *server,
                           bool flushes)
{
    struct exporting exporting = {.request = request, .cleaner_fd = -1};
    struct target target = {.exporting = &exporting, .peer = server};
    enum cli_exit code = CLI_ERROR;
    /* Reconnect after export_open, because the server may close a connection that is idle while the
     * backup is taken. */
    if (identify(&target) && export_open(&exporting, request, spool_directory()) &&
        connect_to(&target, server->address)) {
        target.slot_keys = heap_alloc(SLOT_COUNT * sizeof *target.slot_keys);
        target.missing = heap_alloc((exporting.job_count + 1) * sizeof *target.missing);
        if ((flushes || for_each_master(&target, is_empty)) && send_keys(&target, true) &&
            (!flushes || request->is_forced ||
             (find_later_writes(&target) && for_each_master(&target, may_flush))) &&
            write_all(&target, flushes)) {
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
    heap_free(target.missing);
    heap_free(target.slot_keys);
    return exporting.is_refused ? CLI_CONDITION_FAILED : code;
}
