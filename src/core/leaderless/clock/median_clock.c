/* Keeps a node's leaderless time near the median of all nodes' times (median_clock.h). A step is a
 * jump forward to cluster time, the lead is how far this clock stays ahead of cluster time, and the
 * ceiling is the logged upper bound of its timestamps. */
#include "core/leaderless/clock/median_clock.h"

#include "base/check.h"
#include "base/err.h"
#include "base/limits.h"
#include "base/mark.h"
#include "base/min_max.h"

/* An announcement is STEPPING_BIT | time << 1 | SET_BIT. Only a set clock steps, so beside
 * STEPPING_BIT the lowest bit says instead that the step is durable. Stamp time is announced as
 * STAMPS_BIT | time << 1. */
#define STEPPING_BIT (UINT64_C(1) << 63)
#define STAMPS_BIT   (UINT64_C(1) << 62)
#define SET_BIT      UINT64_C(1)

#define SAMPLE_AGE_MS_MAX 5000
/* For this long after a sample, announcements of an earlier time are ignored as reordered. Later
 * ones count, because a restarted peer's time may have gone back. */
#define OVERTAKING_MS 1000
/* A smaller difference from the median may be only the delay of messages. */
#define TOLERANCE_MS 20
/* The most latency that is allowed for; with TOLERANCE_MS below half of ORIGIN_CLOCK_DRIFT_MS. */
#define LATENCY_MS_MAX 200
/* The most elapsed time that one adjustment accounts for. */
#define ELAPSED_MS_MAX 1000
#define SLEW_PER_MILLE 5
#define LISTEN_MS      2000
/* The downtime that a node may add to a step which it asks its peers to follow. */
#define RESTART_MS_MAX 600000
#define LEAD_UNIT_MS   1000
/* Interval between polls of the wall clocks while no majority confirms a change. */
#define POLL_MS 1000
/* Least interval between logged records that reserve no new timestamps. */
#define SAVE_MS 1000

/* The phases that may follow each phase, a bit each. */
static const unsigned TRANSITIONS[] = {
    [MEDIAN_IDLE] = 1U << MEDIAN_LISTENING,
    [MEDIAN_LISTENING] = 1U << MEDIAN_GUESSING | 1U << MEDIAN_FOLLOWING,
    [MEDIAN_GUESSING] = 1U << MEDIAN_FOLLOWING,
    [MEDIAN_FOLLOWING] = 1U << MEDIAN_STEPPING,
    [MEDIAN_STEPPING] = 1U << MEDIAN_STEPPING | 1U << MEDIAN_FOLLOWING,
};

struct offsets {
    size_t count;
    int64_t ms[CLUSTER_NODES_MAX + 1]; /* Ascending. */
};

static void enter_phase(struct median_clock *clock, enum median_phase phase)
{
    Q_CHECK((TRANSITIONS[clock->phase] >> phase & 1) != 0);
    clock->phase = phase;
}

/* ---- samples ---- */

static void add_offset(struct offsets *offsets, int64_t offset_ms)
{
    Q_CHECK(offsets->count <= CLUSTER_NODES_MAX);
    size_t at = offsets->count++;
    for (; at > 0 && offsets->ms[at - 1] > offset_ms; at--) {
        offsets->ms[at] = offsets->ms[at - 1];
    }
    offsets->ms[at] = offset_ms;
}

/* With an even count, takes the later middle value, so that in a cluster of two both nodes choose
 * the same. */
static int64_t median_offset(const struct offsets *offsets)
{
    return offsets->ms[offsets->count / 2];
}

/* Whether to ignore a peer that is far ahead and has a wrong wall clock: it may have started alone
 * and taken its time from that clock. With only two nodes, one must follow the other anyway, or
 * they would refuse each other's writes. */
static bool is_falseticker(const struct median_clock *clock,
                           const struct median_view *view,
                           const struct median_sample *sample)
{
    return sample->is_outvoted && sample->offset_ms > clock->offset_ms + ORIGIN_CLOCK_DRIFT_MS &&
           (!sample->is_set || view->node_count > 2);
}

static struct offsets peer_offsets(const struct median_clock *clock,
                                   const struct median_view *view,
                                   bool with_estimates)
{
    struct offsets offsets = {.count = 0};
    for (size_t i = 0; i < view->sample_count; i++) {
        const struct median_sample *sample = &view->samples[i];
        if (view->now_ms < sample->expires_at_ms && (sample->is_set || with_estimates) &&
            !is_falseticker(clock, view, sample)) {
            add_offset(&offsets, sample->offset_ms);
        }
    }
    return offsets;
}

