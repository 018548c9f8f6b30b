/* The clock that stamps this node's writes to leaderless shards, and how it is kept right.
 *
 * Peers refuse what is stamped 500 ms ahead of their time, so a node whose clock is wrong would be
 * of no use to anybody. Hence the nodes keep a time of their own: each carries it on by its
 * monotonic clock, tells it with every message, and goes to the median of all, forward at once, or
 * it waits. One wall clock changes next to nothing: each node draws the common time towards cluster
 * time by 0.5 %. When a majority of wall clocks step, it follows (time_lead.h).
 *
 * After a start a node first hears what time it is. When nobody is there it goes by its wall clock,
 * less what that was wrong by before. Its time is never far behind the ceiling that
 * it had given out times up to, whatever its wall clock says: else it could write nothing for as
 * long.
 */
#include "node/leaderless/clock_driver.h"

#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/rounds.h"
#include "node/leaderless/time_lead.h"
#include "node/links/cluster_clock.h"
#include "node/links/peers.h"

#define STATE_FORMAT 0x82
/* With the lead, from cluster version 2 on. */
#define STATE_FORMAT_LEAD 0x83
#define STATE_SIZE_MAX    34
/* In what a message tells of the time: leaderless_time.is_stepping. */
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
static bool is_misled(const struct leaderless_shards *shards, const struct peer *peer)
{
    return cluster_clock_outvotes(shards->links, peer) &&
           peer->leaderless->wall_ahead_ms > shards->time_ahead_ms + ORIGIN_CLOCK_DRIFT_MS &&
           (!peer->leaderless->is_wall_set || shards->stable.count > 2);
}

/* Those of the peers: all that were heard lately, or those that go by the common time. All nodes
 * with leaderless shards hear each other, so that they come to the same median. */
static void add_peers(const struct leaderless_shards *shards, bool only_set, struct clocks *clocks)
{
    for (size_t i = 0; i < links_peer_count(shards->links); i++) {
        const struct peer *peer = links_peer_at(shards->links, i);
        if (is_fresh(shards->ctx, peer) && (peer->leaderless->is_wall_set || !only_set) &&
            !is_misled(shards, peer)) {
            add_clock(clocks, peer->leaderless->wall_ahead_ms);
        }
    }
}

/* Of an even number the later of the two, which is the same on both sides. */
static int64_t median(const struct clocks *clocks)
{
    return clocks->ahead_ms[clocks->count / 2];
}

static void tell_if_off(struct leaderless_shards *shards, int64_t wall_ahead_ms)
{
    const int64_t off_ms = wall_ahead_ms - shards->time_ahead_ms;
    const bool is_off = off_ms > ORIGIN_CLOCK_DRIFT_MS || off_ms < -ORIGIN_CLOCK_DRIFT_MS;
    Q_MARK_IF(LEADERLESS_CLOCK_OFF, is_off);
    if (node_has_version(shards->ctx, CLUSTER_VERSION_2)) {
        return; /* cluster_clock.c tells, for all engines. */
    }
    if (is_off && !shards->is_wall_off) {
        log_event(LOG_WARN, "clock_off", "ms_ahead_of_the_cluster=%lld", (long long)off_ms);
    } else if (!is_off && shards->is_wall_off) {
        log_event(LOG_INFO, "clock_right", "ms_ahead_of_the_cluster=%lld", (long long)off_ms);
    }
    shards->is_wall_off = is_off;
}

static void follow_steps(struct leaderless_shards *shards)
{
    for (size_t i = 0; i < links_peer_count(shards->links); i++) {
        const struct peer *peer = links_peer_at(shards->links, i);
        if (peer->leaderless->is_stepping && is_fresh(shards->ctx, peer) &&
            peer->leaderless->wall_ahead_ms > shards->time_ahead_ms + ORIGIN_CLOCK_DRIFT_MS) {
            leaderless_time_step(shards, peer->leaderless->wall_ahead_ms);
        }
    }
}

/* With such a ceiling in the log, a restart undoes at most ORIGIN_CLOCK_RESERVE_MS_MAX of the step.
 * A node without replicas logs no ceiling, and refuses no writes. */
static bool is_step_durable(const struct leaderless_shards *shards)
{
    return shards->count == 0 ||
           hlc_to_ms(shards->clock.ceiling) >= shards->leaderless_time.stepped_to_ms;
}

