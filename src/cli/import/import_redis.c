#include "cli/import/import_redis.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/import/import_redis_private.h"
#include "cli/resp_batch.h"

#include <stdio.h>
#include <stdlib.h>

/* Of one SCAN, which returns some more: they fit into one batch of writes. */
#define PAGE_COUNT      "950"
#define EXPIRY_SLACK_MS 1000 /* PTTL tells what is left, by the time it takes to ask. */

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

/* Names of some keys, each once: SCAN may repeat itself. */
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
    (void)snprintf(redis->cursor, sizeof redis->cursor, "%.*s", (int)items[1].bytes.size,
                   (const char *)items[1].bytes.data);
    size_t size = 0;
    const size_t count = connection->item_count - 3;
    for (size_t i = 0; i < count; i++) {
        size += items[i + 3].bytes.size;
    }
    make_room(redis, count);
    buf_clear(&redis->names);
    const uint8_t *at = buf_reserve(&redis->names, size + 1); /* It does not move any more. */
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

/* Type, time and size of each key that the sink wants; those are in redis->keys then. */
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

/* ---- all of it ---- */

static int read_all(struct import_source *source, const struct import_sink *sink)
{
    struct redis *redis = (struct redis *)source;
    const struct bytes words[] = {bytes_of_text("DBSIZE")};
    uint64_t seen = 0;
    import_source_begin(source);
    redis->has_begun = false;
    (void)snprintf(redis->cursor, sizeof redis->cursor, "0");
    int result = redis_ask(redis, words, 1, "DBSIZE");
    redis->total = result == Q_OK ? (uint64_t)redis_reply(redis)->number : 0;
    while (result == Q_OK) {
        result = scan(redis);
        seen += redis->count;
        result =
            result == Q_OK ? sink->choose(sink->context, redis->choices, redis->count) : result;
        result = result == Q_OK ? describe(redis) : result;
        result = result == Q_OK ? redis_read_contents(redis, sink) : result;
        source->part = seen < redis->total ? (double)seen / (double)redis->total : 1;
        result = result == Q_OK ? import_source_end_page(source, sink) : result;
        if (strcmp(redis->cursor, "0") == 0) {
            break;
        }
    }
    return result == Q_OK ? redis_check_replication(redis) : result;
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
    heap_free(redis->keys);
    heap_free(redis->choices);
    heap_free(redis);
}

static void close_source(struct import_source *source)
{
    redis_free((struct redis *)source);
}

static int log_in(struct redis *redis)
{
    const struct import_redis_options *options = &redis->options;
    if (options->password == NULL && options->user == NULL) {
        return Q_OK;
    }
    /* A user with `nopass` accepts any password. */
    const struct bytes words[] = {
        bytes_of_text("AUTH"), bytes_of_text(options->user != NULL ? options->user : ""),
        bytes_of_text(options->password != NULL ? options->password : "")};
    const struct bytes alone[] = {words[0], words[2]};
    return options->user != NULL ? redis_ask(redis, words, 3, "AUTH")
                                 : redis_ask(redis, alone, 2, "AUTH");
}

/* By the last reply. In a Redis Cluster the probed key may belong to another master. */
static bool has_command(const struct redis *redis)
{
    return redis_reply(redis)->type != RESP_TYPE_ERROR ||
           resp_connection_failed(redis->connection, "MOVED");
}

/* Into the database, and what the server can. */
static int enter(struct redis *redis)
{
    char number[16];
    (void)snprintf(number, sizeof number, "%u", redis->options.database);
    const struct bytes words[] = {bytes_of_text("SELECT"), bytes_of_text(number)};
    const struct bytes usage[] = {bytes_of_text("MEMORY"), bytes_of_text("USAGE"),
                                  bytes_of_text("")};
    /* Connections begin in database 0, and a read-only user may not run SELECT. */
    int result = redis->options.database != 0 ? redis_ask(redis, words, 2, "SELECT") : Q_OK;
    if (result != Q_OK) {
        return result;
    }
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
    (void)snprintf(redis->address, sizeof redis->address, "%s", options->address);
    redis->options.address = redis->address;
    int result =
        resp_connection_dial_with(options->address, options->tls, options->timeout_ms,
                                  &redis->connection, redis->source.error, IMPORT_ERROR_SIZE);
    result = result == Q_OK ? log_in(redis) : result;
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
    if (enter(redis) != Q_OK || redis_survey(redis) != Q_OK) {
        memcpy(error, redis->source.error, IMPORT_ERROR_SIZE);
        redis_free(redis);
        return NULL;
    }
    return &redis->source;
}

