/* front/acl through sessions, on a fake node and with a hasher that works when it is told to. */
#include "base/hash.h"
#include "front/acl/certificate_login.h"
#include "front/acl/directory.h"
#include "front/acl/resp_access.h"
#include "harness/cluster_maps.h"
#include "unit/front/http_bench.h"

#define AS_APP "Authorization: Basic YXBwOnB3\r\n" /* app:pw */

static struct bench *bench;
static struct list jobs;
static uint8_t salt_count;

static struct password_salt new_salt(void *context)
{
    (void)context;
    return (struct password_salt){.bytes = {++salt_count}, .iterations = 1};
}

static struct password_hash fingerprint(void *context, const struct password_job *job)
{
    (void)context;
    struct password_hash hash = {{0}};
    const uint64_t value = hash_bytes_seeded(job->password, job->salt.bytes[0]);
    memcpy(hash.bytes, &value, sizeof value);
    return hash;
}

static void start(void *context, struct password_job *job)
{
    list_append(context, &job->link);
}

static void hash_one(void)
{
    REQUIRE(!list_is_empty(&jobs));
    struct password_job *job = LIST_ITEM(jobs.next, struct password_job, link);
    list_remove(&job->link);
    job->hash = fingerprint(NULL, job);
    job->done(job);
}

/* Until neither hasher nor map has anything left to do. */
static void settle(void)
{
    do {
        if (!list_is_empty(&jobs)) {
            hash_one();
        } else if (bench->node.change != NULL) {
            fake_apply_change(&bench->node);
        }
        directory_turn(bench->front.directory);
        session_resume(bench->session);
    } while (!list_is_empty(&jobs) || bench->node.change != NULL);
}

/* The replies to a line contain that. They are taken. */
static bool says(const char *line, const char *part)
{
    bench_send(bench, line);
    bench_send(bench, "\r\n");
    settle();
    const struct bytes got = buf_bytes(session_output(bench->session));
    const bool is_so = memmem(got.data, got.size, part, strlen(part)) != NULL;
    if (!is_so) {
        print_message("%s: got: %.*s\n", line, (int)got.size, (const char *)got.data);
    }
    buf_clear(session_output(bench->session));
    return is_so;
}

/* Goes on with a new session; returns that of before. */
static struct session *connect_from(const char *peer, enum session_kind kind)
{
    struct session *before = bench->session;
    bench->session = session_new(&bench->front, kind, peer, bench_wake, bench);
    return before;
}

static void return_to(struct session *session)
{
    session_free(bench->session);
    bench->session = session;
}

static void as_root(const char *line)
{
    struct session *before = connect_from("a:1", SESSION_RESP);
    REQUIRE(says("AUTH root any", "+OK") && says(line, "+OK"));
    return_to(before);
}

static void open_directory(void)
{
    const struct password_hasher hasher = {&jobs, new_salt, start, NULL, fingerprint};
    (void)directory_new(&bench->front, &hasher, false, bytes_of(NULL, 0));
}

/* With users root and app, and a session that has not logged in. */
static void begin(enum session_kind kind)
{
    list_init(&jobs);
    bench = bench_new(SESSION_RESP);
    bench->node.map = heap_alloc(sizeof *bench->node.map);
    bench->node.status.self = 1;
    bench->node.status.peer_count = 1;
    bench->node.status.peers[0].heard = true;
    maps_init(bench->node.map, 1, 0, 1, 1);
    bench->node.map->cluster_version = CLUSTER_VERSION_MIN;
    open_directory();
    REQUIRE(!bench->front.checks_access);
    REQUIRE(says("ACL SETUSER root on nopass ~* &* +@all\r\nAUTH root any", "+OK\r\n+OK"));
    REQUIRE(says("ACL SETUSER app on >pw ~a:* &* +@all -@admin", "+OK"));
    REQUIRE(says("ACL SETUSER default off", "+OK"));
    session_free(connect_from("a:1", kind));
}

static void end(void)
{
    session_free(connect_from("a:1", SESSION_RESP));
    settle();
    directory_free(bench->front.directory);
    bench_free(bench);
}