static uint64_t lead_of(const struct median_view *view, int64_t offset_ms)
{
    const int64_t over_ms = offset_ms - view->cluster_offset_ms + LEAD_UNIT_MS / 2;
    return over_ms > 0 ? (uint64_t)over_ms / LEAD_UNIT_MS * LEAD_UNIT_MS : 0;
}

static int64_t target_offset(const struct median_clock *clock, const struct median_view *view)
{
    return view->cluster_offset_ms + (int64_t)clock->lead_ms;
}

/* Keeps stamp time at the timestamps that were reserved or issued, though leaderless time is set to
 * an earlier time. */
static void keep_stamps(struct median_clock *clock, const struct median_view *view)
{
    const uint64_t reserved_ms = hlc_to_ms(clock->stamps.asked);
    const uint64_t issued_ms = clock->first_stamp != 0 ? hlc_to_ms(clock->stamps.hlc.last) : 0;
    median_clock_raise_stamps(
        clock, view->exact_now_ms,
        max_u64(issued_ms, minus_u64(reserved_ms, ORIGIN_CLOCK_RESERVE_MS_MAX)));
}

/* ---- LISTENING and GUESSING ---- */

/* The logged ceiling, as far as it binds leaderless time. */
static uint64_t saved_time_ms(const struct median_clock *clock)
{
    return hlc_to_ms(clock->saved.ceiling) - clock->saved.ahead_ms;
}

/* Keys may have expired by the logged time, so the clock never starts far behind that. */
static int64_t least_offset(const struct median_clock *clock, const struct median_view *view)
{
    return (int64_t)saved_time_ms(clock) - ORIGIN_CLOCK_RESERVE_MS_MAX -
           (int64_t)view->exact_now_ms;
}

/* Estimates the offset at a start. A wall clock that was behind may have been corrected while the
 * node was down, so its logged error is ignored if it shows a plausible time. That errs on the safe
 * side: a node that is behind catches up at once, but one that is ahead has to wait. */
static int64_t first_estimate(const struct median_clock *clock, const struct median_view *view)
{
    const int64_t corrected_ms = view->wall_offset_ms - clock->saved.wall_error_ms;
    const int64_t plain_ms = view->wall_offset_ms + (int64_t)clock->lead_ms;
    const bool was_behind = plain_ms + ORIGIN_CLOCK_RESERVE_MS_MAX < corrected_ms;
    return was_behind && plain_ms >= least_offset(clock, view) ? plain_ms : corrected_ms;
}

/* Whether two nodes, and at least half of all, have estimated a time as late as this node's. A
 * stale lead or a wrong ceiling in a minority of the logs must not move the others. */
static bool is_supported(const struct median_clock *clock,
                         const struct median_view *view,
                         const struct offsets *estimates)
{
    size_t count = 0;
    for (size_t i = 0; i < estimates->count; i++) {
        count += estimates->ms[i] >= clock->offset_ms - ORIGIN_CLOCK_DRIFT_MS;
    }
    return count > 1 && 2 * count >= view->node_count;
}

/* Of two middle estimates that disagree, the later one could expire keys early. So the earlier one
 * counts, unless the log proves it wrong, or the node has had no keys yet. */
static int64_t median_estimate(const struct median_clock *clock,
                               const struct median_view *view,
                               const struct offsets *estimates)
{
    const int64_t earlier_ms = estimates->ms[(estimates->count - 1) / 2];
    const int64_t later_ms = median_offset(estimates);
    const bool is_plausible = saved_time_ms(clock) != 0 && earlier_ms >= least_offset(clock, view);
    return is_plausible && earlier_ms + ORIGIN_CLOCK_DRIFT_MS < later_ms ? earlier_ms : later_ms;
}

/* Adopts the median of the peers that follow one, or else that of all estimates. The result is a
 * guess as long as nodes are missing whose clocks could contradict it. */
