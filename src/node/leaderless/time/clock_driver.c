/* Drives the clock that timestamps leaderless writes, logs its record, and paces heartbeats
 * (clock_driver.h).
 *
 * The "ceiling" is a logged upper bound on the timestamps issued. The "lead" is how far leaderless
 * time is ahead of real time. The stable time is the time up to which all replicas have all writes.
 */
#include "node/leaderless/time/clock_driver.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/leaderless/time/time_lead.h"
#include "node/links/cluster_clock.h"
#include "node/links/peers.h"

#include <stdlib.h>

#define STATE_FORMAT 0x83
/* Has median_record.ahead_ms at its end, which is 0 before cluster version 8. */
#define STATE_FORMAT_AHEAD 0x84
/* Only read. It ends before the lead. */
#define STATE_FORMAT_NO_LEAD 0x82
#define STATE_SIZE_MAX       42
/* For this long after the last write, the ceiling is kept ahead so that timestamps are available at
 * once. */
#define WANTED_MS 5000
/* The interval of heartbeats and reports. PACE_MS applies after recent writes or during a move, and
 * PACE_SLOW_MS while only an absent replica lacks writes. */
#define PACE_MS      50
#define PACE_SLOW_MS 1000
/* Interval at which the time is also sent on the control channel, to overtake queued messages. Well
 * below ORIGIN_CLOCK_DRIFT_MS. */
#define SEND_AHEAD_MS 200

/* ---- leaderless time ---- */

static uint64_t monotonic_ms(const struct node_context *ctx)
{
    return ctx->env->monotonic_ms(ctx->env->context);
}

static int64_t wall_offset_ms(const struct node_context *ctx)
{
    return (int64_t)ctx->env->wall_ms(ctx->env->context) - (int64_t)monotonic_ms(ctx);
}

static bool peers_follow_stamps(const struct leaderless_shards *shards)
{
    return node_has_version(shards->ctx, CLUSTER_VERSION_8);
}

/* Fills in the part of a median_view that describes the peers. The result borrows `samples`. */
static struct median_view view_of_peers(const struct leaderless_shards *shards,
                                        struct median_sample samples[CLUSTER_NODES_MAX])
{
    struct median_view view = {.now_ms = shards->ctx->now_ms,
                               .samples = samples,
                               .sample_count = links_peer_count(shards->links),
                               .node_count = shards->stable.count};
    Q_CHECK(view.sample_count <= CLUSTER_NODES_MAX);
    for (size_t i = 0; i < view.sample_count; i++) {
        const struct peer *peer = links_peer_at(shards->links, i);
        samples[i] = peer->leaderless->clock;
        samples[i].is_outvoted = cluster_clock_outvotes(shards->links, peer);
        const uint32_t latency_ms = peer->connected ? peer->clock.sample.round_trip_ms / 2 : 0;
        view.latency_ms = latency_ms > view.latency_ms ? latency_ms : view.latency_ms;
    }
    return view;
}

/* Counts the nodes whose time the clock waits for, this one included. With resume_alone, a running
 * node has already waited for those that are not connected. */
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

static void carry_out(struct leaderless_shards *shards, struct median_effects effects)
{
    if (effects.stepped_ms != 0) {
        log_event(LOG_WARN, "leaderless_time_stepped", "ms=%lld", (long long)effects.stepped_ms);
    }
    if (effects.announce_ms != 0) {
        leaderless_note_write(shards, hlc_from_ms(effects.announce_ms));
    }
    if (effects.poll_since_ms != 0) {
        cluster_clock_poll(shards->links, effects.poll_since_ms);
    }
    if (effects.has_new_lead) {
        log_event(LOG_WARN, "leaderless_lead_changed", "ms=%llu",
                  (unsigned long long)shards->clock.lead_ms);
    }
}

Q_NOINLINE static void adjust_clock(struct leaderless_shards *shards)
{
    struct median_clock *clock = &shards->clock;
    /* This comes first, because reading cluster time can change which peers' clocks are
     * outvoted. */
    const uint64_t cluster_ms = cluster_clock_now(shards->links);
    const uint64_t exact_now_ms = monotonic_ms(shards->ctx);
    struct median_sample samples[CLUSTER_NODES_MAX];
    struct median_view view = view_of_peers(shards, samples);
    view.exact_now_ms = exact_now_ms;
    view.cluster_offset_ms = (int64_t)(cluster_ms - exact_now_ms);
    view.wall_offset_ms = wall_offset_ms(shards->ctx);
    view.awaited_count = count_awaited(shards);
    view.has_replicas = shards->count > 0;
    view.peers_follow_stamps = peers_follow_stamps(shards);
    view.is_cluster_settled = cluster_clock_is_settled(shards->links);
    view.is_cluster_confirmed = cluster_clock_is_confirmed(shards->links, 0);
    view.is_cluster_reconfirmed = cluster_clock_is_confirmed(
        shards->links, clock->off_since_ms != 0 ? clock->off_since_ms : view.now_ms);
    const bool was_set = median_clock_is_set(clock);
    carry_out(shards, median_clock_adjust(clock, &view));
    Q_MARK_IF(LEADERLESS_CLOCK_OFF,
              was_set && llabs(view.wall_offset_ms - clock->offset_ms) > ORIGIN_CLOCK_DRIFT_MS);
}

