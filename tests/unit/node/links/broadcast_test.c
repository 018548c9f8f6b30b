/* node/links: order, answers, outages and bounds, on three nodes. */
#include "base/os/heap.h"
#include "db/pubsub/publication.h"
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "harness/test.h"
#include "node/links/broadcast.h"

#define NODES      3
#define CALLS_MAX  200
#define LARGE_SIZE ((size_t)4 * 1024 * 1024)

/* What one node has received. Messages begin with a tag and their number, from 1. */
struct inbox {
    uint64_t last;
    uint64_t count;
    uint64_t notices;
    uint64_t age_ms; /* In the last notice. */
    node_id id;
};

struct call {
    struct broadcast broadcast;
    uint64_t number;
    unsigned answered_by; /* A bit for each node. */
    bool is_done;
};

struct scene {
    struct world world;
    struct inbox inboxes[NODES + 1];
    struct call calls[CALLS_MAX + 1];
    uint64_t sent;
    uint8_t tag;
    node_id deaf;      /* Gets no message, though its links are up. */
    bool hears_others; /* It misses only the messages of node 1. */
};

static void receive(void *context, struct bytes message, size_t room, struct buf *answer)
{
    struct inbox *inbox = context;
    struct reader r = reader_of(message);
    if (read_u8(&r) == BROADCAST_NOTICE_TAG) {
        inbox->notices++;
        inbox->age_ms = read_u64(&r);
        return;
    }
    const uint64_t number = read_u64(&r);
    REQUIRE(number > inbox->last && room > 0);
    inbox->last = number;
    inbox->count++;
    buf_append_uint(answer, number, 8);
    buf_append_uint(answer, inbox->id, 1);
}

static void on_answer(struct broadcast *broadcast, struct bytes answer)
{
    struct call *call = LIST_ITEM(broadcast, struct call, broadcast);
    struct reader r = reader_of(answer);
    REQUIRE(!call->is_done && read_u64(&r) == call->number);
    const unsigned bit = 1U << read_u8(&r);
    REQUIRE((call->answered_by & bit) == 0);
    call->answered_by |= bit;
}

static void on_done(struct broadcast *broadcast)
{
    struct call *call = LIST_ITEM(broadcast, struct call, broadcast);
    REQUIRE(!call->is_done);
    call->is_done = true;
}

static enum world_verdict judge(struct world *world, const struct world_message *message)
{
    const struct scene *scene = world->judge_context;
    const bool is_lost = message->to == scene->deaf &&
                         (message->from == 1 || !scene->hears_others) &&
                         world_message_type(message) == PEER_BROADCAST;
    return is_lost ? WORLD_DROP : WORLD_PASS;
}

static void listen_at(struct scene *scene, node_id id)
{
    scene->inboxes[id] = (struct inbox){.id = id};
    links_set_receiver(scene->world.places[id].node->links, receive, &scene->inboxes[id]);
}

static struct scene *open_scene(void)
{
    struct scene *scene = heap_alloc(sizeof *scene);
    world_prepare(&scene->world, NODES);
    scene->world.dials = true;
    scene->world.judge = judge;
    scene->world.judge_context = scene;
    for (node_id id = 1; id <= NODES; id++) {
        world_start(&scene->world, id);
        listen_at(scene, id);
    }
    (void)world_settle(&scene->world);
    return scene;
}

static void close_scene(struct scene *scene)
{
    world_close(&scene->world);
    heap_free(scene);
}

static struct node *sender(const struct scene *scene)
{
    return scene->world.places[1].node;
}

static struct call *send_sized(struct scene *scene, size_t size)
{
    struct call *call = &scene->calls[++scene->sent];
    *call = (struct call){{.answered = on_answer, .done = on_done}, .number = scene->sent};
    uint8_t *message = heap_alloc(1 + size);
    struct writer w = writer_of(message, 1 + size);
    write_u8(&w, scene->tag);
    write_u64(&w, call->number);
    links_broadcast(sender(scene)->links, &call->broadcast, bytes_of(message, 1 + size));
    heap_free(message);
    return call;
}

/* Returns how many milliseconds it took. */
static uint64_t wait_for(struct scene *scene, const struct call *call)
{
    const uint64_t began_ms = scene->world.now_ms;
    while (!call->is_done) {
        REQUIRE(scene->world.now_ms < began_ms + 20000);
        world_step(&scene->world);
    }
    return scene->world.now_ms - began_ms;
}

#define ALL_NODES  0xeU
#define BUT_NODE_3 0x6U

