/* The reads that a shard serves to the coordinator of a cross-shard transaction: the rows of keys
 * with the outer pages of their collections, the list of its keys, and whether keys have changed
 * since they were read. */
#include "base/err.h"
#include "core/cluster/slot.h"
#include "core/hlc/hlc.h"
#include "db/collection/page.h"
#include "db/collection/rows.h"
#include "db/cross_shard/participant.h"
#include "db/eviction/accesses.h"
#include "db/machine/contention.h"
#include "db/types/string/chunks.h"

/* Size limit for the first and last pages of a collection, which are sent with its key unasked. */
#define EDGE_BYTES_MAX ((size_t)12 * 1024)
/* Size limit of one answer to LIST_KEYS. */
#define LISTING_BYTES_MAX ((size_t)4 * 1024 * 1024)

/* ---- answers ---- */

size_t answer_begin(struct buf *reply, enum shard_answer answer)
{
    buf_append_uint(reply, REPLY_BULK, 1);
    const size_t start = sized_begin(reply);
    buf_append_uint(reply, answer, 1);
    return start;
}

static bool is_too_big(const struct buf *reply, size_t start)
{
    return buf_size(reply) - start > CROSS_SHARD_MESSAGE_MAX;
}

void answer_end(struct buf *reply, size_t start)
{
    if (is_too_big(reply, start)) {
        buf_chop_to(reply, start);
        buf_append_uint(reply, ANSWER_TOO_BIG, 1);
    }
    sized_end(reply, start);
}

int answer_with(struct buf *reply, enum shard_answer answer, uint64_t number, size_t width)
{
    const size_t start = answer_begin(reply, answer);
    if (width > 0) {
        buf_append_uint(reply, number, width);
    }
    answer_end(reply, start);
    return Q_OK;
}

int answer_queued(struct buf *reply, uint32_t ahead, bool is_shard_locked)
{
    const size_t start = answer_begin(reply, ANSWER_WAIT);
    buf_append_uint(reply, ahead, 4);
    buf_append_uint(reply, is_shard_locked, 1);
    answer_end(reply, start);
    return Q_OK;
}

int answer_moved(const struct machine *machine, struct buf *reply)
{
    const size_t start = answer_begin(reply, ANSWER_MOVED);
    buf_append_uint(reply, migration_job(&machine->ownership), 8);
    buf_append_uint(reply, machine->ownership.passed, 2);
    answer_end(reply, start);
    return Q_OK;
}

bool shard_has_keys(const struct machine *machine, struct bytes keys)
{
    bool has_all = true;
    for (struct reader r = reader_of(keys);
         machine->ownership.tables != NULL && has_all && reader_left(&r) > 0;) {
        has_all = slot_ownership_may_change(machine, read_sized(&r));
    }
    return has_all;
}

/* ---- pages ---- */

/* Appends the pages from below `root` down to its first or last leaf, until `out` would exceed the
 * size `end`. */
static int append_edge(const struct collection *collection,
                       const struct page *root,
                       bool is_last,
                       size_t end,
                       struct buf *out)
{
    struct machine *machine = collection->machine;
    struct page *owned = NULL;
    int err = Q_OK;
    for (const struct page *page = root; page != NULL && page->level > 0; page = owned) {
        const uint64_t number = page_child_number(page, is_last ? page->count - 1 : 0);
        page_free(owned);
        uint8_t room[STORAGE_KEY_PAGE_SIZE];
        struct value row;
        err =
            row_read(machine, storage_key_page(room, machine->group, collection->id, number), &row);
        owned = err == Q_OK ? page_read(row.contents) : NULL;
        if (owned == NULL) {
            err = err == Q_OK ? Q_ECORRUPT : err;
        } else if (buf_size(out) + row.contents.size <= end) {
            buf_append_uint(out, number, 8);
            buf_append_sized(out, row.contents);
        } else {
            page_free(owned);
            owned = NULL;
        }
        value_release(machine, &row);
    }
    page_free(owned);
    return err;
}

/* Appends the pages along the left and right edges of each tree: queues, streams and sorted sets
 * are mostly used at their ends. */
static int append_edges(struct machine *machine, const struct value *value, struct buf *out)
{
    struct collection collection;
    collection_open_contents(&collection, machine, value->contents);
    const size_t end = buf_size(out) + EDGE_BYTES_MAX;
    int err = collection.err;
    for (size_t i = 0; i < (size_t)2 * COLLECTION_TREES_MAX && err == Q_OK; i++) {
        err = append_edge(&collection, collection.trees[i / 2].root, i % 2 == 1, end, out);
    }
    (void)collection_close(&collection); /* collection.err was read above. */
    return err;
}

