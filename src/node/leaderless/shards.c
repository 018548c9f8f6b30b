/* Manages the leaderless replicas of a node: starts and frees them, keeps their peers in line with
 * the cluster map, and runs their periodic work in each turn of the event loop.
 *
 * The "holders" of a shard are its current, joining and leaving replicas. An "origin" is a replica
 * as the author of writes. The stable time is the time up to which every replica has all writes.
 */
#include "node/leaderless/shards.h"

#include "base/check.h"
#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/leaderless/hints/hints.h"
#include "node/leaderless/moves/life_driver.h"
#include "node/leaderless/moves/lost_replicas.h"
#include "node/leaderless/moves/predecessor.h"
#include "node/leaderless/moves/successor.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/page_reader.h"
#include "node/leaderless/repair/transfer.h"
#include "node/leaderless/rounds/rounds.h"
#include "node/leaderless/storage/conflicts.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/storage/expired_values.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/links/peers.h"
#include "node/raft/liveness.h"
#include "node/raft/replica.h"
#include "node/router/lifecycle.h"
#include "node/router/request/requests.h"

#include <stdio.h>

#define ADVICE                                                                                     \
    "leave this node stopped and let the others go on; started on an empty data directory it "     \
    "comes back as a new member"
/* Keepalives per election timeout, sent to each peer that shares a shard with this node. */
#define SIGNS_PER_TIMEOUT 3

struct leaderless_shards *leaderless_shards_new(struct node_context *ctx,
                                                struct links *links,
                                                struct groups *groups,
                                                struct router *router)
{
    struct leaderless_shards *shards = heap_alloc(sizeof *shards);
    shards->ctx = ctx;
    shards->links = links;
    shards->groups = groups;
    shards->router = router;
    list_init(&shards->all);
    list_init(&shards->logging);
    list_init(&shards->news);
    list_init(&shards->talking);
    list_init(&shards->retries);
    shards->fill_at_ms = UINT64_MAX;
    shards->apply_at_ms = UINT64_MAX;
    shards->scrubs.look_at_ms = UINT64_MAX;
    median_clock_init(&shards->clock, NULL, false);
    shards->merging = crdt_store_new();
    shards->hints = hints_new();
    rounds_init(shards);
    router_set_leaderless(router, &LEADERLESS_OPS, shards);
    return shards;
}

void leaderless_shards_stop(struct leaderless_shards *shards)
{
    while (!list_is_empty(&shards->all)) {
        leaderless_replica_free(LIST_ITEM(shards->all.next, struct leaderless_replica, link));
    }
}

void leaderless_shards_free(struct leaderless_shards *shards)
{
    rounds_deinit(shards);
    crdt_store_free(shards->merging);
    hints_free(shards->hints);
    heap_free(shards->operations);
    heap_free(shards->conflicts);
    heap_free(shards);
}

size_t leaderless_shards_count(const struct leaderless_shards *shards)
{
    return shards->count;
}

/* ---- following the cluster map ---- */

/* Finds the nodes on which the stable time depends: all that have or will get a leaderless
 * replica. */
static void find_stable_nodes(struct leaderless_shards *shards)
{
    const struct cluster_map *map = shards->ctx->view.map;
    node_id nodes[CLUSTER_NODES_MAX];
    size_t count = 0;
    uint64_t since = 0;
    bool has[CLUSTER_NODES_MAX] = {false};
    for (size_t i = 0; i < map->shard_count; i++) {
        if (!group_is_leaderless(shards->groups, map->shards[i].group)) {
            continue;
        }
        const struct holders holders = leaderless_holders(shards, map->shards[i].group);
        since = map->shards[i].changed > since ? map->shards[i].changed : since;
        for (size_t k = 0; k < holders.count; k++) {
            const struct cluster_node *found = cluster_map_node(map, holders.members[k].node);
            has[found - map->nodes] = true;
        }
    }
    for (size_t i = 0; i < map->node_count; i++) {
        if (has[i]) {
            nodes[count++] = map->nodes[i].id;
        }
    }
    stable_set_nodes(&shards->stable, since, nodes, count);
    if (count == 1 && nodes[0] == shards->ctx->self) {
        shards->clock.knows_stable = true;
    }
}

