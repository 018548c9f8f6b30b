/* Reads on both sides of the size up to which a request keeps its arguments without encoding. */
#include "harness/node_world.h"
#include "node/router/request/requests.h"

enum { KEYS_MAX = REQUEST_INLINE_ARGS + 1 };

/* EXISTS of `count` copies of a stored key, whose memory is overwritten after the submission. */
static bool is_found(struct world *world, node_id id, const char *key, size_t count)
{
    char lent[REQUEST_INLINE_BYTES + 1];
    const struct bytes name = bytes_of_text(key);
    memcpy(lent, name.data, name.size);
    struct bytes args[KEYS_MAX];
    for (size_t i = 0; i < count; i++) {
        args[i] = bytes_of(lent, name.size);
    }
    struct answer answer = {0};
    answer_ask(world, id, &answer,
               (struct request){.op = OP_EXISTS, .args = args, .arg_count = count}, 0);
    memset(lent, '?', sizeof lent);
    answer_wait(world, &answer);
    const bool has_all = answer.item.kind == REPLY_INTEGER && answer.item.integer == (int64_t)count;
    answer_deinit(&answer);
    REQUIRE(requests_load(world->places[id].node->router).bytes == 0);
    return has_all;
}

TEST(a_read_keeps_its_arguments_at_the_leader_and_when_it_is_forwarded)
{
    struct world world;
    world_open(&world, 3);
    const node_id leader = world_settle(&world);
    const size_t sizes[] = {0, 1, REQUEST_INLINE_BYTES / 2, REQUEST_INLINE_BYTES,
                            REQUEST_INLINE_BYTES + 1};
    for (size_t i = 0; i < sizeof sizes / sizeof sizes[0]; i++) {
        char key[REQUEST_INLINE_BYTES + 2] = "";
        memset(key, 'k', sizes[i]);
        struct answer answer = {0};
        answer_set(&world, leader, &answer, key, "value");
        answer_wait(&world, &answer);
        answer_deinit(&answer);
        for (size_t count = 1; count <= KEYS_MAX; count++) {
            EXPECT(is_found(&world, leader, key, count));
            EXPECT(is_found(&world, world_other(&world, leader, leader), key, count));
        }
    }
    world_close(&world);
}
