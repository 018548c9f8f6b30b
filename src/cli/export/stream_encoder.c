#include "cli/export/stream_encoder.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "cli/stream_pairs.h"

#include <stdlib.h>

/* Redis's default for stream-node-max-bytes. */
#define NODE_SIZE 4096

/* A group, a consumer or a pending entry, as stored in encoder->pairs. */
struct stored_pair {
    const uint8_t *at;
    size_t size;
};

void stream_encoder_begin(struct stream_encoder *encoder, const struct rdb_writer *like)
{
    encoder->state = (struct rdb_stream_state){0};
    counted_items_begin(&encoder->nodes, like);
    buf_clear(&encoder->pairs);
    encoder->pair_count = 0;
}

void stream_encoder_deinit(struct stream_encoder *encoder)
{
    counted_items_deinit(&encoder->nodes);
    buf_deinit(&encoder->fields);
    buf_deinit(&encoder->pairs);
}

/* ---- entries ---- */

static void end_node(struct stream_encoder *encoder)
{
    struct reader r = reader_of(buf_bytes(&encoder->fields));
    for (size_t i = 0; i < encoder->entry_count; i++) {
        encoder->entries[i].fields = read_bytes(&r, encoder->entries[i].fields.size);
    }
    if (encoder->entry_count > 0) {
        rdb_write_node(&encoder->nodes.writer, encoder->entries, encoder->entry_count);
        encoder->nodes.count++;
    }
    encoder->entry_count = 0;
    buf_clear(&encoder->fields);
}

bool stream_encoder_add(struct stream_encoder *encoder, struct bytes name, struct bytes value)
{
    struct stream_pair pair;
    if (!stream_pair_read(name, value, &pair)) {
        return false;
    }
    if (pair.item.kind == RDB_ITEM_STATE) {
        encoder->state = pair.item.state; /* The state is always the first pair. */
    } else if (pair.item.kind == RDB_ITEM_ENTRY) {
        if (encoder->state.length++ == 0) {
            encoder->state.first_id = pair.item.entry.id;
        }
        encoder->entries[encoder->entry_count++] = pair.item.entry;
        buf_append(&encoder->fields, pair.item.entry.fields);
    } else {
        buf_append_sized(&encoder->pairs, name);
        buf_append_sized(&encoder->pairs, value);
        encoder->pair_count++;
    }
    if (encoder->entry_count == RDB_NODE_ENTRIES || buf_size(&encoder->fields) >= NODE_SIZE) {
        end_node(encoder);
    }
    return true;
}

/* ---- consumer groups ---- */

/* Decodes a pair. For sorting, also sets `group` of a group and `owner` of a consumer to their own
 * names. */
static struct stream_pair decode(const struct stored_pair *stored)
{
    struct reader r = reader_of(bytes_of(stored->at, stored->size));
    const struct bytes name = read_sized(&r);
    struct stream_pair pair = {0};
    (void)stream_pair_read(name, read_sized(&r), &pair); /* Checked when it was added. */
    if (pair.item.kind == RDB_ITEM_GROUP) {
        pair.group = pair.item.group.name;
    } else if (pair.item.kind == RDB_ITEM_CONSUMER) {
        pair.owner = pair.item.consumer.name;
    }
    return pair;
}

/* Compares by the backup's order, which within one group is: the group, its consumers, its pending
 * entries. */
static int compare_places(const void *a, const void *b)
{
    const uint8_t *first = ((const struct stored_pair *)a)->at;
    const uint8_t *second = ((const struct stored_pair *)b)->at;
    return (first > second) - (first < second);
}

static int compare_groups(const void *a, const void *b)
{
    const int order = bytes_compare(decode(a).group, decode(b).group);
    return order != 0 ? order : compare_places(a, b);
}

/* Each consumer comes before the entries that it owns. */
static int compare_owners(const void *a, const void *b)
{
    const int order = bytes_compare(decode(a).owner, decode(b).owner);
    return order != 0 ? order : compare_places(a, b);
}

