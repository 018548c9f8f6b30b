#include "front/resp/cluster/topology.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "db/keys/key_cursor.h"
#include "db/keys/slot_set.h"
#include "front/resp/cluster/cluster.h"
#include "node/control/health/routing_hints.h"
#include "node/control/membership/master_driver.h"
#include "node/control/membership/sentinel_master.h"

/* How often a topology checks which nodes are up. */
#define REFRESH_MS 250
/* After a change, commands are forwarded instead of redirected for this long, because a node that
 * has not seen the change yet would redirect the client back. */
#define SETTLE_MS 1000
/* Sets of slots that are kept for scans in progress. */
#define SCAN_SETS_MAX 8

struct member {
    node_id id;
    node_id master; /* The member's own id if it is a master. */
    bool is_up;
};

struct slot_run {
    group_id group;
    node_id master;
    uint16_t first;
    uint16_t last;
    bool is_forwarded; /* This node does not redirect, even if it is not the master. */
};

struct scan_set {
    struct slot_set slots;
    uint8_t tag;      /* 0 = unused. */
    uint64_t used_at; /* Value of topology.scan_count at the last use. */
};

struct topology {
    struct topology *next;
    const struct front *front;
    const struct front_listener *listener;
    keyspace_id keyspace;

    /* As of the last refresh. */
    uint64_t map_version;
    uint64_t refreshed_at_ms;
    uint64_t next_session_id;
    struct member members[CLUSTER_NODES_MAX + 1]; /* This node, and those with the listener. */
    size_t member_count;
    struct slot_run *runs; /* Owned. */
    size_t run_count;
    struct slot_set slots; /* The slots that this node answers for. */
    bool has_all_slots;
    bool is_master;

    uint64_t epoch;
    uint64_t settled_at_ms;
    struct slot_set former_slots;
    uint64_t former_until_ms;
    uint64_t former_session_end; /* Sessions with lower ids are older than the change. */
    struct scan_set scans[SCAN_SETS_MAX];
    uint64_t scan_count;
};

/* ---- choosing masters ---- */

/* Returns member_count if the node is no member. */
static size_t member_index(const struct topology *topology, node_id id)
{
    size_t index = 0;
    while (index < topology->member_count && topology->members[index].id != id) {
        index++;
    }
    return index;
}

static void find_members(struct topology *topology, const struct cluster_map *map)
{
    const struct node *node = topology->front->node;
    const node_id self = node_self(node->ctx);
    topology->member_count = 0;
    for (size_t i = 0; i < map->node_count; i++) {
        const node_id id = map->nodes[i].id;
        struct client_address address;
        if (cluster_address(topology->front, topology->listener, id, &address) &&
            strcmp(address.name, topology->listener->name) == 0) {
            topology->members[topology->member_count++] =
                (struct member){.id = id, .is_up = node_takes_clients(node->control, id)};
        }
    }
    if (member_index(topology, self) == topology->member_count) {
        topology->members[topology->member_count++] = (struct member){.id = self};
    }
}

static node_id choose_master(const struct topology *topology, group_id group)
{
    const struct node_context *ctx = topology->front->node->ctx;
    const struct cluster_members preferred = node_preferred_leaders(ctx, group);
    for (size_t i = 0; i < preferred.count; i++) {
        if (topology_is_up(topology, preferred.nodes[i])) {
            return preferred.nodes[i];
        }
    }
    for (size_t i = 0; i < topology->member_count; i++) {
        if (topology->members[i].is_up) {
            return topology->members[i].id;
        }
    }
    return node_self(ctx);
}

/* Gives the Sentinel shard the master that Sentinel names, or the failed master until its successor
 * is elected. Requests are forwarded, not redirected, while the failed master is shown. The node
 * that choose_master finds also forwards them, because nodes with a newer map may already redirect
 * the clients back to it. */
