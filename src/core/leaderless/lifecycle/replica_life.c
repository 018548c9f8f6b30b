/* The life cycle of a leaderless replica (replica_life.h). A resync fetches the state of every
 * other replica after one was lost. Departed origins are former replicas whose writes the version
 * vector still tracks, until its floor covers them. */
#include "core/leaderless/lifecycle/replica_life.h"

#include "base/check.h"
#include "base/mark.h"

enum trigger { ON_ACTIVATE, ON_VECTOR, ON_LEAVE, TRIGGER_COUNT };

/* The next phase. A trigger without an entry changes nothing. */
static const enum life_phase TRANSITIONS[][TRIGGER_COUNT] = {
    [LIFE_JOINING][ON_ACTIVATE] = LIFE_ACTIVATING, [LIFE_JOINING][ON_VECTOR] = LIFE_ACTIVE,
    [LIFE_JOINING][ON_LEAVE] = LIFE_CANCELLED,     [LIFE_ACTIVATING][ON_VECTOR] = LIFE_ACTIVE,
    [LIFE_ACTIVATING][ON_LEAVE] = LIFE_CANCELLED,  [LIFE_ACTIVE][ON_LEAVE] = LIFE_DRAINED,
    [LIFE_CANCELLED][ON_VECTOR] = LIFE_DRAINED, /* A state transfer has ended late. */
};

/* Returns whether the phase has changed. */
static bool advance_phase(struct replica_life *life, enum trigger trigger)
{
    const enum life_phase next = TRANSITIONS[life->phase][trigger];
    life->phase = next != 0 ? next : life->phase;
    return next != 0;
}

/* ---- the three rules ---- */

/* Whether the peer has writes that no stream will bring: those of departed origins, and those below
 * its floor. */
static bool has_unstreamed_writes(const struct life_view *view, const struct vector *reported)
{
    const struct vector *own = &view->core->applied;
    for (size_t i = 0; i < own->count; i++) {
        if (own->entries[i].hlc < reported->floor) {
            return true;
        }
    }
    for (size_t i = 0; i < reported->count; i++) {
        if (!vector_covers(own, reported->entries[i]) &&
            !holders_has_origin(&view->holders, reported->entries[i].origin)) {
            return true;
        }
    }
    return false;
}

static bool has_unsettled_origin(const struct life_view *view)
{
    return departed_newest(view->core, &view->holders) > view->core->applied.floor;
}

unsigned replica_life_must_fetch(const struct replica_life *life,
                                 const struct life_view *view,
                                 const struct vector *reported)
{
    if (!replica_life_has_state(life)) {
        return view->is_successor ? 0 : LIFE_FETCH_ANY;
    }
    const bool suspects_loss = life->may_have_missed_loss && has_unsettled_origin(view);
    unsigned needs = life->needs_resync || suspects_loss ? LIFE_FETCH_ALL : 0;
    if (reported == NULL) {
        return needs;
    }
    if (has_unstreamed_writes(view, reported)) {
        needs |= LIFE_FETCH_PEER;
    }
    /* A floor above the stable time may cover deletions by origins that this replica has never
     * heard of. A resync keeps their tombstones until it has them. A running one may have scanned
     * that peer too early. */
    if (reported->floor > view->core->applied.floor && reported->floor > view->holders.stable) {
        needs |= LIFE_FETCH_ALL | LIFE_FETCH_PEER;
    }
    /* A move may wait for this replica to free entries, and only a shard at rest raises its floor
     * by the stable time. */
    if (reported->floor > view->core->applied.floor && life->move != NULL &&
        departed_count(view->shard, &view->core->applied) > DEPARTED_MAX / 2) {
        needs |= LIFE_FETCH_PEER;
    }
    return needs;
}

bool replica_life_may_purge(const struct replica_life *life, const struct life_view *view)
{
    /* The stable time ignores departed origins, so it must wait until their writes have spread. */
    const bool has_departed = departed_newest(view->core, &view->holders) != 0;
    return replica_life_has_state(life) && replica_life_must_fetch(life, view, NULL) == 0 &&
           (!has_departed || departed_all_agree(&life->departed, view));
}