static bool are_all_steps_durable(const struct leaderless_shards *shards)
{
    for (size_t i = 0; i < links_peer_count(shards->links); i++) {
        const struct peer *peer = links_peer_at(shards->links, i);
        if (is_fresh(shards->ctx, peer) && peer->leaderless->has_unstored_step) {
            return false;
        }
    }
    return is_step_durable(shards);
}

/* The one-way latency to the farthest peer. Its time seems behind by that much, and nodes that
 * waited for each other because of it would stop the time. */
static int64_t latency_ms(const struct leaderless_shards *shards)
{
    int64_t most_ms = 0;
    for (size_t i = 0; i < links_peer_count(shards->links); i++) {
        const struct peer *peer = links_peer_at(shards->links, i);
        const int64_t its_ms = peer->connected ? peer->clock.sample.round_trip_ms / 2 : 0;
        most_ms = its_ms > most_ms ? its_ms : most_ms;
    }
    return most_ms < LATENCY_MS_MAX ? most_ms : LATENCY_MS_MAX;
}

/* `elapsed_ms` since the last look: time may stand still, and never goes back. */
static void go_with_the_others(struct leaderless_shards *shards, uint64_t elapsed_ms)
{
    follow_steps(shards);
    const int64_t counted_ms = (int64_t)(elapsed_ms < 1000 ? elapsed_ms : 1000);
    struct clocks clocks = {.count = 0};
    add_clock(&clocks, shards->time_ahead_ms);
    add_peers(shards, true, &clocks);
    int64_t change_ms = median(&clocks) - shards->time_ahead_ms;
    /* Of an even number, those that are behind may hear other nodes, and so never come forward. */
    const int64_t lower_ms = clocks.ahead_ms[(clocks.count - 1) / 2] - shards->time_ahead_ms;
    if (change_ms < TOLERANCE_MS && lower_ms < -ORIGIN_CLOCK_DRIFT_MS / 2) {
        change_ms = lower_ms;
    }
    if (clocks.count >= shards->stable.count &&
        clocks.ahead_ms[0] > shards->time_ahead_ms - ORIGIN_CLOCK_DRIFT_MS &&
        are_all_steps_durable(shards)) {
        /* A majority is not enough: some of it may restart before they have stored the step. */
        shards->leaderless_time.is_stepping = false;
    }
    if (change_ms < TOLERANCE_MS && change_ms > -TOLERANCE_MS - latency_ms(shards)) {
        /* Whoever hears nobody must not go away from the others. */
        const bool may_draw = clocks.count > shards->stable.count / 2;
        const int64_t draw_ms = may_draw ? counted_ms * DRAW_PER_MILLE / 1000 : 0;
        change_ms = leaderless_time_target(shards) > shards->time_ahead_ms ? draw_ms : -draw_ms;
    }
    shards->time_ahead_ms += change_ms < -counted_ms ? -counted_ms : change_ms;
    leaderless_time_follow(shards, median(&clocks));
    tell_if_off(shards, shards->wall_ahead_ms);
}

/* Nodes whose time is awaited, this one included. One that resumes alone has waited already for
 * those that are not connected. */
static size_t count_awaited(const struct leaderless_shards *shards)
{
    const struct stable *stable = &shards->stable;
    const bool has_waited = shards->ctx->options.resume_alone && leaderless_shards_may_run(shards);
    size_t count = 0;
    for (size_t i = 0; i < stable->count; i++) {
        const struct peer *peer = links_peer(shards->links, stable->reports[i].node);
        count += !has_waited || peer == NULL || peer->connected;
    }
    return count;
}

/* A wall clock that was behind may have been put right while the node was down. Its logged error is
 * ignored if it now shows a possible time: a node that is behind catches up at once, but one that
 * is ahead has to wait. */
static int64_t time_alone(const struct leaderless_shards *shards, int64_t least_ms)
{
    const int64_t plain_ms = shards->wall_ahead_ms + (int64_t)shards->leaderless_time.lead_ms;
    const bool was_behind = plain_ms + ORIGIN_CLOCK_RESERVE_MS_MAX < shards->time_ahead_ms;
    return was_behind && plain_ms >= least_ms ? plain_ms : shards->time_ahead_ms;
}

/* Whether two nodes, and at least half of all, have estimated a time as late as this node's. A
 * stale lead or a wrong ceiling in a minority of the logs must not move the others. */
static bool is_time_supported(const struct leaderless_shards *shards,
                              const struct clocks *estimates)
{
    size_t count = 0;
    for (size_t i = 0; i < estimates->count; i++) {
        count += estimates->ahead_ms[i] >= shards->time_ahead_ms - ORIGIN_CLOCK_DRIFT_MS;
    }
    return count > 1 && 2 * count >= shards->stable.count;
}

