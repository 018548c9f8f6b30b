/* Reads the contents of one page of keys from a Redis source: small keys with pipelined commands,
 * and large collections in parts. */
#include "base/err.h"
#include "base/min_max.h"
#include "cli/backup/format/part_reader.h"
#include "cli/connect/resp_batch.h"
#include "cli/import/redis/connection.h"
#include "cli/import/redis/stream_reader.h"

#include <stdio.h>

/* The most bytes requested at once, because the replies wait in the source's memory until they are
 * read. */
#define GROUP_SIZE ((size_t)1024 * 1024)
/* Larger keys are read one at a time, collections in parts of this size. */
#define SMALL_SIZE     ((size_t)256 * 1024)
#define PART_COUNT_MAX 1000
/* The assumed size of an element when the source does not report sizes. */
#define ELEMENT_SIZE 1024
/* The reply of HPEXPIRETIME for a field that has expired or was removed meanwhile. */
#define FIELD_IS_GONE (-2)

/* The Redis types that can be imported. */
static const struct {
    const char *type;
    enum record_kind kind;
    const char *whole; /* The command that reads a whole key. */
    const char *count;
    const char *scan; /* The command that scans a large key; NULL if there is none. */
} TYPES[] = {
    {"string", RECORD_STRING, "GET", "STRLEN", NULL},
    {"list", RECORD_LIST, "LRANGE", "LLEN", NULL},
    {"set", RECORD_SET, "SMEMBERS", "SCARD", "SSCAN"},
    {"hash", RECORD_HASH, "HGETALL", "HLEN", "HSCAN"},
    {"zset", RECORD_ZSET, "ZRANGE", "ZCARD", "ZSCAN"},
    {"stream", RECORD_STREAM, "XINFO", "XLEN", NULL},
};
#define TYPE_COUNT (sizeof TYPES / sizeof TYPES[0])

enum record_kind redis_kind_of(struct bytes type)
{
    for (size_t i = 0; i < TYPE_COUNT; i++) {
        if (bytes_equal(type, bytes_of_text(TYPES[i].type))) {
            return TYPES[i].kind;
        }
    }
    return 0;
}

static size_t type_of(enum record_kind kind)
{
    size_t place = 0;
    while (TYPES[place].kind != kind) {
        place++;
    }
    return place;
}

/* In Quorate a sparse bitmap uses far less memory than its length. */
static bool is_measured_by_usage(const struct redis *redis, const struct redis_key *key)
{
    return redis->has_usage && (key->kind != RECORD_STRING || redis->source.cluster_id[0] == '\0');
}

int redis_measure(struct redis *redis)
{
    for (size_t i = 0; i < redis->count; i++) {
        const struct redis_key *key = &redis->keys[i];
        const struct bytes usage[] = {bytes_of_text("MEMORY"), bytes_of_text("USAGE"), key->key};
        if (key->kind != 0 && is_measured_by_usage(redis, key)) {
            resp_command(&redis->commands, usage, 3);
        } else if (key->kind != 0) {
            redis_add(redis, TYPES[type_of(key->kind)].count, key->key);
        }
    }
    int result = redis_send(redis);
    for (size_t i = 0; i < redis->count && result == Q_OK; i++) {
        struct redis_key *key = &redis->keys[i];
        const bool is_bytes = redis->has_usage || key->kind == RECORD_STRING;
        result = key->kind != 0 ? redis_next(redis) : Q_OK;
        if (result == Q_OK && key->kind != 0 && redis_reply(redis)->number > 0) {
            key->size = (uint64_t)redis_reply(redis)->number * (is_bytes ? 1 : ELEMENT_SIZE);
        }
    }
    return result;
}

static int take_string(struct redis *redis,
                       const struct import_sink *sink,
                       const struct redis_key *key)
{
    const struct bytes value = redis_reply(redis)->bytes;
    const struct record record = {.kind = RECORD_STRING,
                                  .key = key->key,
                                  .expires_ms = key->expires_ms,
                                  .value = value,
                                  .is_last = true};
    redis->source.keys++;
    redis->source.bytes += key->key.size + value.size;
    return sink->take(sink->context, &record);
}

static int give_held(struct redis *redis, const struct import_sink *sink, bool is_last)
{
    const struct record record = {
        .kind = RECORD_ELEMENT, .value = buf_bytes(&redis->held), .is_last = is_last};
    redis->source.bytes += record.value.size;
    return sink->take(sink->context, &record);
}

