#include "front/stats/history.h"

#include "base/os/heap.h"

#include <inttypes.h>

/* Tolerance for a timer that fires a little early, which would otherwise delay a sample by a whole
 * timer period. */
#define SAMPLE_SLACK_MS 100

#define CHECKPOINT_MS 60000
#define CHECKPOINTS   6

/* Some totals as they were at `uptime_ms`. All zero stands for startup. */
struct checkpoint {
    uint64_t uptime_ms;
    struct histogram syncs;
    uint64_t busy_us;
};

/* The bookkeeping of an array that is used as a ring. */
struct ring {
    uint64_t *ticks; /* Owned; by slot. */
    size_t capacity;
    uint64_t total;
};

struct front_history {
    uint64_t started_ms; /* Monotonic. */
    uint64_t first_tick;
    uint64_t tick;
    uint64_t sample_tick;
    struct history_totals totals;               /* At sample_tick. */
    struct checkpoint checkpoints[CHECKPOINTS]; /* Newest first. */
    struct ring sample_ring;
    struct ring change_ring;
    struct ring election_ring;
    struct history_sample samples[HISTORY_SAMPLES_MAX];
    struct history_change changes[HISTORY_CHANGES_MAX];
    struct history_election elections[HISTORY_ELECTIONS_MAX];
};

static struct ring ring_of(size_t capacity)
{
    return (struct ring){.ticks = heap_alloc(capacity * sizeof(uint64_t)), .capacity = capacity};
}

/* Returns the slot for a new entry. */
static size_t ring_add(struct ring *ring, uint64_t tick)
{
    const size_t slot = (size_t)(ring->total++ % ring->capacity);
    ring->ticks[slot] = tick;
    return slot;
}

struct front_history *front_history_new(uint64_t wall_ms, uint64_t monotonic_ms)
{
    struct front_history *history = heap_alloc(sizeof *history);
    history->started_ms = monotonic_ms;
    history->first_tick = wall_ms;
    history->tick = wall_ms;
    history->sample_tick = wall_ms;
    history->sample_ring = ring_of(HISTORY_SAMPLES_MAX);
    history->change_ring = ring_of(HISTORY_CHANGES_MAX);
    history->election_ring = ring_of(HISTORY_ELECTIONS_MAX);
    return history;
}

void front_history_free(struct front_history *history)
{
    if (history != NULL) {
        heap_free(history->sample_ring.ticks);
        heap_free(history->change_ring.ticks);
        heap_free(history->election_ring.ticks);
        heap_free(history);
    }
}

static uint64_t tick_at(const struct front_history *history, uint64_t monotonic_ms)
{
    return history->first_tick + (monotonic_ms - history->started_ms);
}

void front_history_tick(struct front_history *history, uint64_t monotonic_ms)
{
    /* Always advance, because a reader may hold the last tick as its cursor. */
    const uint64_t tick = tick_at(history, monotonic_ms);
    history->tick = tick > history->tick ? tick : history->tick + 1;
}

/* --- Adding --- */

bool front_history_wants_sample(const struct front_history *history)
{
    return history->tick - history->sample_tick >= HISTORY_SAMPLE_MS - SAMPLE_SLACK_MS;
}

/* The 99th percentile of the values counted between `before` and `now`, interpolated within its
 * bucket as Prometheus does. 0 if there are none. */
static uint32_t p99_us(const struct histogram *now, const struct histogram *before)
{
    const double rank = 0.99 * (double)(histogram_count(now) - histogram_count(before));
    double below = 0;
    double lower_us = 0;
    for (size_t step = 0; rank > 0 && step < HISTOGRAM_STEPS; step++) {
        const double count = (double)(now->counts[step] - before->counts[step]);
        const double upper_us = (double)histogram_step_us(step);
        if (below + count >= rank) {
            return (uint32_t)(lower_us + (upper_us - lower_us) * (rank - below) / count);
        }
        below += count;
        lower_us = upper_us;
    }
    return (uint32_t)lower_us;
}

void front_history_add_sample(struct front_history *history, const struct history_totals *totals)
{
    const struct history_totals *before = &history->totals;
    history->samples[ring_add(&history->sample_ring, history->tick)] = (struct history_sample){
        .span_ms = history->tick - history->sample_tick,
        .requests = histogram_count(&totals->requests) - histogram_count(&before->requests),
        .errors = totals->errors - before->errors,
        .cross_shard = totals->cross_shard - before->cross_shard,
        .disk_bytes = totals->disk_bytes,
        .request_p99_us = p99_us(&totals->requests, &before->requests),
        .sync_p99_us = p99_us(&totals->syncs, &before->syncs),
    };
    history->totals = *totals;
    history->sample_tick = history->tick;
    struct checkpoint *newest = &history->checkpoints[0];
    const uint64_t uptime_ms = history->tick - history->first_tick;
    if (uptime_ms + SAMPLE_SLACK_MS >= newest->uptime_ms + CHECKPOINT_MS) {
        memmove(newest + 1, newest, (CHECKPOINTS - 1) * sizeof *newest);
        *newest = (struct checkpoint){uptime_ms, totals->syncs, totals->busy_us};
    }
}