/* Nodes that start together may hear different estimates. One that has chosen a time with a lead
 * cannot go back, so those that have chosen an earlier time must follow it. */
static void announce_lead(struct leaderless_shards *shards,
                          const struct clocks *estimates,
                          int64_t median_ms)
{
    if (leaderless_time_lead_of(shards, median_ms) > 0 && is_time_supported(shards, estimates)) {
        shards->leaderless_time.is_stepping = true;
        leaderless_note_write(
            shards, hlc_from_ms(leaderless_clock_peek_ms(shards))); /* Idle nodes tell no time. */
    }
}

/* By those who have a common time; when nobody has, all agree on one. Not before everybody has said
 * what time it is, or nobody will. */
static void set_clock(struct leaderless_shards *shards)
{
    const struct env *env = shards->ctx->env;
    struct clocks set = {.count = 0};
    struct clocks all = {.count = 0};
    if (shards->clock_asked_ms == 0) {
        shards->clock_asked_ms = shards->ctx->now_ms;
        /* Read once: what others were told is what they go by, if the wall clock is set meanwhile.
         */
        shards->time_ahead_ms = shards->wall_ahead_ms - shards->wall_off_ms;
    }
    if (!cluster_clock_is_settled(shards->links)) {
        return;
    }
    const bool knows_lead = shards->leaderless_time.is_recovered || shards->clock.ceiling == 0;
    const bool is_confirmed = cluster_clock_is_confirmed(shards->links, 0);
    if (knows_lead && is_confirmed) {
        shards->time_ahead_ms = leaderless_time_target(shards);
    }
    add_peers(shards, true, &set);
    add_peers(shards, false, &all);
    add_clock(&all, shards->time_ahead_ms);
    if (all.count < count_awaited(shards) &&
        shards->ctx->now_ms < shards->clock_asked_ms + PATIENCE_MS) {
        return;
    }
    const int64_t least_ms = (int64_t)hlc_to_ms(shards->clock.ceiling) -
                             ORIGIN_CLOCK_RESERVE_MS_MAX - (int64_t)env->monotonic_ms(env->context);
    const bool is_alone = all.count == 1 && !is_confirmed;
    const int64_t median_ms =
        is_alone ? time_alone(shards, least_ms) : median(set.count > 0 ? &set : &all);
    shards->time_ahead_ms = median_ms > least_ms ? median_ms : least_ms;
    /* An unfinished step outlives a restart, unless the new time is so far past the logged one
     * that it may come from a wrong wall clock. */
    shards->leaderless_time.is_stepping =
        shards->leaderless_time.saved_is_stepping && median_ms < least_ms + RESTART_MS_MAX;
    if (is_confirmed && set.count == 0) {
        announce_lead(shards, &all, median_ms);
    } else if (is_confirmed) {
        /* The others' time comes with the lead that they have built up meanwhile. */
        shards->leaderless_time.lead_ms = leaderless_time_lead_of(shards, median_ms);
    }
    shards->is_clock_set = true;
    shards->looked_at_ms = shards->ctx->now_ms;
}

static void read_clocks(struct leaderless_shards *shards)
{
    const struct env *env = shards->ctx->env;
    const uint64_t cluster_ms = cluster_clock_now(shards->links);
    shards->cluster_ahead_ms = (int64_t)(cluster_ms - env->monotonic_ms(env->context));
    shards->wall_ahead_ms = own_wall_ahead(shards->ctx);
}

uint64_t leaderless_clock_now_ms(struct leaderless_shards *shards)
{
    if (!shards->is_clock_set) {
        read_clocks(shards);
        set_clock(shards);
    } else if (shards->ctx->now_ms >= shards->looked_at_ms + LOOK_MS) {
        read_clocks(shards);
        go_with_the_others(shards, shards->ctx->now_ms - shards->looked_at_ms);
        shards->looked_at_ms = shards->ctx->now_ms;
    }
    return leaderless_clock_peek_ms(shards);
}

uint64_t leaderless_clock_peek_ms(const struct leaderless_shards *shards)
{
    const struct env *env = shards->ctx->env;
    return (uint64_t)((int64_t)env->monotonic_ms(env->context) + shards->time_ahead_ms);
}

