/* The clock that stamps this node's writes to leaderless shards, and how it is kept right.
 *
 * Peers refuse what is stamped 500 ms ahead of their time, so a node whose clock is wrong would be
 * of no use to anybody. Hence the nodes keep a time of their own: each carries it on by its
 * monotonic clock, tells it with every message, and goes to the median of all, forward at once, or
 * it waits. One wall clock changes next to nothing: each node draws the common time towards cluster
 * time by 0.5 %. When a majority of wall clocks step, it follows (copy_time.h).
 *
 * After a start a node first hears what time it is. When nobody is there it goes by its wall clock,
 * less what that was wrong by before. Its time is never far behind the ceiling that
 * it had given out times up to, whatever its wall clock says: else it could write nothing for as
 * long.
 */
#include "node/leaderless/copy_clock.h"

#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/leaderless/copy_time.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/rounds.h"
#include "node/links/cluster_clock.h"
#include "node/links/peers.h"

#define STATE_FORMAT 0x82
/* With the lead, from cluster version 2 on. */
#define STATE_FORMAT_LEAD 0x83
#define STATE_SIZE_MAX    34
/* In what a message tells of the time: copy_time.is_stepping. */
#define TOLD_STEPPING (UINT64_C(1) << 63)
/* Between two looks at what the peers' clocks show. */
#define LOOK_MS 100
/* Between two notes in the log of how wrong the wall clock is. */
#define SAVE_WALL_MS 1000
/* What was said longer ago is not gone by. */
#define FRESH_MS 5000
/* A difference that is left alone: the time that messages take is in it. */
#define TOLERANCE_MS 20
/* The most latency that is allowed for; with TOLERANCE_MS below half of ORIGIN_CLOCK_DRIFT_MS. */
#define LATENCY_MS_MAX 200
/* In 1,000 ms of time: towards cluster time. */
#define DRAW_PER_MILLE 5
/* After a start peers are waited for so long. */
#define PATIENCE_MS 2000
/* The downtime that a node may add to a step which it asks its peers to follow. */
#define RESTART_MS_MAX 600000
/* After the last write times are given out for so long without being asked for. */
#define WANTED_MS 5000
/* Beats and reports, while something was written lately or replicas move, and while somebody who is
 * away has not got it yet. */
#define PACE_MS      50
#define PACE_SLOW_MS 1000

/* ---- the common time ---- */

static int64_t own_wall_ahead(const struct node_context *ctx)
{
    const struct env *env = ctx->env;
    return (int64_t)env->wall_ms(env->context) - (int64_t)env->monotonic_ms(env->context);
}

struct clocks {
    size_t count;
    int64_t ahead_ms[CLUSTER_NODES_MAX + 1]; /* Ascending. */
};

static void add_clock(struct clocks *clocks, int64_t ahead_ms)
{
    size_t at = clocks->count++;
    for (; at > 0 && clocks->ahead_ms[at - 1] > ahead_ms; at--) {
        clocks->ahead_ms[at] = clocks->ahead_ms[at - 1];
    }
    clocks->ahead_ms[at] = ahead_ms;
}

static bool is_fresh(const struct node_context *ctx, const struct peer *peer)
{
    return peer->leaderless->has_wall &&
           ctx->now_ms <= peer->leaderless->wall_heard_at_ms + FRESH_MS;
}

/* A peer with a wrong wall clock may have started alone, and have taken its time from it. Of two
 * nodes one must follow the other all the same, or they would refuse each other's writes. */
static bool is_misled(const struct copies *copies, const struct peer *peer)
{
    return cluster_clock_outvotes(copies->links, peer) &&
           peer->leaderless->wall_ahead_ms > copies->time_ahead_ms + ORIGIN_CLOCK_DRIFT_MS &&
           (!peer->leaderless->is_wall_set || copies->stable.count > 2);
}

/* Those of the peers: all that were heard lately, or those that go by the common time. All nodes
 * with leaderless shards hear each other, so that they come to the same median. */
