/* libquorate against servers that lose answers, send clients around, or talk nonsense. */
#include "base/os/clock.h"
#include "base/prng.h"
#include "harness/fake_server.h"
#include "harness/test.h"

#include <poll.h>
#include <quorate/quorate.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define TURNS_MAX 20000

static struct fake_server here;
static struct fake_server there;

struct outcome {
    int calls;
    int result;
    char text[64]; /* Of a reply of bytes. */
};

static void on_answer(struct quorate *db,
                      int result,
                      const struct quorate_reply *reply,
                      void *context)
{
    struct outcome *outcome = context;
    const struct quorate_bytes bytes = quorate_reply_bytes(reply);
    REQUIRE((result == QUORATE_OK) == (reply != NULL));
    REQUIRE(result == QUORATE_OK || quorate_error(db)[0] != '\0');
    REQUIRE(quorate_get(db, quorate_text("a"), NULL, NULL, NULL) == QUORATE_MISUSE);
    REQUIRE(quorate_poll(db, 0) == QUORATE_MISUSE);
    quorate_close(db); /* Without effect here. */
    outcome->calls++;
    outcome->result = result;
    (void)snprintf(outcome->text, sizeof outcome->text, "%.*s", (int)bytes.size,
                   (const char *)bytes.data);
}

static struct quorate *open_at(const struct fake_server *node)
{
    char address[32];
    struct quorate *db = NULL;
    (void)snprintf(address, sizeof address, "127.0.0.1:%d", node->port);
    REQUIRE(quorate_open(address, &db) == QUORATE_OK);
    REQUIRE(quorate_set_timeout(db, 3000) == QUORATE_OK);
    return db;
}

static void begin(struct quorate *db, const char *name, const char *key, struct outcome *outcome)
{
    const struct quorate_bytes words[] = {quorate_text(name), quorate_text(key), quorate_text("1")};
    *outcome = (struct outcome){0};
    REQUIRE(quorate_send(db, words, strcmp(name, "GET") == 0 ? 2 : 3, NULL, on_answer, outcome) ==
            QUORATE_OK);
}

/* Until nothing is in flight. */
static void finish(struct quorate *db)
{
    for (int i = 0; i < TURNS_MAX && quorate_poll(db, 1) > 0; i++) {
        fake_server_serve(&here);
        fake_server_serve(&there);
    }
    REQUIRE(quorate_poll(db, 0) == 0);
}

static struct outcome run(struct quorate *db, const char *name, const char *key)
{
    struct outcome outcome;
    begin(db, name, key, &outcome);
    finish(db);
    REQUIRE(outcome.calls == 1);
    return outcome;
}

/* ---- what servers see ---- */

struct seen {
    int writes;
    int losses;   /* So many answers to writes are lost. */
    char id[64];  /* REQID of the last write. */
    bool differs; /* Two writes had different ones. */
    char log[600];
};

static void note_words(struct seen *seen, const struct bytes *words, size_t count)
{
    size_t size = strlen(seen->log);
    for (size_t i = 0; i < count && i < 2; i++) {
        size += (size_t)snprintf(seen->log + size, sizeof seen->log - size, "%.*s%s",
                                 (int)words[i].size, (const char *)words[i].data,
                                 i + 1 < count && i == 0 ? " " : ";");
        REQUIRE(size < sizeof seen->log);
    }
}

static size_t lossy(struct fake_server *node,
                    const struct bytes *words,
                    size_t count,
                    char out[FAKE_ANSWER_SIZE])
{
    struct seen *seen = node->context;
    note_words(seen, words, count);
    if (bytes_equal_word(words[0], "INCRBY") || bytes_equal_word(words[0], "SET")) {
        char id[64] = "";
        if (count >= 5 && bytes_equal_word(words[count - 2], "REQID")) {
            (void)snprintf(id, sizeof id, "%.*s", (int)words[count - 1].size,
                           (const char *)words[count - 1].data);
        }
        seen->differs = seen->differs || (seen->writes > 0 && strcmp(id, seen->id) != 0);
        memcpy(seen->id, id, sizeof id);
        if (seen->writes++ < seen->losses) {
            return FAKE_CLOSE;
        }
    }
    return fake_server_usual(node, words, count, out);
}