TEST(no_command_but_four_is_served_without_login_or_permission)
{
    begin(SESSION_RESP);
    as_root("ACL SETUSER app -@all");
    size_t open_count = 0;
    for (size_t i = 0; i < CMD_FIRST_SUBCOMMAND; i++) {
        const struct command *row = &command_rows[i];
        const bool is_open = (row->flags & COMMAND_NO_AUTH) != 0;
        const bool is_token = strcmp(row->name, "q.token") == 0 ||
                              strcmp(row->name, "q.after") == 0 || row->id == CMD_Q_IDENTITY;
        open_count += is_open ? 1 : 0;
        for (size_t j = 0; !is_open && j <= row->subcommand_count; j++) {
            char line[64];
            (void)snprintf(line, sizeof line, "%s %s", row->name,
                           j < row->subcommand_count          ? row->subcommands[j].name
                           : strcmp(row->name, "q.with") == 0 ? "GET a:1"
                                                              : "a:1");
            EXPECT(says(line, "Authentication required."));
            /* These settings need only a login. */
            const char *reply = strcmp(line, "client trailing-options") == 0 ? "$2\r\non"
                                : strcmp(line, "client on-error") == 0 ||
                                        strcmp(line, "client max-idle") == 0 ||
                                        strcmp(line, "client order") == 0
                                    ? "wrong number of arguments"
                                    : "no permissions to run";
            EXPECT(says("AUTH app pw", "+OK") && (is_token || says(line, reply)));
            EXPECT(says("RESET", "+RESET"));
        }
    }
    EXPECT(open_count == 4 && bench->node.submitted == 0);
    end();
}

TEST(a_certificate_can_be_tied_to_a_user_only_from_cluster_version_8)
{
    begin(SESSION_RESP);
    EXPECT(says("AUTH root any\r\nACL SETUSER app cert=shop", "needs cluster version 8"));
    bench->node.map->cluster_version = CLUSTER_VERSION_8;
    EXPECT(says("ACL SETUSER app cert=shop", "+OK"));
    session_free(connect_from("a:1", SESSION_RESP));
    certificate_login_begin(bench->session, "dns:shop.example shop ", NULL);
    EXPECT(says("ACL WHOAMI", "app") && says("GET @shop", "-NOPERM"));
    end();
}

TEST(an_anonymous_transaction_is_discarded_when_its_certificate_is_tied)
{
    begin(SESSION_RESP);
    bench->node.map->cluster_version = CLUSTER_VERSION_8;
    as_root("ACL SETUSER default on");
    certificate_login_begin(bench->session, "shop ", NULL);
    EXPECT(says("MULTI\r\nSET b x", "+QUEUED"));
    as_root("ACL SETUSER app cert=shop");
    EXPECT(says("EXEC", "-EXECABORT") && says("ACL WHOAMI", "app") && bench->node.submitted == 0);
    end();
}

TEST(no_way_leads_to_the_keys_of_others)
{
    static const char *const lines[] = {"GET b",
                                        "MSET a:1 x b x",
                                        "RENAME a:{1} b{1}",
                                        "COPY a:{1} b{1}",
                                        "SORT a:{1} STORE b{1}",
                                        "SINTERCARD 2 a:{1} b{1}",
                                        "WATCH b",
                                        "Q.WITH MGET a:1 LEVEL local",
                                        "OBJECT ENCODING b",
                                        "MEMORY USAGE b",
                                        "Q.INSPECT b",
                                        "Q.EXPLAIN GET b",
                                        "SCAN 0",
                                        "SCAN 0 MATCH a*",
                                        "SCAN 0 MATCH a:* MATCH *",
                                        "SCAN 0 MATCH \"\"",
                                        "KEYS *",
                                        "KEYS [ab]:*",
                                        "RANDOMKEY",
                                        "CLUSTER GETKEYSINSLOT 1 1",
                                        "Q.WATCH a",
                                        "SUBSCRIBE __keyevent@0__:set",
                                        "SUBSCRIBE __keyspace@0__:a:1 __keyspace@0__:b",
                                        "PSUBSCRIBE __keyspace@*__:a:*",
                                        "PSUBSCRIBE __keyspace@0__:*",
                                        "MULTI\r\nSET b x\r\nEXEC"};
    begin(SESSION_RESP);
    EXPECT(says("AUTH app pw", "+OK"));
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        EXPECT(says(lines[i], "-NOPERM") && bench->node.submitted == 0);
    }
    EXPECT(says("SORT a:1 GET b*", "-ERR GET option of SORT denied due to insufficient ACL"));
    bench_send(bench, "GET a:1 LEVEL local\r\nSCAN 0 MATCH a:x* LEVEL local\r\n");
    REQUIRE(bench->node.submitted == 1); /* SCAN is in no lane, so it waits for the GET. */
    fake_answer_text(&bench->node, 0, "x");
    session_resume(bench->session);
    EXPECT(bench->node.submitted == 2);
    end();
}