static void add_peers(const struct copies *copies, bool only_set, struct clocks *clocks)
{
    for (size_t i = 0; i < links_peer_count(copies->links); i++) {
        const struct peer *peer = links_peer_at(copies->links, i);
        if (is_fresh(copies->ctx, peer) && (peer->leaderless->is_wall_set || !only_set) &&
            !is_misled(copies, peer)) {
            add_clock(clocks, peer->leaderless->wall_ahead_ms);
        }
    }
}

/* Of an even number the later of the two, which is the same on both sides. */
static int64_t median(const struct clocks *clocks)
{
    return clocks->ahead_ms[clocks->count / 2];
}

static void tell_if_off(struct copies *copies, int64_t wall_ahead_ms)
{
    const int64_t off_ms = wall_ahead_ms - copies->time_ahead_ms;
    const bool is_off = off_ms > ORIGIN_CLOCK_DRIFT_MS || off_ms < -ORIGIN_CLOCK_DRIFT_MS;
    Q_MARK_IF(LEADERLESS_CLOCK_OFF, is_off);
    if (node_has_version(copies->ctx, CLUSTER_VERSION_2)) {
        return; /* cluster_clock.c tells, for all engines. */
    }
    if (is_off && !copies->is_wall_off) {
        log_event(LOG_WARN, "clock_off", "ms_ahead_of_the_cluster=%lld", (long long)off_ms);
    } else if (!is_off && copies->is_wall_off) {
        log_event(LOG_INFO, "clock_right", "ms_ahead_of_the_cluster=%lld", (long long)off_ms);
    }
    copies->is_wall_off = is_off;
}

static void follow_steps(struct copies *copies)
{
    for (size_t i = 0; i < links_peer_count(copies->links); i++) {
        const struct peer *peer = links_peer_at(copies->links, i);
        if (peer->leaderless->is_stepping && is_fresh(copies->ctx, peer) &&
            peer->leaderless->wall_ahead_ms > copies->time_ahead_ms + ORIGIN_CLOCK_DRIFT_MS) {
            copy_time_step(copies, peer->leaderless->wall_ahead_ms);
        }
    }
}

/* With such a ceiling in the log, a restart undoes at most ORIGIN_CLOCK_RESERVE_MS_MAX of the step.
 * A node without copies logs no ceiling, and refuses no writes. */
static bool is_step_durable(const struct copies *copies)
{
    return copies->count == 0 ||
           hlc_to_ms(copies->clock.ceiling) >= copies->copy_time.stepped_to_ms;
}

static bool are_all_steps_durable(const struct copies *copies)
{
    for (size_t i = 0; i < links_peer_count(copies->links); i++) {
        const struct peer *peer = links_peer_at(copies->links, i);
        if (is_fresh(copies->ctx, peer) && peer->leaderless->has_unstored_step) {
            return false;
        }
    }
    return is_step_durable(copies);
}

/* The one-way latency to the farthest peer. Its time seems behind by that much, and nodes that
 * waited for each other because of it would stop the time. */
static int64_t latency_ms(const struct copies *copies)
{
    int64_t most_ms = 0;
    for (size_t i = 0; i < links_peer_count(copies->links); i++) {
        const struct peer *peer = links_peer_at(copies->links, i);
        const int64_t its_ms = peer->connected ? peer->clock.sample.round_trip_ms / 2 : 0;
        most_ms = its_ms > most_ms ? its_ms : most_ms;
    }
    return most_ms < LATENCY_MS_MAX ? most_ms : LATENCY_MS_MAX;
}

