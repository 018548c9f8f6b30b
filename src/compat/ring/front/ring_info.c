/* Serves getInfo and resendHints, the calls of the dialect `ring` that cover all keys of a server.
 *
 * Both first collect the keys of the local replicas (SCAN), and then read them in batches. getInfo
 * reads only locally. resendHints reads from all replicas, so that read repair updates any replica
 * that is behind before the read returns.
 */
#include "base/err.h"
#include "base/os/binary_text.h"
#include "compat/ring/front/ring.h"
#include "compat/ring/front/ring_record.h"
#include "compat/ring/front/ring_session.h"
#include "node/control/health/readiness.h"

#include <stdlib.h>

#define KEYS_AT_A_TIME 256
#define SCAN_COUNT     1024
/* Limit on the whole getInfo answer, which is one string. */
#define INFO_SIZE_MAX ((size_t)64 * 1024 * 1024)

#define NOT_ENOUGH "Not enough replicas alive"
#define TOO_MUCH   "The server holds too much for one answer"

static void fail_listing(struct ring_session *ring, const char *message)
{
    ring_reply(ring,
               &(struct thrift_reply){.kind = THRIFT_EXCEPTION, .text = bytes_of_text(message)});
    buf_deinit(&ring->keys);
    buf_deinit(&ring->record);
}

/* --- Python's pickle, protocol 2: the few opcodes that are needed ------------------------------
 */

/* Returns whether Python would accept the bytes as UTF-8. Stored values may be any bytes. */
static bool is_text(struct bytes bytes)
{
    static const uint32_t least[] = {0, 0x80, 0x800, 0x10000};
    size_t i = 0;
    while (i < bytes.size) {
        const uint8_t lead = bytes.data[i++];
        const size_t more = lead < 0x80 ? 0 : lead >> 5 == 6 ? 1 : lead >> 4 == 14 ? 2 : 3;
        uint32_t code = more == 0 ? lead : lead & (0x3fU >> more);
        if ((more == 3 && lead >> 3 != 30) || bytes.size - i < more) {
            return false;
        }
        for (size_t j = 0; j < more; j++) {
            const uint8_t next = bytes.data[i++];
            if (next >> 6 != 2) {
                return false;
            }
            code = code << 6 | (next & 0x3f);
        }
        if (code < least[more] || code > 0x10ffff) {
            return false;
        }
    }
    return true;
}

/* Writes BINUNICODE for UTF-8, and BINBYTES otherwise. */
static void pickle_string(struct buf *out, struct bytes value)
{
    buf_append_text(out, is_text(value) ? "X" : "B");
    buf_append_sized(out, value);
}

static void pickle_number(struct buf *out, int32_t value)
{
    buf_append_text(out, "J");
    buf_append_uint(out, (uint32_t)value, 4);
}

/* Writes the start of {'serverID': n, 'kvMem': {...}}, up to the MARK opcode before the items. */
static void pickle_begin(struct buf *out, unsigned server)
{
    buf_append_text(out, "\x80\x02}(");
    pickle_string(out, bytes_of_text("serverID"));
    pickle_number(out, (int32_t)server);
    pickle_string(out, bytes_of_text("kvMem"));
    buf_append_text(out, "}(");
}

/* Writes one dict item, key: chord.ttypes.KV(key, value, time). */
static void pickle_item(struct buf *out, int32_t key, const struct ring_holding *holding)
{
    pickle_number(out, key);
    buf_append_text(out, "cchord.ttypes\nKV\n");
    pickle_number(out, key);
    pickle_string(out, holding->value);
    buf_append_text(out, "\x8a\x08"); /* LONG1 of 8 bytes. */
    buf_append_uint(out, (uint64_t)holding->time, 8);
    buf_append_text(out, "\x87R"); /* TUPLE3 and REDUCE. */
}

/* --- Iterating over the keys --- */

static void advance_listing(struct ring_session *ring);

static void finish_listing(struct ring_session *ring)
{
    struct buf text = {0};
    struct thrift_reply reply = {.kind = THRIFT_NOTHING};
    if (ring->call.method == THRIFT_GET_INFO) {
        buf_append_text(&ring->record, "uu."); /* SETITEMS for both dicts, and STOP. */
        base64_append(&text, buf_bytes(&ring->record));
        reply = (struct thrift_reply){.kind = THRIFT_TEXT, .text = buf_bytes(&text)};
    }
    ring_reply(ring, &reply);
    buf_deinit(&text);
    buf_deinit(&ring->keys);
    buf_deinit(&ring->record);
}

