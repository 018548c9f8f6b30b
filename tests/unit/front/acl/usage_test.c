/* front/acl/usage through sessions, on a fake node and with a clock that the test sets. */
#include "front/acl/directory.h"
#include "front/stats/user_report.h"
#include "harness/cluster_maps.h"
#include "unit/front/http_bench.h"

#define AS_APP "Authorization: Basic YXBwOg==\r\n" /* No password, so no hash. */
#define PONG   "+PONG\r\n"

static struct bench *bench;
static struct session *root;
static uint64_t now_ms;
/* The sessions that the current turn has woken, in that order. */
static struct session *woken[8];
static size_t woken_count;

static uint64_t monotonic_ms(void *context)
{
    (void)context;
    return now_ms;
}

static struct password_salt new_salt(void *context)
{
    (void)context;
    return (struct password_salt){.iterations = 1};
}

static void send_to(struct session *session, const char *text)
{
    bench->session = session;
    bench_send(bench, text);
}

/* Takes the session's output, and returns how often it has that text. */
static size_t take(struct session *session, const char *text)
{
    struct buf *output = session_output(session);
    size_t count = 0;
    for (size_t at = 0; at + strlen(text) <= buf_size(output); at++) {
        count += memcmp(buf_bytes(output).data + at, text, strlen(text)) == 0;
    }
    session_output_sent(session, buf_size(output));
    buf_clear(output);
    return count;
}

static bool root_says(const char *line, const char *part)
{
    send_to(root, line);
    send_to(root, "\r\n");
    while (bench->node.change != NULL) {
        fake_apply_change(&bench->node);
        directory_turn(bench->front.directory);
        session_resume(root);
    }
    return take(root, part) > 0;
}

static struct session *connect_as(const char *user)
{
    struct session *session = bench_session(bench, SESSION_RESP);
    char line[64];
    (void)snprintf(line, sizeof line, "AUTH %s any\r\n", user);
    send_to(session, line);
    return session;
}

static struct session *log_in(const char *user)
{
    struct session *session = connect_as(user);
    REQUIRE(take(session, "+OK") == 1);
    return session;
}

static void ping(struct session *session, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        send_to(session, "PING\r\n");
    }
}

static void note_wake(void *context, struct session *session)
{
    (void)context;
    REQUIRE(woken_count < sizeof woken / sizeof woken[0]);
    woken[woken_count++] = session;
}

static void set_wakes(void (*wake)(void *context, struct session *session))
{
    const struct front *front = &bench->front;
    for (struct session *s = session_next(front, NULL); s != NULL; s = session_next(front, s)) {
        s->wake = wake;
    }
}

/* Runs the loop for that long, a turn each millisecond. */
static void pass(uint64_t ms)
{
    struct front *front = &bench->front;
    for (const uint64_t end_ms = now_ms + ms; now_ms < end_ms;) {
        now_ms++;
        woken_count = 0;
        if (front->usage_due_ms != 0 && now_ms >= front->usage_due_ms) {
            set_wakes(note_wake);
            usage_turn(front, now_ms);
            set_wakes(bench_wake);
        }
        for (size_t i = 0; i < woken_count; i++) {
            session_resume(woken[i]);
        }
    }
}

static const struct usage *usage_of(const char *name)
{
    usage_collect(&bench->front);
    return directory_find(bench->front.directory, bytes_of_text(name))->usage;
}

static void begin(const char *rules_of_app)
{
    now_ms = 5000;
    bench = bench_new(SESSION_RESP);
    bench->env.monotonic_ms = monotonic_ms;
    bench->node.map = heap_alloc(sizeof *bench->node.map);
    bench->node.status.self = 1;
    bench->node.status.peer_count = 1;
    bench->node.status.peers[0].heard = true;
    maps_init(bench->node.map, 1, 0, 1, 1);
    bench->node.map->cluster_version = CLUSTER_VERSION_8;
    (void)directory_new(&bench->front, &(struct password_hasher){.new_salt = new_salt}, false,
                        bytes_of(NULL, 0));
    root = bench->session;
    char line[128];
    (void)snprintf(line, sizeof line, "ACL SETUSER app on nopass ~* +@all -@admin %s",
                   rules_of_app);
    REQUIRE(root_says("ACL SETUSER root on nopass ~* +@all", "+OK"));
    REQUIRE(root_says("AUTH root any", "+OK") && root_says(line, "+OK"));
}