static enum life_event_kind departure_of(const struct leaderless_shards *shards, node_id id)
{
    const struct cluster_node *member = cluster_map_node(shards->ctx->view.map, id);
    if (member != NULL && member->state != CLUSTER_NODE_REMOVING) {
        return LIFE_PEER_DRAINED;
    }
    return peer_is_live(shards->links, id) ? LIFE_PEER_REMOVED : LIFE_PEER_LOST;
}

/* Handles the peers that are no longer among `holders`. Nothing more is fetched from them, because
 * the resyncs of other replicas would miss it. */
static void note_departures(struct leaderless_replica *replica, const struct holders *holders)
{
    for (size_t i = 0; i < replica->core.peer_count; i++) {
        const node_id id = replica->core.peers[i].node;
        if (holders_place(holders, id) == holders->count) {
            delayed_writes_show(replica, UINT64_MAX);
            replica->departure_index = replica->last;
            transfer_stop_from(replica, id);
            life_driver_notify(replica, (struct life_event){
                                            .kind = departure_of(replica->shards, id), .peer = id});
        }
    }
}

/* Whether a new replica of an idle shard has yet to send its first heartbeat. Clients' causal
 * tokens require every origin's entry in the version vector to reach the stable time. */
static bool has_yet_to_speak(const struct leaderless_replica *replica)
{
    const struct vector *applied = &replica->core.applied;
    const size_t own = vector_place(applied, replica->ctx->self);
    return leaderless_has_state(replica) && leaderless_replica_is_member(replica) &&
           own < applied->count && applied->entries[own].hlc < replica->shards->stable.time;
}

/* Whether the replica is being filled, moved or resharded. The replica of a late-joining initial
 * member must be filled even though the map shows no move. */
static bool is_moving(const struct leaderless_replica *replica)
{
    return !replica_life_is_synced(&replica->life) || successor_is(replica) ||
           replica->successor != KEYSPACE_NONE ||
           cluster_shard_is_moving(cluster_map_shard(replica->ctx->view.map, replica->group));
}

void leaderless_shards_follow_map(struct leaderless_shards *shards)
{
    for (size_t i = 0; i < links_peer_count(shards->links); i++) {
        links_peer_at(shards->links, i)->leaderless->shares_shard = false;
    }
    const uint64_t since = shards->stable.since;
    find_stable_nodes(shards);
    if (shards->stable.since != since && leaderless_clock_is_set(shards)) {
        /* A replica may have left. Causal tokens that name its lost writes stop blocking reads once
         * those writes' time is stable, even if another replica is down by then. */
        leaderless_await_stable(shards, hlc_from_ms(leaderless_clock_peek_ms(shards)));
    }
    shards->is_moving = false;
    for (struct list *link = shards->all.next; link != &shards->all; link = link->next) {
        struct leaderless_replica *replica = LIST_ITEM(link, struct leaderless_replica, link);
        const struct holders holders = leaderless_holders(shards, replica->group);
        note_departures(replica, &holders);
        leaderless_set_peers(&replica->core, &holders, shards->ctx->self);
        predecessor_follow_map(replica);
        scrub_follow_map(replica);
        shards->has_departed = shards->has_departed || life_driver_has_departed(replica);
        shards->is_moving = shards->is_moving || is_moving(replica);
        if (cluster_shard_is_moving(cluster_map_shard(shards->ctx->view.map, replica->group))) {
            delayed_writes_show(replica, UINT64_MAX);
        }
        shards->clean_at_ms = min_nonzero(shards->clean_at_ms, leaderless_purge_due_ms(replica));
        for (size_t i = 0; i < replica->core.peer_count; i++) {
            struct peer *peer = links_peer(shards->links, replica->core.peers[i].node);
            if (peer != NULL) {
                peer->leaderless->shares_shard = true;
            }
        }
        if (has_yet_to_speak(replica)) {
            leaderless_note_write(shards, shards->stable.time + 1);
        }
        leaderless_replica_touch(replica);
    }
    if (shards->is_moving) {
        leaderless_shards_are_busy(shards);
        shards->beat_at_ms = shards->ctx->now_ms; /* A move may wait for this node's report. */
    }
    rounds_wake(shards);
}

/* ---- starting and freeing replicas ---- */

