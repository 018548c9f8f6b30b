#include "node/offline/failover/survivor.h"

#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "db/map_buf.h"
#include "node/context/context.h"
#include "node/context/whole_file.h"
#include "node/control/disaster/excluded_nodes.h"
#include "node/control/disaster/witnessed.h"
#include "node/control/membership/advertise.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/links/peer_health.h"
#include "node/links/peers.h"
#include "node/offline/failover/order_plan.h"
#include "node/offline/failover/report.h"
#include "node/raft/rollback_driver.h"

#include <stdio.h>

/* A peer that waits in its rollback check counts as running for this long after it last said so. */
#define WAITING_HEARD_MS ((uint64_t)3 * ADVERTISE_WAITING_MS)

/* Returns the STOP order that the node obeys, or NULL. */
static const struct failover_order *stop_order(const struct node *node)
{
    const struct stored_failover *stored = node->control->failover;
    return stored != NULL && stored->order.kind == FAILOVER_STOP ? &stored->order : NULL;
}

/* ---- the report ---- */

/* A leader in the lost zone may hold a lease through an entry that this node acknowledged just
 * before it stopped. The new cluster must take no write while that leader may still answer
 * reads. */
static bool are_leases_over(const struct node *node)
{
    uint64_t lease_ms = node->ctx->options.lease_ms;
    for (size_t i = 0; i < groups_replica_count(node->groups); i++) {
        const struct raft *raft = &groups_replica_at(node->groups, i)->raft;
        lease_ms = max_u64(lease_ms, raft->configuration.lease_ms);
    }
    return node->ctx->now_ms >= node->ctx->started_at_ms + lease_ms;
}

/* A stopped node does not change, so its survey is taken only once. */
static struct bytes get_survey(struct node *node)
{
    struct buf *encoded = &node->control->failover->survey;
    if (buf_size(encoded) == 0) {
        struct recover_survey survey;
        recover_survey_node(node, false, &survey);
        recover_survey_write(&survey, encoded);
        recover_survey_deinit(&survey);
    }
    return buf_bytes(encoded);
}

static void list_peers(const struct node *node, struct failover_report *report)
{
    for (size_t i = 0; i < links_peer_count(node->links); i++) {
        const struct peer *peer = links_peer_at(node->links, i);
        if (rollback_driver_waits_for(node->groups, peer->id)) {
            (void)node_set_add(&report->awaited, peer->id); /* Peers are distinct. */
        }
        if (stop_order(node) != NULL) {
            continue; /* It drops most messages, so it cannot tell who runs. */
        }
        const uint64_t waited_at_ms = peer->control->about.waited_at_ms;
        if (waited_at_ms > peer->heard_at_ms &&
            node->ctx->now_ms < waited_at_ms + WAITING_HEARD_MS) {
            report->peers[report->peer_count++] = (struct failover_peer){
                .id = peer->id, .silent_ms = (uint32_t)(node->ctx->now_ms - waited_at_ms)};
        } else if (peer_is_heard(node->links, peer->id)) {
            report->peers[report->peer_count++] = (struct failover_peer){
                .id = peer->id,
                .silent_ms = peer->heard_at_ms == 0
                                 ? FAILOVER_NEVER_HEARD
                                 : (uint32_t)links_silent_ms(node->links, peer->id)};
        }
    }
}

void failover_report(struct node *node, struct buf *out)
{
    struct node_context *ctx = node->ctx;
    if (!ctx->booted || ctx->failure != Q_OK) {
        return;
    }
    ctx->now_ms = ctx->env->monotonic_ms(ctx->env->context);
    struct buf map = {0};
    map_append(&map, ctx->view.map, 0);
    struct failover_report report = {
        .self = ctx->self, .nonce = ctx->identity.nonce, .map = buf_bytes(&map)};
    if (node->control->failover != NULL) {
        report.order = buf_bytes(&node->control->failover->body);
    }
    list_peers(node, &report);
    if (stop_order(node) != NULL && are_leases_over(node)) {
        report.survey = get_survey(node);
    }
    failover_report_write(&report, out);
    buf_deinit(&map);
}

/* ---- orders ---- */

static int refuse(const char *reason, char *error, size_t error_size)
{
    (void)snprintf(error, error_size, "%s", reason);
    return Q_EINVAL;
}

/* After a failed write, the file may hold either order, so the node must not go on. */
static int restart_after(struct node *node, int stored, char *error, size_t error_size)
{
    if (stored != Q_OK) {
        node_fail(node->ctx, stored, "storing an order of quorate recover zone failed");
        (void)snprintf(error, error_size, "%s", node->ctx->failure_text);
        return stored;
    }
    failover_restart(node->ctx);
    return Q_OK;
}

/* Only peers that share a group answer a rollback check. With two replicas, no survivor may. */
static bool has_no_witness(const struct node *node)
{
    bool waits = false;
    for (size_t i = 0; i < groups_replica_count(node->groups); i++) {
        const struct rollback_check *check = &groups_replica_at(node->groups, i)->rollback_check;
        if (check->answered_count > 0) {
            return false;
        }
        waits = waits || !check->is_done;
    }
    return waits;
}

/* Whether this directory may be an old copy. A stopped node has begun a new rollback check, which
 * the survivors must answer again. If it has no witness now, the check before it stopped counts. */
static bool is_unchecked(const struct node *node, const struct failover_order *order)
{
    for (size_t i = 0; i < order->survivor_count; i++) {
        if (rollback_driver_waits_for(node->groups, order->survivors[i].id)) {
            return true;
        }
    }
    const struct failover_order *earlier = stop_order(node);
    return has_no_witness(node) &&
           (earlier == NULL ||
            earlier->survivors[failover_order_find(earlier, node->ctx->self)].is_unchecked);
}

