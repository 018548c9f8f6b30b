#include "compat/common/node/policy.h"

#include "base/min_max.h"
#include "base/os/heap.h"
#include "compat/common/node/guests.h"
#include "compat/common/node/manual_placement.h"
#include "compat/common/node/map_rebuild.h"
#include "compat/common/node/own_keyspace.h"
#include "compat/common/node/private.h"
#include "compat/common/node/reservation.h"
#include "node/context/context.h"
#include "node/control/membership/join/join_handler.h"
#include "node/control/state.h"
#include "node/links/peer_health.h"
#include "node/links/peers.h"

static int start(struct control *control, char *error, size_t error_size)
{
    control->policy = heap_alloc(sizeof *control->policy);
    list_init(&control->policy->seatings);
    return map_rebuild_start(control, error, error_size);
}

static void stop(struct control *control)
{
    manual_placement_stop(control);
    router_change_map_cancel(control->router, &control->policy->guests_change);
    own_keyspace_stop(control);
    map_rebuild_stop(control);
    heap_free(control->policy);
    control->policy = NULL;
}

static void turn(struct control *control)
{
    if (control->ctx->booted && control->ctx->failure == Q_OK) {
        own_keyspace_turn(control);
        guests_turn(control);
        map_rebuild_turn(control);
    }
    reservation_turn(control);
    manual_placement_turn(control);
}

static uint64_t deadline(const struct control *control)
{
    const uint64_t seating_ms = manual_placement_deadline(control);
    if (!control->ctx->booted) {
        return seating_ms;
    }
    return min_u64(min_u64(seating_ms, guests_deadline(control)),
                   min_u64(own_keyspace_deadline(control), map_rebuild_deadline(control)));
}

static const struct node_set *promise(const struct control *control)
{
    const struct node_set *members = map_rebuild_promise(control);
    return members->count > 0 ? members : NULL;
}

static enum displacement displacement(struct control *control, const struct cluster_node *member)
{
    const struct peer *peer = links_peer(control->links, member->id);
    if (!map_rebuild_is_enabled(control->ctx) || peer == NULL ||
        member->state == CLUSTER_NODE_REMOVING) {
        return DISPLACEMENT_NONE;
    }
    if (map_rebuild_is_displaced(control, member)) {
        return DISPLACEMENT_GRANTED;
    }
    if (!peer->may_have_restarted &&
        links_silent_ms(control->links, member->id) < JOIN_HANDLER_WATCHED_MS) {
        return DISPLACEMENT_NONE;
    }
    member_probe_ask_one(control, member);
    return DISPLACEMENT_PENDING;
}

const struct node_policy DIALECT_POLICY = {
    .start = start,
    .stop = stop,
    .turn = turn,
    .deadline = deadline,
    .failed = manual_placement_end_own_removal,
    .receive_probe = map_rebuild_receive_probe,
    .promise = promise,
    .displacement = displacement,
    .waiting_text = map_rebuild_text,
};