/* Returns Q_OK, or Q_ECORRUPT with a message in `error` if db/ and wal/ do not match. */
static int check_log_against_state(const struct leaderless_replica *replica,
                                   const struct leaderless_log_found *found,
                                   raft_index log_first,
                                   char *error,
                                   size_t error_size)
{
    const raft_index applied = replica->machine.meta.applied_index;
    const raft_index released = replica->first - 1;
    const char *what = NULL;
    if (found->state == NULL && applied > 0) {
        what =
            "db/ holds keys of this shard but wal/ has no record of it: wal/ was lost or replaced";
    } else if (log_first > replica->first) {
        what = "entries are missing in wal/: files of it were lost";
    } else if (applied < released || applied > replica->last) {
        what = "db/ and wal/ do not match: one of them was lost or replaced by an older copy";
    }
    if (what != NULL) {
        (void)snprintf(error, error_size, "shard %u cannot be used: %s; " ADVICE, replica->group,
                       what);
    }
    return what != NULL ? Q_ECORRUPT : Q_OK;
}

/* Restores the entries found in the WAL. Returns the first one's index, or replica->first if
 * none. */
static raft_index take_entries(struct leaderless_replica *replica,
                               const struct leaderless_log_found *found)
{
    for (size_t i = 0; i < found->count; i++) {
        const struct raft_entry *entry = &found->entries[i];
        leaderless_log_restore(replica, (enum leaderless_entry_kind)entry->kind,
                               payload_of(entry->payload));
    }
    return found->count > 0 ? found->first : replica->first;
}

static void add_origins(struct leaderless_replica *replica)
{
    const struct holders holders = leaderless_holders(replica->shards, replica->group);
    leaderless_init(&replica->core, replica->group);
    replica->core.self = replica->ctx->self;
    replica->core.applied.floor = replica->gone.floor;
    for (size_t i = 0; i < replica->gone.count; i++) {
        (void)leaderless_add_origin(&replica->core, replica->gone.entries[i].origin,
                                    replica->gone.entries[i].hlc);
    }
    for (size_t i = 0; i <= holders.count; i++) {
        const origin_id origin = i < holders.count ? holders.members[i].origin : replica->ctx->self;
        if (vector_place(&replica->core.applied, origin) == replica->core.applied.count) {
            (void)leaderless_add_origin(&replica->core, origin, 0);
        }
    }
}

/* After a start: peers may lack recovered writes, and tombstones may be due for purging. */
static void note_what_is_left(const struct leaderless_replica *replica)
{
    struct leaderless_shards *shards = replica->shards;
    shards->clean_at_ms = min_nonzero(shards->clean_at_ms, leaderless_purge_due_ms(replica));
    for (size_t i = 0; i < replica->core.applied.count; i++) {
        shards->newest = max_u64(shards->newest, replica->core.origins[i].logged);
    }
}

static struct leaderless_replica *leaderless_replica_new(struct leaderless_shards *shards,
                                                         group_id group)
{
    struct leaderless_replica *replica = heap_alloc(sizeof *replica);
    replica->shards = shards;
    replica->ctx = shards->ctx;
    replica->group = group;
    replica->first = 1;
    list_init(&replica->link);
    list_init(&replica->log_link);
    list_init(&replica->news_link);
    list_init(&replica->held);
    list_init(&replica->senders);
    list_init(&replica->stranded);
    leaderless_feed_init(replica);
    return replica;
}

static void add_replica(struct leaderless_replica *replica)
{
    struct leaderless_shards *shards = replica->shards;
    struct route *route = groups_route(replica->shards->groups, replica->group);
    Q_CHECK(route != NULL && route->leaderless == NULL);
    route->leaderless = replica;
    list_append(&shards->all, &replica->link);
    shards->count++;
    leaderless_replica_touch(replica);
    if (replica->last > 0) {
        scrub_schedule(replica);
    }
}

/* Whether this node has just joined in a place that the map had reserved for it, after another
 * replica that may already have taken writes. The earliest replica to join is never late, so
 * replicas cannot all wait for each other. */