static void open_nodes(fake_answer_fn answer, void *context)
{
    fake_server_init(&here, answer, context);
    fake_server_init(&there, answer, context);
    there.leader_port = here.port;
}

static void close_nodes(void)
{
    fake_server_deinit(&here);
    fake_server_deinit(&there);
}

/* ---- cases ---- */

TEST(a_write_whose_answer_is_lost_is_sent_again_with_the_same_id)
{
    struct seen seen = {.losses = 2};
    open_nodes(lossy, &seen);
    struct quorate *db = open_at(&here);
    EXPECT(run(db, "INCRBY", "a").result == QUORATE_OK);
    EXPECT(seen.writes == 3 && !seen.differs);
    EXPECT(strncmp(seen.id, "17000000", 8) == 0); /* By the cluster's clock, not ours. */
    quorate_close(db);
    close_nodes();
}

TEST(without_an_id_no_write_is_repeated_not_even_a_set)
{
    struct seen seen = {.losses = 1};
    open_nodes(lossy, &seen);
    here.engine = "leaderless";
    struct quorate *db = open_at(&here);
    EXPECT(run(db, "INCRBY", "a").result == QUORATE_UNKNOWN);
    EXPECT(seen.writes == 1 && seen.id[0] == '\0');
    seen = (struct seen){.losses = 1};
    /* A node that was paused could carry out the first one after a later write. */
    EXPECT(run(db, "SET", "a").result == QUORATE_UNKNOWN);
    EXPECT(seen.writes == 1);
    quorate_close(db);
    close_nodes();
}

static size_t sends_away(struct fake_server *node,
                         const struct bytes *words,
                         size_t count,
                         char out[FAKE_ANSWER_SIZE])
{
    if (bytes_equal_word(words[0], "GET") && node == &here) {
        return (size_t)snprintf(out, FAKE_ANSWER_SIZE, "-MOVED 15495 127.0.0.1:%d\r\n", there.port);
    }
    return fake_server_usual(node, words, count, out);
}

TEST(who_is_sent_elsewhere_goes_there)
{
    open_nodes(sends_away, NULL);
    struct quorate *db = open_at(&here);
    const struct outcome outcome = run(db, "GET", "a");
    EXPECT(outcome.result == QUORATE_OK && strcmp(outcome.text, "a") == 0);
    quorate_close(db);
    close_nodes();
}

/* Sends parts of a transaction away; what was not queued makes EXEC fail. */
static size_t sends_parts_away(struct fake_server *node,
                               const struct bytes *words,
                               size_t count,
                               char out[FAKE_ANSWER_SIZE])
{
    const char *text = NULL;
    if (bytes_equal_word(words[0], "EXEC")) {
        text = node == &here ? "-EXECABORT Transaction discarded\r\n" : "*1\r\n:1\r\n";
    } else if (bytes_equal_word(words[0], "INCRBY") && node == &here) {
        return (size_t)snprintf(out, FAKE_ANSWER_SIZE, "-MOVED 15495 127.0.0.1:%d\r\n", there.port);
    }
    return text != NULL ? (size_t)snprintf(out, FAKE_ANSWER_SIZE, "%s", text)
                        : fake_server_usual(node, words, count, out);
}

TEST(a_transaction_follows_its_leader_as_a_whole)
{
    struct outcome outcome = {0};
    const struct quorate_bytes words[] = {quorate_text("INCRBY"), quorate_text("a"),
                                          quorate_text("1")};
    const struct quorate_words command = {words, 3};
    open_nodes(sends_parts_away, NULL);
    struct quorate *db = open_at(&here);
    EXPECT(quorate_send_transaction(db, &command, 1, NULL, on_answer, &outcome) == QUORATE_OK);
    finish(db);
    EXPECT(outcome.calls == 1 && outcome.result == QUORATE_OK);
    quorate_close(db);
    close_nodes();
}

