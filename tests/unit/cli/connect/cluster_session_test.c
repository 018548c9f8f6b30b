/* cli/connect/cluster_session, resp_connection and http_client against a server that says what it
 * is told: what is in doubt is repeated as it was, and half an answer is none. */
#include "base/err.h"
#include "cli/connect/cluster_session.h"
#include "cli/connect/http_client.h"
#include "harness/test.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define TURNS_MAX 8

/* One connection after the other: reads until it has what it waits for, answers, and so on; the
 * connection ends with an answer that is NULL. */
struct turn {
    const char *wanted; /* All that comes, exactly. */
    const char *answer; /* NULL: the connection is closed instead. */
};

struct canned {
    int fd;
    char address[32];
    struct turn turns[TURNS_MAX];
    size_t count;
    size_t served; /* Turns that went as they should. */
    pthread_t thread;
};

/* True when exactly that has come. */
static bool take(int fd, const char *wanted)
{
    char got[2048];
    size_t size = 0;
    const size_t all = strlen(wanted);
    REQUIRE(all < sizeof got);
    while (size < all) {
        const ssize_t count = recv(fd, got + size, all - size, 0);
        if (count <= 0) {
            return false;
        }
        size += (size_t)count;
    }
    return memcmp(got, wanted, all) == 0;
}