static void end(void)
{
    while (bench->front.session_count > 0) {
        session_free(session_next(&bench->front, NULL));
    }
    REQUIRE(list_is_empty(&bench->front.directory->throttled));
    directory_free(bench->front.directory);
    bench->session = NULL;
    bench_free(bench);
}

static bool is_near(size_t count, size_t wanted)
{
    if (count + 2 < wanted || count > wanted + 2) {
        print_message("got %zu, wanted %zu\n", count, wanted);
        return false;
    }
    return true;
}

TEST(excess_requests_wait_and_are_served_at_the_rate)
{
    begin("maxrate=2000");
    struct session *app = log_in("app");
    ping(app, 1000);
    EXPECT(is_near(take(app, PONG), 200)); /* The savings of a tenth of a second. */
    EXPECT(session_is_full(app) && session_is_busy(app) && !session_is_mid_command(app));
    EXPECT(root_says("PING", PONG));
    pass(100);
    EXPECT(is_near(take(app, PONG), 200));
    pass(1000);
    EXPECT(is_near(take(app, PONG), 600) && !session_is_busy(app));
    EXPECT(bench->front.usage_due_ms == 0 && usage_of("app")->totals[USAGE_REQUESTS] == 1001);
    end();
}

TEST(the_connections_of_a_user_share_its_rate_equally)
{
    static const unsigned rates[] = {100, 1000, 7000};
    for (size_t k = 0; k < sizeof rates / sizeof rates[0]; k++) {
        char rule[32];
        (void)snprintf(rule, sizeof rule, "maxrate=%u", rates[k]);
        begin(rule);
        struct session *apps[5];
        for (size_t i = 0; i < 5; i++) {
            apps[i] = log_in("app");
            ping(apps[i], (size_t)rates[k] * 2);
            (void)take(apps[i], PONG);
        }
        pass(1000);
        for (size_t i = 0; i < 5; i++) {
            EXPECT(is_near(take(apps[i], PONG), rates[k] / 5));
        }
        end();
    }
}

TEST(neither_a_new_connection_nor_reset_nor_another_change_of_users_renews_the_savings)
{
    begin("maxrate=10");
    size_t served = 0;
    for (size_t i = 0; i < 30; i++) {
        struct session *app = log_in("app");
        send_to(app, "PING\r\nRESET\r\nAUTH app any\r\nPING\r\n");
        EXPECT(root_says(i % 2 == 0 ? "ACL SETUSER app -get" : "ACL SETUSER app +get", "+OK"));
        session_resume(app);
        served += take(app, PONG);
        session_free(app);
    }
    EXPECT(served > 0 && served <= 11);
    end();
}

TEST(a_changed_rate_applies_to_open_connections)
{
    begin("");
    struct session *app = log_in("app");
    ping(app, 500);
    EXPECT(take(app, PONG) == 500 && root_says("ACL SETUSER app maxrate=1", "+OK"));
    ping(app, 500);
    const size_t first = take(app, PONG);
    const size_t wakes = bench->wakes;
    EXPECT(first <= 2 && root_says("ACL SETUSER app maxrate=0", "+OK") && bench->wakes > wakes);
    session_resume(app);
    EXPECT(first + take(app, PONG) == 500);
    end();
}

TEST(a_user_can_be_deleted_while_its_connections_wait)
{
    begin("maxrate=1");
    struct session *app = log_in("app");
    struct session *http = bench_session(bench, SESSION_HTTP);
    ping(app, 10);
    send_to(http, "GET /v1/cluster/session HTTP/1.1\r\nHost: a\r\n" AS_APP "\r\n");
    EXPECT(session_is_busy(http) && root_says("ACL DELUSER app", ":1"));
    (void)take(app, PONG);
    session_resume(app);
    session_resume(http);
    pass(2000);
    EXPECT(take(app, PONG) == 0 && session_wants_close(app) && take(http, "HTTP/1.1 401") == 1);
    end();
}

TEST(http_requests_wait_too_but_health_checks_do_not)
{
    begin("maxrate=10");
    struct session *http = bench_session(bench, SESSION_HTTP);
    for (size_t i = 0; i < 30; i++) {
        send_to(http, "GET /v1/cluster/session HTTP/1.1\r\nHost: a\r\n" AS_APP "\r\n");
    }
    EXPECT(take(http, "HTTP/1.1 200") == 11);
    struct session *probe = bench_session(bench, SESSION_HTTP);
    send_to(probe, "GET /livez HTTP/1.1\r\nHost: a\r\n" AS_APP "\r\n");
    EXPECT(take(probe, "HTTP/1.1 200") == 1);
    pass(1000);
    EXPECT(take(http, "HTTP/1.1 200") == 10);
    pass(1000);
    EXPECT(take(http, "HTTP/1.1 200") == 9 && usage_of("app")->totals[USAGE_REQUESTS] == 30);
    end();
}

