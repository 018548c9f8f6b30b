/* Remembers the nodes that a disaster recovery has left out, and tells them to stop if they come
 * back (excluded_nodes.h). */
#include "node/control/disaster/excluded_nodes.h"

#include "base/array.h"
#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/cluster/map_codec.h"
#include "node/context/context.h"
#include "node/context/whole_file.h"
#include "node/control/disaster/abandoned.h"
#include "node/control/disaster/failover.h"
#include "node/control/disaster/rejoin_notice.h"
#include "node/control/health/local_status.h"
#include "node/control/map/removal.h"
#include "node/control/state.h"
#include "node/links/join_message.h"
#include "node/links/nonmembers.h"
#include "node/links/peer_message.h"

#include <stdio.h>

/* Only the most recently excluded nodes are remembered. */
#define LOST_MAX CLUSTER_NODES_MAX
/* cluster id u64, id u32, nonce u64, address u16 size and text */
#define LOST_SIZE_MAX (22 + CLUSTER_ADDRESS_SIZE_MAX)
#define TELL_AGAIN_MS 1000
/* Leaves links for other nonmembers. */
#define SOUGHT_MAX (NONMEMBERS_MAX / 2)

/* A node that a disaster recovery has left out. */
struct excluded_node {
    uint64_t cluster_id; /* The former cluster, to which the node still belongs. */
    node_id id;
    uint64_t nonce;
    struct cluster_address address;
    uint64_t told_at_ms; /* Not stored. */
};

struct excluded_nodes {
    struct excluded_node lost[LOST_MAX];
    size_t count;
    uint64_t seek_at_ms; /* When excluded_nodes_tick is due. Not stored. */
};

static const struct whole_file kind = {.path = EXCLUDED_NODES_PATH,
                                       .path_new = EXCLUDED_NODES_PATH ".new",
                                       .magic = "QRTAFTER",
                                       .version = 1,
                                       .body_max = 1 + LOST_MAX * LOST_SIZE_MAX};

/* ---- the file ---- */

static void write_all(struct writer *w, const struct excluded_nodes *rescued)
{
    write_u8(w, (uint8_t)rescued->count);
    for (size_t i = 0; i < rescued->count; i++) {
        const struct excluded_node *lost = &rescued->lost[i];
        write_u64(w, lost->cluster_id);
        write_u32(w, lost->id);
        write_u64(w, lost->nonce);
        map_write_address(w, &lost->address);
    }
}

static bool read_all(struct reader *r, struct excluded_nodes *out)
{
    const uint8_t count = read_u8(r);
    if (count > LOST_MAX) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        struct excluded_node *lost = &out->lost[out->count++];
        lost->cluster_id = read_u64(r);
        lost->id = read_u32(r);
        lost->nonce = read_u64(r);
        map_read_address(r, &lost->address);
    }
    return reader_is_done(r);
}

/* Q_ENOTFOUND when there is no file. */
static int load_file(struct files *files, struct excluded_nodes *out)
{
    struct buf body = {0};
    int err = whole_file_load(&kind, files, &body);
    if (err == Q_OK) {
        struct reader r = reader_of(buf_bytes(&body));
        err = read_all(&r, out) ? Q_OK : Q_ECORRUPT;
    }
    buf_deinit(&body);
    return err;
}

static void add_node(struct excluded_nodes *rescued, const struct excluded_node *lost)
{
    for (size_t i = 0; i < rescued->count; i++) {
        if (rescued->lost[i].nonce == lost->nonce) {
            return;
        }
    }
    if (rescued->count == LOST_MAX) {
        ARRAY_REMOVE(rescued->lost, rescued->count, 0, 1);
    }
    rescued->lost[rescued->count++] = *lost;
}

