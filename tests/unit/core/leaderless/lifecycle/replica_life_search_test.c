/* core/leaderless/lifecycle/replica_life: all short runs of a shard with three or four replicas.
 *
 * Each case begins a change of replicas in harness/life_model.h, which also checks the properties.
 * SEARCH_RUNS overrides the number of disturbances. */
#include "harness/bounded_search.h"
#include "harness/life_model.h"
#include "harness/seeds.h"
#include "harness/test.h"

#include <stdio.h>

#define ALL_NODES ((2U << LIFE_NODES) - 2)

/* Those from STOP to DELAY_LINK last until HEAL, or until nothing else changes. */
enum kind {
    SET,
    DELETE,
    RESTART,
    MOVE_OFF,
    LOSE,
    HEAL,
    STOP,
    DELAY_MAP,
    DELAY_DISK,
    DELAY_LINK,
    REPAIR,
    KIND_COUNT
};

static const char *const NAMES[KIND_COUNT] = {"set",        "delete",     "restart", "move off",
                                              "lose",       "heal",       "stop",    "delay map",
                                              "delay disk", "delay link", "repair"};

struct disturbance {
    enum kind kind;
    node_id at;
    node_id from; /* For DELAY_LINK and REPAIR; otherwise the same as `at`. */
};

static struct life_model model;

static struct disturbance decode(unsigned number)
{
    return (struct disturbance){number / LIFE_NODES / LIFE_NODES,
                                number / LIFE_NODES % LIFE_NODES + 1, number % LIFE_NODES + 1};
}

static void print(unsigned number)
{
    const struct disturbance what = decode(number);
    printf("%s at %u (from %u)\n", NAMES[what.kind], what.at, what.from);
}

static bool move_off(node_id id)
{
    return life_model_retarget(&model, ALL_NODES & ~model.map.removed & ~(1U << id));
}

static void remove_node(node_id id)
{
    model.map.removed |= 1U << id;
    model.map.shard.changed += !move_off(id);
}

/* At most one node is removed, so that a majority survives. */
static bool lose(struct model_node *node)
{
    if ((model.map.removed & ~(1U << node->id)) != 0) {
        return false;
    }
    node->is_down = true;
    node->is_dead = true;
    if (model.map.removed == 0) {
        remove_node(node->id);
    }
    return true;
}

static bool disturb(unsigned number)
{
    const struct disturbance what = decode(number);
    struct model_node *node = &model.nodes[what.at - 1];
    if (node->is_down || (what.kind >= DELAY_LINK) != (what.from != what.at)) {
        return false;
    }
    /* A delay first shows in the node's own turn, so it need not begin at any other time. */
    if ((what.kind == DELAY_MAP || what.kind == DELAY_DISK) && what.at != model.next) {
        return false;
    }
    switch (what.kind) {
    case SET:
    case DELETE: return life_model_write(&model, what.at, what.kind == DELETE);
    case RESTART:
    case STOP:
        life_model_restart(&model, what.at);
        node->is_down = what.kind == STOP;
        return true;
    case MOVE_OFF: return move_off(what.at);
    case LOSE: return lose(node);
    case HEAL: return life_model_heal(&model);
    case DELAY_MAP: node->is_map_late = true; return true;
    case DELAY_DISK: node->is_disk_slow = true; return true;
    case DELAY_LINK: node->unheard |= 1U << what.from; return true;
    case REPAIR: return life_model_repair(&model, what.from, what.at);
    case KIND_COUNT: break;
    }
    return false;
}

static void step(void)
{
    life_model_turn(&model);
}

static bool at_rest(void)
{
    if (life_model_heal(&model)) {
        return true;
    }
    life_model_check_final(&model);
    return false;
}

static uint64_t hash(void)
{
    return life_model_hash(&model);
}

static bool all_runs_pass(void)
{
    const struct search_model search = {
        .state = &model,
        .state_size = sizeof model,
        .violation = &model.violation,
        .disturbance_count = KIND_COUNT * LIFE_NODES * LIFE_NODES,
        .disturb = disturb,
        .print = print,
        .step = step,
        .at_rest = at_rest,
        .hash = hash,
    };
    return bounded_search(&search, (unsigned)seeds_of("SEARCH", 1).count);
}

static void run_rounds(int count)
{
    for (int i = 0; i < count * LIFE_NODES; i++) {
        step();
    }
}

/* Every replica has a value of the key, which node 3 has written. */
static void begin(uint8_t replicas, size_t departed_count)
{
    life_model_init(&model, replicas, departed_count);
    model.is_stable_stuck = departed_count > 0;
    REQUIRE(life_model_write(&model, 3, false));
    run_rounds(6);
}

/* Node 3 makes a write that no stream delivers. Read repair takes it to node 2. */
static void strand_write(bool is_deletion)
{
    REQUIRE(life_model_write(&model, 3, is_deletion));
    while (model.nodes[2].log_count > 0) {
        step();
    }
    for (size_t i = 0; i < LIFE_NODES; i++) {
        model.nodes[i].inbox[2].map_version = 0;
    }
    REQUIRE(life_model_repair(&model, 3, 2));
}

TEST(a_replica_is_replaced)
{
    begin(3, 0);
    REQUIRE(life_model_write(&model, 3, true) && move_off(3));
    EXPECT(all_runs_pass());
}

TEST(a_fourth_replica_joins)
{
    begin(3, 0);
    REQUIRE(life_model_retarget(&model, ALL_NODES));
    EXPECT(all_runs_pass());
}

TEST(one_of_four_replicas_is_removed_while_it_runs)
{
    begin(4, 0);
    remove_node(3);
    EXPECT(all_runs_pass());
}

TEST(one_of_three_replicas_is_lost_with_a_stranded_value)
{
    begin(3, 0);
    strand_write(false);
    REQUIRE(lose(&model.nodes[2]));
    EXPECT(all_runs_pass());
}

TEST(one_of_four_replicas_is_lost_with_a_stranded_deletion)
{
    begin(4, 0);
    strand_write(true);
    REQUIRE(lose(&model.nodes[2]));
    EXPECT(all_runs_pass());
}

/* Node 3 hears no peer, and so streams to none. Only node 4 hears it. */
static void remove_half_heard_replica(void)
{
    begin(4, 0);
    strand_write(false);
    model.nodes[0].unheard = model.nodes[1].unheard = 1U << 3;
    model.nodes[2].unheard = ALL_NODES & ~(1U << 3);
    remove_node(3);
}

TEST(a_removed_replica_is_lost_to_some_peers_and_heard_by_another)
{
    remove_half_heard_replica();
    EXPECT(all_runs_pass());
}

TEST(a_replica_that_was_dropped_as_lost_reports_to_a_peer_with_an_old_map)
{
    remove_half_heard_replica();
    run_rounds(3);
    REQUIRE(life_model_heal(&model));
    EXPECT(all_runs_pass());
}

TEST(the_replica_with_a_stranded_deletion_is_moved_during_the_resync)
{
    begin(4, 0);
    strand_write(true);
    REQUIRE(lose(&model.nodes[2]));
    for (int i = 0; i < 14; i++) {
        step(); /* The last of these drops node 3 from the shard. */
    }
    REQUIRE(move_off(2));
    EXPECT(all_runs_pass());
}

TEST(a_move_makes_room_in_vectors_while_the_stable_time_stands_still)
{
    begin(3, VECTOR_MAX - REPLICAS_MAX);
    REQUIRE(move_off(3));
    EXPECT(all_runs_pass());
}