bool replica_life_may_leave(const struct replica_life *life, const struct life_view *view)
{
    if (life->move == NULL || cluster_members_have(&view->shard->target, view->core->self)) {
        return false;
    }
    return !replica_life_has_state(life) || move_step_is_reached(life->move, view);
}

/* ---- fetching ---- */

static void begin_resync(struct replica_life *life, struct life_effects *effects)
{
    Q_MARK(LEADERLESS_RESYNC);
    life->needs_resync = true;
    life->is_fetch_stale = true;
    life->may_have_missed_loss = false;
    life->resynced_count = 0;
    effects->saves = true;
}

static bool has_resynced_with(const struct replica_life *life, node_id peer)
{
    for (size_t i = 0; i < life->resynced_count; i++) {
        if (life->resynced[i] == peer) {
            return true;
        }
    }
    return false;
}

/* NULL if the peer has not reported in the present step of a move. */
static const struct move_report *move_report_of(const struct replica_life *life, node_id peer)
{
    return life->move != NULL ? move_step_report_of(life->move, peer) : NULL;
}

/* Returns, as a bit set, the holders whose state the resync has yet to fetch. A drain hands over
 * only what vectors cover, so leaving replicas count too, unless they have reported that they have
 * nothing. Joining replicas also count, because a new target can take a leaving replica back, with
 * its state. */
static uint32_t resync_sources(const struct replica_life *life, const struct life_view *view)
{
    uint32_t sources = 0;
    for (size_t i = 0; i < view->holders.count; i++) {
        const struct holder *holder = &view->holders.members[i];
        const struct move_report *report = move_report_of(life, holder->node);
        const bool is_empty = report != NULL && report->is_done && report->applied.count == 0;
        const bool is_source = holder->is_now || holder->is_next || !is_empty;
        if (is_source && holder->node != view->core->self &&
            !has_resynced_with(life, holder->node)) {
            sources |= 1U << i;
        }
    }
    return sources;
}

/* The holders that may have no state yet. A resync scans them when the move has filled them. */
static uint32_t joining_holders(const struct holders *holders)
{
    uint32_t set = 0;
    for (size_t i = 0; i < holders->count; i++) {
        if (holders->members[i].is_next && !holders->members[i].is_now) {
            set |= 1U << i;
        }
    }
    return set;
}

static void continue_resync(struct replica_life *life,
                            const struct life_view *view,
                            struct life_effects *effects)
{
    const uint32_t sources = resync_sources(life, view);
    const uint32_t live = sources & holders_live(&view->holders) & ~joining_holders(&view->holders);
    /* Peers purge tombstones once the resync ends, so the fetched ones must be durable by then. */
    if (sources == 0 && !view->is_vector_pending) {
        life->needs_resync = false;
        effects->saves = true;
    } else if (live != 0) {
        effects->fetch_from = view->holders.members[__builtin_ctz(live)].node;
        effects->is_resync = true;
    }
}

static void note_passed_over(struct replica_life *life,
                             const struct life_view *view,
                             struct life_effects *effects)
{
    struct cluster_members *nodes = &life->start.passed_over;
    const size_t old_count = nodes->count;
    if (cluster_members_have(&view->shard->replicas, view->core->self)) {
        nodes->count = 0;
    } else if (view->awaits_lost && move_step_starts_empty(view)) {
        for (uint32_t left = view->lost & ~view->wiped; left != 0; left &= left - 1) {
            const node_id id = view->holders.members[__builtin_ctz(left)].node;
            if (!cluster_members_have(nodes, id) && nodes->count < CLUSTER_REPLICAS_MAX) {
                nodes->nodes[nodes->count++] = id;
            }
        }
    }
    effects->saves |= nodes->count != old_count;
}

/* Restarts a shard whose replicas are all lost. If a leaving or joining replica has a state, it
 * begins with that: after an empty start, this node's heartbeats would cover the writes that it had
 * accepted as an earlier replica, and nobody would send them. */
