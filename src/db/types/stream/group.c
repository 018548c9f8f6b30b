#include "db/types/stream/group.h"

#include "base/check.h"
#include "db/machine/notify.h"
#include "db/reply.h"
#include "db/types/stream/watch.h"
#include "db/types/work.h"

/* The first byte of a key in STREAM_GROUPS. */
#define KIND_GROUP    0
#define KIND_CONSUMER 1

/* The last byte of the stored value of a consumer that has not read yet. Written from cluster
 * version 3 on. */
#define CONSUMER_UNUSED 1

/* In a key of STREAM_OWNED, in place of the size of a consumer's name: the row belongs to the time
 * index. The key that ends here marks that the group has one. */
#define TIME_INDEX_TAG 0xffff
/* The bytes of a row of the time index besides the group's name, and the most that one command
 * builds. */
#define TIME_INDEX_ROW_SIZE  (2 + 2 + 8 + STREAM_ID_SIZE)
#define TIME_INDEX_BUILD_MAX ((uint64_t)32 * 1024 * 1024)

#define NAME_SHOWN_MAX 200 /* Bytes of a name quoted in an error. */

/* A key or a value under construction. Do not copy the struct: `w` points into `data`. */
struct row {
    struct writer w;
    uint8_t data[2 * (2 + STREAM_NAME_MAX) + STREAM_ID_SIZE];
};

static struct writer *row_begin(struct row *row)
{
    row->w = writer_of(row->data, sizeof row->data);
    return &row->w;
}

static struct bytes row_bytes(const struct row *row)
{
    Q_CHECK(!row->w.failed);
    return bytes_of(row->data, writer_size(&row->w));
}

static void write_name(struct writer *w, const struct stream_name *name)
{
    write_u16(w, (uint16_t)name->size);
    write_bytes(w, stream_name_bytes(name));
}

static void read_name_of(struct reader *r, size_t size, struct stream_name *out_name)
{
    out_name->size = 0;
    r->failed = !stream_name_set(out_name, read_bytes(r, size)) || r->failed;
}

static void read_name(struct reader *r, struct stream_name *out_name)
{
    read_name_of(r, read_u16(r), out_name);
}

static void read_last_name(struct reader *r, struct stream_name *out_name)
{
    read_name_of(r, reader_left(r), out_name);
}

static struct tree *tree_of(struct stream *stream, enum stream_tree tree)
{
    return &stream->collection.trees[tree];
}

/* The ranks of the keys from `first` to `last`, both included. */
static struct stream_ranks ranks_between(struct tree *tree, struct bytes first, struct bytes last)
{
    struct stream_ranks ranks = {0};
    const bool has_last = tree_find(tree, last, &ranks.end, NULL);
    ranks.end += has_last ? 1 : 0;
    (void)tree_find(tree, first, &ranks.from, NULL);
    return ranks.from <= ranks.end ? ranks : (struct stream_ranks){0};
}

/* The ranks of the keys that begin with what is in `row`. */
static struct stream_ranks ranks_of_prefix(struct tree *tree, struct row *row)
{
    const struct bytes prefix = row_bytes(row);
    memset(row->data + prefix.size, 0xff, sizeof row->data - prefix.size);
    return ranks_between(tree, prefix, bytes_of(row->data, sizeof row->data));
}

static void remove_ranks(struct stream *stream, enum stream_tree tree, struct stream_ranks ranks)
{
    if (ranks.from < ranks.end) {
        tree_remove_range(tree_of(stream, tree), ranks.from, ranks.end);
    }
}

bool stream_name_set(struct stream_name *name, struct bytes text)
{
    if (text.size > STREAM_NAME_MAX) {
        return false;
    }
    name->size = text.size;
    if (text.size > 0) {
        memcpy(name->data, text.data, text.size);
    }
    return true;
}

