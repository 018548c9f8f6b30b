/* cli/admin/member, cli/admin/keyspace and cli/connect/cluster_client against a server that answers
 * as it is told. */
#include "base/os/clock.h"
#include "cli/admin/keyspace.h"
#include "cli/admin/may_stop.h"
#include "cli/admin/member.h"
#include "harness/test.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define ANSWERS_MAX 16

/* Takes one connection after the other and gives each the next answer; the last one for ever. */
struct canned {
    int fd;
    char address[32];
    const char *const *answers; /* NULL at the end. An empty one: the connection is closed. */
    size_t served;
    char requests[ANSWERS_MAX][1024];
    pthread_t thread;
};

static void *serve(void *memory)
{
    struct canned *canned = memory;
    for (;;) {
        const int fd = accept(canned->fd, NULL, NULL);
        if (fd < 0) {
            return NULL;
        }
        size_t last = 0;
        while (canned->answers[last + 1] != NULL && last < canned->served) {
            last++;
        }
        char *request = canned->requests[canned->served % ANSWERS_MAX];
        const ssize_t size = recv(fd, request, sizeof canned->requests[0] - 1, 0);
        request[size > 0 ? size : 0] = '\0';
        /* The question for archives is answered out of turn: there are none. */
        const bool is_of_archives = strstr(request, "GET /v1/cluster/archives ") == request;
        canned->served += !is_of_archives;
        const char *answer =
            is_of_archives ? "HTTP/1.1 200 OK\r\n\r\n{\"archives\":[]}" : canned->answers[last];
        (void)send(fd, answer, strlen(answer), MSG_NOSIGNAL);
        (void)shutdown(fd, SHUT_WR);
        char rest[64];
        (void)recv(fd, rest, sizeof rest, 0);
        (void)close(fd);
    }
}