static void adjust_if_due(struct leaderless_shards *shards)
{
    if (median_clock_is_due(&shards->clock, shards->ctx->now_ms)) {
        adjust_clock(shards);
    }
}

uint64_t leaderless_clock_now_ms(struct leaderless_shards *shards)
{
    adjust_if_due(shards);
    return leaderless_clock_peek_ms(shards);
}

uint64_t leaderless_clock_peek_ms(const struct leaderless_shards *shards)
{
    return median_clock_stamp_time(&shards->clock, monotonic_ms(shards->ctx));
}

uint64_t leaderless_clock_expiry_ms(struct leaderless_shards *shards)
{
    adjust_if_due(shards);
    return leaderless_clock_peek_expiry_ms(shards);
}

uint64_t leaderless_clock_peek_expiry_ms(const struct leaderless_shards *shards)
{
    return median_clock_time(&shards->clock, monotonic_ms(shards->ctx));
}

hlc_time leaderless_clock_expiry_at(const struct leaderless_shards *shards, hlc_time stamp)
{
    const uint64_t ahead_ms = median_clock_stamps_ahead_ms(&shards->clock, shards->ctx->now_ms);
    return minus_u64(stamp, ahead_ms << HLC_COUNTER_BITS);
}

uint64_t leaderless_clock_earliest_ms(struct leaderless_shards *shards)
{
    const uint64_t own_ms = leaderless_clock_expiry_ms(shards);
    if (peers_follow_stamps(shards) && shards->clock.phase < MEDIAN_FOLLOWING) {
        return 0;
    }
    struct median_sample samples[CLUSTER_NODES_MAX];
    const struct median_view view = view_of_peers(shards, samples);
    return own_ms -
           (uint64_t)(shards->clock.offset_ms - median_clock_earliest(&shards->clock, &view));
}

bool leaderless_clock_is_refused(struct leaderless_shards *shards, hlc_time time)
{
    const uint64_t now_ms = peers_follow_stamps(shards) ? leaderless_clock_now_ms(shards)
                                                        : leaderless_clock_earliest_ms(shards);
    return hlc_is_ahead(time, now_ms, ORIGIN_CLOCK_DRIFT_MS);
}

uint64_t leaderless_time_lead_ms(const struct leaderless_shards *shards)
{
    return shards->clock.lead_ms;
}

uint64_t leaderless_clock_announce(struct leaderless_shards *shards)
{
    const uint64_t time_ms = leaderless_clock_expiry_ms(shards);
    return median_clock_announce(&shards->clock, time_ms, shards->count > 0);
}

Q_NOINLINE void leaderless_clock_follow_stamps(struct leaderless_shards *shards,
                                               node_id from,
                                               uint64_t time_ms)
{
    const uint64_t by_ms = minus_u64(time_ms, leaderless_clock_peek_ms(shards));
    if (by_ms > ORIGIN_CLOCK_RESERVE_MS_MAX && median_clock_is_set(&shards->clock)) {
        log_event(LOG_WARN, "leaderless_stamps_raised", "node=%u ms=%llu", from,
                  (unsigned long long)by_ms);
    }
    median_clock_raise_stamps(&shards->clock, monotonic_ms(shards->ctx), time_ms);
}

void leaderless_clock_heard(struct leaderless_shards *shards, node_id from, uint64_t told)
{
    struct peer *peer = links_peer(shards->links, from);
    if (peer == NULL) {
        return;
    }
    median_sample_update(&peer->leaderless->clock, told, shards->ctx->now_ms);
    const uint64_t time_ms = median_clock_stamps_asked(&shards->clock, told, shards->ctx->now_ms);
    if (time_ms != 0 && peers_follow_stamps(shards)) {
        leaderless_clock_follow_stamps(shards, from, time_ms);
    }
}

static void send_word(struct leaderless_shards *shards, node_id to, uint64_t word)
{
    struct buf *out = links_send_begin_on(shards->links, to, PEER_LEADERLESS, CHANNEL_CONTROL);
    if (out != NULL) {
        buf_append_uint(out, word, 8);
        links_send_end(shards->links, to);
    }
}

void leaderless_clock_send_ahead(struct leaderless_shards *shards, struct peer *peer)
{
    if (shards->ctx->now_ms < peer->leaderless->clock_due_ms) {
        return;
    }
    peer->leaderless->clock_due_ms = shards->ctx->now_ms + SEND_AHEAD_MS;
    if (link_channels_are_separate(shards->ctx)) {
        send_word(shards, peer->id, leaderless_clock_announce(shards));
    }
    const uint64_t stamps = median_clock_announce_stamps(&shards->clock, monotonic_ms(shards->ctx));
    if (stamps != 0 && peers_follow_stamps(shards)) {
        send_word(shards, peer->id, stamps);
    }
}

/* ---- timestamps ---- */

