/* sim/check/sequence: which histories one sequence explains. */
#include "base/prng.h"
#include "harness/test.h"
#include "sim/check/sequence/model.h"

#include <stdio.h>

enum { X, Y, JOBS = SEQUENCE_STRINGS, MORE_JOBS, WIDE = SEQUENCE_WIDE, FAR_X = SEQUENCE_NAMES };
enum { A, B, C, CONNECTIONS };

#define WIDTH 300
/* A step on one key. The history's tokens are 1 to 9. */
#define ON(verb, key, token)       ((struct sequence_step){verb, key, key, token, false})
#define BETWEEN(verb, key, target) ((struct sequence_step){verb, key, target, 0, false})
#define GET(key)                   ON(STEP_READ, key, 0)
#define SET(key, token)            ON(STEP_SET, key, token)
#define ADD(key, token)            ON(STEP_APPEND, key, token)

static struct sequence history;

static void begin(void)
{
    history = (struct sequence){.width = WIDTH, .connection_count = CONNECTIONS, .token_count = 9};
}

static uint32_t send_one(uint32_t connection, struct sequence_step step)
{
    return sequence_send(&history, &(struct sequence_command){
                                       .connection = connection, .step_count = 1, .steps = {step}});
}

static uint32_t send_two(uint32_t connection, struct sequence_step one, struct sequence_step two)
{
    return sequence_send(
        &history,
        &(struct sequence_command){.connection = connection, .step_count = 2, .steps = {one, two}});
}

static void answer(uint32_t number, const char *reply)
{
    sequence_end(&history, number, SEQUENCE_ANSWERED, bytes_of_text(reply));
}

static void end_in_error(uint32_t number, enum sequence_outcome outcome)
{
    sequence_end(&history, number, outcome, bytes_of_text(""));
}

static void call(uint32_t connection, struct sequence_step step, const char *reply)
{
    answer(send_one(connection, step), reply);
}

/* Ends the history. A history without a sequence must be refuted, not given up on. */
static bool is_explained(void)
{
    struct violation violation = {0};
    (void)sequence_check(&history, &violation);
    sequence_deinit(&history);
    REQUIRE(!violation.found || strstr(violation.reason, "no sequence explains") != NULL);
    return !violation.found;
}

TEST(an_empty_history_is_explained)
{
    begin();
    EXPECT(is_explained());
}

TEST(the_model_answers_as_redis_does)
{
    begin();
    call(A, ADD(X, 1), "6");
    call(A, ADD(X, 2), "12");
    call(A, ON(STEP_SWAP, X, 3), "00001;00002;");
    call(A, GET(JOBS), "");
    call(A, ADD(JOBS, 4), "1");
    call(A, ADD(JOBS, 5), "2");
    call(A, GET(JOBS), "00004;,00005;");
    call(A, BETWEEN(STEP_SHIFT, JOBS, MORE_JOBS), "00004;");
    call(A, SET(WIDE, 6), "OK");
    call(A, ON(STEP_KEYS, X, 0), "1,0,0,0,0,0,1,1,0,0,300");
    call(A, BETWEEN(STEP_POP, MORE_JOBS, JOBS), "00004;");
    call(A, BETWEEN(STEP_POP, MORE_JOBS, JOBS), "00005;");
    call(A, BETWEEN(STEP_POP, MORE_JOBS, JOBS), "(nil)");
    call(A, BETWEEN(STEP_COPY, X, FAR_X), "1");
    call(A, BETWEEN(STEP_MOVE, X, FAR_X), "0");
    call(A, BETWEEN(STEP_DELETE, WIDE, X), "301");
    call(A, ON(STEP_SIZE, X, 0), "0");
    call(A, BETWEEN(STEP_MOVE, FAR_X, X), "1");
    call(A, ON(STEP_LENGTH, X, 0), "6");
    call(A, ON(STEP_TAKE, X, 0), "00003;");
    call(A, GET(X), "(nil)");
    EXPECT(is_explained());
}

static bool explains_worker(const char *record)
{
    begin();
    const uint32_t set = send_one(A, SET(X, 1));
    const uint32_t push = send_one(A, ADD(JOBS, 2));
    call(B, ON(STEP_POP, JOBS, 0), "00002;");
    call(B, GET(X), record);
    answer(set, "OK");
    answer(push, "1");
    return is_explained();
}

TEST(a_job_cannot_be_popped_before_the_write_that_was_sent_ahead_of_it)
{
    EXPECT(explains_worker("00001;"));
    EXPECT(!explains_worker("(nil)"));
}

static bool explains_crossing(const char *finals)
{
    begin();
    send_one(A, SET(X, 1));
    send_one(A, SET(Y, 2));
    send_one(B, SET(Y, 3));
    send_one(B, SET(X, 4));
    for (uint32_t number = 1; number <= 4; number++) {
        answer(number, "OK");
    }
    answer(send_two(C, GET(X), GET(Y)), finals);
    return is_explained();
}

