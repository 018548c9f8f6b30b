/* Reads streams: nodes of entries, each a listpack, and then the state and the consumer groups. */
#include "base/err.h"
#include "wire/rdb/packed.h"
#include "wire/rdb/private.h"

/* A node of a stream. Its entries store their ids relative to the node's id, and may share the
 * node's field names. */
struct node {
    struct packed packed;
    struct packed names;
    int64_t name_count;
    struct rdb_id id;
};

static struct rdb_id read_id(struct rdb_reader *reader)
{
    const uint64_t ms = rdb_read_length(reader);
    return (struct rdb_id){ms, rdb_read_length(reader)};
}

static struct rdb_id read_raw_id(struct rdb_reader *reader)
{
    const uint64_t ms = __builtin_bswap64(rdb_read_uint(reader, 8));
    return (struct rdb_id){ms, __builtin_bswap64(rdb_read_uint(reader, 8))};
}

/* Counts down a length. False at 0, and once the reader has failed. */
static bool has_more(const struct rdb_reader *reader, uint64_t *left)
{
    return reader->err == Q_OK && (*left)-- > 0;
}

/* ---- entries ---- */

/* Advances past the fields of an entry and returns their size. Copies them to `w` unless it is
 * NULL. */
static uint64_t pass_fields(struct node *node, bool has_same_names, struct writer *w)
{
    struct packed names = node->names;
    const int64_t count = has_same_names ? node->name_count : packed_integer(&node->packed);
    uint64_t size = 0;
    node->packed.r.failed |= count < 1;
    for (int64_t i = 0; i < count && !node->packed.r.failed; i++) {
        uint8_t rooms[2][20];
        const struct bytes name = packed_text(has_same_names ? &names : &node->packed, rooms[0]);
        const struct bytes value = packed_text(&node->packed, rooms[1]);
        size += 8 + name.size + value.size;
        if (w != NULL) {
            write_sized(w, name);
            write_sized(w, value);
        }
    }
    return size;
}

/* Returns whether the entry counts towards the length: a deleted one does not. */
static bool read_entry(struct rdb_reader *reader, struct node *node)
{
    const int64_t flags = packed_integer(&node->packed);
    const bool has_same_names = (flags & ENTRY_HAS_SAME_NAMES) != 0;
    struct rdb_entry entry = {.id = node->id};
    entry.id.ms += (uint64_t)packed_integer(&node->packed);
    entry.id.sequence += (uint64_t)packed_integer(&node->packed);
    struct node again = *node;
    const uint64_t size = pass_fields(node, has_same_names, NULL);
    (void)packed_integer(&node->packed); /* Element count, only needed to walk backwards. */
    if (node->packed.r.failed || (flags & ENTRY_IS_DELETED) != 0) {
        return false;
    }
    uint8_t *room = rdb_room(reader, RDB_ROOM_SECOND, size);
    if (room != NULL) {
        struct writer w = writer_of(room, size);
        entry.fields = bytes_of(room, pass_fields(&again, has_same_names, &w));
        rdb_emit(reader, &(struct rdb_item){.kind = RDB_ITEM_ENTRY, .entry = entry});
    }
    return true;
}

/* Reads a node, and returns the number of its entries that are not deleted. */
static uint64_t read_node(struct rdb_reader *reader)
{
    struct reader key = reader_of(rdb_read_string(reader, RDB_ROOM_FIRST));
    struct node node = {.id.ms = __builtin_bswap64(read_u64(&key))};
    node.id.sequence = __builtin_bswap64(read_u64(&key));
    rdb_fail(reader, reader_is_done(&key) ? Q_OK : Q_EPROTO);
    node.packed = packed_open(PACKED_LISTPACK, rdb_read_string(reader, RDB_ROOM_FIRST));
    const uint64_t stated = (uint64_t)packed_integer(&node.packed);
    (void)packed_integer(&node.packed); /* The number of deleted entries. */
    node.name_count = packed_integer(&node.packed);
    node.names = node.packed;
    for (int64_t i = 0; i < node.name_count && !node.packed.r.failed; i++) {
        uint8_t room[20];
        (void)packed_text(&node.packed, room);
    }
    rdb_fail(reader, packed_integer(&node.packed) == 0 ? Q_OK : Q_EPROTO);
    uint64_t count = 0;
    while (reader->err == Q_OK && packed_has_next(&node.packed)) {
        count += read_entry(reader, &node);
    }
    rdb_fail(reader, !node.packed.r.failed && count == stated ? Q_OK : Q_EPROTO);
    return count;
}