TEST(each_key_of_a_repeated_read_needs_its_right)
{
    begin(SESSION_RESP);
    EXPECT(says("AUTH app pw", "+OK"));
    bench_send(bench, "GET a:1\r\nGET b\r\n");
    REQUIRE(bench->node.submitted == 1);
    fake_answer_text(&bench->node, 0, "v");
    EXPECT(says("PING", "v\r\n-NOPERM"));
    end();
}

TEST(what_was_queued_is_not_done_after_its_right_has_gone)
{
    begin(SESSION_RESP);
    EXPECT(says("AUTH app pw\r\nMULTI\r\nSET a:1 x", "+QUEUED"));
    as_root("ACL SETUSER app -set");
    EXPECT(says("EXEC", "-EXECABORT") && bench->node.submitted == 0);
    end();
}

TEST(a_login_lasts_as_long_as_its_password)
{
    begin(SESSION_RESP);
    EXPECT(says("AUTH app pw", "+OK"));
    as_root("ACL SETUSER app reset on >pw >new +ping");
    EXPECT(says("AUTH app wrong", "-WRONGPASS") && says("PING", "+PONG"));
    as_root("ACL SETUSER app <pw");
    EXPECT(session_wants_close(bench->session));
    session_free(connect_from("a:1", SESSION_RESP));
    EXPECT(says("AUTH app pw", "-WRONGPASS") && says("AUTH app new", "+OK"));
    as_root("ACL SETUSER app off");
    EXPECT(session_wants_close(bench->session));
    end();
}

TEST(a_wrong_guess_costs_a_hash_though_its_client_hangs_up)
{
    begin(SESSION_RESP);
    EXPECT(says("AUTH app pw", "+OK"));
    session_free(connect_from("evil:1", SESSION_RESP));
    EXPECT(bench_says(bench, "AUTH app pw\r\n", "+OK\r\n")); /* Known: no hash. */
    EXPECT(bench_says(bench, "AUTH app guess\r\n", ""));
    session_free(connect_from("evil:2", SESSION_RESP));
    EXPECT(bench_says(bench, "AUTH app another\r\n", ""));
    struct session *evil = connect_from("good:1", SESSION_RESP);
    EXPECT(bench_says(bench, "AUTH app pw\r\n", ""));
    hash_one();
    session_resume(bench->session);
    EXPECT(bench_got(bench, "+OK\r\n") && list_is_empty(&jobs)); /* Guesses do not pile up. */
    return_to(evil);
    EXPECT(says("PING", "not looked at\r\n-NOAUTH"));
    EXPECT(bench_says(bench, "AUTH nobody pw\r\n", "") && !list_is_empty(&jobs));
    end();
}

/* Whether a login that fails needs a hash. */
static bool costs_a_hash(const char *line)
{
    bench_send(bench, line);
    const bool is_hashed = !list_is_empty(&jobs);
    REQUIRE(says("", "-WRONGPASS"));
    return is_hashed;
}

TEST(a_repeated_wrong_password_costs_no_hash_until_its_user_changes)
{
    begin(SESSION_RESP);
    EXPECT(costs_a_hash("AUTH app old\r\n") && !costs_a_hash("AUTH app old\r\n"));
    EXPECT(costs_a_hash("AUTH nobody old\r\n") && !costs_a_hash("AUTH nobody old\r\n"));
    EXPECT(costs_a_hash("AUTH another old\r\n"));
    as_root("ACL SETUSER other on");
    EXPECT(!costs_a_hash("AUTH app old\r\n"));
    as_root("ACL SETUSER app -get");
    EXPECT(costs_a_hash("AUTH app old\r\n"));
    as_root("ACL SETUSER app >old");
    as_root("ACL SETUSER nobody on >old");
    EXPECT(says("AUTH app old", "+OK") && says("AUTH nobody old", "+OK"));
    end();
}

