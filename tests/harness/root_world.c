#include "harness/root_world.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "harness/node_inside.h"

static const struct replica *root_replica(const struct world *world, node_id id)
{
    const struct node *node = world->places[id].node;
    return node != NULL ? groups_replica(node->groups, CLUSTER_GROUP_ROOT) : NULL;
}

node_id root_leader(const struct world *world)
{
    node_id leader = NODE_NONE;
    raft_term term = 0;
    for (node_id id = 1; id <= world->count; id++) {
        const struct replica *root = root_replica(world, id);
        if (root != NULL && root->raft.role == RAFT_LEADER && root->raft.hard.term > term) {
            leader = id;
            term = root->raft.hard.term;
        }
    }
    return leader;
}

const struct cluster_map *root_map(const struct world *world)
{
    const struct cluster_map *newest = NULL;
    for (node_id id = 1; id <= world->count; id++) {
        const struct replica *root = root_replica(world, id);
        if (root != NULL && (newest == NULL || root->machine.map->version > newest->version)) {
            newest = root->machine.map;
        }
    }
    REQUIRE(newest != NULL);
    return newest;
}

void root_step(struct world *world)
{
    world_step(world);
}

void root_run_for(struct world *world, uint64_t ms)
{
    const uint64_t end = world->now_ms + ms;
    while (world->now_ms < end) {
        root_step(world);
    }
}

void root_start(struct world *world, node_id id)
{
    world_start(world, id);
    struct node *node = world->places[id].node;
    struct client_address address = {.name = LISTENER_DEFAULT,
                                     .protocol = CLIENT_RESP,
                                     .host = "127.0.0.1",
                                     .port = (uint16_t)(6000 + id)};
    node_advertise(node->control, &address, 1);
    for (node_id other = 1; other <= world->count; other++) {
        if (other != id && world->places[other].node != NULL) {
            node_peer_changed(node, other, true);
        }
    }
}

void root_open(struct world *world)
{
    for (node_id id = 1; id <= world->count; id++) {
        root_start(world, id);
    }
    for (int i = 0; i < 20000; i++) {
        root_step(world);
        if (root_leader(world) != NODE_NONE && root_map(world)->version > 0) {
            return;
        }
    }
    test_failed("group 0 gets its map", __FILE__, __LINE__);
}

/* ---- changes ---- */

static void change_done(struct map_change *change)
{
    struct asked_change *asked = change->owner;
    asked->count++;
}

void root_ask(struct world *world,
              node_id at,
              struct asked_change *asked,
              const struct cluster_command *command,
              uint32_t timeout_ms)
{
    *asked = (struct asked_change){.change = {.done = change_done, .owner = asked}};
    router_change_map(world->places[at].node->router, &asked->change, command, timeout_ms);
}

int root_wait(struct world *world, const struct asked_change *asked)
{
    for (int i = 0; i < 20000 && asked->count == 0; i++) {
        root_step(world);
    }
    REQUIRE(asked->count == 1);
    if (asked->change.result != Q_OK) {
        print_message("# the change: %s\n", asked->change.text);
    }
    return asked->change.result;
}

int root_change(struct world *world, node_id at, const struct cluster_command *command)
{
    struct asked_change asked;
    root_ask(world, at, &asked, command, 0);
    return root_wait(world, &asked);
}

struct cluster_command root_target(const struct world *world,
                                   group_id group,
                                   const node_id *nodes,
                                   uint8_t count)
{
    const struct cluster_shard *shard = cluster_map_shard(root_map(world), group);
    REQUIRE(shard != NULL);
    struct cluster_command command = {.kind = CLUSTER_COMMAND_TARGET,
                                      .made_for = shard->changed,
                                      .epoch = shard->epoch,
                                      .group = group,
                                      .members = {.count = count}};
    memcpy(command.members.nodes, nodes, count * sizeof *nodes);
    return command;
}