static void try_to_set(struct median_clock *clock,
                       const struct median_view *view,
                       struct median_effects *effects)
{
    const bool is_confirmed = view->is_cluster_confirmed;
    if (is_confirmed && (clock->is_lead_recovered || saved_time_ms(clock) == 0)) {
        clock->offset_ms = target_offset(clock, view);
    }
    const struct offsets set = peer_offsets(clock, view, false);
    struct offsets all = peer_offsets(clock, view, true);
    add_offset(&all, clock->offset_ms);
    const bool is_guess = view->peers_follow_stamps && !is_confirmed && set.count == 0 &&
                          all.count < view->node_count;
    if (is_guess && clock->phase == MEDIAN_GUESSING) {
        clock->listens_until_ms = view->now_ms + LISTEN_MS;
        return;
    }
    if (all.count < view->awaited_count && view->now_ms < clock->listens_until_ms) {
        return;
    }
    const int64_t least_ms = least_offset(clock, view);
    const int64_t median_ms =
        set.count > 0 ? median_offset(&set) : median_estimate(clock, view, &all);
    clock->offset_ms = median_ms > least_ms ? median_ms : least_ms;
    if (is_guess) {
        enter_phase(clock, MEDIAN_GUESSING);
        return;
    }
    enter_phase(clock, MEDIAN_FOLLOWING);
    /* An unfinished step outlives a restart, unless the new time is so far past the logged one
     * that it may come from a wrong wall clock. */
    if (clock->saved.is_stepping && median_ms < least_ms + RESTART_MS_MAX) {
        enter_phase(clock, MEDIAN_STEPPING);
    }
    if (is_confirmed && set.count > 0) {
        clock->lead_ms = lead_of(view, median_ms); /* The peers' lead may have changed. */
    } else if (is_confirmed && lead_of(view, median_ms) > 0 && is_supported(clock, view, &all)) {
        /* Nodes that start together may hear different estimates. This one cannot go back, so
         * those that have chosen an earlier time must follow it. */
        enter_phase(clock, MEDIAN_STEPPING);
        effects->announce_ms = median_clock_time(clock, view->exact_now_ms);
    }
}

/* ---- FOLLOWING and STEPPING ---- */

/* A majority is not enough: some of it may restart before they have logged the step. */
static bool have_all_stepped(const struct median_clock *clock,
                             const struct median_view *view,
                             const struct offsets *all)
{
    for (size_t i = 0; i < view->sample_count; i++) {
        if (view->now_ms < view->samples[i].expires_at_ms && view->samples[i].is_step_volatile) {
            return false;
        }
    }
    /* A node without replicas logs no ceiling, and refuses no writes. */
    return all->count >= view->node_count &&
           all->ms[0] > clock->offset_ms - ORIGIN_CLOCK_DRIFT_MS &&
           (!view->has_replicas || median_clock_is_step_durable(clock));
}

static int64_t correction_ms(const struct median_clock *clock,
                             const struct median_view *view,
                             const struct offsets *all)
{
    const uint64_t since_ms = view->now_ms - clock->adjusted_at_ms;
    const int64_t elapsed_ms = since_ms < ELAPSED_MS_MAX ? (int64_t)since_ms : ELAPSED_MS_MAX;
    int64_t change_ms = median_offset(all) - clock->offset_ms;
    /* With an even count, follow the lower middle value if it is far behind: those nodes may hear
     * different peers, and so never catch up. */
    const int64_t lower_ms = all->ms[(all->count - 1) / 2] - clock->offset_ms;
    if (change_ms < TOLERANCE_MS && lower_ms < -ORIGIN_CLOCK_DRIFT_MS / 2) {
        change_ms = lower_ms;
    }
    /* Distant peers seem behind. If nodes waited for each other because of that, time would stop.
     */
    const int64_t latency_ms =
        view->latency_ms < LATENCY_MS_MAX ? view->latency_ms : LATENCY_MS_MAX;
    if (change_ms < TOLERANCE_MS && change_ms > -TOLERANCE_MS - latency_ms) {
        /* A minority does not slew, because that could take it away from the majority. */
        const bool is_majority = all->count > view->node_count / 2;
        const int64_t slew_ms = is_majority ? elapsed_ms * SLEW_PER_MILLE / 1000 : 0;
        return target_offset(clock, view) > clock->offset_ms ? slew_ms : -slew_ms;
    }
    /* Peers also seem behind while their messages wait in a queue. As long as they accept this
     * node's writes, it does not fall behind a confirmed cluster time for them. */
    if (view->is_cluster_confirmed && change_ms < 0 && change_ms > -ORIGIN_CLOCK_DRIFT_MS) {
        const int64_t ahead_ms = clock->offset_ms - target_offset(clock, view);
        change_ms = ahead_ms <= 0 ? 0 : change_ms < -ahead_ms ? -ahead_ms : change_ms;
    }
    return change_ms < -elapsed_ms ? -elapsed_ms : change_ms;
}

