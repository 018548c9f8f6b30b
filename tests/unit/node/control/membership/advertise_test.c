/* Addresses for clients: told on connection and on change, again until confirmed, never believed
 * when malformed. */
#include "harness/node_inside.h"
#include "harness/node_world.h"

#include <stdio.h>

static struct client_address address_of(const char *name, const char *host, uint16_t port)
{
    struct client_address address = {.protocol = CLIENT_RESP, .port = port};
    (void)snprintf(address.name, sizeof address.name, "%s", name);
    (void)snprintf(address.host, sizeof address.host, "%s", host);
    return address;
}

static void advertise(struct world *world, node_id id, uint16_t port)
{
    const struct client_address address = address_of("client", "127.0.0.1", port);
    node_advertise(world->places[id].node->control, &address, 1);
}

/* The harness tells only those already up of a new connection; here both sides must know. */
static void connect_all(struct world *world)
{
    for (node_id a = 1; a <= 3; a++) {
        for (node_id b = 1; b <= 3; b++) {
            if (a != b) {
                node_peer_changed(world->places[a].node, b, true);
            }
        }
    }
}

/* The port that `asked` knows of node `id`; 0 = none. */
static unsigned known_port(struct world *world, node_id asked, node_id id)
{
    struct client_address addresses[LISTENERS_MAX];
    return node_client_addresses(world->places[asked].node->control, id, addresses) == 1
               ? addresses[0].port
               : 0;
}

static bool all_know(struct world *world)
{
    for (node_id a = 1; a <= 3; a++) {
        for (node_id b = 1; b <= 3; b++) {
            if (known_port(world, a, b) != 7000 + b) {
                return false;
            }
        }
    }
    return true;
}

static size_t about_seen;

static enum world_verdict count_about(struct world *world, const struct world_message *message)
{
    const bool *lose = world->judge_context;
    if (world_message_type(message) != PEER_ABOUT) {
        return WORLD_PASS;
    }
    about_seen++;
    return *lose ? WORLD_DROP : WORLD_PASS;
}

TEST(all_learn_the_addresses_of_all_and_then_are_silent)
{
    struct world world;
    bool lose = false;
    world_open(&world, 3);
    EXPECT(known_port(&world, 1, 1) == 0);
    for (node_id id = 1; id <= 3; id++) {
        advertise(&world, id, (uint16_t)(7000 + id));
    }
    connect_all(&world);
    (void)world_settle(&world);
    world_run_for(&world, (uint64_t)2 * ADVERTISE_AGAIN_MS);
    EXPECT(all_know(&world));
    world.judge = count_about;
    world.judge_context = &lose;
    about_seen = 0;
    world_run_for(&world, (uint64_t)5 * ADVERTISE_AGAIN_MS);
    EXPECT(about_seen == 0);
    advertise(&world, 2, 8002);
    world_run_for(&world, 20);
    EXPECT(known_port(&world, 1, 2) == 8002 && known_port(&world, 3, 2) == 8002);
    EXPECT(about_seen == 4); /* Two questions, two answers. */
    world_close(&world);
}

TEST(what_got_lost_is_said_again)
{
    struct world world;
    bool lose = true;
    world_open(&world, 3);
    world.judge = count_about;
    world.judge_context = &lose;
    connect_all(&world);
    (void)world_settle(&world);
    about_seen = 0;
    for (node_id id = 1; id <= 3; id++) {
        advertise(&world, id, (uint16_t)(7000 + id));
    }
    world_run_for(&world, (uint64_t)3 * ADVERTISE_AGAIN_MS + 100);
    EXPECT(about_seen == (size_t)4 * 6 && !all_know(&world));
    lose = false;
    world_run_for(&world, ADVERTISE_AGAIN_MS + 100);
    EXPECT(all_know(&world));
    world_close(&world);
}

TEST(a_restarted_node_is_told_again)
{
    struct world world;
    world_open(&world, 3);
    for (node_id id = 1; id <= 3; id++) {
        advertise(&world, id, (uint16_t)(7000 + id));
    }
    connect_all(&world);
    (void)world_settle(&world);
    world_run_for(&world, (uint64_t)2 * ADVERTISE_AGAIN_MS);
    world_crash(&world, 3, 0);
    world_run_for(&world, 100);
    EXPECT(known_port(&world, 1, 3) == 7003); /* Kept while it is away. */
    world_start(&world, 3);
    advertise(&world, 3, 7003);
    connect_all(&world);
    (void)world_settle(&world);
    world_run_for(&world, (uint64_t)3 * ADVERTISE_AGAIN_MS);
    EXPECT(all_know(&world));
    world_close(&world);
}