bool parse_stream_name(struct bytes text, struct stream_name *out_name, struct buf *error)
{
    if (stream_name_set(out_name, text)) {
        return true;
    }
    reply_error(error, "TOOBIG", "the name of a group or consumer may have at most %d bytes",
                STREAM_NAME_MAX);
    return false;
}

/* ---- groups ---- */

static struct bytes group_key(struct row *row, const struct stream_group *group)
{
    write_u8(row_begin(row), KIND_GROUP);
    write_bytes(&row->w, stream_name_bytes(&group->name));
    return row_bytes(row);
}

static bool group_decode(struct tree_entry entry, struct stream_group *out_group)
{
    struct reader key = reader_of(entry.key);
    struct reader value = reader_of(entry.value);
    const bool is_group = read_u8(&key) == KIND_GROUP;
    read_last_name(&key, &out_group->name);
    out_group->last_id = stream_id_read(&value);
    out_group->entries_read = (int64_t)read_u64(&value);
    return is_group && reader_is_done(&key) && reader_is_done(&value) &&
           out_group->entries_read >= ENTRIES_READ_UNKNOWN;
}

struct stream_ranks stream_groups(struct stream *stream)
{
    struct row row;
    write_u8(row_begin(&row), KIND_GROUP);
    return ranks_of_prefix(tree_of(stream, STREAM_GROUPS), &row);
}

bool stream_group_at(struct stream *stream, uint64_t rank, struct stream_group *out_group)
{
    struct tree_entry entry;
    return tree_at(tree_of(stream, STREAM_GROUPS), rank, &entry) &&
           (group_decode(entry, out_group) || stream_corrupt(stream));
}

bool stream_group_find(struct stream *stream, struct stream_group *group)
{
    struct row key;
    struct tree_entry entry;
    return tree_find(tree_of(stream, STREAM_GROUPS), group_key(&key, group), NULL, &entry) &&
           (group_decode(entry, group) || stream_corrupt(stream));
}

static int shown_size(size_t size)
{
    return size < NAME_SHOWN_MAX ? (int)size : NAME_SHOWN_MAX;
}

bool stream_group_require(struct stream *stream,
                          struct stream_group *group,
                          enum stream_no_group wording,
                          struct buf *reply)
{
    if (stream_group_find(stream, group)) {
        return true;
    }
    const char *key = stream->key.size > 0 ? (const char *)stream->key.data : "";
    const char *name = (const char *)group->name.data;
    if (wording == NO_GROUP_FOR_KEY) {
        reply_error(reply, "NOGROUP", "No such consumer group '%.*s' for key name '%.*s'",
                    shown_size(group->name.size), name, shown_size(stream->key.size), key);
    } else {
        reply_error(reply, "NOGROUP", "No such key '%.*s' or consumer group '%.*s'%s",
                    shown_size(stream->key.size), key, shown_size(group->name.size), name,
                    wording == NO_KEY_OR_GROUP ? "" : " in XREADGROUP with GROUP option");
    }
    return false;
}

void stream_group_put(struct stream *stream, const struct stream_group *group)
{
    struct row key;
    struct row value;
    stream_id_write(row_begin(&value), group->last_id);
    write_u64(&value.w, (uint64_t)group->entries_read);
    (void)tree_put(tree_of(stream, STREAM_GROUPS), group_key(&key, group), row_bytes(&value));
    stream->is_changed = true;
}

void stream_group_remove(struct stream *stream, const struct stream_group *group)
{
    struct row row;
    for (enum stream_tree tree = STREAM_PENDING; tree <= STREAM_OWNED; tree++) {
        write_name(row_begin(&row), &group->name);
        remove_ranks(stream, tree, ranks_of_prefix(tree_of(stream, tree), &row));
    }
    remove_ranks(stream, STREAM_GROUPS, stream_consumers(stream, group));
    (void)tree_remove(tree_of(stream, STREAM_GROUPS), group_key(&row, group));
    stream->is_changed = true;
}

