/* Tells a simulated node about the state of the peer connections that it wants, as server/peers.c
 * does with sockets.
 *
 * A machine's "place" is its host id, which is also the id that its node has or will get: machines
 * join in the order of their places. A node names its links to members by node id. Its links to
 * nonmembers have local ids, which are resolved by address.
 */
#include "base/check.h"
#include "sim/world/world.h"

static const char ADDRESS_START[] = "10.0.0.";

static node_id place_at(const struct world *world, const char *address)
{
    const size_t size = sizeof ADDRESS_START - 1;
    const char *colon = strchr(address, ':');
    int64_t place = 0;
    if (colon == NULL || strncmp(address, ADDRESS_START, size) != 0 ||
        !bytes_to_int64(bytes_of(address + size, (size_t)(colon - address) - size), &place)) {
        return NODE_NONE;
    }
    return place <= world->options.node_count ? (node_id)place : NODE_NONE;
}

node_id host_place_of(const struct host *host, node_id id)
{
    if (id < LINK_NONMEMBER_FIRST || host->node == NULL) {
        return id <= host->world->options.node_count ? id : NODE_NONE;
    }
    for (size_t i = 0; i < node_link_count(host->node->links); i++) {
        struct node_link link;
        node_link_at(host->node->links, i, &link);
        if (link.id == id) {
            return place_at(host->world, link.address);
        }
    }
    return NODE_NONE;
}

/* Returns the index of `id` in host->links_told, or HOST_LINKS_MAX if it is absent. */
static size_t told_at(const struct host *host, node_id id)
{
    size_t at = 0;
    while (at < HOST_LINKS_MAX && host->links_told[at] != id) {
        at++;
    }
    return at;
}

/* Tells the node that its connection is refused if no process runs at `place`. Returns whether it
 * did. */
static bool notify_if_refused(struct host *host, node_id id, node_id place)
{
    if (place == NODE_NONE || host->world->hosts[place].node != NULL) {
        return false;
    }
    node_peer_refused(host->node->groups, id);
    return true;
}

static void notify_peer_change(struct host *host, node_id id, bool connected)
{
    const size_t at = told_at(host, id);
    if (connected && at == HOST_LINKS_MAX) {
        const size_t room = told_at(host, NODE_NONE);
        Q_CHECK(room < HOST_LINKS_MAX);
        host->links_told[room] = id;
    } else if (!connected && at < HOST_LINKS_MAX) {
        host->links_told[at] = NODE_NONE;
    }
    node_peer_changed(host->node, id, connected);
}

/* A partition that resets connections models a firewall that rejects them. To the other side this
 * looks like an exit of the process, although the process keeps running. */
static bool seems_to_have_exited(const struct host *host, node_id place)
{
    const struct world *world = host->world;
    return world->hosts[place].node == NULL ||
           (!network_is_open(&world->network, host->id, place) &&
            !network_is_connected(&world->network, place, host->id));
}

void host_notify_links(struct host *host, node_id place, bool connected)
{
    node_id ids[HOST_LINKS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < node_link_count(host->node->links) && count < HOST_LINKS_MAX; i++) {
        struct node_link link;
        node_link_at(host->node->links, i, &link);
        ids[count] = link.id;
        count += place_at(host->world, link.address) == place;
    }
    for (size_t i = 0; i < count; i++) {
        notify_peer_change(host, ids[i], connected);
        if (!connected) {
            (void)notify_if_refused(host, ids[i], place);
        }
        if (!connected && seems_to_have_exited(host, place)) {
            host->exit_told_ms[place] = sim_clock_monotonic_ms(&host->clock, host->world->now_us);
            node_peer_exited(host->node->groups, ids[i]);
        }
    }
}

static bool is_wanted(const struct host *host, node_id id)
{
    for (size_t i = 0; i < node_link_count(host->node->links); i++) {
        struct node_link link;
        node_link_at(host->node->links, i, &link);
        if (link.id == id) {
            return true;
        }
    }
    return false;
}

static void forget_unwanted(struct host *host)
{
    for (size_t i = 0; i < HOST_LINKS_MAX; i++) {
        if (host->links_told[i] != NODE_NONE && !is_wanted(host, host->links_told[i])) {
            host->links_told[i] = NODE_NONE;
        }
    }
}

void host_follow_links(struct host *host)
{
    struct world *world = host->world;
    const uint64_t version = links_peers_version(host->node->links) + 1;
    if (host->links_version == version) {
        return;
    }
    host->links_version = version;
    forget_unwanted(host);
    bool any = false;
    for (size_t i = 0; i < node_link_count(host->node->links); i++) {
        struct node_link link;
        node_link_at(host->node->links, i, &link);
        const node_id place = place_at(world, link.address);
        if (place != NODE_NONE && place != host->id &&
            network_is_connected(&world->network, host->id, place) &&
            told_at(host, link.id) == HOST_LINKS_MAX) {
            notify_peer_change(host, link.id, true);
            any = true;
        } else if (notify_if_refused(host, link.id, place)) {
            any = true;
        }
    }
    if (any && !host->turn_scheduled) {
        host->turn_scheduled = true;
        events_push(&world->events, (struct event){.at_us = world->now_us,
                                                   .kind = EVENT_TURN,
                                                   .node = host->id,
                                                   .incarnation = host->incarnation});
    }
}