/* Passes an element to the sink, preceded by the key's record if it is the first. `count` is the
 * size of the whole collection, in which a field and its value count as one, although they are two
 * elements. */
static int take_element(struct redis *redis,
                        const struct import_sink *sink,
                        const struct redis_key *key,
                        uint64_t count,
                        struct bytes element)
{
    int result = Q_OK;
    if (redis->has_begun) {
        result = give_held(redis, sink, false);
    } else {
        const struct record head = {
            .kind = key->kind, .key = key->key, .expires_ms = key->expires_ms, .count = count};
        redis->has_begun = true;
        redis->source.keys++;
        redis->source.bytes += key->key.size;
        result = sink->take(sink->context, &head);
    }
    buf_clear(&redis->held);
    buf_append(&redis->held, element);
    return result;
}

static int end_elements(struct redis *redis, const struct import_sink *sink)
{
    const bool has_begun = redis->has_begun;
    redis->has_begun = false;
    return has_begun ? give_held(redis, sink, true) : Q_OK;
}

/* Passes on the elements in the last reply, from item `from` on. */
static int take_elements(struct redis *redis,
                         const struct import_sink *sink,
                         const struct redis_key *key,
                         uint64_t count,
                         size_t from)
{
    int result = Q_OK;
    for (size_t i = from; i < redis->connection->item_count && result == Q_OK; i++) {
        /* A reply has each score after its member, but a record has it before. */
        const size_t at = key->kind == RECORD_ZSET ? from + ((i - from) ^ 1) : i;
        result = at < redis->connection->item_count
                     ? take_element(redis, sink, key, count, redis->connection->items[at].bytes)
                     : redis_fail(redis, Q_EPROTO, "");
    }
    return result;
}

/* A stream that is being read. */
struct stream_source {
    struct redis *redis;
    const struct import_sink *sink;
    const struct redis_key *key;
    bool has_failed; /* A callback has failed, and has already set the error. */
};

static int ask_stream(void *context,
                      const struct bytes *words,
                      size_t count,
                      const struct resp_connection **out_answer)
{
    struct stream_source *stream = context;
    struct redis *redis = stream->redis;
    int result = redis_call(redis, words, count);
    const bool is_gone = result == Q_OK && import_stream_is_gone(redis->connection);
    if (result == Q_OK && !is_gone && redis_reply(redis)->type == RESP_TYPE_ERROR) {
        result = redis_fail(redis, Q_OK, "a command that reads a stream");
    }
    *out_answer = is_gone ? NULL : redis->connection;
    stream->has_failed = result != Q_OK;
    progress_update(stream->sink->progress, redis->source.part, redis->source.bytes);
    return result;
}

static int take_pair(void *context, struct bytes name, struct bytes value)
{
    struct stream_source *stream = context;
    int result = take_element(stream->redis, stream->sink, stream->key, 1, name);
    result =
        result == Q_OK ? take_element(stream->redis, stream->sink, stream->key, 1, value) : result;
    stream->has_failed = result != Q_OK;
    return result;
}

/* `is_answered` means that the last reply has the whole stream. */
static int read_stream(struct redis *redis,
                       const struct import_sink *sink,
                       const struct redis_key *key,
                       bool is_answered)
{
    struct stream_source stream = {.redis = redis, .sink = sink, .key = key};
    const struct stream_reader reader = {.context = &stream, .ask = ask_stream, .take = take_pair};
    const int result = is_answered ? import_stream_read_whole(&reader, redis->connection)
                                   : import_stream_read(&reader, key->key);
    if (result == Q_OK) {
        return end_elements(redis, sink);
    }
    return stream.has_failed ? result : redis_fail(redis, result, "");
}

/* Handles the reply to a command that reads a whole key. The key may be gone, or have another type
 * by now. */
