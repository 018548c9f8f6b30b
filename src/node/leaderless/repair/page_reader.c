/* Builds the pages of a scan of a leaderless shard (page_reader.h).
 *
 * A page holds new writes, taken from the in-memory stream of each origin (writing replica), and
 * stored versions, read in a paced slice. A "place" is a position in key order; 0 is both the start
 * and the end of a scan.
 */
#include "node/leaderless/repair/page_reader.h"

#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/machine/keys.h"
#include "db/machine/versions.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/leaderless/storage/expired_values.h"
#include "node/router/request/requests.h"

/* Maximum bytes of stored versions that one page may skip because the receiver has them. */
#define SKIPPED_SIZE_MAX (8 * PAGE_SIZE)
/* Limits on the new writes in one page. A receiver that requests one page at a time needs room for
 * the writes of a whole round trip. */
#define WRITES_SIZE_MAX  (4 * PAGE_SIZE)
#define WRITES_COUNT_MAX 6144
#define STRETCH_SIZE     ((size_t)32 * 1024)
/* Key limit for a page that is read before the pacer allows it, because its wait has run out. */
#define EARLY_KEYS_MAX 32
/* If the placement does not follow key order, up to this many pages' worth are read to fill one. */
#define FILTERED_PAGES_MAX 4
#define IDLE_MS            10000

static struct page_reader *reader_at(struct list *link)
{
    return LIST_ITEM(link, struct page_reader, link);
}

static bool is_idle(const struct page_reader *reader)
{
    return reader->replica->ctx->now_ms > reader->heard_at_ms + IDLE_MS;
}

static const struct placement *placement_of(const struct state_page *page)
{
    return page->keyspace != KEYSPACE_NONE
               ? view_placement(&page->shards->ctx->view, page->keyspace)
               : NULL;
}

/* Whether the placements allow a key of this replica to belong to the page's shard. */
static bool may_share_keys(const struct page_reader *reader, const struct placement *after)
{
    const struct view *view = &reader->replica->ctx->view;
    const struct cluster_shard *source = cluster_map_shard(view->map, reader->replica->group);
    const struct cluster_shard *target = cluster_map_shard(view->map, reader->page.group);
    const struct placement *before = source != NULL ? view_placement(view, source->keyspace) : NULL;
    if (before == NULL || before->kind != after->kind || target == NULL ||
        target->index >= after->shard_count) {
        return true;
    }
    bool *takes = heap_alloc(after->shard_count * sizeof *takes);
    placement_takers(before, after, source->index, 0, SLOT_COUNT, takes);
    const bool may_share = takes[target->index];
    heap_free(takes);
    return may_share;
}

/* Moves *place forward to the next range that may have keys for the page's shard, and returns the
 * end of that range. Only placement by slots follows the order of the keys. */
static uint64_t seek_range(const struct page_reader *reader, uint64_t *place)
{
    const struct state_page *page = &reader->page;
    const struct placement *placement = placement_of(page);
    if (placement != NULL && *place == 0 && !may_share_keys(reader, placement)) {
        *place = KEY_PLACE_END;
    }
    if (placement == NULL || placement->kind != CLUSTER_PLACEMENT_SLOTS) {
        return KEY_PLACE_END;
    }
    while (*place < KEY_PLACE_END) {
        const struct placement_range range = placement_range(
            placement, placement_place_of(placement, *place >> KEY_PLACE_HASH_BITS));
        const uint64_t end = (range.last + 1) << KEY_PLACE_HASH_BITS;
        if (range.group == page->group) {
            return end;
        }
        *place = end;
    }
    return KEY_PLACE_END;
}

static void plan_stored(struct page_reader *reader, size_t keys_max)
{
    const struct placement *placement = placement_of(&reader->page);
    const bool is_filtered = placement != NULL && placement->kind != CLUSTER_PLACEMENT_SLOTS;
    const size_t test_keys_max = reader->replica->shards->page_keys_max;
    struct stored_slice *stored = &reader->stored;
    stored->known = reader->known;
    stored->place = reader->position.place;
    stored->end = seek_range(reader, &stored->place);
    if (stored->place >= KEY_PLACE_END) {
        reader->position.place = 0;
        return;
    }
    stored->size_max =
        PAGE_SIZE * (is_filtered ? min_u64(placement->shard_count, FILTERED_PAGES_MAX) : 1);
    stored->keys_max = test_keys_max > 0 ? min_u64(keys_max, test_keys_max) : keys_max;
    /* While a reshard has paused writes (sealed), clients wait for the page, so it is not
     * shortened. */
    if (bulk_scan_is_early(reader->scan) && reader->replica->life.sealed == 0) {
        stored->keys_max = min_u64(stored->keys_max, EARLY_KEYS_MAX);
        stored->size_max = STRETCH_SIZE;
    }
}

