/* The table of peers: it follows the list, then the map, and nobody else is heard. */
#include "harness/node_inside.h"
#include "harness/node_world.h"

#include <stdio.h>

static void add_member(struct node *node, node_id id, const char *address)
{
    struct cluster_map *map = node->ctx->view.map;
    struct cluster_node *member = &map->nodes[map->node_count++];
    *member = (struct cluster_node){.id = id, .state = CLUSTER_NODE_JOINING, .nonce = id};
    REQUIRE(cluster_address_set(&member->peer, bytes_of_text(address)) == Q_OK);
    map->next_node = id + 1;
}

static void remove_member(struct node *node, size_t place)
{
    struct cluster_map *map = node->ctx->view.map;
    map->node_count--;
    memmove(map->nodes + place, map->nodes + place + 1,
            (map->node_count - place) * sizeof map->nodes[0]);
}

static bool link_is(const struct node *node, size_t place, node_id id, const char *address)
{
    struct node_link link;
    node_link_at(node->links, place, &link);
    return link.id == id && strcmp(link.address, address) == 0 &&
           strcmp(node_address(node->links, id), address) == 0;
}

TEST(before_there_is_a_cluster_the_peers_are_those_of_the_list)
{
    struct world world;
    world_prepare(&world, 3);
    world_start(&world, 2);
    const struct node *node = world.places[2].node;
    EXPECT(node_link_count(node->links) == 2);
    EXPECT(link_is(node, 0, 1, "127.0.0.1:7001"));
    EXPECT(link_is(node, 1, 3, "127.0.0.1:7003"));
    EXPECT(links_peer(node->links, 2) == NULL &&
           strcmp(node_address(node->links, 2), "127.0.0.1:7002") == 0);
    EXPECT(links_peer(node->links, NODE_NONE) == NULL &&
           node_address(node->links, NODE_NONE) == NULL);
    EXPECT(links_peer(node->links, 4) == NULL && node_address(node->links, 4) == NULL);
    world_close(&world);
}

TEST(peers_come_move_and_go_with_the_map_and_the_version_tells)
{
    struct world world;
    world_open(&world, 3);
    (void)world_settle(&world);
    struct node *node = world.places[1].node;
    const struct peer *third = links_peer(node->links, 3);
    uint64_t version = links_peers_version(node->links);

    add_member(node, 9, "127.0.0.1:7009");
    peers_follow_map(node->links);
    EXPECT(links_peers_version(node->links) != version);
    version = links_peers_version(node->links);
    EXPECT(node_link_count(node->links) == 3 && link_is(node, 2, 9, "127.0.0.1:7009"));
    EXPECT(links_peer(node->links, 3) == third); /* Whoever stays is not forgotten. */

    peers_follow_map(node->links);
    EXPECT(links_peers_version(node->links) == version);

    REQUIRE(cluster_address_set(&node->ctx->view.map->nodes[2].peer, bytes_of_text("b:7")) == Q_OK);
    peers_follow_map(node->links);
    EXPECT(links_peers_version(node->links) != version);
    version = links_peers_version(node->links);
    EXPECT(link_is(node, 1, 3, "b:7") && links_peer(node->links, 3) == third);

    remove_member(node, 1);
    peers_follow_map(node->links);
    EXPECT(links_peers_version(node->links) != version);
    EXPECT(node_link_count(node->links) == 2 && links_peer(node->links, 2) == NULL);
    EXPECT(node_address(node->links, 2) == NULL && link_is(node, 0, 3, "b:7"));
    world_close(&world);
}

TEST(a_status_lists_all_members_in_order_whatever_the_number_of_this_one)
{
    struct world world;
    world_open(&world, 3);
    (void)world_settle(&world);
    struct node_status status;
    for (node_id id = 1; id <= 3; id++) {
        struct node *node = world.places[id].node;
        add_member(node, 9, "127.0.0.1:7009");
        peers_follow_map(node->links);
        node_status(node, &status);
        EXPECT(status.peer_count == 4);
        EXPECT(status.peers[0].id == 1 && status.peers[1].id == 2 && status.peers[2].id == 3);
        EXPECT(status.peers[3].id == 9 && !status.peers[3].connected && !status.peers[3].heard);
        EXPECT(status.peers[id - 1].connected && status.peers[id - 1].heard);
    }
    world_close(&world);
}

