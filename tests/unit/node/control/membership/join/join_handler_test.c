/* Members invite: who waits becomes a member or takes a place, and who does not answer is named. */
#include "base/err.h"
#include "harness/node_inside.h"
#include "harness/node_world.h"

#include <stdio.h>

static struct node *node_of(struct world *world, node_id place)
{
    return world->places[place].node;
}

static void wait_to_be_invited(const struct world_place *place, struct node_options *options)
{
    if (place->id > place->world->listed) {
        options->address_count = 0;
        options->await_invite = true;
    }
}

/* A cluster of the first three places, and place 4, which waits. */
static void open_with_one_waiting(struct world *world)
{
    world_prepare(world, 4);
    world->listed = 3;
    world->dials = true;
    world->tweak = wait_to_be_invited;
    for (node_id id = 1; id <= 3; id++) {
        world_start(world, id);
    }
    (void)world_settle(world);
    world_start(world, 4);
}

static void count_done(struct node_invitation *invitation)
{
    int *count = invitation->owner;
    (*count)++;
}

static void run_until_done(struct world *world, const int *count)
{
    for (int i = 0; i < 2 * NODE_INVITE_MS && *count == 0; i++) {
        world_step(world);
    }
    REQUIRE(*count == 1);
}

static bool knows(struct world *world, node_id place, node_id id, enum cluster_node_state state)
{
    const struct cluster_node *entry = cluster_map_node(node_of(world, place)->ctx->view.map, id);
    return entry != NULL && entry->state == state;
}

TEST(a_node_that_waits_is_invited_and_becomes_a_member)
{
    struct world world;
    open_with_one_waiting(&world);
    world_run_for(&world, 1000);
    struct node_status status;
    node_status(node_of(&world, 4), &status);
    EXPECT(strcmp(status.waiting_for, "waiting to be invited: tell the cluster with quorate member "
                                      "add 127.0.0.1:7004") == 0);
    int count = 0;
    struct node_invitation invitation = {.done = count_done, .owner = &count};
    node_invite(node_of(&world, 2)->control, &invitation, "127.0.0.1:7004");
    run_until_done(&world, &count);
    EXPECT(invitation.result == Q_OK && invitation.id == 4 && invitation.text[0] == '\0');
    for (int i = 0; i < 10000 && !knows(&world, 1, 4, CLUSTER_NODE_NORMAL); i++) {
        world_step(&world);
    }
    EXPECT(knows(&world, 1, 4, CLUSTER_NODE_NORMAL) && node_self(node_of(&world, 4)->ctx) == 4);
    /* Once more: it is a member. */
    struct node_invitation again = {.done = count_done, .owner = &count};
    node_invite(node_of(&world, 1)->control, &again, "127.0.0.1:7004");
    world_run_for(&world, 10);
    EXPECT(count == 2 && again.result == Q_OK && again.id == 4);
    node_invite_cancel(&again); /* It is over: nothing happens. */
    world_close(&world);
}

TEST(a_node_whose_only_contact_dies_halfway_is_invited_by_the_others)
{
    struct world world;
    world_prepare(&world, 4);
    world.options.joins_formed = true;
    world.listed = 3;
    world.dials = true;
    world.tweak = wait_to_be_invited;
    for (node_id id = 1; id <= 4; id++) {
        world_start(&world, id);
    }
    (void)world_settle(&world);
    int count = 0;
    struct node_invitation invitation = {.done = count_done, .owner = &count};
    node_invite(node_of(&world, 2)->control, &invitation, "127.0.0.1:7004");
    for (int i = 0; i < 10000 && !knows(&world, 1, 4, CLUSTER_NODE_JOINING); i++) {
        world_step(&world);
    }
    world_crash(&world, 2, 0);
    REQUIRE(knows(&world, 1, 4, CLUSTER_NODE_JOINING) && !node_of(&world, 4)->ctx->booted);
    world_run_for(&world, 5000);
    EXPECT(knows(&world, 1, 4, CLUSTER_NODE_NORMAL));
    world_close(&world);
}

TEST(a_node_that_restarts_before_it_has_the_map_can_be_added_again)
{
    struct world world;
    open_with_one_waiting(&world);
    for (int i = 0; i < 2; i++) {
        int count = 0;
        struct node_invitation invitation = {
            .needs_answer = true, .done = count_done, .owner = &count};
        REQUIRE(!node_of(&world, 4)->ctx->booted);
        world_crash(&world, 4, 0);
        world_run_for(&world, 1000);
        world_start(&world, 4);
        node_invite(node_of(&world, 2)->control, &invitation, "127.0.0.1:7004");
        run_until_done(&world, &count);
        EXPECT(invitation.result == Q_OK && invitation.id == 4);
    }
    world_run_for(&world, 5000);
    EXPECT(knows(&world, 1, 4, CLUSTER_NODE_NORMAL));
    world_close(&world);
}

