/* Replicas of a leaderless shard move while a node is down. */
#include "base/err.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/control/map/events.h"
#include "node/leaderless/repair/transfer.h"
#include "node/leaderless/shards.h"
#include "node/leaderless/time/clock_driver.h"

#include <stdio.h>

/* Less than it takes for a silent node to count as dead. */
#define PATIENCE_MS 5000

_Static_assert(PATIENCE_MS < DEAD_AFTER_MS, "silence alone moves nothing in these tests");

static const struct cluster_shard *shard_now(void)
{
    return cluster_map_shard(root_map(&world), loose_shard());
}

static node_id outsider(void)
{
    node_id id = 1;
    while (cluster_members_have(&shard_now()->replicas, id)) {
        id++;
    }
    return id;
}

static void move_to(const node_id *nodes, uint8_t count)
{
    const struct cluster_command command = root_target(&world, loose_shard(), nodes, count);
    REQUIRE(root_change(&world, root_leader(&world), &command) == Q_OK);
}

static bool comes_to_be_on(node_id a, node_id b)
{
    const struct cluster_members wanted = {.count = 2, .nodes = {a, b}};
    for (int i = 0; i < PATIENCE_MS && !cluster_members_same(&shard_now()->replicas, &wanted);
         i++) {
        root_step(&world);
    }
    root_run_for(&world, 100);
    return cluster_members_same(&shard_now()->replicas, &wanted);
}

static void tell_refused(node_id stopped, bool replaces)
{
    root_run_for(&world, 10);
    for (node_id at = 1; at <= world.count; at++) {
        if (loose_node(at) != NULL) {
            loose_node(at)->ctx->options.replaces_stopped = replaces;
            node_peer_refused(loose_node(at)->groups, stopped);
        }
    }
}

static size_t moves_reported_by(node_id id)
{
    const struct control *control = loose_node(id)->control;
    char prefix[40];
    (void)snprintf(prefix, sizeof prefix, "shard %u has moved", loose_shard());
    size_t count = 0;
    for (size_t i = 0; i < node_event_count(control); i++) {
        count += strstr(node_event_at(control, i)->text, prefix) != NULL;
    }
    return count;
}

TEST(one_of_two_replicas_is_enough_to_move_and_the_other_drains_later)
{
    loose_open(3, 2, 1);
    const node_id dead = shard_now()->replicas.nodes[0];
    const node_id stays = shard_now()->replicas.nodes[1];
    const node_id comes = outsider();
    loose_set(dead, LEVEL_QUORUM, "k", "both");
    loose_cut_off(dead, true);
    loose_set(dead, LEVEL_ONE, "alone", "mine");
    world_crash(&world, dead, 0);
    root_run_for(&world, 2000);
    move_to((node_id[]){stays, comes}, 2);
    EXPECT(comes_to_be_on(stays, comes));
    EXPECT(loose_holds(comes, LEVEL_QUORUM, "k", "both"));
    EXPECT(cluster_members_have(&shard_now()->abandoned, dead));
    EXPECT(node_moves(loose_node(stays)->control).done == 0);
    loose_cut_off(dead, false);
    root_start(&world, dead);
    loose_settle();
    EXPECT(moves_reported_by(stays) == 1);
    EXPECT(loose_holds(comes, LEVEL_ONE, "alone", "mine"));
    loose_close();
}

static const struct leaderless *core_at(node_id id)
{
    return &groups_route(loose_node(id)->groups, loose_shard())->leaderless->core;
}

/* Only nodes 1 and 2 exchange messages about leaderless shards. */
static enum world_verdict keep_others_apart(struct world *unused,
                                            const struct world_message *message)
{
    (void)unused;
    const bool has_other = message->from > 2 || message->to > 2;
    return has_other && world_message_type(message) == PEER_LEADERLESS ? WORLD_DROP : WORLD_PASS;
}