TEST(guesses_evict_neither_a_right_password_nor_a_wrong_one_in_use)
{
    begin(SESSION_RESP);
    EXPECT(says("AUTH app pw", "+OK") && costs_a_hash("AUTH app old\r\n"));
    session_free(connect_from("a:2", SESSION_RESP));
    for (int i = 0; i < WRONG_PASSWORDS_MAX; i++) {
        char line[32];
        (void)snprintf(line, sizeof line, "AUTH app guess%d\r\n", i);
        EXPECT(costs_a_hash(line) && !costs_a_hash("AUTH app old\r\n"));
    }
    EXPECT(costs_a_hash("AUTH app guess0\r\n"));
    EXPECT(bench_says(bench, "AUTH app pw\r\n", "+OK\r\n"));
    end();
}

TEST(a_password_proves_nothing_for_a_later_command)
{
    begin(SESSION_RESP);
    EXPECT(says("HELLO 9 AUTH app pw", "-NOPROTO") && says("AUTH app wrong", "-WRONGPASS"));
    EXPECT(says("HELLO 3 SETNAME AUTH AUTH app pw", "%7") && says("ACL WHOAMI", "app"));
    end();
}

TEST(a_request_from_before_the_map_is_judged_by_the_map)
{
    begin(SESSION_RESP);
    struct cluster_map *map = bench->node.map;
    bench->node.map = NULL;
    directory_free(bench->front.directory);
    open_directory();
    EXPECT(bench_says(bench, "PING\r\nGET b\r\n", "+PONG\r\n"));
    struct session *resp = connect_from("a:2", SESSION_HTTP);
    EXPECT(asks(bench, "GET /v1/cluster/users", NULL, 503, "not_ready"));
    ask(bench, "GET /v1/default/b", NULL);
    bench->node.map = map;
    settle();
    EXPECT(answered(bench, 401, "WWW-Authenticate: Basic"));
    return_to(resp);
    EXPECT(says("", "-NOAUTH") && bench->node.submitted == 0);
    end();
}

static struct cluster_user stored_user(size_t index)
{
    struct cluster_user user;
    cluster_map_user(bench->node.map, index, &user);
    return user;
}

/* Another node has changed that user, in the map alone. */
static void overtake(size_t place, const char *commands)
{
    struct cluster_map *map = bench->node.map;
    struct cluster_user user = stored_user(place);
    (void)snprintf(user.commands, USER_RULES_SIZE, "%s", commands);
    uint8_t record[USER_RECORD_SIZE_MAX];
    struct writer w = writer_of(record, sizeof record);
    cluster_user_write(&w, &user);
    REQUIRE(cluster_map_splice_users(map, place, place + 1, bytes_of(record, writer_size(&w))));
    map->users_changed = ++map->version;
}

TEST(a_change_that_was_overtaken_is_decided_anew)
{
    begin(SESSION_RESP);
    EXPECT(says("AUTH root any", "+OK"));
    overtake(0, "-@all +get");
    EXPECT(says("ACL SETUSER app +set\r\nACL LIST", "-@all +get +set\r\n"));
    overtake(2, "-@all");
    EXPECT(says("ACL SETUSER root +@all", "may not change users any more"));
    end();
}

/* As says, of a line that ends in so many zeros. */
static bool says_long(const char *head, int size, const char *part)
{
    char line[USER_RULES_SIZE + 64];
    (void)snprintf(line, sizeof line, "%s%0*d", head, size, 0);
    return says(line, part);
}

TEST(what_is_unsupported_or_too_much_is_refused_and_changes_nothing)
{
    begin(SESSION_RESP);
    EXPECT(says("AUTH root any", "+OK"));
    const uint64_t version = bench->node.map->version;
    EXPECT(says("ACL SETUSER u #00", "exactly 64 characters"));
    EXPECT(says("ACL SETUSER u <secret", "'<...'") && says("ACL SETUSER u \"\"", "Syntax"));
    EXPECT(says("ACL SETUSER u \"~a ~*\"", "Syntax") && says("ACL SETUSER u level=x", "level"));
    EXPECT(says("ACL SETUSER u >1 >2 >3 >4 >5", "4 passwords"));
    EXPECT(says("ACL SETUSER u >1 >1 >1 >1 >1 >1 >1 >1 >1", "8 passwords"));
    EXPECT(says_long("ACL SETUSER u >", PASSWORD_SIZE_MAX + 1, "512 bytes"));
    EXPECT(says_long("ACL SETUSER u &* ~", USER_RULES_SIZE - 1, "8191 bytes"));
    EXPECT(says_long("ACL SETUSER ", USER_NAME_SIZE, "1 to 63"));
    EXPECT(says("ACL DELUSER root", "nobody would") &&
           says("ACL SETUSER root -acl", "nobody would"));
    EXPECT(bench->node.map->version == version);
    EXPECT(says_long("ACL SETUSER ", USER_NAME_SIZE - 1, "+OK"));
    EXPECT(says_long("ACL SETUSER u &* ~", USER_RULES_SIZE - 2, "+OK"));
    EXPECT(says_long("ACL SETUSER u on >1 >2 >3 >", PASSWORD_SIZE_MAX, "+OK"));
    EXPECT(says_long("AUTH u ", PASSWORD_SIZE_MAX + 1, "-WRONGPASS"));
    EXPECT(says_long("AUTH u ", PASSWORD_SIZE_MAX, "+OK"));
    EXPECT(bench_says(bench, "AUTH root any\r\nACL SETUSER gone >meanwhile\r\n", "+OK\r\n"));
    end();
}

