#include "node/raft/retention/log_tails.h"

#include "base/check.h"
#include "base/os/heap_array.h"
#include "node/context/context.h"
#include "node/raft/log/archive_holds.h"
#include "node/raft/private.h"
#include "store/wal/history.h"

static size_t place_of(const struct log_tails *all, group_id group)
{
    return LOWER_BOUND(i, all->count, all->items[i].group < group);
}

static bool is_removed(const struct groups *groups, group_id group)
{
    return cluster_map_is_gone(groups->ctx->view.map, CLUSTER_GONE_SHARD, group);
}

bool log_tails_want(const struct groups *groups, group_id group)
{
    return archive_holds_index(groups, group) != WAL_INDEX_NONE &&
           groups->log_tails.count < LOG_TAILS_MAX;
}

size_t log_tails_count(const struct groups *groups)
{
    return groups->log_tails.count;
}

void log_tails_add(struct groups *groups, const struct log_tail *tail)
{
    Q_CHECK(log_tails_find(groups, tail->group) == NULL);
    struct log_tails *all = &groups->log_tails;
    const size_t place = place_of(all, tail->group);
    ARRAY_RESIZE(all->items, all->count + 1);
    ARRAY_INSERT(all->items, all->count, place, *tail);
    wal_retain(groups->ctx->wal, tail->group, archive_holds_index(groups, tail->group));
    wal_release(groups->ctx->wal, tail->group, UINT64_MAX);
}

const struct log_tail *log_tails_find(const struct groups *groups, group_id group)
{
    const struct log_tails *all = &groups->log_tails;
    const size_t place = place_of(all, group);
    return place < all->count && all->items[place].group == group ? &all->items[place] : NULL;
}

void log_tails_discard(struct groups *groups, group_id group)
{
    struct log_tails *all = &groups->log_tails;
    if (log_tails_find(groups, group) != NULL) {
        const size_t place = place_of(all, group);
        ARRAY_REMOVE(all->items, all->count, place, 1);
    }
    /* If the record is lost, the next start discards the tail again. */
    (void)(is_removed(groups, group) ? wal_append_forget : wal_append_reset)(groups->ctx->wal,
                                                                             group);
}

uint64_t log_tails_update(struct groups *groups)
{
    uint64_t most = 0;
    for (size_t i = groups->log_tails.count; i > 0; i--) {
        const struct log_tail *tail = &groups->log_tails.items[i - 1];
        const raft_index held = archive_holds_index(groups, tail->group);
        /* The tail of a removed shard stays even if fully archived: the archiver must still learn
         * that the log has ended. */
        if (held == WAL_INDEX_NONE ||
            (held >= tail->state.committed && !is_removed(groups, tail->group))) {
            log_tails_discard(groups, tail->group);
            continue;
        }
        wal_retain(groups->ctx->wal, tail->group, held);
        const uint64_t size = wal_history_size_after(groups->ctx->wal, tail->group, held);
        most = size > most ? size : most;
    }
    return most;
}