static bool begin_page(void *owner)
{
    struct page_reader *reader = owner;
    if (!leaderless_shards_may_run(reader->replica->shards) || !reader->ops->begin(reader)) {
        return false;
    }
    if (reader->stored.keys_max == 0) {
        reader->ops->end(reader);
        return false;
    }
    return true;
}

static bool visit_stored(void *context, const struct leaderless_record *record)
{
    struct stored_slice *stored = context;
    if (leaderless_record_is_covered(record, &stored->known)) {
        stored->skipped_size += record->value.size;
    } else {
        (void)state_page_add(&stored->page, record); /* The size limit is checked below. */
    }
    return buf_size(&stored->page.records) < stored->size_max &&
           stored->page.count < stored->count_max && stored->skipped_size < SKIPPED_SIZE_MAX &&
           (stored->end == KEY_PLACE_END || key_place(record->key) < stored->end);
}

static int read_stored(void *owner, struct engine *view)
{
    struct page_reader *reader = owner;
    struct stored_slice *stored = &reader->stored;
    const int err =
        stored_walk(view, stored->group, &stored->place, stored->keys_max, visit_stored, stored);
    bulk_scan_set_output(reader->scan, buf_size(&stored->page.records));
    return err;
}

/* The keys are filtered here, because a worker thread must not use the cluster map. */
static void end_page(void *owner, int err)
{
    struct page_reader *reader = owner;
    struct state_page *page = &reader->page;
    if (err != Q_OK ||
        (page->keyspace != KEYSPACE_NONE && page->keyspace != reader->replica->successor)) {
        page_reader_free(reader);
        return;
    }
    state_page_take(page, &reader->stored.page);
    reader->position.place = reader->stored.place;
    reader->ops->end(reader);
}

void page_set_keys_max(struct leaderless_shards *shards, size_t count)
{
    shards->page_keys_max = count;
}

bool page_streams_reach(const struct leaderless *core, const struct vector *upto)
{
    /* A higher floor covers origins that have left the shard, and those have no streams. */
    bool reach = upto->floor >= core->applied.floor;
    for (size_t i = 0; i < core->applied.count && reach; i++) {
        reach = vector_time(upto, core->applied.entries[i].origin) >= core->origins[i].stream.start;
    }
    return reach;
}

/* Adds one range of writes from the stream of the origin at `index` in the version vector, and
 * advances *time past it. Returns false at the end of the stream. */
static bool add_stretch(struct leaderless_replica *replica,
                        size_t index,
                        struct state_page *page,
                        uint64_t below_place,
                        hlc_time *time)
{
    const struct leaderless *core = &replica->core;
    struct origin_range origin_range;
    if (leaderless_relay(core, core->applied.entries[index].origin, *time, STRETCH_SIZE,
                         &origin_range) != ORIGIN_LOOKUP_RANGE) {
        return false;
    }
    for (size_t i = 0; i < origin_range.count; i++) {
        const struct bytes write =
            origin_stream_at(&core->origins[index].stream, origin_range.first + i)->payload;
        if (key_place(leaderless_record_key(write)) < below_place &&
            !expired_values_is_obsolete(replica, write)) {
            state_page_add_operation(page, write);
        }
    }
    *time = origin_range.until;
    return true;
}

/* Adds the new writes to the keys before the position. False if the page fills up first. The
 * origins take turns, so that none falls out of its stream while another is served. */
static bool add_writes(struct leaderless_replica *replica,
                       struct state_page *page,
                       struct scan_position *position)
{
    struct vector upto = replica->core.applied;
    vector_lower(&upto, &position->upto);
    size_t idle_count = 0;
    for (size_t i = 0; idle_count < upto.count && page->count < WRITES_COUNT_MAX &&
                       buf_size(&page->records) < WRITES_SIZE_MAX;
         i = (i + 1) % upto.count) {
        const bool has_added = add_stretch(replica, i, page, position->place, &upto.entries[i].hlc);
        idle_count = has_added ? 0 : idle_count + 1;
    }
    position->upto = upto;
    return idle_count == upto.count;
}

