/* Connects the node to its peers: outgoing messages go to the peer's link, and incoming frames go
 * to the node. Between the cells of one process, the in-memory exchange (threads/exchange.h)
 * replaces the links. */
#include "base/array.h"
#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "node/control/health/reachability.h"
#include "node/links/channels.h"
#include "server/config/cell_config.h"
#include "server/server_private.h"

#include <stdio.h>

static uint64_t cluster_id(void *context)
{
    const struct server *server = context;
    return node_cluster_id(server->node->ctx);
}

/* Until the cluster is known, the node's id is only its position in its own list of nodes. Peers
 * may have a different list, so the id is not sent. */
static node_id self(void *context)
{
    const struct server *server = context;
    return node_cluster_id(server->node->ctx) != 0 ? node_self(server->node->ctx) : NODE_NONE;
}

static void refused(void *context, node_id peer)
{
    struct server *server = context;
    node_peer_refused(server->node->groups, peer);
    /* A proxy or firewall in front of a running peer also refuses, but then the peer's link to this
     * node stays open. */
    if (!peer_input_is_connected(server->peer_input, peer)) {
        node_peer_exited(server->node->groups, peer);
    }
}

/* The new connection may come from a restarted peer. Answers to it need this node's own link, so
 * all links redial. */
static void accepted(void *context)
{
    const struct server *server = context;
    for (size_t i = 0; i < server->link_count; i++) {
        if (server->links[i].link != NULL) {
            peer_link_redial(server->links[i].link);
        }
    }
}

static void receive(void *context, const struct frame *frame)
{
    struct server *server = context;
    node_receive(server->node, frame->from, frame->cluster_id, frame->body);
}

static void data_arrived(void *context, const struct frame *header, bool is_in_large_frame)
{
    struct server *server = context;
    if (header->cluster_id == cluster_id(server)) {
        link_channels_note_data(server->node->links, header->from, is_in_large_frame);
    }
}

static void receive_local(void *context, const struct frame *frame)
{
    const struct server *server = context;
    if ((frame->flags & FRAME_GREETING) != 0) {
        gate_receive_local(server->gate, frame);
    } else if (frame_is_for(frame, self(context))) {
        receive(context, frame);
    }
}

/* ---- keeping the links in step with the node's list of peers ---- */

struct server_link *server_find_link(const struct server *server, node_id id)
{
    const size_t at = LOWER_BOUND(i, server->link_count, server->links[i].id < id);
    return at < server->link_count && server->links[at].id == id ? &server->links[at] : NULL;
}

static struct peer_link *link_to_sender(void *context, const struct frame *frame)
{
    const struct server_link *link = server_find_link(context, frame->from);
    if (link == NULL || frame->cluster_id != cluster_id(context)) {
        return NULL;
    }
    return (frame->flags & FRAME_CONTROL) != 0 ? link->control.link : link->link;
}

/* Connections are shared only between members, so not before this node has a map. */
static bool shares(void *context)
{
    const struct server *server = context;
    return node_map(server->node->ctx) != NULL;
}

static void changed(void *context, node_id peer, bool connected)
{
    struct server *server = context;
    struct server_link *link = server_find_link(server, peer);
    if (!connected && link != NULL && link->link != NULL) {
        control_link_follow_break(&link->control, link->link);
    }
    node_peer_changed(server->node, peer, connected);
}

struct peer_link *server_link_to(const struct server *server, node_id id)
{
    const struct server_link *link = server_find_link(server, id);
    return link != NULL ? link->link : NULL;
}

static struct buf *begin_message(struct server *server, node_id to, enum channel channel)
{
    struct server_link *link = server_find_link(server, to);
    if (link != NULL && link->is_local) {
        return endpoint_begin(server->endpoint, link->cell);
    }
    if (link == NULL || link->link == NULL) {
        return NULL;
    }
    link->sending = channel == CHANNEL_CONTROL
                        ? control_link_choose(&link->control, server->loop, link->link)
                        : link->link;
    return peer_link_begin(link->sending);
}

struct buf *server_peer_begin(void *context, node_id to)
{
    return begin_message(context, to, CHANNEL_DATA);
}

struct buf *server_peer_begin_control(void *context, node_id to)
{
    return begin_message(context, to, CHANNEL_CONTROL);
}

void server_peer_end(void *context, node_id to)
{
    struct server *server = context;
    const struct server_link *link = server_find_link(server, to);
    Q_CHECK(link != NULL);
    if (!link->is_local) {
        peer_link_end(link->sending);
        return;
    }
    const node_id from = self(server);
    const bool knows_peer = from != NODE_NONE && to < LINK_NONMEMBER_FIRST;
    const struct frame frame = {
        .cluster_id = cluster_id(server), .from = from, .to = knows_peer ? to : NODE_NONE};
    endpoint_end(server->endpoint, link->cell, &frame);
}