/* `elapsed_ms` since the last look: time may stand still, and never goes back. */
static void go_with_the_others(struct copies *copies, uint64_t elapsed_ms)
{
    follow_steps(copies);
    const int64_t counted_ms = (int64_t)(elapsed_ms < 1000 ? elapsed_ms : 1000);
    struct clocks clocks = {.count = 0};
    add_clock(&clocks, copies->time_ahead_ms);
    add_peers(copies, true, &clocks);
    int64_t change_ms = median(&clocks) - copies->time_ahead_ms;
    /* Of an even number, those that are behind may hear other nodes, and so never come forward. */
    const int64_t lower_ms = clocks.ahead_ms[(clocks.count - 1) / 2] - copies->time_ahead_ms;
    if (change_ms < TOLERANCE_MS && lower_ms < -ORIGIN_CLOCK_DRIFT_MS / 2) {
        change_ms = lower_ms;
    }
    if (clocks.count >= copies->stable.count &&
        clocks.ahead_ms[0] > copies->time_ahead_ms - ORIGIN_CLOCK_DRIFT_MS &&
        are_all_steps_durable(copies)) {
        /* A majority is not enough: some of it may restart before they have stored the step. */
        copies->copy_time.is_stepping = false;
    }
    if (change_ms < TOLERANCE_MS && change_ms > -TOLERANCE_MS - latency_ms(copies)) {
        /* Whoever hears nobody must not go away from the others. */
        const bool may_draw = clocks.count > copies->stable.count / 2;
        const int64_t draw_ms = may_draw ? counted_ms * DRAW_PER_MILLE / 1000 : 0;
        change_ms = copy_time_target(copies) > copies->time_ahead_ms ? draw_ms : -draw_ms;
    }
    copies->time_ahead_ms += change_ms < -counted_ms ? -counted_ms : change_ms;
    copy_time_follow(copies, median(&clocks));
    tell_if_off(copies, own_wall_ahead(copies->ctx));
}

/* Nodes whose time is awaited, this one included. One that resumes alone has waited already for
 * those that are not connected. */
static size_t count_awaited(const struct copies *copies)
{
    const struct stable *stable = &copies->stable;
    const bool has_waited = copies->ctx->options.resume_alone && copies_may_run(copies);
    size_t count = 0;
    for (size_t i = 0; i < stable->count; i++) {
        const struct peer *peer = links_peer(copies->links, stable->reports[i].node);
        count += !has_waited || peer == NULL || peer->connected;
    }
    return count;
}

/* A wall clock that was behind may have been put right while the node was down. Its logged error is
 * ignored if it now shows a possible time: a node that is behind catches up at once, but one that
 * is ahead has to wait. */
static int64_t time_alone(const struct copies *copies, int64_t least_ms)
{
    const int64_t plain_ms = own_wall_ahead(copies->ctx) + (int64_t)copies->copy_time.lead_ms;
    const bool was_behind = plain_ms + ORIGIN_CLOCK_RESERVE_MS_MAX < copies->time_ahead_ms;
    return was_behind && plain_ms >= least_ms ? plain_ms : copies->time_ahead_ms;
}

/* Whether two nodes, and at least half of all, have estimated a time as late as this node's. A
 * stale lead or a wrong ceiling in a minority of the logs must not move the others. */
static bool is_time_supported(const struct copies *copies, const struct clocks *estimates)
{
    size_t count = 0;
    for (size_t i = 0; i < estimates->count; i++) {
        count += estimates->ahead_ms[i] >= copies->time_ahead_ms - ORIGIN_CLOCK_DRIFT_MS;
    }
    return count > 1 && 2 * count >= copies->stable.count;
}

/* Nodes that start together may hear different estimates. One that has chosen a time with a lead
 * cannot go back, so those that have chosen an earlier time must follow it. */
static void announce_lead(struct copies *copies, const struct clocks *estimates, int64_t median_ms)
{
    if (copy_time_lead_of(copies, median_ms) > 0 && is_time_supported(copies, estimates)) {
        copies->copy_time.is_stepping = true;
        copies_saw(copies, hlc_from_ms(copies_time_ms(copies))); /* Idle nodes tell no time. */
    }
}

/* By those who have a common time; when nobody has, all agree on one. Not before everybody has said
 * what time it is, or nobody will. */
