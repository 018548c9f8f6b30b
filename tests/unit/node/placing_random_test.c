/* Groups that move at random while nodes crash, links break and clients count. */
#include "base/err.h"
#include "base/os/heap.h"
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "harness/test.h"

#define NODES       5
#define SHARDS      3
#define GROUPS      (1 + SHARDS)
#define COUNTERS    6
#define ROUNDS      60
#define PATIENCE_MS 60000

static struct world world;
static struct prng prng;
static uint64_t placed_epoch[GROUPS];
static node_id root_before; /* Who led group 0 at the last look, and in which term. */
static raft_term root_term;
static size_t looked; /* Placements that were looked at. */
static bool is_wrong;

/* A counter: what was confirmed, and what may have happened besides. */
static struct {
    struct answer answer;
    bool is_open;
    int64_t sure;
    int64_t in_doubt;
} counters[COUNTERS];

static uint64_t below(uint64_t bound)
{
    return prng_between(&prng, 0, bound - 1);
}

static bool is_up(node_id id)
{
    return world.places[id].node != NULL;
}

static raft_term last_term(const struct raft *raft)
{
    raft_term term = 0;
    REQUIRE(raft_log_term(&raft->log, raft->log.last_index, &term));
    return term;
}

/* The replica with the newest log among those up: it has all that is committed if enough are. */
static const struct raft *newest_log(group_id group)
{
    const struct raft *newest = NULL;
    for (node_id id = 1; id <= NODES; id++) {
        if (!is_up(id) || groups_replica(world.places[id].node->groups, group) == NULL) {
            continue;
        }
        const struct raft *raft = node_raft(world.places[id].node->groups, group);
        if (newest == NULL || last_term(raft) > last_term(newest) ||
            (last_term(raft) == last_term(newest) &&
             raft->log.last_index > newest->log.last_index)) {
            newest = raft;
        }
    }
    REQUIRE(newest != NULL);
    return newest;
}

static bool are_members(const struct raft *raft, const struct cluster_members *members)
{
    const struct raft_configuration *now = &raft->configuration;
    bool same =
        now->voter_count == members->count && now->learner_count == 0 && now->old_voter_count == 0;
    for (size_t i = 0; i < members->count; i++) {
        same = same && raft_configuration_has_voter(now, members->nodes[i]);
    }
    return same;
}

/* What was reported as placed is so. */
static void look_at_placement(const struct cluster_shard *shard, bool is_new)
{
    if (shard->epoch == placed_epoch[shard->group]) {
        return;
    }
    placed_epoch[shard->group] = shard->epoch;
    size_t up = 0;
    for (size_t i = 0; i < shard->replicas.count; i++) {
        up += is_up(shard->replicas.nodes[i]);
    }
    if (is_new && 2 * up > shard->replicas.count) {
        looked++;
        if (!are_members(newest_log(shard->group), &shard->replicas)) {
            print_message("# %llu ms: group %u is not where epoch %llu says\n",
                          (unsigned long long)world.now_ms, shard->group,
                          (unsigned long long)shard->epoch);
            is_wrong = true;
        }
    }
}

/* A leader of group 0 that has applied all of earlier terms applies what it commits at once. */
static void step(void)
{
    world_step(&world);
    const node_id leader = root_leader(&world);
    const struct raft *raft = leader != NODE_NONE
                                  ? node_raft(world.places[leader].node->groups, CLUSTER_GROUP_ROOT)
                                  : NULL;
    if (raft == NULL || raft->applied_index < raft->term_start_index) {
        return;
    }
    const bool is_new = leader == root_before && raft->hard.term == root_term;
    root_before = leader;
    root_term = raft->hard.term;
    const struct cluster_map *map =
        groups_replica(world.places[leader].node->groups, CLUSTER_GROUP_ROOT)->machine.map;
    look_at_placement(&map->root, is_new);
    for (size_t i = 0; i < map->shard_count; i++) {
        look_at_placement(&map->shards[i], is_new);
    }
}

static void run_for(uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i++) {
        step();
    }
}

static void take_answers(void)
{
    for (size_t i = 0; i < COUNTERS; i++) {
        if (counters[i].is_open && counters[i].answer.count > 0) {
            counters[i].is_open = false;
            const struct reply_item *item = &counters[i].answer.item;
            const bool is_unknown =
                item->kind == REPLY_ERROR && memcmp(item->bytes.data, "OUTCOME", 7) == 0;
            counters[i].sure += item->kind == REPLY_INTEGER;
            counters[i].in_doubt += is_unknown;
        }
    }
}

static void count_up(void)
{
    take_answers();
    for (size_t i = 0; i < COUNTERS; i++) {
        const node_id at = (node_id)(1 + below(NODES));
        if (!counters[i].is_open && is_up(at)) {
            char key[16];
            (void)snprintf(key, sizeof key, "c%zu", i);
            counters[i].is_open = true;
            answer_increment(&world, at, &counters[i].answer, key, "");
        }
    }
}

static void draw_members(uint8_t count, node_id *out)
{
    uint8_t found = 0;
    while (found < count) {
        const node_id id = (node_id)(1 + below(NODES));
        bool is_new = true;
        for (uint8_t i = 0; i < found; i++) {
            is_new = is_new && out[i] != id;
        }
        if (is_new) {
            out[found++] = id;
        }
    }
}