/* Steps the clock or changes the lead to match cluster time. A clock that is ahead of both cluster
 * time and the median goes back. The change is made only after wall clock samples that are newer
 * than its detection confirm it. */
static void follow_cluster_time(struct median_clock *clock,
                                const struct median_view *view,
                                uint64_t lead_ms,
                                struct median_effects *effects)
{
    const bool is_behind = clock->offset_ms < view->cluster_offset_ms - LEAD_UNIT_MS / 2;
    const bool is_ahead =
        view->peers_follow_stamps && clock->phase == MEDIAN_FOLLOWING &&
        clock->offset_ms > view->cluster_offset_ms + (int64_t)lead_ms + (int64_t)2 * LEAD_UNIT_MS;
    if (!view->is_cluster_confirmed || (!is_behind && !is_ahead && lead_ms == clock->lead_ms)) {
        clock->off_since_ms = 0;
        return;
    }
    if (!view->is_cluster_reconfirmed) {
        clock->off_since_ms = clock->off_since_ms != 0 ? clock->off_since_ms : view->now_ms;
        const bool is_overdue = view->now_ms > clock->off_since_ms + POLL_MS;
        effects->poll_since_ms = is_overdue ? view->now_ms - POLL_MS : clock->off_since_ms;
        return;
    }
    clock->off_since_ms = 0;
    if (is_behind) {
        median_clock_step(clock, view->exact_now_ms, view->cluster_offset_ms, effects);
    }
    effects->has_new_lead = lead_ms != clock->lead_ms;
    clock->lead_ms = lead_ms;
    if (is_ahead) {
        clock->offset_ms = target_offset(clock, view);
        keep_stamps(clock, view);
    }
}

static void follow_median(struct median_clock *clock,
                          const struct median_view *view,
                          struct median_effects *effects)
{
    const uint64_t before_ms = median_clock_time(clock, clock->adjusted_at_ms);
    for (size_t i = 0; i < view->sample_count; i++) {
        const struct median_sample *sample = &view->samples[i];
        if (sample->is_stepping && median_clock_is_behind(clock, sample, view->now_ms)) {
            median_clock_step(clock, view->exact_now_ms, sample->offset_ms, effects);
        }
    }
    struct offsets all = peer_offsets(clock, view, false);
    add_offset(&all, clock->offset_ms);
    if (clock->phase == MEDIAN_STEPPING && have_all_stepped(clock, view, &all)) {
        enter_phase(clock, MEDIAN_FOLLOWING);
    }
    clock->offset_ms += correction_ms(clock, view, &all);
    clock->adjusted_at_ms = view->now_ms;
    Q_CHECK((int64_t)(median_clock_time(clock, view->now_ms) - before_ms) >= 0);
    follow_cluster_time(clock, view, lead_of(view, median_offset(&all)), effects);
}

/* A guessing clock keeps an unfinished step for the time when it meets the others. */
static bool has_open_step(const struct median_clock *clock)
{
    return clock->phase == MEDIAN_GUESSING ? clock->saved.is_stepping
                                           : clock->phase == MEDIAN_STEPPING;
}

/* Returns how much of the newest ceiling is owed to a guess, or to stamp time. */
static uint64_t ceiling_ahead_ms(const struct median_clock *clock, uint64_t now_ms)
{
    const uint64_t ceiling_ms = hlc_to_ms(clock->stamps.asked);
    if (clock->phase == MEDIAN_GUESSING) {
        return ceiling_ms - saved_time_ms(clock);
    }
    const uint64_t most_ms = median_clock_time(clock, now_ms) + ORIGIN_CLOCK_RESERVE_MS_MAX;
    return median_clock_stamps_ahead_ms(clock, now_ms) > 0 ? minus_u64(ceiling_ms, most_ms) : 0;
}

/* ---- the interface ---- */

void median_clock_init(struct median_clock *clock,
                       const struct median_record *record,
                       bool has_lead)
{
    *clock = (struct median_clock){.phase = MEDIAN_IDLE};
    if (record != NULL) {
        clock->saved = *record;
        clock->lead_ms = record->lead_ms;
        clock->is_lead_recovered = has_lead;
        clock->knows_stable = true; /* The stable time is logged with the record. */
    }
    origin_clock_init(&clock->stamps, clock->saved.ceiling, ORIGIN_CLOCK_DRIFT_MS);
}