static void set_clock(struct copies *copies)
{
    const struct env *env = copies->ctx->env;
    struct clocks set = {.count = 0};
    struct clocks all = {.count = 0};
    if (copies->clock_asked_ms == 0) {
        copies->clock_asked_ms = copies->ctx->now_ms;
        /* Read once: what others were told is what they go by, if the wall clock is set meanwhile.
         */
        copies->time_ahead_ms = own_wall_ahead(copies->ctx) - copies->wall_off_ms;
    }
    if (!cluster_clock_is_settled(copies->links)) {
        return;
    }
    const bool knows_lead = copies->copy_time.is_recovered || copies->clock.ceiling == 0;
    const bool is_confirmed = cluster_clock_is_confirmed(copies->links, 0);
    if (knows_lead && is_confirmed) {
        copies->time_ahead_ms = copy_time_target(copies);
    }
    add_peers(copies, true, &set);
    add_peers(copies, false, &all);
    add_clock(&all, copies->time_ahead_ms);
    if (all.count < count_awaited(copies) &&
        copies->ctx->now_ms < copies->clock_asked_ms + PATIENCE_MS) {
        return;
    }
    const int64_t least_ms = (int64_t)hlc_to_ms(copies->clock.ceiling) -
                             ORIGIN_CLOCK_RESERVE_MS_MAX - (int64_t)env->monotonic_ms(env->context);
    const bool is_alone = all.count == 1 && !is_confirmed;
    const int64_t median_ms =
        is_alone ? time_alone(copies, least_ms) : median(set.count > 0 ? &set : &all);
    copies->time_ahead_ms = median_ms > least_ms ? median_ms : least_ms;
    /* An unfinished step outlives a restart, unless the new time is so far past the logged one
     * that it may come from a wrong wall clock. */
    copies->copy_time.is_stepping =
        copies->copy_time.saved_is_stepping && median_ms < least_ms + RESTART_MS_MAX;
    if (is_confirmed && set.count == 0) {
        announce_lead(copies, &all, median_ms);
    } else if (is_confirmed) {
        /* The others' time comes with the lead that they have built up meanwhile. */
        copies->copy_time.lead_ms = copy_time_lead_of(copies, median_ms);
    }
    copies->is_clock_set = true;
    copies->looked_at_ms = copies->ctx->now_ms;
}

uint64_t copies_wall_ms(struct copies *copies)
{
    if (!copies->is_clock_set) {
        set_clock(copies);
    } else if (copies->ctx->now_ms >= copies->looked_at_ms + LOOK_MS) {
        go_with_the_others(copies, copies->ctx->now_ms - copies->looked_at_ms);
        copies->looked_at_ms = copies->ctx->now_ms;
    }
    return copies_time_ms(copies);
}

uint64_t copies_time_ms(const struct copies *copies)
{
    const struct env *env = copies->ctx->env;
    return (uint64_t)((int64_t)env->monotonic_ms(env->context) + copies->time_ahead_ms);
}

uint64_t copies_earliest_ms(struct copies *copies)
{
    const struct env *env = copies->ctx->env;
    const uint64_t own_ms = copies_wall_ms(copies);
    struct clocks others = {.count = 0};
    add_peers(copies, true, &others);
    if (others.count == 0) {
        return own_ms;
    }
    const uint64_t their_ms =
        (uint64_t)((int64_t)env->monotonic_ms(env->context) + median(&others));
    return their_ms < own_ms ? their_ms : own_ms;
}

uint64_t copies_tell_wall(struct copies *copies)
{
    const uint64_t wall_ms = copies_wall_ms(copies);
    const uint64_t stepping = copies->copy_time.is_stepping ? TOLD_STEPPING : 0;
    /* Only a set clock steps, so beside TOLD_STEPPING the lowest bit can mean "stored". */
    const bool is_unstored = stepping != 0 && !is_step_durable(copies) &&
                             node_has_version(copies->ctx, CLUSTER_VERSION_3);
    return stepping | wall_ms << 1 | (copies->is_clock_set && !is_unstored);
}

