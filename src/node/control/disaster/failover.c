#include "node/control/disaster/failover.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/control/map/events.h"
#include "node/control/state.h"

#include <stdio.h>

int failover_start(struct control *control, char *error, size_t error_size)
{
    struct node_context *ctx = control->ctx;
    if (ctx->options.is_in_jar) {
        return Q_OK;
    }
    struct stored_failover *stored = heap_alloc(sizeof *stored);
    control->failover = stored;
    const int err =
        failover_order_load(ctx->files, &stored->body, &stored->order, error, error_size);
    if (err != Q_OK) {
        return err;
    }
    const struct failover_order *order = &stored->order;
    if (order->kind == FAILOVER_NONE || order->cluster_id != ctx->identity.cluster_id) {
        if (order->kind != FAILOVER_APPLY || order->new_cluster_id != ctx->identity.cluster_id) {
            failover_deinit(control);
        }
        return Q_OK;
    }
    if (order->kind != FAILOVER_STOP) {
        (void)snprintf(error, error_size, "the plan in the file " FAILOVER_PATH " is not applied");
        return Q_EINVAL;
    }
    ctx->is_stopped_for_failover = true;
    log_event(LOG_WARN, "failover_stopped", "zone=%s reason=\"%s\"", order->zone.text,
              NODE_STOPPED_TEXT);
    return Q_OK;
}

/* Only a plan changes group 0 and a node in one version. */
void failover_note_start(struct control *control)
{
    const struct cluster_map *map = control->ctx->view.map;
    const struct failover_order *order = failover_applied_order(control);
    if (order != NULL && map->root.changed == map->version &&
        map->nodes[0].changed == map->version) {
        control->failover->is_first_start = true;
        events_note_failover(control, &order->zone);
    }
}

void failover_deinit(struct control *control)
{
    if (control->failover != NULL) {
        buf_deinit(&control->failover->body);
        buf_deinit(&control->failover->survey);
        heap_free(control->failover);
        control->failover = NULL;
    }
}

bool failover_admits(enum peer_message_type type)
{
    return type == PEER_RESUME || type == PEER_RESUME_ANSWER || type == PEER_ABOUT ||
           type == PEER_ADDRESSES || type == PEER_RECOVERED || type == PEER_WHO;
}

bool failover_ignores_recovery(struct control *control, const struct cluster_address *sender)
{
    struct stored_failover *stored = control->failover;
    if (stored == NULL || stored->order.kind != FAILOVER_STOP) {
        return false;
    }
    const struct cluster_node *member =
        cluster_map_node_by_peer(control->ctx->view.map, cluster_address_bytes(sender));
    if (member != NULL && strcmp(member->zone.text, stored->order.zone.text) != 0) {
        return false;
    }
    if (!stored->has_ignored_recovery) {
        stored->has_ignored_recovery = true;
        log_event(LOG_WARN, "failover_stopped",
                  "zone=%s reason=\"%s has been recovered without this node, which rejoins there "
                  "after --cancel; finishing the command makes two clusters\"",
                  stored->order.zone.text, sender->text);
    }
    return true;
}

const struct failover_order *failover_applied_order(const struct control *control)
{
    const struct stored_failover *stored = control->failover;
    return stored != NULL && stored->order.kind == FAILOVER_APPLY ? &stored->order : NULL;
}

void failover_restart(struct node_context *ctx)
{
    ctx->restarts_for_failover = ctx->failure == Q_OK;
    node_fail(ctx, Q_EAGAIN, "this node restarts for quorate recover zone");
}

bool node_is_stopped_for_failover(const struct node_context *ctx)
{
    return ctx->is_stopped_for_failover;
}

bool node_restarts_for_failover(const struct node_context *ctx)
{
    return ctx->restarts_for_failover;
}
