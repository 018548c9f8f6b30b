/* front/acl/known_passwords: two fake nodes with the same users, whose broadcasts reach each other
 * while they are linked. */
#include "base/hash.h"
#include "base/prng.h"
#include "front/acl/directory.h"
#include "harness/cluster_maps.h"
#include "unit/front/http_bench.h"

static const uint8_t OPEN[KNOWN_PASSWORDS_KEY_SIZE] = {0};
static const uint8_t SECRET[KNOWN_PASSWORDS_KEY_SIZE] = {1};
static const uint8_t OTHER_SECRET[KNOWN_PASSWORDS_KEY_SIZE] = {2};

struct side {
    struct bench *bench;
    struct side *other;
    struct list jobs;
    const uint8_t *key;
    size_t hash_count;
};

static struct side a;
static struct side b;
static bool is_linked;
static struct buf traffic; /* The last message with entries. */

static struct password_salt new_salt(void *context)
{
    (void)context;
    return (struct password_salt){.bytes = {1}, .iterations = 1};
}

static struct password_hash hash_with(struct bytes password, uint64_t seed)
{
    struct password_hash hash;
    for (size_t i = 0; i < sizeof hash.bytes; i++) {
        hash.bytes[i] = (uint8_t)hash_bytes_seeded(password, seed + i);
    }
    return hash;
}

static struct password_hash fingerprint(void *context, const struct password_job *job)
{
    (void)context;
    return hash_with(job->password, 100);
}

static void start(void *context, struct password_job *job)
{
    list_append(&((struct side *)context)->jobs, &job->link);
}

/* The first job counts as running. */
static bool withdraw(void *context, struct password_job *job)
{
    const bool is_running = list_first(&((struct side *)context)->jobs) == &job->link;
    if (!is_running) {
        list_remove(&job->link);
    }
    return !is_running;
}

static void relay(void *context, struct bytes message, size_t room, struct buf *answer)
{
    (void)room;
    if (message.size > 64) {
        buf_clear(&traffic);
        buf_append(&traffic, message);
    }
    if (is_linked) {
        known_passwords_receive(((struct side *)context)->other->bench->front.directory, message,
                                answer);
    }
}

static void turn(struct side *side)
{
    links_set_receiver(side->bench->front.node->links, relay, side); /* Each session resets it. */
    directory_turn(side->bench->front.directory);
    known_passwords_turn(side->bench->front.directory, side->key);
    session_resume(side->bench->session);
}

static void settle(struct side *side)
{
    turn(side);
    while (!list_is_empty(&side->jobs) || side->bench->node.change != NULL) {
        if (side->bench->node.change != NULL) {
            fake_apply_change(&side->bench->node);
        } else {
            struct password_job *job = LIST_ITEM(side->jobs.next, struct password_job, link);
            list_remove(&job->link);
            side->hash_count++;
            job->hash = hash_with(job->password, 200);
            job->done(job);
        }
        turn(side);
    }
    turn(side);
}

static struct session *send_line(struct side *side, const char *line)
{
    struct bench *bench = side->bench;
    struct session *own = bench->session;
    struct session *session = session_new(&bench->front, SESSION_RESP, "a:1", bench_wake, bench);
    bench->session = session;
    bench_send(bench, line);
    bench->session = own;
    return session;
}

/* Frees the session. */
static bool has_replied(struct session *session, const char *reply)
{
    session_resume(session);
    const bool is_so = bytes_starts_with(buf_bytes(session_output(session)), reply);
    session_free(session);
    return is_so;
}

/* Returns the number of slow hashes that the line has taken. */
static size_t hashes_for(struct side *side, const char *line, const char *reply)
{
    settle(side);
    side->hash_count = 0;
    struct session *session = send_line(side, line);
    settle(side);
    REQUIRE(has_replied(session, reply));
    return side->hash_count;
}

/* Starts the side's process anew. It has not had a turn yet. */
static void restart(struct side *side)
{
    struct front *front = &side->bench->front;
    const struct password_hasher hasher = {side, new_salt, start, withdraw, fingerprint};
    directory_free(front->directory);
    (void)directory_new(front, &hasher, false, bytes_of(NULL, 0));
}

static void open_side(struct side *side, struct side *other, uint16_t version)
{
    *side = (struct side){.bench = bench_new(SESSION_RESP), .other = other, .key = SECRET};
    list_init(&side->jobs);
    struct fake_node *node = &side->bench->node;
    node->map = heap_alloc(sizeof *node->map);
    node->status.self = 1;
    node->status.peer_count = 1;
    node->status.peers[0].heard = true;
    maps_init(node->map, 1, 0, 1, 1);
    node->map->cluster_version = version;
    restart(side);
    (void)hashes_for(side, "ACL SETUSER shop on >tea\r\n", "+OK");
    (void)hashes_for(side, "ACL SETUSER bank on >gold\r\n", "+OK");
    restart(side);
}

/* Both sides have two users, and know no password. */
static void begin(uint16_t version)
{
    is_linked = false;
    open_side(&a, &b, version);
    open_side(&b, &a, version);
    buf_clear(&traffic);
    is_linked = true;
    settle(&a);
    settle(&b);
}

static void end(void)
{
    directory_free(a.bench->front.directory);
    directory_free(b.bench->front.directory);
    a.bench->front.directory = NULL;
    b.bench->front.directory = NULL;
    bench_free(a.bench);
    bench_free(b.bench);
    buf_deinit(&traffic);
}

#define SHOP "AUTH shop tea\r\n"
#define BANK "AUTH bank gold\r\n"