static bool is_seated_late(const struct leaderless_replica *replica)
{
    const struct node_context *ctx = replica->ctx;
    const struct cluster_map *map = ctx->view.map;
    const struct cluster_members *replicas = &cluster_map_shard(map, replica->group)->replicas;
    const struct cluster_node *self = cluster_map_node(map, ctx->self);
    for (size_t i = 0; i < replicas->count && ctx->has_joined && !ctx->booted; i++) {
        const struct cluster_node *other = cluster_map_node(map, replicas->nodes[i]);
        if (other->nonce != cluster_vacant_nonce(other->id) && other->changed < self->changed) {
            return true;
        }
    }
    return false;
}

static bool is_of_successor(const struct leaderless_replica *replica)
{
    const struct cluster_map *map = replica->ctx->view.map;
    const struct cluster_shard *shard = cluster_map_shard(map, replica->group);
    return shard != NULL && cluster_map_keyspace(map, shard->keyspace)->succeeds != KEYSPACE_NONE;
}

static void take_state(struct leaderless_replica *replica, const struct leaderless_state *state)
{
    replica->first = state->released + 1;
    replica->last = state->released;
    replica->gone = state->gone;
    replica->newest = state->newest;
    replica->newest_merged = state->newest;
    replica->knows_newest = state->knows_newest;
    replica_life_init(&replica->life, !state->is_new, state->needs_resync, state->filled);
    replica->life.start = state->start;
    replica->resume.current = state->resume;
    if (!state->skips_stranded_scan) {
        stranded_presume(replica);
    }
}

int leaderless_replica_start(struct leaderless_shards *shards,
                             group_id group,
                             const struct leaderless_log_found *found,
                             char *error,
                             size_t error_size)
{
    struct leaderless_replica *replica = leaderless_replica_new(shards, group);
    if (found->state != NULL) {
        take_state(replica, found->state);
    } else {
        /* A replica that is added later counts as complete only after it has fetched the state. */
        const bool has_state = leaderless_replica_is_member(replica) && !is_of_successor(replica) &&
                               !is_seated_late(replica);
        replica_life_init(&replica->life, has_state, false, 0);
        replica->knows_newest = true;
    }
    const raft_index log_first = take_entries(replica, found);
    int err =
        machine_init_with(&replica->machine, shards->ctx->engine, group, &shards->ctx->shared);
    if (err != Q_OK) {
        (void)snprintf(error, error_size,
                       "the state of shard %u in db/ cannot be read: %s (%s); " ADVICE, group,
                       err_text(err), shards->ctx->engine->ops->error_text(shards->ctx->engine));
    } else {
        err = check_log_against_state(replica, found, log_first, error, error_size);
    }
    if (err == Q_OK) {
        add_origins(replica);
        err = leaderless_log_apply_recovered(replica);
        if (err != Q_OK) {
            (void)snprintf(
                error, error_size, "applying the log of shard %u to db/ failed: %s (%s); " ADVICE,
                group, err_text(err), shards->ctx->engine->ops->error_text(shards->ctx->engine));
        }
    }
    if (err != Q_OK) {
        leaderless_replica_free(replica);
        return err;
    }
    note_what_is_left(replica);
    /* Peers' heartbeats are not logged; the peers will send new ones. */
    leaderless_recovered(&replica->core, &shards->clock.stamps, shards->ctx->self, 0);
    /* A cut log may have lost confirmed writes, also some that no stream brings back. */
    const bool is_cut =
        wal_is_cut(shards->ctx->wal) && !shards->ctx->booted && leaderless_has_state(replica);
    replica->life.needs_resync |= is_cut;
    replica->life.is_cut = is_cut && !shards->ctx->options.rebuilds_map;
    if (!leaderless_has_state(replica) && replica->life.start.earlier_until == 0) {
        replica->life.start.earlier_until = leaderless_own(&replica->core)->accepted;
    }
    if (found->state == NULL || is_cut) {
        leaderless_save_state(replica);
    }
    if (found->state != NULL && leaderless_has_state(replica)) {
        replica->life.rollback = rollback_baseline(&replica->core);
    }
    if (!shards->ctx->options.is_in_jar) {
        delayed_writes_show(replica, UINT64_MAX);
    }
    add_replica(replica);
    return Q_OK;
}