/* Node 2 leaves and comes back without a state. Node 1 has missed the write that it once took. */
TEST(a_replica_without_a_state_does_not_deny_the_writes_of_its_predecessor)
{
    loose_open(4, 2, 1);
    if (!comes_to_be_on(1, 2)) {
        move_to((node_id[]){1, 2}, 2);
    }
    loose_settle();
    world_crash(&world, 1, 0);
    root_run_for(&world, 2000);
    loose_set(2, LEVEL_ONE, "k", "value");
    const struct dot write = {leaderless_own(core_at(2))->logged, 2};
    move_to((node_id[]){3, 4}, 2);
    REQUIRE(comes_to_be_on(3, 4));
    root_run_for(&world, 500);
    world.judge = keep_others_apart;
    move_to((node_id[]){3, 2}, 2);
    root_run_for(&world, 200);
    REQUIRE(leaderless_own(core_at(2))->logged == 0);
    root_start(&world, 1);
    root_run_for(&world, 1000);
    EXPECT(!vector_covers(&core_at(1)->applied, write));
    world.judge = NULL;
    move_to((node_id[]){1, 4}, 2);
    loose_settle();
    EXPECT(loose_holds(1, LEVEL_ONE, "k", "value"));
    loose_close();
}

TEST(a_dead_node_in_the_target_does_not_block_reads_with_a_token)
{
    struct token token = {0};
    loose_open(3, 2, 1);
    const struct cluster_members replicas = shard_now()->replicas;
    const node_id dead = outsider();
    answer.request.token = &token;
    loose_set(replicas.nodes[0], LEVEL_QUORUM, "k", "value");
    root_run_for(&world, 3000);
    EXPECT(loose_holds(replicas.nodes[0], LEVEL_QUORUM, "k", "value") && token.floor > 0);
    world_crash(&world, dead, 0);
    root_run_for(&world, 2000);
    move_to((node_id[]){replicas.nodes[0], replicas.nodes[1], dead}, 3);
    root_run_for(&world, 200);
    REQUIRE(cluster_members_have(&shard_now()->target, dead));
    EXPECT(loose_holds(replicas.nodes[0], LEVEL_QUORUM, "k", "value"));
    EXPECT(loose_holds(replicas.nodes[1], LEVEL_CAUSAL, "k", "value"));
    loose_close();
}

TEST(a_node_that_refuses_connections_is_replaced_only_where_that_is_set)
{
    loose_open(3, 2, 1);
    const node_id dead = shard_now()->replicas.nodes[0];
    const node_id stays = shard_now()->replicas.nodes[1];
    const node_id comes = outsider();
    loose_set(dead, LEVEL_QUORUM, "k", "value");
    world_crash(&world, dead, 0);
    tell_refused(dead, false);
    root_run_for(&world, 3000);
    EXPECT(cluster_members_have(&shard_now()->target, dead));
    tell_refused(dead, true);
    EXPECT(comes_to_be_on(stays, comes));
    EXPECT(loose_holds(comes, LEVEL_ALL, "k", "value"));
    loose_close();
}

TEST(a_move_is_planned_anew_when_the_replica_that_was_to_stay_is_given_up)
{
    loose_open(3, 2, 1);
    const node_id dead = shard_now()->replicas.nodes[0];
    const node_id leaves = shard_now()->replicas.nodes[1];
    const node_id comes = outsider();
    loose_set(dead, LEVEL_QUORUM, "k", "value");
    world_crash(&world, dead, 0);
    root_run_for(&world, 2000);
    move_to((node_id[]){dead, comes}, 2);
    root_run_for(&world, 1000);
    EXPECT(cluster_members_have(&shard_now()->replicas, leaves));
    tell_refused(dead, true);
    EXPECT(comes_to_be_on(leaves, comes));
    EXPECT(loose_holds(comes, LEVEL_ALL, "k", "value"));
    loose_close();
}

TEST(a_move_is_planned_anew_when_the_replica_that_was_to_stay_is_removed)
{
    loose_open(3, 2, 1);
    const node_id dead = shard_now()->replicas.nodes[0];
    const node_id leaves = shard_now()->replicas.nodes[1];
    const node_id comes = outsider();
    loose_set(dead, LEVEL_QUORUM, "k", "value");
    world_crash(&world, dead, 0);
    root_run_for(&world, 2000);
    move_to((node_id[]){dead, comes}, 2);
    root_run_for(&world, 1000);
    const struct cluster_node *node = cluster_map_node(root_map(&world), dead);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_STATE, .made_for = node->changed, .node = *node};
    command.node.state = CLUSTER_NODE_REMOVING;
    REQUIRE(root_change(&world, root_leader(&world), &command) == Q_OK);
    root_run_for(&world, DEAD_AFTER_MS);
    EXPECT(comes_to_be_on(leaves, comes));
    EXPECT(loose_holds(comes, LEVEL_ALL, "k", "value"));
    loose_close();
}

