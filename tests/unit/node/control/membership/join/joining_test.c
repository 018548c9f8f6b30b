/* Nodes that join, are refused, move, lose their disk, and leave. */
#include "base/err.h"
#include "harness/node_inside.h"
#include "harness/node_world.h"

#include <stdio.h>

static struct node *node_of(struct world *world, node_id place)
{
    return world->places[place].node;
}

/* Place 4 joins through 1 and 2; the others have the list. */
static void join_by_contacts(const struct world_place *place, struct node_options *options)
{
    if (place->id > place->world->listed) {
        options->address_count = 0;
        options->contact_count = 2;
        (void)snprintf(options->contacts[0], sizeof options->contacts[0], "127.0.0.1:7001");
        (void)snprintf(options->contacts[1], sizeof options->contacts[1], "127.0.0.1:7002");
    }
}

/* A cluster of the first three places, and one more that is not started. */
static void open_three_of_four(struct world *world)
{
    world_prepare(world, 4);
    world->listed = 3;
    world->dials = true;
    world->tweak = join_by_contacts;
    for (node_id id = 1; id <= 3; id++) {
        world_start(world, id);
    }
    (void)world_settle(world);
}

static const struct cluster_node *entry_of(struct world *world, node_id asked, node_id id)
{
    return cluster_map_node(node_of(world, asked)->ctx->view.map, id);
}

static bool is_normal_everywhere(struct world *world, node_id id)
{
    for (node_id place = 1; place <= world->count; place++) {
        const struct cluster_node *entry =
            node_of(world, place) != NULL ? entry_of(world, place, id) : NULL;
        if (node_of(world, place) != NULL &&
            (entry == NULL || entry->state != CLUSTER_NODE_NORMAL)) {
            return false;
        }
    }
    return true;
}

static bool run_until_normal(struct world *world, node_id id)
{
    for (int i = 0; i < 15000 && !is_normal_everywhere(world, id); i++) {
        world_step(world);
    }
    return is_normal_everywhere(world, id);
}

static const char *waiting_text(const struct node *node)
{
    static struct node_status status;
    node_status(node, &status);
    return status.waiting_for;
}

static void done(struct map_change *change)
{
    bool *is_done = change->owner;
    *is_done = true;
}

/* Runs until the change of the map has been answered; returns its result. */
static int change_map(struct world *world, node_id at, const struct cluster_command *command)
{
    bool is_done = false;
    struct map_change change = {.done = done, .owner = &is_done};
    router_change_map(node_of(world, at)->router, &change, command, 0);
    for (int i = 0; i < 10000 && !is_done; i++) {
        world_step(world);
    }
    REQUIRE(is_done);
    return change.result;
}

static void let_leave(struct world *world, node_id at, node_id id)
{
    const struct cluster_command command = {
        .kind = CLUSTER_COMMAND_STATE,
        .made_for = entry_of(world, at, id)->changed,
        .node = {.id = id, .state = CLUSTER_NODE_LEFT},
    };
    REQUIRE(change_map(world, at, &command) == Q_OK);
}

TEST(a_node_that_asks_a_member_becomes_one_and_needs_no_flag_after_a_restart)
{
    struct world world;
    open_three_of_four(&world);
    world_start(&world, 4);
    EXPECT(node_self(node_of(&world, 4)->ctx) == NODE_NONE);
    EXPECT(strcmp(waiting_text(node_of(&world, 4)),
                  "waiting to be let into the cluster of 127.0.0.1:7001, 127.0.0.1:7002: its "
                  "members must be able to reach this node at 127.0.0.1:7004") == 0);
    REQUIRE(run_until_normal(&world, 4));
    struct node *node = node_of(&world, 4);
    EXPECT(node_self(node->ctx) == 4);
    EXPECT(node_cluster_id(node->ctx) == node_cluster_id(node_of(&world, 1)->ctx));
    EXPECT(node_link_count(node->links) == 3 && node_link_count(node_of(&world, 1)->links) == 3);
    EXPECT(strcmp(node_address(node_of(&world, 2)->links, 4), "127.0.0.1:7004") == 0);
    EXPECT(waiting_text(node)[0] == '\0');

    world_crash(&world, 4, 0);
    world.tweak = NULL; /* The list of the others, and it is not in it. */
    world_start(&world, 4);
    EXPECT(node_self(node_of(&world, 4)->ctx) == 4);
    EXPECT(node_cluster_id(node_of(&world, 4)->ctx) == node_cluster_id(node_of(&world, 1)->ctx));
    struct answer answer = {0};
    world_run_for(&world, 2000);
    answer_set(&world, 4, &answer, "key", "value"); /* Served by the others. */
    answer_wait(&world, &answer);
    EXPECT(answer.item.kind != REPLY_ERROR);
    answer_deinit(&answer);
    world_close(&world);
}