void median_clock_raise_stamps(struct median_clock *clock, uint64_t now_ms, uint64_t time_ms)
{
    if (time_ms > median_clock_stamp_time(clock, now_ms)) {
        clock->slow_offset_ms = (int64_t)(time_ms - now_ms + now_ms / 4);
    }
}

struct median_effects median_clock_adjust(struct median_clock *clock,
                                          const struct median_view *view)
{
    struct median_effects effects = {0};
    if (clock->phase == MEDIAN_IDLE) {
        /* Peers rely on this estimate, so it ignores later changes of the wall clock. */
        clock->first_offset_ms = first_estimate(clock, view);
        clock->offset_ms = clock->first_offset_ms;
        clock->started_at_ms = view->now_ms;
        clock->listens_until_ms = view->now_ms + LISTEN_MS;
        enter_phase(clock, MEDIAN_LISTENING);
    }
    if (clock->phase >= MEDIAN_FOLLOWING) {
        follow_median(clock, view, &effects);
        return effects;
    }
    /* A later estimate holds only while a majority confirms it: all wall clocks may have been ahead
     * for a moment. */
    if (clock->phase == MEDIAN_LISTENING && !view->is_cluster_confirmed &&
        clock->offset_ms > clock->first_offset_ms) {
        clock->offset_ms = clock->first_offset_ms;
    }
    if (view->is_cluster_settled) {
        try_to_set(clock, view, &effects);
    }
    if (median_clock_is_set(clock)) {
        const int64_t least_ms = least_offset(clock, view);
        clock->offset_ms = clock->offset_ms > least_ms ? clock->offset_ms : least_ms;
        clock->adjusted_at_ms = view->now_ms;
        keep_stamps(clock, view);
    }
    return effects;
}

void median_clock_step(struct median_clock *clock,
                       uint64_t now_ms,
                       int64_t offset_ms,
                       struct median_effects *effects)
{
    Q_MARK(CLOCK_LEADERLESS_STEP);
    Q_CHECK(offset_ms > clock->offset_ms);
    enter_phase(clock, MEDIAN_STEPPING);
    effects->stepped_ms += offset_ms - clock->offset_ms;
    clock->offset_ms = offset_ms;
    clock->stepped_to_ms = median_clock_time(clock, now_ms);
    if (clock->stepped_to_ms > effects->announce_ms) {
        effects->announce_ms = clock->stepped_to_ms;
    }
}

bool median_clock_stamp(struct median_clock *clock,
                        uint64_t time_ms,
                        hlc_time after,
                        hlc_time *out_time)
{
    if (!median_clock_may_stamp(clock) ||
        origin_clock_stamp(&clock->stamps, time_ms, after, out_time) != Q_OK) {
        return false;
    }
    clock->first_stamp = clock->first_stamp != 0 ? clock->first_stamp : *out_time;
    return true;
}

int64_t median_clock_earliest(const struct median_clock *clock, const struct median_view *view)
{
    const struct offsets peers = peer_offsets(clock, view, false);
    return peers.count > 0 && median_offset(&peers) < clock->offset_ms ? median_offset(&peers)
                                                                       : clock->offset_ms;
}

uint64_t median_clock_announce(const struct median_clock *clock,
                               uint64_t time_ms,
                               bool tells_volatile)
{
    if (clock->phase != MEDIAN_STEPPING) {
        return time_ms << 1 | (clock->phase == MEDIAN_FOLLOWING ? SET_BIT : 0);
    }
    const bool is_volatile = tells_volatile && !median_clock_is_step_durable(clock);
    return STEPPING_BIT | time_ms << 1 | (is_volatile ? 0 : SET_BIT);
}

uint64_t median_clock_announce_stamps(const struct median_clock *clock, uint64_t now_ms)
{
    const bool is_needed = median_clock_stamps_ahead_ms(clock, now_ms) > 0 ||
                           (clock->phase == MEDIAN_GUESSING && clock->first_stamp != 0);
    return is_needed ? STAMPS_BIT | median_clock_stamp_time(clock, now_ms) << 1 : 0;
}

uint64_t median_clock_stamps_asked(const struct median_clock *clock,
                                   uint64_t announced,
                                   uint64_t now_ms)
{
    /* A peer's leaderless time counts only if its writes would be refused here. A peer that steps
     * takes leaderless time along, and one that listens stamps nothing. */
    const uint64_t flags = announced & (STEPPING_BIT | STAMPS_BIT | SET_BIT);
    const uint64_t time_ms = announced >> 1 & HLC_MS_MAX;
    const uint64_t own_ms = median_clock_stamp_time(clock, now_ms);
    const bool is_asked = flags == STAMPS_BIT ? time_ms > own_ms
                                              : flags == SET_BIT && median_clock_is_set(clock) &&
                                                    time_ms > own_ms + ORIGIN_CLOCK_DRIFT_MS;
    return is_asked ? time_ms : 0;
}