void front_history_add_change(struct front_history *history, struct history_change change)
{
    history->changes[ring_add(&history->change_ring, history->tick)] = change;
}

void front_history_add_election(struct front_history *history, struct history_election election)
{
    history->elections[ring_add(&history->election_ring, history->tick)] = election;
}

struct history_recent front_history_recent(const struct front_history *history,
                                           const struct histogram *syncs,
                                           uint64_t busy_us)
{
    const struct checkpoint *oldest = &history->checkpoints[CHECKPOINTS - 1];
    const uint64_t span_us = (history->tick - history->first_tick - oldest->uptime_ms) * 1000;
    const uint64_t spent_us = busy_us - oldest->busy_us;
    return (struct history_recent){
        .sync_p99_us = p99_us(syncs, &oldest->syncs),
        .busy_share = spent_us < span_us ? (double)spent_us / (double)span_us : 1,
    };
}

/* --- Printing, without a JSON tree: a first answer has thousands of objects. --- */

struct history_page {
    struct buf *out;
    const struct front_history *history;
    uint64_t cursor;
    uint64_t shift_ms; /* Add to a tick to get the wall clock, modulo 2^64. */
};

static void print_unless_zero(struct buf *out, const char *name, uint32_t value)
{
    if (value != 0) {
        buf_append_format(out, ",\"%s\":%" PRIu32, name, value);
    }
}

static void print_sample(const struct history_page *page, size_t slot)
{
    const struct history_sample *sample = &page->history->samples[slot];
    buf_append_format(page->out,
                      "\"span_ms\":%" PRIu64 ",\"requests\":%" PRIu64 ",\"errors\":%" PRIu64
                      ",\"cross_shard\":%" PRIu64 ",\"disk_bytes\":%" PRIu64,
                      sample->span_ms, sample->requests, sample->errors, sample->cross_shard,
                      sample->disk_bytes);
    print_unless_zero(page->out, "request_p99_us", sample->request_p99_us);
    print_unless_zero(page->out, "sync_p99_us", sample->sync_p99_us);
}

static void print_change(const struct history_page *page, size_t slot)
{
    const struct history_change *change = &page->history->changes[slot];
    buf_append_format(page->out, "\"node\":%u,\"up\":%s", change->node,
                      change->is_up ? "true" : "false");
}

static void print_election(const struct history_page *page, size_t slot)
{
    const struct history_election *election = &page->history->elections[slot];
    buf_append_format(page->out, "\"shard\":%u,\"term\":%" PRIu64 ",\"leader\":%u", election->shard,
                      election->term, election->leader);
    print_unless_zero(page->out, "previous", election->previous);
}

static void print_ring(const struct history_page *page,
                       const char *name,
                       const struct ring *ring,
                       void (*print_fields)(const struct history_page *page, size_t slot))
{
    const char *separator = "";
    buf_append_format(page->out, ",\"%s\":[", name);
    const uint64_t oldest = ring->total > ring->capacity ? ring->total - ring->capacity : 0;
    for (uint64_t i = oldest; i < ring->total; i++) {
        const size_t slot = (size_t)(i % ring->capacity);
        if (ring->ticks[slot] > page->cursor) {
            buf_append_format(page->out, "%s{\"unix_ms\":%" PRIu64 ",", separator,
                              ring->ticks[slot] + page->shift_ms);
            print_fields(page, slot);
            buf_append_text(page->out, "}");
            separator = ",";
        }
    }
    buf_append_text(page->out, "]");
}

void front_history_print(struct buf *out,
                         const struct front_history *history,
                         uint64_t cursor,
                         uint64_t wall_ms,
                         uint64_t monotonic_ms)
{
    const struct history_page page = {.out = out,
                                      .history = history,
                                      .cursor = cursor <= history->tick ? cursor : 0,
                                      .shift_ms = wall_ms - tick_at(history, monotonic_ms)};
    buf_append_format(out,
                      "{\"cursor\":\"%" PRIu64 "\",\"unix_ms\":%" PRIu64 ",\"started_ms\":%" PRIu64,
                      history->tick, wall_ms, history->first_tick + page.shift_ms);
    print_ring(&page, "samples", &history->sample_ring, print_sample);
    print_ring(&page, "members", &history->change_ring, print_change);
    print_ring(&page, "elections", &history->election_ring, print_election);
    buf_append_text(out, "}\n");
}