/* The body of a message that would make a member raise its term. */
static size_t write_vote(const struct node *from, node_id candidate, uint8_t *out, size_t size)
{
    struct writer w = writer_of(out, size);
    const struct peer_header header = {.type = PEER_RAFT,
                                       .from_incarnation = from->ctx->identity.incarnation};
    peer_header_write(&w, &header);
    write_u32(&w, GROUP_FIRST);
    const struct raft_message message = {.kind = RAFT_MSG_VOTE,
                                         .from = candidate,
                                         .to = 1,
                                         .term = 100,
                                         .forced = true,
                                         .prev_index = 100,
                                         .prev_term = 99};
    raft_message_encode(&message, &w);
    REQUIRE(!w.failed);
    return writer_size(&w);
}

TEST(who_is_no_peer_is_not_heard_and_nothing_is_sent_to_it)
{
    struct world world;
    world_open(&world, 3);
    (void)world_settle(&world);
    struct node *node = world.places[1].node;
    const raft_term term = node_raft(node->groups, GROUP_FIRST)->hard.term;
    uint8_t body[256];
    const size_t size = write_vote(world.places[2].node, 9, body, sizeof body);
    const node_id nonmembers[] = {NODE_NONE, 1, 9, LINK_NONMEMBER_FIRST, UINT32_MAX};
    for (size_t i = 0; i < sizeof nonmembers / sizeof nonmembers[0]; i++) {
        node_receive(node, nonmembers[i], node_cluster_id(node->ctx), bytes_of(body, size));
        node_peer_changed(node, nonmembers[i], true);
        EXPECT(links_send_begin(node->links, nonmembers[i], PEER_HELLO) == NULL);
    }
    node_turn(node);
    EXPECT(node_raft(node->groups, GROUP_FIRST)->hard.term == term);
    /* The same from a peer is heard. */
    const size_t again = write_vote(world.places[2].node, 2, body, sizeof body);
    node_receive(node, 2, node_cluster_id(node->ctx), bytes_of(body, again));
    EXPECT(node_raft(node->groups, GROUP_FIRST)->hard.term == 100);
    world_close(&world);
}

TEST(what_a_peer_was_asked_is_answered_otherwise_when_it_goes)
{
    struct world world;
    world_open(&world, 3);
    const node_id leader = world_settle(&world);
    const node_id asked = world_other(&world, leader, NODE_NONE);
    struct node *node = world.places[asked].node;
    world_run_for(&world, 100);
    world_cut(&world, asked, leader, true); /* The answer is lost. */
    world.cut[asked][leader] = false;
    struct answer answer = {0};
    answer_set(&world, asked, &answer, "key", "value");
    REQUIRE(answer.request.state == REQUEST_FORWARDED);
    size_t place = 0;
    while (node->ctx->view.map->nodes[place].id != leader) {
        place++;
    }
    remove_member(node, place);
    peers_follow_map(node->links);
    EXPECT(answer.count == 1); /* It may have been executed. */
    answer_deinit(&answer);
    world_close(&world);
}

/* Counts by receiver the messages that end with "body", which no node could read. */
static enum world_verdict count_bodies(struct world *world, const struct world_message *message)
{
    if (world_message_type(message) != PEER_DISK_TIME) {
        return WORLD_PASS;
    }
    size_t *counts = world->judge_context;
    counts[message->to] += memcmp(message->body + message->size - 4, "body", 4) == 0;
    return WORLD_DROP;
}

TEST(a_whole_message_goes_once_to_each_peer_that_can_be_reached)
{
    struct world world;
    size_t counts[5] = {0};
    world_open(&world, 4);
    (void)world_settle(&world);
    world.judge = count_bodies;
    world.judge_context = counts;
    struct links *links = world.places[1].node->links;
    world.cut[1][3] = true;
    links_send_to_all(links, PEER_DISK_TIME, bytes_of_text("body"));
    world.cut[1][3] = false;
    world_run_for(&world, 100);
    EXPECT(counts[1] == 0 && counts[2] == 1 && counts[3] == 0 && counts[4] == 1);

    links_send(links, 3, PEER_DISK_TIME, bytes_of_text("body"));
    links_send(links, 1, PEER_DISK_TIME, bytes_of_text("body"));
    links_send(links, 9, PEER_DISK_TIME, bytes_of_text("body"));
    world_run_for(&world, 100);
    EXPECT(counts[1] == 0 && counts[2] == 1 && counts[3] == 1 && counts[4] == 1);
    world_close(&world);
}
