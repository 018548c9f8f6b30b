#include "node/links/upgrade.h"

#include "base/check.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/context/data_version.h"
#include "node/links/incarnation_order.h"
#include "node/links/peers.h"
#include "node/links/private.h"

#include <stdio.h>

/* ---- the version gate ---- */

uint16_t node_cluster_version(const struct node_context *ctx)
{
    return ctx->has_real_map ? ctx->view.map->cluster_version : 0;
}

bool node_has_version(const struct node_context *ctx, uint16_t cluster_version)
{
    return cluster_version <= node_cluster_version(ctx);
}

/* ---- the data directory ---- */

int upgrade_start(struct links *links, char *error, size_t error_size)
{
    uint16_t version = 0;
    const int err = data_version_load(links->ctx->files, &version);
    if (err == Q_OK && version > links->ctx->options.version_max) {
        (void)snprintf(error, error_size,
                       "the data directory has format version %u, this program reads up to %u",
                       version, links->ctx->options.version_max);
        return Q_EINVAL;
    }
    if (err != Q_OK) {
        (void)snprintf(error, error_size, "the file %s of the data directory cannot be used: %s",
                       DATA_VERSION_PATH, err_text(err));
        return err;
    }
    links->upgrade.version = version;
    return Q_OK;
}

static int raise_version(struct links *links, uint16_t version)
{
    if (version <= links->upgrade.version || links->ctx->options.is_in_jar) {
        return Q_OK;
    }
    const int err = data_version_raise(links->ctx->files, version);
    if (err == Q_OK) {
        links->upgrade.version = version;
    }
    return err;
}

int upgrade_follow_map(struct links *links)
{
    const uint16_t version = links->ctx->view.map->cluster_version;
    links->ctx->has_old_map = version < CLUSTER_VERSION_MIN;
    return raise_version(links, links->ctx->has_old_map ? CLUSTER_VERSION_MIN : version);
}

/* Handles a peer's statement that the cluster is finalized at `version`. */
static void follow_peer(struct links *links, uint16_t version)
{
    if (version > links->ctx->options.version_max) {
        node_fail(links->ctx, Q_EINVAL,
                  "the cluster is finalized at version %u, but this program supports only %u: "
                  "start this node with the release that the other nodes run",
                  version, links->ctx->options.version_max);
        return;
    }
    const int err = raise_version(links, version);
    if (err != Q_OK) {
        node_fail(links->ctx, err, UPGRADE_WRITE_FAILED);
    }
}

uint16_t upgrade_required_version(const struct links *links)
{
    return links->upgrade.version;
}

/* ---- announcing ---- */

static bool is_pending(const struct node_context *ctx)
{
    return ctx->booted && ctx->options.version_max > node_cluster_version(ctx);
}

static void announce_version(struct links *links, node_id to)
{
    struct buf *out = links_send_begin(links, to, PEER_VERSION);
    if (out != NULL) {
        buf_append_uint(out, links->ctx->options.version_max, 2);
        links_send_end(links, to);
    }
}

void upgrade_turn(struct links *links)
{
    if (links->ctx->now_ms < upgrade_deadline(links)) {
        return;
    }
    links->upgrade.announce_at_ms = links->ctx->now_ms + UPGRADE_ANNOUNCE_EVERY_MS;
    for (size_t i = 0; i < links->peer_count; i++) {
        announce_version(links, links->peers[i]->id);
    }
}

uint64_t upgrade_deadline(const struct links *links)
{
    return is_pending(links->ctx) ? links->upgrade.announce_at_ms : UINT64_MAX;
}

uint16_t upgrade_header_version(const struct links *links, enum peer_message_type type)
{
    if (peer_message_is_unversioned(type)) {
        return 0;
    }
    const uint16_t version =
        type == PEER_JOIN ? links->ctx->options.version_max : links->upgrade.version;
    return version > DATA_VERSION_EMPTY ? version : 0;
}

/* ---- receiving ---- */