int excluded_nodes_store(struct files *files, const struct recover_plan *plan)
{
    struct excluded_nodes *rescued = heap_alloc(sizeof *rescued);
    int err = load_file(files, rescued);
    if (err == Q_ECORRUPT) {
        *rescued = (struct excluded_nodes){0}; /* A corrupt list is replaced. */
    }
    /* If this node was removed from its cluster, that cluster lives on, and its members must not be
     * told to stop. */
    struct removal removal;
    const bool was_removed = removal_is_pending(files, &removal);
    for (size_t i = 0; i < plan->old_map->node_count && !was_removed; i++) {
        const struct cluster_node *node = &plan->old_map->nodes[i];
        if (cluster_map_node(plan->map, node->id) == NULL) {
            const struct excluded_node lost = {.cluster_id = plan->former_id,
                                               .id = node->id,
                                               .nonce = node->nonce,
                                               .address = node->peer};
            add_node(rescued, &lost);
        }
    }
    if (err != Q_EIO) {
        uint8_t *body = heap_alloc_raw(kind.body_max);
        struct writer w = writer_of(body, kind.body_max);
        write_all(&w, rescued);
        Q_CHECK(!w.failed);
        err = whole_file_store(&kind, files, bytes_of(body, writer_size(&w)));
        heap_free(body);
    }
    heap_free(rescued);
    return err == Q_OK ? abandoned_clear(files) : err;
}

/* ---- startup ---- */

int recover_order_find(struct files *files)
{
    struct file *file = NULL;
    const int err = files->open(files->context, RECOVER_ORDER_PATH, false, &file);
    if (err == Q_OK) {
        files->close(files->context, file);
    }
    return err;
}

/* Returns Q_OK if no disaster recovery is in progress on this directory. */
static int expect_no_order(struct files *files, char *error, size_t error_size)
{
    const int err = recover_order_find(files);
    if (err == Q_ENOTFOUND) {
        return Q_OK;
    }
    if (err != Q_OK) {
        (void)snprintf(error, error_size, "the file %s of the data directory cannot be opened: %s",
                       RECOVER_ORDER_PATH, err_text(err));
        return err;
    }
    (void)snprintf(error, error_size,
                   "a recovery of this data directory has begun and not come to its end: run "
                   "quorate recover apply again, with the same plan");
    return Q_EINVAL;
}

int excluded_nodes_load(struct control *control, char *error, size_t error_size)
{
    if (control->ctx->options.is_in_jar) {
        return Q_OK; /* An offline node, as in disaster recovery, skips these checks. */
    }
    int refused = expect_no_order(control->ctx->files, error, error_size);
    if (refused == Q_OK) {
        refused = abandoned_check(control->ctx->files, error, error_size);
    }
    if (refused != Q_OK) {
        return refused;
    }
    struct excluded_nodes *rescued = heap_alloc(sizeof *rescued);
    const int err = load_file(control->ctx->files, rescued);
    if (err != Q_OK) {
        /* The list is only for stopping others; this node can start without it. */
        heap_free(rescued);
        if (err != Q_ENOTFOUND) {
            log_event(LOG_WARN, "recovered_unreadable", "file=%s reason=\"%s\"",
                      EXCLUDED_NODES_PATH, err_text(err));
        }
        return Q_OK;
    }
    control->rescued = rescued;
    return Q_OK;
}

/* ---- excluded nodes that come back ---- */

static void send_notice(struct control *control, const struct excluded_node *lost, bool rejoins)
{
    log_event(LOG_WARN, "lost_node_came_back", "node=%u address=\"%s\" cluster=%016llx", lost->id,
              lost->address.text, (unsigned long long)lost->cluster_id);
    if (rejoins) {
        rejoin_notice_send(control, &lost->address, lost->cluster_id, lost->nonce);
        return;
    }
    struct join_answer answer = {.nonce = lost->nonce};
    (void)snprintf(answer.text, sizeof answer.text,
                   "this node was given up as lost: a majority of cluster %016llx was gone for "
                   "ever, and it was recovered as cluster %016llx from other nodes. What only this "
                   "data directory holds is not part of that. Keep the directory if it may be "
                   "needed; on an empty one this node can join the new cluster (--join)",
                   (unsigned long long)lost->cluster_id,
                   (unsigned long long)node_cluster_id(control->ctx));
    uint8_t body[JOIN_ANSWER_MAX];
    struct writer w = writer_of(body, sizeof body);
    join_answer_write(&w, &answer);
    Q_CHECK(!w.failed);
    nonmembers_send(control->links, &lost->address, PEER_JOIN_ANSWER,
                    bytes_of(body, writer_size(&w)));
}

