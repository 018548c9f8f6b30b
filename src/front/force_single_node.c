#include "front/force_single_node.h"

#include "compat/common/node/force_single_node.h"
#include "front/session/session.h"
#include "node/control/health/local_status.h"

#define POLL_MS 20

static void finish_request(struct front *front, bool is_alone)
{
    struct force_single_node *going = front->force_single_node;
    front->force_single_node = NULL;
    going->done(going, is_alone);
}

bool force_single_node_turn(struct front *front)
{
    const struct force_single_node *going = front->force_single_node;
    if (going == NULL) {
        return false;
    }
    const struct node *node = front->node;
    const bool is_late = front_now_ms(front) >= going->until_ms;
    if (going->is_alone) {
        if (is_late || node_takes_writes(node->control)) {
            finish_request(front, true);
        }
        return false;
    }
    if (is_late || !node_can_force_single(node->ctx, going->lost)) {
        finish_request(front, false);
        return false;
    }
    /* The restart would fail the requests that are waiting. */
    struct node_status status;
    node_status(node, &status);
    return links_silent_ms(node->links, going->lost) >= ALONE_SILENCE_MS && status.waiting == 0;
}

void force_single_node_restarted(struct front *front, bool is_alone)
{
    front->force_single_node->is_alone = is_alone;
    if (!is_alone) {
        finish_request(front, false);
    }
}

uint64_t force_single_node_deadline(const struct front *front)
{
    return front->force_single_node != NULL ? front_now_ms(front) + POLL_MS : UINT64_MAX;
}