/* Leaderless messages between `ends` and `others` are dropped; a bit for each node. */
static struct {
    uint32_t ends;
    uint32_t others;
} gap;

static enum world_verdict drop_across_gap(struct world *of, const struct world_message *sent)
{
    (void)of;
    const uint32_t pair = UINT32_C(1) << sent->from | UINT32_C(1) << sent->to;
    const bool is_across = (pair & gap.ends) != 0 && (pair & gap.others) != 0;
    return is_across && world_message_type(sent) == PEER_LEADERLESS ? WORLD_DROP : WORLD_PASS;
}

TEST(what_a_new_replica_answered_before_it_had_the_state_does_not_count_after_the_move)
{
    loose_open(4, 3, 1);
    const struct cluster_members old = shard_now()->replicas;
    const node_id behind = old.nodes[2];
    const node_id comes = outsider();
    loose_set(behind, LEVEL_ALL, "k", "old");
    gap.ends = UINT32_C(1) << behind | UINT32_C(1) << comes;
    gap.others = UINT32_C(1) << old.nodes[0] | UINT32_C(1) << old.nodes[1];
    world.judge = drop_across_gap;
    loose_set(old.nodes[0], LEVEL_QUORUM, "k", "new");
    move_to((node_id[]){old.nodes[0], comes, behind}, 3);
    root_run_for(&world, 50);
    const struct bytes key = bytes_of_text("k");
    const struct request read = {
        .op = OP_GET, .level = LEVEL_QUORUM, .keyspace = loose, .args = &key, .arg_count = 1};
    answer_ask(&world, behind, &answer, read, 4000);
    root_run_for(&world, 200);
    gap.ends = UINT32_C(1) << behind;
    /* The new replica must not pass on what it gets. */
    links_peer(loose_node(behind)->links, comes)->leaderless->resumes_at_ms = UINT64_MAX;
    answer_wait(&world, &answer);
    EXPECT(answer.item.kind == REPLY_BULK && bytes_equal(answer.item.bytes, bytes_of_text("new")));
    loose_close();
}

#define MEMBER "the member under test"

static node_id joiner;
static node_id lagger;

/* Only the joiner can tell the lagger of MEMBER. */
static enum world_verdict withhold_member(struct world *of, const struct world_message *sent)
{
    const bool names_member = memmem(sent->body, sent->size, MEMBER, sizeof MEMBER - 1) != NULL;
    return names_member && sent->to == lagger && sent->from != joiner ? WORLD_DROP
                                                                      : drop_across_gap(of, sent);
}

/* The set "k" has one member. The joiner fetches no state, and quorums need it, because the lagger
 * is cut off from the replica that is returned. */
static node_id open_with_empty_joiner(void)
{
    loose_open(4, 3, 1);
    const struct cluster_members old = shard_now()->replicas;
    lagger = old.nodes[1];
    joiner = outsider();
    REQUIRE(loose_run(old.nodes[0], OP_SADD, LEVEL_ALL, "k", "first")->integer == 1);
    gap.ends = UINT32_C(1) << joiner;
    gap.others = ~gap.ends;
    world.judge = withhold_member;
    move_to((node_id[]){old.nodes[0], lagger, joiner}, 3);
    root_run_for(&world, 50);
    struct leaderless_replica *replica =
        groups_leaderless(loose_node(joiner)->groups, loose_shard());
    REQUIRE(replica != NULL && !leaderless_has_state(replica));
    transfer_stop(replica);
    replica->transfer_at_ms = UINT64_MAX;
    gap.ends = UINT32_C(1) << lagger;
    gap.others = UINT32_C(1) << old.nodes[0];
    return old.nodes[0];
}

TEST(a_joining_replica_does_not_answer_with_a_part_of_a_set)
{
    const node_id writer = open_with_empty_joiner();
    REQUIRE(loose_run(writer, OP_SADD, LEVEL_QUORUM, "k", MEMBER)->integer == 1);
    const struct reply_item *count = loose_run(lagger, OP_SCARD, LEVEL_QUORUM, "k", NULL);
    EXPECT(count->kind == REPLY_INTEGER && count->integer == 2);
    loose_close();
}