TEST(crossing_writes_cannot_both_keep_their_first)
{
    EXPECT(explains_crossing("00001;,00002;"));
    EXPECT(explains_crossing("00004;,00002;"));
    EXPECT(explains_crossing("00004;,00003;"));
    EXPECT(!explains_crossing("00001;,00003;"));
}

static bool explains_reads(const char *first, const char *second)
{
    begin();
    const uint32_t read = send_one(B, GET(Y));
    send_one(B, GET(X));
    call(A, SET(X, 1), "OK");
    call(A, SET(Y, 2), "OK");
    answer(read, first);
    answer(read + 1, second);
    return is_explained();
}

TEST(pipelined_reads_do_not_go_back_in_time)
{
    EXPECT(explains_reads("(nil)", "(nil)"));
    EXPECT(explains_reads("00002;", "00001;"));
    EXPECT(!explains_reads("00002;", "(nil)"));
}

TEST(a_read_sees_what_another_connection_had_finished)
{
    begin();
    call(A, SET(X, 1), "OK");
    call(B, GET(X), "(nil)");
    EXPECT(!is_explained());
}

TEST(a_read_sees_no_write_that_is_sent_later)
{
    begin();
    call(B, GET(X), "00001;");
    send_one(A, SET(X, 1));
    EXPECT(!is_explained());
}

static bool explains_loss(const char *finals)
{
    begin();
    send_one(A, SET(X, 1));
    send_one(A, SET(FAR_X, 2));
    answer(send_two(B, GET(X), GET(FAR_X)), "(nil),(nil)");
    answer(send_two(B, GET(X), GET(FAR_X)), finals);
    return is_explained();
}

TEST(a_lost_connection_leaves_a_prefix_at_any_later_time)
{
    EXPECT(explains_loss("(nil),(nil)"));
    EXPECT(explains_loss("00001;,(nil)"));
    EXPECT(explains_loss("00001;,00002;"));
    EXPECT(!explains_loss("(nil),00002;"));
}

static bool explains_error(enum sequence_outcome outcome, const char *first, const char *second)
{
    begin();
    end_in_error(send_one(A, SET(X, 1)), outcome);
    call(A, SET(Y, 2), "OK");
    call(B, GET(X), first);
    call(B, GET(X), second);
    return is_explained();
}

TEST(a_write_of_unknown_outcome_is_in_its_place_or_absent)
{
    EXPECT(explains_error(SEQUENCE_UNKNOWN, "(nil)", "(nil)"));
    EXPECT(explains_error(SEQUENCE_UNKNOWN, "00001;", "00001;"));
    EXPECT(!explains_error(SEQUENCE_UNKNOWN, "(nil)", "00001;"));
}

TEST(a_refused_write_is_absent)
{
    EXPECT(explains_error(SEQUENCE_REFUSED, "(nil)", "(nil)"));
    EXPECT(!explains_error(SEQUENCE_REFUSED, "00001;", "00001;"));
}

static bool explains_missing_jobs(uint32_t lost_pops)
{
    begin();
    for (uint32_t i = 0; i < lost_pops; i++) {
        send_one(A, ON(STEP_POP, JOBS, 0));
    }
    call(B, ADD(JOBS, 1), "1");
    call(B, ADD(JOBS, 2), "2");
    call(B, GET(JOBS), "");
    return is_explained();
}

TEST(an_unanswered_pop_explains_one_missing_job)
{
    EXPECT(explains_missing_jobs(2));
    EXPECT(!explains_missing_jobs(1));
}

static bool explains_voucher(const char *in_source, const char *moved, const char *in_target)
{
    begin();
    call(A, SET(X, 1), "OK");
    const uint32_t move = send_one(A, BETWEEN(STEP_MOVE, X, FAR_X));
    call(B, ON(STEP_TAKE, FAR_X, 0), in_target);
    call(C, ON(STEP_TAKE, X, 0), in_source);
    answer(move, moved);
    return is_explained();
}

TEST(a_moved_key_is_taken_once)
{
    EXPECT(explains_voucher("(nil)", "1", "00001;"));
    EXPECT(explains_voucher("00001;", "0", "(nil)"));
    EXPECT(!explains_voucher("00001;", "0", "00001;"));
    EXPECT(!explains_voucher("00001;", "1", "00001;"));
}

static bool explains_flush(const char *finals)
{
    begin();
    struct sequence_step second = ON(STEP_FLUSH, FAR_X, 0);
    second.is_silent = true;
    const uint32_t flush = send_two(A, ON(STEP_FLUSH, X, 0), second);
    call(B, SET(X, 1), "OK");
    call(B, SET(FAR_X, 2), "OK");
    answer(flush, "OK");
    answer(send_two(B, GET(X), GET(FAR_X)), finals);
    return is_explained();
}

TEST(flushall_keeps_no_write_that_is_older_than_one_it_deletes)
{
    EXPECT(explains_flush("(nil),00002;"));
    EXPECT(!explains_flush("00001;,(nil)"));
}

