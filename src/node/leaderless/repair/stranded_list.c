/* Maintains the lists of possibly stranded writes (stranded.h): writes that reached a replica
 * outside the stream of their origin, the replica that accepted them. There is one list per replica
 * and origin. */
#include "node/leaderless/repair/stranded_list.h"

#include "base/check.h"
#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "core/cluster/epoch.h"
#include "core/leaderless/lifecycle/move_step.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/storage/replica_log.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/links/peers.h"

#define ITEM_HEAD_SIZE 24
/* If stranded writes are only presumed, the scan for them waits this long, so that a mere restart
 * of a peer does not cause one. */
#define PRESUMED_STALL_MS 5000

/* ---- items ---- */

struct reader stranded_list_read(const struct stranded_list *list, uint64_t offset)
{
    struct reader r = reader_of(buf_bytes(&list->items));
    (void)read_bytes(&r, max_u64(offset, list->offset) - list->offset); /* Skips earlier items. */
    Q_CHECK(!r.failed);
    return r;
}

struct stranded_item stranded_item_read(struct reader *r)
{
    struct stranded_item item;
    item.time = read_u64(r);
    item.index = read_u64(r);
    item.source = read_u32(r);
    item.key = read_sized(r);
    Q_CHECK(!r->failed);
    return item;
}

static void append_item(struct stranded_list *list, const struct stranded_item *item)
{
    buf_append_uint(&list->items, item->time, 8);
    buf_append_uint(&list->items, item->index, 8);
    buf_append_uint(&list->items, item->source, 4);
    buf_append_sized(&list->items, item->key);
    list->replica->shards->stranded.lists_size += ITEM_HEAD_SIZE + item->key.size;
}

/* Drops the items before `offset`, and then the leading items that the version vector covers. */
static void trim_items(struct stranded_list *list, uint64_t offset)
{
    struct reader r = stranded_list_read(list, offset);
    size_t kept = reader_left(&r);
    while (kept > 0 && stranded_item_read(&r).time <= list->covered) {
        kept = reader_left(&r);
    }
    const size_t dropped = buf_size(&list->items) - kept;
    buf_trim(&list->items, dropped);
    list->offset += dropped;
    list->replica->shards->stranded.lists_size -= dropped;
    if (kept == 0) {
        buf_deinit(&list->items);
    }
}

/* Returns the newest write of each origin in a record. */
static struct vector writes_in(const struct leaderless_record *record)
{
    struct crdt crdt = crdt_store_decode(record);
    /* A full vector has this origin already. */
    (void)vector_raise(&crdt.seen, record->version.dot);
    return crdt.seen;
}

hlc_time stranded_time_in(const struct leaderless_record *record, origin_id origin)
{
    const struct vector writes = writes_in(record);
    const size_t at = vector_place(&writes, origin);
    return at < writes.count ? writes.entries[at].hlc : 0;
}

/* ---- peers ---- */

struct stranded_peer *stranded_list_peer(struct stranded_list *list, node_id node)
{
    for (size_t i = 0; i < list->peer_count; i++) {
        if (list->peers[i].node == node) {
            return &list->peers[i];
        }
    }
    return NULL;
}

hlc_time stranded_peer_covered(const struct stranded_list *list, const struct stranded_peer *peer)
{
    return max_u64(list->covered, peer->covered);
}

bool stranded_peer_is_done(const struct stranded_list *list, const struct stranded_peer *peer)
{
    const hlc_time covered = stranded_peer_covered(list, peer);
    const struct reader rest = stranded_list_read(list, peer->offset);
    return covered >= max_u64(list->newest, list->unlisted) ||
           (peer->pending_count == 0 && reader_left(&rest) == 0 &&
            (peer->has_scanned || covered >= list->unlisted));
}

/* A list is delivered to all replicas but this one and the origin. */
static void set_peers(struct stranded_list *list, const struct holders *holders)
{
    for (size_t i = list->peer_count; i > 0; i--) {
        struct stranded_peer *peer = &list->peers[i - 1];
        if (holders_place(holders, peer->node) == holders->count) {
            buf_deinit(&peer->keys);
            buf_deinit(&peer->pending);
            *peer = list->peers[--list->peer_count];
        }
    }
    for (size_t i = 0; i < holders->count; i++) {
        const struct holder *holder = &holders->members[i];
        if (holder->node != list->replica->ctx->self && holder->origin != list->origin &&
            stranded_list_peer(list, holder->node) == NULL) {
            list->peers[list->peer_count++] = (struct stranded_peer){.node = holder->node};
        }
    }
}