static void follow_sentinel(const struct topology *topology,
                            const struct sentinel_view *sentinel,
                            struct slot_run *run)
{
    run->is_forwarded = run->master == node_self(topology->front->node->ctx);
    if (topology_is_up(topology, sentinel->master)) {
        run->master = sentinel->master;
    } else if (member_index(topology, sentinel->failed) < topology->member_count) {
        run->master = sentinel->failed;
        run->is_forwarded = true;
    }
}

/* Returns whether the runs or their masters have changed. */
static bool assign_masters(struct topology *topology, size_t count)
{
    struct slot_run *runs = heap_alloc(count * sizeof *runs);
    bool has_changed = count != topology->run_count;
    const struct sentinel_view sentinel = node_sentinel_view(topology->front->node->control);
    for (size_t i = 0; i < count; i++) {
        struct node_shard_view view;
        node_shard_view_at(topology->front->node->control, topology->keyspace, i, &view);
        runs[i] = (struct slot_run){.group = view.group,
                                    .master = choose_master(topology, view.group),
                                    .first = view.first_slot,
                                    .last = view.last_slot};
        if (view.group == sentinel.group) {
            follow_sentinel(topology, &sentinel, &runs[i]);
        }
        const node_id master = runs[i].master;
        topology->members[member_index(topology, master)].master = master;
        has_changed = has_changed || topology->runs[i].master != master ||
                      topology->runs[i].last != view.last_slot;
    }
    heap_free(topology->runs);
    topology->runs = runs;
    topology->run_count = count;
    return has_changed;
}

/* Returns the master of the first shard that the node replicates, or else the master of slot 0. */
static node_id choose_followed(const struct topology *topology,
                               const struct cluster_map *map,
                               node_id id)
{
    for (size_t i = 0; i < topology->run_count; i++) {
        const struct cluster_shard *shard = cluster_map_shard(map, topology->runs[i].group);
        if (shard != NULL && cluster_members_have(&shard->replicas, id)) {
            return topology->runs[i].master;
        }
    }
    return topology->runs[0].master;
}

static void update_own_slots(struct topology *topology, uint64_t now_ms)
{
    const node_id self = node_self(topology->front->node->ctx);
    const node_id master = topology_master_of(topology, self);
    struct slot_set slots = {0};
    for (size_t i = 0; i < topology->run_count; i++) {
        if (topology->runs[i].master == master) {
            slot_set_add_range(&slots, topology->runs[i].first, topology->runs[i].last);
        }
    }
    if (now_ms >= topology->former_until_ms) {
        topology->former_slots = (struct slot_set){0};
    }
    if (topology->is_master && memcmp(&slots, &topology->slots, sizeof slots) != 0) {
        slot_set_add_all(&topology->former_slots, &topology->slots);
        topology->former_until_ms = now_ms + TOPOLOGY_FORMER_SLOTS_MS;
        topology->former_session_end = topology->next_session_id;
    }
    topology->slots = slots;
    topology->has_all_slots = slot_set_is_full(&slots);
    topology->is_master = master == self;
}

/* Does nothing if the keyspace was dropped. */
Q_NOINLINE static void refresh(struct topology *topology)
{
    const struct front *front = topology->front;
    const struct cluster_map *map = node_map(front->node->ctx);
    const size_t run_count = node_shard_view_count(front->node->ctx, topology->keyspace);
    if (run_count == 0) {
        return;
    }
    const uint64_t now_ms = front_now_ms(front);
    find_members(topology, map);
    if (assign_masters(topology, run_count)) {
        topology->settled_at_ms = topology->epoch > 0 ? now_ms + SETTLE_MS : 0;
        topology->epoch = map->version > topology->epoch ? map->version : topology->epoch + 1;
    }
    for (size_t i = 0; i < topology->member_count; i++) {
        struct member *member = &topology->members[i];
        if (member->master == NODE_NONE) {
            member->master = choose_followed(topology, map, member->id);
        }
    }
    update_own_slots(topology, now_ms);
    topology->map_version = map->version;
    topology->refreshed_at_ms = now_ms;
    topology->next_session_id = front->next_session_id;
}