static void send_back(void *context, node_id to, struct bytes body)
{
    struct server *server = context;
    const struct frame frame = {
        .cluster_id = cluster_id(server), .from = self(server), .to = to, .body = body};
    if (server->peer_input != NULL) {
        peer_input_send_back(server->peer_input, &frame);
    }
}

static void reset_link(void *context, node_id to)
{
    struct peer_link *link = server_link_to(context, to);
    if (link != NULL) {
        peer_link_reset(link);
    }
}

static bool is_connected(const struct server_link *link)
{
    return link->is_local || (link->link != NULL && peer_link_is_connected(link->link));
}

/* Returns whether the peer is a running cell of this process. A member is matched by its nonce (the
 * random identity in its data directory). Its address would not do: after a start at another
 * address, the cluster map has the old one until the cells have talked. A nonmember is matched by
 * its address. */
static bool find_cell(const struct server *server, const struct node_link *wanted, size_t *out_cell)
{
    if (server->endpoint == NULL) {
        return false;
    }
    const struct server_place *place = &server->place;
    const struct cluster_map *map = node_map(server->node->ctx);
    const struct cluster_node *member = map != NULL ? cluster_map_node(map, wanted->id) : NULL;
    size_t cell = cell_config_at(place->process, wanted->address);
    for (size_t i = 0; member != NULL && i < server->config.cell_count; i++) {
        cell = place->nonces[i] == member->nonce ? i : cell;
    }
    *out_cell = cell;
    return cell < server->config.cell_count && exchange_stage(place->exchange, cell) != CELL_ENDED;
}

/* Returns NULL if the address is malformed. */
static struct peer_link *dial(struct server *server, const struct node_link *wanted)
{
    struct peer_link_options options = {
        .peer = wanted->id,
        .queue_size_max = server->config.memory.peer_queue,
        .tls = certificates_for_peers(&server->certificates),
        .guard = gate_guard(server->gate),
        .context = server,
        .self = self,
        .cluster_id = cluster_id,
        .changed = changed,
        .refused = refused,
        .receive = receive,
        .data_arrived = data_arrived,
        .shares = shares,
    };
    if (!address_parse(wanted->address, &options.address)) {
        /* Not expected: the node validates addresses before they enter its map. */
        log_event(LOG_WARN, "peer_address_bad", "node=%u address=\"%s\"", wanted->id,
                  wanted->address);
        return NULL;
    }
    return peer_link_new(server->loop, &options);
}

static size_t place_in_lab(const struct server *server, const struct address *peer)
{
    return lab_board_place(server->lab, peer, server->config.cell_count,
                           server->config.cell_port_step);
}

/* True if a network partition simulated by `quorate dev` (the lab) separates this node from the
 * peer. Both sides close their links, so nothing crosses it in either direction. */
static bool is_cut(const struct server *server, const struct node_link *wanted)
{
    struct address address;
    return server->partition != 0 && address_parse(wanted->address, &address) &&
           lab_separates(server->partition, place_in_lab(server, &address), server->lab_place);
}

/* Moves the existing link into `out` if it is still valid, or else makes a new one. */
static void make_link(struct server *server,
                      const struct node_link *wanted,
                      struct server_link *out)
{
    struct server_link *old = server_find_link(server, wanted->id);
    out->is_cut = is_cut(server, wanted);
    if (old != NULL && old->is_cut == out->is_cut && strcmp(old->address, wanted->address) == 0) {
        *out = *old;
        old->link = NULL;
        old->control.link = NULL;
        old->is_local = false;
        return;
    }
    out->id = wanted->id;
    out->is_local = find_cell(server, wanted, &out->cell);
    out->link = out->is_local || out->is_cut ? NULL : dial(server, wanted);
    (void)snprintf(out->address, sizeof out->address, "%s", wanted->address);
}

/* Tells the node which links are up. When a node is admitted to a cluster, it gets a new table of
 * peers in which none is connected. Links that stay up send no new connect event, and local links
 * never send one. */
static void notify_connected(struct server *server)
{
    for (size_t i = 0; i < node_link_count(server->node->links); i++) {
        struct node_link wanted;
        node_link_at(server->node->links, i, &wanted);
        const struct server_link *link = server_find_link(server, wanted.id);
        if (!wanted.connected && link != NULL && is_connected(link)) {
            node_peer_changed(server->node, wanted.id, true);
        }
    }
}