/* Whether an entry from `id` on may have been deleted from the middle of the stream. */
static bool has_gap_from(const struct stream *stream, stream_id first_id, stream_id id)
{
    const stream_id deleted = stream->state.max_deleted_id;
    return stream_length(stream) > 0 && deleted >= first_id && deleted >= id;
}

/* Returns how many entries were ever added up to `id`, or ENTRIES_READ_UNKNOWN if the stream's
 * counters do not determine that. */
static int64_t entries_up_to(const struct stream *stream, stream_id first_id, stream_id id)
{
    const struct stream_state *state = &stream->state;
    const int64_t length = (int64_t)stream_length(stream);
    if (id == state->last_id || (length == 0 && id < state->last_id)) {
        return state->entries_added;
    }
    if (id > state->last_id || id > first_id || has_gap_from(stream, first_id, 0) ||
        length > state->entries_added) {
        return ENTRIES_READ_UNKNOWN;
    }
    return state->entries_added - length + (id == first_id ? 1 : 0);
}

void stream_group_advance(const struct stream *stream,
                          stream_id first_id,
                          stream_id id,
                          struct stream_group *group)
{
    const bool may_skip =
        stream->machine->follows_version_4
            ? group->last_id < first_id || has_gap_from(stream, first_id, group->last_id)
            : has_gap_from(stream, first_id, id);
    if (group->entries_read == ENTRIES_READ_UNKNOWN || may_skip) {
        group->entries_read = entries_up_to(stream, first_id, id);
    } else if (group->entries_read < INT64_MAX) {
        group->entries_read++;
    }
    group->last_id = id;
}

int64_t stream_entries_up_to(struct stream *stream, stream_id id)
{
    return entries_up_to(stream, stream_first_id(stream), id);
}

bool stream_group_lag(struct stream *stream, const struct stream_group *group, int64_t *out_lag)
{
    if (stream->state.entries_added == 0) {
        *out_lag = 0;
        return true;
    }
    const stream_id first_id = stream_first_id(stream);
    const bool is_before_all = group->last_id < first_id && stream->state.max_deleted_id < first_id;
    if (stream->machine->follows_version_4 && (stream_length(stream) == 0 || is_before_all)) {
        *out_lag = (int64_t)stream_length(stream);
        return true;
    }
    int64_t read = group->entries_read;
    if (read == ENTRIES_READ_UNKNOWN || has_gap_from(stream, first_id, group->last_id)) {
        read = entries_up_to(stream, first_id, group->last_id);
    }
    if (read == ENTRIES_READ_UNKNOWN) {
        return false;
    }
    *out_lag = stream->state.entries_added - read;
    return true;
}

/* ---- consumers ---- */

/* A tag in a consumer's stored value, in the position of CONSUMER_UNUSED. The time of the last
 * activity follows the tag. */
#define CONSUMER_ACTIVE_AT 2
/* A consumer whose reads return nothing causes a write to the stream at most once in this time. */
#define SEEN_PRECISION_MS 2000

/* Builds a consumer's key. With a NULL `consumer`, builds the prefix of all consumers of the
 * group. */
static struct bytes consumer_key(struct row *row,
                                 const struct stream_group *group,
                                 const struct stream_name *consumer)
{
    write_u8(row_begin(row), KIND_CONSUMER);
    write_name(&row->w, &group->name);
    if (consumer != NULL) {
        write_bytes(&row->w, stream_name_bytes(consumer));
    }
    return row_bytes(row);
}