static void *serve(void *memory)
{
    struct canned *canned = memory;
    int fd = -1;
    for (size_t i = 0; i < canned->count; i++) {
        const struct turn *turn = &canned->turns[i];
        fd = fd >= 0 ? fd : accept(canned->fd, NULL, NULL);
        if (fd < 0 || !take(fd, turn->wanted)) {
            break;
        }
        canned->served++;
        if (turn->answer != NULL) {
            (void)send(fd, turn->answer, strlen(turn->answer), MSG_NOSIGNAL);
        }
        if (turn->answer == NULL || strncmp(turn->answer, "HTTP", 4) == 0) {
            /* What was not read would turn the end into a reset. */
            char rest[1024];
            (void)shutdown(fd, SHUT_WR);
            while (recv(fd, rest, sizeof rest, 0) > 0) {
            }
            (void)close(fd);
            fd = -1;
        }
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    return NULL;
}

static void start(struct canned *canned, const struct turn *turns, size_t count)
{
    *canned = (struct canned){.count = count};
    memcpy(canned->turns, turns, count * sizeof *turns);
    canned->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct sockaddr_in where = {.sin_family = AF_INET};
    where.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof where;
    REQUIRE(bind(canned->fd, (struct sockaddr *)&where, size) == 0 && listen(canned->fd, 8) == 0);
    REQUIRE(getsockname(canned->fd, (struct sockaddr *)&where, &size) == 0);
    (void)snprintf(canned->address, sizeof canned->address, "127.0.0.1:%u", ntohs(where.sin_port));
    REQUIRE(pthread_create(&canned->thread, NULL, serve, canned) == 0);
}

static void stop(struct canned *canned)
{
    (void)shutdown(canned->fd, SHUT_RDWR);
    (void)pthread_join(canned->thread, NULL);
    (void)close(canned->fd);
}

#define DEL(key) "*2\r\n$3\r\nDEL\r\n$1\r\n" key "\r\n"

static void add_del(struct resp_batch *batch, const char *key)
{
    const struct bytes words[] = {bytes_of_text("DEL"), bytes_of_text(key)};
    resp_batch_add(batch, words, 2);
}

#define IDENTITY       "*1\r\n$10\r\nQ.IDENTITY\r\n"
#define CLUSTER(digit) "*2\r\n$16\r\n000000000000000" digit "\r\n$0\r\n\r\n"
#define SELECT         "*2\r\n$6\r\nSELECT\r\n$1\r\n1\r\n"

static struct cluster_session session_at(const struct canned *canned, int timeout_ms)
{
    static struct locator locator;
    locator = (struct locator){.protocol = URL_RESP, .timeout_ms = timeout_ms};
    locator_start_at(&locator, canned->address, "");
    return (struct cluster_session){.locator = &locator, .label = "1", .timeout_ms = timeout_ms};
}

static int run(const struct canned *canned, int timeout_ms, char *error, size_t error_size)
{
    struct resp_batch batch = {0};
    struct cluster_session session = session_at(canned, timeout_ms);
    add_del(&batch, "a");
    add_del(&batch, "b");
    add_del(&batch, "c");
    const int result = cluster_session_write(&session, &batch, NULL, NULL);
    (void)snprintf(error, error_size, "%s", session.error);
    REQUIRE(result != Q_OK || batch.count == 0);
    resp_batch_deinit(&batch);
    cluster_session_close(&session);
    return result;
}

TEST(what_is_in_doubt_is_sent_again_and_nothing_else)
{
    static const struct turn turns[] = {
        {IDENTITY, CLUSTER("a")},
        {SELECT, "+OK\r\n"},
        {DEL("a") DEL("b") DEL("c"), ":1\r\n-OUTCOMEUNKNOWN 1.2.3 it may\r\n-BUSY too much\r\n"},
        {DEL("b") DEL("c"), NULL}, /* The connection breaks: nobody knows of either. */
        {IDENTITY, CLUSTER("a")},
        {SELECT, "+OK\r\n"},
        {DEL("b") DEL("c"), ":0\r\n:1\r\n"}};
    struct canned canned;
    char error[200] = "";
    start(&canned, turns, 7);
    EXPECT(run(&canned, 5000, error, sizeof error) == Q_OK);
    stop(&canned);
    EXPECT(canned.served == 7);
}

TEST(another_cluster_is_sent_nothing)
{
    static const struct turn turns[] = {{IDENTITY, CLUSTER("a")},
                                        {SELECT, "+OK\r\n"},
                                        {DEL("a") DEL("b") DEL("c"), NULL},
                                        {IDENTITY, CLUSTER("b")},
                                        {"*", NULL}};
    struct canned canned;
    char error[200] = "";
    start(&canned, turns, 5);
    EXPECT(run(&canned, 5000, error, sizeof error) == Q_EINVAL);
    stop(&canned);
    EXPECT(canned.served == 4 && strstr(error, "another cluster") != NULL);
}

TEST(a_node_that_does_not_tell_its_cluster_is_not_taken_for_the_same)
{
    static const struct turn turns[] = {{IDENTITY, CLUSTER("a")},
                                        {SELECT, "+OK\r\n"},
                                        {DEL("a") DEL("b") DEL("c"), NULL},
                                        {IDENTITY, "-ERR unknown command\r\n"},
                                        {"*", NULL}};
    struct canned canned;
    char error[200] = "";
    start(&canned, turns, 5);
    EXPECT(run(&canned, 500, error, sizeof error) == Q_EUNAVAILABLE);
    stop(&canned);
    EXPECT(canned.served < 5);
}

TEST(members_are_learned_only_where_their_addresses_mean_the_same_here)
{
    static struct locator locator = {.protocol = URL_RESP};
    locator_start_at(&locator, "db1:7480", "");
    locator_learn(&locator, "db1:9000", "db2:9000");
    locator_learn(&locator, "db1:7480", "127.0.0.1:7490");
    locator_learn(&locator, "db1:7480", "");
    EXPECT(locator_node_count(&locator) == 1);
    locator_learn(&locator, "db1:7480", "db2:7480");
    locator_learn(&locator, "db1:7480", "db2:7480");
    EXPECT(locator_node_count(&locator) == 2);
}

TEST(a_refusal_that_stays_one_ends_the_batch_with_its_words)
{
    static const struct turn turns[] = {
        {IDENTITY, CLUSTER("a")},
        {SELECT, "+OK\r\n"},
        {DEL("a") DEL("b") DEL("c"), ":1\r\n-TOOBIG a value may have at most 5 bytes\r\n:1\r\n"}};
    struct canned canned;
    char error[200] = "";
    start(&canned, turns, 3);
    EXPECT(run(&canned, 5000, error, sizeof error) == Q_EINVAL);
    EXPECT(strcmp(error, "TOOBIG a value may have at most 5 bytes") == 0);
    stop(&canned);
}

TEST(a_redirected_command_is_not_sent_to_the_same_node_again)
{
    static const struct turn turns[] = {
        {IDENTITY, CLUSTER("a")},
        {SELECT, "+OK\r\n"},
        {DEL("a") DEL("b") DEL("c"), ":1\r\n-MOVED 3300 127.0.0.1:1\r\n:1\r\n"}};
    struct canned canned;
    char error[200] = "";
    start(&canned, turns, 3);
    EXPECT(run(&canned, 5000, error, sizeof error) == Q_EINVAL);
    stop(&canned);
}

static bool note_refusal(void *context, struct bytes command, const char *reply)
{
    char *noted = context;
    const struct bytes key = resp_word_of(command, 1);
    REQUIRE(bytes_equal(resp_word_of(command, 0), bytes_of_text("DEL")));
    (void)snprintf(noted, 100, "%.*s: %s", (int)key.size, (const char *)key.data, reply);
    return true;
}

TEST(where_refusals_are_heard_the_batch_goes_on)
{
    static const struct turn turns[] = {
        {IDENTITY, CLUSTER("a")},
        {SELECT, "+OK\r\n"},
        {DEL("a") DEL("b") DEL("c"), ":1\r\n-TOOBIG no\r\n-BUSY too much\r\n"},
        {DEL("c"), ":1\r\n"}};
    struct canned canned;
    struct resp_batch batch = {0};
    char noted[100] = "";
    start(&canned, turns, 4);
    struct cluster_session session = session_at(&canned, 5000);
    add_del(&batch, "a");
    add_del(&batch, "b");
    add_del(&batch, "c");
    EXPECT(cluster_session_write(&session, &batch, note_refusal, noted) == Q_OK &&
           batch.count == 0);
    EXPECT(strcmp(noted, "b: TOOBIG no") == 0);
    resp_batch_deinit(&batch);
    cluster_session_close(&session);
    stop(&canned);
    EXPECT(canned.served == 4);
}

TEST(without_any_progress_it_is_given_up)
{
    static const struct turn turns[] = {{IDENTITY, CLUSTER("a")},
                                        {SELECT, "-ERR DB index is out of range\r\n"}};
    struct canned canned;
    char error[200] = "";
    start(&canned, turns, 2);
    EXPECT(run(&canned, 200, error, sizeof error) == Q_EUNAVAILABLE && error[0] != '\0');
    stop(&canned);
}

static int ask(struct resp_connection *connection, const char *word)
{
    return resp_connection_ask(connection, &(struct bytes){(const uint8_t *)word, strlen(word)}, 1,
                               2000);
}

static struct resp_connection *open_connection(const struct canned *canned)
{
    char error[200];
    struct resp_connection *connection = NULL;
    REQUIRE(resp_connection_open(canned->address, "1", 2000, &connection, error, sizeof error) ==
            Q_OK);
    return connection;
}

TEST(a_reply_is_a_flat_list_of_its_items)
{
    static const struct turn turns[] = {
        {SELECT, "+OK\r\n"},
        {"*1\r\n$1\r\na\r\n", "*3\r\n$4\r\n\r\n$1\r\n*2\r\n:7\r\n$-1\r\n$0\r\n\r\n"},
        {"*1\r\n$1\r\nb\r\n", "-NOREPLICAS too few\r\n"}};
    struct canned canned;
    start(&canned, turns, 3);
    struct resp_connection *connection = open_connection(&canned);
    EXPECT(connection != NULL && ask(connection, "a") == Q_OK);
    static const enum resp_type kinds[] = {RESP_TYPE_ARRAY,   RESP_TYPE_BULK, RESP_TYPE_ARRAY,
                                           RESP_TYPE_INTEGER, RESP_TYPE_NIL,  RESP_TYPE_BULK};
    EXPECT(connection->item_count == 6);
    for (size_t i = 0; i < 6; i++) {
        EXPECT(connection->items[i].type == kinds[i]);
    }
    EXPECT(bytes_equal(connection->items[1].bytes, bytes_of_text("\r\n$1")));
    EXPECT(connection->items[3].number == 7 && connection->items[5].bytes.size == 0);
    EXPECT(!resp_connection_failed(connection, "NOREPLICAS"));
    EXPECT(ask(connection, "b") == Q_OK && resp_connection_failed(connection, "NOREPLICAS"));
    EXPECT(ask(connection, "c") == Q_EUNKNOWN); /* The server has gone. */
    resp_connection_free(connection);
    stop(&canned);
}

TEST(what_is_sent_together_is_answered_in_its_order)
{
    static const struct turn turns[] = {{SELECT, "+OK\r\n"},
                                        {DEL("a") DEL("b"), ":1\r\n*2\r\n$1\r\na\r\n$-1\r\n"},
                                        {DEL("c"), ":3\r\n"}};
    struct canned canned;
    start(&canned, turns, 3);
    struct resp_connection *connection = open_connection(&canned);
    const char *both = DEL("a") DEL("b");
    EXPECT(resp_connection_send(connection, bytes_of_text(both), 2000) == Q_OK);
    EXPECT(resp_connection_next(connection, 2000) == Q_OK && connection->items[0].number == 1);
    EXPECT(connection->item_count == 1);
    EXPECT(resp_connection_next(connection, 2000) == Q_OK && connection->item_count == 3);
    EXPECT(resp_connection_next(connection, 50) == Q_EUNKNOWN); /* Nothing else was asked. */
    EXPECT(resp_connection_send(connection, bytes_of_text(DEL("c")), 2000) == Q_OK);
    EXPECT(resp_connection_next(connection, 2000) == Q_OK && connection->items[0].number == 3);
    resp_connection_free(connection);
    stop(&canned);
}

TEST(what_is_no_reply_or_too_long_is_refused)
{
    static const struct {
        const char *answer;
        int result;
    } cases[] = {{"hello\r\n", Q_EPROTO},
                 {":x\r\n", Q_EPROTO},
                 {":1\r\n:2\r\n", Q_EPROTO},
                 {"*1000001\r\n:1\r\n", Q_ETOOBIG},
                 {"$5\r\nab", Q_EUNKNOWN}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const struct turn turns[] = {{SELECT, "+OK\r\n"}, {"*1\r\n$1\r\na\r\n", cases[i].answer}};
        struct canned canned;
        start(&canned, turns, 2);
        struct resp_connection *connection = open_connection(&canned);
        EXPECT(connection != NULL && ask(connection, "a") == cases[i].result);
        resp_connection_free(connection);
        stop(&canned);
    }
}

TEST(half_an_http_answer_is_no_answer)
{
    static const struct turn turns[] = {
        {"GET /x HTTP/1.1\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello"},
        {"GET /x HTTP/1.1\r\n", "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhell"}};
    struct canned canned;
    struct http_answer answer;
    char error[200] = "";
    start(&canned, turns, 2);
    EXPECT(http_get(canned.address, "/x", 5000, &answer, error, sizeof error) == Q_OK);
    EXPECT(answer.status == 200 && bytes_equal(buf_bytes(&answer.body), bytes_of_text("hello")));
    buf_deinit(&answer.body);
    EXPECT(http_get(canned.address, "/x", 5000, &answer, error, sizeof error) == Q_EUNKNOWN);
    EXPECT(strstr(error, "in the middle of its answer") != NULL ||
           strstr(error, "no answer") != NULL);
    stop(&canned);
}