/* Records the version that a peer supports. `version` is 0 if the message states none. */
static void note_support(struct links *links,
                         struct peer *peer,
                         uint64_t incarnation,
                         uint16_t version)
{
    if (incarnation_precedes(peer, incarnation, peer->version_incarnation)) {
        return;
    }
    if (incarnation != peer->version_incarnation) {
        peer->version_incarnation = incarnation;
        peer->version_max = 0;
        links->upgrade.announce_at_ms =
            links->ctx->now_ms; /* The restarted peer needs our announcement. */
    }
    if (version != 0 && version >= peer->version_max) {
        peer->version_max = version;
        peer->version_heard_at_ms = links->ctx->now_ms;
    }
}

/* Answers a refused peer with an announcement. If the peer supports the version and only missed the
 * finalization, the header tells it. */
static void refuse_peer(struct links *links, struct peer *peer, uint64_t incarnation)
{
    if (links->ctx->now_ms < peer->version_tell_at_ms) {
        return;
    }
    peer->version_tell_at_ms = links->ctx->now_ms + UPGRADE_TELL_EVERY_MS;
    announce_version(links, peer->id);
    if (peer->refusal_logged_for != incarnation) {
        peer->refusal_logged_for = incarnation;
        log_event(LOG_WARN, "peer_version_refused",
                  "node=%u address=\"%s\" cluster_version=%u reason=\"it has not announced support "
                  "for this version; if that lasts, upgrade it\"",
                  peer->id, peer->address.text, links->upgrade.version);
    }
}

bool upgrade_admits(struct links *links,
                    node_id from,
                    const struct peer_header *header,
                    struct reader *r)
{
    struct peer *peer = links_peer(links, from);
    Q_CHECK(peer != NULL);
    follow_peer(links, header->cluster_version);
    if (links->ctx->failure != Q_OK) {
        return false;
    }
    /* Later releases may append to an announcement. */
    const uint16_t stated = header->type == PEER_VERSION ? read_u16(r) : header->cluster_version;
    note_support(links, peer, header->from_incarnation, stated);
    const uint16_t required = links->upgrade.version;
    const bool has_announced =
        header->from_incarnation == peer->version_incarnation && peer->version_max >= required;
    if (stated >= required || has_announced) {
        return true;
    }
    refuse_peer(links, peer, header->from_incarnation);
    return false;
}

/* ---- finalizing ---- */

uint16_t node_supported_version(const struct links *links, node_id id)
{
    if (id == links->ctx->self) {
        return links->ctx->options.version_max;
    }
    const struct peer *peer = links_peer(links, id);
    if (peer == NULL) {
        return 0;
    }
    const uint64_t now_ms = links->ctx->env->monotonic_ms(links->ctx->env->context);
    const bool is_recent =
        peer->connected && now_ms < peer->version_heard_at_ms + UPGRADE_ANNOUNCEMENT_VALID_MS;
    return is_recent || !is_pending(links->ctx) ? peer->version_max : 0;
}

bool node_finalize_command(const struct links *links,
                           struct cluster_command *out_command,
                           struct buf *why)
{
    Q_CHECK(links->ctx->booted);
    const struct cluster_map *map = links->ctx->view.map;
    const uint16_t version = links->ctx->options.version_max;
    size_t missing = 0;
    for (size_t i = 0; i < map->node_count && is_pending(links->ctx); i++) {
        const struct cluster_node *member = &map->nodes[i];
        if (node_supported_version(links, member->id) >= version) {
            continue;
        }
        if (missing++ == 0) {
            buf_append_format(why, "support for cluster version %u is not announced by", version);
        }
        buf_append_format(why, "%s node %u (%s)", missing > 1 ? "," : "", member->id,
                          member->peer.text);
    }
    if (missing > 0) {
        buf_append_text(why, "; nothing was done: upgrade and start every member, or remove it");
        return false;
    }
    *out_command = (struct cluster_command){
        .kind = CLUSTER_COMMAND_FINALIZE, .made_for = map->version, .cluster_version = version};
    return true;
}
