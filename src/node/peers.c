/* The table of peers, and what follows when one comes, moves, or goes. */
#include "node/peers.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "node/node_private.h"

/* Who is to be a peer. */
struct wanted {
    node_id id;
    const struct cluster_address *address;
};

/* Where it is, or would be, in the table. */
static size_t place_of(const struct node *node, node_id id)
{
    size_t low = 0;
    size_t high = node->peer_count;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        if (node->peers[middle]->id < id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct peer *node_peer(const struct node *node, node_id id)
{
    /* A forwarded request asks a dozen times. Until a node leaves, ids are places. */
    const size_t guess = (size_t)id - (id > node->self ? 2 : 1);
    if (guess < node->peer_count && node->peers[guess]->id == id) {
        return node->peers[guess];
    }
    const size_t place = place_of(node, id);
    const bool is_there = place < node->peer_count && node->peers[place]->id == id;
    return is_there ? node->peers[place] : NULL;
}

bool peer_answers(const struct node *node, const struct peer *peer)
{
    return peer->asked_at_ms == 0 ||
           node->now_ms < peer->asked_at_ms + node->options.election_max_ms;
}

node_id peers_id_at(const struct node *node, const struct cluster_address *address)
{
    for (size_t i = 0; i < node->peer_count; i++) {
        if (cluster_address_compare(&node->peers[i]->address, address) == 0) {
            return node->peers[i]->id;
        }
    }
    return NODE_NONE;
}

static void peer_free(struct peer *peer)
{
    Q_CHECK(list_is_empty(&peer->life.watched));
    list_remove(&peer->batch_link);
    list_remove(&peer->said_link);
    buf_deinit(&peer->said);
    buf_deinit(&peer->batch);
    buf_deinit(&peer->resume_rows);
    buf_deinit(&peer->about.list);
    heap_free(peer);
}

static void add(struct node *node, const struct wanted *wanted)
{
    struct peer *peer = heap_alloc(sizeof *peer);
    peer->id = wanted->id;
    peer->address = *wanted->address;
    peer->known_at_ms = node->now_ms;
    list_init(&peer->batch_link);
    list_init(&peer->said_link);
    peer_life_init(&peer->life);
    const size_t place = place_of(node, wanted->id);
    node->peers = heap_realloc(node->peers, (node->peer_count + 1) * sizeof(struct peer *));
    memmove(node->peers + place + 1, node->peers + place,
            (node->peer_count - place) * sizeof(struct peer *));
    node->peers[place] = peer;
    node->peer_count++;
    node->peers_version++;
}

static void drop(struct node *node, struct peer *peer)
{
    const size_t place = place_of(node, peer->id);
    node->peer_count--;
    memmove(node->peers + place, node->peers + place + 1,
            (node->peer_count - place) * sizeof(struct peer *));
    node->peers_version++;
    liveness_renewed(node, peer);
    forward_peer_lost(node, peer->id); /* Nobody will answer what it was asked. */
    peer_free(peer);
}

/* `wanted` is sorted by id. */
static void follow(struct node *node, const struct wanted *wanted, size_t count)
{
    size_t place = 0;
    size_t i = 0;
    while (place < node->peer_count) {
        struct peer *peer = node->peers[place];
        while (i < count && wanted[i].id < peer->id) {
            i++;
        }
        if (i == count || wanted[i].id != peer->id) {
            drop(node, peer);
            continue;
        }
        if (cluster_address_compare(&peer->address, wanted[i].address) != 0) {
            peer->address = *wanted[i].address;
            node->peers_version++;
        }
        place++;
    }
    for (i = 0; i < count; i++) {
        if (node_peer(node, wanted[i].id) == NULL) {
            add(node, &wanted[i]);
        }
    }
}

void peers_follow_list(struct node *node)
{
    struct wanted wanted[CLUSTER_NODES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < node->list.count; i++) {
        const node_id id = (node_id)(i + 1);
        if (node->self != NODE_NONE && id != node->self) {
            wanted[count++] = (struct wanted){id, &node->list.addresses[i]};
        }
    }
    follow(node, wanted, count);
}

void peers_follow_map(struct node *node)
{
    const struct cluster_map *map = node->view.map;
    struct wanted wanted[CLUSTER_NODES_MAX];
    size_t count = 0;
    for (size_t i = 0; i < map->node_count; i++) {
        if (map->nodes[i].id != node->self) {
            wanted[count++] = (struct wanted){map->nodes[i].id, &map->nodes[i].peer};
        }
    }
    follow(node, wanted, count);
}

void peers_deinit(struct node *node)
{
    for (size_t i = 0; i < node->peer_count; i++) {
        peer_free(node->peers[i]);
    }
    heap_free(node->peers);
    node->peers = NULL;
    node->peer_count = 0;
}

/* ---- what others may see ---- */

const char *node_address(const struct node *node, node_id id)
{
    if (id != NODE_NONE && id == node->self) {
        return node->identity.address.text;
    }
    const struct peer *peer = node_peer(node, id);
    return peer != NULL ? peer->address.text : NULL;
}

uint64_t node_peers_version(const struct node *node)
{
    return node->peers_version;
}

size_t node_link_count(const struct node *node)
{
    return node->peer_count + node->strangers.count;
}

void node_link_at(const struct node *node, size_t place, struct node_link *out_link)
{
    Q_CHECK(place < node_link_count(node));
    if (place >= node->peer_count) {
        const struct stranger *stranger = &node->strangers.all[place - node->peer_count];
        *out_link = (struct node_link){.id = stranger->id,
                                       .address = stranger->address.text,
                                       .connected = stranger->connected};
        return;
    }
    const struct peer *peer = node->peers[place];
    *out_link = (struct node_link){
        .id = peer->id, .address = peer->address.text, .connected = peer->connected};
}