static void restart_shard(struct replica_life *life,
                          const struct life_view *view,
                          struct life_effects *effects)
{
    const struct move_report *best = NULL;
    const origin_id self = view->core->self;
    note_passed_over(life, view, effects); /* It is logged before the new state. */
    for (size_t i = 0; i < view->holders.count && view->awaits_lost; i++) {
        const struct holder *holder = &view->holders.members[i];
        const struct move_report *report = move_report_of(life, holder->node);
        if (holder->node == self || life_view_is_lost(view, holder->node)) {
            continue;
        }
        if (report == NULL && !holder->is_now && !holder->is_next) {
            return;
        }
        if (report != NULL && report->applied.count > 0 &&
            (best == NULL ||
             vector_time(&report->applied, self) > vector_time(&best->applied, self))) {
            best = report;
        }
    }
    if (best != NULL) {
        effects->fetch_from = best->node;
    } else {
        effects->logs_floor = advance_phase(life, ON_ACTIVATE);
        effects->is_data_lost = effects->logs_floor;
    }
}

static void choose_fetch(struct replica_life *life,
                         const struct life_view *view,
                         node_id source,
                         struct life_effects *effects)
{
    const unsigned needs = replica_life_must_fetch(life, view, NULL);
    if (needs == LIFE_FETCH_ALL && !life->needs_resync) {
        begin_resync(life, effects);
    }
    life->is_fetch_stale = false;
    if (needs == LIFE_FETCH_ALL) {
        continue_resync(life, view, effects);
    } else if (needs == LIFE_FETCH_ANY && source != NODE_NONE) {
        effects->fetch_from = source;
    } else if (needs == LIFE_FETCH_ANY && move_step_starts_empty(view) &&
               life->phase == LIFE_JOINING) {
        restart_shard(life, view, effects);
    }
}

static void note_fetched(struct replica_life *life, node_id peer)
{
    if (life->needs_resync && !life->is_fetch_stale && !has_resynced_with(life, peer) &&
        life->resynced_count < REPLICAS_MAX) {
        life->resynced[life->resynced_count++] = peer;
    }
}

static void note_departure(struct replica_life *life,
                           const struct life_event *event,
                           struct life_effects *effects)
{
    const struct move_report *last = move_report_of(life, event->peer);
    const bool has_drained =
        event->kind == LIFE_PEER_DRAINED || (last != NULL && last->has_drained);
    /* The peer may have passed a lost origin's writes to a replica that is already scanned. */
    const bool was_awaited = life->needs_resync && !has_resynced_with(life, event->peer);
    if (!has_drained || was_awaited) {
        begin_resync(life, effects);
    }
}

/* ---- reports ---- */

static void note_seal(struct replica_life *life,
                      node_id from,
                      const struct leaderless_message *report)
{
    const bool is_sealed = life->sealed != 0 && report->map_version >= life->sealed;
    if (is_sealed && report->is_done && vector_place(&life->seals, from) == life->seals.count) {
        const struct dot end = {vector_time(&report->applied, from), from};
        (void)vector_add(&life->seals, end); /* A vector has room for all replicas. */
    }
}

static void take_report(struct replica_life *life,
                        const struct life_view *view,
                        const struct life_event *event,
                        struct life_effects *effects)
{
    const struct leaderless_message *report = event->report;
    const node_id from = event->peer;
    if (life->move != NULL) {
        const struct move_report its = {.node = from,
                                        .is_done = report->is_done,
                                        .map_version = report->map_version,
                                        .applied = report->applied};
        move_step_reported(life->move, view, &its);
    }
    if (report->applied.count == 0 || view->is_successor) {
        return; /* The peer or this replica has no vector to compare. */
    }
    note_seal(life, from, report);
    if (rollback_is_proven(&life->rollback, view, replica_life_has_state(life),
                           life->start.earlier_until, report)) {
        effects->is_rolled_back = true;
        return;
    }
    departed_reported(&life->departed, view, from, report);
    const unsigned needs = replica_life_must_fetch(life, view, &report->applied);
    if ((needs & LIFE_FETCH_ALL) != 0 && !life->needs_resync) {
        begin_resync(life, effects);
    }
    if (needs == 0 && departed_all_agree(&life->departed, view)) {
        life->may_have_missed_loss = false;
    }
    if ((needs & LIFE_FETCH_PEER) != 0) {
        Q_MARK(LEADERLESS_LEFT_BEHIND);
        effects->fetch_from = from;
    }
}