/* ---- keys ---- */

static int append_row(struct machine *machine,
                      const struct value *value,
                      enum row_detail detail,
                      struct buf *out)
{
    const bool is_string = type_of(value->type) == &type_string;
    struct value_header header = {value->type, value->hlc, value->expires_ms, value->field_times};
    if (detail == ROWS_WITH_STRINGS && value->type == VALUE_STRING_TREE &&
        is_large_bitmap(chunks_stored_size(value->contents))) {
        detail = ROWS_WHOLE; /* The coordinator fetches its pages if the reply can hold it. */
    }
    if (detail != ROWS_WHOLE) {
        header.type = is_string ? VALUE_STRING : type_of(value->type)->tree_tag;
    }
    value_header_append(out, &header);
    if (detail == ROWS_WHOLE || (detail == ROWS_WITH_STRINGS && value->type == VALUE_STRING)) {
        buf_append(out, value->contents);
    } else if (!is_string) {
        buf_append_uint(out, 0, 1); /* The id of a collection without pages. */
    } else if (detail == ROWS_WITH_STRINGS) {
        struct chunks chunks = {0};
        collection_open_contents(&chunks.collection, machine, value->contents);
        chunks_read(&chunks, 0, chunks_size(&chunks.collection), out);
        return chunks_close(&chunks);
    }
    return Q_OK;
}

/* Appends the key's row and its edge pages, each with a size u32. */
static int append_key(struct machine *machine,
                      struct bytes key,
                      enum row_detail detail,
                      struct buf *out)
{
    struct value value;
    int err = value_read_stored(machine, key, &value);
    if (err != Q_OK) {
        return err;
    }
    if (machine->accesses != NULL) {
        accesses_note_read(machine, &value);
    }
    size_t start = sized_begin(out);
    if (value.exists) {
        err = append_row(machine, &value, detail, out);
        /* Called for the side effect: a leader's read is repeated later if its clock has passed the
         * expiry time of a key or field, and shard time has not. */
        (void)expiry_is_over(machine, value.expires_ms);
        (void)expiry_is_over(machine, value.field_times.due_ms);
    }
    sized_end(out, start);
    start = sized_begin(out);
    if (err == Q_OK && detail == ROWS_WHOLE && value_is_tree(value.type) &&
        collection_id(value.contents) != 0) {
        err = append_edges(machine, &value, out);
    }
    sized_end(out, start);
    value_release(machine, &value);
    return err;
}

static int append_id(struct machine *machine, struct bytes key, struct bytes id, struct buf *out)
{
    struct value row = {0};
    int err = Q_OK;
    if (id.size > 0) {
        const struct id_key id_key = id_key_of(slot_of_key(key), id);
        err = id_store_find(machine, &id_key, &row);
    }
    buf_append_sized(out, row.contents);
    value_release(machine, &row);
    return err;
}

/* Returns the shard time to report. The counter of the last timestamp is kept, to tell apart
 * entries of the same millisecond. */
static hlc_time time_of(const struct machine *machine)
{
    const hlc_time stamp = machine->meta.shard_time;
    const hlc_time time =
        hlc_from_ms(machine_ms(machine)) + (stamp - hlc_from_ms(hlc_to_ms(stamp)));
    return hlc_from_ms(machine->read_now_ms) > time ? hlc_from_ms(machine->read_now_ms) : time;
}

int answer_rows(struct machine *machine,
                const struct request *request,
                hlc_time stamp,
                struct buf *reply)
{
    const struct id_key id = id_key_of(0, request->request_id);
    const struct layout *layout = &machine->meta.layout;
    const enum row_detail detail = row_detail_of(request);
    const size_t start = answer_begin(reply, ANSWER_OK);
    shard_state_write(reply, &(struct shard_state){.stamp = stamp,
                                                   .time = time_of(machine),
                                                   .applied_index = machine->meta.applied_index,
                                                   .reshard = migration_job(&machine->ownership),
                                                   .expiry_held_ms = layout->expiry_held_ms,
                                                   .key_count = layout->counted_to == KEY_PLACE_END
                                                                    ? layout->key_count
                                                                    : KEY_COUNT_UNKNOWN,
                                                   .eviction_policy = layout->eviction_policy,
                                                   .admits_id = ids_window_has(machine, &id)});
    const size_t first_row = buf_size(reply);
    int err = Q_OK;
    for (struct reader r = reader_of(request->args[request->arg_count - 1]);
         detail != ROWS_NONE && err == Q_OK && reader_left(&r) > 0;) {
        const struct bytes key = read_sized(&r);
        const size_t row = buf_size(reply);
        err = append_key(machine, key, detail, reply);
        err = err == Q_OK ? append_id(machine, key, request->request_id, reply) : err;
        if (is_too_big(reply, start)) {
            buf_chop_to(reply, row > first_row ? row : buf_size(reply));
            break;
        }
        if (layout->memory_limit != 0 &&
            buf_size(reply) - start > layout->memory_limit / METER_BATCH_PART) {
            break; /* The coordinator asks for the rest. */
        }
    }
    answer_end(reply, start);
    return err;
}