static bool consumer_decode(struct tree_entry entry,
                            struct stream_name *out_group,
                            struct stream_consumer *out_consumer)
{
    struct reader key = reader_of(entry.key);
    struct reader value = reader_of(entry.value);
    const bool is_consumer = read_u8(&key) == KIND_CONSUMER;
    read_name(&key, out_group);
    read_last_name(&key, &out_consumer->name);
    out_consumer->seen_ms = (int64_t)read_u64(&value);
    out_consumer->active_ms = out_consumer->seen_ms;
    if (reader_left(&value) > 0) {
        const uint8_t tag = read_u8(&value);
        out_consumer->active_ms = tag == CONSUMER_ACTIVE_AT ? (int64_t)read_u64(&value) : -1;
        value.failed |= tag != CONSUMER_UNUSED && out_consumer->active_ms < 0;
    }
    return is_consumer && reader_is_done(&key) && reader_is_done(&value) &&
           out_consumer->seen_ms >= 0;
}

struct stream_ranks stream_consumers(struct stream *stream, const struct stream_group *group)
{
    struct row row;
    (void)consumer_key(&row, group, NULL);
    return ranks_of_prefix(tree_of(stream, STREAM_GROUPS), &row);
}

bool stream_consumer_at(struct stream *stream, uint64_t rank, struct stream_consumer *out_consumer)
{
    struct tree_entry entry;
    struct stream_name group;
    return tree_at(tree_of(stream, STREAM_GROUPS), rank, &entry) &&
           (consumer_decode(entry, &group, out_consumer) || stream_corrupt(stream));
}

bool stream_consumer_exists(struct stream *stream,
                            const struct stream_group *group,
                            const struct stream_name *consumer)
{
    struct row key;
    return tree_find(tree_of(stream, STREAM_GROUPS), consumer_key(&key, group, consumer), NULL,
                     NULL);
}

static bool put_consumer(struct stream *stream,
                         const struct stream_group *group,
                         const struct stream_name *consumer,
                         int64_t seen_ms,
                         int64_t active_ms)
{
    struct row key;
    struct row value;
    write_u64(row_begin(&value), (uint64_t)seen_ms);
    if (active_ms < 0 && stream->machine->follows_version_3) {
        write_u8(&value.w, CONSUMER_UNUSED);
    } else if (active_ms >= 0 && active_ms != seen_ms) {
        write_u8(&value.w, CONSUMER_ACTIVE_AT);
        write_u64(&value.w, (uint64_t)active_ms);
    }
    stream->is_changed = true;
    return tree_put(tree_of(stream, STREAM_GROUPS), consumer_key(&key, group, consumer),
                    row_bytes(&value));
}

bool stream_consumer_put(struct stream *stream,
                         const struct stream_group *group,
                         const struct stream_name *consumer,
                         int64_t seen_ms)
{
    return put_consumer(stream, group, consumer, seen_ms, seen_ms);
}

void stream_consumer_create(struct stream *stream,
                            const struct stream_group *group,
                            const struct stream_name *consumer)
{
    (void)put_consumer(stream, group, consumer, stream_now_ms(stream), -1); /* Always new. */
    notify_event(stream->machine, "xgroup-createconsumer", stream->key);
}

void stream_consumer_see(struct stream *stream,
                         const struct stream_group *group,
                         const struct stream_name *consumer)
{
    struct row key;
    struct tree_entry entry;
    struct stream_name group_name;
    struct stream_consumer known;
    const int64_t now_ms = stream_now_ms(stream);
    const hlc_time version = value_watch_version(&stream->collection.row);
    /* If the running script wrote the stream, its version is provisional: a script that spans
     * shards commits at a later timestamp. */
    const bool is_written = stream->is_changed || version == stream->machine->entry_hlc;
    stream->watch_version = is_written ? 0 : version;
    if (!tree_find(tree_of(stream, STREAM_GROUPS), consumer_key(&key, group, consumer), NULL,
                   &entry)) {
        stream_consumer_create(stream, group, consumer);
    } else if (!consumer_decode(entry, &group_name, &known)) {
        (void)stream_corrupt(stream); /* stream_close reports it. */
    } else if (stream->is_changed || now_ms - known.seen_ms >= SEEN_PRECISION_MS) {
        (void)put_consumer(stream, group, consumer, now_ms, known.active_ms); /* Never new. */
    }
}