TEST(who_has_not_logged_in_cannot_send_much)
{
    static const char input[ANONYMOUS_INPUT_MAX] = "*1\r\n$99999\r\n";
    begin(SESSION_RESP);
    bench_send_bytes(bench, input, sizeof input);
    EXPECT(!session_wants_close(bench->session));
    bench_send(bench, "x");
    EXPECT(session_wants_close(bench->session));
    end();
}

TEST(the_level_of_a_user_yields_to_the_connection_and_the_floor)
{
    begin(SESSION_RESP);
    bench->node.answers_at_once = true;
    as_root("ACL SETUSER app level=local");
    EXPECT(says("AUTH app pw\r\nGET a:1", "+OK") && last_request(bench)->level == LEVEL_LOCAL);
    EXPECT(says("SET a:1 x", "+OK") && last_request(bench)->level == LEVEL_DEFAULT);
    EXPECT(says("CLIENT SETNAME x;level=causal\r\nGET a:1", "+OK"));
    EXPECT(last_request(bench)->level == LEVEL_CAUSAL);
    session_free(connect_from("a:1", SESSION_HTTP));
    ask(bench, "GET /v1/default/a:1", AS_APP "\r\n");
    EXPECT(last_request(bench)->level == LEVEL_LOCAL);
    bench->node.keyspaces[0].floor = CLUSTER_LEVEL_LINEARIZABLE;
    ask(bench, "GET /v1/default/a:1", AS_APP "\r\n");
    EXPECT(last_request(bench)->level == LEVEL_DEFAULT);
    end();
}

TEST(an_http_request_outlives_its_login_and_the_next_one_has_its_own)
{
    begin(SESSION_HTTP);
    ask(bench, "PUT /v1/default/a%3A%2541", AS_APP "Content-Length: 1\r\n\r\nvGET /v1/default/a:1");
    (void)session_input_reserve(bench->session, (size_t)1024 * 1024);
    bench_send(bench, " HTTP/1.1\r\nHost: a\r\n\r\n");
    settle();
    EXPECT(bytes_equal(last_request(bench)->args[0], bytes_of_text("a:%41")));
    EXPECT(bytes_equal(last_request(bench)->args[1], bytes_of_text("v")));
    answer_version(bench, "OK", 1);
    settle();
    EXPECT(answered(bench, 200, "HTTP/1.1 401 "));
    EXPECT(asks(bench, "GET /status", "Authorization: Basic !\r\n\r\n", 401, "base64"));
    EXPECT(asks(bench, "GET /v1/default/b?inspect=1", AS_APP "\r\n", 403, "the key"));
    EXPECT(asks(bench, "GET /v1/default?prefix=a", AS_APP "\r\n", 403, "the prefix"));
    EXPECT(
        asks(bench, "GET /v1/cluster/keyspaces/default/changes", AS_APP "\r\n", 403, "the prefix"));
    EXPECT(asks(bench, "GET /v1/cluster/conflicts", AS_APP "\r\n", 403, "@admin"));
    as_root("ACL SETUSER app -get");
    EXPECT(asks(bench, "GET /v1/default?prefix=a:&values=1", AS_APP "\r\n", 403, "\"get\""));
    ask(bench, "GET /v1/default?prefix=a:", AS_APP "\r\n");
    as_root("ACL SETUSER app resetkeys");
    EXPECT(session_wants_close(bench->session) && bench->node.cancelled == 1);
    end();
}

