#include "db/types/zset/zset.h"

#include "db/text/double.h"
#include "db/types/fields/field_cursor.h"
#include "db/types/fields/fields.h"

#define PREFIX_SIZE 8

/* Removing a span deletes at most this much from the index. The remaining entries become stale. */
#define UNINDEX_MEMBERS_MAX 1024
#define UNINDEX_BYTES_MAX   ((size_t)1024 * 1024)
/* A write examines SWEEP_STEP entries of the index while more than a fifth of its entries are
 * stale. */
#define SWEEP_STEP        16
#define SWEEP_LIVE_FACTOR 4

static struct tree *order_of(struct zset *zset)
{
    return &zset->collection.trees[0];
}

static struct tree *index_of(struct zset *zset)
{
    return &zset->collection.trees[1];
}

/* ---- entries ---- */

/* Reads the 8-byte prefix, which is big endian so that keys sort by it. Returns 0 if `bytes` is too
 * short. */
static uint64_t prefix_of(struct bytes bytes)
{
    uint64_t stored = 0;
    if (bytes.size >= PREFIX_SIZE) {
        memcpy(&stored, bytes.data, PREFIX_SIZE);
    }
    return __builtin_bswap64(stored);
}

static struct bytes write_prefix(uint64_t prefix, uint8_t room[PREFIX_SIZE])
{
    struct writer w = writer_of(room, PREFIX_SIZE);
    write_u64_ordered(&w, prefix);
    return bytes_of(room, PREFIX_SIZE);
}

static struct bytes name_of(struct bytes key)
{
    return key.size < PREFIX_SIZE ? bytes_of(NULL, 0)
                                  : bytes_of(key.data + PREFIX_SIZE, key.size - PREFIX_SIZE);
}

/* The results of order_key and index_key are borrowed until the next key is built. */
static struct bytes order_key(struct zset *zset, struct zset_member member)
{
    return prefixed_key_build(&zset->key, double_encode_ordered(member.score), member.name);
}

static struct bytes index_key(struct zset *zset, struct bytes name)
{
    return prefixed_key_build(&zset->key, field_hash(name), name);
}

static struct zset_member member_in_order(const struct tree_entry *entry)
{
    return (struct zset_member){name_of(entry->key), double_decode_ordered(prefix_of(entry->key))};
}

static struct zset_member member_in_index(const struct tree_entry *entry)
{
    return (struct zset_member){name_of(entry->key),
                                double_decode_ordered(prefix_of(entry->value))};
}

void zset_add_to_index(struct zset *zset, struct zset_member member)
{
    uint8_t room[PREFIX_SIZE];
    (void)tree_put(index_of(zset), index_key(zset, member.name),
                   write_prefix(double_encode_ordered(member.score), room));
}

/* ---- stale entries of the index ---- */

static uint64_t stale_count(struct zset *zset)
{
    return tree_count(index_of(zset)) - zset_count(zset);
}

static bool is_live(struct zset *zset, struct zset_member indexed)
{
    return stale_count(zset) == 0 ||
           tree_find(order_of(zset), order_key(zset, indexed), NULL, NULL);
}

static void sweep_stale_index(struct zset *zset)
{
    uint8_t *header = zset->collection.header;
    uint64_t rank = prefix_of(bytes_of(header, PREFIX_SIZE));
    struct tree_entry entry;
    for (int i = 0; i < SWEEP_STEP && stale_count(zset) * SWEEP_LIVE_FACTOR > zset_count(zset);
         i++) {
        if (!tree_at(index_of(zset), rank, &entry)) {
            rank = 0;
        } else if (is_live(zset, member_in_index(&entry))) {
            rank++;
        } else {
            tree_remove_range(index_of(zset), rank, rank + 1);
        }
    }
    (void)write_prefix(rank, header);
}

/* How many members one step may index or remove from the index. */
static uint64_t step_members_max(const struct zset *zset)
{
    return zset->machine->purge_max > 0 ? zset->machine->purge_max : UNINDEX_MEMBERS_MAX;
}

static void unindex_some(struct zset *zset, struct zset_span span)
{
    const uint64_t most = step_members_max(zset);
    const uint64_t end = span.end - span.from > most ? span.from + most : span.end;
    size_t bytes = 0;
    struct tree_entry entry;
    for (uint64_t rank = span.from;
         rank < end && bytes < UNINDEX_BYTES_MAX &&
         (tree_at(order_of(zset), rank, &entry) || tree_look_ahead(order_of(zset), rank, &entry));
         rank++) {
        const struct bytes name = name_of(entry.key);
        (void)tree_remove(index_of(zset), index_key(zset, name));
        bytes += name.size;
    }
}

static bool is_cheap_to_reindex(struct zset *zset)
{
    if (zset_count(zset) > step_members_max(zset)) {
        return false;
    }
    size_t bytes = 0;
    struct zset_member member;
    for (uint64_t rank = 0; bytes < UNINDEX_BYTES_MAX && zset_at(zset, rank, &member); rank++) {
        bytes += member.name.size;
    }
    return bytes < UNINDEX_BYTES_MAX;
}

static void rebuild_index(struct zset *zset)
{
    tree_remove_range(index_of(zset), 0, tree_count(index_of(zset)));
    struct zset_member member;
    for (uint64_t rank = 0; zset_at(zset, rank, &member); rank++) {
        zset_add_to_index(zset, member);
    }
}

/* ---- the type ---- */

static struct bytes dump_entry(const struct tree_entry *entry, size_t part, struct buf *scratch)
{
    const struct zset_member member = member_in_order(entry);
    if (part == 1) {
        return member.name;
    }
    uint8_t room[DOUBLE_TEXT_MAX];
    buf_append(scratch, double_print(member.score, room));
    return buf_bytes(scratch);
}