void stream_consumer_touch(struct stream *stream,
                           const struct stream_group *group,
                           const struct stream_name *consumer)
{
    if (stream_consumer_put(stream, group, consumer, stream_now_ms(stream))) {
        notify_event(stream->machine, "xgroup-createconsumer", stream->key);
    }
}

/* ---- pending entries ---- */

/* Builds a key of STREAM_OWNED if `owner` is given, else a key of STREAM_PENDING. */
static struct bytes pending_key(struct row *row,
                                const struct stream_group *group,
                                const struct stream_name *owner,
                                stream_id id)
{
    write_name(row_begin(row), &group->name);
    if (owner != NULL) {
        write_name(&row->w, owner);
    }
    stream_id_write(&row->w, id);
    return row_bytes(row);
}

static bool pending_decode(struct tree_entry entry,
                           struct stream_name *out_group,
                           struct stream_pending *out_pending)
{
    struct reader key = reader_of(entry.key);
    struct reader value = reader_of(entry.value);
    read_name(&key, out_group);
    out_pending->id = stream_id_read(&key);
    out_pending->delivered_ms = (int64_t)read_u64(&value);
    out_pending->deliveries = (int64_t)read_u64(&value);
    read_last_name(&value, &out_pending->owner);
    return reader_is_done(&key) && reader_is_done(&value) && out_pending->delivered_ms >= 0 &&
           out_pending->deliveries >= 0;
}

static struct bytes time_index_marker(struct row *row, const struct stream_group *group)
{
    write_name(row_begin(row), &group->name);
    write_u16(&row->w, TIME_INDEX_TAG);
    return row_bytes(row);
}

static struct bytes time_index_key(struct row *row,
                                   const struct stream_group *group,
                                   uint64_t order,
                                   stream_id id)
{
    (void)time_index_marker(row, group);
    write_u64(&row->w, __builtin_bswap64(order));
    stream_id_write(&row->w, id);
    return row_bytes(row);
}

static uint64_t time_order_of(const struct stream_pending *pending)
{
    return (uint64_t)pending->delivered_ms +
           (stream_pending_is_released(pending) ? 0 : RELEASE_ORDER_LIMIT);
}

static void time_index_put(struct stream *stream,
                           const struct stream_group *group,
                           const struct stream_pending *pending)
{
    struct row key;
    (void)tree_put(tree_of(stream, STREAM_OWNED),
                   time_index_key(&key, group, time_order_of(pending), pending->id),
                   bytes_of(NULL, 0));
}

struct pending_run stream_pending_in(struct stream *stream,
                                     const struct stream_group *group,
                                     const struct stream_name *owner,
                                     struct stream_interval interval)
{
    struct pending_run run = {.group = group,
                              .tree = owner != NULL ? STREAM_OWNED : STREAM_PENDING};
    work_add(stream->machine, WORK_ROW, 0);
    struct row first;
    struct row last;
    run.ranks =
        ranks_between(tree_of(stream, run.tree), pending_key(&first, group, owner, interval.first),
                      pending_key(&last, group, owner, interval.last));
    return run;
}

bool stream_pending_at(struct stream *stream,
                       const struct pending_run *run,
                       uint64_t index,
                       struct stream_pending *out_pending)
{
    work_add(stream->machine, WORK_LOOKUP, 0);
    struct tree_entry entry;
    if (index >= pending_run_count(run) ||
        !tree_at(tree_of(stream, run->tree), run->ranks.from + index, &entry)) {
        return false;
    }
    struct stream_name name;
    if (run->tree == STREAM_PENDING) {
        return pending_decode(entry, &name, out_pending) || stream_corrupt(stream);
    }
    /* Every key of a run ends with an id. */
    struct reader key = reader_of(entry.key);
    (void)read_bytes(&key, entry.key.size - STREAM_ID_SIZE);
    return stream_pending_find(stream, run->group, stream_id_read(&key), out_pending) ||
           stream_corrupt(stream);
}