TEST(keyspace_rules_never_take_the_last_administrator)
{
    begin(SESSION_RESP);
    EXPECT(says("AUTH root any", "+OK"));
    EXPECT(says("ACL SETUSER root keyspace=default", "nobody would be left"));
    EXPECT(says("ACL SETUSER app resetkeyspaces\r\nACL LIST", "-@admin resetkeyspaces\r\n"));
    EXPECT(says("ACL SETUSER app KEYSPACE=a resetkeys allkeys resetchannels\r\nACL LIST",
                " ~* resetchannels +@all -@admin resetkeyspaces keyspace=a\r\n"));
    EXPECT(says("AUTH app pw\r\nGET k", "access the selected keyspace"));
    as_root("ACL SETUSER app allkeyspaces");
    EXPECT(says("SELECT 0", "+OK"));
    end();
}

/* Whether the Thrift port refuses its greeting. */
static bool ring_refuses(void)
{
    static const char hello[] = "\x80\x01\x00\x01\x00\x00\x00\x05hello\x00\x00\x00\x01";
    struct session *before = connect_from("a:1", SESSION_RING);
    memcpy(session_input_reserve(bench->session, sizeof hello), hello, sizeof hello);
    session_input_added(bench->session, sizeof hello);
    const struct bytes got = buf_bytes(session_output(bench->session));
    REQUIRE(got.size > 0);
    const bool refuses = memmem(got.data, got.size, "NOPERM", 6) != NULL;
    return_to(before);
    return refuses;
}

TEST(the_port_of_a_dialect_has_the_rights_of_default)
{
    begin(SESSION_RESP);
    EXPECT(ring_refuses());
    as_root("ACL SETUSER default on");
    EXPECT(!ring_refuses());
    as_root("ACL SETUSER default -get");
    EXPECT(ring_refuses());
    as_root("ACL SETUSER default +get keyspace=other");
    EXPECT(ring_refuses());
    end();
}

/* Starts the front anew, with a password file. */
static void restart_with_password(const char *password)
{
    const struct password_hasher hasher = {&jobs, new_salt, start, NULL, fingerprint};
    session_free(connect_from("a:1", SESSION_RESP));
    REQUIRE(bench->node.change == NULL && list_is_empty(&jobs));
    directory_free(bench->front.directory);
    (void)directory_new(&bench->front, &hasher, false, bytes_of_text(password));
    directory_turn(bench->front.directory);
}

TEST(a_first_administrator_that_was_half_stored_is_completed_and_then_left_alone)
{
    begin(SESSION_RESP);
    bench->node.map->user_count = 0;
    restart_with_password("first");
    hash_one();
    fake_apply_change(&bench->node);
    REQUIRE(bench->node.map->user_count == 1 && !stored_user(0).is_enabled);
    restart_with_password("second");
    EXPECT(ring_refuses());
    EXPECT(says("GET k", "-NOAUTH") && says("AUTH admin second", "+OK"));
    restart_with_password("third");
    EXPECT(says("AUTH admin third", "-WRONGPASS") && says("AUTH admin second", "+OK"));
    end();
}

TEST(an_existing_admin_keeps_its_password_unless_nobody_could_change_users)
{
    for (int is_able = 0; is_able < 2; is_able++) {
        begin(SESSION_RESP);
        as_root(is_able ? "ACL SETUSER admin on >old +@all" : "ACL SETUSER admin on >old +get");
        struct cluster_map *map = bench->node.map;
        REQUIRE(bytes_equal(cluster_map_user_name(map, 0), bytes_of_text("admin")));
        map->user_count = 1;
        restart_with_password("file");
        EXPECT(says("GET k", "-NOAUTH"));
        EXPECT(says("AUTH admin old", is_able ? "+OK" : "-WRONGPASS"));
        EXPECT(says("AUTH admin file", is_able ? "-WRONGPASS" : "+OK"));
        end();
    }
}

TEST(a_password_file_closes_a_cluster_whose_only_administrator_is_an_open_default)
{
    begin(SESSION_RESP);
    as_root("ACL SETUSER default on -flushall");
    as_root("ACL SETUSER root -acl");
    restart_with_password("file");
    EXPECT(says("GET k", "-NOAUTH") && says("AUTH admin file", "+OK"));
    EXPECT(says("ACL LIST", "user default off nopass ~* &* +@all -flushall"));
    end();
}