const struct type type_zset = {.tree_tag = VALUE_ZSET_TREE,
                               .name = "zset",
                               .encoding = "skiplist",
                               .scan_flag = REQUEST_SCAN_ZSET,
                               .record = RECORD_ZSET,
                               .dump_entry = dump_entry,
                               .dump_width = 2,
                               .restore = "ZADD"};

/* ---- opening and closing ---- */

bool zset_open(struct zset *zset, struct machine *machine, struct bytes key, struct buf *reply)
{
    zset->machine = machine;
    zset->key.large = (struct buf){0};
    return collection_open(&zset->collection, machine, key, VALUE_ZSET_TREE, reply);
}

void zset_open_value(struct zset *zset,
                     struct machine *machine,
                     struct bytes key,
                     struct value *value)
{
    zset->machine = machine;
    zset->key.large = (struct buf){0};
    collection_open_value(&zset->collection, machine, key, VALUE_ZSET_TREE, value);
}

void zset_open_new(struct zset *zset, struct machine *machine, struct bytes key)
{
    zset->machine = machine;
    zset->key.large = (struct buf){0};
    collection_open_new(&zset->collection, machine, key, VALUE_ZSET_TREE);
}

void zset_save(struct zset *zset)
{
    if (stale_count(zset) > 0 && is_cheap_to_reindex(zset)) {
        rebuild_index(zset);
    }
    sweep_stale_index(zset);
    collection_save(&zset->collection);
}

int zset_close(struct zset *zset)
{
    buf_deinit(&zset->key.large);
    return collection_close(&zset->collection);
}

/* ---- reading ---- */

uint64_t zset_count(const struct zset *zset)
{
    return tree_count(&zset->collection.trees[0]);
}

bool zset_at(struct zset *zset, uint64_t rank, struct zset_member *out_member)
{
    struct tree_entry entry;
    if (!tree_at(order_of(zset), rank, &entry)) {
        return false;
    }
    *out_member = member_in_order(&entry);
    return true;
}

bool zset_score(struct zset *zset, struct bytes name, double *out_score)
{
    struct tree_entry entry;
    if (!tree_find(index_of(zset), index_key(zset, name), NULL, &entry)) {
        return false;
    }
    const struct zset_member member = member_in_index(&entry);
    if (!is_live(zset, member)) {
        return false;
    }
    *out_score = member.score;
    return true;
}

uint64_t zset_rank(struct zset *zset, struct zset_member member)
{
    uint64_t rank = 0;
    (void)tree_find(order_of(zset), order_key(zset, member), &rank, NULL);
    return rank;
}

uint64_t zset_count_below(struct zset *zset, double score, bool or_equal)
{
    uint8_t room[PREFIX_SIZE];
    uint64_t rank = 0;
    (void)tree_find(order_of(zset),
                    write_prefix(double_encode_ordered(score) + (or_equal ? 1 : 0), room), &rank,
                    NULL);
    return rank;
}

uint64_t zset_scan(
    struct zset *zset, uint64_t cursor, uint64_t count, zset_visit_fn visit, void *context)
{
    uint8_t room[PREFIX_SIZE];
    uint64_t first = 0;
    uint64_t hash = field_cursor_hash(zset->machine, cursor);
    (void)tree_find(index_of(zset), write_prefix(hash, room), &first, NULL);
    bool goes_on = true;
    struct tree_entry entry;
    for (uint64_t i = 0; tree_at(index_of(zset), first + i, &entry); i++) {
        const uint64_t next = prefix_of(entry.key);
        if (field_cursor_separates(zset->machine, hash, next) && (i >= count || !goes_on)) {
            return field_cursor_of(zset->machine, next);
        }
        hash = next;
        const struct zset_member member = member_in_index(&entry);
        goes_on = (!is_live(zset, member) || visit(context, member)) && goes_on;
    }
    return 0;
}

/* ---- changing ---- */

void zset_add_to_order(struct zset *zset, struct zset_member member)
{
    (void)tree_put(order_of(zset), order_key(zset, member), bytes_of(NULL, 0));
}

void zset_add(struct zset *zset, struct zset_member member)
{
    zset_add_to_order(zset, member);
    zset_add_to_index(zset, member);
}

void zset_rescore(struct zset *zset, struct zset_member member, double new_score)
{
    (void)tree_remove(order_of(zset), order_key(zset, member));
    zset_add(zset, (struct zset_member){member.name, new_score});
}

void zset_remove(struct zset *zset, struct zset_member member)
{
    (void)tree_remove(order_of(zset), order_key(zset, member));
    (void)tree_remove(index_of(zset), index_key(zset, member.name));
}

void zset_remove_span(struct zset *zset, struct zset_span span)
{
    if (span.end - span.from < zset_count(zset)) {
        unindex_some(zset, span);
    }
    tree_remove_range(order_of(zset), span.from, span.end);
}

/* ---- for the commands ---- */

void zset_reply_member(const struct machine *machine,
                       struct buf *reply,
                       struct zset_member member,
                       bool with_score)
{
    reply_bulk(reply, member.name);
    if (with_score) {
        reply_double(reply, member.score, machine->follows_version_4);
    }
}

void zset_reply_head(struct buf *reply, uint64_t count, bool with_scores)
{
    /* Clamping is harmless: a reply with more members is replaced by an error before it is
     * complete. */
    (with_scores ? reply_pairs : reply_array)(reply, count < UINT32_MAX ? count : UINT32_MAX);
}

bool zset_work_store(struct work *work, struct bytes name)
{
    return work_read(work, ZSET_WORK_STORE, 0) && work_write(work, 2 * name.size);
}
