/* Which replicas have work in a turn: those that were touched, are due, or waited for the log. */
#include "core/raft/suspect.h"
#include "node/context/context.h"
#include "node/raft/private.h"
#include "node/raft/replica.h"

void schedule_tick(struct node *node)
{
    struct timer *timer = timer_heap_take(&node->groups->timers, node->now_ms);
    while (timer != NULL) {
        struct replica *due = LIST_ITEM(timer, struct replica, timer);
        replica_tick(due);
        replica_touch(due);
        timer = timer_heap_take(&node->groups->timers, node->now_ms);
    }
}

uint64_t schedule_deadline(const struct node *node)
{
    return timer_heap_next_ms(&node->groups->timers);
}

bool schedule_has_work(const struct node *node)
{
    return !list_is_empty(&node->groups->dirty);
}

struct replica *schedule_take(struct node *node)
{
    struct list *link = list_first(&node->groups->dirty);
    if (link == NULL) {
        return NULL;
    }
    list_remove(link);
    return LIST_ITEM(link, struct replica, dirty_link);
}

void schedule_collect_output(struct node *node)
{
    for (struct list *link = node->groups->dirty.next;
         link != &node->groups->dirty && node->failure == Q_OK; link = link->next) {
        struct replica *replica = LIST_ITEM(link, struct replica, dirty_link);
        replica_tick(replica);
        replica_collect_output(replica);
    }
}

void schedule_log_done(struct node *node)
{
    /* Those that wait for the next job look at it in vain; they are few. */
    struct list waiting;
    list_init(&waiting);
    struct list *link = list_first(&node->groups->saving);
    while (link != NULL) {
        list_remove(link);
        list_append(&waiting, link);
        link = list_first(&node->groups->saving);
    }
    link = list_first(&waiting);
    while (link != NULL) {
        list_remove(link);
        list_append(&node->groups->saving, link);
        replica_log_done(LIST_ITEM(link, struct replica, saving_link));
        link = list_first(&waiting);
    }
}

void schedule_peer_changed(struct node *node, node_id id, bool connected)
{
    for (size_t i = 0; i < node->groups->replica_count; i++) {
        raft_peer_unreachable(&node->groups->replicas[i]->raft, id);
        if (!connected) {
            raft_suspect(&node->groups->replicas[i]->raft, node->now_ms, id);
        }
        replica_touch(node->groups->replicas[i]);
    }
}

void schedule_touch_leaders(struct node *node)
{
    for (size_t i = 0; i < node->groups->replica_count; i++) {
        if (node->groups->replicas[i]->raft.role == RAFT_LEADER) {
            replica_touch(node->groups->replicas[i]);
        }
    }
}