/* ---- ticks ---- */

/* Raises the floor to the newest departed origin, unless that is above `limit`. The replica must
 * have every write up to `limit`, and no origin may make another. */
static void raise_floor(const struct life_view *view, hlc_time limit, struct life_effects *effects)
{
    const hlc_time floor = departed_newest(view->core, &view->holders);
    if (floor > view->core->applied.floor && floor <= limit && !view->is_vector_pending) {
        effects->logs_floor = true;
        effects->floor = floor;
    }
}

/* Raises the floor without the stable time, which can stand still through any number of moves. The
 * floor also covers lost origins, so a resync comes first. */
static void force_floor(struct replica_life *life,
                        const struct life_view *view,
                        struct life_effects *effects)
{
    if (!life->move->is_making_room) {
        life->move->is_making_room = true;
        effects->stops_transfer = true;
        begin_resync(life, effects);
    } else if ((resync_sources(life, view) & ~view->lost) == 0 &&
               move_step_have_drained(life->move, view)) {
        raise_floor(view, move_step_shared_time(life->move, view), effects);
    }
}

/* The first live replica of the target ends each step. If two believe that they are the first, the
 * map ignores the second PLACED. */
static bool is_move_coordinator(const struct life_view *view)
{
    const struct cluster_members *target = &view->shard->target;
    const uint32_t live = holders_live(&view->holders);
    for (size_t i = 0; i < target->count; i++) {
        if ((live >> holders_place(&view->holders, target->nodes[i]) & 1) != 0) {
            return target->nodes[i] == view->core->self;
        }
    }
    return false;
}

static void tick_in_target(struct replica_life *life,
                           const struct life_view *view,
                           struct life_effects *effects)
{
    move_step_forget_lost(life->move, view);
    if (replica_life_has_state(life) && !view->has_stranded) {
        const struct move_report own = {.node = view->core->self,
                                        .map_version = view->holders.map_version,
                                        .applied = view->core->applied};
        move_step_reported(life->move, view, &own);
    }
    if (view->is_proposing || !is_move_coordinator(view)) {
        return;
    }
    move_step_find_goal(life->move, view);
    if (!move_step_is_reached(life->move, view)) {
        return;
    }
    if (!move_step_needs_room(life->move, view)) {
        effects->proposes = true;
    } else if (view->awaits_lost && view->lost_may_return) {
        /* If it returned before the move's end, the floor would hide what only it has. */
        effects->is_move_blocked = true;
    } else {
        force_floor(life, view, effects);
    }
}

static void handle_tick(struct replica_life *life,
                        const struct life_view *view,
                        struct life_effects *effects)
{
    Q_CHECK(move_step_version(view) == (life->move != NULL ? life->move->version : 0));
    if (life->move == NULL) {
        if (!cluster_shard_is_moving(view->shard) && replica_life_may_purge(life, view)) {
            raise_floor(view, view->holders.stable, effects);
        }
    } else if (cluster_members_have(&view->shard->target, view->core->self)) {
        tick_in_target(life, view, effects);
    } else {
        move_step_find_goal(life->move, view);
        effects->saves = replica_life_may_leave(life, view) && advance_phase(life, ON_LEAVE);
    }
    note_passed_over(life, view, effects);
}

/* ---- the interface ---- */

void replica_life_init(struct replica_life *life,
                       bool has_state,
                       bool needs_resync,
                       uint64_t filled)
{
    *life = (struct replica_life){
        .phase = has_state ? LIFE_ACTIVE : LIFE_JOINING,
        .needs_resync = needs_resync,
        .may_have_missed_loss = true,
        .filled = filled,
    };
}

