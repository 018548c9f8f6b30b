#include "node/links/cluster_clock.h"

#include "base/inline.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/log.h"
#include "core/cluster/processes.h"
#include "core/hlc/hlc.h"
#include "node/context/context.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/links/private.h"

/* Interval of periodic sampling, which catches clocks that drift apart. Steps are announced at
 * once. */
#define REFRESH_MS        30000
#define SAMPLE_AGE_MAX_MS 60000
/* An answer slower than ROUND_TRIP_MAX_MS is dropped. One slower than ROUND_TRIP_EXACT_MS counts
 * for the median, but cannot confirm cluster time. */
#define ROUND_TRIP_MAX_MS   2000
#define ROUND_TRIP_EXACT_MS 500
/* Interval between queries to a peer that has been heard since the last query, and to a silent
 * peer. */
#define RETRY_MS        200
#define RETRY_SILENT_MS 1000
/* How long answers are awaited before the clocks at hand decide. */
#define PATIENCE_MS 2000
/* A larger step forward is verified with new samples first: the old samples may be from clocks that
 * have been corrected since. */
#define STEP_MS 1000

static int64_t distance_ms(int64_t a, int64_t b)
{
    return a > b ? a - b : b - a;
}

static bool has_valid_sample(const struct node_context *ctx, const struct peer_clock *peer)
{
    return peer->has_vote && peer->has_sample &&
           ctx->now_ms <= peer->sampled_at_ms + SAMPLE_AGE_MAX_MS;
}

/* ---- the vote ---- */

void cluster_clock_poll(struct links *links, uint64_t since_ms)
{
    struct cluster_clock *clock = &links->clock;
    if (clock->polled_at_ms >= since_ms) {
        return;
    }
    clock->polled_at_ms = links->ctx->now_ms;
    clock->next_at_ms = links->ctx->now_ms;
    for (size_t i = 0; i < links->peer_count; i++) {
        links->peers[i]->clock.wanted_since_ms = links->ctx->now_ms;
    }
}

static bool majority_agrees(const struct links *links, int64_t offset_ms, uint64_t since_ms)
{
    const struct cluster_clock *clock = &links->clock;
    size_t count = distance_ms(clock->wall_offset_ms, offset_ms) <= CLOCK_TOLERANCE_MS;
    for (size_t i = 0; i < links->peer_count; i++) {
        const struct peer_clock *peer = &links->peers[i]->clock;
        count += has_valid_sample(links->ctx, peer) && peer->sampled_at_ms >= since_ms &&
                 peer->sample.round_trip_ms <= ROUND_TRIP_EXACT_MS &&
                 clock_sample_agrees(peer->sample, offset_ms);
    }
    return 2 * count > clock->voter_count;
}

static struct clock_sample find_median(struct links *links)
{
    struct cluster_clock *clock = &links->clock;
    struct clock_sample samples[CLUSTER_NODES_MAX + 2] = {{.offset_ms = clock->wall_offset_ms}};
    size_t count = 1;
    for (size_t i = 0; i < links->peer_count; i++) {
        if (has_valid_sample(links->ctx, &links->peers[i]->clock)) {
            samples[count++] = links->peers[i]->clock.sample;
        }
    }
    clock->sample_count = (uint32_t)count;
    if (count % 2 == 0 && clock->was_confirmed) {
        /* A tie goes to the clocks that have not stepped. */
        samples[count++] = (struct clock_sample){.offset_ms = clock->offset_ms};
    }
    return clock_vote_median(samples, count);
}

static bool must_verify_step(struct links *links, int64_t offset_ms)
{
    struct cluster_clock *clock = &links->clock;
    if (!clock->was_confirmed || offset_ms <= clock->offset_ms + STEP_MS) {
        return false;
    }
    if (clock->step_seen_at_ms == 0) {
        clock->step_seen_at_ms = links->ctx->now_ms;
        cluster_clock_poll(links, links->ctx->now_ms);
    }
    return links->ctx->now_ms < clock->step_seen_at_ms + PATIENCE_MS &&
           !majority_agrees(links, offset_ms, clock->step_seen_at_ms);
}

