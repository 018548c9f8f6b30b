/* The table of peers, and what follows when one comes, moves, or goes. */
#include "node/links/peers.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/links/private.h"
#include "node/links/strangers.h"
#include "node/links/upgrade.h"

/* Who is to be a peer. */
struct wanted {
    node_id id;
    const struct cluster_address *address;
};

/* Where it is, or would be, in the table. */
static size_t place_of(const struct node *node, node_id id)
{
    size_t low = 0;
    size_t high = node->peering->peer_count;
    while (low < high) {
        const size_t middle = (low + high) / 2;
        if (node->peering->peers[middle]->id < id) {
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
    if (guess < node->peering->peer_count && node->peering->peers[guess]->id == id) {
        return node->peering->peers[guess];
    }
    const size_t place = place_of(node, id);
    const bool is_there =
        place < node->peering->peer_count && node->peering->peers[place]->id == id;
    return is_there ? node->peering->peers[place] : NULL;
}

bool peer_answers(const struct node *node, const struct peer *peer)
{
    return peer->asked_at_ms == 0 ||
           node->now_ms < peer->asked_at_ms + node->options.election_max_ms;
}

node_id peers_id_at(const struct node *node, const struct cluster_address *address)
{
    for (size_t i = 0; i < node->peering->peer_count; i++) {
        if (cluster_address_compare(&node->peering->peers[i]->address, address) == 0) {
            return node->peering->peers[i]->id;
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
    peer->listed = *wanted->address;
    peer->known_at_ms = node->now_ms;
    list_init(&peer->batch_link);
    list_init(&peer->said_link);
    list_init(&peer->life.watched);
    list_init(&peer->life.link);
    const size_t place = place_of(node, wanted->id);
    node->peering->peers =
        heap_realloc(node->peering->peers, (node->peering->peer_count + 1) * sizeof(struct peer *));
    memmove(node->peering->peers + place + 1, node->peering->peers + place,
            (node->peering->peer_count - place) * sizeof(struct peer *));
    node->peering->peers[place] = peer;
    node->peering->peer_count++;
    node->peering->peers_version++;
}

static void drop(struct node *node, struct peer *peer)
{
    const size_t place = place_of(node, peer->id);
    node->peering->peer_count--;
    memmove(node->peering->peers + place, node->peering->peers + place + 1,
            (node->peering->peer_count - place) * sizeof(struct peer *));
    node->peering->peers_version++;
    node->hooks->peer_removed(node, peer);
    peer_free(peer);
}

/* `wanted` is sorted by id. */
static void follow(struct node *node, const struct wanted *wanted, size_t count)
{
    size_t place = 0;
    size_t i = 0;
    while (place < node->peering->peer_count) {
        struct peer *peer = node->peering->peers[place];
        while (i < count && wanted[i].id < peer->id) {
            i++;
        }
        if (i == count || wanted[i].id != peer->id) {
            drop(node, peer);
            continue;
        }
        if (cluster_address_compare(&peer->listed, wanted[i].address) != 0) {
            peer->listed = *wanted[i].address;
            peer->address = *wanted[i].address;
            node->peering->peers_version++;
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

void peers_redirect(struct node *node,
                    struct peer *peer,
                    const struct cluster_address *address,
                    uint64_t incarnation)
{
    if (incarnation < peer->incarnation || incarnation < peer->redirected_by) {
        return;
    }
    peer->redirected_by = incarnation;
    if (cluster_address_compare(&peer->address, address) != 0) {
        log_event(LOG_INFO, "peer_moved", "node=%u address=\"%s\"", peer->id, address->text);
        peer->address = *address;
        node->peering->peers_version++;
    }
}

bool peer_is_redirected(const struct peer *peer)
{
    return cluster_address_compare(&peer->address, &peer->listed) != 0;
}

void peers_deinit(struct node *node)
{
    for (size_t i = 0; i < node->peering->peer_count; i++) {
        peer_free(node->peering->peers[i]);
    }
    heap_free(node->peering->peers);
    node->peering->peers = NULL;
    node->peering->peer_count = 0;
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
    return node->peering->peers_version;
}

size_t node_link_count(const struct node *node)
{
    return node->peering->peer_count + node->peering->strangers.count;
}

void node_link_at(const struct node *node, size_t place, struct node_link *out_link)
{
    Q_CHECK(place < node_link_count(node));
    if (place >= node->peering->peer_count) {
        const struct stranger *stranger =
            &node->peering->strangers.all[place - node->peering->peer_count];
        *out_link = (struct node_link){.id = stranger->id,
                                       .address = stranger->address.text,
                                       .connected = stranger->connected};
        return;
    }
    const struct peer *peer = node->peering->peers[place];
    *out_link = (struct node_link){
        .id = peer->id, .address = peer->address.text, .connected = peer->connected};
}

size_t node_peer_count(const struct node *node)
{
    return node->peering->peer_count;
}

struct peer *node_peer_at(const struct node *node, size_t place)
{
    Q_CHECK(place < node->peering->peer_count);
    return node->peering->peers[place];
}

uint64_t node_silent_ms(const struct node *node, node_id id)
{
    const struct peer *peer = node_peer(node, id);
    if (id == node->self) {
        return 0;
    }
    const uint64_t heard_at_ms = peer != NULL ? peer->heard_at_ms : 0;
    return node->now_ms - (heard_at_ms > node->started_at_ms ? heard_at_ms : node->started_at_ms);
}

uint32_t node_dead_after_ms(const struct node *node)
{
    const uint32_t ms = node->options.dead_after_ms;
    return ms > 0 ? ms : DEAD_AFTER_MS;
}

void peering_init(struct node *node)
{
    node->peering = heap_alloc(sizeof *node->peering);
}

void peering_deinit(struct node *node)
{
    peers_deinit(node);
    strangers_forget(node);
    upgrade_stop(node);
    heap_free(node->peering);
}