struct life_effects replica_life_step(struct replica_life *life,
                                      const struct life_view *view,
                                      const struct life_event *event)
{
    struct life_effects effects = {.fetch_from = NODE_NONE};
    switch (event->kind) {
    case LIFE_TICK: handle_tick(life, view, &effects); break;
    case LIFE_REPORTED: take_report(life, view, event, &effects); break;
    case LIFE_CAN_FETCH: choose_fetch(life, view, event->peer, &effects); break;
    case LIFE_STREAM_TRIMMED:
        /* A joining replica chooses its source: a leaver may lack this node's earlier writes. */
        effects.fetch_from = replica_life_has_state(life) ? event->peer : NODE_NONE;
        break;
    case LIFE_FETCHED: note_fetched(life, event->peer); break;
    case LIFE_VECTOR_ADOPTED:
        (void)advance_phase(life, ON_VECTOR); /* Needs no save: a replay adopts the vector again. */
        break;
    case LIFE_PEER_LOST: begin_resync(life, &effects); break;
    case LIFE_PEER_REMOVED:
    case LIFE_PEER_DRAINED: note_departure(life, event, &effects); break;
    case LIFE_SEAL_CHANGED:
        life->sealed = event->seal;
        life->seals = (struct vector){0};
        break;
    case LIFE_FILLED:
        life->filled = event->seal;
        effects.saves = true;
        break;
    case LIFE_RESHARDED:
        effects.logs_floor = advance_phase(life, ON_ACTIVATE);
        effects.floor = event->time;
        Q_MARK_IF(SUCCESSOR_TAKES_OVER, effects.logs_floor);
        break;
    }
    return effects;
}

bool replica_life_has_resynced_with(const struct replica_life *life, node_id peer)
{
    return has_resynced_with(life, peer);
}

bool replica_life_is_done(const struct replica_life *life,
                          const struct leaderless *core,
                          bool is_wanted,
                          bool is_saved)
{
    const bool has_left = replica_life_is_retired(life) && is_saved;
    if (!replica_life_has_state(life)) {
        return has_left;
    }
    const bool is_sealed = life->sealed != 0 && !life->needs_resync && is_wanted;
    return (has_left || is_sealed) && leaderless_has_applied_own(core);
}

bool replica_life_has_all_writes(const struct replica_life *life,
                                 const struct leaderless *core,
                                 const struct holders *holders)
{
    bool has =
        life->sealed != 0 && replica_life_is_synced(life) && leaderless_has_applied_own(core);
    for (size_t i = 0; i < holders->count && has; i++) {
        const origin_id origin = holders->members[i].origin;
        const size_t place = vector_place(&life->seals, origin);
        has = origin == core->self || (place < life->seals.count &&
                                       vector_covers(&core->applied, life->seals.entries[place]));
    }
    return has;
}

void replica_life_check(const struct replica_life *life,
                        const struct leaderless *core,
                        const struct cluster_shard *shard)
{
    Q_CHECK(life->phase >= LIFE_JOINING && life->phase <= LIFE_CANCELLED);
    Q_CHECK(life->resynced_count <= REPLICAS_MAX && !has_resynced_with(life, core->self));
    Q_CHECK(life->departed.count <= REPLICAS_MAX);
    Q_CHECK(life->sealed != 0 || life->seals.count == 0);
    Q_CHECK(life->rollback.accepted <= leaderless_own(core)->accepted);
    Q_CHECK(life->rollback.logged <= leaderless_own(core)->logged);
    if (!replica_life_has_state(life)) {
        /* Nothing has been written or streamed here. */
        Q_CHECK(!life->rollback.is_recovered);
        for (size_t i = 0; i < core->applied.count; i++) {
            Q_CHECK(core->origins[i].written == 0);
        }
    }
    if (replica_life_is_retired(life)) {
        Q_CHECK(!cluster_members_have(&shard->replicas, core->self));
        Q_CHECK(!cluster_members_have(&shard->target, core->self));
        Q_CHECK(leaderless_has_applied_own(core));
    }
    if (life->move != NULL) {
        move_step_check(life->move);
    }
}