struct page_reader *page_reader_find(const struct leaderless_replica *replica,
                                     node_id to,
                                     group_id group)
{
    for (struct list *at = replica->senders.next; at != &replica->senders; at = at->next) {
        if (reader_at(at)->to == to && reader_at(at)->page.group == group) {
            return reader_at(at);
        }
    }
    return NULL;
}

struct page_reader *page_reader_new(struct leaderless_replica *replica,
                                    node_id to,
                                    group_id group,
                                    const struct page_reader_ops *ops)
{
    static const struct bulk_scan_ops scan_ops = {begin_page, read_stored, end_page};
    for (struct list *at = replica->senders.next; at != &replica->senders;) {
        struct page_reader *old = reader_at(at);
        at = at->next;
        if (is_idle(old) || (old->to == to && old->page.group == group)) {
            page_reader_free(old);
        }
    }
    struct page_reader *reader = heap_alloc(ops->size);
    reader->replica = replica;
    reader->ops = ops;
    reader->scan = bulk_scan_new(replica->ctx, ops->job, &scan_ops, reader);
    reader->to = to;
    reader->heard_at_ms = replica->ctx->now_ms;
    reader->page = (struct state_page){.shards = replica->shards, .group = group};
    list_append(&replica->senders, &reader->link);
    return reader;
}

void page_reader_free(struct page_reader *reader)
{
    bulk_scan_free(reader->scan);
    list_remove(&reader->link);
    buf_deinit(&reader->page.records);
    buf_deinit(&reader->stored.page.records);
    heap_free(reader);
}

void page_reader_begin(struct page_reader *reader, size_t keys_max)
{
    const struct leaderless *core = &reader->replica->core;
    struct scan_position *position = &reader->position;
    Q_CHECK(keys_max > 0 || position->place != 0); /* A page that ends at 0 is the last. */
    reader->message.map_version = reader->replica->ctx->view.map->version;
    reader->stored = (struct stored_slice){.group = reader->replica->group,
                                           .count_max = SIZE_MAX,
                                           .page.stable = reader->replica->shards->stable.time};
    (void)vector_merge(&position->upto,
                       &reader->known); /* If the vector is full it covers less, which is safe. */
    if (position->place == 0) {
        position->upto = core->applied;
    } else if (!page_streams_reach(core, &position->upto)) {
        /* This replica may lack writes that the sender of the earlier pages had. */
        vector_lower(&position->upto, &core->applied);
    } else if (!add_writes(reader->replica, &reader->page, position)) {
        return;
    }
    plan_stored(reader, keys_max);
}

void page_reader_note_clients(const struct page_reader *reader, bool has_writes)
{
    const struct leaderless_shards *shards = reader->replica->shards;
    if (has_writes) {
        pacer_note_clients(shards->ctx->pacer);
    }
    pacer_note_served(shards->ctx->pacer, requests_load(shards->router).served_total);
}

bool page_reader_is_past_keys(const struct page_reader *reader)
{
    uint64_t place = reader->position.place;
    (void)seek_range(reader, &place); /* Only the range's start is needed. */
    return place >= KEY_PLACE_END;
}

void page_reader_send(struct page_reader *reader)
{
    reader->message.next = reader->position.place;
    state_page_send(&reader->page, reader->replica->shards, reader->to, reader->page.group,
                    &reader->message);
    buf_deinit(&reader->page.records);
}

bool page_readers_need_write(const struct leaderless_replica *replica, struct dot write)
{
    for (struct list *at = replica->senders.next; at != &replica->senders; at = at->next) {
        const struct vector *upto = &reader_at(at)->position.upto;
        if (!is_idle(reader_at(at)) && !vector_covers(upto, write) &&
            page_streams_reach(&replica->core, upto)) {
            return true;
        }
    }
    return false;
}

void page_readers_stop(struct leaderless_replica *replica)
{
    for (struct list *at = replica->senders.next; at != &replica->senders;) {
        struct page_reader *reader = reader_at(at);
        at = at->next;
        page_reader_free(reader);
    }
}