void median_sample_update(struct median_sample *sample, uint64_t announced, uint64_t now_ms)
{
    const uint64_t flags = announced & (STEPPING_BIT | SET_BIT);
    const struct median_sample next = {
        .offset_ms = (int64_t)((announced & ~STEPPING_BIT) >> 1) - (int64_t)now_ms,
        .expires_at_ms = now_ms + SAMPLE_AGE_MS_MAX + 1,
        .is_set = flags != 0,
        .is_stepping = (flags & STEPPING_BIT) != 0,
        .is_step_volatile = flags == STEPPING_BIT,
    };
    const int64_t age_ms = (int64_t)(next.expires_at_ms - sample->expires_at_ms);
    const bool is_overtaken = sample->is_set && next.is_set && age_ms < OVERTAKING_MS &&
                              next.offset_ms + age_ms < sample->offset_ms;
    if (!is_overtaken && (announced & STAMPS_BIT) == 0) {
        *sample = next;
    }
}

bool median_clock_is_behind(const struct median_clock *clock,
                            const struct median_sample *sample,
                            uint64_t now_ms)
{
    return now_ms < sample->expires_at_ms && sample->is_set &&
           sample->offset_ms > clock->offset_ms + ORIGIN_CLOCK_DRIFT_MS;
}

bool median_clock_is_step_durable(const struct median_clock *clock)
{
    return hlc_to_ms(clock->stamps.ceiling) >= clock->stepped_to_ms;
}

bool median_clock_must_save(const struct median_clock *clock,
                            uint64_t now_ms,
                            int64_t wall_offset_ms)
{
    const int64_t change_ms = wall_offset_ms - clock->offset_ms - clock->saved.wall_error_ms;
    const bool is_current =
        change_ms < ORIGIN_CLOCK_DRIFT_MS && change_ms > -ORIGIN_CLOCK_DRIFT_MS &&
        clock->saved.lead_ms == clock->lead_ms && clock->saved.is_stepping == has_open_step(clock);
    return median_clock_is_set(clock) && !is_current && now_ms >= clock->saved_at_ms + SAVE_MS;
}

void median_clock_save(struct median_clock *clock, uint64_t now_ms, int64_t wall_offset_ms)
{
    Q_CHECK(median_clock_is_set(clock));
    clock->saved_at_ms = now_ms;
    clock->saved = (struct median_record){
        .ceiling = clock->stamps.asked,
        .ahead_ms = ceiling_ahead_ms(clock, now_ms),
        .wall_error_ms = wall_offset_ms - clock->offset_ms,
        .lead_ms = clock->lead_ms,
        .is_stepping = has_open_step(clock),
    };
}

void median_clock_check(const struct median_clock *clock)
{
    const struct origin_clock *stamps = &clock->stamps;
    Q_CHECK(clock->phase <= MEDIAN_STEPPING && clock->lead_ms % LEAD_UNIT_MS == 0);
    /* Every reservation is logged, and a restart never lowers the ceiling. */
    Q_CHECK(stamps->ceiling <= stamps->asked && stamps->asked == clock->saved.ceiling);
    Q_CHECK(stamps->resume_ms <= hlc_to_ms(stamps->ceiling));
    Q_CHECK(clock->saved.ahead_ms <= hlc_to_ms(clock->saved.ceiling));
    if (clock->first_stamp != 0) {
        Q_CHECK(median_clock_may_stamp(clock));
        Q_CHECK(hlc_to_ms(clock->first_stamp) >= stamps->resume_ms);
        Q_CHECK(clock->first_stamp <= stamps->ceiling && clock->first_stamp <= stamps->hlc.last);
    }
    if (median_clock_is_set(clock)) {
        /* A restarted node waits at most one reservation before it can write. */
        const uint64_t time_ms = median_clock_stamp_time(clock, clock->adjusted_at_ms);
        Q_CHECK(time_ms + ORIGIN_CLOCK_RESERVE_MS_MAX >= stamps->resume_ms);
    } else {
        Q_CHECK(clock->stepped_to_ms == 0 && clock->off_since_ms == 0);
        Q_CHECK(stamps->ceiling == stamps->asked);
    }
}
