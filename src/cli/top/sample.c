#include "cli/top/sample.h"

#include "base/os/heap_array.h"
#include "cli/connect/metrics_page.h"

#include <math.h>

/* ---- latency histograms ---- */

/* Adds the value of a line `..._bucket{...,le="0.001"}` to the bucket with that bound. */
static void add_bucket(struct top_times *times, const struct metrics_line *line)
{
    const struct bytes bound = metrics_label(line, "le");
    const double bound_s =
        bytes_equal(bound, bytes_of_text("+Inf")) ? HUGE_VAL : metrics_label_number(line, "le");
    size_t place = 0;
    while (place < times->step_count && times->bounds_s[place] < bound_s) {
        place++;
    }
    if (place == times->step_count) {
        if (place == TOP_STEPS_MAX) {
            return;
        }
        times->bounds_s[place] = bound_s;
        times->step_count++;
    }
    times->counts[place] += line->value;
}

void top_times_since(const struct top_times *before,
                     const struct top_times *now,
                     struct top_times *out)
{
    *out = *now;
    for (size_t i = 0; before != NULL && i < now->step_count && i < before->step_count; i++) {
        out->counts[i] -= before->counts[i];
    }
}

void top_times_add(struct top_times *sum, const struct top_times *times)
{
    if (sum->step_count == 0) {
        *sum = *times;
        return;
    }
    for (size_t i = 0; i < sum->step_count && i < times->step_count; i++) {
        sum->counts[i] += times->counts[i];
    }
}

double top_times_count(const struct top_times *times)
{
    return times->step_count > 0 ? times->counts[times->step_count - 1] : 0;
}

double top_times_part(const struct top_times *times, double part)
{
    const double wanted = top_times_count(times) * part;
    double below = 0;
    double below_s = 0;
    if (wanted <= 0) {
        return -1;
    }
    for (size_t i = 0; i < times->step_count; i++) {
        const double count = times->counts[i] - below;
        if (times->counts[i] >= wanted && count > 0) {
            const bool is_open = isinf(times->bounds_s[i]) != 0;
            return is_open ? below_s
                           : below_s + (times->bounds_s[i] - below_s) * (wanted - below) / count;
        }
        below = times->counts[i];
        below_s = times->bounds_s[i];
    }
    return below_s;
}

/* ---- shards ---- */

/* Returns the index of the shard in the sorted array, or the index at which to insert it. */
static size_t place_of(const struct top_sample *sample, uint32_t id)
{
    return LOWER_BOUND(i, sample->shard_count, sample->shards[i].id < id);
}

const struct top_shard_sample *top_sample_shard(const struct top_sample *sample, uint32_t id)
{
    const size_t place = place_of(sample, id);
    const bool is_there = place < sample->shard_count && sample->shards[place].id == id;
    return is_there ? &sample->shards[place] : NULL;
}

static struct top_shard_sample *shard_at(struct top_sample *sample, uint32_t id)
{
    const size_t place = place_of(sample, id);
    if (place < sample->shard_count && sample->shards[place].id == id) {
        return &sample->shards[place];
    }
    ARRAY_RESERVE(sample->shards, sample->shard_count, sample->shard_room, 64);
    ARRAY_INSERT(sample->shards, sample->shard_count, place, (struct top_shard_sample){.id = id});
    return &sample->shards[place];
}

static void take_shard(struct top_sample *sample, const struct metrics_line *line)
{
    const double id = metrics_label_number(line, "shard");
    if (id < 0) {
        return;
    }
    struct top_shard_sample *shard = shard_at(sample, (uint32_t)id);
    if (bytes_equal(line->name, bytes_of_text("quorate_shard_leader"))) {
        shard->leader = (uint32_t)line->value;
    } else if (bytes_equal(line->name, bytes_of_text("quorate_shard_requests_total"))) {
        shard->requests = line->value;
    } else if (bytes_equal(line->name, bytes_of_text("quorate_shard_commit_index"))) {
        shard->commit_at = line->value;
    }
}

/* ---- parsing a page ---- */

const struct top_peer *top_sample_peer(const struct top_sample *sample, uint32_t node)
{
    for (size_t i = 0; i < sample->peer_count; i++) {
        if (sample->peers[i].node == node) {
            return &sample->peers[i];
        }
    }
    return NULL;
}

static void take_peer(struct top_sample *sample, const struct metrics_line *line, bool is_lag)
{
    const double number = metrics_label_number(line, "node");
    size_t place = 0;
    while (place < sample->peer_count && sample->peers[place].node != (uint32_t)number) {
        place++;
    }
    if (number < 0 || place == CLUSTER_NODES_MAX) {
        return;
    }
    struct top_peer *peer = &sample->peers[place];
    if (place == sample->peer_count) {
        sample->peer_count++;
        *peer = (struct top_peer){.node = (uint32_t)number, .lag = -1, .backlog_s = -1};
    }
    *(is_lag ? &peer->lag : &peer->backlog_s) = line->value;
}

static void take_line(struct top_sample *sample, const struct metrics_line *line)
{
    const struct {
        const char *name;
        double *number;
    } numbers[] = {
        {"quorate_uptime_seconds", &sample->uptime_s},
        {"quorate_clients", &sample->clients},
        {"quorate_requests_forwarded_total", &sample->forwarded},
        {"process_cpu_seconds_total", &sample->cpu_s},
        {"process_resident_memory_bytes", &sample->memory_bytes},
    };
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        if (bytes_equal(line->name, bytes_of_text(numbers[i].name))) {
            *numbers[i].number = line->value;
            return;
        }
    }
    if (bytes_equal(line->name, bytes_of_text("quorate_request_seconds_bucket"))) {
        /* Probes of /readyz are not client requests. */
        if (!bytes_equal(metrics_label(line, "op"), bytes_of_text("nothing"))) {
            add_bucket(&sample->requests, line);
        }
    } else if (bytes_equal(line->name, bytes_of_text("quorate_log_write_seconds_bucket"))) {
        add_bucket(&sample->log_writes, line);
    } else if (bytes_equal(line->name, bytes_of_text("quorate_peer_lag_entries"))) {
        take_peer(sample, line, true);
    } else if (bytes_equal(line->name, bytes_of_text("quorate_backlog_seconds"))) {
        take_peer(sample, line, false);
    } else {
        take_shard(sample, line);
    }
}

void top_sample_read(struct top_sample *sample, struct bytes page, double taken_s)
{
    struct metrics_line line;
    *sample = (struct top_sample){
        .taken_s = taken_s, .shards = sample->shards, .shard_room = sample->shard_room};
    while (metrics_next(&page, &line)) {
        take_line(sample, &line);
    }
}

void top_sample_deinit(struct top_sample *sample)
{
    heap_free(sample->shards);
    *sample = (struct top_sample){0};
}

bool top_sample_is_new(const struct top_sample *before, const struct top_sample *now)
{
    return now->uptime_s < before->uptime_s;
}