TEST(a_contact_that_is_down_is_no_obstacle)
{
    struct world world;
    open_three_of_four(&world);
    world_crash(&world, 1, 0);
    (void)world_settle(&world);
    world_start(&world, 4);
    EXPECT(run_until_normal(&world, 4));
    world_close(&world);
}

static enum world_verdict lose_half(struct world *world, const struct world_message *message)
{
    const enum peer_message_type type = world_message_type(message);
    if (type != PEER_JOIN && type != PEER_INVITE) {
        return WORLD_PASS;
    }
    return prng_chance(&world->prng, 1, 2) ? WORLD_DROP : WORLD_TWICE;
}

TEST(a_node_is_let_in_once_however_often_it_asks)
{
    struct world world;
    open_three_of_four(&world);
    world.judge = lose_half;
    world_start(&world, 4);
    REQUIRE(run_until_normal(&world, 4));
    world_run_for(&world, 3000);
    EXPECT(node_of(&world, 1)->ctx->view.map->node_count == 4);
    EXPECT(node_of(&world, 1)->ctx->view.map->next_node == 5);
    world_close(&world);
}

static enum world_verdict keep_uninvited(struct world *world, const struct world_message *message)
{
    (void)world;
    return world_message_type(message) == PEER_INVITE ? WORLD_DROP : WORLD_PASS;
}

TEST(one_that_stops_before_it_is_invited_goes_on_where_it_was)
{
    struct world world;
    open_three_of_four(&world);
    world.judge = keep_uninvited;
    world_start(&world, 4);
    world_run_for(&world, 3000);
    REQUIRE(entry_of(&world, 1, 4) != NULL);
    EXPECT(entry_of(&world, 1, 4)->state == CLUSTER_NODE_JOINING);
    EXPECT(node_self(node_of(&world, 4)->ctx) == NODE_NONE);
    world_crash(&world, 4, 0);
    world.judge = NULL;
    world_start(&world, 4);
    EXPECT(run_until_normal(&world, 4));
    EXPECT(node_self(node_of(&world, 4)->ctx) == 4);
    world_close(&world);
}

TEST(who_is_refused_is_told_why)
{
    struct world world;
    open_three_of_four(&world);
    world.judge = keep_uninvited;
    world_start(&world, 4);
    world_run_for(&world, 3000);
    world_crash(&world, 4, 0);
    let_leave(&world, 1, 4); /* Somebody changed his mind. */
    world.judge = NULL;
    world_start(&world, 4);
    world_run_for(&world, 3000);
    EXPECT(strstr(waiting_text(node_of(&world, 4)),
                  "not let into the cluster yet: this data directory was node 4 of this cluster, "
                  "which has left for good: start with an empty data directory") != NULL);
    EXPECT(node_of(&world, 1)->ctx->view.map->node_count == 3);
    /* The cause goes, and so does the text. */
    world_crash(&world, 4, 0);
    world_wipe(&world, 4);
    world_start(&world, 4);
    EXPECT(run_until_normal(&world, 5));
    EXPECT(waiting_text(node_of(&world, 4))[0] == '\0');
    world_close(&world);
}

static void join_at_the_address_of_one(const struct world_place *place,
                                       struct node_options *options)
{
    join_by_contacts(place, options);
    if (place->id == 4) {
        (void)snprintf(options->self, sizeof options->self, "127.0.0.1:7003");
    }
}

TEST(nobody_is_let_in_at_the_address_of_a_member)
{
    struct world world;
    open_three_of_four(&world);
    world.tweak = join_at_the_address_of_one;
    world_start(&world, 4);
    world_run_for(&world, 5000);
    EXPECT(node_of(&world, 1)->ctx->view.map->node_count == 3);
    EXPECT(node_self(node_of(&world, 4)->ctx) == NODE_NONE);
    /* The member at that address is not disturbed by the answers. */
    EXPECT(waiting_text(node_of(&world, 3))[0] == '\0');
    world_close(&world);
}

static void join_through_itself(const struct world_place *place, struct node_options *options)
{
    join_by_contacts(place, options);
    (void)snprintf(options->contacts[1], sizeof options->contacts[1], "127.0.0.1:7004");
}

TEST(nobody_joins_through_itself_or_through_what_is_no_address)
{
    struct world world;
    char error[512];
    world_prepare(&world, 4);
    world.listed = 3;
    world.tweak = join_through_itself;
    EXPECT(world_try_start(&world, 4, error, sizeof error) == Q_EINVAL);
    EXPECT(strstr(error, "cannot join through itself (127.0.0.1:7004)") != NULL);
    world_close(&world);
}