uint64_t leaderless_clock_earliest_ms(struct leaderless_shards *shards)
{
    const struct env *env = shards->ctx->env;
    const uint64_t own_ms = leaderless_clock_now_ms(shards);
    struct clocks others = {.count = 0};
    add_peers(shards, true, &others);
    if (others.count == 0) {
        return own_ms;
    }
    const uint64_t their_ms =
        (uint64_t)((int64_t)env->monotonic_ms(env->context) + median(&others));
    return their_ms < own_ms ? their_ms : own_ms;
}

uint64_t leaderless_clock_announce(struct leaderless_shards *shards)
{
    const uint64_t wall_ms = leaderless_clock_now_ms(shards);
    const uint64_t stepping = shards->leaderless_time.is_stepping ? TOLD_STEPPING : 0;
    /* Only a set clock steps, so beside TOLD_STEPPING the lowest bit can mean "stored". */
    const bool is_unstored = stepping != 0 && !is_step_durable(shards) &&
                             node_has_version(shards->ctx, CLUSTER_VERSION_3);
    return stepping | wall_ms << 1 | (shards->is_clock_set && !is_unstored);
}

void leaderless_clock_heard(struct leaderless_shards *shards, node_id from, uint64_t told)
{
    struct peer *peer = links_peer(shards->links, from);
    if (peer != NULL) {
        peer->leaderless->wall_ahead_ms =
            (int64_t)((told & ~TOLD_STEPPING) >> 1) - (int64_t)shards->ctx->now_ms;
        peer->leaderless->is_stepping = (told & TOLD_STEPPING) != 0;
        peer->leaderless->is_wall_set = (told & (TOLD_STEPPING | 1)) != 0;
        peer->leaderless->has_unstored_step = (told & (TOLD_STEPPING | 1)) == TOLD_STEPPING;
        peer->leaderless->wall_heard_at_ms = shards->ctx->now_ms;
        peer->leaderless->has_wall = true;
    }
}

/* ---- stamps ---- */

static bool may_stamp(const struct leaderless_shards *shards)
{
    return shards->knows_stable && shards->is_clock_set;
}

bool leaderless_clock_stamp(struct leaderless_shards *shards, hlc_time after, hlc_time *out_time)
{
    const uint64_t wall_ms = leaderless_clock_now_ms(shards);
    shards->wanted_until_ms = shards->ctx->now_ms + WANTED_MS;
    if (!may_stamp(shards) ||
        origin_clock_stamp(&shards->clock, wall_ms, after, out_time) != Q_OK) {
        return false;
    }
    shards->first_stamp = shards->first_stamp != 0 ? shards->first_stamp : *out_time;
    return true;
}

bool leaderless_clock_awaits_ceiling(const struct leaderless_shards *shards)
{
    return leaderless_clock_peek_ms(shards) < shards->clock.resume_ms;
}

void leaderless_note_write(struct leaderless_shards *shards, hlc_time time)
{
    if (time > shards->newest) {
        shards->newest = time;
        leaderless_shards_are_busy(shards);
    }
}

void leaderless_shards_are_busy(struct leaderless_shards *shards)
{
    shards->busy_until_ms = shards->ctx->now_ms + WANTED_MS;
    shards->wanted_until_ms = shards->ctx->now_ms + WANTED_MS;
    if (shards->beat_at_ms > shards->ctx->now_ms + PACE_MS) {
        shards->beat_at_ms = shards->ctx->now_ms + PACE_MS; /* It was set at the slow pace. */
    }
}

/* Such a peer's writes are refused here. It waits for the others only while it hears their time, so
 * they must keep reporting even if they have nothing else to say. */
static bool has_peer_ahead(const struct leaderless_shards *shards)
{
    for (size_t i = 0; i < links_peer_count(shards->links); i++) {
        const struct peer *peer = links_peer_at(shards->links, i);
        if (is_fresh(shards->ctx, peer) && peer->leaderless->is_wall_set &&
            peer->leaderless->wall_ahead_ms > shards->time_ahead_ms + ORIGIN_CLOCK_DRIFT_MS) {
            return true;
        }
    }
    return false;
}