/* The node often answers at once: then the loop in `advance_listing` goes on, and the stack does
 * not grow with the number of keys. */
static void resume_listing(struct ring_session *ring)
{
    ring->goes_on = true;
    if (!ring->is_walking) {
        advance_listing(ring);
    }
    session_wake(ring->session);
}

static void abort_listing(struct ring_session *ring, enum error_code error)
{
    fail_listing(ring, error == ERROR_TOOBIG ? TOO_MUCH : NOT_ENOUGH);
    session_wake(ring->session);
}

/* Returns empty bytes if the record does not exist. */
static struct bytes next_record(struct reader *r)
{
    struct reply_item item;
    return reply_read(r, &item) && item.kind == REPLY_BULK ? item.bytes : bytes_of(NULL, 0);
}

static void on_values(struct node_request *request, struct bytes reply)
{
    struct ring_session *ring = ring_answered(request);
    const bool is_info = ring->call.method == THRIFT_GET_INFO;
    struct reader r = reader_of(reply);
    struct reply_item item = {.kind = REPLY_ERROR};
    (void)reply_read(&r, &item);
    if (item.kind == REPLY_ERROR && is_info) {
        abort_listing(ring, request->error);
        return;
    }
    /* resendHints ignores errors: an unreachable server is sent what it lacks when it returns. */
    for (int64_t i = 0; i < KEYS_AT_A_TIME && buf_size(&ring->keys) > 0; i++) {
        const int32_t key = ring_key_read(buf_bytes(&ring->keys).data);
        buf_trim(&ring->keys, RING_KEY_SIZE);
        if (!is_info) {
            continue;
        }
        const bool is_replica = ring_has_replica(key, ring->session->front->place);
        const struct bytes common = is_replica ? next_record(&r) : bytes_of(NULL, 0);
        const struct ring_holding holding = ring_record_held(common, next_record(&r));
        if (holding.is_held) {
            pickle_item(&ring->record, key, &holding);
        }
    }
    resume_listing(ring);
}

/* Reads the next batch. For each key it reads the common record, if this server is a replica, and
 * this server's per-server record (ring_record.h). */
static void read_some(struct ring_session *ring, keyspace_id keyspace)
{
    const struct bytes keys = buf_bytes(&ring->keys);
    const unsigned self = ring->session->front->place;
    uint8_t own[KEYS_AT_A_TIME][RING_OWN_KEY_SIZE];
    struct bytes args[2 * KEYS_AT_A_TIME];
    size_t count = 0;
    for (size_t i = 0; i < KEYS_AT_A_TIME && (i + 1) * RING_KEY_SIZE <= keys.size; i++) {
        const uint8_t *key = keys.data + i * RING_KEY_SIZE;
        if (ring_has_replica(ring_key_read(key), self)) {
            args[count++] = bytes_of(key, RING_KEY_SIZE);
        }
        ring_own_key_write(ring_key_read(key), self, own[i]);
        args[count++] = bytes_of(own[i], RING_OWN_KEY_SIZE);
    }
    const bool is_info = ring->call.method == THRIFT_GET_INFO;
    ring->node_request = (struct node_request){.request = {.op = OP_MGET,
                                                           .level = is_info ? LEVEL_ONE : LEVEL_ALL,
                                                           .keyspace = keyspace,
                                                           .args = args,
                                                           .arg_count = count}};
    ring_submit(ring, on_values);
}

/* Orders stored keys by their integer value, ignoring the leading server number. */
static int compare_keys(const void *a, const void *b)
{
    return memcmp((const uint8_t *)a + 1, (const uint8_t *)b + 1, RING_KEY_SIZE - 1);
}

/* Sorts the keys and removes duplicates. A key with both a common and a per-server record was found
 * twice. */