TEST(a_joining_replica_confirms_a_write_with_a_value_that_has_later_ones)
{
    static struct answer earlier;
    const node_id writer = open_with_empty_joiner();
    const struct bytes args[] = {bytes_of_text("k"), bytes_of_text(MEMBER)};
    const struct request add = {
        .op = OP_SADD, .level = LEVEL_QUORUM, .keyspace = loose, .args = args, .arg_count = 2};
    const struct bytes later_args[] = {args[0], bytes_of_text("later")};
    struct request later = add;
    later.args = later_args;
    answer_ask(&world, writer, &earlier, add, 1000);
    answer_ask(&world, writer, &answer, later, 1000);
    answer_wait(&world, &earlier);
    answer_wait(&world, &answer);
    EXPECT(earlier.item.kind == REPLY_INTEGER && answer.item.kind == REPLY_INTEGER);
    loose_close();
}

static void replace_stopped(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->replaces_stopped = true;
}

static const struct vector *vector_at(node_id at)
{
    return &groups_leaderless(loose_node(at)->groups, loose_shard())->core.applied;
}

TEST(a_restarted_replica_regains_the_beats_that_it_forgot_at_once)
{
    loose_open_tweaked(3, 2, replace_stopped); /* No third replica can relay the beats. */
    const node_id writer = shard_now()->replicas.nodes[0];
    const node_id restarts = shard_now()->replicas.nodes[1];
    loose_set(writer, LEVEL_ALL, "k", "value");
    root_run_for(&world, 200);
    const struct vector before = *vector_at(restarts);
    world_crash(&world, restarts, 0);
    root_run_for(&world, 100);
    root_start(&world, restarts);
    REQUIRE(vector_time(vector_at(restarts), writer) < vector_time(&before, writer));
    for (int i = 0; i < PATIENCE_MS && !leaderless_clock_is_set(loose_node(restarts)->leaderless);
         i++) {
        root_step(&world);
    }
    root_run_for(&world, LEADERLESS_RESET_MS / 2);
    EXPECT(vector_time(vector_at(restarts), writer) >= vector_time(&before, writer));
    loose_close();
}

struct leavers {
    node_id writer;
    node_id stale;
    node_id stays;
};

/* Two replicas leave. The writer hands "k" over and drops its replica. The other one is cut off
 * from all leaderless messages, so it lacks "k" and keeps its replica. */
static struct leavers open_with_leavers(void)
{
    loose_open(4, 3, 1);
    const node_id *old = shard_now()->replicas.nodes;
    const struct leavers nodes = {.writer = old[0], .stale = old[1], .stays = old[2]};
    const node_id comes = outsider();
    loose_set(nodes.stays, LEVEL_ALL, "other", "value");
    gap.ends = UINT32_C(1) << nodes.stale;
    gap.others = ~gap.ends;
    world.judge = drop_across_gap;
    loose_set(nodes.writer, LEVEL_QUORUM, "k", "value");
    move_to((node_id[]){nodes.stays, comes}, 2);
    REQUIRE(comes_to_be_on(nodes.stays, comes));
    root_run_for(&world, 1000);
    return nodes;
}

TEST(a_replica_that_returns_does_not_hide_its_earlier_writes_from_a_stale_one)
{
    const struct leavers nodes = open_with_leavers();
    move_to((node_id[]){nodes.stays, nodes.writer}, 2);
    REQUIRE(comes_to_be_on(nodes.stays, nodes.writer));
    move_to((node_id[]){nodes.stays, nodes.writer, nodes.stale}, 3);
    root_run_for(&world, 100);
    gap.others &= ~(UINT32_C(1) << nodes.writer);
    root_run_for(&world, 2000);
    world.judge = NULL;
    root_run_for(&world, PATIENCE_MS);
    REQUIRE(cluster_members_have(&shard_now()->replicas, nodes.stale));
    EXPECT(loose_holds(nodes.stale, LEVEL_ONE, "k", "value"));
    loose_close();
}