/* ---- the front's topologies ---- */

/* Reuses the topology of a dropped keyspace. That cannot be freed, as requests may still point to
 * its slots. */
Q_NOINLINE static struct topology *add_topology(struct front *front,
                                                const struct front_listener *listener,
                                                keyspace_id keyspace)
{
    struct topology **link = &front->topologies;
    while (*link != NULL && node_keyspace(front->node->ctx, (*link)->keyspace) != NULL) {
        link = &(*link)->next;
    }
    if (*link == NULL) {
        *link = heap_alloc(sizeof **link);
    }
    struct topology *topology = *link;
    struct topology *next = topology->next;
    heap_free(topology->runs);
    memset(topology, 0, sizeof *topology);
    topology->next = next;
    topology->front = front;
    topology->listener = listener;
    topology->keyspace = keyspace;
    node_shows_masters(front->node->control, listener->name, keyspace);
    return topology;
}

/* The result follows the current map, but may be REFRESH_MS behind on which nodes are up. */
static struct topology *find_cached(struct front *front,
                                    const struct front_listener *listener,
                                    keyspace_id selected)
{
    if (listener->mode != LISTENER_REDIS_CLUSTER ||
        node_shard_view_count(front->node->ctx, selected) == 0) {
        return NULL;
    }
    const keyspace_id keyspace = node_keyspace(front->node->ctx, selected)->id;
    struct topology *topology = front->topologies;
    while (topology != NULL && (topology->listener != listener || topology->keyspace != keyspace)) {
        topology = topology->next;
    }
    if (topology == NULL) {
        topology = add_topology(front, listener, keyspace);
    }
    if (topology->map_version != node_map(front->node->ctx)->version) {
        refresh(topology);
    }
    return topology;
}

static struct topology *cached_of(const struct resp_session *resp)
{
    if (resp->is_tool) {
        return NULL;
    }
    return find_cached(resp->session->front, resp->session->listener, resp->keyspace);
}

/* ---- scans ---- */

/* Keeps the set in place of the least recently used one. */
static const struct slot_set *keep_scan_set(struct topology *topology, const struct slot_set *slots)
{
    struct scan_set *kept = &topology->scans[0];
    for (size_t i = 0; i < SCAN_SETS_MAX; i++) {
        struct scan_set *scan = &topology->scans[i];
        if (memcmp(&scan->slots, slots, sizeof *slots) == 0) {
            kept = scan;
            break;
        }
        kept = scan->used_at < kept->used_at ? scan : kept;
    }
    *kept = (struct scan_set){*slots, slot_set_tag(slots), ++topology->scan_count};
    return &kept->slots;
}

/* Adds every kept set with that tag, a short hash that SCAN cursors carry. A scan may repeat keys,
 * but must not miss any. Returns false if there is no such set. */
static bool recall_scan_set(const struct topology *topology, uint8_t tag, struct slot_set *slots)
{
    bool is_known = false;
    for (size_t i = 0; i < SCAN_SETS_MAX && tag != 0; i++) {
        if (topology->scans[i].tag == tag) {
            slot_set_add_all(slots, &topology->scans[i].slots);
            is_known = true;
        }
    }
    if (!is_known && slot_set_tag(&topology->slots) == tag) {
        *slots = topology->slots; /* The node has restarted with the same slots. */
        is_known = true;
    }
    return is_known;
}

