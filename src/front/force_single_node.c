#include "front/force_single_node.h"

#include "compat/common/node/force_single_node.h"
#include "front/session/session.h"
#include "node/control/health/local_status.h"

#define POLL_MS 20

static uint64_t now_ms(const struct front *front)
{
    return front->env->monotonic_ms(front->env->context);
}

static void finish(struct front *front, bool is_alone)
{
    struct going_alone *going = front->going_alone;
    front->going_alone = NULL;
    going->done(going, is_alone);
}

bool going_alone_turn(struct front *front)
{
    const struct going_alone *going = front->going_alone;
    if (going == NULL) {
        return false;
    }
    const struct node *node = front->node;
    const bool is_late = now_ms(front) >= going->until_ms;
    if (going->is_alone) {
        if (is_late || node_takes_writes(node->control)) {
            finish(front, true);
        }
        return false;
    }
    if (is_late || !node_can_go_on_alone(node->ctx, going->lost)) {
        finish(front, false);
        return false;
    }
    /* The restart would fail the requests that are waiting. */
    struct node_status status;
    node_status(node, &status);
    return links_silent_ms(node->links, going->lost) >= ALONE_SILENCE_MS && status.waiting == 0;
}

void going_alone_restarted(struct front *front, bool is_alone)
{
    front->going_alone->is_alone = is_alone;
    if (!is_alone) {
        finish(front, false);
    }
}

uint64_t going_alone_deadline(const struct front *front)
{
    return front->going_alone != NULL ? now_ms(front) + POLL_MS : UINT64_MAX;
}