/* ---- consumer groups ---- */

static void read_owned(struct rdb_reader *reader, uint64_t count)
{
    while (has_more(reader, &count)) {
        rdb_emit(reader, &(struct rdb_item){.kind = RDB_ITEM_OWNED, .owned = read_raw_id(reader)});
    }
}

static void read_consumer(struct rdb_reader *reader, int revision)
{
    struct rdb_consumer consumer = {.name = rdb_read_string(reader, RDB_ROOM_FIRST)};
    consumer.seen_ms = (int64_t)rdb_read_uint(reader, 8);
    if (revision >= 3) {
        (void)rdb_read_uint(reader, 8); /* The time of its last successful read. */
    }
    rdb_emit(reader, &(struct rdb_item){.kind = RDB_ITEM_CONSUMER, .consumer = consumer});
    read_owned(reader, rdb_read_length(reader));
}

static void read_group(struct rdb_reader *reader, int revision)
{
    struct rdb_group group = {.name = rdb_read_string(reader, RDB_ROOM_FIRST)};
    group.last_id = read_id(reader);
    group.entries_read = revision >= 2 ? (int64_t)rdb_read_length(reader) : -1;
    rdb_emit(reader, &(struct rdb_item){.kind = RDB_ITEM_GROUP, .group = group});
    for (uint64_t left = rdb_read_length(reader); has_more(reader, &left);) {
        struct rdb_pending pending = {.id = read_raw_id(reader)};
        pending.delivered_ms = (int64_t)rdb_read_uint(reader, 8);
        pending.deliveries = rdb_read_length(reader);
        rdb_emit(reader, &(struct rdb_item){.kind = RDB_ITEM_PENDING, .pending = pending});
    }
    for (uint64_t left = rdb_read_length(reader); has_more(reader, &left);) {
        read_consumer(reader, revision);
    }
    /* Entries that XNACK has released go to a consumer without a name, as XPENDING shows them. */
    const uint64_t released = revision >= 5 ? rdb_read_length(reader) : 0;
    if (released > 0) {
        rdb_emit(reader, &(struct rdb_item){.kind = RDB_ITEM_CONSUMER, .consumer = {.seen_ms = 0}});
        read_owned(reader, released);
    }
}

/* Skips the deduplication state of XADD IDMP: two settings, the recent ids of each producer, and
 * two counters. */
static void skip_producers(struct rdb_reader *reader)
{
    (void)rdb_read_length(reader);
    (void)rdb_read_length(reader);
    for (uint64_t producers = rdb_read_length(reader); has_more(reader, &producers);) {
        (void)rdb_read_string(reader, RDB_ROOM_FIRST);
        for (uint64_t ids = rdb_read_length(reader); has_more(reader, &ids);) {
            (void)rdb_read_string(reader, RDB_ROOM_FIRST);
            (void)read_id(reader);
        }
    }
    (void)rdb_read_length(reader);
    (void)rdb_read_length(reader);
}

void rdb_read_stream(struct rdb_reader *reader, int revision)
{
    struct rdb_stream_state state = {0};
    for (uint64_t left = rdb_read_length(reader); has_more(reader, &left);) {
        state.length += read_node(reader);
    }
    rdb_fail(reader, rdb_read_length(reader) == state.length ? Q_OK : Q_EPROTO);
    state.last_id = read_id(reader);
    state.entries_added = state.length;
    if (revision >= 2) {
        state.first_id = read_id(reader);
        state.max_deleted_id = read_id(reader);
        state.entries_added = rdb_read_length(reader);
    }
    rdb_emit(reader, &(struct rdb_item){.kind = RDB_ITEM_STATE, .state = state});
    for (uint64_t left = rdb_read_length(reader); has_more(reader, &left);) {
        read_group(reader, revision);
    }
    if (revision >= 4) {
        skip_producers(reader);
    }
}