static int take_whole(struct redis *redis,
                      const struct import_sink *sink,
                      const struct redis_key *key)
{
    if (key->kind == RECORD_STREAM && import_stream_is_gone(redis->connection)) {
        return Q_OK;
    }
    const struct resp_reply_item *first = redis_reply(redis);
    if (first->type == RESP_TYPE_ERROR && !resp_connection_failed(redis->connection, "WRONGTYPE")) {
        return redis_fail(redis, Q_OK, TYPES[type_of(key->kind)].whole);
    }
    if (key->kind == RECORD_STREAM) {
        return read_stream(redis, sink, key, true);
    }
    if (first->type == RESP_TYPE_BULK) {
        return take_string(redis, sink, key);
    }
    if (first->type != RESP_TYPE_ARRAY) {
        return Q_OK;
    }
    const uint64_t items = (uint64_t)first->number;
    const uint64_t count = part_has_name(key->kind) ? items / 2 : items;
    const int result = take_elements(redis, sink, key, count, 1);
    return result == Q_OK ? end_elements(redis, sink) : result;
}

static void add_whole(struct redis *redis, const struct redis_key *key)
{
    if (key->kind == RECORD_STREAM) {
        import_stream_ask_whole(&redis->commands, key->key, 0);
        return;
    }
    const struct bytes words[] = {bytes_of_text(TYPES[type_of(key->kind)].whole), key->key,
                                  bytes_of_text("0"), bytes_of_text("-1"),
                                  bytes_of_text("WITHSCORES")};
    const size_t range_count = key->kind == RECORD_ZSET ? 5 : 4;
    resp_command(&redis->commands, words,
                 key->kind == RECORD_LIST || key->kind == RECORD_ZSET ? range_count : 2);
}

/* Sends one command about a key. *out_is_there is false if the key has another type by now. */
static int ask_about(struct redis *redis,
                     const struct bytes *words,
                     size_t count,
                     bool *out_is_there)
{
    char command[16];
    int result = redis_call(redis, words, count);
    if (result != Q_OK) {
        return result;
    }
    *out_is_there = redis_reply(redis)->type != RESP_TYPE_ERROR;
    if (*out_is_there || resp_connection_failed(redis->connection, "WRONGTYPE")) {
        return Q_OK;
    }
    bytes_to_text(words[0], command, sizeof command);
    return redis_fail(redis, Q_OK, command);
}

/* The position of the reading within a large collection. */
struct walk {
    uint64_t at;         /* The index in a list. */
    char cursor[24];     /* The cursor of SSCAN, HSCAN or ZSCAN. */
    uint64_t part_count; /* Elements requested at a time. */
    bool is_over;
};

/* Fetches the next part into the last reply. Its elements begin at item *out_from. */
static int ask_part(struct redis *redis,
                    const struct redis_key *key,
                    struct walk *walk,
                    size_t *out_from)
{
    const char *scan_command = TYPES[type_of(key->kind)].scan;
    char from[24];
    char to[24];
    bool is_there = false;
    const uint64_t last = scan_command == NULL ? walk->at + walk->part_count - 1 : walk->part_count;
    (void)snprintf(from, sizeof from, "%llu", (unsigned long long)walk->at);
    (void)snprintf(to, sizeof to, "%llu", (unsigned long long)last);
    const struct bytes range[] = {bytes_of_text("LRANGE"), key->key, bytes_of_text(from),
                                  bytes_of_text(to)};
    const struct bytes scan[] = {bytes_of_text(scan_command != NULL ? scan_command : ""), key->key,
                                 bytes_of_text(walk->cursor), bytes_of_text("COUNT"),
                                 bytes_of_text(to)};
    const int result = scan_command == NULL ? ask_about(redis, range, 4, &is_there)
                                            : ask_about(redis, scan, 5, &is_there);
    const struct resp_connection *connection = redis->connection;
    if (result != Q_OK || !is_there) {
        walk->is_over = true;
        *out_from = SIZE_MAX;
        return result;
    }
    walk->at += walk->part_count;
    /* A scan's reply also has a cursor and an inner array. */
    *out_from = scan_command == NULL ? 1 : 3;
    walk->is_over = scan_command == NULL && connection->item_count == 1;
    if (scan_command != NULL && connection->item_count >= 3) {
        const struct bytes cursor = connection->items[1].bytes;
        bytes_to_text(cursor, walk->cursor, sizeof walk->cursor);
        walk->is_over = strcmp(walk->cursor, "0") == 0;
    }
    return Q_OK;
}

/* Hashes whose fields may expire are read one at a time, because the fields' times take another
 * command. */
static bool may_have_times(const struct redis *redis, const struct redis_key *key)
{
    return redis->has_expiring_fields && key->kind == RECORD_HASH;
}