static size_t count_kind(const struct stored_pair *pairs, size_t count, enum rdb_item_kind kind)
{
    size_t found = 0;
    for (size_t i = 0; i < count; i++) {
        found += decode(&pairs[i]).item.kind == kind;
    }
    return found;
}

/* `pairs` are the consumers and pending entries of one group. Returns false if an entry has no
 * owner. */
static bool write_consumers(struct rdb_writer *writer, struct stored_pair *pairs, size_t count)
{
    qsort(pairs, count, sizeof *pairs, compare_owners);
    /* Entries that XNACK has released sort first, and get a consumer with the empty name. */
    const struct stream_pair placeholder = {
        .item = {.kind = RDB_ITEM_CONSUMER, .consumer = {.seen_ms = 0}}};
    const bool needs_placeholder =
        count > 0 && decode(pairs).item.kind == RDB_ITEM_PENDING && decode(pairs).owner.size == 0;
    rdb_write_length(writer, count_kind(pairs, count, RDB_ITEM_CONSUMER) + needs_placeholder);
    for (size_t at = 0; at < count;) {
        const struct stream_pair consumer =
            at == 0 && needs_placeholder ? placeholder : decode(&pairs[at++]);
        if (consumer.item.kind != RDB_ITEM_CONSUMER) {
            return false;
        }
        size_t end = at;
        while (end < count && bytes_equal(decode(&pairs[end]).owner, consumer.owner)) {
            end++;
        }
        rdb_write_consumer(writer, &consumer.item.consumer);
        rdb_write_length(writer, end - at);
        for (; at < end; at++) {
            rdb_write_owned(writer, decode(&pairs[at]).item.pending.id);
        }
    }
    return true;
}

static bool write_group(struct rdb_writer *writer, struct stored_pair *pairs, size_t count)
{
    const struct stream_pair group = decode(&pairs[0]);
    if (group.item.kind != RDB_ITEM_GROUP) {
        return false;
    }
    rdb_write_group(writer, &group.item.group);
    rdb_write_length(writer, count_kind(pairs, count, RDB_ITEM_PENDING));
    for (size_t i = 1; i < count; i++) {
        const struct stream_pair pair = decode(&pairs[i]);
        if (pair.item.kind == RDB_ITEM_PENDING) {
            rdb_write_pending(writer, &pair.item.pending);
        }
    }
    return write_consumers(writer, pairs + 1, count - 1);
}

static bool write_groups(const struct stream_encoder *encoder, struct rdb_writer *writer)
{
    const size_t count = encoder->pair_count;
    struct stored_pair *pairs = heap_alloc((count + 1) * sizeof *pairs);
    struct reader r = reader_of(buf_bytes(&encoder->pairs));
    for (size_t i = 0; i < count; i++) {
        pairs[i].at = r.at;
        (void)read_sized(&r);
        (void)read_sized(&r);
        pairs[i].size = (size_t)(r.at - pairs[i].at);
    }
    qsort(pairs, count, sizeof *pairs, compare_groups);
    rdb_write_length(writer, count_kind(pairs, count, RDB_ITEM_GROUP));
    bool is_sound = true;
    for (size_t at = 0, end = 0; at < count && is_sound; at = end) {
        const struct bytes group = decode(&pairs[at]).group;
        while (end < count && bytes_equal(decode(&pairs[end]).group, group)) {
            end++;
        }
        is_sound = write_group(writer, pairs + at, end - at);
    }
    heap_free(pairs);
    return is_sound;
}

int stream_encoder_write(struct stream_encoder *encoder, struct rdb_writer *writer)
{
    end_node(encoder);
    if (!counted_items_write(&encoder->nodes, writer)) {
        return Q_EIO;
    }
    rdb_write_stream_state(writer, &encoder->state);
    return write_groups(encoder, writer) ? Q_OK : Q_EPROTO;
}