static void sort_keys(struct buf *keys)
{
    struct buf sorted = {0};
    const size_t size = buf_size(keys);
    if (size == 0) {
        return;
    }
    qsort(keys->data + keys->start, size / RING_KEY_SIZE, RING_KEY_SIZE, compare_keys);
    const uint8_t *all = buf_bytes(keys).data;
    for (size_t at = 0; at < size; at += RING_KEY_SIZE) {
        if (at == 0 || memcmp(all + at, all + at - RING_KEY_SIZE, RING_KEY_SIZE) != 0) {
            buf_append(&sorted, bytes_of(all + at, RING_KEY_SIZE));
        }
    }
    buf_deinit(keys);
    *keys = sorted;
}

/* Returns whether the stored key is a common record or this server's per-server record. */
static bool is_of_server(struct bytes key, unsigned server)
{
    return key.size == RING_KEY_SIZE ||
           (key.size == RING_OWN_KEY_SIZE && key.data[RING_KEY_SIZE] == server);
}

static void on_keys(struct node_request *request, struct bytes reply)
{
    struct ring_session *ring = ring_answered(request);
    struct reader r = reader_of(reply);
    struct reply_item item = {.kind = REPLY_ERROR};
    if (!reply_read(&r, &item) || item.kind != REPLY_ARRAY || !reply_read(&r, &item) ||
        !bytes_to_int64(item.bytes, &ring->cursor) || !reply_read(&r, &item)) {
        abort_listing(ring, request->error);
        return;
    }
    while (reply_read(&r, &item)) {
        if (item.kind == REPLY_BULK && is_of_server(item.bytes, ring->session->front->place)) {
            uint8_t key[RING_KEY_SIZE];
            ring_key_write(ring_key_read(item.bytes.data), key);
            buf_append(&ring->keys, bytes_of(key, sizeof key));
        }
    }
    ring->is_scanned = ring->cursor == 0;
    if (ring->is_scanned) {
        sort_keys(&ring->keys);
    }
    resume_listing(ring);
}

/* Returns whether this server is still copying a shard, so that its key list would be
 * incomplete. */
static bool awaits_keys(const struct node *node, keyspace_id keyspace)
{
    const struct cluster_map *map = node_map(node->ctx);
    for (size_t i = 0; map != NULL && i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->keyspace == keyspace &&
            !cluster_members_have(&shard->replicas, node_self(node->ctx)) &&
            node_awaits_keys(node->control, shard)) {
            return true;
        }
    }
    return false;
}

static void take_step(struct ring_session *ring)
{
    const struct cluster_keyspace *keyspace = ring_keyspace(ring->session->front->node->ctx);
    if (keyspace == NULL || (ring->call.method == THRIFT_GET_INFO &&
                             awaits_keys(ring->session->front->node, keyspace->id))) {
        fail_listing(ring, NOT_ENOUGH);
    } else if (buf_size(&ring->record) > INFO_SIZE_MAX) {
        fail_listing(ring, TOO_MUCH);
    } else if (!ring->is_scanned) {
        ring->node_request = (struct node_request){.request = {.op = OP_SCAN,
                                                               .keyspace = keyspace->id,
                                                               .a = ring->cursor,
                                                               .b = SCAN_COUNT},
                                                   .only_here = true};
        ring_submit(ring, on_keys);
    } else if (buf_size(&ring->keys) > 0) {
        read_some(ring, keyspace->id);
    } else {
        finish_listing(ring);
    }
}

static void advance_listing(struct ring_session *ring)
{
    ring->is_walking = true;
    while (ring->goes_on) {
        ring->goes_on = false;
        take_step(ring);
    }
    ring->is_walking = false;
}

static void begin_listing(struct ring_session *ring)
{
    buf_clear(&ring->keys);
    buf_clear(&ring->record);
    ring->cursor = 0;
    ring->is_scanned = false;
    ring->goes_on = true;
    if (ring->call.method == THRIFT_GET_INFO) {
        pickle_begin(&ring->record, ring->session->front->place);
    }
    advance_listing(ring);
}

void ring_serve_info(struct ring_session *ring)
{
    begin_listing(ring);
}

void ring_serve_hints(struct ring_session *ring)
{
    if (ring->call.server < 0 || ring->call.server >= RING_SERVERS) {
        fail_listing(ring, "Bad request format");
    } else {
        begin_listing(ring);
    }
}
