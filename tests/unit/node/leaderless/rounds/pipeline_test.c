/* The leaderless requests of one connection depend on each other, answered or not. */
#include "harness/loose_world.h"
#include "harness/node_inside.h"

#include <stdio.h>

#define COUNT 12

static struct pipeline pipeline;
static struct token token;
static struct answer answers[COUNT];

static void key_at(size_t i, char out[16])
{
    (void)snprintf(out, 16, "key:%zu", i);
}

/* Sends a SET or a GET of each key, without waiting. */
static void send_all(node_id at, enum op op, enum level level)
{
    for (size_t i = 0; i < COUNT; i++) {
        char key[16];
        key_at(i, key);
        const struct bytes args[] = {bytes_of_text(key), bytes_of_text("v")};
        answers[i].request.pipeline = &pipeline;
        answers[i].request.token = &token;
        answer_ask(&world, at, &answers[i],
                   (struct request){.op = op,
                                    .level = level,
                                    .keyspace = loose,
                                    .args = args,
                                    .arg_count = op == OP_SET ? 2 : 1},
                   0);
    }
}

static void wait_for_all(const char *reply)
{
    for (size_t i = 0; i < COUNT; i++) {
        answer_wait(&world, &answers[i]);
        REQUIRE(answer_starts(&answers[i], reply));
    }
}

static void close_all(void)
{
    for (size_t i = 0; i < COUNT; i++) {
        answer_deinit(&answers[i]);
    }
    pipeline_deinit(&pipeline);
    token = (struct token){0};
    loose_close();
}

/* Whether a client that reads only the last key comes to depend on all the writes. */
static bool last_depends_on_all(node_id at)
{
    char key[16];
    key_at(COUNT - 1, key);
    struct token seen = {0};
    answer.request.token = &seen;
    bool has_all = loose_holds(at, LEVEL_CAUSAL, key, "v");
    answer.request.token = NULL;
    for (size_t i = 0; i < COUNT; i++) {
        has_all &= token_has(&seen, answers[i].request.group, answers[i].request.version);
    }
    return has_all;
}

TEST(a_write_depends_on_the_unanswered_writes_before_it)
{
    static const enum level LEVELS[] = {LEVEL_CAUSAL, LEVEL_QUORUM};
    for (size_t i = 0; i < 2; i++) {
        loose_open(3, 3, 4);
        loose_cut_off(3, true); /* Nothing becomes stable. */
        send_all(1, OP_SET, LEVELS[i]);
        for (size_t k = 0; k < COUNT; k++) {
            EXPECT(answers[k].request.state == REQUEST_COORDINATED); /* They share their waits. */
        }
        wait_for_all("OK");
        EXPECT(last_depends_on_all(1));
        close_all();
    }
}

TEST(it_does_so_also_if_some_of_them_go_to_other_nodes)
{
    loose_open(4, 2, 8);
    send_all(1, OP_SET, LEVEL_CAUSAL);
    wait_for_all("OK");
    size_t forwarded = 0;
    for (size_t i = 0; i < COUNT; i++) {
        forwarded += answers[i].request.forwarded_to != NODE_NONE;
        EXPECT(i == 0 || answers[i - 1].request.version.hlc < answers[i].request.version.hlc);
    }
    EXPECT(forwarded > 0 && forwarded < COUNT);
    close_all();
}

TEST(quorum_reads_run_together)
{
    loose_open(3, 3, 4);
    send_all(1, OP_SET, LEVEL_ALL);
    wait_for_all("OK");
    send_all(1, OP_GET, LEVEL_QUORUM);
    for (size_t i = 0; i < COUNT; i++) {
        EXPECT(answers[i].request.state == REQUEST_COORDINATED);
    }
    wait_for_all("v");
    close_all();
}