/* ---- the list ---- */

static bool reads(const uint8_t *data, size_t size, struct advertise_list *out_list)
{
    struct reader r = reader_of(bytes_of(data, size));
    advertise_list_read(&r, out_list);
    return !r.failed;
}

TEST(a_list_comes_back_as_it_was_and_no_piece_of_it_does)
{
    struct advertise_list list = {.count = LISTENERS_MAX};
    for (size_t i = 0; i < LISTENERS_MAX; i++) {
        char name[LISTENER_NAME_SIZE];
        (void)snprintf(name, sizeof name, "listener-%zu", i);
        list.addresses[i] = address_of(name, "db.example", (uint16_t)(1 + i));
    }
    memset(list.addresses[0].name, 'n', LISTENER_NAME_SIZE - 1);
    memset(list.addresses[0].host, 'h', CLIENT_HOST_SIZE - 1);
    list.addresses[1].protocol = CLIENT_HTTP;
    uint8_t data[ADVERTISE_SIZE_MAX];
    struct writer w = writer_of(data, sizeof data);
    advertise_list_write(&w, &list);
    EXPECT(!w.failed);
    const size_t size = writer_size(&w);
    struct advertise_list back;
    EXPECT(reads(data, size, &back) && back.count == list.count);
    for (size_t i = 0; i < list.count; i++) {
        EXPECT(strcmp(back.addresses[i].name, list.addresses[i].name) == 0);
        EXPECT(strcmp(back.addresses[i].host, list.addresses[i].host) == 0);
        EXPECT(back.addresses[i].port == list.addresses[i].port);
        EXPECT(back.addresses[i].protocol == list.addresses[i].protocol);
    }
    for (size_t cut = 0; cut < size; cut++) {
        EXPECT(!reads(data, cut, &back));
    }
    data[0]++; /* One more than the limit. */
    EXPECT(!reads(data, size, &back));
}

TEST(addresses_that_no_client_could_use_are_refused)
{
    struct advertise_list back;
    const uint8_t sound[] = {1, CLIENT_RESP, 1, 0, 1, 'n', 1, 'h'};
    EXPECT(reads(sound, sizeof sound, &back) && back.count == 1 && back.addresses[0].port == 1);
    const uint8_t none[] = {0};
    EXPECT(reads(none, sizeof none, &back) && back.count == 0);
    static const uint8_t wrong[][8] = {
        {1, 0, 1, 0, 1, 'n', 1, 'h'},           {1, 3, 1, 0, 1, 'n', 1, 'h'},
        {1, CLIENT_RESP, 0, 0, 1, 'n', 1, 'h'}, {1, CLIENT_RESP, 1, 0, 0, 1, 'h', 'x'},
        {1, CLIENT_RESP, 1, 0, 1, ' ', 1, 'h'}, {1, CLIENT_RESP, 1, 0, 1, 'n', 1, '\n'},
        {1, CLIENT_RESP, 1, 0, 1, 'n', 1, ','}, {0, CLIENT_RESP, 1, 0, 1, 'n', 1, 'h'},
    };
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        EXPECT(!reads(wrong[i], sizeof wrong[i], &back));
    }
    const uint8_t empty_host[] = {1, CLIENT_RESP, 1, 0, 1, 'n', 0};
    EXPECT(!reads(empty_host, sizeof empty_host, &back));
    const uint8_t twice[] = {2,           CLIENT_RESP, 1, 0, 1,   'n', 1,  'h',
                             CLIENT_RESP, 2,           0, 1, 'n', 1,   'i'};
    EXPECT(!reads(twice, sizeof twice, &back));
}

TEST(a_malformed_message_changes_nothing)
{
    struct world world;
    world_open(&world, 3);
    advertise(&world, 1, 7001);
    (void)world_settle(&world);
    world_run_for(&world, (uint64_t)2 * ADVERTISE_AGAIN_MS);
    struct node *node = world.places[2].node;
    EXPECT(known_port(&world, 2, 1) == 7001);
    const struct peer_header header = {
        .type = PEER_ABOUT, .from_incarnation = world.places[1].node->ctx->identity.incarnation};
    static const uint8_t bodies[][17] = {
        {2, 0, 0, 0, 0, 0, 0, 0, 0, 1, CLIENT_RESP, 1, 0, 1, 'n', 1, 'h'}, /* Asks how? */
        {1, 0, 0, 0, 0, 0, 0, 0, 0, 1, CLIENT_RESP, 0, 0, 1, 'n', 1, 'h'}, /* Port 0. */
    };
    for (size_t i = 0; i < 2; i++) {
        uint8_t body[PEER_HEADER_SIZE + sizeof bodies[0]];
        struct writer w = writer_of(body, sizeof body);
        peer_header_write(&w, &header);
        write_bytes(&w, bytes_of(bodies[i], sizeof bodies[i]));
        EXPECT(!w.failed);
        node_receive(node, 1, node_cluster_id(node->ctx), bytes_of(body, sizeof body));
        EXPECT(known_port(&world, 2, 1) == 7001);
    }
    world_close(&world);
}

