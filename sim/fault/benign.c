#include "sim/fault/benign.h"

#include "sim/fault/kinds.h"

#define FORMING_US   (3 * SECOND)
#define RECOVERY_US  (3 * SECOND)
#define ISOLATION_US (7 * SECOND)
/* Within this time, a node must redial a connection that carries nothing. */
#define STUCK_US (10 * SECOND)
/* An orderly stop may drain for 5 s. */
#define RESTART_US (6 * SECOND)

enum benign_fault { BENIGN_BREAK, BENIGN_STUCK, BENIGN_CUT, BENIGN_RESTART, BENIGN_FAULTS };

bool benign_is_calm(const struct world *world)
{
    return world->phase == PHASE_FIRE && world->now_us >= FORMING_US &&
           world->now_us >= world->benign.until_us && world->benign.stuck_from == NODE_NONE;
}

void benign_keep_calm(struct world *world, uint64_t takes_us)
{
    world->benign =
        (struct benign){.began_us = world->now_us, .until_us = world->now_us + takes_us};
}

void benign_isolate(struct world *world, node_id id)
{
    struct partition *partition = faults_partition_new(world);
    for (node_id other = 1; other <= world->options.node_count; other++) {
        partition->blocks[id][other] = other != id;
        partition->blocks[other][id] = other != id;
    }
    faults_partition_begin(world, partition, ISOLATION_US);
    benign_keep_calm(world, ISOLATION_US + RECOVERY_US);
    world->benign.excused = id;
    world->benign.is_isolation = true;
}

uint64_t benign_isolated_us(const struct world *world, node_id id)
{
    const struct benign *benign = &world->benign;
    const uint64_t age_us = world->now_us - benign->began_us;
    return benign->is_isolation && benign->excused == id && age_us < ISOLATION_US ? age_us : 0;
}

static void cut_link(struct world *world, node_id from, node_id to, struct prng *prng)
{
    const uint64_t takes_us = prng_between(prng, SECOND, 6 * SECOND);
    struct partition *partition = faults_partition_new(world);
    partition->blocks[from][to] = true;
    partition->blocks[to][from] = prng_chance(prng, 2, 3);
    partition->resets = partition->blocks[to][from] && prng_chance(prng, 1, 2);
    faults_partition_begin(world, partition, takes_us);
    benign_keep_calm(world, takes_us + RECOVERY_US);
}

static void begin(struct world *world, enum benign_fault fault, struct prng *prng)
{
    const node_id count = world->options.node_count;
    const node_id from = fault_pick_node(world);
    const node_id to = (node_id)((from + prng_below(prng, count - 1)) % count + 1);
    switch (fault) {
    case BENIGN_FAULTS:
    case BENIGN_BREAK:
        world_trace(world, "connection %u->%u breaks", from, to);
        faults_break(world, from, to);
        benign_keep_calm(world, SECOND / 2);
        return;
    case BENIGN_STUCK:
        world_trace(world, "connection %u->%u carries nothing any more", from, to);
        network_half_open(&world->network, from, to);
        benign_keep_calm(world, STUCK_US);
        world->benign.stuck_from = from;
        world->benign.stuck_to = to;
        return;
    case BENIGN_CUT: cut_link(world, from, to, prng); return;
    case BENIGN_RESTART:
        if (world->hosts[from].node == NULL) {
            return; /* The node has not joined yet, or was removed. */
        }
        faults_stop(&world->hosts[from], SECOND / 5);
        benign_keep_calm(world, RESTART_US);
        world->benign.excused = from;
        return;
    }
}

static void check_stuck(struct world *world)
{
    struct benign *benign = &world->benign;
    if (!network_is_half_open(&world->network, benign->stuck_from, benign->stuck_to)) {
        benign_keep_calm(world, RECOVERY_US);
    } else if (world->now_us >= benign->until_us) {
        violation_report(&world->violation, "avoidable",
                         "node %u keeps a connection to node %u that has carried nothing for 10 s",
                         benign->stuck_from, benign->stuck_to);
    }
}

void benign_step(struct world *world, struct prng *prng)
{
    if (world->benign.stuck_from != NODE_NONE) {
        check_stuck(world);
    }
    /* Start faults rarely. The canary clients (sim/workload/canary.h) start faults too, and can do
     * so only while no other fault is in progress. */
    if (benign_is_calm(world) && prng_chance(prng, 1, 100)) {
        const bool has_all = world->options.benign == BENIGN_LINKS;
        begin(world, has_all ? (enum benign_fault)prng_below(prng, BENIGN_FAULTS) : BENIGN_BREAK,
              prng);
    }
}