/* Each answers the requests of its own keys: "a" here, "b" there. */
static size_t halves(struct fake_server *node,
                     const struct bytes *words,
                     size_t count,
                     char out[FAKE_ANSWER_SIZE])
{
    if (node == &there) {
        note_words(node->context, words, count);
    }
    if (bytes_equal_word(words[0], "CLUSTER")) {
        return (size_t)snprintf(out, FAKE_ANSWER_SIZE,
                                "*2\r\n*3\r\n:0\r\n:9999\r\n*2\r\n$9\r\n127.0.0.1\r\n:%d\r\n"
                                "*3\r\n:10000\r\n:16383\r\n*2\r\n$9\r\n127.0.0.1\r\n:%d\r\n",
                                there.port, here.port);
    }
    return fake_server_usual(node, words, count, out);
}

TEST(what_one_node_was_seen_to_have_is_told_to_the_next)
{
    char wanted[64];
    struct seen seen = {0};
    open_nodes(halves, &seen);
    struct quorate *db = open_at(&here);
    EXPECT(quorate_set_level(db, QUORATE_CAUSAL, 0) == QUORATE_OK);
    EXPECT(run(db, "SET", "a").result == QUORATE_OK);
    EXPECT(run(db, "GET", "b").result == QUORATE_OK);
    (void)snprintf(wanted, sizeof wanted, "Q.AFTER token-of-%d;GET b;Q.TOKEN;", here.port);
    EXPECT(strstr(seen.log, wanted) != NULL);
    EXPECT(run(db, "GET", "b").result == QUORATE_OK); /* It need not be told twice. */
    EXPECT(strstr(strstr(seen.log, wanted) + 1, "Q.AFTER") == NULL);
    quorate_close(db);
    close_nodes();
}

/* There is one that has never heard of the tokens of here. */
static size_t halves_of_two(struct fake_server *node,
                            const struct bytes *words,
                            size_t count,
                            char out[FAKE_ANSWER_SIZE])
{
    const size_t size = halves(node, words, count, out);
    return node == &there && bytes_equal_word(words[0], "Q.AFTER")
               ? (size_t)snprintf(out, FAKE_ANSWER_SIZE,
                                  "-ERR that is no token of this cluster\r\n")
               : size;
}

TEST(a_token_that_is_refused_is_dropped_and_costs_no_connection)
{
    struct seen seen = {0};
    open_nodes(halves_of_two, &seen);
    struct quorate *db = open_at(&here);
    EXPECT(quorate_set_level(db, QUORATE_CAUSAL, 0) == QUORATE_OK);
    EXPECT(run(db, "SET", "a").result == QUORATE_OK);
    EXPECT(run(db, "INCRBY", "b").result == QUORATE_OK);
    EXPECT(run(db, "INCRBY", "b").result == QUORATE_OK);
    const char *after = strstr(seen.log, "Q.AFTER");
    EXPECT(after != NULL && strstr(after + 1, "Q.AFTER") == NULL);
    EXPECT(strstr(after, "INCRBY b;Q.TOKEN;INCRBY b;Q.TOKEN;") != NULL);
    EXPECT(strstr(after, "SELECT") == NULL); /* It is the same connection. */
    quorate_close(db);
    close_nodes();
}

/* As halves_of_two, but only a linearizable read finds the value. */
static size_t lagging(struct fake_server *node,
                      const struct bytes *words,
                      size_t count,
                      char out[FAKE_ANSWER_SIZE])
{
    if (!bytes_equal_word(words[0], "GET")) {
        return halves_of_two(node, words, count, out);
    }
    return (size_t)snprintf(out, FAKE_ANSWER_SIZE, "$3\r\n%s\r\n",
                            bytes_equal_word(words[count - 1], "LINEARIZABLE") ? "new" : "old");
}

TEST(a_read_behind_a_refused_token_is_repeated_as_a_linearizable_one)
{
    struct seen seen = {0};
    open_nodes(lagging, &seen);
    struct quorate *db = open_at(&here);
    EXPECT(quorate_set_level(db, QUORATE_CAUSAL, 0) == QUORATE_OK);
    EXPECT(run(db, "SET", "a").result == QUORATE_OK);
    EXPECT(strcmp(run(db, "GET", "b").text, "new") == 0);
    quorate_close(db);
    close_nodes();
}

