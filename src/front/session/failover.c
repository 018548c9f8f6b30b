#include "front/session/failover.h"

#include "base/inline.h"
#include "front/resp/cluster/isolation.h"
#include "front/resp/cluster/sentinel.h"
#include "front/session/session.h"
#include "node/control/health/local_status.h"
#include "node/control/membership/sentinel_master.h"

#define CHECK_EVERY_MS 100

/* After a zone failover, the delay of an announcement by the number of those that are still owed.
 * Logins can be slow just after the start, and ioredis by default subscribes again after 60 s. */
#define REMINDER_COUNT 3
static const uint64_t REMINDER_DELAYS_MS[REMINDER_COUNT] = {54000, 6000, 2000};

bool failover_hears(const struct node *node, node_id id)
{
    /* The limit grows with the request timeout: an operator who raises that has a slow network, or
     * wants requests to outlast an outage. */
    const uint64_t scaled_ms = (uint64_t)node_request_timeout_ms(node->ctx) * 2 / 5;
    const uint64_t silence_ms = scaled_ms > FAILOVER_SILENCE_MS ? scaled_ms : FAILOVER_SILENCE_MS;
    return id != NODE_NONE && links_silent_ms(node->links, id) < silence_ms;
}

Q_NOINLINE static bool hears_majority(const struct node *node)
{
    const struct cluster_map *map = node_map(node->ctx);
    if (map == NULL) {
        return true; /* Requests wait for the cluster to form. */
    }
    const struct cluster_members *voters = &map->root.replicas;
    size_t heard = 0;
    for (size_t i = 0; i < voters->count; i++) {
        heard += failover_hears(node, voters->nodes[i]) ? 1 : 0;
    }
    return 2 * heard > voters->count && !node_is_cut_off(node->control, node_self(node->ctx));
}

static void check_peers(struct front *front, uint64_t now_ms)
{
    struct failover *failover = &front->failover;
    if (hears_majority(front->node)) {
        failover->doubt_at_ms = 0;
        failover->is_isolated = false;
        return;
    }
    if (failover->doubt_at_ms == 0) {
        failover->doubt_at_ms = now_ms;
        node_ask_silent(front->node->control);
    }
    if (now_ms >= failover->doubt_at_ms + FAILOVER_CONFIRM_MS) {
        const bool is_new = !failover->is_isolated;
        failover->is_isolated = true;
        isolation_end_waits(front, is_new);
    }
}

bool failover_is_isolated(const struct front *front)
{
    return front->failover.is_isolated && !hears_majority(front->node);
}

static void plan_reminder(struct failover *failover, uint64_t now_ms)
{
    const unsigned left = failover->reminders_left;
    failover->remind_at_ms = left > 0 ? now_ms + REMINDER_DELAYS_MS[left - 1] : 0;
}

static void follow_master(struct front *front, uint64_t now_ms)
{
    struct failover *failover = &front->failover;
    const struct sentinel_view view = node_sentinel_view(front->node->control);
    if (view.leader != NODE_NONE && view.leader != failover->leader) {
        failover->leader = view.leader;
        failover->leader_since_ms = now_ms;
    }
    const node_id master = sentinel_master(front, &view);
    const node_id former = failover->master;
    if (former == NODE_NONE && view.follows_failover) {
        failover->reminders_left = REMINDER_COUNT;
    }
    if (master == NODE_NONE || master == former) {
        return;
    }
    failover->master = master;
    if (former == NODE_NONE) {
        failover->announced = master; /* This node has started, and no master has changed. */
        plan_reminder(failover, now_ms);
        return;
    }
    failover->change_count++;
    const bool is_former_up = node_takes_clients(front->node->control, former);
    failover->announce_at_ms =
        failover_announce_time(failover, is_former_up, view.silence_ms, now_ms);
}

void failover_turn(struct front *front, uint64_t now_ms)
{
    struct failover *failover = &front->failover;
    const bool is_due = now_ms >= failover->check_at_ms;
    if (is_due) {
        failover->check_at_ms = now_ms + CHECK_EVERY_MS;
        check_peers(front, now_ms);
    }
    if (is_due || front->channels != NULL) {
        follow_master(front, now_ms);
    }
    if (failover->announce_at_ms != 0 &&
        (now_ms >= failover->announce_at_ms ||
         peer_is_stopping(front->node->links, failover->announced))) {
        if (failover->master != failover->announced) {
            sentinel_announce(front);
        }
        failover->announced = failover->master;
        failover->announce_at_ms = 0;
    }
    if (failover->remind_at_ms != 0 && now_ms >= failover->remind_at_ms) {
        failover->change_count++;
        sentinel_announce(front);
        failover->reminders_left--;
        plan_reminder(failover, now_ms);
    }
}

uint64_t failover_deadline(const struct failover *failover)
{
    const bool is_in_doubt = failover->doubt_at_ms != 0 && !failover->is_isolated;
    const bool will_announce = failover->announce_at_ms != 0 || failover->reminders_left > 0;
    return is_in_doubt || will_announce ? failover->check_at_ms : UINT64_MAX;
}
