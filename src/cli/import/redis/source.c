#include "cli/import/redis/source.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/connect/resp_batch.h"
#include "cli/import/redis/connection.h"

#include <stdio.h>
#include <stdlib.h>

/* COUNT for SCAN, which may return a few more keys. They should still fit into one batch of
 * writes. */
#define PAGE_COUNT      "950"
#define EXPIRY_SLACK_MS 1000 /* PTTL is relative, so it is off by the request's latency. */

/* ---- a page of keys ---- */

static int compare_keys(const void *a, const void *b)
{
    const struct import_key *left = a;
    const struct import_key *right = b;
    return bytes_compare(left->key, right->key);
}

static void make_room(struct redis *redis, size_t count)
{
    if (redis->room < count) {
        redis->room = count;
        redis->keys = heap_realloc(redis->keys, count * sizeof *redis->keys);
        redis->choices = heap_realloc(redis->choices, count * sizeof *redis->choices);
    }
}

/* Fetches the next page of key names, without the duplicates that SCAN may return. */
static int scan(struct redis *redis)
{
    const struct bytes words[] = {bytes_of_text("SCAN"), bytes_of_text(redis->cursor),
                                  bytes_of_text("COUNT"), bytes_of_text(PAGE_COUNT)};
    const int result = redis_ask(redis, words, sizeof words / sizeof words[0], "SCAN");
    if (result != Q_OK) {
        return result;
    }
    const struct resp_connection *connection = redis->connection;
    const struct resp_reply_item *items = connection->items;
    if (connection->item_count < 3 || items[1].bytes.size >= sizeof redis->cursor) {
        return redis_fail(redis, Q_EPROTO, "");
    }
    bytes_to_text(items[1].bytes, redis->cursor, sizeof redis->cursor);
    size_t size = 0;
    const size_t count = connection->item_count - 3;
    for (size_t i = 0; i < count; i++) {
        size += items[i + 3].bytes.size;
    }
    make_room(redis, count);
    buf_clear(&redis->names);
    /* Reserved, so the buffer does not move. */
    const uint8_t *at = buf_reserve(&redis->names, size + 1);
    for (size_t i = 0; i < count; i++) {
        const struct bytes name = items[i + 3].bytes;
        buf_append(&redis->names, name);
        redis->choices[i] = (struct import_key){.key = bytes_of(at, name.size), .is_wanted = true};
        at += name.size;
    }
    qsort(redis->choices, count, sizeof *redis->choices, compare_keys);
    redis->count = 0;
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || !bytes_equal(redis->choices[i].key, redis->choices[redis->count - 1].key)) {
            redis->choices[redis->count++] = redis->choices[i];
        }
    }
    return Q_OK;
}

static void take_type(struct redis *redis, struct redis_key *key)
{
    const struct resp_reply_item *item = redis_reply(redis);
    key->kind = redis_kind_of(item->bytes);
    if (key->kind == 0 && !bytes_equal(item->bytes, bytes_of_text("none"))) {
        import_source_leave(&redis->source, item->bytes, key->key);
    }
}

static void take_expiry(const struct redis *redis, struct redis_key *key)
{
    const int64_t number = redis_reply(redis)->number;
    const uint64_t since_ms = redis->has_expiretime ? 0 : clock_wall_ms();
    key->expires_ms = number > 0 ? (uint64_t)number + since_ms : 0;
}

/* Fills redis->keys with the type, expiry time and size of each key that the sink wants. */
static int describe(struct redis *redis)
{
    size_t count = 0;
    for (size_t i = 0; i < redis->count; i++) {
        if (redis->choices[i].is_wanted) {
            const struct bytes key = redis->choices[i].key;
            redis->keys[count++] = (struct redis_key){.key = key};
            redis_add(redis, "TYPE", key);
            redis_add(redis, redis->has_expiretime ? "PEXPIRETIME" : "PTTL", key);
        }
    }
    redis->count = count;
    int result = redis_send(redis);
    for (size_t i = 0; i < count && result == Q_OK; i++) {
        result = redis_next_good(redis, "TYPE");
        if (result == Q_OK) {
            take_type(redis, &redis->keys[i]);
            result = redis_next_good(redis, "PTTL");
        }
        if (result == Q_OK) {
            take_expiry(redis, &redis->keys[i]);
        }
    }
    return result == Q_OK ? redis_measure(redis) : result;
}

/* ---- the source's operations ---- */

static int read_all(struct import_source *source, const struct import_sink *sink)
{
    struct redis *redis = (struct redis *)source;
    uint64_t seen = 0;
    import_source_begin(source);
    redis->has_begun = false;
    (void)snprintf(redis->cursor, sizeof redis->cursor, "0");
    int result = redis_begin_scan(redis);
    result = result == Q_OK ? redis_query(redis, "DBSIZE") : result;
    redis->total = result == Q_OK ? (uint64_t)redis_reply(redis)->number : 0;
    while (result == Q_OK) {
        result = scan(redis);
        seen += redis->count;
        result = result == Q_OK && sink->choose != NULL
                     ? sink->choose(sink->context, redis->choices, redis->count)
                     : result;
        result = result == Q_OK ? describe(redis) : result;
        result = result == Q_OK ? redis_read_contents(redis, sink) : result;
        source->part = seen < redis->total ? (double)seen / (double)redis->total : 1;
        result = result == Q_OK ? import_source_end_page(source, sink) : result;
        if (strcmp(redis->cursor, "0") == 0) {
            break;
        }
    }
    return result == Q_OK ? redis_end_scan(redis, seen) : result;
}