static size_t silent(struct fake_server *node,
                     const struct bytes *words,
                     size_t count,
                     char out[FAKE_ANSWER_SIZE])
{
    const bool is_data = bytes_equal_word(words[0], "GET") || bytes_equal_word(words[0], "INCRBY");
    return is_data ? 0 : fake_server_usual(node, words, count, out);
}

TEST(when_the_time_is_up_it_is_said_what_may_have_happened)
{
    open_nodes(silent, NULL);
    struct quorate *db = open_at(&here);
    EXPECT(quorate_set_timeout(db, 300) == QUORATE_OK);
    const uint64_t began_ms = clock_monotonic_ms();
    EXPECT(run(db, "GET", "a").result == QUORATE_UNAVAILABLE);
    EXPECT(run(db, "INCRBY", "a").result == QUORATE_UNKNOWN);
    EXPECT(clock_monotonic_ms() - began_ms < 3000);
    quorate_close(db);
    close_nodes();
}

TEST(a_write_that_was_sent_in_part_when_the_time_is_up_is_in_doubt)
{
    static char value[8 * 1024 * 1024]; /* More than sockets take while nobody reads. */
    struct outcome outcome = {0};
    const struct quorate_bytes words[] = {
        quorate_text("SET"), quorate_text("a"), {value, sizeof value}};
    struct quorate_options options = QUORATE_OPTIONS_INIT;
    open_nodes(fake_server_usual, NULL);
    struct quorate *db = open_at(&here);
    EXPECT(run(db, "GET", "a").result == QUORATE_OK);
    options.timeout_ms = 700; /* The value is copied first. */
    EXPECT(quorate_send(db, words, 3, &options, on_answer, &outcome) == QUORATE_OK);
    for (int i = 0; i < TURNS_MAX && quorate_poll(db, 1) > 0; i++) {
    }
    EXPECT(outcome.calls == 1 && outcome.result == QUORATE_UNKNOWN);
    quorate_close(db);
    close_nodes();
}

static size_t full(struct fake_server *node,
                   const struct bytes *words,
                   size_t count,
                   char out[FAKE_ANSWER_SIZE])
{
    (void)node;
    (void)words;
    (void)count;
    return (size_t)snprintf(out, FAKE_ANSWER_SIZE, "-ERR max number of clients reached\r\n");
}

static void on_refusal(struct quorate *db,
                       int result,
                       const struct quorate_reply *reply,
                       void *context)
{
    (void)reply;
    *(bool *)context = result == QUORATE_UNAVAILABLE &&
                       strstr(quorate_error(db), "max number of clients reached") != NULL;
}

TEST(why_no_node_takes_a_client_is_told)
{
    bool is_told = false;
    const struct quorate_bytes words[] = {quorate_text("GET"), quorate_text("a")};
    open_nodes(full, NULL);
    struct quorate *db = open_at(&here);
    EXPECT(quorate_set_timeout(db, 300) == QUORATE_OK);
    EXPECT(quorate_send(db, words, 2, NULL, on_refusal, &is_told) == QUORATE_OK);
    finish(db);
    EXPECT(is_told);
    quorate_close(db);
    close_nodes();
}

/* Tells nobody what it has shown them. */
static size_t without_tokens(struct fake_server *node,
                             const struct bytes *words,
                             size_t count,
                             char out[FAKE_ANSWER_SIZE])
{
    return bytes_equal_word(words[0], "Q.TOKEN") ? 0 : fake_server_usual(node, words, count, out);
}

TEST(what_was_answered_is_done_though_its_token_never_comes)
{
    struct outcome outcome;
    open_nodes(without_tokens, NULL);
    here.engine = "leaderless";
    struct quorate *db = open_at(&here);
    EXPECT(quorate_set_timeout(db, 300) == QUORATE_OK);
    EXPECT(run(db, "INCRBY", "a").result == QUORATE_OK);
    quorate_close(db);
    db = open_at(&here);
    begin(db, "INCRBY", "a", &outcome);
    for (int i = 0; i < 50; i++) {
        (void)quorate_poll(db, 1);
        fake_server_serve(&here);
    }
    quorate_close(db);
    EXPECT(outcome.calls == 1 && outcome.result == QUORATE_OK);
    close_nodes();
}

