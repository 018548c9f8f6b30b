/* Checks that the data directory belongs to a current member of the cluster, and runs in that
 * member's place. */
#include "node/context/context.h"

#include <stdio.h>

/* Updates the address in the identity file to the one that the cluster map has for this node. */
static int note_address(struct node_context *ctx, const struct cluster_node *self)
{
    if (cluster_address_compare(&ctx->identity.address, &self->peer) == 0) {
        return Q_OK;
    }
    ctx->identity.address = self->peer;
    return identity_store(ctx->files, &ctx->identity);
}

int identity_check_map(struct node_context *ctx, char *error, size_t error_size)
{
    const struct cluster_map *map = ctx->view.map;
    const struct cluster_node *self = cluster_map_node(map, ctx->self);
    const unsigned long long cluster = (unsigned long long)map->cluster_id;
    if (self == NULL || self->nonce != ctx->identity.nonce) {
        (void)snprintf(error, error_size,
                       "this node has left the cluster %016llx: it was node %u, and that number is "
                       "never used again; its data directory may be deleted unless it has data set "
                       "aside in removed-*, and an empty one can join as a new node (--join)",
                       cluster, ctx->self);
        return Q_EGONE;
    }
    ctx->has_seen_removal = self->state == CLUSTER_NODE_REMOVING;
    if (ctx->options.first_cell != 0 && self->first_cell != ctx->options.first_cell) {
        (void)snprintf(
            error, error_size,
            "the data directory is that of node %u, which joined as part of another "
            "process: here it could fail together with other replicas of its shards. Put "
            "it back, or move it away so that the cell joins anew",
            ctx->self);
        return Q_EINVAL;
    }
    const struct cluster_node *there =
        cluster_map_node_by_peer(map, bytes_of_text(ctx->options.self));
    const bool is_moved = strcmp(self->peer.text, ctx->options.self) != 0;
    if (!ctx->booted && is_moved && there != NULL && there->id != ctx->self) {
        (void)snprintf(error, error_size,
                       "the data directory is that of node %u of cluster %016llx at %s, but %s is "
                       "node %u: start each node with the directory and address it had",
                       ctx->self, cluster, self->peer.text, ctx->options.self, there->id);
        return Q_EINVAL;
    }
    const int err = note_address(ctx, self);
    if (err != Q_OK) {
        (void)snprintf(error, error_size, "storing the node's address failed: %s", err_text(err));
    }
    return err;
}