void excluded_nodes_on_message(struct control *control, node_id from, uint64_t cluster_id)
{
    for (size_t i = 0; control->rescued != NULL && i < control->rescued->count; i++) {
        struct excluded_node *lost = &control->rescued->lost[i];
        if (lost->id == from && lost->cluster_id == cluster_id &&
            (lost->told_at_ms == 0 || control->ctx->now_ms >= lost->told_at_ms + TELL_AGAIN_MS)) {
            lost->told_at_ms = control->ctx->now_ms;
            send_notice(control, lost, excluded_nodes_rejoin(control, cluster_id));
        }
    }
}

void excluded_nodes_dismiss(struct control *control,
                            node_id from,
                            uint64_t nonce,
                            const struct known_cluster *former,
                            bool rejoins)
{
    for (size_t i = 0; control->rescued != NULL && i < control->rescued->count; i++) {
        if (control->rescued->lost[i].nonce == nonce) {
            return; /* excluded_nodes_on_message notifies this node. */
        }
    }
    const struct excluded_node lost = {
        .cluster_id = former->cluster_id, .id = from, .nonce = nonce, .address = former->member};
    send_notice(control, &lost, rejoins);
}

bool excluded_nodes_rejoin(const struct control *control, uint64_t former_id)
{
    const struct failover_order *order = failover_applied_order(control);
    return order != NULL && order->cluster_id == former_id;
}

static bool has_zone_returned(const struct control *control, const struct failover_order *order)
{
    const struct cluster_map *map = control->ctx->view.map;
    size_t lost = 0;
    size_t returned = 0;
    for (size_t i = 0; i < control->rescued->count; i++) {
        lost += control->rescued->lost[i].cluster_id == order->cluster_id;
    }
    for (size_t i = 0; i < map->node_count; i++) {
        returned += strcmp(map->nodes[i].zone.text, order->zone.text) == 0;
    }
    return returned >= lost;
}

void excluded_nodes_tick(struct control *control)
{
    if (control->ctx->now_ms < excluded_nodes_deadline(control)) {
        return;
    }
    const struct failover_order *order = failover_applied_order(control);
    struct excluded_nodes *rescued = control->rescued;
    if (has_zone_returned(control, order)) {
        rescued->seek_at_ms = UINT64_MAX;
        return;
    }
    rescued->seek_at_ms = control->ctx->now_ms + TELL_AGAIN_MS;
    size_t sought = 0;
    for (size_t i = 0; i < rescued->count && sought < SOUGHT_MAX; i++) {
        const struct excluded_node *lost = &rescued->lost[i];
        const struct bytes address = cluster_address_bytes(&lost->address);
        if (lost->cluster_id == order->cluster_id &&
            cluster_map_node_by_peer(control->ctx->view.map, address) == NULL) {
            rejoin_notice_send(control, &lost->address, lost->cluster_id, lost->nonce);
            sought++;
        }
    }
}

uint64_t excluded_nodes_deadline(const struct control *control)
{
    const bool seeks = control->rescued != NULL && failover_applied_order(control) != NULL;
    return seeks ? control->rescued->seek_at_ms : UINT64_MAX;
}

uint64_t excluded_nodes_cluster_at(const struct control *control, size_t place)
{
    const bool has = control->rescued != NULL && place < control->rescued->count;
    return has ? control->rescued->lost[place].cluster_id : 0;
}

uint64_t node_former_cluster(const struct control *control)
{
    const bool has_former = control->ctx->options.goes_on_alone && control->rescued != NULL &&
                            control->rescued->count > 0;
    return has_former ? control->rescued->lost[control->rescued->count - 1].cluster_id : 0;
}

void excluded_nodes_receive_notice(struct control *control, uint64_t cluster_id, struct reader *r)
{
    struct node_context *ctx = control->ctx;
    struct join_answer answer;
    join_answer_read(r, &answer);
    /* The node's own cluster uses the same message to refuse join requests, which is no reason to
     * stop. */
    if (!r->failed && answer.nonce == ctx->identity.nonce && cluster_id != 0 &&
        cluster_id != node_cluster_id(ctx)) {
        if (!ctx->has_split_brain) {
            const bool is_saved = removal_save_all(control, cluster_id) == Q_OK;
            (void)removal_note_expelled(ctx, !is_saved); /* On failure the node stays stopped. */
        }
        abandoned_stop(ctx, answer.text);
    }
}