TEST(a_node_that_waits_may_take_the_place_of_one_that_is_gone)
{
    struct world world;
    open_with_one_waiting(&world);
    world_crash(&world, 3, 0);
    int count = 0;
    struct node_invitation invitation = {.replaces = 3, .done = count_done, .owner = &count};
    node_invite(node_of(&world, 1)->control, &invitation, "127.0.0.1:7004");
    run_until_done(&world, &count);
    EXPECT(invitation.result == Q_OK && invitation.id == 4);
    const struct cluster_map *map = node_of(&world, 1)->ctx->view.map;
    EXPECT(cluster_map_node(map, 4)->replaces == 3 || cluster_map_node(map, 3) == NULL);
    world_close(&world);
}

static void expect_changed(struct map_change *change)
{
    REQUIRE(change->result == Q_OK);
}

/* Node 4 is removed, and restarts empty after `down_ms`. */
static bool can_be_added_again(uint64_t down_ms)
{
    struct world world;
    open_with_one_waiting(&world);
    int count = 0;
    struct node_invitation first = {.done = count_done, .owner = &count};
    node_invite(node_of(&world, 1)->control, &first, "127.0.0.1:7004");
    run_until_done(&world, &count);
    world_run_for(&world, 2000);
    world_crash(&world, 4, 0);
    world_wipe(&world, 4);

    /* Node 2 sees the removal begin, and is cut off before it ends. */
    const struct cluster_command command = {
        .kind = CLUSTER_COMMAND_STATE,
        .made_for = cluster_map_node(node_of(&world, 1)->ctx->view.map, 4)->changed,
        .node = {.id = 4, .state = CLUSTER_NODE_REMOVING}};
    struct map_change change = {.done = expect_changed};
    router_change_map(node_of(&world, 1)->router, &change, &command, 0);
    for (int i = 0; i < 5000 && !knows(&world, 2, 4, CLUSTER_NODE_REMOVING); i++) {
        world_step(&world);
    }
    world_run_for(&world, 2);
    world_cut(&world, 2, 1, true);
    world_cut(&world, 2, 3, true);
    world_run_for(&world, down_ms);

    world.options.rejoin = true;
    world_start(&world, 4);
    count = 0;
    struct node_invitation second = {.done = count_done, .owner = &count};
    node_invite(node_of(&world, 2)->control, &second, "127.0.0.1:7004");
    world_run_for(&world, 2 * JOIN_HANDLER_PROBE_MS);
    REQUIRE(knows(&world, 2, 4, CLUSTER_NODE_REMOVING));
    world_cut(&world, 2, 1, false);
    world_cut(&world, 2, 3, false);
    run_until_done(&world, &count);
    world_close(&world);
    return second.result == Q_OK && second.id == 5;
}

TEST(an_invitation_succeeds_when_the_member_at_its_address_leaves_meanwhile)
{
    EXPECT(can_be_added_again(10000));
}

TEST(an_invitation_waits_for_a_removing_member_that_has_just_stopped)
{
    EXPECT(can_be_added_again(100));
}

TEST(a_refusal_by_the_map_is_the_answer_to_the_invitation)
{
    struct world world;
    open_with_one_waiting(&world);
    world_run_for(&world, 500);
    int count = 0;
    struct node_invitation first = {.replaces = 3, .done = count_done, .owner = &count};
    node_invite(node_of(&world, 1)->control, &first, "127.0.0.1:7004");
    run_until_done(&world, &count);
    REQUIRE(first.result == Q_OK);
    /* Another one for the same place. */
    world_crash(&world, 4, 0);
    world_wipe(&world, 4);
    world.places[4].port = 7104;
    world_start(&world, 4);
    struct node_invitation second = {.replaces = 3, .done = count_done, .owner = &count};
    count = 0;
    node_invite(node_of(&world, 1)->control, &second, "127.0.0.1:7104");
    run_until_done(&world, &count);
    EXPECT(second.result == Q_EINVAL);
    EXPECT(strstr(second.text, "node 3 is being replaced by node 4 already") != NULL);
    /* The refused node does not join as one more member, until it is invited as that. */
    world_run_for(&world, UINT64_C(3) * JOIN_HANDLER_REFUSAL_MS);
    EXPECT(node_self(node_of(&world, 4)->ctx) == NODE_NONE);
    struct node_invitation third = {.done = count_done, .owner = &count};
    count = 0;
    node_invite(node_of(&world, 1)->control, &third, "127.0.0.1:7104");
    run_until_done(&world, &count);
    EXPECT(third.result == Q_OK && third.id == 5);
    world_close(&world);
}

TEST(an_address_where_nobody_asks_to_join_is_named_in_time)
{
    struct world world;
    open_with_one_waiting(&world);
    world_crash(&world, 4, 0);
    int count = 0;
    struct node_invitation invitation = {.done = count_done, .owner = &count};
    const uint64_t since_ms = world.now_ms;
    node_invite(node_of(&world, 1)->control, &invitation, "127.0.0.1:7004");
    run_until_done(&world, &count);
    EXPECT(invitation.result == Q_EUNAVAILABLE && invitation.id == NODE_NONE);
    EXPECT(world.now_ms - since_ms <= NODE_INVITE_MS + 10);
    EXPECT(strstr(invitation.text, "nobody at 127.0.0.1:7004 asked to join within 10 s") != NULL);
    world_close(&world);
}

