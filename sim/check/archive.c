#include "sim/check/archive.h"

#include "base/check.h"
#include "db/map_buf.h"
#include "node/context/facts.h"
#include "sim/world/world.h"
#include "store/wal/kept.h"

struct commits {
    uint64_t at_ms;
    raft_index last[SIM_GROUPS_MAX];
};

void archive_check_init(struct archive_check *check, struct world *world)
{
    *check =
        (struct archive_check){.world = world, .saved.complete_ms = world->now_us / MILLISECOND};
}

void archive_check_deinit(struct archive_check *check)
{
    buf_deinit(&check->log);
    buf_deinit(&check->checksums);
    buf_deinit(&check->commits);
    check->has_begun = false;
}

/* Checks that an archived entry is the committed one. A removed shard's archive may end with
 * uncommitted entries that its next leader would have committed. */
static void check_entry(struct world *world,
                        group_id group,
                        raft_index index,
                        const struct raft_entry *entry)
{
    struct oracle *oracle = &world->oracles[group];
    if (index > oracle->committed_last) {
        if (cluster_map_shard(world->maps.map, group) != NULL) {
            oracle_report(oracle, "archive", "entry %llu was archived before it was committed",
                          (unsigned long long)index);
        }
        return;
    }
    const struct link_hash before =
        index > 1 ? oracle_index(oracle, index - 1)->committed : (struct link_hash){0};
    const struct link_hash committed = oracle_index(oracle, index)->committed;
    if (committed.term != 0 &&
        (committed.term != entry->term ||
         (before.term != 0 && committed.chain != chain_hash(before.chain, entry)))) {
        oracle_report(oracle, "archive", "archived entry %llu is not the committed one",
                      (unsigned long long)index);
    }
}

void archive_check_entries(void *context, const struct log_batch *batch)
{
    struct archive_check *check = context;
    raft_index *last = &check->delivered.last[batch->group];
    if (check->has_begun && batch->first != *last + 1) {
        oracle_report(&check->world->oracles[batch->group], "archive",
                      "entry %llu was archived after entry %llu", (unsigned long long)batch->first,
                      (unsigned long long)*last);
    }
    *last = batch->first - 1;
    struct raft_entry entry;
    for (struct bytes left = batch->entries; log_entry_take(&left, &entry);) {
        check_entry(check->world, batch->group, ++*last, &entry);
        check->delivered.entry_count++;
        if (buf_size(&check->log) < ARCHIVE_LOG_SIZE_MAX) {
            buf_append_uint(&check->log, batch->group, 4);
            buf_append_uint(&check->log, *last, 8);
            log_entry_write(&check->log, &entry);
        }
    }
}

void archive_check_map(void *context, const struct cluster_map *map, uint64_t time_ms)
{
    (void)time_ms;
    struct archive_check *check = context;
    struct world *world = check->world;
    for (size_t i = 0; i < map->shard_count; i++) {
        check->founders[map->shards[i].group] = map->shards[i].first;
    }
    if (map->version < world->maps.map->version) {
        return;
    }
    struct buf own = {0};
    struct buf committed = {0};
    map_append(&own, map, 0);
    map_append(&committed, world->maps.map, 0);
    if (!bytes_equal(buf_bytes(&own), buf_bytes(&committed))) {
        violation_report(&world->violation, "archive",
                         "the archiver's map of version %llu is not the committed one",
                         (unsigned long long)map->version);
    }
    buf_deinit(&own);
    buf_deinit(&committed);
}

void archive_check_checksum(void *context, const struct log_checksum *checksum)
{
    struct archive_check *check = context;
    buf_append(&check->checksums, bytes_of(checksum, sizeof *checksum));
}

void archive_check_asked(struct archive_check *check)
{
    const struct world *world = check->world;
    struct commits commits = {.at_ms = world->now_us / MILLISECOND};
    for (group_id group = 0; group < world->group_end; group++) {
        commits.last[group] = world->oracles[group].committed_last;
    }
    buf_append(&check->commits, bytes_of(&commits, sizeof commits));
}

/* Finds the commit indexes recorded for the first request at or after `at_ms`. Returns their offset
 * in `commits`. */
static size_t find_commits(const struct archive_check *check,
                           uint64_t at_ms,
                           struct commits *out_commits)
{
    const struct bytes all = buf_bytes(&check->commits);
    for (size_t offset = 0;; offset += sizeof *out_commits) {
        Q_CHECK(offset < all.size);
        memcpy(out_commits, all.data + offset, sizeof *out_commits);
        if (out_commits->at_ms >= at_ms) {
            return offset;
        }
    }
}

void archive_check_saved(struct archive_check *check, struct bytes positions)
{
    struct log_positions saved;
    const bool is_valid = log_positions_read(positions, &saved);
    Q_CHECK(is_valid);
    for (group_id group = 0; group < saved.next_group && !check->has_begun; group++) {
        struct archive_position position;
        check->delivered.last[group] =
            log_positions_find(&saved, group, &position) ? position.index : UINT64_MAX;
    }
    check->has_begun = true;
    check->saved = check->delivered;
    check->saved.log_size = buf_size(&check->log);
    check->saved.complete_ms = saved.complete_ms;
    struct commits commits;
    buf_trim(&check->commits, find_commits(check, saved.complete_ms, &commits));
}

void archive_check_crashed(struct archive_check *check)
{
    check->delivered = check->saved;
    buf_chop_to(&check->log, check->saved.log_size);
}

void archive_check_watermark(const struct archive_check *check, uint64_t complete_ms)
{
    if (!check->has_begun) {
        return;
    }
    struct commits commits;
    (void)find_commits(check, complete_ms, &commits);
    for (group_id group = 0; group < check->world->group_end; group++) {
        if (check->delivered.last[group] < commits.last[group]) {
            oracle_report(&check->world->oracles[group], "archive",
                          "the archive ends at entry %llu and claims all up to %llu ms, when %llu "
                          "were committed",
                          (unsigned long long)check->delivered.last[group],
                          (unsigned long long)complete_ms, (unsigned long long)commits.last[group]);
        }
    }
}

/* Whether the archive depends on this host: its replica had entries that the archive lacks, or it
 * was a voter of a removed shard. The archiver learns where a removed shard's log ends only from a
 * majority of its voters. */
static bool needs_host(const struct archive_check *check, group_id group, node_id id)
{
    const struct oracle *oracle = &check->world->oracles[group];
    const bool is_voter = oracle->knows_members
                              ? raft_configuration_has_voter(&oracle->configuration, id)
                              : cluster_members_have(&check->founders[group], id);
    return oracle->mirrors[id].last_index > check->delivered.last[group] ||
           (is_voter && cluster_map_shard(check->world->maps.map, group) == NULL);
}

const char *archive_check_gap_cause(const struct archive_check *check, group_id group)
{
    const struct world *world = check->world;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct host *host = &world->hosts[id];
        const bool has_gone =
            host->is_outside || host->is_condemned || (host->is_absent && host->has_formed);
        if (has_gone && needs_host(check, group, id)) {
            return "one of the shard's replicas has gone for good";
        }
    }
    return world->options.disk_size > 0 ? "the disks are small" : NULL;
}

void archive_check_gap(const struct archive_check *check, group_id group, const char *why)
{
    const char *cause = archive_check_gap_cause(check, group);
    if (cause != NULL) {
        world_trace(check->world, "archiver: a gap, as %s: %s", cause, why);
    } else {
        violation_report(&check->world->violation, "archive", "a gap without a cause: %s", why);
    }
}