uint32_t leaderless_shards_pace_ms(const struct leaderless_shards *shards)
{
    if (shards->count > 0 && !may_stamp(shards)) {
        return PACE_MS;
    }
    /* A deletion is forgotten a millisecond later. */
    const bool is_clean = hlc_to_ms(shards->newest) + 1 < hlc_to_ms(shards->cleaned);
    const bool is_due =
        shards->clean_at_ms != 0 && shards->clean_at_ms <= leaderless_clock_peek_ms(shards);
    /* See rejoin.h. */
    const bool is_comparing =
        shards->ctx->options.replaces_stopped && shards->ctx->now_ms < shards->busy_until_ms;
    const bool has_work = shards->is_moving || shards->has_departed || shards->transfer_count > 0 ||
                          is_due || is_comparing || (shards->newest != 0 && !is_clean);
    if (shards->count == 0 || !(has_work || has_peer_ahead(shards))) {
        return 0;
    }
    return shards->ctx->now_ms < shards->busy_until_ms ? PACE_MS : PACE_SLOW_MS;
}

/* Into the log: times up to the ceiling may be given out when it is durable. */
static void save_clock(struct leaderless_shards *shards, hlc_time ceiling)
{
    shards->ceiling = ceiling;
    shards->wall_off_ms = own_wall_ahead(shards->ctx) - shards->time_ahead_ms;
    shards->wall_saved_at_ms = shards->ctx->now_ms;
    shards->leaderless_time.saved_lead_ms = shards->leaderless_time.lead_ms;
    shards->leaderless_time.saved_is_stepping = shards->leaderless_time.is_stepping;
    const bool has_lead = node_has_version(shards->ctx, CLUSTER_VERSION_2);
    uint8_t state[STATE_SIZE_MAX];
    struct writer w = writer_of(state, sizeof state);
    write_u8(&w, has_lead ? STATE_FORMAT_LEAD : STATE_FORMAT);
    write_u64(&w, shards->ceiling);
    write_u64(&w, shards->stable.time);
    write_u64(&w, (uint64_t)shards->wall_off_ms);
    if (has_lead) {
        write_u64(&w, shards->leaderless_time.lead_ms);
        write_u8(&w, shards->leaderless_time.is_stepping ? 1 : 0);
    }
    Q_CHECK(!w.failed);
    shards->clock_ticket =
        wal_append_state(shards->ctx->wal, GROUP_CLOCK, bytes_of(state, writer_size(&w)));
}

void leaderless_clock_reserve(struct leaderless_shards *shards)
{
    const uint64_t wall_ms = leaderless_clock_now_ms(shards);
    const bool is_wanted =
        shards->ctx->now_ms < shards->wanted_until_ms || !is_step_durable(shards);
    if (!is_wanted || shards->clock_ticket != 0 || !may_stamp(shards)) {
        return;
    }
    const hlc_time ceiling = origin_clock_reserve(&shards->clock, wall_ms);
    if (ceiling != 0) {
        save_clock(shards, ceiling);
    }
}

void leaderless_clock_watch_wall(struct leaderless_shards *shards)
{
    const int64_t change_ms =
        own_wall_ahead(shards->ctx) - shards->time_ahead_ms - shards->wall_off_ms;
    const bool is_known =
        change_ms < ORIGIN_CLOCK_DRIFT_MS && change_ms > -ORIGIN_CLOCK_DRIFT_MS &&
        shards->leaderless_time.saved_lead_ms == shards->leaderless_time.lead_ms &&
        shards->leaderless_time.saved_is_stepping == shards->leaderless_time.is_stepping;
    if (shards->is_clock_set && !is_known && shards->clock_ticket == 0 &&
        shards->ctx->now_ms >= shards->wall_saved_at_ms + SAVE_WALL_MS) {
        save_clock(shards, shards->clock.asked);
    }
}

void leaderless_clock_reserved(struct leaderless_shards *shards)
{
    if (shards->clock_ticket != 0 && shards->clock_ticket <= wal_durable(shards->ctx->wal)) {
        shards->clock_ticket = 0;
        origin_clock_reserved(&shards->clock, shards->ceiling);
        rounds_hurry(shards);
    }
}

bool leaderless_clock_recover(struct leaderless_shards *shards, struct bytes state)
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
    origin_clock_init(&shards->clock, ceiling, ORIGIN_CLOCK_DRIFT_MS);
    stable_adopt(&shards->stable, stable);
    shards->knows_stable = true;
    shards->wall_off_ms = wall_off_ms;
    shards->leaderless_time = (struct leaderless_time){.lead_ms = lead_ms,
                                                       .saved_lead_ms = lead_ms,
                                                       .is_recovered = has_lead,
                                                       .saved_is_stepping = is_stepping};
    return true;
}

bool leaderless_clock_is_set(const struct leaderless_shards *shards)
{
    return shards->count > 0 && shards->is_clock_set;
}