void stranded_reported(struct leaderless_replica *replica,
                       node_id from,
                       const struct vector *applied)
{
    for (struct list *link = replica->stranded.next; link != &replica->stranded;
         link = link->next) {
        struct stranded_list *list = LIST_ITEM(link, struct stranded_list, link);
        struct stranded_peer *peer = stranded_list_peer(list, from);
        if (peer != NULL) {
            peer->covered = vector_time(applied, list->origin);
        }
    }
}

/* ---- lists ---- */

static struct stranded_list *find_or_add_list(struct leaderless_replica *replica, origin_id origin)
{
    for (struct list *link = replica->stranded.next; link != &replica->stranded;
         link = link->next) {
        struct stranded_list *list = LIST_ITEM(link, struct stranded_list, link);
        if (list->origin == origin) {
            return list;
        }
    }
    struct stranded_list *list = heap_alloc(sizeof *list);
    list->replica = replica;
    list->origin = origin;
    list_append(&replica->stranded, &list->link);
    replica->shards->stranded.list_count++;
    return list;
}

static void free_list(struct stranded_list *list)
{
    set_peers(list, &(struct holders){0});
    trim_items(list, list->offset + buf_size(&list->items));
    list->replica->shards->stranded.list_count--;
    list_remove(&list->link);
    heap_free(list);
}

void stranded_stop(struct leaderless_replica *replica)
{
    while (!list_is_empty(&replica->stranded)) {
        free_list(LIST_ITEM(replica->stranded.next, struct stranded_list, link));
    }
}

/* Notes a write that is not in the list. The scans start over once no such write has arrived for a
 * while. */
static void note_unlisted(struct stranded_list *list, hlc_time time)
{
    list->unlisted = max_u64(list->unlisted, time);
    list->since_ms = 0;
    for (size_t i = 0; i < list->peer_count; i++) {
        list->peers[i].has_scanned = false;
        list->peers[i].scan_place = 0;
    }
}

void stranded_note(struct leaderless_replica *replica, raft_index index)
{
    const struct leaderless_entry *entry = leaderless_entry_at(replica, index);
    const struct leaderless_record record = leaderless_record_of(payload_bytes(entry->payload));
    Q_CHECK(entry->kind == LEADERLESS_ENTRY_REPAIR);
    /* Pages of a state transfer would fill the lists, and the version vector covers nearly all
     * their writes at the end of the transfer. */
    const bool is_page = entry->answer_to.node == NODE_NONE &&
                         (!leaderless_has_state(replica) || replica->transfer != NULL);
    /* Only the sender of a CONFIRM is certain to have the write. */
    const node_id source = entry->answer_to.number == 0 ? entry->answer_to.node : NODE_NONE;
    const struct vector writes = writes_in(&record);
    for (size_t i = 0; i < writes.count; i++) {
        const struct dot write = writes.entries[i];
        if (vector_covers(&replica->core.applied, write)) {
            continue;
        }
        struct stranded_list *list = find_or_add_list(replica, write.origin);
        list->newest = max_u64(list->newest, write.hlc);
        if (is_page || replica->shards->stranded.lists_size >= STRANDED_LISTS_SIZE_MAX) {
            note_unlisted(list, write.hlc);
        } else {
            append_item(list, &(struct stranded_item){write.hlc, index, source, record.key});
        }
    }
}

void stranded_presume(struct leaderless_replica *replica)
{
    const struct holders holders = leaderless_holders(replica->shards, replica->group);
    for (size_t i = 0; i < holders.count; i++) {
        if (holders.members[i].node != replica->ctx->self) {
            note_unlisted(find_or_add_list(replica, holders.members[i].origin), UINT64_MAX);
        }
    }
}

/* Whether all new replicas of the shard, and a majority of its target, have the list's writes from
 * before the move. Later ones were written back to both sets of replicas. */
static bool has_reached_target(struct stranded_list *list, const struct cluster_shard *shard)
{
    const hlc_time newest = max_u64(list->newest, list->unlisted);
    list->move_time =
        list->move_version == shard->changed ? min_u64(list->move_time, newest) : newest;
    list->move_version = shard->changed;
    if (vector_time(&list->replica->core.applied, list->origin) >= list->move_time) {
        return true; /* The move's goal covers them. */
    }
    size_t count = 0;
    for (size_t i = 0; i < shard->target.count; i++) {
        const node_id id = shard->target.nodes[i];
        const struct stranded_peer *peer = stranded_list_peer(list, id);
        const bool has_them = id == list->replica->ctx->self || id == list->origin ||
                              (peer != NULL && (peer->covered >= list->move_time ||
                                                stranded_peer_is_done(list, peer)));
        if (!has_them && !cluster_members_have(&shard->replicas, id)) {
            return false;
        }
        count +=
            has_them || cluster_node_is_lost(cluster_map_node(list->replica->ctx->view.map, id));
    }
    return 2 * count > shard->target.count;
}

