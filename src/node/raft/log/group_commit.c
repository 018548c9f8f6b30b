#include "node/raft/log/group_commit.h"

#include "node/context/context.h"
#include "node/raft/log/append_batching.h"
#include "node/raft/private.h"

/* A single client has no other writes to wait for. */
#define ANSWERED_MIN 2
/* A larger batch is worth its syncs, and the disk should work while it is applied. */
#define ENTRIES_MAX 128
#define BYTES_MAX   ((size_t)64 * 1024)
#define TURNS_MAX   8

/* Whether the writes that were just answered, and the entries that the touched leaders
 * apply in this turn, are a small batch. Shards without followers do not count. */
static bool answers_small_batch(const struct groups *groups)
{
    const struct list *dirty = &groups->dirty;
    size_t entries = groups->gathering.answered_count;
    size_t bytes = 0;
    for (struct list *link = dirty->next; link != dirty; link = link->next) {
        const struct raft *raft = &LIST_ITEM(link, struct replica, dirty_link)->raft;
        const bool replicates = raft->role == RAFT_LEADER && raft->progress_count > 1;
        const raft_index last =
            raft->commit_index < raft->stable_index ? raft->commit_index : raft->stable_index;
        for (raft_index i = raft->applying_index + 1; replicates && i <= last; i++) {
            bytes += raft_log_at(&raft->log, i)->payload.size;
            if (++entries > ENTRIES_MAX || bytes > BYTES_MAX) {
                return false;
            }
        }
    }
    return entries >= ANSWERED_MIN && entries <= ENTRIES_MAX;
}

void group_commit_note_write(struct groups *groups)
{
    groups->gathering.write_count++;
}

void group_commit_note_answer(struct groups *groups)
{
    groups->gathering.answered_count++;
}

void group_commit_turn(struct groups *groups)
{
    struct group_commit *gathering = &groups->gathering;
    const struct node_context *ctx = groups->ctx;
    const bool begins =
        !gathering->is_on && ctx->options.linger_ms > 0 && answers_small_batch(groups);
    if (begins) {
        gathering->began_ms = ctx->now_ms;
        gathering->turns = 0;
    }
    if (begins || gathering->is_on) {
        const uint64_t waiting = append_batching_entry_count(groups);
        const bool has_news = waiting > gathering->waiting || gathering->write_count > 0 ||
                              gathering->answered_count > 0;
        gathering->is_on = (begins || has_news) && waiting < ENTRIES_MAX &&
                           ++gathering->turns <= TURNS_MAX &&
                           ctx->now_ms < gathering->began_ms + ctx->options.linger_ms;
        gathering->waiting = waiting;
    }
    gathering->write_count = 0;
    gathering->answered_count = 0;
}

bool group_commit_is_on(const struct groups *groups)
{
    return groups->gathering.is_on;
}

bool group_commit_holds_log(const struct groups *groups)
{
    const struct wal *wal = groups->ctx->wal;
    return groups->gathering.is_on && wal_appended(wal) - wal_durable(wal) <= BYTES_MAX;
}

uint64_t group_commit_deadline(const struct groups *groups)
{
    return groups->gathering.is_on ? groups->ctx->now_ms : UINT64_MAX;
}