void copies_heard_wall(struct copies *copies, node_id from, uint64_t told)
{
    struct peer *peer = links_peer(copies->links, from);
    if (peer != NULL) {
        peer->leaderless->wall_ahead_ms =
            (int64_t)((told & ~TOLD_STEPPING) >> 1) - (int64_t)copies->ctx->now_ms;
        peer->leaderless->is_stepping = (told & TOLD_STEPPING) != 0;
        peer->leaderless->is_wall_set = (told & (TOLD_STEPPING | 1)) != 0;
        peer->leaderless->has_unstored_step = (told & (TOLD_STEPPING | 1)) == TOLD_STEPPING;
        peer->leaderless->wall_heard_at_ms = copies->ctx->now_ms;
        peer->leaderless->has_wall = true;
    }
}

/* ---- stamps ---- */

static bool may_stamp(const struct copies *copies)
{
    return copies->knows_stable && copies->is_clock_set;
}

bool copies_stamp(struct copies *copies, hlc_time after, hlc_time *out_time)
{
    const uint64_t wall_ms = copies_wall_ms(copies);
    copies->wanted_until_ms = copies->ctx->now_ms + WANTED_MS;
    if (!may_stamp(copies) ||
        origin_clock_stamp(&copies->clock, wall_ms, after, out_time) != Q_OK) {
        return false;
    }
    copies->first_stamp = copies->first_stamp != 0 ? copies->first_stamp : *out_time;
    return true;
}

bool copies_await_ceiling(const struct copies *copies)
{
    return copies_time_ms(copies) < copies->clock.resume_ms;
}

void copies_saw(struct copies *copies, hlc_time time)
{
    if (time > copies->newest) {
        copies->newest = time;
        copies_are_busy(copies);
    }
}

void copies_are_busy(struct copies *copies)
{
    copies->busy_until_ms = copies->ctx->now_ms + WANTED_MS;
    copies->wanted_until_ms = copies->ctx->now_ms + WANTED_MS;
    if (copies->beat_at_ms > copies->ctx->now_ms + PACE_MS) {
        copies->beat_at_ms = copies->ctx->now_ms + PACE_MS; /* It was set at the slow pace. */
    }
}

/* Such a peer's writes are refused here. It waits for the others only while it hears their time, so
 * they must keep reporting even if they have nothing else to say. */
static bool has_peer_ahead(const struct copies *copies)
{
    for (size_t i = 0; i < links_peer_count(copies->links); i++) {
        const struct peer *peer = links_peer_at(copies->links, i);
        if (is_fresh(copies->ctx, peer) && peer->leaderless->is_wall_set &&
            peer->leaderless->wall_ahead_ms > copies->time_ahead_ms + ORIGIN_CLOCK_DRIFT_MS) {
            return true;
        }
    }
    return false;
}

uint32_t copies_pace_ms(const struct copies *copies)
{
    if (copies->count > 0 && !may_stamp(copies)) {
        return PACE_MS;
    }
    /* A deletion is forgotten a millisecond later. */
    const bool is_clean = hlc_to_ms(copies->newest) + 1 < hlc_to_ms(copies->cleaned);
    const bool is_due = copies->clean_at_ms != 0 && copies->clean_at_ms <= copies_time_ms(copies);
    /* See copy_rejoin.h. */
    const bool is_comparing =
        copies->ctx->options.replaces_stopped && copies->ctx->now_ms < copies->busy_until_ms;
    const bool has_work = copies->is_moving || copies->is_parting || copies->transfer_count > 0 ||
                          is_due || is_comparing || (copies->newest != 0 && !is_clean);
    if (copies->count == 0 || !(has_work || has_peer_ahead(copies))) {
        return 0;
    }
    return copies->ctx->now_ms < copies->busy_until_ms ? PACE_MS : PACE_SLOW_MS;
}