bool stream_pending_find(struct stream *stream,
                         const struct stream_group *group,
                         stream_id id,
                         struct stream_pending *out_pending)
{
    struct row key;
    struct tree_entry entry;
    struct stream_name name;
    return tree_find(tree_of(stream, STREAM_PENDING), pending_key(&key, group, NULL, id), NULL,
                     &entry) &&
           (pending_decode(entry, &name, out_pending) || stream_corrupt(stream));
}

void stream_pending_put(struct stream *stream,
                        const struct stream_group *group,
                        const struct stream_pending *pending)
{
    work_add(stream->machine, WORK_ROW, 0);
    struct tree *owned = tree_of(stream, STREAM_OWNED);
    struct row key;
    struct stream_pending old;
    const bool has_old = stream_pending_find(stream, group, pending->id, &old);
    const bool keeps_owner =
        has_old && bytes_equal(stream_name_bytes(&old.owner), stream_name_bytes(&pending->owner));
    if (stream_has_time_index(stream, group)) {
        if (has_old) {
            stream_time_index_remove(stream, group, &old);
        }
        time_index_put(stream, group, pending);
    }
    if (has_old && !keeps_owner) {
        (void)tree_remove(owned, pending_key(&key, group, &old.owner, old.id));
    }
    if (!keeps_owner) {
        (void)tree_put(owned, pending_key(&key, group, &pending->owner, pending->id),
                       bytes_of(NULL, 0));
    }
    struct row value;
    write_u64(row_begin(&value), (uint64_t)pending->delivered_ms);
    write_u64(&value.w, (uint64_t)pending->deliveries);
    write_bytes(&value.w, stream_name_bytes(&pending->owner));
    (void)tree_put(tree_of(stream, STREAM_PENDING), pending_key(&key, group, NULL, pending->id),
                   row_bytes(&value));
    stream->is_changed = true;
}

bool stream_pending_remove(struct stream *stream, const struct stream_group *group, stream_id id)
{
    struct row key;
    struct stream_pending old;
    if (!stream_pending_find(stream, group, id, &old)) {
        return false;
    }
    if (stream_has_time_index(stream, group)) {
        stream_time_index_remove(stream, group, &old);
    }
    (void)tree_remove(tree_of(stream, STREAM_OWNED), pending_key(&key, group, &old.owner, id));
    (void)tree_remove(tree_of(stream, STREAM_PENDING), pending_key(&key, group, NULL, id));
    stream->is_changed = true;
    return true;
}

bool stream_consumer_remove(struct stream *stream,
                            const struct stream_group *group,
                            const struct stream_name *consumer,
                            uint64_t *out_count)
{
    const struct pending_run all = stream_pending_in(stream, group, NULL, STREAM_ALL_IDS);
    const struct pending_run own = stream_pending_in(stream, group, consumer, STREAM_ALL_IDS);
    struct row key;
    *out_count = pending_run_count(&own);
    /* The time index follows the rows of `own`, so removing from it keeps their ranks. */
    const bool is_indexed = stream_has_time_index(stream, group);
    if (*out_count == pending_run_count(&all)) {
        if (is_indexed) {
            remove_ranks(stream, STREAM_OWNED,
                         stream_pending_until(stream, group, INT64_MAX).ranks);
        }
        remove_ranks(stream, STREAM_PENDING, all.ranks);
    } else if (*out_count > STREAM_ITEMS_MAX) {
        return false;
    } else {
        struct stream_pending pending;
        for (uint64_t i = 0; stream_pending_at(stream, &own, i, &pending); i++) {
            if (is_indexed) {
                stream_time_index_remove(stream, group, &pending);
            }
            (void)tree_remove(tree_of(stream, STREAM_PENDING),
                              pending_key(&key, group, NULL, pending.id));
        }
    }
    remove_ranks(stream, STREAM_OWNED, own.ranks);
    if (tree_remove(tree_of(stream, STREAM_GROUPS), consumer_key(&key, group, consumer))) {
        stream->is_changed = true;
    }
    return true;
}