static int read_keys(struct import_source *source,
                     const struct bytes *keys,
                     size_t count,
                     const struct import_sink *sink)
{
    struct redis *redis = (struct redis *)source;
    make_room(redis, count);
    for (size_t i = 0; i < count; i++) {
        redis->choices[i] = (struct import_key){.key = keys[i], .is_wanted = true};
    }
    redis->count = count;
    int result = describe(redis);
    result = result == Q_OK ? redis_read_contents(redis, sink) : result;
    return result == Q_OK ? sink->end_page(sink->context) : result;
}

static int find_keys(struct import_source *source,
                     const struct bytes *keys,
                     size_t count,
                     enum import_presence *presences)
{
    struct redis *redis = (struct redis *)source;
    for (size_t i = 0; i < count; i++) {
        if (presences[i] == IMPORT_FOREIGN) {
            redis_add(redis, "TYPE", keys[i]);
        }
    }
    int result = redis_send(redis);
    for (size_t i = 0; i < count && result == Q_OK; i++) {
        if (presences[i] != IMPORT_FOREIGN) {
            continue;
        }
        result = redis_next(redis);
        if (result != Q_OK || resp_connection_failed(redis->connection, "MOVED") ||
            resp_connection_failed(redis->connection, "ASK")) {
            continue;
        }
        if (redis_reply(redis)->type == RESP_TYPE_ERROR) {
            return redis_fail(redis, Q_OK, "TYPE");
        }
        const bool is_absent = bytes_equal(redis_reply(redis)->bytes, bytes_of_text("none"));
        presences[i] = is_absent ? IMPORT_ABSENT : IMPORT_PRESENT;
    }
    return result;
}

void redis_free(struct redis *redis)
{
    if (redis == NULL) {
        return;
    }
    resp_connection_free(redis->connection);
    buf_deinit(&redis->commands);
    buf_deinit(&redis->names);
    buf_deinit(&redis->held);
    json_decref(redis->source.not_imported);
    json_decref(redis->all_databases);
    heap_free(redis->keys);
    heap_free(redis->choices);
    heap_free(redis);
}

static void close_source(struct import_source *source)
{
    redis_free((struct redis *)source);
}

/* Returns whether the last reply shows that the server has the probed command. In a Redis Cluster
 * the probed key may belong to another master. */
static bool has_command(const struct redis *redis)
{
    return redis_reply(redis)->type != RESP_TYPE_ERROR ||
           resp_connection_failed(redis->connection, "MOVED");
}

/* Selects the database, and probes which optional commands the server has. */
static int select_database(struct redis *redis)
{
    const struct bytes usage[] = {bytes_of_text("MEMORY"), bytes_of_text("USAGE"),
                                  bytes_of_text("")};
    int result = redis_select(redis, redis->options.database);
    result = result == Q_OK ? redis_try(redis, "HPEXPIRETIME key FIELDS 1 field") : result;
    if (result != Q_OK) {
        return result;
    }
    /* Only a server that has the command answers NOPERM or WRONGTYPE. A user who may not ask then
     * fails at the first hash, instead of dropping its times. */
    redis->has_expiring_fields = has_command(redis) ||
                                 resp_connection_failed(redis->connection, "NOPERM") ||
                                 resp_connection_failed(redis->connection, "WRONGTYPE");
    redis_add(redis, "PEXPIRETIME", bytes_of_text(""));
    resp_command(&redis->commands, usage, 3);
    result = redis_send(redis);
    result = result == Q_OK ? redis_next(redis) : result;
    redis->has_expiretime = result == Q_OK && has_command(redis);
    result = result == Q_OK ? redis_next(redis) : result;
    redis->has_usage = result == Q_OK && has_command(redis);
    redis->source.expiry_slack_ms = redis->has_expiretime ? 0 : EXPIRY_SLACK_MS;
    return result;
}

struct redis *redis_connect(const struct import_redis_options *options,
                            char error[IMPORT_ERROR_SIZE])
{
    struct redis *redis = heap_alloc(sizeof *redis);
    redis->options = *options;
    redis->used_at_ms = clock_monotonic_ms();
    (void)snprintf(redis->address, sizeof redis->address, "%s", options->address);
    redis->options.address = redis->address;
    int result =
        resp_connection_dial_with(options->address, options->tls, options->timeout_ms,
                                  &redis->connection, redis->source.error, IMPORT_ERROR_SIZE);
    result = result == Q_OK ? redis_log_in(redis) : result;
    if (result != Q_OK) {
        memcpy(error, redis->source.error, IMPORT_ERROR_SIZE);
        redis_free(redis);
        return NULL;
    }
    return redis;
}

struct import_source *import_redis_open(const struct import_redis_options *options,
                                        char error[IMPORT_ERROR_SIZE])
{
    struct redis *redis = redis_connect(options, error);
    if (redis == NULL) {
        return NULL;
    }
    redis->source.read = read_all;
    redis->source.read_keys = read_keys;
    redis->source.find_keys = find_keys;
    redis->source.close = close_source;
    redis->source.not_imported = json_array();
    redis->source.keyspace = options->database;
    (void)snprintf(redis->source.name, IMPORT_NAME_SIZE, "%.300s (database %u)", options->address,
                   options->database);
    if (select_database(redis) != Q_OK || redis_survey(redis) != Q_OK) {
        memcpy(error, redis->source.error, IMPORT_ERROR_SIZE);
        redis_free(redis);
        return NULL;
    }
    return &redis->source;
}
