#include "front/acl/closing.h"

#include "base/err.h"
#include "node/control/health/local_status.h"

#include <stdio.h>

#define WAIT_MS       3000
#define PING_EVERY_MS 250

bool closing_leaves_open(const struct user *of_default)
{
    return user_is_anybody(&of_default->record) && user_can_change_users(of_default, false);
}

int closing_check(struct closing_check *check,
                  const struct directory *directory,
                  char out_why[CLOSING_WHY_SIZE])
{
    const struct node *node = directory->front->node;
    if (!directory->has_plain_peers || !node_has_version(node->ctx, CLUSTER_VERSION_8)) {
        return Q_OK;
    }
    const uint64_t now_ms = directory_now_ms(directory);
    const bool pings = now_ms >= check->ping_at_ms;
    check->ping_at_ms = pings ? now_ms + PING_EVERY_MS : check->ping_at_ms;
    check->since_ms = check->since_ms != 0 ? check->since_ms : now_ms;
    const node_id absent = node_absent_member(node->control, check->since_ms, pings);
    if (absent != NODE_NONE && now_ms < check->since_ms + WAIT_MS) {
        return Q_EAGAIN;
    }
    *check = (struct closing_check){0};
    if (absent == NODE_NONE) {
        return Q_OK;
    }
    (void)snprintf(out_why, CLOSING_WHY_SIZE,
                   "node %u is down, and without TLS whoever listens at its address would get the "
                   "closed cluster's secret: start it, or remove it",
                   absent);
    return Q_EUNAVAILABLE;
}
