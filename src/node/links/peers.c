/* Maintains the table of peers as nodes join, change their address or leave. */
#include "node/links/peers.h"

#include "base/check.h"
#include "base/os/heap_array.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/links/broadcast.h"
#include "node/links/incarnation_order.h"
#include "node/links/nonmembers.h"
#include "node/links/pieces.h"
#include "node/links/private.h"

/* A node that should be in the table. */
struct wanted {
    node_id id;
    const struct cluster_address *address;
};

/* Returns the index at which `id` is, or would be inserted. */
static size_t place_of(const struct links *links, node_id id)
{
    return LOWER_BOUND(i, links->peer_count, links->peers[i]->id < id);
}

struct peer *links_peer(const struct links *links, node_id id)
{
    /* Fast path, since a forwarded request calls this a dozen times: until a node leaves, the id
     * gives the index. */
    const size_t guess = (size_t)id - (id > links->ctx->self ? 2 : 1);
    if (guess < links->peer_count && links->peers[guess]->id == id) {
        return links->peers[guess];
    }
    const size_t place = place_of(links, id);
    const bool is_there = place < links->peer_count && links->peers[place]->id == id;
    return is_there ? links->peers[place] : NULL;
}

node_id peers_id_at(const struct links *links, const struct cluster_address *address)
{
    for (size_t i = 0; i < links->peer_count; i++) {
        if (cluster_address_compare(&links->peers[i]->address, address) == 0) {
            return links->peers[i]->id;
        }
    }
    return NODE_NONE;
}

static void peer_free(struct links *links, struct peer *peer)
{
    links->events.peer_freed(peer);
    heap_free(peer);
}

static void add_peer(struct links *links, const struct wanted *wanted)
{
    struct peer *peer = heap_alloc(sizeof *peer);
    peer->id = wanted->id;
    peer->address = *wanted->address;
    peer->listed = *wanted->address;
    peer->known_at_ms = links->ctx->now_ms;
    links->events.peer_added(peer);
    const size_t place = place_of(links, wanted->id);
    ARRAY_RESIZE(links->peers, links->peer_count + 1);
    ARRAY_INSERT(links->peers, links->peer_count, place, peer);
    links->peers_version++;
}

static void drop_peer(struct links *links, struct peer *peer)
{
    const size_t place = place_of(links, peer->id);
    ARRAY_REMOVE(links->peers, links->peer_count, place, 1);
    links->peers_version++;
    links->events.peer_removed(links->events.owner, peer);
    peer_free(links, peer);
}

/* `wanted` is sorted by id. */
static void sync_peers(struct links *links, const struct wanted *wanted, size_t count)
{
    size_t place = 0;
    size_t i = 0;
    while (place < links->peer_count) {
        struct peer *peer = links->peers[place];
        while (i < count && wanted[i].id < peer->id) {
            i++;
        }
        if (i == count || wanted[i].id != peer->id) {
            drop_peer(links, peer);
            continue;
        }
        if (cluster_address_compare(&peer->listed, wanted[i].address) != 0) {
            peer->listed = *wanted[i].address;
            peer->address = *wanted[i].address;
            links->peers_version++;
        }
        place++;
    }
    for (i = 0; i < count; i++) {
        if (links_peer(links, wanted[i].id) == NULL) {
            add_peer(links, &wanted[i]);
        }
    }
}

void peers_follow_list(struct links *links)
{
    struct wanted wanted[CLUSTER_NODES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < links->ctx->list.count; i++) {
        const node_id id = (node_id)(i + 1);
        if (links->ctx->self != NODE_NONE && id != links->ctx->self) {
            wanted[count++] = (struct wanted){id, &links->ctx->list.addresses[i]};
        }
    }
    sync_peers(links, wanted, count);
}

void peers_follow_map(struct links *links)
{
    const struct cluster_map *map = links->ctx->view.map;
    struct wanted wanted[CLUSTER_NODES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].id != links->ctx->self) {
            wanted[count++] = (struct wanted){map->nodes[i].id, &map->nodes[i].peer};
        }
    }
    sync_peers(links, wanted, count);
}

void peers_redirect(struct links *links,
                    struct peer *peer,
                    const struct cluster_address *address,
                    uint64_t incarnation)
{
    if (incarnation < peer->incarnation ||
        incarnation_precedes(peer, incarnation, peer->redirected_by)) {
        return;
    }
    peer->redirected_by = incarnation;
    if (cluster_address_compare(&peer->address, address) != 0) {
        log_event(LOG_INFO, "peer_moved", "node=%u address=\"%s\"", peer->id, address->text);
        peer->address = *address;
        links->peers_version++;
    }
}

bool peer_is_redirected(const struct peer *peer)
{
    return cluster_address_compare(&peer->address, &peer->listed) != 0;
}

void peers_deinit(struct links *links)
{
    for (size_t i = 0; i < links->peer_count; i++) {
        peer_free(links, links->peers[i]);
    }
    heap_free(links->peers);
    links->peers = NULL;
    links->peer_count = 0;
}

/* ---- for the network layer (links.h) ---- */

const char *node_address(const struct links *links, node_id id)
{
    if (id != NODE_NONE && id == links->ctx->self) {
        return links->ctx->identity.address.text;
    }
    const struct peer *peer = links_peer(links, id);
    return peer != NULL ? peer->address.text : NULL;
}

uint64_t links_peers_version(const struct links *links)
{
    return links->peers_version;
}

size_t node_link_count(const struct links *links)
{
    return links->peer_count + links->nonmembers.count;
}

void node_link_at(const struct links *links, size_t place, struct node_link *out_link)
{
    Q_CHECK(place < node_link_count(links));
    if (place >= links->peer_count) {
        const struct nonmember *nonmember = &links->nonmembers.all[place - links->peer_count];
        *out_link = (struct node_link){.id = nonmember->id,
                                       .address = nonmember->address.text,
                                       .connected = nonmember->connected};
        return;
    }
    const struct peer *peer = links->peers[place];
    *out_link = (struct node_link){
        .id = peer->id, .address = peer->address.text, .connected = peer->connected};
}

size_t links_peer_count(const struct links *links)
{
    return links->peer_count;
}

struct peer *links_peer_at(const struct links *links, size_t place)
{
    Q_CHECK(place < links->peer_count);
    return links->peers[place];
}

struct links *links_new(struct node_context *ctx, struct links_events events)
{
    struct links *links = heap_alloc(sizeof *links);
    links->ctx = ctx;
    links->events = events;
    links->pieces = pieces_new();
    broadcasts_init(links);
    return links;
}

void links_free(struct links *links)
{
    broadcasts_deinit(links);
    peers_deinit(links);
    nonmembers_forget(links);
    pieces_free(links->pieces);
    heap_free(links);
}