TEST(one_that_left_is_told_so_stops_and_does_not_start_again)
{
    struct world world;
    open_three_of_four(&world);
    world_start(&world, 4);
    REQUIRE(run_until_normal(&world, 4));
    struct node *gone = node_of(&world, 4);
    world.places[4].may_fail = true;
    let_leave(&world, 1, 4);
    const char *error = NULL;
    for (int i = 0; i < 10000 && node_health(gone->ctx, &error) == Q_OK; i++) {
        world_step(&world);
    }
    EXPECT(node_health(gone->ctx, &error) == Q_EGONE);
    EXPECT(strstr(error, "this node has left the cluster") != NULL);
    EXPECT(strstr(error, "its data directory may be deleted") != NULL);
    world_crash(&world, 4, 0);
    char text[512];
    EXPECT(world_try_start(&world, 4, text, sizeof text) == Q_EGONE);
    EXPECT(strstr(text, "this node has left the cluster") != NULL);
    world_run_for(&world, NONMEMBER_STAYS_MS + 1000);
    EXPECT(node_link_count(node_of(&world, 1)->links) == 2); /* Not even that for the farewell. */
    world_close(&world);
}

TEST(one_that_was_away_when_it_left_is_told_when_it_comes_back)
{
    struct world world;
    open_three_of_four(&world);
    world_start(&world, 4);
    REQUIRE(run_until_normal(&world, 4));
    world_crash(&world, 4, 0);
    let_leave(&world, 2, 4);
    world_run_for(&world, 70000);
    world.places[4].may_fail = true;
    world_start(&world, 4);
    const char *error = NULL;
    for (int i = 0; i < 10000 && node_health(node_of(&world, 4)->ctx, &error) == Q_OK; i++) {
        world_step(&world);
    }
    EXPECT(node_health(node_of(&world, 4)->ctx, &error) == Q_EGONE);
    world_close(&world);
}

TEST(a_member_that_was_away_learns_of_a_newcomer_from_the_newcomer_alone)
{
    struct world world;
    open_three_of_four(&world);
    world_crash(&world, 3, 0);
    world_start(&world, 4);
    REQUIRE(run_until_normal(&world, 4));
    world_crash(&world, 1, 0);
    world_crash(&world, 2, 0);
    world_start(&world, 3);
    EXPECT(run_until_normal(&world, 4));
    world_close(&world);
}

/* As a node does whose quiet group the other has, too. */
static void say_alive(struct world *world, node_id from, node_id to)
{
    const char *error = NULL;
    if (node_health(node_of(world, from)->ctx, &error) == Q_OK) {
        liveness_send(node_of(world, from)->groups, to);
    }
}

TEST(two_that_were_away_when_they_left_do_not_keep_each_other_company)
{
    struct world world;
    world_prepare(&world, 5);
    world.listed = 3;
    world.dials = true;
    world.tweak = join_by_contacts;
    for (node_id id = 1; id <= 5; id++) {
        world_start(&world, id);
    }
    REQUIRE(run_until_normal(&world, 4));
    REQUIRE(run_until_normal(&world, 5));
    world_crash(&world, 4, 0);
    world_crash(&world, 5, 0);
    let_leave(&world, 2, 4);
    let_leave(&world, 2, 5);
    for (node_id id = 4; id <= 5; id++) {
        world.places[id].may_fail = true;
        world_start(&world, id);
    }
    for (int i = 0; i < 20; i++) {
        say_alive(&world, 4, 5);
        say_alive(&world, 5, 4);
        world_run_for(&world, 1000);
    }
    const char *error = NULL;
    EXPECT(node_health(node_of(&world, 4)->ctx, &error) == Q_EGONE);
    EXPECT(node_health(node_of(&world, 5)->ctx, &error) == Q_EGONE);
    world_close(&world);
}

TEST(a_node_with_its_disk_at_another_address_is_the_same_node)
{
    struct world world;
    open_three_of_four(&world);
    world_start(&world, 4);
    REQUIRE(run_until_normal(&world, 4));
    const node_id moved[] = {3, 4}; /* A founder and one that joined. */
    for (size_t i = 0; i < 2; i++) {
        const node_id id = moved[i];
        char address[32];
        world_crash(&world, id, 0);
        world.places[id].port = (uint16_t)(7100 + id);
        (void)snprintf(address, sizeof address, "127.0.0.1:%u", 7100 + id);
        world_start(&world, id);
        world_run_for(&world, 3000);
        EXPECT(node_self(node_of(&world, id)->ctx) == id);
        for (node_id at = 1; at <= 4; at++) {
            EXPECT(strcmp(node_address(node_of(&world, at)->links, id), address) == 0);
        }
        EXPECT(node_of(&world, 1)->ctx->view.map->node_count == 4);
        /* The next start is as any. */
        world_crash(&world, id, 0);
        world_start(&world, id);
        world_run_for(&world, 3000);
        EXPECT(strcmp(node_of(&world, id)->ctx->identity.address.text, address) == 0);
    }
    (void)world_settle(&world);
    world_close(&world);
}