/* Returns the slots that a SCAN covers; NULL = all. Removes the tag from its cursor. */
static const struct slot_set *scan_slots(struct topology *topology,
                                         uint64_t session_id,
                                         struct request *scan)
{
    struct slot_set slots = {0};
    uint64_t cursor = (uint64_t)scan->a;
    uint8_t tag = 0;
    if (key_cursor_take_tag(&cursor, &tag)) {
        scan->a = (int64_t)cursor;
        if (!recall_scan_set(topology, tag, &slots)) {
            return NULL;
        }
    } else {
        refresh(topology);
        slots = topology->slots;
        if (session_id < topology->former_session_end) {
            slot_set_add_all(&slots, &topology->former_slots);
        }
    }
    return slot_set_is_full(&slots) ? NULL : keep_scan_set(topology, &slots);
}

/* ---- interface ---- */

static bool serves(const struct topology *topology, uint16_t slot, bool may_use_replica)
{
    return (topology->is_master || may_use_replica) && slot_set_has(&topology->slots, slot);
}

struct topology *topology_of(const struct resp_session *resp)
{
    struct topology *topology = cached_of(resp);
    if (topology != NULL) {
        refresh(topology);
    }
    return topology;
}

node_id topology_master_at(const struct topology *topology, size_t place)
{
    Q_CHECK(place < topology->run_count);
    return topology->runs[place].master;
}

node_id topology_master_of(const struct topology *topology, node_id id)
{
    const size_t index = member_index(topology, id);
    return index < topology->member_count ? topology->members[index].master : NODE_NONE;
}

bool topology_is_up(const struct topology *topology, node_id id)
{
    const size_t index = member_index(topology, id);
    return index < topology->member_count && topology->members[index].is_up;
}

uint64_t topology_epoch(const struct topology *topology)
{
    return topology->epoch;
}

bool topology_is_replica(const struct resp_session *resp, struct client_address *out_master)
{
    const struct front *front = resp->session->front;
    const struct topology *topology = topology_of(resp);
    return topology != NULL && !topology->is_master &&
           cluster_address(front, topology->listener,
                           topology_master_of(topology, node_self(front->node->ctx)), out_master);
}

node_id topology_redirect(const struct resp_session *resp, uint16_t slot, bool may_use_replica)
{
    struct topology *topology = cached_of(resp);
    if (topology == NULL || serves(topology, slot, may_use_replica)) {
        return NODE_NONE;
    }
    refresh(topology);
    if (serves(topology, slot, may_use_replica) ||
        topology->refreshed_at_ms < topology->settled_at_ms) {
        return NODE_NONE;
    }
    const struct slot_run *run = topology->runs;
    while (run->last < slot) {
        run++;
    }
    return run->is_forwarded ? NODE_NONE : run->master;
}

const struct slot_set *topology_slots(const struct resp_session *resp)
{
    const struct topology *topology = cached_of(resp);
    return topology == NULL || topology->has_all_slots ? NULL : &topology->slots;
}

Q_NOINLINE void topology_limit_request(const struct resp_session *resp,
                                       struct node_request *request)
{
    const enum op op = request->request.op;
    struct topology *topology = op == OP_SCAN ? cached_of(resp) : NULL;
    if (topology != NULL) {
        request->slots = scan_slots(topology, resp->session->id, &request->request);
    } else if (op == OP_DBSIZE || op_has(op, COMMAND_MAY_HAVE_SCRIPT)) {
        request->slots = topology_slots(resp);
    }
}

void topologies_turn(struct front *front, uint64_t now_ms)
{
    /* Keyspace 0 is followed from the start, so that its former slots are known to a first SCAN. */
    for (size_t i = 0; i < front->listener_count; i++) {
        (void)find_cached(front, &front->listeners[i], KEYSPACE_NONE);
    }
    for (struct topology *at = front->topologies; at != NULL; at = at->next) {
        if (now_ms >= at->refreshed_at_ms + REFRESH_MS) {
            refresh(at);
        }
    }
}

void topologies_stop(struct front *front)
{
    while (front->topologies != NULL) {
        struct topology *topology = front->topologies;
        front->topologies = topology->next;
        heap_free(topology->runs);
        heap_free(topology);
    }
}