TEST(a_replica_that_returns_is_not_filled_by_a_stale_one)
{
    const struct leavers nodes = open_with_leavers();
    gap.ends |= UINT32_C(1) << nodes.writer;
    gap.others = ~gap.ends;
    loose_cut_off(nodes.stale, true);
    move_to((node_id[]){nodes.stays, nodes.writer}, 2);
    root_run_for(&world, 200);
    loose_cut_off(nodes.stale, false);
    root_run_for(&world, 1000);
    struct leaderless_replica *replica =
        groups_leaderless(loose_node(nodes.writer)->groups, loose_shard());
    REQUIRE(replica != NULL && !leaderless_has_state(replica));
    /* The offer arrives between two attempts to fetch from a current replica. */
    transfer_stop(replica);
    const struct leaderless_message offer = {.kind = LEADERLESS_MSG_GONE,
                                             .map_version = root_map(&world)->version};
    REQUIRE(leaderless_send(loose_node(nodes.stale)->leaderless, nodes.writer, loose_shard(),
                            &offer, 0) != NULL);
    root_run_for(&world, 100);
    world.judge = NULL;
    REQUIRE(comes_to_be_on(nodes.stays, nodes.writer));
    EXPECT(loose_holds(nodes.writer, LEVEL_ONE, "k", "value"));
    loose_close();
}

/* A read repair brings node `at` a write to "k" that the stream of `origin` has not delivered. */
static void repair_write_of(node_id origin, node_id at)
{
    const struct leaderless_record record = {
        .version.dot = {vector_time(vector_at(at), origin) + hlc_from_ms(100), origin},
        .key = bytes_of_text("k"),
        .value = bytes_of_text("stranded"),
    };
    uint8_t bytes[LEADERLESS_RECORD_HEAD_MAX + 16];
    struct writer w = writer_of(bytes, sizeof bytes);
    leaderless_record_encode(&record, &w);
    struct leaderless_replica *replica = groups_leaderless(loose_node(at)->groups, loose_shard());
    REQUIRE(!w.failed &&
            leaderless_replica_repair(replica, bytes_of(bytes, writer_size(&w)), NULL));
}

/* With its origin, the replica that holds the write was a majority. */
TEST(a_move_waits_until_the_new_replica_has_a_write_that_a_quorum_read_has_spread)
{
    for (node_id holder = 3; holder <= 5; holder += 2) {
        loose_open(5, 3, 1);
        move_to((node_id[]){3, 4, 5}, 3);
        root_run_for(&world, 3000);
        loose_set(4, LEVEL_ALL, "k", "old");
        world_crash(&world, 4, 0);
        root_run_for(&world, 2000);
        repair_write_of(4, holder);
        move_to((node_id[]){3, 2, 5}, 3);
        for (int i = 0; i < 20000 && !cluster_members_have(&shard_now()->replicas, 2); i++) {
            root_step(&world);
        }
        REQUIRE(cluster_members_have(&shard_now()->replicas, 2));
        root_run_for(&world, 50);
        loose_cut_off(holder, true);
        EXPECT(loose_holds(2, LEVEL_QUORUM, "k", "stranded"));
        loose_close();
    }
}

TEST(a_resync_waits_for_a_lost_origins_write_that_is_not_yet_on_its_peers_disk)
{
    loose_open(5, 3, 1);
    move_to((node_id[]){3, 4, 5}, 3);
    root_run_for(&world, 3000);
    loose_set(4, LEVEL_ALL, "k", "old");
    world_crash(&world, 4, 0);
    root_run_for(&world, 2000);
    move_to((node_id[]){3, 2, 5}, 3);
    root_run_for(&world, DEAD_AFTER_MS + 2000);
    REQUIRE(cluster_members_have(&shard_now()->abandoned, 4));
    const node_id slow = root_leader(&world) == 5 ? 3 : 5;
    REQUIRE(cluster_members_have(&shard_now()->replicas, slow));
    world.places[slow].disk_holds = true;
    repair_write_of(4, slow);
    const struct cluster_node *node = cluster_map_node(root_map(&world), 4);
    struct cluster_command command = {
        .kind = CLUSTER_COMMAND_STATE, .made_for = node->changed, .node = *node};
    command.node.state = CLUSTER_NODE_REMOVING;
    REQUIRE(root_change(&world, root_leader(&world), &command) == Q_OK);
    root_run_for(&world, 4000);
    REQUIRE(!cluster_members_have(&shard_now()->abandoned, 4));
    world.places[slow].disk_holds = false;
    root_run_for(&world, 3000);
    for (size_t i = 0; i < shard_now()->replicas.count; i++) {
        EXPECT(loose_holds(shard_now()->replicas.nodes[i], LEVEL_ONE, "k", "stranded"));
    }
    loose_close();
}
