#include "node/control/disaster/rejoin_notice.h"

#include "base/check.h"
#include "base/err.h"
#include "core/cluster/map_codec.h"
#include "node/context/context.h"
#include "node/control/disaster/failover.h"
#include "node/control/state.h"
#include "node/leaderless/shards.h"
#include "node/links/nonmembers.h"

static void leave_to_rejoin(struct control *control,
                            uint64_t cluster_id,
                            const struct rejoin_notice *notice)
{
    struct node_context *ctx = control->ctx;
    /* The proof does not cover a leaderless replica that its shard has dropped. */
    const bool is_redundant =
        ctx->booted && notice->is_lossless && leaderless_shards_count(control->leaderless) == 0;
    struct removal removal = {.cluster_id = notice->former_id,
                              .nonce = notice->nonce,
                              .keeps_data = ctx->booted,
                              .rejoins = true,
                              .is_redundant = is_redundant,
                              .member_count = notice->member_count};
    memcpy(removal.members, notice->members, sizeof removal.members);
    (void)removal_save_all(control, cluster_id); /* The directory is set aside either way. */
    const int err = removal_store(ctx->files, &removal);
    if (err != Q_OK) {
        node_fail(ctx, err, "storing the file " REMOVAL_PATH " failed");
        return;
    }
    node_fail(ctx, Q_EGONE,
              "this node was given up as lost: cluster %016llx was recovered without it, as "
              "cluster %016llx. It sets its data aside, and joins that cluster",
              (unsigned long long)notice->former_id, (unsigned long long)cluster_id);
}

void rejoin_notice_write(struct writer *w, const struct rejoin_notice *notice)
{
    write_u64(w, notice->former_id);
    write_u64(w, notice->nonce);
    write_u8(w, notice->is_lossless);
    write_u8(w, notice->member_count);
    for (size_t i = 0; i < notice->member_count; i++) {
        map_write_address(w, &notice->members[i]);
    }
}

void rejoin_notice_read(struct reader *r, struct rejoin_notice *out_notice)
{
    *out_notice = (struct rejoin_notice){.former_id = read_u64(r)};
    out_notice->nonce = read_u64(r);
    const uint8_t lossless = read_u8(r);
    out_notice->is_lossless = lossless == 1;
    const uint8_t count = read_u8(r);
    r->failed = r->failed || lossless > 1 || count == 0 || count > REMOVAL_MEMBERS_MAX;
    while (!r->failed && out_notice->member_count < count) {
        map_read_address(r, &out_notice->members[out_notice->member_count++]);
    }
    r->failed = !reader_is_done(r) || out_notice->former_id == 0;
}

void rejoin_notice_send(struct control *control,
                        const struct cluster_address *to,
                        uint64_t former_id,
                        uint64_t nonce)
{
    const struct node_context *ctx = control->ctx;
    const struct cluster_map *map = ctx->view.map;
    struct rejoin_notice notice = {.former_id = former_id, .nonce = nonce, .member_count = 1};
    const struct failover_order *order = failover_applied_order(control);
    notice.is_lossless = order != NULL && order->cluster_id == former_id && order->is_lossless;
    const int err = cluster_address_set(&notice.members[0], bytes_of_text(ctx->options.self));
    Q_CHECK(err == Q_OK); /* node_start has checked the address. */
    for (size_t i = 0; i < map->node_count && notice.member_count < REMOVAL_MEMBERS_MAX; i++) {
        const struct cluster_node *member = &map->nodes[i];
        if (member->id != ctx->self && member->state == CLUSTER_NODE_NORMAL &&
            member->first_cell == 0 && cluster_address_compare(&member->peer, to) != 0) {
            notice.members[notice.member_count++] = member->peer;
        }
    }
    uint8_t body[REJOIN_NOTICE_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    rejoin_notice_write(&w, &notice);
    Q_CHECK(!w.failed);
    nonmembers_send(control->links, to, PEER_RECOVERED, bytes_of(body, writer_size(&w)));
}

bool rejoin_notice_receive(struct control *control,
                           uint64_t cluster_id,
                           struct reader *r,
                           struct cluster_address *out_sender)
{
    struct node_context *ctx = control->ctx;
    struct rejoin_notice notice;
    rejoin_notice_read(r, &notice);
    if (r->failed || notice.nonce != ctx->identity.nonce || cluster_id == 0 ||
        cluster_id == node_cluster_id(ctx)) {
        return false;
    }
    /* A node without a cluster was admitted just before the loss, and its invitation never came.
     * The new cluster refuses its nonce. */
    if (!ctx->booted || notice.former_id == node_cluster_id(ctx)) {
        if (!failover_ignores_recovery(control, &notice.members[0])) {
            leave_to_rejoin(control, cluster_id, &notice);
        }
        return false;
    }
    *out_sender = notice.members[0];
    return true;
}