bool stranded_hold_up_move(const struct leaderless_replica *replica)
{
    if (list_is_empty(&replica->stranded) || replica->life.sealed != 0) {
        return false; /* A sealed replica sends none. */
    }
    const struct cluster_shard *shard = cluster_map_shard(replica->ctx->view.map, replica->group);
    if (shard == NULL || !cluster_shard_is_moving(shard) || move_step_is_drain(shard) ||
        !cluster_members_have(&shard->replicas, replica->ctx->self)) {
        return false;
    }
    bool holds_up = false;
    for (struct list *link = replica->stranded.next; link != &replica->stranded;
         link = link->next) {
        holds_up |= !has_reached_target(LIST_ITEM(link, struct stranded_list, link), shard);
    }
    return holds_up;
}

static bool is_in_log(const struct stranded_list *list, hlc_time covered)
{
    struct reader r = stranded_list_read(list, 0);
    while (reader_left(&r) > 0 && list->unlisted <= covered) {
        const struct stranded_item item = stranded_item_read(&r);
        if (item.time > covered) {
            return item.index > replica_log_releasable(list->replica);
        }
    }
    return list->unlisted <= covered;
}

bool stranded_are_in_log(const struct leaderless_replica *replica)
{
    for (struct list *link = replica->stranded.next; link != &replica->stranded;
         link = link->next) {
        const struct stranded_list *list = LIST_ITEM(link, struct stranded_list, link);
        if (!is_in_log(list, vector_time(&replica->core.applied, list->origin))) {
            return false;
        }
    }
    return true;
}

static void follow_vector(struct stranded_list *list)
{
    const struct leaderless_shards *shards = list->replica->shards;
    const uint64_t now_ms = shards->ctx->now_ms;
    const hlc_time covered = vector_time(&list->replica->core.applied, list->origin);
    if (list->unlisted == UINT64_MAX && leaderless_clock_is_set(shards)) {
        /* Any later write would have been refused as too far ahead of the clock. */
        list->unlisted =
            max_u64(hlc_from_ms(leaderless_clock_peek_ms(shards) + ORIGIN_CLOCK_DRIFT_MS + 1),
                    max_u64(shards->clock.stamps.ceiling, list->newest));
    }
    const bool is_presumed = list->newest <= covered;
    /* The version vector also stops advancing in an idle cluster, which sends no heartbeats. */
    const bool is_idle = is_presumed && shards->newest <= shards->stable.time &&
                         peer_is_live(shards->links, list->origin);
    if (covered != list->covered || list->since_ms == 0 || is_idle ||
        !leaderless_has_state(list->replica)) {
        list->covered = covered;
        list->since_ms = now_ms;
    }
    list->is_stalled =
        now_ms >= list->since_ms + (is_presumed ? PRESUMED_STALL_MS : LEADERLESS_OVERDUE_MS);
}

bool stranded_list_update(struct stranded_list *list)
{
    struct leaderless_replica *replica = list->replica;
    const struct holders holders = leaderless_holders(replica->shards, replica->group);
    follow_vector(list);
    set_peers(list, &holders);
    uint64_t delivered = list->offset + buf_size(&list->items);
    bool is_done = true;
    for (size_t i = 0; i < list->peer_count; i++) {
        const struct stranded_peer *peer = &list->peers[i];
        if (!stranded_peer_is_done(list, peer)) {
            const uint64_t offset = peer->pending_count > 0 ? peer->batch_offset : peer->offset;
            delivered = offset < delivered ? offset : delivered;
            is_done = false;
        }
    }
    /* The writes of an origin that has left are fetched by state transfer instead. An unknown
     * origin may also be a new one, so this waits for the stall, which gives the map time to
     * arrive. */
    const bool has_left = list->is_stalled && !holders_has_origin(&holders, list->origin);
    if (!is_done && !has_left) {
        trim_items(list, delivered);
        return true;
    }
    const bool was_stalled = list->is_stalled;
    free_list(list);
    if (was_stalled) {
        leaderless_save_state(replica); /* The saved state spares the next startup a scan. */
    }
    return false;
}