TEST(closing_a_handle_calls_back_whoever_waits)
{
    struct outcome read;
    struct outcome write;
    struct outcome unsent;
    open_nodes(silent, NULL);
    struct quorate *db = open_at(&here);
    begin(db, "INCRBY", "a", &write);
    begin(db, "GET", "a", &read);
    for (int i = 0; i < 50; i++) {
        (void)quorate_poll(db, 1);
        fake_server_serve(&here);
    }
    begin(db, "INCRBY", "b", &unsent);
    quorate_close(db);
    EXPECT(read.calls == 1 && read.result == QUORATE_CLOSED);
    EXPECT(write.calls == 1 && write.result == QUORATE_UNKNOWN);
    EXPECT(unsent.calls == 1 && unsent.result == QUORATE_CLOSED);
    close_nodes();
}

/* ---- descriptors ---- */

/* Has the client's sockets open, and not the server's. */
static pid_t fork_idle(void)
{
    int ready[2];
    char byte = 0;
    REQUIRE(pipe(ready) == 0);
    const pid_t child = fork();
    REQUIRE(child >= 0);
    if (child == 0) {
        close_nodes();
        (void)!write(ready[1], &byte, 1);
        (void)alarm(60);
        for (;;) {
            (void)pause();
        }
    }
    REQUIRE(read(ready[0], &byte, 1) == 1);
    (void)close(ready[0]);
    (void)close(ready[1]);
    return child;
}

TEST(a_connection_that_ends_is_forgotten_though_a_child_has_its_socket)
{
    struct seen seen = {0};
    open_nodes(lossy, &seen);
    struct quorate *db = open_at(&here);
    EXPECT(run(db, "GET", "a").result == QUORATE_OK);
    const pid_t child = fork_idle();
    seen.losses = 1;
    EXPECT(run(db, "SET", "a").result == QUORATE_OK);
    EXPECT(seen.writes == 2);
    EXPECT(run(db, "GET", "a").result == QUORATE_OK);
    struct pollfd descriptor = {.fd = quorate_descriptor(db), .events = POLLIN};
    EXPECT(quorate_poll(db, 0) == 0);
    EXPECT(poll(&descriptor, 1, 0) == 0); /* Nothing is left to tell. */
    quorate_close(db);
    EXPECT(kill(child, SIGKILL) == 0 && waitpid(child, NULL, 0) == child);
    close_nodes();
}

static void on_second(struct quorate *db,
                      int result,
                      const struct quorate_reply *reply,
                      void *context)
{
    (void)db;
    (void)reply;
    *(bool *)context = result == QUORATE_UNAVAILABLE;
}

/* Begins another request, and returns when its time is up. */
static void on_first(struct quorate *db,
                     int result,
                     const struct quorate_reply *reply,
                     void *context)
{
    const struct quorate_bytes words[] = {quorate_text("GET"), quorate_text("a")};
    struct quorate_options options = QUORATE_OPTIONS_INIT;
    options.timeout_ms = 1;
    (void)reply;
    REQUIRE(result == QUORATE_UNAVAILABLE);
    REQUIRE(quorate_send(db, words, 2, &options, on_second, context) == QUORATE_OK);
    (void)poll(NULL, 0, 100);
}

TEST(a_descriptor_tells_at_once_of_callbacks_that_wait)
{
    bool is_called = false;
    char *value = NULL;
    const struct quorate_bytes words[] = {quorate_text("GET"), quorate_text("a")};
    struct quorate_options options = QUORATE_OPTIONS_INIT;
    open_nodes(silent, NULL); /* There is nothing else to tell. */
    struct quorate *db = open_at(&here);
    options.timeout_ms = 50;
    EXPECT(quorate_send(db, words, 2, &options, on_first, &is_called) == QUORATE_OK);
    options.timeout_ms = 60; /* Is over at the same time as the second request, and before it. */
    EXPECT(quorate_get(db, words[1], &options, &value, NULL) == QUORATE_UNAVAILABLE);
    EXPECT(!is_called);
    struct pollfd descriptor = {.fd = quorate_descriptor(db), .events = POLLIN};
    EXPECT(poll(&descriptor, 1, 1000) == 1);
    EXPECT(quorate_poll(db, 0) == 0 && is_called);
    quorate_close(db);
    close_nodes();
}

