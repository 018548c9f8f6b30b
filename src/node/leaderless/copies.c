#include "node/leaderless/copies.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/leaderless/conflicts.h"
#include "node/leaderless/copy_clock.h"
#include "node/leaderless/hints/hints.h"
#include "node/leaderless/merging.h"
#include "node/leaderless/moves/lost_replicas.h"
#include "node/leaderless/moves/moving.h"
#include "node/leaderless/moves/predecessor.h"
#include "node/leaderless/moves/successor.h"
#include "node/leaderless/pieces.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/transfer.h"
#include "node/leaderless/rounds/rounds.h"
#include "node/links/peers.h"
#include "node/raft/groups.h"
#include "node/raft/liveness.h"
#include "node/raft/replica.h"
#include "node/router/requests.h"

#include <stdio.h>

#define ADVICE                                                                                     \
    "leave this node stopped and let the others go on; started on an empty data directory it "     \
    "comes back as a new member"
/* Signs of life to those who share a shard with this node, in an election timeout. */
#define SIGNS_PER_TIMEOUT 3

struct copies *copies_new(struct node_context *ctx,
                          struct links *links,
                          struct groups *groups,
                          struct router *router)
{
    struct copies *copies = heap_alloc(sizeof *copies);
    copies->ctx = ctx;
    copies->links = links;
    copies->groups = groups;
    copies->router = router;
    list_init(&copies->all);
    list_init(&copies->logging);
    list_init(&copies->news);
    list_init(&copies->talking);
    copies->fill_at_ms = UINT64_MAX;
    copies->apply_at_ms = UINT64_MAX;
    copies->scrubs.look_at_ms = UINT64_MAX;
    origin_clock_init(&copies->clock, 0, ORIGIN_CLOCK_DRIFT_MS);
    copies->merging = merging_new();
    copies->pieces = pieces_new();
    copies->hints = hints_new();
    rounds_init(copies);
    router_set_leaderless(router, &LEADERLESS_OPS, copies);
    return copies;
}

void copies_stop(struct copies *copies)
{
    while (!list_is_empty(&copies->all)) {
        copy_free(LIST_ITEM(copies->all.next, struct copy, link));
    }
}

void copies_free(struct copies *copies)
{
    rounds_deinit(copies);
    merging_free(copies->merging);
    pieces_free(copies->pieces);
    hints_free(copies->hints);
    heap_free(copies->operations);
    conflicts_free(copies->conflicts);
    heap_free(copies);
}

size_t copies_count(const struct copies *copies)
{
    return copies->count;
}

/* ---- what the map says ---- */

static void add_holder(const struct cluster_shard *shard, node_id id, struct holders *holders)
{
    if (holders_place(holders, id) < holders->count || holders->count == REPLICAS_MAX) {
        return;
    }
    const bool is_changing = !cluster_members_same(&shard->replicas, &shard->target);
    holders->members[holders->count++] = (struct holder){
        .node = id,
        .origin = id, /* A node's id is that of its data directory, and is never given again. */
        .is_now = cluster_members_have(&shard->replicas, id),
        .is_next = is_changing && cluster_members_have(&shard->target, id),
    };
}

/* The holders as the map names them, this node first. */
static struct holders holders_in_map(const struct node_context *ctx, group_id group)
{
    const struct cluster_shard *shard = cluster_map_shard(ctx->view.map, group);
    struct holders holders = {.map_version = ctx->view.map->version};
    if (shard == NULL) {
        return holders;
    }
    const struct cluster_members *sets[] = {&shard->replicas, &shard->target, &shard->abandoned};
    for (size_t i = 0; i < 3; i++) {
        if (cluster_members_have(sets[i], ctx->self)) {
            add_holder(shard, ctx->self, &holders);
        }
    }
    for (size_t i = 0; i < 3; i++) {
        for (size_t k = 0; k < sets[i]->count; k++) {
            add_holder(shard, sets[i]->nodes[k], &holders);
        }
    }
    return holders;
}