TEST(each_node_gets_each_message_once_and_in_order_over_a_bad_network)
{
    struct scene *scene = open_scene();
    scene->world.lose_percent = 10;
    scene->world.twice_percent = 30;
    scene->world.delay_max_ms = 15;
    while (scene->sent < CALLS_MAX) {
        (void)send_sized(scene, 8);
        world_run_for(&scene->world, scene->sent % 12);
    }
    (void)wait_for(scene, &scene->calls[CALLS_MAX]);
    for (size_t i = 1; i <= CALLS_MAX; i++) {
        EXPECT(scene->calls[i].is_done && scene->calls[i].answered_by == ALL_NODES);
    }
    EXPECT(scene->inboxes[2].count == CALLS_MAX && scene->inboxes[3].count == CALLS_MAX);
    EXPECT(broadcasts_deadline(sender(scene)->links) == UINT64_MAX);
    close_scene(scene);
}

TEST(a_silent_node_delays_one_broadcast_and_catches_up)
{
    struct scene *scene = open_scene();
    scene->deaf = 3;
    EXPECT(wait_for(scene, send_sized(scene, 8)) >= BROADCAST_PATIENCE_MS);
    EXPECT(wait_for(scene, send_sized(scene, 8)) < 10);
    EXPECT(scene->calls[1].answered_by == BUT_NODE_3 && scene->inboxes[3].count == 0);
    scene->deaf = NODE_NONE;
    world_run_for(&scene->world, 1100);
    EXPECT(scene->inboxes[3].count == 2 && broadcasts_dropped(sender(scene)->links) == 0);
    (void)wait_for(scene, send_sized(scene, 8));
    EXPECT(scene->calls[3].answered_by == ALL_NODES);
    close_scene(scene);
}

TEST(old_messages_are_dropped_and_their_node_is_counted_again_when_it_is_back)
{
    struct scene *scene = open_scene();
    scene->deaf = 3;
    (void)send_sized(scene, 8);
    world_run_for(&scene->world, BROADCAST_KEEP_MS + 10);
    EXPECT(broadcasts_dropped(sender(scene)->links) == 1);
    scene->deaf = NODE_NONE;
    world_run_for(&scene->world, 1100);
    (void)wait_for(scene, send_sized(scene, 8));
    EXPECT(scene->calls[2].answered_by == ALL_NODES && scene->inboxes[3].count == 1);
    close_scene(scene);
}

TEST(a_node_learns_of_a_dropped_publication_though_nothing_follows_it)
{
    for (int publishes = 0; publishes <= 1; publishes++) {
        struct scene *scene = open_scene();
        scene->tag = publishes ? PUBLICATION_TAG : 0;
        scene->deaf = 3;
        (void)send_sized(scene, 8);
        world_run_for(&scene->world, (uint64_t)3 * BROADCAST_KEEP_MS);
        scene->deaf = NODE_NONE;
        world_run_for(&scene->world, 1100);
        EXPECT((scene->inboxes[3].notices > 0) == publishes && scene->inboxes[3].count == 0);
        EXPECT(scene->inboxes[1].notices == 0 && scene->inboxes[2].notices == 0);
        EXPECT(broadcasts_deadline(sender(scene)->links) == UINT64_MAX);
        close_scene(scene);
    }
}

TEST(a_node_that_the_sender_cannot_reach_learns_of_its_loss_from_another)
{
    struct scene *scene = open_scene();
    scene->tag = PUBLICATION_TAG;
    scene->deaf = 3;
    scene->hears_others = true;
    (void)send_sized(scene, 8);
    world_run_for(&scene->world, BROADCAST_KEEP_MS - 100);
    EXPECT(scene->inboxes[3].notices == 0);
    world_run_for(&scene->world, 200);
    EXPECT(scene->inboxes[3].notices == 1 && scene->inboxes[3].age_ms >= BROADCAST_KEEP_MS);
    close_scene(scene);
}

TEST(only_a_node_that_lacks_the_last_publication_of_a_dead_sender_learns_of_it)
{
    for (node_id deaf = 0; deaf <= 3; deaf += 3) {
        struct scene *scene = open_scene();
        scene->tag = PUBLICATION_TAG;
        scene->deaf = deaf;
        scene->hears_others = true;
        (void)wait_for(scene, send_sized(scene, 8));
        world_crash(&scene->world, 1, SIZE_MAX);
        world_run_for(&scene->world, 1000);
        EXPECT(scene->inboxes[3].notices == (deaf == 3) && scene->inboxes[2].notices == 0);
        close_scene(scene);
    }
}

TEST(a_sender_that_was_cut_off_has_missed_none_of_its_own_publications)
{
    struct scene *scene = open_scene();
    scene->tag = PUBLICATION_TAG;
    (void)wait_for(scene, send_sized(scene, 8));
    scene->deaf = 1;
    broadcasts_peer_lost(scene->world.places[2].node->links, 1);
    world_run_for(&scene->world, (uint64_t)2 * BROADCAST_KEEP_MS);
    scene->deaf = NODE_NONE;
    world_run_for(&scene->world, 2000);
    EXPECT(scene->inboxes[1].notices == 0 && scene->inboxes[3].notices == 0);
    close_scene(scene);
}