/* ---- views ---- */

/* Every slot is in one run, of the group that its keys belong to. */
static void check_views(const struct node *node, node_id self)
{
    struct node_shard_view view;
    uint32_t next = 0;
    for (size_t i = 0; i < node_shard_view_count(node->ctx, KEYSPACE_NONE); i++) {
        node_shard_view_at(node->control, KEYSPACE_NONE, i, &view);
        REQUIRE(view.first_slot == next && view.last_slot >= next);
        REQUIRE(view.leader != NODE_NONE && view.term > 0);
        REQUIRE(node_shard_view_has(&view, self) && node_shard_view_has(&view, view.leader));
        REQUIRE(!node_shard_view_has(&view, 4) && view.replica_count == 3);
        next = (uint32_t)view.last_slot + 1;
    }
    REQUIRE(next == SLOT_COUNT);
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++) {
        REQUIRE(node_shard_view_of(node->control, KEYSPACE_NONE, (uint16_t)slot, &view));
        REQUIRE(slot >= view.first_slot && slot <= view.last_slot);
        REQUIRE(view.group == node_group_of_slot(node->ctx, KEYSPACE_NONE, (uint16_t)slot));
    }
}

TEST(the_runs_of_all_groups_are_all_slots)
{
    const uint32_t counts[] = {1, 3, 7};
    for (size_t i = 0; i < 3; i++) {
        struct world world;
        world_prepare(&world, 3);
        world.options.shard_count = counts[i];
        for (node_id id = 1; id <= 3; id++) {
            world_start(&world, id);
        }
        struct node_shard_view view;
        EXPECT(node_shard_view_count(world.places[1].node->ctx, KEYSPACE_NONE) == 0);
        EXPECT(!node_shard_view_of(world.places[1].node->control, KEYSPACE_NONE, 0, &view));
        world_run_for(&world, 5000);
        for (node_id id = 1; id <= 3; id++) {
            EXPECT(node_shard_view_count(world.places[id].node->ctx, KEYSPACE_NONE) == counts[i]);
            check_views(world.places[id].node, id);
        }
        world_close(&world);
    }
}

/* Keys {a}0..{a}9 are in one slot. */
TEST(keys_of_a_slot_are_counted_and_listed_by_any_node)
{
    struct world world;
    world_prepare(&world, 3);
    world.options.shard_count = 3;
    for (node_id id = 1; id <= 3; id++) {
        world_start(&world, id);
    }
    const node_id leader = world_settle(&world);
    const node_id follower = world_other(&world, leader, leader);
    char key[16];
    for (int i = 0; i < 10; i++) {
        struct answer answer = {0};
        (void)snprintf(key, sizeof key, "{a}%d", i);
        answer_set(&world, leader, &answer, key, "x");
        answer_wait(&world, &answer);
        answer_deinit(&answer);
    }
    const int64_t slot = slot_of_key(bytes_of_text("a"));
    const node_id asked[] = {leader, follower};
    for (size_t i = 0; i < 2; i++) {
        const int64_t slots[] = {slot, slot - 1, slot + 1, 0, SLOT_COUNT - 1};
        for (size_t j = 0; j < 5; j++) {
            struct answer answer = {0};
            answer_ask(&world, asked[i], &answer,
                       (struct request){.op = OP_SLOT_COUNT, .a = slots[j]}, 0);
            answer_wait(&world, &answer);
            EXPECT(answer.item.kind == REPLY_INTEGER && answer.item.integer == (j == 0 ? 10 : 0));
            answer_deinit(&answer);
        }
        struct answer some = {0};
        answer_ask(&world, asked[i], &some, (struct request){.op = OP_SLOT_KEYS, .a = slot, .b = 3},
                   0);
        answer_wait(&world, &some);
        EXPECT(some.item.kind == REPLY_ARRAY && some.item.integer == 3);
        answer_deinit(&some);
        answer_ask(&world, asked[i], &some,
                   (struct request){.op = OP_SLOT_KEYS, .a = slot, .b = 20000}, 0);
        answer_wait(&world, &some);
        EXPECT(some.item.kind == REPLY_ARRAY && some.item.integer == 10);
        answer_deinit(&some);
    }
    world_close(&world);
}