/* The last reply has the expiry times of the fields in `pairs`, which holds size-prefixed names and
 * values. */
static int take_timed_pairs(struct redis *redis,
                            const struct import_sink *sink,
                            const struct redis_key *key,
                            uint64_t count,
                            struct bytes pairs)
{
    const struct redis_key hash = {
        .key = key->key, .kind = RECORD_EXPIRING_HASH, .expires_ms = key->expires_ms};
    struct reader r = reader_of(pairs);
    int result = Q_OK;
    for (size_t i = 1; i < redis->connection->item_count && result == Q_OK; i++) {
        const int64_t time = redis->connection->items[i].number;
        const uint64_t expires_ms = time > 0 ? (uint64_t)time : 0;
        struct bytes elements[3] = {bytes_of(&expires_ms, RECORD_TIME_SIZE), read_sized(&r)};
        elements[2] = read_sized(&r);
        for (size_t k = 0; k < 3 && time != FIELD_IS_GONE && result == Q_OK; k++) {
            result = take_element(redis, sink, &hash, count, elements[k]);
        }
    }
    return result;
}

/* Like take_elements, for a part of a hash whose fields may expire. */
static int take_timed_fields(struct redis *redis,
                             const struct import_sink *sink,
                             const struct redis_key *key,
                             uint64_t count,
                             size_t from)
{
    const struct resp_connection *connection = redis->connection;
    const size_t field_count =
        from < connection->item_count ? (connection->item_count - from) / 2 : 0;
    if (field_count == 0) {
        return Q_OK;
    }
    uint8_t text[20];
    struct buf pairs = {0}; /* A copy, because the next reply overwrites this one. */
    buf_append_format(&redis->commands, "*%zu\r\n", 4 + field_count);
    resp_word(&redis->commands, bytes_of_text("HPEXPIRETIME"));
    resp_word(&redis->commands, key->key);
    resp_word(&redis->commands, bytes_of_text("FIELDS"));
    resp_word(&redis->commands, resp_number((int64_t)field_count, text));
    for (size_t i = 0; i < 2 * field_count; i++) {
        const struct bytes word = connection->items[from + i].bytes;
        buf_append_sized(&pairs, word);
        if (i % 2 == 0) {
            resp_word(&redis->commands, word);
        }
    }
    int result = redis_send(redis);
    result = result == Q_OK ? redis_next(redis) : result;
    if (result == Q_OK && connection->item_count == 1 + field_count) {
        result = take_timed_pairs(redis, sink, key, count, buf_bytes(&pairs));
    } else if (result == Q_OK && !resp_connection_failed(connection, "WRONGTYPE")) {
        const bool is_refused = redis_reply(redis)->type == RESP_TYPE_ERROR;
        result = redis_fail(redis, is_refused ? Q_OK : Q_EPROTO, "HPEXPIRETIME");
    }
    buf_deinit(&pairs);
    return result;
}

static int read_in_parts(struct redis *redis,
                         const struct import_sink *sink,
                         const struct redis_key *key,
                         uint64_t count)
{
    const uint64_t part_count = SMALL_SIZE / (key->size / count + 1) + 1;
    struct walk walk = {.cursor = "0",
                        .part_count = part_count < PART_COUNT_MAX ? part_count : PART_COUNT_MAX};
    int result = Q_OK;
    while (!walk.is_over && result == Q_OK) {
        size_t from = 0;
        result = ask_part(redis, key, &walk, &from);
        if (result == Q_OK) {
            result = (may_have_times(redis, key) ? take_timed_fields
                                                 : take_elements)(redis, sink, key, count, from);
        }
        progress_update(sink->progress, redis->source.part, redis->source.bytes);
    }
    return result == Q_OK ? end_elements(redis, sink) : result;
}

static int take_piece(struct redis *redis,
                      const struct import_sink *sink,
                      const struct redis_key *bitmap,
                      uint64_t offset,
                      struct bytes piece)
{
    uint8_t room[20];
    const int result = take_element(redis, sink, bitmap, 1, resp_number((int64_t)offset, room));
    return result == Q_OK ? take_element(redis, sink, bitmap, 1, piece) : result;
}

