#include "node/raft/gathering.h"

#include "core/raft/shortcuts.h"
#include "node/context/context.h"
#include "node/raft/private.h"
#include "node/raft/replica.h"

/* Fewer clients than this gain nothing by it. */
#define ANSWERED_MIN 4
/* A larger batch is worth its syncs, and the disk should work while it is applied. */
#define ENTRIES_MAX 128
#define BYTES_MAX   ((size_t)64 * 1024)
#define TURNS_MAX   8

static struct replica *dirty_at(struct list *link)
{
    return LIST_ITEM(link, struct replica, dirty_link);
}

/* The touched leaders apply a small batch in this turn. */
static bool answers_small_batch(const struct groups *groups)
{
    const struct list *dirty = &groups->dirty;
    size_t entries = 0;
    size_t bytes = 0;
    for (struct list *link = dirty->next; link != dirty; link = link->next) {
        const struct raft *raft = &dirty_at(link)->raft;
        const raft_index last =
            raft->commit_index < raft->stable_index ? raft->commit_index : raft->stable_index;
        for (raft_index i = raft->applying_index + 1; raft->role == RAFT_LEADER && i <= last; i++) {
            bytes += raft_log_at(&raft->log, i)->payload.size;
            if (++entries > ENTRIES_MAX || bytes > BYTES_MAX) {
                return false;
            }
        }
    }
    return entries >= ANSWERED_MIN;
}

static void hold_touched_leaders(struct groups *groups)
{
    struct gathering *gathering = &groups->gathering;
    struct list *dirty = &groups->dirty;
    for (struct list *link = dirty->next;
         link != dirty && gathering->held_count < GATHERING_GROUPS_MAX; link = link->next) {
        if (raft_hold_appends(&dirty_at(link)->raft)) {
            gathering->held[gathering->held_count++] = dirty_at(link)->group;
        }
    }
}

static uint64_t count_waiting(const struct groups *groups)
{
    const struct gathering *gathering = &groups->gathering;
    uint64_t count = 0;
    for (size_t i = 0; i < gathering->held_count; i++) {
        const struct replica *replica = groups_replica(groups, gathering->held[i]);
        count += replica != NULL ? replica->raft.log.last_index - replica->raft.saving_index : 0;
    }
    return count;
}

static void release(struct groups *groups)
{
    struct gathering *gathering = &groups->gathering;
    while (gathering->held_count > 0) {
        struct replica *replica = groups_replica(groups, gathering->held[--gathering->held_count]);
        if (replica != NULL) {
            raft_release_appends(&replica->raft);
            replica_touch(replica);
        }
    }
}

void gathering_turn(struct groups *groups)
{
    struct gathering *gathering = &groups->gathering;
    const bool begins = gathering->held_count == 0;
    if (begins && (groups->ctx->options.linger_ms == 0 || !answers_small_batch(groups))) {
        return;
    }
    hold_touched_leaders(groups);
    const uint64_t waiting = count_waiting(groups);
    if (begins) {
        gathering->began_ms = groups->ctx->now_ms;
        gathering->turns = 0;
    }
    if ((!begins && waiting <= gathering->waiting) || waiting >= ENTRIES_MAX ||
        ++gathering->turns > TURNS_MAX ||
        groups->ctx->now_ms >= gathering->began_ms + groups->ctx->options.linger_ms) {
        release(groups);
    }
    gathering->waiting = waiting;
}

uint64_t gathering_deadline(const struct groups *groups)
{
    return groups->gathering.held_count > 0 ? groups->ctx->now_ms : UINT64_MAX;
}
