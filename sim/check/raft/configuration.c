/* Checks membership changes: quorums of successive configurations overlap, and at most one change
 * is uncommitted. */
#include "sim/check/checks.h"

static bool changes_members(const struct raft_entry *entry)
{
    return entry->kind == RAFT_ENTRY_CONFIG || entry->kind == RAFT_ENTRY_LEAVE;
}

/* Checks that successive configurations have no disjoint quorums. */
static void check_step(struct oracle *oracle,
                       const struct mirror *mirror,
                       const struct raft *raft,
                       raft_index index)
{
    struct raft_configuration before;
    struct raft_configuration after;
    (void)raft_configuration_at(raft, index - 1, &before);
    (void)raft_configuration_at(raft, index, &after);
    if (voters_of(&before) != 0 && !quorums_overlap(&before, &after)) {
        oracle_report(oracle, "configuration",
                      "node %u: entry %llu leads to a configuration with a quorum that has nobody "
                      "in common with one before it",
                      mirror->id, (unsigned long long)index);
    }
}

/* A second membership change must not be proposed before the first is committed. */
static void count_uncommitted(struct oracle *oracle,
                              const struct mirror *mirror,
                              const struct raft *raft)
{
    uint64_t count = 0;
    for (raft_index at = raft->log.last_index;
         at > oracle->committed_last && at > raft->log.start_index; at--) {
        count += changes_members(raft_log_at(&raft->log, at));
    }
    if (count > 1) {
        oracle_report(oracle, "configuration",
                      "node %u holds %llu changes of members that are not committed", mirror->id,
                      (unsigned long long)count);
    }
}

void check_configuration(struct oracle *oracle,
                         const struct mirror *mirror,
                         const struct raft *raft)
{
    bool has_changed = false;
    for (raft_index at = mirror->changed_from; at <= mirror->last_index; at++) {
        if (at > raft->log.start_index && changes_members(raft_log_at(&raft->log, at))) {
            has_changed = true;
            check_step(oracle, mirror, raft, at);
        }
    }
    if (has_changed) {
        count_uncommitted(oracle, mirror, raft);
    }
    const bool is_first = !oracle->knows_members && voters_of(&raft->configuration) != 0;
    const bool is_newer = raft->configuration_index > oracle->configuration_index &&
                          raft->configuration_index <= raft->commit_index;
    if (is_first || is_newer) {
        oracle->knows_members = true;
        oracle->configuration = raft->configuration;
        oracle->configuration_index = raft->configuration_index;
    }
}