/* ---- nonsense ---- */

/* Right answers, spoilt: bytes are changed, left out, or cut off. */
static size_t hostile(struct fake_server *node,
                      const struct bytes *words,
                      size_t count,
                      char out[FAKE_ANSWER_SIZE])
{
    static const char pieces[] = "+-:$*\r\n0123456789 -MOVED 1 a:1OUTCOMEUNKNOWN\xff\x01";
    struct prng *prng = node->context;
    size_t size = fake_server_usual(node, words, count, out);
    if (prng_chance(prng, 1, 2)) {
        return size;
    }
    for (uint64_t i = prng_below(prng, 6); i > 0 && size > 0; i--) {
        const size_t at = prng_below(prng, size);
        out[at] = pieces[prng_below(prng, sizeof pieces)];
    }
    size = prng_chance(prng, 1, 4) ? prng_below(prng, size + 1) : size;
    return prng_chance(prng, 1, 16) ? FAKE_CLOSE : size;
}

TEST(whatever_a_server_answers_each_request_ends_once)
{
    struct prng prng;
    prng_init(&prng, 7);
    for (int round = 0; round < 150; round++) {
        struct outcome outcomes[20];
        open_nodes(hostile, &prng);
        here.engine = prng_chance(&prng, 1, 2) ? "raft" : "leaderless";
        struct quorate *db = open_at(&here);
        EXPECT(quorate_set_timeout(db, 40) == QUORATE_OK);
        for (size_t i = 0; i < 20; i++) {
            begin(db,
                  i % 3 == 0   ? "GET"
                  : i % 3 == 1 ? "SET"
                               : "INCRBY",
                  i % 2 == 0 ? "a" : "b", &outcomes[i]);
        }
        if (prng_chance(&prng, 3, 4)) {
            finish(db);
        }
        quorate_close(db);
        for (size_t i = 0; i < 20; i++) {
            EXPECT(outcomes[i].calls == 1);
        }
        close_nodes();
    }
}

/* ---- limits ---- */

TEST(what_is_in_flight_has_a_limit)
{
    struct outcome outcome = {0};
    struct quorate *db = NULL;
    const struct quorate_bytes words[] = {quorate_text("GET"), quorate_text("a")};
    EXPECT(quorate_open("127.0.0.1:1", &db) == QUORATE_OK);
    for (int i = 0; i < 65536; i++) {
        EXPECT(quorate_send(db, words, 2, NULL, NULL, NULL) == QUORATE_OK);
    }
    EXPECT(quorate_send(db, words, 2, NULL, on_answer, &outcome) == QUORATE_BUSY);
    EXPECT(strstr(quorate_error(db), "65536 requests") != NULL);
    quorate_close(db);
    EXPECT(outcome.calls == 0);
}

TEST(options_of_another_version_are_taken_as_far_as_they_go)
{
    struct outcome outcome = {0};
    const struct quorate_bytes words[] = {quorate_text("GET"), quorate_text("a")};
    struct quorate_options options = QUORATE_OPTIONS_INIT;
    open_nodes(fake_server_usual, NULL);
    struct quorate *db = open_at(&here);
    options.condition = 99; /* Beyond what this caller says it knows. */
    options.size = offsetof(struct quorate_options, condition);
    EXPECT(quorate_send(db, words, 2, &options, on_answer, &outcome) == QUORATE_OK);
    options.size = 0;
    EXPECT(quorate_send(db, words, 2, &options, on_answer, &outcome) == QUORATE_MISUSE);
    finish(db);
    EXPECT(outcome.calls == 1 && outcome.result == QUORATE_OK);
    quorate_close(db);
    close_nodes();
}

/* Refuses the first SET, and then everything until CLIENT ON-ERROR, as a node does. Notes the
 * writes that it carries out. */