/* Asks for a target and does not wait; what becomes of it is the world's business. */
static void ignore(struct map_change *change)
{
    heap_free(change);
}

static void move_some_group(void)
{
    const group_id group = (group_id)below(GROUPS);
    const node_id at = (node_id)(1 + below(NODES));
    if (!is_up(at) || root_leader(&world) == NODE_NONE || root_map(&world)->version == 0) {
        return;
    }
    node_id nodes[NODES];
    const uint8_t count = group == 0 ? 3 : (uint8_t)(2 + below(2));
    draw_members(count, nodes);
    const struct cluster_command command = root_target(&world, group, nodes, count);
    struct map_change *change = heap_alloc(sizeof *change);
    change->done = ignore;
    router_change_map(world.places[at].node->router, change, &command, 0);
}

static void crash_or_start(void)
{
    const node_id id = (node_id)(1 + below(NODES));
    size_t up = 0;
    for (node_id other = 1; other <= NODES; other++) {
        up += is_up(other);
    }
    if (!is_up(id)) {
        root_start(&world, id);
    } else if (up > 3) {
        world_crash(&world, id, (size_t)below(3));
    }
}

static void break_or_mend_link(void)
{
    const node_id a = (node_id)(1 + below(NODES));
    const node_id b = (node_id)(1 + below(NODES));
    if (a != b) {
        world_cut(&world, a, b, !world.cut[a][b]);
    }
}

static void mend_all(void)
{
    world.lose_percent = 0;
    for (node_id a = 1; a <= NODES; a++) {
        for (node_id b = 1; b <= NODES; b++) {
            world.cut[a][b] = false;
        }
    }
    for (node_id id = 1; id <= NODES; id++) {
        if (!is_up(id)) {
            root_start(&world, id);
        }
    }
}

static bool all_are_placed(void)
{
    const struct cluster_map *map = root_map(&world);
    bool all = !cluster_shard_is_moving(&map->root) && root_leader(&world) != NODE_NONE;
    for (size_t i = 0; i < map->shard_count; i++) {
        all = all && !cluster_shard_is_moving(&map->shards[i]);
    }
    return all;
}

static int64_t value_of(size_t counter)
{
    struct answer answer = {0};
    char key[16];
    (void)snprintf(key, sizeof key, "c%zu", counter);
    answer_get(&world, 1, &answer, key);
    for (int i = 0; i < PATIENCE_MS && answer.count == 0; i++) {
        step();
    }
    REQUIRE(answer.count == 1 && answer.item.kind != REPLY_ERROR);
    int64_t value = 0;
    REQUIRE(answer.item.kind == REPLY_NIL || bytes_to_int64(answer.item.bytes, &value));
    answer_deinit(&answer);
    return value;
}

static void close_counters(void)
{
    for (size_t i = 0; i < COUNTERS; i++) {
        for (int j = 0; j < PATIENCE_MS && counters[i].is_open; j++) {
            step();
            take_answers();
        }
        REQUIRE(!counters[i].is_open);
    }
}

static void live(uint64_t seed)
{
    prng_init(&prng, seed);
    memset(counters, 0, sizeof counters);
    is_wrong = false;
    looked = 0;
    root_before = NODE_NONE;
    root_term = 0;
    world_prepare(&world, NODES);
    prng_init(&world.prng, seed + 1000);
    world.options.shard_count = SHARDS;
    world.options.replication = 3;
    world.options.dead_after_ms = 3600000; /* Targets are set here, and by nobody else. */
    world.options.request_timeout_ms = 2000;
    for (size_t i = 0; i < GROUPS; i++) {
        placed_epoch[i] = 1;
    }
    root_open(&world);
    world.lose_percent = (uint32_t)below(4);
    world.delay_max_ms = (uint32_t)(1 + below(10));
    for (int round = 0; round < ROUNDS; round++) {
        count_up();
        move_some_group();
        if (below(4) == 0) {
            crash_or_start();
        }
        if (below(4) == 0) {
            break_or_mend_link();
        }
        run_for(50 + below(300));
    }
    mend_all();
    for (int i = 0; i < PATIENCE_MS && !all_are_placed(); i++) {
        step();
    }
    REQUIRE(all_are_placed());
    close_counters();
    size_t epochs = 0;
    for (size_t i = 0; i < GROUPS; i++) {
        epochs += placed_epoch[i] - 1;
    }
    int64_t sure = 0;
    for (size_t i = 0; i < COUNTERS; i++) {
        const int64_t value = value_of(i);
        REQUIRE(value >= counters[i].sure && value <= counters[i].sure + counters[i].in_doubt);
        sure += counters[i].sure;
        answer_deinit(&counters[i].answer);
    }
    print_message("# seed %llu: %zu placements, %zu looked at, %lld increments\n",
                  (unsigned long long)seed, epochs, looked, (long long)sure);
    REQUIRE(!is_wrong);
    REQUIRE(looked > 0 && sure > 0);
    world_close(&world);
}

TEST(moving_groups_lose_nothing_and_are_where_the_map_says)
{
    const char *wanted = getenv("SEED");
    int64_t seed = 1;
    if (wanted != NULL) {
        EXPECT(bytes_to_int64(bytes_of_text(wanted), &seed));
    }
    for (int64_t last = wanted != NULL ? seed : 4; seed <= last; seed++) {
        live((uint64_t)seed);
    }
    EXPECT(!is_wrong);
}