/* An item of the first source's `not_imported`. False: `error` says why not. */
static bool open_other(const struct import_redis_options *first,
                       const json_t *other,
                       uint16_t first_keyspace,
                       struct import_job *out_job,
                       char error[IMPORT_ERROR_SIZE])
{
    struct import_redis_options options = *first;
    const char *master = json_string_value(json_object_get(other, "master"));
    const int64_t database = master != NULL ? 0 : cluster_number(other, "database");
    if (master == NULL && (database == first_keyspace || database < 0 || database >= UINT16_MAX)) {
        (void)snprintf(
            error, IMPORT_ERROR_SIZE,
            "database %lld cannot have the keyspace of its number, and nothing was done: "
            "import it by itself, with --db and --keyspace",
            (long long)database);
        return false;
    }
    options.address = master != NULL ? master : first->address;
    options.database = (unsigned)database;
    *out_job =
        (struct import_job){.source = import_redis_open(&options, error),
                            .keyspace = master != NULL ? first_keyspace : (uint16_t)database};
    return out_job->source != NULL;
}

/* Adds the databases among `numbers` that exist and are empty to those that are to be opened. */
static bool add_empty_databases(struct redis *redis, const json_t *numbers, uint16_t first_keyspace)
{
    json_t *others = redis->source.not_imported;
    bool has_left = false;
    for (size_t i = 0; i < json_array_size(numbers); i++) {
        const json_int_t number = json_integer_value(json_array_get(numbers, i));
        bool is_listed = number == 0 || number == first_keyspace;
        for (size_t k = 0; k < json_array_size(others); k++) {
            is_listed =
                is_listed || cluster_number(json_array_get(others, k), "database") == number;
        }
        char text[24];
        (void)snprintf(text, sizeof text, "%lld", (long long)number);
        if (!is_listed && redis_try(redis, "SELECT", text) != Q_OK) {
            return false;
        }
        if (!is_listed && redis_reply(redis)->type != RESP_TYPE_ERROR) {
            (void)json_array_append_new(others, json_pack("{s:I}", "database", number));
            has_left = true;
        }
    }
    const struct bytes words[] = {bytes_of_text("SELECT"), bytes_of_text("0")};
    return !has_left || redis_ask(redis, words, 2, "SELECT") == Q_OK;
}

struct import_job *import_redis_open_all(const struct import_redis_options *options,
                                         uint16_t first_keyspace,
                                         const json_t *also,
                                         size_t *out_count,
                                         char error[IMPORT_ERROR_SIZE])
{
    struct import_source *first = import_redis_open(options, error);
    if (first == NULL) {
        return NULL;
    }
    if (!add_empty_databases((struct redis *)first, also, first_keyspace)) {
        memcpy(error, first->error, IMPORT_ERROR_SIZE);
        close_source(first);
        return NULL;
    }
    const size_t wanted = 1 + json_array_size(first->not_imported);
    struct import_job *jobs = heap_alloc(wanted * sizeof *jobs);
    jobs[0] = (struct import_job){.source = first, .keyspace = first_keyspace};
    size_t count = 1;
    bool is_open = ((struct redis *)first)->is_surveyed;
    if (!is_open) {
        (void)snprintf(error, IMPORT_ERROR_SIZE,
                       "%.300s refuses INFO, which --all needs to find its databases: allow +info",
                       options->address);
    }
    while (is_open && count < wanted) {
        is_open = open_other(options, json_array_get(first->not_imported, count - 1),
                             first_keyspace, &jobs[count], error);
        count += is_open ? 1 : 0;
    }
    for (size_t i = 0; i < count; i++) {
        (void)json_array_clear(jobs[i].source->not_imported);
        if (!is_open) {
            close_source(jobs[i].source);
        }
    }
    if (!is_open) {
        heap_free(jobs);
        return NULL;
    }
    *out_count = count;
    return jobs;
}