static bool explains_size(const char *size)
{
    begin();
    call(A, ADD(JOBS, 1), "1");
    const uint32_t count = send_one(B, ON(STEP_SIZE, X, 0));
    call(A, BETWEEN(STEP_SHIFT, JOBS, MORE_JOBS), "00001;");
    call(A, SET(WIDE, 2), "OK");
    answer(count, size);
    return is_explained();
}

TEST(dbsize_is_that_of_one_moment)
{
    EXPECT(explains_size("1"));
    EXPECT(explains_size("301"));
    EXPECT(!explains_size("0"));
    EXPECT(!explains_size("2"));
    EXPECT(!explains_size("150"));
}

static bool explains_repeat(const char *length, const char *list)
{
    begin();
    struct sequence_command push = {.connection = A, .step_count = 1, .steps = {ADD(JOBS, 1)}};
    push.repeats = sequence_send(&history, &push);
    push.connection = B;
    send_one(C, ADD(JOBS, 2));
    answer(sequence_send(&history, &push), length);
    call(B, GET(JOBS), list);
    return is_explained();
}

TEST(a_repeated_request_id_runs_once_and_gets_the_first_reply)
{
    EXPECT(explains_repeat("1", "00001;,00002;"));
    EXPECT(explains_repeat("2", "00002;,00001;"));
    EXPECT(!explains_repeat("2", "00001;,00002;"));
    EXPECT(!explains_repeat("3", "00001;,00002;,00001;"));
}

/* ---- long histories of a correct server ---- */

#define DEPTH_MAX 12

struct random_client {
    uint32_t connection;
    uint32_t first; /* The number of its pipeline's first command. */
    uint32_t count;
    uint32_t run_count;
    bool is_lost; /* It gets no replies, and only a part of its pipeline runs. */
    struct buf replies[DEPTH_MAX];
};

static void send_random(struct random_client *client, struct prng *prng)
{
    static const enum step_verb VERBS[] = {STEP_READ,   STEP_READ,   STEP_READ,  STEP_LENGTH,
                                           STEP_SIZE,   STEP_SET,    STEP_POP,   STEP_DELETE,
                                           STEP_APPEND, STEP_APPEND, STEP_APPEND};
    client->connection = client->is_lost ? sequence_connect(&history) : client->connection;
    client->first = (uint32_t)history.count + 1;
    client->count = (uint32_t)prng_between(prng, 1, DEPTH_MAX);
    client->run_count = 0;
    for (uint32_t i = 0; i < client->count; i++) {
        const enum step_verb verb = VERBS[prng_below(prng, sizeof VERBS / sizeof VERBS[0])];
        const bool is_list = verb == STEP_POP || (verb != STEP_SET && prng_chance(prng, 1, 2));
        const uint32_t key = (is_list ? JOBS : X) + (uint32_t)prng_below(prng, 3);
        const bool stores = verb == STEP_SET || verb == STEP_APPEND;
        send_one(client->connection, ON(verb, key, stores ? sequence_new_token(&history) : 0));
    }
    client->is_lost = prng_chance(prng, 1, 8);
    client->count = client->is_lost ? (uint32_t)prng_below(prng, client->count) : client->count;
}

static void make_random_history(uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, seed);
    struct redis_model model = {.width = WIDTH};
    struct redis_state state = {0};
    struct random_client clients[CONNECTIONS] = {
        {.connection = A}, {.connection = B}, {.connection = C}};
    begin();
    while (history.count < 1000) {
        struct random_client *client = &clients[prng_below(&prng, CONNECTIONS)];
        if (client->run_count < client->count) {
            const uint32_t number = client->first + client->run_count;
            redis_model_run(&model, &state, &history.records[number - 1].command, 0);
            buf_clear(&client->replies[client->run_count]);
            buf_append(&client->replies[client->run_count++], buf_bytes(&model.reply));
            continue;
        }
        for (uint32_t i = 0; i < client->count && !client->is_lost; i++) {
            sequence_end(&history, client->first + i, SEQUENCE_ANSWERED,
                         buf_bytes(&client->replies[i]));
        }
        send_random(client, &prng);
    }
    for (size_t i = 0; i < (size_t)CONNECTIONS * DEPTH_MAX; i++) {
        buf_deinit(&clients[i / DEPTH_MAX].replies[i % DEPTH_MAX]);
    }
    redis_model_deinit(&model);
}

TEST(long_histories_of_a_correct_server_with_lost_connections_are_explained)
{
    for (uint64_t seed = 0; seed < 20; seed++) {
        make_random_history(seed);
        struct violation violation = {0};
        (void)sequence_check(&history, &violation);
        if (violation.found) {
            printf("# seed %u: %s\n", (unsigned)seed, violation.reason);
        }
        EXPECT(!violation.found);
        sequence_deinit(&history);
    }
}