static void log_clock_skew(struct cluster_clock *clock)
{
    const long long off_ms = clock->wall_offset_ms - clock->offset_ms;
    if (!clock->is_confirmed || clock->is_outvoted == clock->is_logged_off) {
        return;
    }
    clock->is_logged_off = clock->is_outvoted;
    if (clock->is_outvoted) {
        Q_MARK(CLOCK_OUTVOTED);
        log_event(LOG_WARN, "clock_off", "ms_ahead_of_the_cluster=%lld", off_ms);
    } else {
        log_event(LOG_INFO, "clock_right", "ms_ahead_of_the_cluster=%lld", off_ms);
    }
}

/* Wakes the Raft leaders, because their expiry deadlines, and whether their shard's time is ahead,
 * depend on cluster time. */
static void touch_leaders(struct links *links)
{
    struct cluster_clock *clock = &links->clock;
    /* A woken leader reads the clock. Wake leaders at most once per millisecond, so that a clock
     * that jumps at each reading cannot keep the turn from ending. */
    clock->is_touch_due = clock->touched_at_ms == links->ctx->now_ms;
    if (clock->is_touch_due) {
        clock->vote_at_ms = links->ctx->now_ms + 1;
        clock->next_at_ms = min_u64(clock->next_at_ms, clock->vote_at_ms);
        return;
    }
    clock->touched_at_ms = links->ctx->now_ms;
    links->events.clock_changed(links->events.owner);
}

Q_NOINLINE static void vote_on_time(struct links *links)
{
    struct cluster_clock *clock = &links->clock;
    const int64_t before_ms = clock->offset_ms;
    const struct clock_sample median = find_median(links);
    const bool own_agrees = clock_sample_agrees(median, clock->wall_offset_ms);
    const int64_t offset_ms = own_agrees ? clock->wall_offset_ms : median.offset_ms;
    if (must_verify_step(links, offset_ms)) {
        clock->is_outvoted = true;
        clock->is_confirmed = false;
        clock->vote_at_ms = clock->step_seen_at_ms + PATIENCE_MS;
        return;
    }
    clock->step_seen_at_ms = 0;
    clock->vote_at_ms = links->ctx->now_ms + REFRESH_MS;
    clock->offset_ms = offset_ms;
    clock->is_outvoted = !own_agrees;
    clock->is_confirmed = majority_agrees(links, offset_ms, 0);
    clock->was_confirmed = clock->was_confirmed || clock->is_confirmed;
    log_clock_skew(clock);
    if (clock->is_touch_due || distance_ms(before_ms, offset_ms) > CLOCK_TOLERANCE_MS / 2) {
        touch_leaders(links);
    }
}

/* ---- reading ---- */

/* Reads the local wall clock, and votes again if it has stepped. */
static uint64_t read_wall(struct links *links)
{
    const struct env *env = links->ctx->env;
    struct cluster_clock *clock = &links->clock;
    const uint64_t wall_ms = env->wall_ms(env->context);
    const int64_t slack_ms = CLOCK_TOLERANCE_MS / 2;
    if (!clock->is_started ||
        distance_ms((int64_t)(wall_ms - links->ctx->now_ms), clock->wall_offset_ms) <= slack_ms) {
        return wall_ms;
    }
    /* `now_ms` may be stale, so read the monotonic clock again. */
    const int64_t offset_ms = (int64_t)(wall_ms - env->monotonic_ms(env->context));
    if (distance_ms(offset_ms, clock->wall_offset_ms) > slack_ms) {
        clock->wall_offset_ms = offset_ms;
        cluster_clock_poll(links, links->ctx->now_ms + 1); /* The queries announce the step. */
        vote_on_time(links);
    }
    return wall_ms;
}

uint64_t cluster_clock_peek(const struct links *links)
{
    const struct env *env = links->ctx->env;
    if (!links->clock.is_started) {
        return env->wall_ms(env->context);
    }
    const int64_t ms = (int64_t)env->monotonic_ms(env->context) + links->clock.offset_ms;
    return ms > 0 ? (uint64_t)ms : 0;
}

uint64_t cluster_clock_now(struct links *links)
{
    const uint64_t wall_ms = read_wall(links);
    return links->clock.is_outvoted ? cluster_clock_peek(links) : wall_ms;
}