struct leaderless_replica *leaderless_replica_new_shadow(struct leaderless_shards *shards,
                                                         group_id group,
                                                         const struct leaderless_state *state)
{
    struct leaderless_replica *replica = leaderless_replica_new(shards, group);
    take_state(replica, state);
    if (machine_init_with(&replica->machine, shards->ctx->engine, group, &shards->ctx->shared) !=
        Q_OK) {
        leaderless_replica_free(replica);
        return NULL;
    }
    add_origins(replica);
    return replica;
}

void leaderless_replica_free(struct leaderless_replica *replica)
{
    struct leaderless_shards *shards = replica->shards;
    struct route *route = groups_route(shards->groups, replica->group);
    transfer_stop(replica);
    page_readers_stop(replica);
    life_driver_stop(replica);
    successor_stop(replica);
    scrub_leave(replica);
    stranded_stop(replica);
    leaderless_drop_held(replica);
    if (route != NULL && route->leaderless == replica) {
        route->leaderless = NULL;
        shards->count--;
        rounds_leave(shards, replica->group, replica->life.sealed);
    }
    leaderless_feed_deinit(replica); /* After the route is cleared: watchers may ask again. */
    list_remove(&replica->link);
    list_remove(&replica->log_link);
    list_remove(&replica->news_link);
    leaderless_log_free_entries(replica);
    for (size_t i = 0; i < replica->core.applied.count; i++) {
        heap_free(replica->core.origins[i].stream.slots);
    }
    buf_deinit(&replica->expired_position);
    machine_deinit(&replica->machine);
    heap_free(replica);
}

/* ---- turns ---- */

void leaderless_shards_on_peer_connected(struct leaderless_shards *shards, node_id peer)
{
    struct peer *met = links_peer(shards->links, peer);
    if (met != NULL) {
        met->leaderless->is_greeted = false;
    }
    hints_on_peer_connected(shards, peer);
}

/* Exchanges reports with each newly connected peer, even if the shards are idle: either side may
 * have lost writes or been away for a long time. */
static void greet_peers(struct leaderless_shards *shards)
{
    for (size_t i = 0; i < links_peer_count(shards->links); i++) {
        struct peer *peer = links_peer_at(shards->links, i);
        if (peer->leaderless->is_greeted || !peer->connected || !peer->leaderless->shares_shard) {
            continue;
        }
        peer->leaderless->is_greeted = true;
        for (struct list *link = shards->all.next; link != &shards->all; link = link->next) {
            struct leaderless_replica *replica = LIST_ITEM(link, struct leaderless_replica, link);
            const struct holders holders = leaderless_holders(shards, replica->group);
            if (holders_place(&holders, peer->id) < holders.count) {
                leaderless_replica_report(replica, peer->id, true);
            }
        }
    }
}

/* Times the silence of peers, and sends them heartbeats: they count this node towards their quorums
 * only while they hear from it. */
static void tick_liveness(struct leaderless_shards *shards)
{
    const uint64_t every_ms = shards->ctx->options.election_min_ms / SIGNS_PER_TIMEOUT + 1;
    if (shards->ctx->now_ms < shards->life_at_ms) {
        return;
    }
    shards->life_at_ms = shards->ctx->now_ms + every_ms;
    lost_replicas_watch(shards, every_ms);
    for (size_t i = 0; i < links_peer_count(shards->links); i++) {
        const struct peer *peer = links_peer_at(shards->links, i);
        if (peer->leaderless->shares_shard && peer->connected &&
            shards->ctx->now_ms >= peer->sent_at_ms + every_ms) {
            liveness_send(shards->groups, peer->id);
        }
    }
}

/* Advances the replicas that a reshard is filling, by a limited number of pages per turn. They are
 * served round-robin, because one that waited for another's whole scan would fall behind the write
 * streams. */
static void fill_successors(struct leaderless_shards *shards)
{
    shards->fill_at_ms = UINT64_MAX;
    shards->own_pages = 0;
    struct leaderless_replica *last = groups_leaderless(shards->groups, shards->last_filled);
    struct list *const end = last != NULL ? &last->link : &shards->all;
    struct list *link = end;
    do {
        link = link->next;
        if (link != &shards->all) {
            struct leaderless_replica *replica = LIST_ITEM(link, struct leaderless_replica, link);
            successor_turn(replica);
            transfer_acknowledge_if_due(replica);
        }
    } while (link != end);
}