/* ---- the time index ---- */

bool stream_has_time_index(struct stream *stream, const struct stream_group *group)
{
    /* Without any time index, both trees have one row for each pending entry. */
    struct tree *owned = tree_of(stream, STREAM_OWNED);
    struct row key;
    return tree_count(owned) > tree_count(tree_of(stream, STREAM_PENDING)) &&
           tree_find(owned, time_index_marker(&key, group), NULL, NULL);
}

bool stream_time_index_fits(struct stream *stream,
                            const struct stream_group *group,
                            struct buf *reply)
{
    if (stream_has_time_index(stream, group)) {
        return true;
    }
    const struct pending_run all = stream_pending_in(stream, group, NULL, STREAM_ALL_IDS);
    const uint64_t count_max = TIME_INDEX_BUILD_MAX / (TIME_INDEX_ROW_SIZE + group->name.size);
    if (pending_run_count(&all) > count_max) {
        reply_error(reply, "TOOBIG",
                    "a group may have at most %llu pending entries at its first XNACK or CLAIM; "
                    "acknowledge some first",
                    (unsigned long long)count_max);
    }
    return pending_run_count(&all) <= count_max;
}

void stream_time_index_build(struct stream *stream, const struct stream_group *group)
{
    if (stream_has_time_index(stream, group)) {
        return;
    }
    struct row key;
    (void)tree_put(tree_of(stream, STREAM_OWNED), time_index_marker(&key, group),
                   bytes_of(NULL, 0));
    const struct pending_run all = stream_pending_in(stream, group, NULL, STREAM_ALL_IDS);
    struct stream_pending pending;
    for (uint64_t i = 0; stream_pending_at(stream, &all, i, &pending); i++) {
        work_add(stream->machine, WORK_WRITE, group->name.size);
        time_index_put(stream, group, &pending);
    }
    stream->is_changed = true;
}

void stream_time_index_remove(struct stream *stream,
                              const struct stream_group *group,
                              const struct stream_pending *pending)
{
    struct row key;
    (void)tree_remove(tree_of(stream, STREAM_OWNED),
                      time_index_key(&key, group, time_order_of(pending), pending->id));
    stream->is_changed = true;
}

struct pending_run stream_pending_until(struct stream *stream,
                                        const struct stream_group *group,
                                        int64_t until_ms)
{
    const uint64_t order = (uint64_t)(until_ms < 0 ? -1 : until_ms) + RELEASE_ORDER_LIMIT;
    struct row first;
    struct row last;
    work_add(stream->machine, WORK_ROW, 0);
    return (struct pending_run){
        .group = group,
        .tree = STREAM_OWNED,
        .ranks = ranks_between(tree_of(stream, STREAM_OWNED), time_index_key(&first, group, 0, 0),
                               time_index_key(&last, group, order, STREAM_ID_MAX))};
}

/* ---- restoring ---- */

bool stream_group_restore(struct stream *stream, enum stream_tree tree, struct tree_entry entry)
{
    struct stream_group group;
    if (tree == STREAM_PENDING) {
        struct stream_pending pending;
        if (!pending_decode(entry, &group.name, &pending)) {
            return false;
        }
        stream_pending_put(stream, &group, &pending);
        return true;
    }
    if (group_decode(entry, &group)) {
        stream_group_put(stream, &group);
        return true;
    }
    struct stream_consumer consumer;
    /* Replicas of release 0.3.0 refuse a value with two times. */
    if (!consumer_decode(entry, &group.name, &consumer) ||
        (entry.value.size > 2 * sizeof(int64_t) && !stream->machine->follows_version_4)) {
        return false;
    }
    (void)put_consumer(stream, &group, &consumer.name, consumer.seen_ms, consumer.active_ms);
    return true;
}
