#include "node/control/backup/unarchived.h"

#include "base/min_max.h"
#include "node/context/context.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/raft/log/archive_holds.h"
#include "node/raft/log/kept_log.h"
#include "node/raft/retention/log_tails.h"

/* The first entry from which the group's stream on disk has no gap, or WAL_INDEX_NONE. */
static raft_index first_on_disk(struct wal *wal, group_id group)
{
    const raft_index start = wal_history_start(wal, group);
    struct wal_cursor cursor = {0};
    return start == WAL_INDEX_NONE || wal_cursor_seek(wal, &cursor, group, start, start)
               ? start
               : start + 1;
}

static void list_group(const struct control *control,
                       group_id group,
                       unarchived_fn visit,
                       void *context)
{
    const struct replica *replica = groups_replica(control->groups, group);
    const struct log_tail *tail = log_tails_find(control->groups, group);
    const raft_index archived = archive_holds_index(control->groups, group);
    const raft_index committed =
        replica != NULL ? max_u64(replica->raft.commit_index, replica_durable_commit(replica))
        : tail != NULL  ? tail->state.committed
                        : 0;
    if (archived == WAL_INDEX_NONE) {
        return;
    }
    struct unarchived_range range = {.group = group, .archived = archived};
    struct wal_kept_run run = {.last = archived};
    while (kept_log_from(control->groups, group, run.last + 1, &run)) {
        range.first = max_u64(run.first, archived + 1);
        range.last = run.last;
        visit(context, &range);
    }
    if (committed > archived) {
        const raft_index in_memory =
            replica != NULL ? replica->raft.log.start_index + 1 : committed + 1;
        range.first =
            max_u64(min_u64(first_on_disk(control->ctx->wal, group), in_memory), archived + 1);
        range.last = committed;
        visit(context, &range);
    }
}

void node_list_unarchived(const struct control *control, unarchived_fn visit, void *context)
{
    const struct node_context *ctx = control->ctx;
    for (group_id group = 0; ctx->booted && group < ctx->view.map->next_group; group++) {
        list_group(control, group, visit, context);
    }
}