static size_t halts(struct fake_server *node,
                    const struct bytes *words,
                    size_t count,
                    char out[FAKE_ANSWER_SIZE])
{
    struct seen *seen = node->context;
    if (count == 3 && bytes_equal_word(words[1], "ON-ERROR")) {
        seen->losses = 0;
    } else if (bytes_equal_word(words[0], "SET") && (seen->writes++ == 0 || seen->losses > 0)) {
        seen->losses = 1;
        return (size_t)snprintf(out, FAKE_ANSWER_SIZE, "-TRYAGAIN not now\r\n");
    } else if (bytes_equal_word(words[0], "SET")) {
        note_words(seen, words, count);
    }
    return fake_server_usual(node, words, count, out);
}

TEST(a_request_that_is_repeated_is_not_overtaken)
{
    struct seen seen = {0};
    struct outcome outcomes[3];
    open_nodes(halts, &seen);
    struct quorate *db = open_at(&here);
    begin(db, "SET", "{k}1", &outcomes[0]);
    begin(db, "SET", "{k}2", &outcomes[1]);
    for (int i = 0; i < TURNS_MAX && seen.writes < 2; i++) {
        (void)quorate_poll(db, 1);
        fake_server_serve(&here);
    }
    (void)quorate_poll(db, 1);
    begin(db, "SET", "{k}3", &outcomes[2]);
    finish(db);
    EXPECT(strcmp(seen.log, "SET {k}1;SET {k}2;SET {k}3;") == 0);
    quorate_close(db);
    close_nodes();
}

/* Fails the first GET with an error that the library retries. */
static size_t loses_a_read(struct fake_server *node,
                           const struct bytes *words,
                           size_t count,
                           char out[FAKE_ANSWER_SIZE])
{
    struct seen *seen = node->context;
    if (bytes_equal_word(words[0], "GET") || bytes_equal_word(words[0], "SET")) {
        note_words(seen, words, count);
    }
    if (bytes_equal_word(words[0], "GET") && seen->losses++ == 0) {
        return (size_t)snprintf(out, FAKE_ANSWER_SIZE, "-ERR storage: cannot be read\r\n");
    }
    return fake_server_usual(node, words, count, out);
}

TEST(a_read_that_is_repeated_does_not_see_a_later_write)
{
    struct seen seen = {0};
    struct outcome outcomes[2];
    open_nodes(loses_a_read, &seen);
    struct quorate *db = open_at(&here);
    begin(db, "GET", "a", &outcomes[0]);
    begin(db, "SET", "a", &outcomes[1]);
    finish(db);
    EXPECT(strcmp(seen.log, "GET a;GET a;SET a;") == 0);
    quorate_close(db);
    close_nodes();
}

/* Cannot tell what became of INCRBY. */
static size_t doubts(struct fake_server *node,
                     const struct bytes *words,
                     size_t count,
                     char out[FAKE_ANSWER_SIZE])
{
    struct seen *seen = node->context;
    if (bytes_equal_word(words[0], "INCRBY")) {
        (void)snprintf(seen->id, sizeof seen->id, "%.*s", (int)words[count - 1].size,
                       (const char *)words[count - 1].data);
        return (size_t)snprintf(out, FAKE_ANSWER_SIZE, "-OUTCOMEUNKNOWN - REQIDEXPIRED\r\n");
    }
    if (bytes_equal_word(words[0], "Q.OUTCOME")) {
        seen->differs = !bytes_equal(words[2], bytes_of_text(seen->id));
        note_words(seen, words, count);
        return (size_t)snprintf(out, FAKE_ANSWER_SIZE, "*2\r\n+never\r\n$-1\r\n");
    }
    if (bytes_equal_word(words[0], "SET")) {
        note_words(seen, words, count);
    }
    return fake_server_usual(node, words, count, out);
}

TEST(a_write_in_doubt_is_withdrawn_before_the_next_one)
{
    struct seen seen = {0};
    open_nodes(doubts, &seen);
    struct quorate *db = open_at(&here);
    EXPECT(run(db, "INCRBY", "a").result == QUORATE_UNKNOWN);
    EXPECT(run(db, "GET", "a").result == QUORATE_OK && seen.log[0] == '\0');
    EXPECT(run(db, "SET", "a").result == QUORATE_OK);
    EXPECT(run(db, "SET", "a").result == QUORATE_OK);
    EXPECT(strcmp(seen.log, "Q.OUTCOME a;SET a;SET a;") == 0 && !seen.differs);
    quorate_close(db);
    close_nodes();
}