struct holders copy_holders(const struct copies *copies, group_id group)
{
    struct copy *copy = groups_copy(copies->groups, group);
    if (copy != NULL && copy->holders.map_version != copies->ctx->view.map->version) {
        copy->holders = holders_in_map(copies->ctx, group);
    }
    struct holders holders = copy != NULL ? copy->holders : holders_in_map(copies->ctx, group);
    holders.stable = copies->stable.time;
    for (size_t i = 0; i < holders.count; i++) {
        holders.members[i].is_live = peer_is_live(copies->links, holders.members[i].node);
    }
    return holders;
}

bool copies_may_run(const struct copies *copies)
{
    return copies->ctx->booted && groups_take_part(copies->groups);
}

bool copy_is_member(const struct copy *copy)
{
    const struct node_context *ctx = copy->ctx;
    const struct cluster_shard *shard = cluster_map_shard(ctx->view.map, copy->group);
    return shard != NULL && cluster_members_have(&shard->replicas, ctx->self);
}

bool copy_may_serve(const struct copy *copy)
{
    return copies_may_run(copy->copies) && !copy->is_new && copy_is_member(copy);
}

/* All nodes that have, or are to have, a leaderless replica: time is stable when it is for them. */
static void find_stable_nodes(struct copies *copies)
{
    const struct cluster_map *map = copies->ctx->view.map;
    node_id nodes[CLUSTER_NODES_MAX];
    size_t count = 0;
    uint64_t since = 0;
    bool has[CLUSTER_NODES_MAX] = {false};
    for (size_t i = 0; i < map->shard_count; i++) {
        if (!group_is_leaderless(copies->groups, map->shards[i].group)) {
            continue;
        }
        const struct holders holders = copy_holders(copies, map->shards[i].group);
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
    stable_set_nodes(&copies->stable, since, nodes, count);
    if (count == 1 && nodes[0] == copies->ctx->self) {
        copies->knows_stable = true;
    }
}

/* A replica is one no more, its node is to go, and it does not answer: it has passed on nothing. */
static bool has_lost_a_peer(const struct copy *copy, const struct holders *holders)
{
    const struct copies *copies = copy->copies;
    for (size_t i = 0; i < copy->core.peer_count; i++) {
        const node_id id = copy->core.peers[i].node;
        const struct cluster_node *member = cluster_map_node(copies->ctx->view.map, id);
        const bool is_going = member == NULL || member->state == CLUSTER_NODE_REMOVING;
        if (holders_place(holders, id) == holders->count && is_going &&
            !peer_is_live(copies->links, id)) {
            return true;
        }
    }
    return false;
}

/* A replica that is new to a shard in which nobody writes any more. All others are known to have
 * written nothing that is missing up to the stable time, and tokens ask for that of each. */
static bool has_yet_to_speak(const struct copy *copy)
{
    const struct vector *applied = &copy->core.applied;
    const size_t own = vector_place(applied, copy->ctx->self);
    return !copy->is_new && copy_is_member(copy) && own < applied->count &&
           applied->entries[own].hlc < copy->copies->stable.time;
}

/* A new copy on a seat that was vacant has to be filled although the map moves nothing. */
static bool is_moving(const struct copy *copy)
{
    return copy->is_new || copy->is_apart || successor_is(copy) ||
           copy->successor != KEYSPACE_NONE ||
           cluster_shard_is_moving(cluster_map_shard(copy->ctx->view.map, copy->group));
}

void copies_follow_map(struct copies *copies)
{
    for (size_t i = 0; i < links_peer_count(copies->links); i++) {
        links_peer_at(copies->links, i)->leaderless->shares_shard = false;
    }
    const uint64_t since = copies->stable.since;
    find_stable_nodes(copies);
    if (copies->stable.since != since && copies_know_time(copies)) {
        /* A replica may have left. Tokens that name its lost writes are waived once they are
         * stable, even if another replica is down by then. */
        copies_await_stable(copies, hlc_from_ms(copies_time_ms(copies)));
    }
    copies->is_moving = false;
    for (struct list *link = copies->all.next; link != &copies->all; link = link->next) {
        struct copy *copy = LIST_ITEM(link, struct copy, link);
        const struct holders holders = copy_holders(copies, copy->group);
        if (has_lost_a_peer(copy, &holders)) {
            copy_fall_apart(copy);
        }
        leaderless_set_peers(&copy->core, &holders, copies->ctx->self);
        predecessor_follow_map(copy);
        copies->is_parting = copies->is_parting || parting_is_due(copy);
        copies->is_moving = copies->is_moving || is_moving(copy);
        for (size_t i = 0; i < copy->core.peer_count; i++) {
            struct peer *peer = links_peer(copies->links, copy->core.peers[i].node);
            if (peer != NULL) {
                peer->leaderless->shares_shard = true;
            }
        }
        if (has_yet_to_speak(copy)) {
            copies_saw(copies, copies->stable.time + 1);
        }
        copy_touch(copy);
    }
    if (copies->is_moving) {
        copies_are_busy(copies);
        copies->beat_at_ms = copies->ctx->now_ms; /* Somebody may wait for what there is to say. */
    }
    rounds_hurry(copies);
}

/* ---- life ---- */

/* Q_OK, or Q_ECORRUPT with a text when db/ and wal/ cannot belong together. */
static int judge(const struct copy *copy,
                 const struct copy_log_found *found,
                 raft_index log_first,
                 char *error,
                 size_t error_size)
{
    const raft_index applied = copy->machine.meta.applied_index;
    const raft_index released = copy->first - 1;
    const char *what = NULL;
    if (found->state == NULL && applied > 0) {
        what = "db/ holds keys of it and wal/ says nothing: wal/ was lost or replaced";
    } else if (log_first > copy->first) {
        what = "entries are missing in wal/: files of it were lost";
    } else if (applied < released || applied > copy->last) {
        what = "db/ is not as old as wal/: one of them was lost or replaced by an older copy";
    }
    if (what != NULL) {
        (void)snprintf(error, error_size, "shard %u cannot be used: %s; " ADVICE, copy->group,
                       what);
    }
    return what != NULL ? Q_ECORRUPT : Q_OK;
}

/* Returns the index of the first entry; the next one when there is none. */
static raft_index take_entries(struct copy *copy, const struct copy_log_found *found)
{
    for (size_t i = 0; i < found->count; i++) {
        const struct raft_entry *entry = &found->entries[i];
        copy_log_again(copy, (enum copy_entry_kind)entry->kind, payload_of(entry->payload));
    }
    return found->count > 0 ? found->first : copy->first;
}

static void add_origins(struct copy *copy)
{
    const struct holders holders = copy_holders(copy->copies, copy->group);
    leaderless_init(&copy->core, copy->group);
    copy->core.self = copy->ctx->self;
    copy->core.applied.floor = copy->gone.floor;
    for (size_t i = 0; i < copy->gone.count; i++) {
        (void)leaderless_add_origin(&copy->core, copy->gone.entries[i].origin,
                                    copy->gone.entries[i].hlc);
    }
    for (size_t i = 0; i <= holders.count; i++) {
        const origin_id origin = i < holders.count ? holders.members[i].origin : copy->ctx->self;
        if (vector_place(&copy->core.applied, origin) == copy->core.applied.count) {
            (void)leaderless_add_origin(&copy->core, origin, 0);
        }
    }
}

/* Others may not have it all yet, and there may be deletions to be forgotten. */
static void note_what_is_left(const struct copy *copy)
{
    struct copies *copies = copy->copies;
    const uint64_t due_ms = copy->machine.meta.expiring_from_ms;
    if (due_ms != 0 && (copies->clean_at_ms == 0 || due_ms < copies->clean_at_ms)) {
        copies->clean_at_ms = due_ms;
    }
    for (size_t i = 0; i < copy->core.applied.count; i++) {
        const hlc_time time = copy->core.origins[i].logged;
        copies->newest = time > copies->newest ? time : copies->newest;
    }
}

static void note_own_stream(struct copy *copy, bool was_whole)
{
    const struct leaderless *core = &copy->core;
    const struct leaderless_origin *own = &core->origins[vector_place(&core->applied, core->self)];
    copy->found_accepted = was_whole ? own->accepted : UINT64_MAX;
    copy->found_logged = was_whole ? own->logged : UINT64_MAX;
}

static struct copy *copy_new(struct copies *copies, group_id group)
{
    struct copy *copy = heap_alloc(sizeof *copy);
    copy->copies = copies;
    copy->ctx = copies->ctx;
    copy->group = group;
    copy->first = 1;
    list_init(&copy->link);
    list_init(&copy->log_link);
    list_init(&copy->news_link);
    list_init(&copy->held);
    list_init(&copy->senders);
    copy_feed_init(copy);
    return copy;
}

static void add(struct copy *copy)
{
    struct copies *copies = copy->copies;
    struct route *route = groups_route(copy->copies->groups, copy->group);
    Q_CHECK(route != NULL && route->copy == NULL);
    route->copy = copy;
    list_append(&copies->all, &copy->link);
    copies->count++;
    copy_touch(copy);
    if (copy->last > 0) {
        scrub_schedule(copy);
    }
}

/* This node has just taken its vacant seat, and a replica that was seated earlier may have taken
 * writes. The earliest one never waits, so replicas that are all late do not wait for each other.
 */
static bool is_seated_late(const struct copy *copy)
{
    const struct node_context *ctx = copy->ctx;
    const struct cluster_map *map = ctx->view.map;
    const struct cluster_members *replicas = &cluster_map_shard(map, copy->group)->replicas;
    const struct cluster_node *self = cluster_map_node(map, ctx->self);
    for (size_t i = 0; i < replicas->count && ctx->has_joined && !ctx->booted; i++) {
        const struct cluster_node *other = cluster_map_node(map, replicas->nodes[i]);
        if (other->nonce != cluster_vacant_nonce(other->id) && other->changed < self->changed) {
            return true;
        }
    }
    return false;
}

static bool is_of_successor(const struct copy *copy)
{
    const struct cluster_map *map = copy->ctx->view.map;
    const struct cluster_shard *shard = cluster_map_shard(map, copy->group);
    return shard != NULL && cluster_map_keyspace(map, shard->keyspace)->succeeds != KEYSPACE_NONE;
}

static void take_state(struct copy *copy, const struct copy_state *state)
{
    copy->first = state->released + 1;
    copy->last = state->released;
    copy->gone = state->gone;
    copy->is_new = state->is_new;
    copy->is_apart = state->is_apart;
    copy->filled = state->filled;
    copy->resume.current = state->resume;
}

int copy_start(struct copies *copies,
               group_id group,
               const struct copy_log_found *found,
               char *error,
               size_t error_size)
{
    struct copy *copy = copy_new(copies, group);
    if (found->state != NULL) {
        take_state(copy, found->state);
    } else {
        /* A replica that comes later is one of the shard's only when it has everything. */
        copy->is_new = !copy_is_member(copy) || is_of_successor(copy) || is_seated_late(copy);
    }
    const raft_index log_first = take_entries(copy, found);
    int err = machine_init_with(&copy->machine, copies->ctx->engine, group, &copies->ctx->shared);
    if (err != Q_OK) {
        (void)snprintf(error, error_size,
                       "the state of shard %u in db/ cannot be read: %s (%s); " ADVICE, group,
                       err_text(err), copies->ctx->engine->ops->error_text(copies->ctx->engine));
    } else {
        err = judge(copy, found, log_first, error, error_size);
    }
    if (err == Q_OK) {
        add_origins(copy);
        err = copy_apply_recovered(copy);
        if (err != Q_OK) {
            (void)snprintf(
                error, error_size, "applying the log of shard %u to db/ failed: %s (%s); " ADVICE,
                group, err_text(err), copies->ctx->engine->ops->error_text(copies->ctx->engine));
        }
    }
    if (err != Q_OK) {
        copy_free(copy);
        return err;
    }
    note_what_is_left(copy);
    /* What others have told of times without writes is forgotten, and comes again. */
    leaderless_recovered(&copy->core, &copies->clock, copies->ctx->self, 0);
    note_own_stream(copy, found->state != NULL && !copy->is_new);
    if (found->state == NULL) {
        copy_save_state(copy);
    }
    add(copy);
    return Q_OK;
}

struct copy *copy_new_shadow(struct copies *copies, group_id group, const struct copy_state *state)
{
    struct copy *copy = copy_new(copies, group);
    take_state(copy, state);
    if (machine_init_with(&copy->machine, copies->ctx->engine, group, &copies->ctx->shared) !=
        Q_OK) {
        copy_free(copy);
        return NULL;
    }
    add_origins(copy);
    return copy;
}

void copy_free(struct copy *copy)
{
    struct copies *copies = copy->copies;
    struct route *route = groups_route(copies->groups, copy->group);
    transfer_stop(copy);
    transfer_stop_sending(copy);
    moving_stop(copy);
    successor_stop(copy);
    scrub_leave(copy);
    copy_drop_held(copy);
    if (route != NULL && route->copy == copy) {
        route->copy = NULL;
        copies->count--;
        rounds_leave(copies, copy->group, copy->sealed);
    }
    copy_feed_deinit(copy); /* Those who ask again must not find it. */
    list_remove(&copy->link);
    list_remove(&copy->log_link);
    list_remove(&copy->news_link);
    copy_free_entries(copy);
    for (size_t i = 0; i < copy->core.applied.count; i++) {
        heap_free(copy->core.origins[i].stream.slots);
    }
    machine_deinit(&copy->machine);
    heap_free(copy);
}

/* ---- turns ---- */

void copies_met(struct copies *copies, node_id peer)
{
    struct peer *met = links_peer(copies->links, peer);
    if (met != NULL) {
        met->leaderless->is_greeted = false;
    }
    hints_met(copies, peer);
}

/* Even when all is quiet: one of the two may have lost something, or been away for long. */
static void greet_peers(struct copies *copies)
{
    for (size_t i = 0; i < links_peer_count(copies->links); i++) {
        struct peer *peer = links_peer_at(copies->links, i);
        if (peer->leaderless->is_greeted || !peer->connected || !peer->leaderless->shares_shard) {
            continue;
        }
        peer->leaderless->is_greeted = true;
        for (struct list *link = copies->all.next; link != &copies->all; link = link->next) {
            struct copy *copy = LIST_ITEM(link, struct copy, link);
            const struct holders holders = copy_holders(copies, copy->group);
            if (holders_place(&holders, peer->id) < holders.count) {
                copy_report(copy, peer->id, true);
            }
        }
    }
}

/* Others count on a node for their quorums as long as they hear something of it. */
static void show_life(struct copies *copies)
{
    const uint64_t every_ms = copies->ctx->options.election_min_ms / SIGNS_PER_TIMEOUT + 1;
    if (copies->ctx->now_ms < copies->life_at_ms) {
        return;
    }
    copies->life_at_ms = copies->ctx->now_ms + every_ms;
    lost_replicas_watch(copies, every_ms);
    for (size_t i = 0; i < links_peer_count(copies->links); i++) {
        const struct peer *peer = links_peer_at(copies->links, i);
        if (peer->leaderless->shares_shard && peer->connected &&
            copies->ctx->now_ms >= peer->sent_at_ms + every_ms) {
            liveness_say(copies->groups, peer->id);
        }
    }
}

/* Successors go on by themselves: a page after the other, and not all of them in one turn. They
 * take turns, because one that waited for another's whole scan would fall behind the streams. */
static void fill(struct copies *copies)
{
    copies->fill_at_ms = UINT64_MAX;
    copies->own_pages = 0;
    struct copy *last = groups_copy(copies->groups, copies->last_filled);
    struct list *const end = last != NULL ? &last->link : &copies->all;
    struct list *link = end;
    do {
        link = link->next;
        if (link != &copies->all) {
            successor_turn(LIST_ITEM(link, struct copy, link));
        }
    } while (link != end);
}

void copies_turn(struct copies *copies)
{
    if (!copies_may_run(copies)) {
        return;
    }
    if (copies->count == 0) {
        copies_flush(copies); /* That there is nothing here is an answer, too. */
        return;
    }
    if (copies->ctx->now_ms >= copies->apply_at_ms) {
        copies_log_done(copies);
    }
    const uint32_t pace_ms = copies_pace_ms(copies);
    copies_reserve(copies);
    copies_watch_wall(copies);
    show_life(copies);
    greet_peers(copies);
    if (pace_ms > 0 && copies->ctx->now_ms >= copies->beat_at_ms) {
        copies->beat_at_ms = copies->ctx->now_ms + pace_ms;
        copies_beat(copies);
        copies_report(copies);
        fill(copies);
        copies->is_parting = false;
        size_t new_count = 0;
        copies->is_moving = false;
        for (struct list *link = copies->all.next; link != &copies->all; link = link->next) {
            struct copy *copy = LIST_ITEM(link, struct copy, link);
            transfer_turn(copy);
            moving_turn(copy);
            parting_turn(copy);
            copies->is_parting = copies->is_parting || parting_is_due(copy);
            copies->is_moving = copies->is_moving || is_moving(copy);
            new_count += copy->is_new;
        }
        copies->new_count = new_count;
    } else if (copies->ctx->now_ms >= copies->fill_at_ms) {
        fill(copies);
    }
    scrubs_turn(copies);
    copies_push(copies);
    rounds_turn(copies);
    copies_flush(copies);
}

uint64_t copies_deadline(const struct copies *copies)
{
    if (!copies_may_run(copies)) {
        return UINT64_MAX;
    }
    if (!list_is_empty(&copies->talking)) {
        return copies->ctx->now_ms;
    }
    const uint64_t pieces_ms = pieces_deadline(copies);
    if (copies->count == 0) {
        return pieces_ms;
    }
    const uint64_t scrub_ms = scrubs_deadline(copies);
    uint64_t at_ms = rounds_deadline(copies);
    at_ms = scrub_ms < at_ms ? scrub_ms : at_ms;
    at_ms = pieces_ms < at_ms ? pieces_ms : at_ms;
    const uint64_t push_ms = copies_push_deadline(copies);
    at_ms = push_ms < at_ms ? push_ms : at_ms;
    const uint64_t clean_at_ms = copies->clean_at_ms - (uint64_t)copies->time_ahead_ms;
    if (copies_pace_ms(copies) > 0) {
        at_ms = copies->beat_at_ms < at_ms ? copies->beat_at_ms : at_ms;
    } else if (copies->clean_at_ms != 0 && clean_at_ms < at_ms) {
        at_ms = clean_at_ms;
    }
    at_ms = copies->apply_at_ms < at_ms ? copies->apply_at_ms : at_ms;
    at_ms = copies->fill_at_ms < at_ms ? copies->fill_at_ms : at_ms;
    return copies->life_at_ms < at_ms ? copies->life_at_ms : at_ms;
}

void copies_peer_added(struct peer *peer)
{
    peer->leaderless = heap_alloc(sizeof *peer->leaderless);
    peer->leaderless->peer = peer;
    list_init(&peer->leaderless->said_link);
}

void copies_peer_freed(struct peer *peer)
{
    list_remove(&peer->leaderless->said_link);
    buf_deinit(&peer->leaderless->said);
    heap_free(peer->leaderless);
}

void copies_ignore_peer_until(struct peer *peer, uint64_t at_ms)
{
    peer->leaderless->resumes_at_ms = at_ms;
}