TEST(an_invitation_that_is_over_is_not_taken_by_whoever_starts_there_later)
{
    for (int i = 0; i < 2; i++) {
        struct world world;
        open_with_one_waiting(&world);
        world_crash(&world, 4, 0);
        int count = 0;
        struct node_invitation invitation = {.done = count_done, .owner = &count};
        node_invite(node_of(&world, 1)->control, &invitation, "127.0.0.1:7004");
        if (i == 0) {
            run_until_done(&world, &count);
            EXPECT(invitation.result == Q_EUNAVAILABLE);
        } else {
            world_run_for(&world, 1200);
            node_invite_cancel(&invitation);
        }
        world_start(&world, 4);
        world_run_for(&world, 3000);
        EXPECT(node_of(&world, 1)->ctx->view.map->node_count == 3);
        EXPECT(node_self(node_of(&world, 4)->ctx) == NODE_NONE);
        world_close(&world);
    }
}

static void ask_uninvited(const struct world_place *place, struct node_options *options)
{
    options->invited_only = true;
    if (place->id > place->world->listed) {
        options->address_count = 0;
        options->contact_count = 1;
        (void)snprintf(options->contacts[0], sizeof options->contacts[0], "127.0.0.1:7001");
    }
}

TEST(who_was_not_invited_waits_until_it_is_where_only_guests_are_let_in)
{
    struct world world;
    world_prepare(&world, 4);
    world.listed = 3;
    world.dials = true;
    world.tweak = ask_uninvited;
    for (node_id id = 1; id <= 4; id++) {
        world_start(&world, id);
    }
    (void)world_settle(&world);
    world_run_for(&world, 5000);
    EXPECT(node_of(&world, 1)->ctx->view.map->node_count == 3);
    int count = 0;
    struct node_invitation invitation = {.done = count_done, .owner = &count};
    node_invite(node_of(&world, 1)->control, &invitation, "127.0.0.1:7004");
    run_until_done(&world, &count);
    EXPECT(invitation.result == Q_OK && invitation.id == 4);
    world_close(&world);
}

TEST(an_invitation_that_cannot_be_is_answered_at_once)
{
    struct world world;
    open_with_one_waiting(&world);
    int count = 0;
    struct node_invitation bad = {.done = count_done, .owner = &count};
    node_invite(node_of(&world, 1)->control, &bad, "nowhere");
    EXPECT(count == 1 && bad.result == Q_EINVAL);
    struct node_invitation early = {.done = count_done, .owner = &count};
    node_invite(node_of(&world, 4)->control, &early, "127.0.0.1:7001");
    EXPECT(count == 2 && early.result == Q_EUNAVAILABLE);
    struct node_invitation first = {.done = count_done, .owner = &count};
    struct node_invitation second = {.done = count_done, .owner = &count};
    node_invite(node_of(&world, 1)->control, &first, "127.0.0.1:7009");
    node_invite(node_of(&world, 1)->control, &second, "127.0.0.1:7009");
    EXPECT(count == 3 && second.result == Q_EINVAL);
    /* Who lost interest hears nothing; who waits hears when the node stops. */
    node_invite_cancel(&first);
    node_invite(node_of(&world, 1)->control, &second, "127.0.0.1:7009");
    world_close(&world);
    EXPECT(count == 4 && second.result == Q_EUNAVAILABLE);
}

/* Bodies that are no messages, cut off anywhere or with any byte wrong. */
TEST(damaged_messages_about_joining_change_nothing_and_stop_nobody)
{
    struct world world;
    open_with_one_waiting(&world);
    const enum peer_message_type types[] = {PEER_JOIN, PEER_INVITE, PEER_JOIN_ANSWER, PEER_WHO};
    for (size_t t = 0; t < sizeof types / sizeof types[0]; t++) {
        for (int i = 0; i < 500; i++) {
            uint8_t body[PEER_HEADER_SIZE + 64];
            struct writer w = writer_of(body, sizeof body);
            const struct peer_header header = {.type = types[t],
                                               .cluster_version = CLUSTER_VERSION_MAX};
            peer_header_write(&w, &header);
            for (size_t at = writer_size(&w); at < sizeof body; at++) {
                body[at] = (uint8_t)prng_below(&world.prng, 256);
            }
            const size_t size = prng_between(&world.prng, PEER_HEADER_SIZE, sizeof body);
            const node_id from = (node_id)prng_below(&world.prng, 6);
            node_receive(node_of(&world, 1), from, node_cluster_id(node_of(&world, 1)->ctx),
                         bytes_of(body, size));
            node_receive(node_of(&world, 4), from, 77, bytes_of(body, size));
        }
        world_run_for(&world, 20);
    }
    EXPECT(node_of(&world, 1)->ctx->view.map->node_count == 3);
    EXPECT(node_self(node_of(&world, 4)->ctx) == NODE_NONE);
    EXPECT(node_of(&world, 1)->links->nonmembers.count <= NONMEMBERS_MAX);
    world_close(&world);
}