static void at_the_address_of_two(const struct world_place *place, struct node_options *options)
{
    if (place->id == 4) {
        (void)snprintf(options->self, sizeof options->self, "127.0.0.1:7002");
    }
}

TEST(a_disk_is_not_taken_to_the_address_of_another_member)
{
    struct world world;
    open_three_of_four(&world);
    world_start(&world, 4);
    REQUIRE(run_until_normal(&world, 4));
    world_crash(&world, 4, 0);
    world.tweak = at_the_address_of_two;
    char error[512];
    EXPECT(world_try_start(&world, 4, error, sizeof error) == Q_EINVAL);
    EXPECT(strstr(error, "the data directory is that of node 4 of cluster") != NULL);
    EXPECT(strstr(error, "127.0.0.1:7002 is node 2") != NULL);
    world_close(&world);
}

static void may_rejoin(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->rejoin = true;
}

TEST(a_listed_node_with_an_empty_disk_comes_back_as_another_one_when_the_old_one_is_silent)
{
    struct world world;
    open_three_of_four(&world);
    world.tweak = may_rejoin;
    world_crash(&world, 3, 0);
    world_wipe(&world, 3);
    world_start(&world, 3);
    /* At first it might be a second node at the address of one that runs. */
    world_run_for(&world, 2000);
    EXPECT(strstr(waiting_text(node_of(&world, 3)),
                  "127.0.0.1:7003 is the address of node 3, which was heard of less than 5 s "
                  "ago") != NULL);
    EXPECT(node_of(&world, 1)->ctx->view.map->node_count == 3);
    for (int i = 0; i < 15000 && node_self(node_of(&world, 3)->ctx) != 4; i++) {
        world_step(&world);
    }
    EXPECT(node_self(node_of(&world, 3)->ctx) == 4);
    const struct cluster_map *map = node_of(&world, 1)->ctx->view.map;
    EXPECT(cluster_map_node(map, 4) != NULL);
    EXPECT(cluster_map_node(map, 3) == NULL ||
           (cluster_map_node(map, 3)->state == CLUSTER_NODE_REMOVING &&
            cluster_map_node(map, 4)->replaces == 3));
    world_close(&world);
}

/* What a node without a disk says to node 1 when it is at the address of node 3. */
static void claim_the_place_of_three(struct world *world)
{
    struct join_request wish = {.lost_disk = true};
    wish.node.nonce = 4711;
    REQUIRE(cluster_address_set(&wish.node.peer, bytes_of_text("127.0.0.1:7003")) == Q_OK);
    uint8_t body[PEER_HEADER_SIZE + JOIN_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    const struct peer_header header = {.type = PEER_JOIN, .cluster_version = CLUSTER_VERSION_MAX};
    peer_header_write(&w, &header);
    join_request_write(&w, &wish);
    REQUIRE(!w.failed);
    node_receive(node_of(world, 1), NODE_NONE, 0, bytes_of(body, writer_size(&w)));
}

TEST(a_place_is_vacant_when_nobody_answers_there_not_when_nothing_was_heard_of_it)
{
    struct world world;
    open_three_of_four(&world);
    world_run_for(&world, HOSTING_ALIVE_MS);
    for (int is_down = 0; is_down < 2; is_down++) {
        if (is_down == 1) {
            world_crash(&world, 3, 0);
            world_run_for(&world, 3000);
        }
        for (int i = 0; i < 6; i++) {
            struct peer *third = links_peer(node_of(&world, 1)->links, 3);
            /* As in a cluster where they have nothing to say to each other. */
            if (third->heard_at_ms + 200 < world.now_ms || i == 0) {
                third->heard_at_ms = 0;
            }
            node_of(&world, 1)->ctx->started_at_ms = 0;
            claim_the_place_of_three(&world);
            world_run_for(&world, 500);
        }
        EXPECT(node_of(&world, 1)->ctx->view.map->node_count == (is_down == 1 ? 4 : 3));
    }
    world_close(&world);
}

TEST(a_listed_node_with_an_empty_disk_waits_for_its_old_one_where_it_is_told_to)
{
    struct world world;
    open_three_of_four(&world);
    world_crash(&world, 3, 0);
    world_wipe(&world, 3);
    world_start(&world, 3);
    world_run_for(&world, 12000);
    EXPECT(node_of(&world, 1)->ctx->view.map->node_count == 3);
    EXPECT(strstr(waiting_text(node_of(&world, 3)), "disk was lost or replaced") != NULL);
    world_close(&world);
}