void leaderless_shards_turn(struct leaderless_shards *shards)
{
    if (!leaderless_shards_may_run(shards)) {
        return;
    }
    if (shards->count == 0) {
        shards->applies_pages = false;
        /* Sends the replies which say that this node has no replica. */
        leaderless_shards_flush(shards);
        return;
    }
    if (shards->applies_pages || shards->ctx->now_ms >= shards->apply_at_ms) {
        leaderless_shards_log_done(shards);
    }
    const uint32_t pace_ms = leaderless_shards_pace_ms(shards);
    leaderless_clock_reserve(shards);
    leaderless_clock_watch_wall(shards);
    tick_liveness(shards);
    greet_peers(shards);
    if (pace_ms > 0 && shards->ctx->now_ms >= shards->beat_at_ms) {
        shards->beat_at_ms = shards->ctx->now_ms + pace_ms;
        leaderless_send_heartbeats(shards);
        leaderless_shards_report(shards);
        fill_successors(shards);
        shards->has_departed = false;
        size_t new_count = 0;
        shards->is_moving = false;
        for (struct list *link = shards->all.next; link != &shards->all; link = link->next) {
            struct leaderless_replica *replica = LIST_ITEM(link, struct leaderless_replica, link);
            delayed_writes_show(replica, shards->ctx->now_ms);
            life_driver_tick(replica);
            expired_values_tick(replica);
            shards->has_departed = shards->has_departed || life_driver_has_departed(replica);
            shards->is_moving = shards->is_moving || is_moving(replica);
            new_count += !leaderless_has_state(replica);
        }
        shards->new_count = new_count;
    } else if (shards->ctx->now_ms >= shards->fill_at_ms) {
        fill_successors(shards);
    }
    scrubs_turn(shards);
    stranded_turn(shards);
    leaderless_shards_push(shards);
    rounds_turn(shards);
    leaderless_shards_flush(shards);
}

uint64_t leaderless_shards_deadline(const struct leaderless_shards *shards)
{
    if (!leaderless_shards_may_run(shards)) {
        return UINT64_MAX;
    }
    if (!list_is_empty(&shards->talking) || shards->applies_pages) {
        return shards->ctx->now_ms;
    }
    if (shards->count == 0) {
        return UINT64_MAX;
    }
    uint64_t at_ms = min_u64(rounds_deadline(shards), scrubs_deadline(shards));
    at_ms = min_u64(at_ms, stranded_deadline(shards));
    at_ms = min_u64(at_ms, leaderless_shards_push_deadline(shards));
    const uint64_t clean_at_ms = shards->clean_at_ms - (uint64_t)shards->clock.offset_ms -
                                 median_clock_stamps_ahead_ms(&shards->clock, shards->ctx->now_ms);
    if (leaderless_shards_pace_ms(shards) > 0) {
        at_ms = shards->beat_at_ms < at_ms ? shards->beat_at_ms : at_ms;
    } else if (shards->clean_at_ms != 0 && clean_at_ms < at_ms) {
        at_ms = clean_at_ms;
    }
    at_ms = shards->apply_at_ms < at_ms ? shards->apply_at_ms : at_ms;
    at_ms = shards->fill_at_ms < at_ms ? shards->fill_at_ms : at_ms;
    return shards->life_at_ms < at_ms ? shards->life_at_ms : at_ms;
}

void leaderless_shards_check(const struct leaderless_shards *shards)
{
    median_clock_check(&shards->clock);
    for (struct list *link = shards->all.next; link != &shards->all; link = link->next) {
        life_driver_check(LIST_ITEM(link, struct leaderless_replica, link));
    }
}

void leaderless_shards_peer_added(struct peer *peer)
{
    peer->leaderless = heap_alloc(sizeof *peer->leaderless);
    peer->leaderless->peer = peer;
    list_init(&peer->leaderless->said_link);
}

void leaderless_shards_peer_freed(struct peer *peer)
{
    list_remove(&peer->leaderless->said_link);
    buf_deinit(&peer->leaderless->said);
    buf_deinit(&peer->leaderless->digests);
    heap_free(peer->leaderless);
}