TEST(a_password_is_hashed_once_for_other_and_restarted_nodes)
{
    begin(CLUSTER_VERSION_8);
    EXPECT(hashes_for(&a, SHOP, "+OK") == 1);
    EXPECT(hashes_for(&b, SHOP, "+OK") == 0);
    restart(&a);
    EXPECT(hashes_for(&a, SHOP, "+OK") == 0);
    EXPECT(hashes_for(&a, BANK, "+OK") == 1);
    end();
}

TEST(each_guess_still_costs_a_hash_and_a_password_serves_only_its_user)
{
    begin(CLUSTER_VERSION_8);
    (void)hashes_for(&a, SHOP, "+OK");
    EXPECT(hashes_for(&b, "AUTH bank tea\r\n", "-WRONGPASS") == 1);
    struct session *guess = send_line(&b, "AUTH shop coffee\r\n");
    struct session *right = send_line(&b, SHOP);
    turn(&b);
    EXPECT(!has_replied(right, "+OK") && !list_is_empty(&b.jobs));
    settle(&b);
    EXPECT(has_replied(guess, "-WRONGPASS"));
    end();
}

TEST(a_new_password_is_known_where_it_arrives_before_its_user_and_forgotten_with_it)
{
    begin(CLUSTER_VERSION_8);
    EXPECT(hashes_for(&a, "ACL SETUSER new on >milk\r\n", "+OK") == 1);
    settle(&b);
    *b.bench->node.map = *a.bench->node.map;
    EXPECT(hashes_for(&b, "AUTH new milk\r\n", "+OK") == 0);
    (void)hashes_for(&b, "ACL SETUSER new <milk\r\n", "+OK");
    EXPECT(b.bench->front.directory->known.count == 0);
    EXPECT(hashes_for(&b, "AUTH new milk\r\n", "-WRONGPASS") == 1);
    end();
}

TEST(logins_that_wait_at_a_restarted_node_end_when_it_hears_from_a_peer)
{
    begin(CLUSTER_VERSION_8);
    (void)hashes_for(&a, SHOP, "+OK");
    (void)hashes_for(&a, BANK, "+OK");
    restart(&b);
    struct session *running = send_line(&b, SHOP);
    struct session *waiting[] = {send_line(&b, BANK), send_line(&b, BANK)};
    turn(&b);
    turn(&b);
    EXPECT(has_replied(waiting[0], "+OK") && has_replied(waiting[1], "+OK"));
    settle(&b);
    EXPECT(has_replied(running, "+OK"));
    end();
}

TEST(nothing_is_shared_before_version_8_and_what_was_known_then_is_shared_after)
{
    begin(CLUSTER_VERSION_MIN);
    (void)hashes_for(&a, SHOP, "+OK");
    EXPECT(buf_size(&traffic) == 0);
    a.bench->node.map->cluster_version = CLUSTER_VERSION_8;
    settle(&a);
    b.bench->node.map->cluster_version = CLUSTER_VERSION_8;
    EXPECT(hashes_for(&b, SHOP, "+OK") == 0);
    end();
}

TEST(messages_hide_the_fingerprints_and_are_useless_without_the_secret)
{
    begin(CLUSTER_VERSION_8);
    b.key = OTHER_SECRET;
    settle(&b);
    (void)hashes_for(&a, SHOP, "+OK");
    const struct password_hash plain = hash_with(bytes_of_text("tea"), 100);
    const struct bytes sent = buf_bytes(&traffic);
    EXPECT(sent.size > 0 && memmem(sent.data, sent.size, plain.bytes, 8) == NULL);
    EXPECT(b.bench->front.directory->known.count == 0);
    b.key = NULL;
    buf_clear(&traffic);
    EXPECT(hashes_for(&b, BANK, "+OK") == 1 && buf_size(&traffic) == 0);
    b.key = SECRET;
    EXPECT(hashes_for(&b, SHOP, "+OK") == 0 && hashes_for(&a, BANK, "+OK") == 0);
    end();
}

TEST(a_password_that_a_peer_of_an_open_cluster_has_planted_ends_when_that_is_closed)
{
    begin(CLUSTER_VERSION_8);
    a.key = b.key = OPEN;
    settle(&b);
    const struct password_hash hash = hash_with(bytes_of_text("gold"), 200);
    const struct password_hash forged = hash_with(bytes_of_text("forged"), 100);
    known_passwords_add(a.bench->front.directory, &hash, &forged);
    settle(&a);
    REQUIRE(b.bench->front.directory->known.count == 1);
    b.key = SECRET;
    EXPECT(hashes_for(&b, "AUTH bank forged\r\n", "-WRONGPASS") == 1);
    end();
}

TEST(a_damaged_message_locks_nobody_out_and_lets_nobody_in)
{
    begin(CLUSTER_VERSION_8);
    (void)hashes_for(&a, SHOP, "+OK");
    uint8_t whole[128];
    const size_t size = buf_size(&traffic);
    REQUIRE(size > 0 && size <= sizeof whole);
    memcpy(whole, buf_bytes(&traffic).data, size);
    is_linked = false;
    struct prng prng;
    prng_init(&prng, 1);
    for (int i = 0; i < 300; i++) {
        restart(&b);
        settle(&b);
        uint8_t damaged[sizeof whole];
        memcpy(damaged, whole, size);
        damaged[prng_below(&prng, size)] ^= (uint8_t)prng_next(&prng);
        struct buf answer = {0};
        known_passwords_receive(b.bench->front.directory,
                                bytes_of(damaged, i % 2 == 0 ? size : prng_below(&prng, size)),
                                &answer);
        buf_deinit(&answer);
        (void)hashes_for(&b, "AUTH shop coffee\r\n", "-WRONGPASS");
        (void)hashes_for(&b, SHOP, "+OK");
        EXPECT(hashes_for(&b, SHOP, "+OK") == 0);
    }
    end();
}