int cross_shard_read_keys(struct machine *machine, const struct request *request, struct buf *reply)
{
    const struct bytes keys = request->args[0];
    if (!key_list_is_sound(keys)) {
        return answer_with(reply, ANSWER_MALFORMED, 0, 0);
    }
    if (!shard_has_keys(machine, keys)) {
        return answer_moved(machine, reply);
    }
    for (struct reader r = reader_of(keys); machine->has_locks && reader_left(&r) > 0;) {
        const struct bytes key = read_sized(&r);
        if (lock_holder_of(machine, key) != NULL) {
            machine_note_conflict(machine, key);
            return answer_queued(reply, 0, locks_hold_shard(machine));
        }
    }
    return answer_rows(machine, request, 0, reply);
}

/* a = the first position in scan order (key_place), b = how many keys. Only for a transaction that
 * has locked the whole shard. */
int cross_shard_list_keys(struct machine *machine, const struct request *request, struct buf *reply)
{
    if ((uint64_t)request->a >= KEY_PLACE_END) {
        return answer_with(reply, ANSWER_MALFORMED, 0, 0);
    }
    struct buf keys = {0};
    uint64_t place = (uint64_t)request->a;
    int64_t count = 0;
    int err = Q_OK;
    do {
        struct key_walk walk;
        key_walk_begin(&walk, machine, place);
        for (; key_walk_next(&walk); count++) {
            struct reader row = reader_of(machine->engine->ops->iterator_value(walk.iterator));
            struct value_header header;
            value_header_read(&row, &header);
            buf_append_sized(&keys, walk.key);
            const size_t start = sized_begin(&keys);
            value_header_append(&keys, &header);
            sized_end(&keys, start);
        }
        place = walk.place;
        err = key_walk_end(&walk);
    } while (err == Q_OK && place < KEY_PLACE_END && count < request->b &&
             buf_size(&keys) < LISTING_BYTES_MAX);
    const size_t start = answer_begin(reply, ANSWER_OK);
    buf_append_uint(reply, place, 8);
    buf_append(reply, buf_bytes(&keys));
    answer_end(reply, start);
    buf_deinit(&keys);
    return err;
}

/* Checks that keys are unchanged since they were read. Arguments: the attempt and the reshard that
 * the shard knew of; and a list of keys, each preceded by the log index u64 at which it was read. a
 * = the earliest time at which one of the keys expires; b = 1 if all were absent, so that FLUSHDB
 * has not changed them. */
int cross_shard_validate(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct reader head = reader_of(request->args[0]);
    const struct attempt_id id = attempt_id_read(&head);
    bool holds = read_u64(&head) == migration_job(&machine->ownership) &&
                 !expiry_is_over(machine, (uint64_t)request->a);
    bool has_advanced = false;
    struct reader r = reader_of(request->args[1]);
    while (holds && !r.failed && reader_left(&r) > 0) {
        has_advanced |= read_u64(&r) != machine->meta.applied_index;
        const struct bytes key = read_sized(&r);
        const struct lock_owner *holder = lock_holder_of(machine, key);
        holds = holder != NULL
                    ? attempt_id_equal(holder->head.id, id)
                    : machine->ownership.tables == NULL ||
                          slot_ownership_may_change(machine, key) || locks_hold_key(machine, key);
    }
    const struct key_history *history = machine->history;
    if (holds && !r.failed && has_advanced) {
        holds = history != NULL && !history->may_have_changed(history->context, machine->group,
                                                              request->args[1], request->b == 0);
    }
    const enum shard_answer answer = holds ? ANSWER_OK : ANSWER_CHANGED;
    return answer_with(reply, r.failed || !reader_is_done(&head) ? ANSWER_MALFORMED : answer, 0, 0);
}
