/* Sets up a thread that sends keepalives to the peers while the event loop is stalled
 * (node/raft/stall_keepalive.h, net/peer/keepalive.h). */
#include "base/check.h"
#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "node/raft/stall_keepalive.h"
#include "server/server_private.h"

/* The prepared frames and addresses are refreshed at this interval. */
#define PREPARE_MS 500

static bool make_target(const struct server *server,
                        const struct server_link *link,
                        struct keepalive_target *out_target)
{
    struct buf body = {0};
    const bool is_ready = link->link != NULL &&
                          peer_link_remote(link->link, &out_target->address) &&
                          stall_write_keepalive(server->node->groups, link->id, &body);
    if (is_ready) {
        const struct frame frame = {.cluster_id = node_cluster_id(server->node->ctx),
                                    .from = node_self(server->node->ctx),
                                    .to = link->id};
        const char *host = peer_link_tls_host(link->link);
        memcpy(out_target->tls_host, host, strlen(host) + 1);
        const struct secret *secret = gate_secret(server->gate);
        out_target->has_secret = secret != NULL;
        out_target->secret = secret != NULL ? *secret : (struct secret){0};
        out_target->is_standby =
            host[0] != '\0' || secret != NULL || !address_is_loopback(&out_target->address);
        out_target->frame_size = FRAME_HEADER_SIZE + buf_size(&body);
        Q_CHECK(out_target->frame_size <= sizeof out_target->frame);
        memcpy(out_target->frame + FRAME_HEADER_SIZE, buf_bytes(&body).data, buf_size(&body));
        Q_CHECK(frame_seal(out_target->frame, out_target->frame_size, &frame) == Q_OK);
    }
    buf_deinit(&body);
    return is_ready;
}

static void prepare(struct server *server)
{
    struct keepalive_target *targets = heap_alloc((server->link_count + 1) * sizeof *targets);
    size_t count = 0;
    for (size_t i = 0; i < server->link_count && count < CLUSTER_NODES_MAX; i++) {
        count += make_target(server, &server->links[i], &targets[count]);
    }
    if (server->keepalive == NULL && count > 0) {
        /* The longest stall that keepalives cover must exceed the time limit of a script, because
         * one turn may apply the writes of one script and then run another. */
        const uint64_t scripts_ms = (uint64_t)server->config.node.script_time_ms * 3 / 2;
        server->keepalive = keepalive_new(
            server->config.node.heartbeat_ms,
            scripts_ms > KEEPALIVE_COMPUTING_MS ? scripts_ms : KEEPALIVE_COMPUTING_MS);
    }
    if (server->keepalive != NULL) {
        keepalive_set_targets(server->keepalive, server->certificates.peers.context, targets,
                              count);
    }
    heap_free(targets);
}

void server_begin_turn(struct server *server)
{
    const uint64_t now_ms = clock_monotonic_ms();
    if (now_ms >= server->keepalive_at_ms) {
        server->keepalive_at_ms = now_ms + PREPARE_MS;
        prepare(server);
    }
    if (server->keepalive != NULL && keepalive_has_spoken(server->keepalive)) {
        stall_extend_timeouts(server->node->groups);
    }
}

void server_expect_turn(const struct server *server, uint64_t at_ms)
{
    if (server->keepalive != NULL) {
        const uint64_t now_ms = clock_monotonic_ms();
        keepalive_expect(server->keepalive, at_ms > now_ms ? at_ms : now_ms);
    }
}