bool cluster_clock_is_settled(const struct links *links)
{
    return links->clock.is_settled || !links->ctx->has_real_map;
}

bool cluster_clock_is_confirmed(const struct links *links, uint64_t since_ms)
{
    const struct cluster_clock *clock = &links->clock;
    return clock->is_confirmed &&
           (since_ms == 0 || majority_agrees(links, clock->offset_ms, since_ms));
}

bool cluster_clock_outvotes(const struct links *links, const struct peer *peer)
{
    return links->clock.is_confirmed && has_valid_sample(links->ctx, &peer->clock) &&
           !clock_sample_agrees(peer->clock.sample, links->clock.offset_ms);
}

/* ---- samples ---- */

static void send_clock(
    struct links *links, node_id to, bool is_answer, uint64_t incarnation, uint64_t asked_at_ms)
{
    const uint64_t wall_ms = read_wall(links);
    struct buf *out = links_send_begin(links, to, PEER_CLOCK);
    if (out == NULL) {
        return;
    }
    buf_append_uint(out, is_answer ? 1 : 0, 1);
    buf_append_uint(out, incarnation, 8);
    buf_append_uint(out, asked_at_ms, 8);
    buf_append_uint(out, wall_ms, 8);
    links_send_end(links, to);
}

/* A query shows the asker's clock too, but not the transit time, so it can only prompt a new
 * sample. */
static void note_question(struct node_context *ctx, struct peer_clock *peer, int64_t offset_ms)
{
    const int64_t delay_ms = peer->sample.round_trip_ms;
    const struct clock_sample expected = {peer->sample.offset_ms - delay_ms,
                                          2 * peer->sample.round_trip_ms};
    if (!has_valid_sample(ctx, peer)) {
        peer->asked_at_ms = 0;
    } else if (!clock_sample_agrees(expected, offset_ms)) {
        peer->wanted_since_ms = ctx->now_ms;
    }
}

void cluster_clock_receive(struct links *links, node_id from, struct reader *r)
{
    struct peer_clock *peer = &links_peer(links, from)->clock;
    const uint8_t is_answer = read_u8(r);
    const uint64_t incarnation = read_u64(r);
    const uint64_t asked_at_ms = read_u64(r);
    const uint64_t wall_ms = read_u64(r);
    if (!reader_is_done(r) || is_answer > 1 || wall_ms > HLC_MS_MAX) {
        return;
    }
    const int64_t offset_ms = (int64_t)wall_ms - (int64_t)links->ctx->now_ms;
    if (is_answer == 0) {
        note_question(links->ctx, peer, offset_ms);
        send_clock(links, from, true, incarnation, asked_at_ms);
        return;
    }
    if (!links->clock.is_started || incarnation != links->ctx->identity.incarnation ||
        asked_at_ms > links->ctx->now_ms || links->ctx->now_ms - asked_at_ms > ROUND_TRIP_MAX_MS ||
        (peer->has_sample && asked_at_ms <= peer->sampled_at_ms)) {
        return;
    }
    peer->sample = (struct clock_sample){offset_ms, (uint32_t)(links->ctx->now_ms - asked_at_ms)};
    peer->sampled_at_ms = asked_at_ms;
    peer->has_sample = true;
    peer->awaited_since_ms = 0;
    vote_on_time(links);
}

/* Queries the peer if a sample is wanted. Returns when to call again. */
static uint64_t ask_if_due(struct links *links, struct peer *peer)
{
    struct peer_clock *clock = &peer->clock;
    if (peer->connected && !clock->was_connected) {
        clock->wanted_since_ms = links->ctx->now_ms;
        clock->asked_at_ms = 0;
    }
    clock->was_connected = peer->connected;
    const bool is_current =
        has_valid_sample(links->ctx, clock) && clock->sampled_at_ms >= clock->wanted_since_ms;
    if (is_current && clock->sample.round_trip_ms <= ROUND_TRIP_EXACT_MS) {
        return UINT64_MAX;
    }
    const bool is_heard = peer->heard_at_ms > clock->asked_at_ms ||
                          (clock->has_sample && clock->sampled_at_ms == clock->asked_at_ms);
    const uint64_t pause_ms = is_heard && !is_current ? RETRY_MS : RETRY_SILENT_MS;
    if (clock->asked_at_ms != 0 && links->ctx->now_ms < clock->asked_at_ms + pause_ms) {
        return clock->asked_at_ms + pause_ms;
    }
    clock->asked_at_ms = links->ctx->now_ms;
    send_clock(links, peer->id, false, links->ctx->identity.incarnation, links->ctx->now_ms);
    return links->ctx->now_ms + RETRY_SILENT_MS;
}