TEST(a_node_with_a_password_file_refuses_an_open_default)
{
    begin(SESSION_RESP);
    as_root("ACL SETUSER default on");
    restart_with_password("file");
    EXPECT(says("GET k", "-NOAUTH") && says("AUTH default any", "-WRONGPASS"));
    EXPECT(ring_refuses());
    EXPECT(says("AUTH admin file", "-WRONGPASS"));
    EXPECT(says("AUTH root any\r\nACL SETUSER root off", "nobody would be left"));
    EXPECT(says("ACL SETUSER default >pw\r\nAUTH default pw", "+OK\r\n+OK"));
    end();
}

TEST(only_a_password_makes_up_for_a_foreign_host)
{
    static const char *const refused[] = {"", "Authorization: Basic cm9vdDp4\r\n"}; /* root:x */
    begin(SESSION_HTTP);
    as_root("ACL SETUSER default on");
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        bench_send(bench, "GET /version HTTP/1.1\r\nHost: a.example\r\n");
        bench_send(bench, refused[i]);
        bench_send(bench, "\r\n");
        EXPECT(answered(bench, 403, "foreign_host"));
    }
    bench_send(bench, "GET /version HTTP/1.1\r\nHost: a.example\r\n" AS_APP "\r\n");
    settle();
    EXPECT(answered(bench, 200, "version"));
    bench_send(bench, "GET /version HTTP/1.1\r\nHost: a.example\r\n\r\n");
    EXPECT(answered(bench, 403, "foreign_host"));
    end();
}

TEST(a_new_user_has_no_channels_and_a_stored_one_keeps_them)
{
    begin(SESSION_RESP);
    /* Earlier releases stored this text for a user without a rule for channels. */
    const struct cluster_user stored = stored_user(0);
    EXPECT(strcmp(stored.keys, "~a:*") == 0);
    as_root("ACL SETUSER app ~b:*");
    EXPECT(says("AUTH app pw\r\nPUBLISH news x", "+OK\r\n:0"));
    as_root("ACL SETUSER new on nopass ~* +@all");
    EXPECT(says("AUTH new any\r\nPUBLISH news x", "-NOPERM") && says("PSUBSCRIBE *", "-NOPERM"));
    as_root("ACL SETUSER new &news");
    EXPECT(says("PUBLISH news x", ":0") && says("PUBLISH other x", "-NOPERM"));
    as_root("ACL SETUSER new &* reset on nopass +@all");
    EXPECT(says("PUBLISH news x", "-NOPERM"));
    end();
}

TEST(channel_rules_limit_publishing_and_subscribing)
{
    begin(SESSION_RESP);
    EXPECT(says("AUTH app pw\r\nPUBLISH news x", "+OK\r\n:0"));
    EXPECT(says("PUBLISH __keyspace@0__:b del", "-NOPERM"));
    EXPECT(says("FLUSHDB", "-NOPERM") && says("FLUSHALL", "-NOPERM"));
    as_root("ACL SETUSER app &chat:* ~b &log resetkeys ~a:*");
    EXPECT(says("PUBLISH chat:1 x\r\nSPUBLISH log x", ":0\r\n:0"));
    EXPECT(says("PUBLISH news x", "-NOPERM") && says("SSUBSCRIBE log news", "-NOPERM"));
    EXPECT(says("PSUBSCRIBE chat:a*", "-NOPERM") && says("GET log", "-NOPERM"));
    EXPECT(says("SUBSCRIBE __keyspace@0__:a:1", "-NOPERM"));
    bench->node.map->shard_count = 0; /* A first subscription would wait for each shard's log. */
    EXPECT(says("PSUBSCRIBE chat:*", "psubscribe"));
    bench->node.map->shard_count = 1;
    as_root("ACL SETUSER app &more");
    EXPECT(!session_wants_close(bench->session));
    as_root("ACL SETUSER app resetchannels &log");
    EXPECT(session_wants_close(bench->session));
    session_free(connect_from("a:1", SESSION_RESP));
    EXPECT(says("AUTH root any\r\nACL LIST", " ~a:* resetchannels &log +@all"));
    EXPECT(says("ACL SETUSER app resetchannels\r\nACL LIST", " ~a:* resetchannels +@all"));
    EXPECT(says("AUTH app pw\r\nPUBLISH \"\" x", "-NOPERM"));
    EXPECT(says("AUTH root any\r\nACL SETUSER app allchannels\r\nACL LIST", " ~a:* &* +@all"));
    end();
}