TEST(a_connection_too_many_is_refused_on_every_port_until_another_closes)
{
    begin("maxconnections=2");
    struct session *first = log_in("app");
    struct session *second = log_in("app");
    send_to(second, "AUTH app any\r\n");
    EXPECT(take(second, "+OK") == 1);
    struct session *third = connect_as("app");
    EXPECT(take(third, "-ERR max number of clients reached: user app has maxconnections=2") == 1);
    struct session *http = bench_session(bench, SESSION_HTTP);
    send_to(http, "GET /v1/cluster/session HTTP/1.1\r\nHost: a\r\n" AS_APP "\r\n");
    EXPECT(take(http, "HTTP/1.1 503") == 1);
    EXPECT(session_wants_close(third) && session_wants_close(http));
    for (size_t i = 0; i < 3; i++) {
        usage_sample(&bench->front, now_ms, 1000);
    }
    EXPECT(usage_of("app")->is_refusing && usage_of("app")->totals[USAGE_REFUSALS] == 2);
    session_free(first);
    usage_sample(&bench->front, now_ms, 1000);
    EXPECT(!usage_of("app")->is_refusing);
    (void)log_in("app");
    EXPECT(root_says("ACL SETUSER app maxconnections=1", "+OK"));
    ping(second, 1);
    EXPECT(take(second, PONG) == 1 && usage_of("app")->connections == 2);
    end();
}

TEST(connections_that_wait_take_at_most_a_quarter_of_the_port_and_give_way_when_gone)
{
    begin("maxrate=1");
    bench->front.clients_max = 40;
    struct session *apps[10];
    for (size_t i = 0; i < 10; i++) {
        apps[i] = log_in("app");
        ping(apps[i], 5);
    }
    EXPECT(take(connect_as("app"), "has 10 connections that wait for its maxrate") == 1);
    struct session *http = bench_session(bench, SESSION_HTTP);
    send_to(http, "GET /v1/cluster/session HTTP/1.1\r\nHost: a\r\n" AS_APP "\r\n");
    EXPECT(take(http, "HTTP/1.1 503") == 1 && usage_of("app")->is_refusing);
    session_note_gone(apps[4]);
    EXPECT(!session_wants_close(apps[4]));
    (void)log_in("app");
    session_resume(apps[4]);
    EXPECT(session_wants_close(apps[4]) && usage_of("app")->connections == 10);
    end();
}

TEST(no_request_waits_for_its_rate_on_an_overflow_connection)
{
    begin("maxrate=1");
    ping(log_in("app"), 5);
    struct session *http = bench_session(bench, SESSION_HTTP);
    session_set_overflow(http);
    send_to(http, "GET /v1/cluster/session HTTP/1.1\r\nHost: a\r\n" AS_APP "\r\n");
    EXPECT(take(http, "HTTP/1.1 503") == 1 && session_wants_close(http) && !session_is_busy(http));
    end();
}

TEST(the_limit_of_default_keeps_nobody_from_logging_in)
{
    begin("");
    EXPECT(root_says("ACL SETUSER default maxconnections=1", "+OK"));
    struct session *first = bench_session(bench, SESSION_RESP);
    struct session *second = bench_session(bench, SESSION_RESP);
    struct session *third = bench_session(bench, SESSION_RESP);
    ping(first, 1);
    ping(second, 1);
    send_to(third, "HELLO 2\r\nAUTH root any\r\nPING\r\n");
    EXPECT(take(first, PONG) == 1 && take(second, "maxconnections=1") == 1);
    EXPECT(take(third, PONG) == 1);
    end();
}

TEST(one_administrator_stays_without_limits)
{
    begin("");
    EXPECT(root_says("ACL SETUSER default maxrate=5", "+OK"));
    EXPECT(root_says("ACL SETUSER root maxconnections=5", "without maxconnections and maxrate"));
    EXPECT(root_says("ACL DELUSER root", "nobody would be left"));
    end();
}

static struct session *connect_reserved(const char *line)
{
    struct session *session = bench_session(bench, SESSION_RESP);
    session_set_reserved(session);
    send_to(session, line);
    return session;
}