/* Into the log: times up to the ceiling may be given out when it is durable. */
static void save_clock(struct copies *copies, hlc_time ceiling)
{
    copies->ceiling = ceiling;
    copies->wall_off_ms = own_wall_ahead(copies->ctx) - copies->time_ahead_ms;
    copies->wall_saved_at_ms = copies->ctx->now_ms;
    copies->copy_time.saved_lead_ms = copies->copy_time.lead_ms;
    copies->copy_time.saved_is_stepping = copies->copy_time.is_stepping;
    const bool has_lead = node_has_version(copies->ctx, CLUSTER_VERSION_2);
    uint8_t state[STATE_SIZE_MAX];
    struct writer w = writer_of(state, sizeof state);
    write_u8(&w, has_lead ? STATE_FORMAT_LEAD : STATE_FORMAT);
    write_u64(&w, copies->ceiling);
    write_u64(&w, copies->stable.time);
    write_u64(&w, (uint64_t)copies->wall_off_ms);
    if (has_lead) {
        write_u64(&w, copies->copy_time.lead_ms);
        write_u8(&w, copies->copy_time.is_stepping ? 1 : 0);
    }
    Q_CHECK(!w.failed);
    copies->clock_ticket =
        wal_append_state(copies->ctx->wal, GROUP_CLOCK, bytes_of(state, writer_size(&w)));
}

void copies_reserve(struct copies *copies)
{
    const uint64_t wall_ms = copies_wall_ms(copies);
    const bool is_wanted =
        copies->ctx->now_ms < copies->wanted_until_ms || !is_step_durable(copies);
    if (!is_wanted || copies->clock_ticket != 0 || !may_stamp(copies)) {
        return;
    }
    const hlc_time ceiling = origin_clock_reserve(&copies->clock, wall_ms);
    if (ceiling != 0) {
        save_clock(copies, ceiling);
    }
}

void copies_watch_wall(struct copies *copies)
{
    const int64_t change_ms =
        own_wall_ahead(copies->ctx) - copies->time_ahead_ms - copies->wall_off_ms;
    const bool is_known = change_ms < ORIGIN_CLOCK_DRIFT_MS && change_ms > -ORIGIN_CLOCK_DRIFT_MS &&
                          copies->copy_time.saved_lead_ms == copies->copy_time.lead_ms &&
                          copies->copy_time.saved_is_stepping == copies->copy_time.is_stepping;
    if (copies->is_clock_set && !is_known && copies->clock_ticket == 0 &&
        copies->ctx->now_ms >= copies->wall_saved_at_ms + SAVE_WALL_MS) {
        save_clock(copies, copies->clock.asked);
    }
}

void copies_reserved(struct copies *copies)
{
    if (copies->clock_ticket != 0 && copies->clock_ticket <= wal_durable(copies->ctx->wal)) {
        copies->clock_ticket = 0;
        origin_clock_reserved(&copies->clock, copies->ceiling);
        rounds_hurry(copies);
    }
}

bool copies_recover_clock(struct copies *copies, struct bytes state)
{
    struct reader r = reader_of(state);
    const uint8_t format = read_u8(&r);
    const bool has_lead = format == STATE_FORMAT_LEAD;
    const hlc_time ceiling = read_u64(&r);
    const hlc_time stable = read_u64(&r);
    const int64_t wall_off_ms = (int64_t)read_u64(&r);
    const uint64_t lead_ms = has_lead ? read_u64(&r) : 0;
    const bool is_stepping = has_lead && read_u8(&r) != 0;
    if ((format != STATE_FORMAT && !has_lead) || !reader_is_done(&r)) {
        return false;
    }
    origin_clock_init(&copies->clock, ceiling, ORIGIN_CLOCK_DRIFT_MS);
    stable_adopt(&copies->stable, stable);
    copies->knows_stable = true;
    copies->wall_off_ms = wall_off_ms;
    copies->copy_time = (struct copy_time){.lead_ms = lead_ms,
                                           .saved_lead_ms = lead_ms,
                                           .is_recovered = has_lead,
                                           .saved_is_stepping = is_stepping};
    return true;
}

bool copies_know_time(const struct copies *copies)
{
    return copies->count > 0 && copies->is_clock_set;
}
