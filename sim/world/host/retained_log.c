#include "sim/world/host/retained_log.h"

#include "node/raft/log/log_sender.h"
#include "sim/audit/footprint.h"
#include "sim/world/draw.h"
#include "sim/world/world.h"
#include "store/wal/history.h"

void host_history_start_read(void *context, struct wal_scan *scan)
{
    struct host *host = context;
    struct world *world = host->world;
    const uint64_t takes_us = 10 + draw_exponential(&world->prng, world->options.sync_mean_us);
    host->log_scan = scan;
    events_push(&world->events, (struct event){.at_us = world->now_us + takes_us,
                                               .kind = EVENT_LOG_READ,
                                               .node = host->id,
                                               .incarnation = host->incarnation});
}

void host_history_read(struct host *host)
{
    log_sender_read_done(host->node->groups, wal_scan_run(host->log_scan));
    host_touch(host);
}

void host_history_sample(const struct host *host, const struct footprint *footprint)
{
    if (!host_has_booted(host)) {
        return;
    }
    struct world *world = host->world;
    const struct wal *wal = node_wal(host->node->ctx);
    const struct wal_stats stats = wal_stats(wal);
    const uint64_t used = disk_used_bytes(host->disk);
    const uint64_t retained = host->retained_log.size;
    footprint_check_disk(&world->violation, footprint, host->id,
                         used > retained ? used - retained : 0);
    struct wal_holder holder;
    if (wal_holders(wal, 1, &holder, 1) > 0) {
        world_trace(world, "node %u: log of %llu bytes; group %u holds its start up to entry %llu",
                    host->id, (unsigned long long)stats.disk_bytes, holder.stream,
                    (unsigned long long)holder.index);
    }
}
