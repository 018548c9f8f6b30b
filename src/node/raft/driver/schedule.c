/* Schedules the replicas that have work in a turn: those that were touched (given an input), whose
 * timer is due, or that waited for the log. */
#include "core/raft/suspect.h"
#include "node/context/context.h"
#include "node/raft/driver/driver.h"
#include "node/raft/private.h"
#include "node/raft/replica.h"

void schedule_tick(struct groups *groups)
{
    struct timer *timer = timer_heap_take(&groups->timers, groups->ctx->now_ms);
    while (timer != NULL) {
        struct replica *due = LIST_ITEM(timer, struct replica, timer);
        replica_tick(due);
        replica_touch(due);
        timer = timer_heap_take(&groups->timers, groups->ctx->now_ms);
    }
}

uint64_t schedule_deadline(const struct groups *groups)
{
    return timer_heap_next_ms(&groups->timers);
}

bool schedule_has_work(const struct groups *groups)
{
    return !list_is_empty(&groups->dirty);
}

struct replica *schedule_take(struct groups *groups)
{
    struct list *link = list_first(&groups->dirty);
    if (link == NULL) {
        return NULL;
    }
    list_remove(link);
    return LIST_ITEM(link, struct replica, dirty_link);
}

void schedule_collect_output(struct groups *groups)
{
    for (struct list *link = groups->dirty.next;
         link != &groups->dirty && groups->ctx->failure == Q_OK; link = link->next) {
        struct replica *replica = LIST_ITEM(link, struct replica, dirty_link);
        replica_tick(replica);
        replica_collect_output(replica);
    }
}

void schedule_log_done(struct groups *groups)
{
    /* Replicas that wait for a later log write are visited in vain, but there are few of them. */
    struct list waiting;
    list_take_all(&waiting, &groups->saving);
    struct list *link = list_first(&waiting);
    while (link != NULL) {
        list_remove(link);
        list_append(&groups->saving, link);
        replica_log_done(LIST_ITEM(link, struct replica, saving_link));
        link = list_first(&waiting);
    }
}

void schedule_peer_changed(struct groups *groups, node_id id, bool connected)
{
    for (size_t i = 0; i < groups->replica_count; i++) {
        raft_peer_unreachable(&groups->replicas[i]->raft, id);
        if (!connected) {
            raft_suspect(&groups->replicas[i]->raft, groups->ctx->now_ms, id);
        }
        replica_touch(groups->replicas[i]);
    }
}

void schedule_touch_leaders(struct groups *groups)
{
    for (size_t i = 0; i < groups->replica_count; i++) {
        if (groups->replicas[i]->raft.role == RAFT_LEADER) {
            replica_touch(groups->replicas[i]);
        }
    }
}
