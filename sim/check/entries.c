#include "sim/check/entries.h"

#include "base/hash.h"
#include "db/machine/notify.h"
#include "node/raft/apply/apply.h"
#include "sim/world/world.h"

uint32_t entries_slice_steps(const struct host *host)
{
    return host->id % 3 == 2 ? 0 : host->world->options.command_slice_steps;
}

/* The hash does not depend on how the events are grouped into records. */
static uint64_t hash_events(const struct machine *machine)
{
    struct reader r = notifications_taken(machine);
    struct notification next;
    uint64_t hash = 0;
    while (notification_read(&r, &next)) {
        for (event_list events = next.events; events != 0; events >>= 8) {
            hash = hash_bytes_seeded(next.key, hash + (events & UINT8_MAX));
        }
    }
    return hash;
}

static const char *manner_of(const struct entry_outcome *outcome)
{
    return outcome->is_sliced ? "in slices" : "at once";
}

static void compare_outcome(struct oracle *oracle, raft_index index, struct entry_outcome outcome)
{
    struct index_record *record = oracle_index(oracle, index);
    if (record == NULL) {
        return;
    }
    struct entry_outcome *first = &record->outcome;
    if (first->node == NODE_NONE) {
        *first = outcome;
    } else if (first->reply_hash != outcome.reply_hash ||
               first->events_hash != outcome.events_hash) {
        oracle_report(oracle, "entries", "entry %llu has other %s on node %u (%s) than on %u (%s)",
                      (unsigned long long)index,
                      first->reply_hash != outcome.reply_hash ? "replies" : "events", outcome.node,
                      manner_of(&outcome), first->node, manner_of(first));
    }
}

static void check_entry(void *context,
                        const struct replica *replica,
                        raft_index index,
                        struct bytes reply)
{
    struct host *host = context;
    const group_id group = replica->group;
    if (group >= SIM_GROUPS_MAX || damage_is_checked_here(host, group)) {
        return;
    }
    eviction_check_entry(host, replica, index);
    if (!corruption_is_on(host->world, host, group)) {
        compare_outcome(&host->world->oracles[group], index,
                        (struct entry_outcome){.reply_hash = hash_bytes(reply),
                                               .events_hash = hash_events(&replica->machine),
                                               .node = host->id,
                                               .is_sliced = index == replica->long_index});
    }
}

void entries_watch(struct host *host)
{
    apply_observe(host->node->groups, check_entry, host);
}