/* Returns until when the peer's first answer is awaited; 0 if it is not awaited. */
static uint64_t awaited_until_ms(const struct links *links, struct peer *peer)
{
    struct peer_clock *clock = &peer->clock;
    if (has_valid_sample(links->ctx, clock) ||
        (links->ctx->options.resume_alone && !peer->connected &&
         links->events.takes_part(links->events.owner))) {
        return 0;
    }
    if (clock->awaited_since_ms == 0 && peer->heard_at_ms != 0 &&
        links->ctx->now_ms < peer->heard_at_ms + PATIENCE_MS) {
        clock->awaited_since_ms = links->ctx->now_ms;
    }
    const uint64_t since_ms = clock->awaited_since_ms;
    return (since_ms != 0 ? since_ms : links->clock.started_at_ms) + PATIENCE_MS;
}

/* ---- the turn ---- */

static void count_voters(struct links *links)
{
    const struct cluster_map *map = links->ctx->view.map;
    links->clock.map_version = map->version;
    links->clock.voter_count = 1;
    for (size_t i = 0; i < links->peer_count; i++) {
        struct peer *peer = links->peers[i];
        const struct cluster_node *member = cluster_map_node(map, peer->id);
        peer->clock.has_vote = member != NULL && member->first_cell == 0 &&
                               !cluster_same_process(map, links->ctx->self, peer->id);
        links->clock.voter_count += peer->clock.has_vote;
    }
}

static void start_clock(struct links *links)
{
    const struct env *env = links->ctx->env;
    struct cluster_clock *clock = &links->clock;
    const uint64_t wall_ms = env->wall_ms(env->context);
    clock->wall_offset_ms = (int64_t)(wall_ms - env->monotonic_ms(env->context));
    clock->offset_ms = clock->wall_offset_ms;
    clock->started_at_ms = links->ctx->now_ms;
    clock->polled_at_ms = links->ctx->now_ms;
    clock->is_started = true;
}

void cluster_clock_tick(struct links *links)
{
    struct cluster_clock *clock = &links->clock;
    if (!clock->is_started) {
        start_clock(links);
    }
    if (clock->map_version != links->ctx->view.map->version ||
        links->ctx->now_ms >= clock->vote_at_ms) {
        count_voters(links);
        vote_on_time(links);
    }
    (void)read_wall(links); /* Detects a step of the wall clock. */
    if (links->ctx->now_ms >= clock->polled_at_ms + REFRESH_MS) {
        cluster_clock_poll(links, links->ctx->now_ms);
    }
    clock->next_at_ms = min_u64(clock->vote_at_ms, clock->polled_at_ms + REFRESH_MS);
    bool is_waiting = false;
    for (size_t i = 0; i < links->peer_count; i++) {
        struct peer *peer = links->peers[i];
        if (!peer->clock.has_vote) {
            continue;
        }
        const uint64_t ask_at_ms = ask_if_due(links, peer);
        clock->next_at_ms = min_u64(clock->next_at_ms, ask_at_ms);
        const uint64_t until_ms = clock->is_confirmed ? 0 : awaited_until_ms(links, peer);
        if (until_ms > links->ctx->now_ms) {
            is_waiting = true;
            clock->next_at_ms = min_u64(clock->next_at_ms, until_ms);
        }
    }
    if (!is_waiting && !clock->is_settled) {
        links->events.time_settled(links->events.owner);
        touch_leaders(links);
    }
    clock->is_settled = !is_waiting;
}

uint64_t cluster_clock_deadline(const struct links *links)
{
    return links->clock.is_started ? links->clock.next_at_ms : links->ctx->now_ms;
}

uint32_t cluster_clock_sample_count(const struct links *links)
{
    return links->clock.sample_count;
}