static void start(struct canned *canned, const char *const *answers)
{
    *canned = (struct canned){.answers = answers};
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

struct outcome {
    enum cli_exit code;
    char *out;
    char *errors;
    size_t out_size;
    size_t errors_size;
    struct member_request request;
};

static void begin(struct outcome *outcome, const struct canned *canned, enum cli_output output)
{
    *outcome = (struct outcome){0};
    outcome->request = (struct member_request){
        .client = {.command = "member drain",
                   .http = canned->address,
                   .timeout_ms = 2000,
                   .output = output,
                   .out = open_memstream(&outcome->out, &outcome->out_size),
                   .errors = open_memstream(&outcome->errors, &outcome->errors_size)},
        .node = 2,
        .waits = true,
        .wait_ms = 2000,
        .poll_ms = 1,
    };
}

static void end(struct outcome *outcome, enum cli_exit code)
{
    outcome->code = code;
    (void)fclose(outcome->request.client.out);
    (void)fclose(outcome->request.client.errors);
}

static void forget(struct outcome *outcome)
{
    free(outcome->out);
    free(outcome->errors);
}

#define OK_HEAD "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n"
#define NODE(number, state, alive, load)                                                           \
    "{\"number\":" number ",\"state\":\"" state "\",\"alive\":" alive ",\"address\":\"n" number    \
    ":1\",\"replaces\":null,\"replicas\":1,\"leads\":0,\"load\":" load "}"
#define GROUPS                                                                                     \
    "\"keyspaces\":[{\"id\":1,\"name\":\"default\",\"number\":0,\"engine\":\"raft\",\"rf\":2,"     \
    "\"placement\":\"slots\",\"shards\":1,\"level\":\"linearizable\",\"floor\":\"local\","         \
    "\"value_size_max\":100}],\"map_group\":{\"id\":0,\"replicas\":[1,2,3]},"                      \
    "\"shards\":[{\"id\":1,\"keyspace\":\"default\",\"replicas\":[1,2]}]"
#define MAP(version, second)                                                                       \
    OK_HEAD "{\"version\":" version                                                                \
            ",\"self\":1,\"nodes\":[" NODE("1", "normal", "true", "2") "," second NODE(            \
                "3", "normal", "true", "1") "," NODE("4", "normal", "true", "0") "]," GROUPS "}"
#define TWO(state, load) NODE("2", state, "true", load) ","
#define DONE             OK_HEAD "{\"id\":2,\"version\":5}"

TEST(a_drain_tells_its_quorums_asks_and_waits_until_nothing_is_held)
{
    const char *const answers[] = {MAP("4", TWO("normal", "2")),   DONE,
                                   MAP("4", TWO("normal", "2")),   MAP("5", TWO("draining", "2")),
                                   MAP("5", TWO("draining", "2")), MAP("6", TWO("draining", "1")),
                                   MAP("7", TWO("draining", "0")), NULL};
    struct canned canned;
    struct outcome outcome;
    start(&canned, answers);
    begin(&outcome, &canned, CLI_TABLE);
    end(&outcome, member_drain(&outcome.request));
    stop(&canned);
    EXPECT(outcome.code == CLI_OK);
    EXPECT(strcmp(outcome.out, "the cluster map: 3 of 3 voters live now, 3 of 3 after the change\n"
                               "shard 1 of default: 2 of 2 voters live now, 2 of 2 after the "
                               "change\n"
                               "node 2 is draining (version 5 of the cluster map)\n") == 0);
    EXPECT(strncmp(canned.requests[1], "POST /v1/cluster/nodes/2/drain HTTP/1.1\r\n", 41) == 0);
    EXPECT(strstr(canned.requests[1], "\r\nContent-Type: application/json\r\n") != NULL);
    EXPECT(strstr(outcome.errors, "node 2 is draining, holds replicas of 2 groups") != NULL);
    EXPECT(strstr(outcome.errors, "node 2 is draining, holds replicas of 1 group,") != NULL);
    EXPECT(strstr(outcome.errors, "node 2 is draining, holds replicas of 0 groups") != NULL);
    EXPECT(canned.served == 7);
    forget(&outcome);
}

TEST(a_removal_ends_when_the_node_is_no_member_and_json_has_the_forecast)
{
    const char *const answers[] = {
        MAP("4", TWO("normal", "2")),   DONE,         MAP("5", TWO("removing", "1")),
        MAP("5", TWO("removing", "0")), MAP("6", ""), NULL};
    struct canned canned;
    struct outcome outcome;
    start(&canned, answers);
    begin(&outcome, &canned, CLI_JSON);
    end(&outcome, member_remove(&outcome.request));
    stop(&canned);
    EXPECT(outcome.code == CLI_OK && strstr(outcome.errors, "node 2 has left") != NULL);
    json_t *json = json_loads(outcome.out, 0, NULL);
    EXPECT(cluster_number(json, "node") == 2 && cluster_number(json, "version") == 5);
    EXPECT(json_array_size(json_object_get(json, "quorum")) == 2);
    json_decref(json);
    forget(&outcome);
}

TEST(what_does_not_come_to_an_end_in_time_is_an_error_that_says_it_goes_on)
{
    const char *const answers[] = {MAP("4", TWO("normal", "2")), DONE,
                                   MAP("5", TWO("removing", "1")), NULL};
    struct canned canned;
    struct outcome outcome;
    start(&canned, answers);
    begin(&outcome, &canned, CLI_PLAIN);
    outcome.request.wait_ms = 50;
    end(&outcome, member_remove(&outcome.request));
    EXPECT(outcome.code == CLI_ERROR && strstr(outcome.errors, "the change continues") != NULL);
    EXPECT(strstr(outcome.out, "group\t0\t-\t3\t3\t3\t3\ngroup\t1\tdefault\t2\t2\t2\t2\n"
                               "node\t2\tis removing\t5\n") == outcome.out);
    forget(&outcome);
    begin(&outcome, &canned, CLI_PLAIN);
    outcome.request.waits = false;
    end(&outcome, member_remove(&outcome.request));
    stop(&canned);
    forget(&outcome);
}

/* Node 3 does not answer. */
#define ONE_DEAD                                                                                   \
    OK_HEAD "{\"version\":4,\"self\":1,\"nodes\":[" NODE("1", "normal", "true", "2") "," NODE(     \
        "2", "normal", "true", "2") "," NODE("3", "normal", "false", "1") "]," GROUPS "}"

TEST(an_objection_keeps_the_change_from_being_asked_for_unless_it_is_forced)
{
    const char *const answers[] = {ONE_DEAD, ONE_DEAD, DONE, NULL};
    struct canned canned;
    struct outcome outcome;
    start(&canned, answers);
    begin(&outcome, &canned, CLI_TABLE);
    end(&outcome, member_drain(&outcome.request));
    EXPECT(outcome.code == CLI_ERROR && canned.served == 2);
    EXPECT(strstr(outcome.errors, "not done: ") != NULL);
    EXPECT(strstr(outcome.errors, "3 (n3:1)") != NULL);
    EXPECT(strstr(outcome.errors, "--force overrides this check") != NULL);
    forget(&outcome);
    canned.served = 0;
    begin(&outcome, &canned, CLI_TABLE);
    outcome.request.is_forced = true;
    outcome.request.waits = false;
    end(&outcome, member_drain(&outcome.request));
    stop(&canned);
    EXPECT(strstr(outcome.errors, "forced although: ") != NULL);
    EXPECT(strncmp(canned.requests[2], "POST /v1/cluster/nodes/2/drain", 30) == 0);
    forget(&outcome);
}

TEST(nobody_is_asked_to_see_its_own_end)
{
    const char *const answers[] = {MAP("4", TWO("normal", "2")), NULL};
    struct canned canned;
    struct outcome outcome;
    start(&canned, answers);
    begin(&outcome, &canned, CLI_TABLE);
    outcome.request.node = 1;
    end(&outcome, member_remove(&outcome.request));
    EXPECT(outcome.code == CLI_ERROR && canned.served == 1);
    EXPECT(strstr(outcome.errors, "is node 1 itself") != NULL);
    forget(&outcome);
    begin(&outcome, &canned, CLI_TABLE);
    outcome.request.node = 9;
    end(&outcome, member_drain(&outcome.request));
    stop(&canned);
    EXPECT(outcome.code == CLI_ERROR && strstr(outcome.errors, "there is no node 9") != NULL);
    forget(&outcome);
}

TEST(an_outcome_that_nobody_knows_has_its_own_exit_code)
{
    const char *const lost[] = {
        "HTTP/1.1 504 Gateway Timeout\r\n\r\n{\"error\":\"outcome_unknown\",\"message\":\"may or "
        "may not\",\"detail\":\"silent: 2\"}",
        "HTTP/1.1 20", "", NULL};
    struct canned canned;
    struct outcome outcome;
    start(&canned, lost);
    for (size_t i = 0; i < 3; i++) {
        begin(&outcome, &canned, CLI_TABLE);
        outcome.request.takes_back = true;
        end(&outcome, member_drain(&outcome.request));
        EXPECT(outcome.code == CLI_OUTCOME_UNKNOWN);
        EXPECT(strstr(outcome.errors, "may or may not") != NULL);
        EXPECT(i > 0 || strstr(outcome.errors, "(silent: 2)") != NULL);
        EXPECT(strncmp(canned.requests[i], "POST /v1/cluster/nodes/2/resume", 31) == 0);
        forget(&outcome);
    }
    stop(&canned);
    begin(&outcome, &canned, CLI_TABLE);
    outcome.request.takes_back = true;
    end(&outcome, member_drain(&outcome.request));
    EXPECT(outcome.code == CLI_ERROR); /* Nobody there: nothing was done. */
    forget(&outcome);
}

#define OLD_MAP OK_HEAD "{\"cluster_version\":6,\"nodes\":[]}"
#define OLD_STATUS(supported)                                                                      \
    OK_HEAD "{\"upgrade\":{\"cluster_version\":6,\"supported_version\":" supported "},\"nodes\":[" \
            "]}"

TEST(a_cluster_below_the_least_version_is_refused_with_the_way_out)
{
    const char *const answers[] = {OLD_MAP, NULL};
    struct canned canned;
    start(&canned, answers);
    for (size_t i = 0; i < 2; i++) {
        struct outcome outcome;
        begin(&outcome, &canned, CLI_TABLE);
        end(&outcome, i == 0 ? member_drain(&outcome.request)
                             : may_stop_run(&outcome.request.client, 2, 5000));
        EXPECT(outcome.code == CLI_ERROR && strlen(outcome.out) == 0);
        EXPECT(strstr(outcome.errors, "runs at version 6") != NULL);
        EXPECT(strstr(outcome.errors, "0.7.0 on all nodes and `quorate upgrade finalize`") != NULL);
        EXPECT(strstr(outcome.errors, "stop all nodes") != NULL);
        forget(&outcome);
    }
    stop(&canned);
    EXPECT(canned.served == 2); /* Nothing follows the first answer. */
}

TEST(an_old_cluster_is_shown_to_an_upgrade_and_by_a_node_that_finalizes_it)
{
    const char *const answers[] = {OLD_STATUS("7"), OLD_STATUS("8"), OLD_MAP, NULL};
    static const int wanted[] = {STATUS_OLD_CLUSTER, 200, 200};
    struct canned canned;
    start(&canned, answers);
    for (size_t i = 0; i < 3; i++) {
        const struct cluster_client client = {
            .http = canned.address, .timeout_ms = 2000, .accepts_old_cluster = i == 2};
        json_t *answer = NULL;
        EXPECT(cluster_ask(&client, "GET", i < 2 ? "/status" : "/v1/cluster", NULL, &answer) ==
               wanted[i]);
        json_decref(answer);
    }
    stop(&canned);
}

TEST(refusals_and_answers_without_sense_are_errors)
{
    const char *const answers[] = {
        "HTTP/1.1 409 Conflict\r\n\r\n{\"error\":\"refused\",\"message\":\"no, because\","
        "\"detail\":\"\"}",
        "HTTP/1.1 404 Not Found\r\n\r\nnothing", "HTTP/1.1 200 OK\r\n\r\n[]", NULL};
    const char *const wanted[] = {"quorate member drain: no, because\n", "port of a --profile",
                                  "answered 200"};
    struct canned canned;
    start(&canned, answers);
    for (size_t i = 0; i < 3; i++) {
        struct outcome outcome;
        begin(&outcome, &canned, CLI_TABLE);
        outcome.request.takes_back = true;
        end(&outcome, member_drain(&outcome.request));
        EXPECT(outcome.code == CLI_ERROR && strstr(outcome.errors, wanted[i]) != NULL);
        EXPECT(strlen(outcome.out) == 0);
        forget(&outcome);
    }
    stop(&canned);
}

/* Node 5 has died while it was replacing node 2. */
#define STALLED                                                                                    \
    MAP("5", TWO("removing", "2") "{\"number\":5,\"state\":\"joining\",\"alive\":false,"           \
                                  "\"address\":\"n5:1\",\"replaces\":2},")

TEST(no_node_is_invited_to_replace_one_that_has_a_replacement)
{
    const char *const answers[] = {STALLED, NULL};
    struct canned canned;
    struct outcome outcome;
    start(&canned, answers);
    begin(&outcome, &canned, CLI_TABLE);
    outcome.request.address = "n6:1";
    outcome.request.is_forced = true;
    end(&outcome, member_replace(&outcome.request));
    stop(&canned);
    EXPECT(outcome.code == CLI_ERROR && strlen(outcome.out) == 0);
    EXPECT(strstr(outcome.errors, "quorate member replace 5 n6:1") != NULL);
    for (size_t i = 0; i < ANSWERS_MAX; i++) {
        EXPECT(strstr(canned.requests[i], "POST") == NULL);
    }
    forget(&outcome);
}

TEST(a_repeated_replace_is_sent_and_its_wait_names_a_dead_replacement)
{
    const char *const answers[] = {STALLED, STALLED, OK_HEAD "{\"id\":5,\"version\":5}", STALLED,
                                   NULL};
    struct canned canned;
    struct outcome outcome;
    start(&canned, answers);
    begin(&outcome, &canned, CLI_TABLE);
    outcome.request.address = "n5:1";
    outcome.request.is_forced = true;
    outcome.request.wait_ms = 0;
    end(&outcome, member_replace(&outcome.request));
    stop(&canned);
    EXPECT(outcome.code == CLI_ERROR && strstr(outcome.out, "node 5 takes over") != NULL);
    EXPECT(strstr(outcome.errors, "quorate member replace 5 HOST:PORT") != NULL);
    forget(&outcome);
}

TEST(lists_have_one_line_for_each)
{
    const char *const answers[] = {MAP("4", TWO("draining", "2")), NULL};
    struct canned canned;
    struct outcome outcome;
    start(&canned, answers);
    begin(&outcome, &canned, CLI_PLAIN);
    end(&outcome, member_list(&outcome.request.client));
    EXPECT(strstr(outcome.out, "2\tdraining\tn2:1\tyes\t1\t0\n") != NULL);
    forget(&outcome);
    begin(&outcome, &canned, CLI_PLAIN);
    end(&outcome, keyspace_list(&outcome.request.client));
    EXPECT(strcmp(outcome.out, "default\t0\traft\t2\tslots\t1\tlinearizable\tlocal\t100\n") == 0);
    forget(&outcome);
    begin(&outcome, &canned, CLI_TABLE);
    end(&outcome, member_list(&outcome.request.client));
    stop(&canned);
    EXPECT(strncmp(outcome.out, "node   state     peer address", 29) == 0);
    forget(&outcome);
}

TEST(a_keyspace_is_asked_for_as_it_was_described_and_shown_as_it_became)
{
    const char *const answers[] = {OK_HEAD "{\"id\":1,\"version\":4}", MAP("4", TWO("normal", "2")),
                                   NULL};
    struct canned canned;
    struct outcome outcome;
    start(&canned, answers);
    begin(&outcome, &canned, CLI_JSON);
    struct keyspace_request request = {
        .client = outcome.request.client, .name = "default", .body = json_pack("{s:i}", "rf", 2)};
    end(&outcome, keyspace_create(&request));
    EXPECT(outcome.code == CLI_OK && strstr(outcome.out, "\"name\": \"default\"") != NULL);
    EXPECT(strstr(canned.requests[0], "POST /v1/cluster/keyspaces HTTP/1.1\r\n") != NULL);
    EXPECT(strstr(canned.requests[0], "\r\n\r\n{\"rf\":2,\"name\":\"default\"}") != NULL);
    forget(&outcome);
    canned.served = 0;
    begin(&outcome, &canned, CLI_PLAIN);
    request = (struct keyspace_request){
        .client = outcome.request.client, .name = "default", .is_forced = true};
    end(&outcome, keyspace_drop(&request));
    EXPECT(strcmp(outcome.out, "default\tdropped\t4\n") == 0);
    EXPECT(strstr(canned.requests[0], "DBSIZE") != NULL);
    EXPECT(strstr(canned.requests[1], "DELETE /v1/cluster/keyspaces/default?force=true ") != NULL);
    forget(&outcome);
    begin(&outcome, &canned, CLI_PLAIN);
    request = (struct keyspace_request){.client = outcome.request.client, .name = "a/b"};
    const size_t served = canned.served;
    end(&outcome, keyspace_drop(&request));
    stop(&canned);
    EXPECT(outcome.code == CLI_USAGE && canned.served == served);
    forget(&outcome);
}