bool leaderless_clock_stamp(struct leaderless_shards *shards, hlc_time after, hlc_time *out_time)
{
    const uint64_t time_ms = leaderless_clock_now_ms(shards);
    shards->wanted_until_ms = shards->ctx->now_ms + WANTED_MS;
    return median_clock_stamp(&shards->clock, time_ms, after, out_time);
}

bool leaderless_clock_awaits_ceiling(const struct leaderless_shards *shards)
{
    return leaderless_clock_peek_ms(shards) < shards->clock.stamps.resume_ms;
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
        /* Shorten a wait set at the slow pace. */
        shards->beat_at_ms = shards->ctx->now_ms + PACE_MS;
    }
}

/* Whether a peer's clock is so far ahead that its writes are refused here. That peer waits for the
 * other nodes only while it hears their time, so they must keep reporting even when idle. */
static bool has_peer_ahead(const struct leaderless_shards *shards)
{
    for (size_t i = 0; i < links_peer_count(shards->links); i++) {
        const struct peer *peer = links_peer_at(shards->links, i);
        if (median_clock_is_behind(&shards->clock, &peer->leaderless->clock, shards->ctx->now_ms)) {
            return true;
        }
    }
    return false;
}

uint32_t leaderless_shards_pace_ms(const struct leaderless_shards *shards)
{
    if (shards->count > 0 && !median_clock_may_stamp(&shards->clock)) {
        return PACE_MS;
    }
    /* A tombstone is purged one millisecond after its timestamp. */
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

/* ---- the clock's record ---- */

static void save_clock(struct leaderless_shards *shards)
{
    median_clock_save(&shards->clock, shards->ctx->now_ms, wall_offset_ms(shards->ctx));
    const struct median_record *record = &shards->clock.saved;
    uint8_t state[STATE_SIZE_MAX];
    struct writer w = writer_of(state, sizeof state);
    write_u8(&w, record->ahead_ms != 0 ? STATE_FORMAT_AHEAD : STATE_FORMAT);
    write_u64(&w, record->ceiling);
    write_u64(&w, shards->stable.time);
    write_u64(&w, (uint64_t)record->wall_error_ms);
    write_u64(&w, record->lead_ms);
    write_u8(&w, record->is_stepping ? 1 : 0);
    if (record->ahead_ms != 0) {
        write_u64(&w, record->ahead_ms);
    }
    Q_CHECK(!w.failed);
    shards->clock_ticket =
        wal_append_state(shards->ctx->wal, GROUP_CLOCK, bytes_of(state, writer_size(&w)));
}

void leaderless_clock_reserve(struct leaderless_shards *shards)
{
    const uint64_t wall_ms = leaderless_clock_now_ms(shards);
    const bool is_wanted = shards->ctx->now_ms < shards->wanted_until_ms ||
                           !median_clock_is_step_durable(&shards->clock);
    if (!is_wanted || shards->clock_ticket != 0 || !median_clock_may_stamp(&shards->clock)) {
        return;
    }
    if (origin_clock_reserve(&shards->clock.stamps, wall_ms) != 0) {
        save_clock(shards);
    }
}

void leaderless_clock_watch_wall(struct leaderless_shards *shards)
{
    if (median_clock_must_save(&shards->clock, shards->ctx->now_ms, wall_offset_ms(shards->ctx)) &&
        shards->clock_ticket == 0) {
        save_clock(shards);
    }
}

bool leaderless_clock_reserved(struct leaderless_shards *shards)
{
    if (shards->clock_ticket != 0 && shards->clock_ticket <= wal_durable(shards->ctx->wal)) {
        shards->clock_ticket = 0;
        origin_clock_reserved(&shards->clock.stamps, shards->clock.saved.ceiling);
        return true;
    }
    return false;
}

bool leaderless_clock_recover(struct leaderless_shards *shards, struct bytes state)
{
    struct reader r = reader_of(state);
    const uint8_t format = read_u8(&r);
    const bool has_lead = format == STATE_FORMAT || format == STATE_FORMAT_AHEAD;
    struct median_record record = {.ceiling = read_u64(&r)};
    const hlc_time stable = read_u64(&r);
    record.wall_error_ms = (int64_t)read_u64(&r);
    record.lead_ms = has_lead ? read_u64(&r) : 0;
    record.is_stepping = has_lead && read_u8(&r) != 0;
    record.ahead_ms = format == STATE_FORMAT_AHEAD ? read_u64(&r) : 0;
    if ((format != STATE_FORMAT_NO_LEAD && !has_lead) || !reader_is_done(&r) ||
        record.ahead_ms > hlc_to_ms(record.ceiling)) {
        return false;
    }
    median_clock_init(&shards->clock, &record, has_lead);
    stable_adopt(&shards->stable, stable);
    return true;
}

bool leaderless_clock_is_set(const struct leaderless_shards *shards)
{
    return shards->count > 0 && median_clock_is_set(&shards->clock);
}

void leaderless_await_stable(struct leaderless_shards *shards, hlc_time time)
{
    if (time > shards->stable.time && hlc_to_ms(time) <= leaderless_clock_peek_ms(shards)) {
        leaderless_note_write(shards, time);
    }
}
