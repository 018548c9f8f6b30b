#include "sim/world/host/limits.h"

#include "node/groups/disk_space.h"
#include "sim/world/world.h"

/* The reserve is 1/RESERVE_PART of the disk. */
#define RESERVE_PART  8
#define IDLE_AFTER_MS 10000

static struct disk_usage measure(void *context)
{
    struct host *host = context;
    const uint64_t size = host->world->options.disk_size;
    const uint64_t data = sim_engine_size(host->engine);
    const uint64_t used = data + disk_used_bytes(host->disk);
    if (used > size) {
        violation_report(&host->world->violation, "disk_space",
                         "node %u uses %llu bytes of a disk of %llu, %llu of them for its state",
                         host->id, (unsigned long long)used, (unsigned long long)size,
                         (unsigned long long)data);
    }
    return (struct disk_usage){.free = used < size ? size - used : 0,
                               .reserve = size / RESERVE_PART,
                               .floor = size / RESERVE_PART / 2,
                               .data = data};
}

static uint64_t size_of(void *context, struct bytes from, struct bytes to)
{
    const struct host *host = context;
    return sim_engine_size_of(host->engine, from, to);
}

static bool is_stalled(void *context)
{
    (void)context;
    return false;
}

void host_limits_watch(struct host *host)
{
    const struct sim_options *options = &host->world->options;
    const struct disk_probe probe = {.context = host,
                                     .measure = measure,
                                     .size_of = size_of,
                                     .is_stalled = is_stalled,
                                     .log_shrink_min = 4 * options->wal_segment_size,
                                     .idle_after_ms = IDLE_AFTER_MS};
    host->limits.returned_total = 0;
    if (options->disk_size > 0) {
        node_watch_disk(host->node->groups, &probe);
    }
}

uint64_t host_limits_charge_disk(struct host *host)
{
    const struct world *world = host->world;
    struct host_limits *limits = &host->limits;
    if (world->options.disk_rate == 0) {
        return 0;
    }
    /* The count starts again when a fault replaces the disk. */
    const uint64_t written = disk_written_bytes(host->disk);
    const uint64_t added = written > limits->charged_bytes ? written - limits->charged_bytes : 0;
    limits->charged_bytes = written;
    if (limits->busy_until_us < world->now_us) {
        limits->busy_until_us = world->now_us;
    }
    limits->busy_until_us += added * SECOND / world->options.disk_rate;
    return limits->busy_until_us - world->now_us;
}
