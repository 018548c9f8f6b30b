/* Checks at the end of a run that each node can rebuild its state from its own disk.
 *
 * Every healthy machine loses power, and its node is restarted without peers. Its engine then holds
 * a prefix of the batches that it wrote, and its log must hold the remaining applied entries.
 * Applying those entries must give the earlier state, with the same state and replies in one batch
 * as in one batch per entry. The nodes are not used afterwards.
 */
#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "db/machine/layers/layered_engine.h"
#include "db/machine/machine.h"
#include "sim/audit/layout.h"
#include "sim/world/world.h"

/* A group's state on a node before the power loss. `hash` is 0 if there is nothing to compare. */
struct before {
    raft_index applied;
    uint64_t hash;
};

static bool is_well(const struct host *host)
{
    return host->node != NULL && host->has_raft && !host->is_condemned && !host->is_damaged &&
           !host->is_outside && !host_is_paused(host);
}

static void report_mismatch(
    struct host *host, group_id group, const char *what, uint64_t is, uint64_t was)
{
    oracle_report(&host->world->oracles[group], "alone",
                  "node %u, started again alone: %s is %016llx, it was %016llx", host->id, what,
                  (unsigned long long)is, (unsigned long long)was);
}

/* Applies the entries up to `applied` to what the machine's engine holds. Returns a hash of their
 * replies. */
static uint64_t apply_log(struct host *host,
                          struct machine *machine,
                          const struct before *before,
                          bool is_one_batch)
{
    const struct raft *raft = host_raft(host, machine->group);
    struct buf reply = {0};
    uint64_t replies = 0;
    machine->purge_max = host->world->options.purge_max;
    machine->work_max = host->world->options.work_max;
    machine_set_members(machine, &raft->base);
    while (machine->meta.applied_index < before->applied) {
        const raft_index index = machine->meta.applied_index + 1;
        buf_clear(&reply);
        Q_CHECK(machine_apply(machine, index, raft_log_at(&raft->log, index), &reply) == Q_OK);
        Q_CHECK(is_one_batch || machine_commit(machine) == Q_OK);
        replies = hash_bytes_seeded(buf_bytes(&reply), replies);
    }
    Q_CHECK(machine_commit(machine) == Q_OK);
    const uint64_t hash = machine_hash(machine);
    if (hash != before->hash) {
        report_mismatch(host, machine->group,
                        is_one_batch ? "its state" : "its state entry by entry", hash,
                        before->hash);
    }
    buf_deinit(&reply);
    return replies;
}

static void replay(struct host *host, group_id group, const struct before *before)
{
    struct engine *scratch = layered_new(host->engine);
    struct machine machine;
    Q_CHECK(machine_init(&machine, scratch, group) == Q_OK);
    const uint64_t separate = apply_log(host, &machine, before, false);
    machine_deinit(&machine);
    scratch->ops->close(scratch);
    Q_CHECK(machine_init(&machine, host->engine, group) == Q_OK);
    const uint64_t batched = apply_log(host, &machine, before, true);
    if (batched != separate) {
        report_mismatch(host, group, "the hash of its replies in one batch", batched, separate);
    }
    layout_audit(host, &machine);
    machine_deinit(&machine);
}

static void check_group(struct host *host, group_id group, const struct before *before)
{
    const struct raft *raft = host_raft(host, group);
    if (raft == NULL) {
        report_mismatch(host, group, "its state", 0, before->hash);
        return;
    }
    check_state_hash(&host->world->oracles[group], host->id, raft->applied_index,
                     node_state_hash(host->node->groups, group));
    if (raft->log.last_index < before->applied) {
        report_mismatch(host, group, "the end of its log", raft->log.last_index, before->applied);
    } else if (raft->applied_index > before->applied || raft->log.start_index > before->applied) {
        report_mismatch(host, group, "its applied index", raft->applied_index, before->applied);
    } else {
        replay(host, group, before);
    }
}

static void check_host(struct host *host)
{
    struct before before[SIM_GROUPS_MAX] = {0};
    bool is_known = false;
    for (size_t i = 0; i < host_group_count(host); i++) {
        const group_id group = node_group_at(host->node->groups, i);
        before[group] = (struct before){.applied = host_raft(host, group)->applied_index,
                                        .hash = node_state_hash(host->node->groups, group)};
        is_known = is_known || before[group].hash != 0;
    }
    if (!is_known) {
        return; /* A snapshot is being installed. */
    }
    host_crash(host, true, FOREVER);
    host_start(host);
    for (group_id group = 0; group < SIM_GROUPS_MAX; group++) {
        if (before[group].hash != 0) {
            check_group(host, group, &before[group]);
        }
    }
}

void solo_restart_check(struct world *world)
{
    for (node_id id = 1; id <= world->options.node_count && !world->violation.found; id++) {
        if (is_well(&world->hosts[id])) {
            check_host(&world->hosts[id]);
        }
    }
}