TEST(a_restarted_node_learns_when_it_has_last_missed_a_publication)
{
    struct scene *scene = open_scene();
    scene->tag = PUBLICATION_TAG;
    world_crash(&scene->world, 3, SIZE_MAX);
    (void)wait_for(scene, send_sized(scene, 8));
    world_run_for(&scene->world, 3000);
    world_start(&scene->world, 3);
    listen_at(scene, 3);
    world_run_for(&scene->world, 1000);
    const struct inbox *inbox = &scene->inboxes[3];
    EXPECT(inbox->notices == 1 && inbox->age_ms >= 3000 && inbox->age_ms < 4100 &&
           inbox->count == 0);
    close_scene(scene);
}

TEST(a_node_that_returns_to_an_idle_sender_learns_of_a_dropped_publication)
{
    struct scene *scene = open_scene();
    scene->tag = PUBLICATION_TAG;
    world_crash(&scene->world, 3, SIZE_MAX);
    (void)wait_for(scene, send_sized(scene, 8));
    world_crash(&scene->world, 2, SIZE_MAX);
    world_run_for(&scene->world, (uint64_t)3 * BROADCAST_KEEP_MS);
    world_start(&scene->world, 3);
    listen_at(scene, 3);
    world_run_for(&scene->world, 1000);
    EXPECT(scene->inboxes[3].notices == 1 && scene->inboxes[3].age_ms >= BROADCAST_KEEP_MS);
    close_scene(scene);
}

TEST(a_dead_node_is_not_waited_for_and_its_next_process_gets_nothing_old)
{
    struct scene *scene = open_scene();
    world_crash(&scene->world, 3, SIZE_MAX);
    EXPECT(wait_for(scene, send_sized(scene, 8)) < 10);
    EXPECT(scene->calls[1].answered_by == BUT_NODE_3);
    world_start(&scene->world, 3);
    listen_at(scene, 3);
    (void)wait_for(scene, send_sized(scene, 8));
    EXPECT(scene->calls[2].answered_by == ALL_NODES && scene->inboxes[3].count == 1);
    close_scene(scene);
}

TEST(the_queue_is_bounded_and_only_messages_that_have_ended_make_room)
{
    struct scene *scene = open_scene();
    scene->deaf = 3;
    while (links_broadcast_has_room(sender(scene)->links, LARGE_SIZE)) {
        (void)send_sized(scene, LARGE_SIZE);
    }
    EXPECT(scene->sent == BROADCAST_QUEUE_MAX / LARGE_SIZE - 1);
    links_broadcast_cancel(sender(scene)->links, &scene->calls[1].broadcast);
    (void)wait_for(scene, &scene->calls[scene->sent]);
    EXPECT(!scene->calls[1].is_done && scene->inboxes[2].count == scene->sent);
    EXPECT(links_broadcast_has_room(sender(scene)->links, LARGE_SIZE));
    EXPECT(broadcasts_dropped(sender(scene)->links) == 1);
    close_scene(scene);
}

TEST(malformed_batches_and_acknowledgements_change_nothing)
{
    struct scene *scene = open_scene();
    struct prng prng;
    prng_init(&prng, 66);
    struct node *node = scene->world.places[2].node;
    links_set_receiver(node->links, NULL, NULL);
    const struct peer_header header = {.from_incarnation = 1};
    for (size_t round = 0; round < 2000; round++) {
        uint8_t body[40] = {0};
        for (size_t i = 0; i < 4; i++) {
            body[prng_below(&prng, sizeof body)] = (uint8_t)prng_below(&prng, i == 0 ? 256 : 3);
        }
        struct reader batch = reader_of(bytes_of(body, prng_below(&prng, sizeof body + 1)));
        struct reader acknowledgement = batch;
        broadcasts_receive(node->links, 3, &header, &batch);
        broadcasts_acknowledged(sender(scene)->links, 3, &header, &acknowledgement);
    }
    listen_at(scene, 2);
    (void)wait_for(scene, send_sized(scene, 8));
    EXPECT(scene->calls[1].answered_by == ALL_NODES);
    close_scene(scene);
}

TEST(a_start_that_was_refused_does_not_hide_the_next_one)
{
    struct scene *scene = open_scene();
    struct links *links = sender(scene)->links;
    world_run_for(&scene->world, 3000);
    const struct peer_header refused = {
        .from_incarnation = scene->world.places[2].node->ctx->identity.incarnation + 1};
    uint8_t empty_batch[20];
    struct writer w = writer_of(empty_batch, sizeof empty_batch);
    write_u64(&w, 0);
    write_u64(&w, 1);
    write_u32(&w, 0);
    struct reader r = reader_of(bytes_of(empty_batch, sizeof empty_batch));
    broadcasts_receive(links, 2, &refused, &r);
    (void)send_sized(scene, 8);
    world_run_for(&scene->world, 3000);
    EXPECT(scene->inboxes[2].count == 1);
    close_scene(scene);
}