static int obey_stop(struct node *node, struct failover_order *order, char *error, size_t size)
{
    const struct failover_order *earlier = stop_order(node);
    if (earlier != NULL && earlier->attempt == order->attempt) {
        return Q_OK;
    }
    order->survivors[failover_order_find(order, node->ctx->self)].is_unchecked =
        is_unchecked(node, order);
    struct buf body = {0};
    failover_order_write(order, &body);
    int err = earlier == NULL ? witnessed_store(node->control) : Q_OK;
    err = err == Q_OK ? failover_order_store(node->ctx->files, buf_bytes(&body)) : err;
    if (err != Q_OK || earlier == NULL) {
        buf_deinit(&body);
        return restart_after(node, err, error, size);
    }
    struct stored_failover *stored = node->control->failover;
    buf_deinit(&stored->body);
    stored->body = body;
    stored->order = *order;
    return Q_OK;
}

static int check_plan(const struct node *node,
                      const struct failover_order *order,
                      char *error,
                      size_t error_size)
{
    struct order_plan *made = heap_alloc(sizeof *made);
    int err = order->new_cluster_id != 0 ? order_plan_make(made, order, error, error_size)
                                         : refuse("the order names no plan", error, error_size);
    if (err == Q_OK &&
        !recover_is_as_surveyed(node, recover_plan_survey(&made->plan, node->ctx->self))) {
        err = refuse("this node's data has changed since its survey", error, error_size);
    }
    order_plan_deinit(made);
    heap_free(made);
    return err;
}

static int obey(struct node *node,
                struct failover_order *order,
                struct bytes encoded,
                char *error,
                size_t error_size)
{
    struct node_context *ctx = node->ctx;
    if (order->kind == FAILOVER_APPLY && order->new_cluster_id == node_cluster_id(ctx)) {
        return Q_OK;
    }
    if (order->cluster_id != node_cluster_id(ctx) ||
        failover_order_find(order, ctx->self) == order->survivor_count) {
        return refuse("this node belongs to another cluster, or has been recovered meanwhile",
                      error, error_size);
    }
    const struct failover_order *stop = stop_order(node);
    /* The first survivor of the attempt that has stopped this node may have applied its plan. */
    if (stop != NULL && order->kind != FAILOVER_APPLY && !order->allows_loss &&
        failover_order_find(order, stop->survivors[0].id) == order->survivor_count) {
        return refuse("another quorate recover zone has stopped this node, together with one that "
                      "this command has not reached",
                      error, error_size);
    }
    if (order->kind == FAILOVER_STOP) {
        return obey_stop(node, order, error, error_size);
    }
    if (stop == NULL && order->kind == FAILOVER_CANCEL) {
        return Q_OK;
    }
    /* The first survivor has already chosen this attempt if another one gets its plan. */
    const bool is_decided = order->kind == FAILOVER_APPLY && order->survivors[0].id != ctx->self;
    if (stop == NULL || (stop->attempt != order->attempt && !is_decided)) {
        return refuse("another quorate recover zone has taken over, or has cancelled this one",
                      error, error_size);
    }
    if (order->kind == FAILOVER_CANCEL) {
        log_event(LOG_WARN, "failover_cancelled", "zone=%s", stop->zone.text);
        return restart_after(node, whole_file_remove(ctx->files, FAILOVER_PATH), error, error_size);
    }
    const int err = check_plan(node, order, error, error_size);
    return err == Q_OK
               ? restart_after(node, failover_order_store(ctx->files, encoded), error, error_size)
               : err;
}

int failover_obey(struct node *node, struct bytes order, char *error, size_t error_size)
{
    if (!node->ctx->booted || node->ctx->failure != Q_OK) {
        (void)snprintf(error, error_size, "this node is starting or restarting");
        return Q_EAGAIN;
    }
    struct failover_order *decoded = heap_alloc(sizeof *decoded);
    int err = Q_EPROTO;
    if (failover_order_read(order, decoded)) {
        err = obey(node, decoded, order, error, error_size);
    } else {
        (void)snprintf(error, error_size, "the order is malformed, or of another release");
    }
    heap_free(decoded);
    return err;
}

/* ---- a start ---- */

/* The last step of applying a plan comes after the identity has changed. */
static bool is_unapplied(struct files *files, const struct failover_order *order)
{
    struct identity identity;
    if (order->kind != FAILOVER_APPLY || identity_load(files, &identity) != Q_OK) {
        return false; /* node_start reports an identity that cannot be read. */
    }
    return identity.cluster_id == order->cluster_id ||
           (identity.cluster_id == order->new_cluster_id && recover_order_find(files) == Q_OK);
}

static int apply_order(const struct recover_disk *disk,
                       const struct failover_order *order,
                       char *error,
                       size_t error_size)
{
    struct order_plan *made = heap_alloc(sizeof *made);
    int err = order_plan_make(made, order, error, error_size);
    if (err == Q_OK) {
        err = recover_apply(disk, &made->plan, error, error_size);
    }
    if (err == Q_OK) {
        log_event(LOG_WARN, "failover_applied", "zone=%s cluster=%016llx former=%016llx",
                  order->zone.text, (unsigned long long)order->new_cluster_id,
                  (unsigned long long)order->cluster_id);
    }
    order_plan_deinit(made);
    heap_free(made);
    return err;
}

int failover_finish(const struct recover_disk *disk, char *error, size_t error_size)
{
    struct buf body = {0};
    struct failover_order *order = heap_alloc(sizeof *order);
    int err = failover_order_load(disk->files, &body, order, error, error_size);
    if (err == Q_OK && is_unapplied(disk->files, order)) {
        err = apply_order(disk, order, error, error_size);
    }
    heap_free(order);
    buf_deinit(&body);
    return err;
}