TEST(only_an_administrator_with_few_connections_gets_a_reserved_one)
{
    begin("");
    EXPECT(take(connect_reserved("AUTH app any\r\n"), "-ERR " CLIENTS_MAX_TEXT "\r\n") == 1);
    for (size_t i = 1; i < RESERVED_CLIENTS_MAX / 2; i++) {
        send_to(
            bench_session(bench, SESSION_HTTP), /* These do not count. */
            "GET /v1/cluster/session HTTP/1.1\r\nHost: a\r\nAuthorization: Basic cm9vdDo=\r\n\r\n");
        EXPECT(take(bench->session, "HTTP/1.1 200") == 1);
        EXPECT(take(connect_reserved("AUTH root any\r\nPING\r\n"), PONG) == 1);
    }
    EXPECT(take(connect_reserved("AUTH root any\r\nPING\r\n"), CLIENTS_MAX_TEXT) == 1);
    struct session *silent = connect_reserved("");
    usage_sample(&bench->front, now_ms + 1000, 1000);
    EXPECT(!session_wants_close(silent));
    usage_sample(&bench->front, now_ms + 2000, 1000);
    EXPECT(session_wants_close(silent) && take(silent, CLIENTS_MAX_TEXT) == 1);
    EXPECT(bench->front.reserved_refused == 3);
    end();
}

TEST(limits_are_shown_and_checked_and_need_version_8)
{
    begin("MaxRate=70 maxconnections=9 maxrate=50");
    EXPECT(root_says("ACL LIST", "-@admin maxconnections=9 maxrate=50\r\n"));
    EXPECT(root_says("ACL GETUSER app", "maxconnections\r\n:9\r\n$7\r\nmaxrate\r\n:50\r\n"));
    static const char *const bad[] = {"maxrate=", "maxrate=-1", "maxrate=1x", "maxrate=10000001"};
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        char line[64];
        (void)snprintf(line, sizeof line, "ACL SETUSER app %s", bad[i]);
        EXPECT(root_says(line, "Give a number up to 10000000"));
    }
    EXPECT(root_says("ACL SETUSER app (maxrate=5)", "Syntax error"));
    EXPECT(root_says("ACL SETUSER app reset", "+OK") && !root_says("ACL LIST", "max"));
    bench->node.map->cluster_version = CLUSTER_VERSION_MIN;
    EXPECT(root_says("ACL SETUSER app maxrate=5", "quorate upgrade finalize"));
    end();
}

TEST(counts_follow_the_login_and_outlast_connections_and_changes_of_rules)
{
    begin("");
    EXPECT(root_says("ACL SETUSER other on nopass +@all", "+OK"));
    struct session *session = log_in("app");
    ping(session, 3);
    EXPECT(take(session, PONG) == 3 && root_says("ACL SETUSER app -get", "+OK"));
    EXPECT(root_says("CLIENT LIST", " tot-net-in=32 tot-net-out=26 tot-cmds=4 tot-usec=0\n"));
    send_to(session, "RESET\r\nAUTH other any\r\nPING\r\n");
    session_free(session);
    const struct usage *app = usage_of("app");
    EXPECT(app->connections == 0 && app->totals[USAGE_REQUESTS] == 5);
    EXPECT(app->totals[USAGE_INPUT_BYTES] == 32 && app->totals[USAGE_OUTPUT_BYTES] == 26);
    EXPECT(usage_of("other")->totals[USAGE_REQUESTS] == 2);
    end();
}

TEST(the_metrics_are_bounded_and_have_whoever_stands_out)
{
    begin("");
    for (size_t i = 0; i < 2 * (size_t)USER_METRICS_MAX; i++) {
        char text[64];
        (void)snprintf(text, sizeof text, "ACL SETUSER u%03zu on nopass +@all", i);
        REQUIRE(root_says(text, "+OK"));
        (void)snprintf(text, sizeof text, "u%03zu", i);
        ping(log_in(text), i == 120 ? 500 : 5);
    }
    for (size_t i = 0; i < 5; i++) {
        (void)log_in("u110");
    }
    usage_sample(&bench->front, now_ms, 1000);
    struct buf *page = session_output(root);
    user_report_print_metrics(page, &bench->front);
    EXPECT(take(root, "quorate_user_connections{") == USER_METRICS_MAX);
    user_report_print_metrics(page, &bench->front);
    EXPECT(take(root, "quorate_user_connections{user=\"u110\"} 6\n") == 1);
    user_report_print_metrics(page, &bench->front);
    EXPECT(take(root, "quorate_user_requests_total{user=\"u120\"} 501\n") == 1);
    end();
}