/* Reads a string larger than VALUE_SIZE_MAX as a bitmap. Pieces that are all zeros are left out. */
static int read_bitmap(struct redis *redis,
                       const struct import_sink *sink,
                       const struct redis_key *key,
                       uint64_t size)
{
    const struct redis_key bitmap = {
        .key = key->key, .kind = RECORD_BITMAP, .expires_ms = key->expires_ms};
    int result = take_piece(redis, sink, &bitmap, size, bytes_of(NULL, 0));
    bool is_there = true;
    for (uint64_t from = 0; from < size && is_there && result == Q_OK; from += GROUP_SIZE) {
        uint8_t rooms[2][20];
        const struct bytes words[] = {
            bytes_of_text("GETRANGE"), key->key, resp_number((int64_t)from, rooms[0]),
            resp_number((int64_t)min_u64(from + GROUP_SIZE, size) - 1, rooms[1])};
        result = ask_about(redis, words, 4, &is_there);
        const struct bytes range =
            result == Q_OK && is_there ? redis_reply(redis)->bytes : bytes_of(NULL, 0);
        for (size_t at = 0; at < range.size && result == Q_OK; at += BITMAP_CHUNK_SIZE) {
            const struct bytes piece =
                bytes_of(range.data + at, min_u64(range.size - at, BITMAP_CHUNK_SIZE));
            result =
                bytes_are_zero(piece) ? Q_OK : take_piece(redis, sink, &bitmap, from + at, piece);
        }
        progress_update(sink->progress, redis->source.part, redis->source.bytes);
    }
    return result == Q_OK ? end_elements(redis, sink) : result;
}

static int read_large(struct redis *redis,
                      const struct import_sink *sink,
                      const struct redis_key *key)
{
    if (key->kind == RECORD_STREAM) {
        return read_stream(redis, sink, key, false);
    }
    const struct bytes words[] = {bytes_of_text(TYPES[type_of(key->kind)].count), key->key};
    bool is_there = false;
    int result = ask_about(redis, words, 2, &is_there);
    const uint64_t count = result == Q_OK && is_there ? (uint64_t)redis_reply(redis)->number : 0;
    if (count == 0 && key->kind != RECORD_STRING) {
        return result;
    }
    if (key->kind != RECORD_STRING) {
        return read_in_parts(redis, sink, key, count);
    }
    if (count > BITMAP_SIZE_MAX) {
        import_source_leave(&redis->source, bytes_of_text("string over 512 MiB"), key->key);
        return Q_OK;
    }
    if (count > VALUE_SIZE_MAX) {
        return read_bitmap(redis, sink, key, count);
    }
    add_whole(redis, key);
    result = result == Q_OK ? redis_send(redis) : result;
    result = result == Q_OK ? redis_next(redis) : result;
    return result == Q_OK ? take_whole(redis, sink, key) : result;
}

/* Returns whether one pipelined command reads the key. A stream needs XINFO STREAM FULL, which
 * every server with PEXPIRETIME has, and MEMORY USAGE, because XLEN does not count pending
 * entries. */
static bool is_read_whole(const struct redis *redis, const struct redis_key *key)
{
    return key->size <= SMALL_SIZE && !may_have_times(redis, key) &&
           (key->kind != RECORD_STREAM || (redis->has_expiretime && redis->has_usage));
}

/* Queues the commands for a run of small keys from index `from` on, and returns the index after the
 * run. */
static size_t ask_group(struct redis *redis, size_t from)
{
    uint64_t size = 0;
    size_t at = from;
    while (at < redis->count && size < GROUP_SIZE && is_read_whole(redis, &redis->keys[at])) {
        if (redis->keys[at].kind != 0) {
            add_whole(redis, &redis->keys[at]);
            size += redis->keys[at].size;
        }
        at++;
    }
    return at;
}

int redis_read_contents(struct redis *redis, const struct import_sink *sink)
{
    int result = Q_OK;
    for (size_t from = 0; from < redis->count && result == Q_OK;) {
        const size_t to = ask_group(redis, from);
        if (to == from) {
            const struct redis_key *key = &redis->keys[from++];
            result = key->kind != 0 ? read_large(redis, sink, key) : Q_OK;
            continue;
        }
        result = redis_send(redis);
        for (; from < to && result == Q_OK; from++) {
            const struct redis_key *key = &redis->keys[from];
            result = key->kind != 0 ? redis_next(redis) : Q_OK;
            if (result == Q_OK && key->kind != 0) {
                result = take_whole(redis, sink, key);
            }
        }
    }
    return result;
}