void server_follow_peers(struct server *server)
{
    const uint64_t version = links_peers_version(server->node->links);
    const uint64_t partition = lab_board_partition(server->lab);
    if (server->peer_input == NULL ||
        (version == server->peers_version && partition == server->partition)) {
        return;
    }
    server->partition = partition;
    server->peers_version = version;
    /* Registered on each change, because the node may have been restarted within this process. */
    node_watch_links(server->node->control, send_back, reset_link);
    const size_t count = node_link_count(server->node->links);
    struct server_link *links = heap_alloc((count + 1) * sizeof *links);
    for (size_t i = 0; i < count; i++) {
        struct node_link wanted;
        node_link_at(server->node->links, i, &wanted);
        make_link(server, &wanted, &links[i]);
    }
    struct server_link *old = server->links;
    const size_t old_count = server->link_count;
    server->links = links;
    server->link_count = count;
    for (size_t i = 0; i < old_count; i++) {
        const bool was_connected = is_connected(&old[i]);
        control_link_close(&old[i].control);
        peer_link_close(old[i].link);
        if (was_connected) {
            node_peer_changed(server->node, old[i].id, false);
        }
    }
    heap_free(old);
    notify_connected(server);
    if (server->endpoint != NULL) {
        loop_again(server->loop); /* A new local link causes no socket event. */
    }
}

void server_open_endpoint(struct server *server)
{
    const struct endpoint_owner owner = {server, receive_local, server_adopt_client};
    const struct server_place *place = &server->place;
    if (place->exchange != NULL) {
        server->endpoint = endpoint_open(place->exchange, place->cell, server->loop, &owner);
    }
}

/* ---- the gate's host ---- */

static struct secret draw_secret(void *context)
{
    (void)context;
    return secret_draw();
}

static struct gate_link find_gate_link(void *context, node_id peer)
{
    const struct server_link *link = server_find_link(context, peer);
    return link != NULL
               ? (struct gate_link){link->address, peer_link_greeting(link->link), link->is_local}
               : (struct gate_link){.address = ""};
}

static void greet(void *context, node_id peer)
{
    peer_link_greet(server_link_to(context, peer));
}

static void greet_all(void *context)
{
    struct server *server = context;
    for (size_t i = 0; i < server->link_count; i++) {
        peer_link_greet(server->links[i].control.link);
        peer_link_greet(server->links[i].link);
    }
    peer_input_follow_guard(server->peer_input);
    server->keepalive_at_ms = 0; /* The keepalives' connections need the secret too. */
}

static void share_with_cells(void *context, const struct frame *frame)
{
    const struct server *server = context;
    for (size_t i = 0; server->endpoint != NULL && i < server->config.cell_count; i++) {
        struct buf *out = i != server->place.cell ? endpoint_begin(server->endpoint, i) : NULL;
        if (out != NULL) {
            buf_append(out, frame->body);
            endpoint_end(server->endpoint, i, frame);
        }
    }
}

int server_open_peers(struct server *server, char *error, size_t error_size)
{
    const struct tls_policy *tls = certificates_for_peers(&server->certificates);
    const struct gate_host host = {.context = server,
                                   .front = &server->front,
                                   .options = &server->config.node,
                                   .files = server->files,
                                   .demands_tls = tls != NULL && !tls->allows_plain,
                                   .draw = draw_secret,
                                   .find_link = find_gate_link,
                                   .greet = greet,
                                   .greet_all = greet_all,
                                   .share = share_with_cells};
    int result = gate_new(&host, &server->gate, error, error_size);
    if (result != Q_OK) {
        return result;
    }
    const struct peer_input_options input_options = {
        .address = server->config.peer,
        .awaits_address = server->config.profile != NULL,
        .tls = certificates_for_peers(&server->certificates),
        .guard = gate_guard(server->gate),
        .context = server,
        .self = self,
        .cluster_id = cluster_id,
        .receive = receive,
        .data_arrived = data_arrived,
        .link_to_sender = link_to_sender,
        .accepted = accepted,
    };
    result = peer_input_new(server->loop, &input_options, &server->peer_input, error, error_size);
    if (result == Q_OK) {
        server_follow_peers(server);
    }
    return result;
}

void server_close_peers(struct server *server)
{
    endpoint_close(server->endpoint);
    for (size_t i = 0; i < server->link_count; i++) {
        control_link_close(&server->links[i].control);
        peer_link_close(server->links[i].link);
    }
    /* Closed after the links, so that a link that shares an incoming connection does not report a
     * break to the node. */
    peer_input_close(server->peer_input);
    heap_free(server->links);
    server->links = NULL;
    server->link_count = 0;
}
