/* client/routes: the table of slots is what nodes have said last, and sound whatever they say. */
#include "base/err.h"
#include "base/os/heap.h"
#include "client/reply.h"
#include "client/routes.h"
#include "harness/test.h"

static struct quorate_reply *reply(const char *text)
{
    struct resp_reply_scanner scanner = {0};
    REQUIRE(resp_reply_scan(&scanner, bytes_of_text(text)) == Q_OK);
    return reply_of(bytes_of_text(text), &scanner);
}

static bool discover_cluster(struct routes *routes, const char *text)
{
    struct quorate_reply *slots = reply(text);
    const bool is_learnt = routes_learn(routes, slots);
    quorate_reply_free(slots);
    return is_learnt;
}

static const char *leader_of(const struct routes *routes, size_t slot)
{
    const uint16_t leader = routes->leaders[slot];
    return leader == PLACE_NONE ? "" : routes->places[leader].address;
}

static struct routes *new_routes(const char *addresses)
{
    struct routes *routes = heap_alloc(sizeof *routes);
    routes_init(routes);
    REQUIRE(routes_seed(routes, addresses) == Q_OK);
    return routes;
}

#define SLOTS                                                                                      \
    "*2\r\n*3\r\n:0\r\n:99\r\n*2\r\n$1\r\na\r\n:1\r\n"                                             \
    "*4\r\n:100\r\n:16383\r\n*2\r\n$2\r\n::\r\n:2\r\n*2\r\n$1\r\nc\r\n:3\r\n"

TEST(slots_lead_to_nodes_that_were_named_for_them)
{
    struct routes *routes = new_routes("a:1,z:9");
    EXPECT(strcmp(leader_of(routes, 0), "") == 0);
    EXPECT(discover_cluster(routes, SLOTS));
    EXPECT(strcmp(leader_of(routes, 0), "a:1") == 0);
    EXPECT(strcmp(leader_of(routes, 99), "a:1") == 0);
    EXPECT(strcmp(leader_of(routes, 100), "[::]:2") == 0);
    EXPECT(strcmp(leader_of(routes, 16383), "[::]:2") == 0);
    EXPECT(routes->count == 4); /* With a replica to turn to. */
    EXPECT(routes_moved(routes, bytes_of_text("MOVED 5 c:3")));
    EXPECT(strcmp(leader_of(routes, 5), "c:3") == 0);
    EXPECT(strcmp(leader_of(routes, 6), "a:1") == 0);
    EXPECT(discover_cluster(routes, "*0\r\n")); /* It cannot say. */
    EXPECT(strcmp(leader_of(routes, 5), "") == 0);
    heap_free(routes);
}

TEST(nonsense_changes_nothing)
{
    static const char *const answers[] = {"+OK\r\n",
                                          "*1\r\n:1\r\n",
                                          "*1\r\n*3\r\n:0\r\n:16384\r\n*2\r\n$1\r\na\r\n:1\r\n",
                                          "*1\r\n*3\r\n:-1\r\n:5\r\n*2\r\n$1\r\na\r\n:1\r\n",
                                          "*1\r\n*3\r\n:6\r\n:5\r\n*2\r\n$1\r\na\r\n:1\r\n",
                                          "*1\r\n*3\r\n$1\r\n0\r\n:5\r\n*2\r\n$1\r\na\r\n:1\r\n",
                                          "*1\r\n*2\r\n:0\r\n:5\r\n",
                                          "*1\r\n*3\r\n:0\r\n:5\r\n*0\r\n"};
    static const char *const moves[] = {"MOVED",         "MOVED 5",         "MOVED 16384 a:1",
                                        "MOVED -1 a:1",  "MOVED x a:1",     "MOVED 5 a",
                                        "MOVED 5 a:0",   "MOVED 5 a:65536", "MOVED 5 :1",
                                        "MOVED 5 a b:1", "ERR 5 a:1"};
    struct routes *routes = new_routes("a:1");
    EXPECT(discover_cluster(routes, SLOTS));
    for (size_t i = 0; i < sizeof answers / sizeof answers[0]; i++) {
        EXPECT(!discover_cluster(routes, answers[i]));
    }
    for (size_t i = 0; i < sizeof moves / sizeof moves[0]; i++) {
        EXPECT(!routes_moved(routes, bytes_of_text(moves[i])));
    }
    EXPECT(strcmp(leader_of(routes, 5), "a:1") == 0);
    heap_free(routes);
}

TEST(an_address_that_is_none_leaves_its_slots_to_anybody)
{
    struct routes *routes = new_routes("a:1");
    EXPECT(discover_cluster(routes, "*1\r\n*3\r\n:0\r\n:5\r\n*2\r\n$0\r\n\r\n:1\r\n"));
    EXPECT(routes->leaders[0] == PLACE_NONE);
    heap_free(routes);
}

TEST(a_server_that_names_ever_new_nodes_finds_an_end)
{
    struct routes *routes = new_routes("a:1,b:1");
    size_t refused = 0;
    for (int i = 0; i < 3 * PLACES_MAX; i++) {
        char text[64];
        (void)snprintf(text, sizeof text, "MOVED %d n%d:1", i % SLOT_COUNT, i);
        refused += routes_moved(routes, bytes_of_text(text)) ? 0 : 1;
    }
    EXPECT(refused == 3 * PLACES_MAX - (PLACES_MAX - 2));
    EXPECT(routes->count == PLACES_MAX);
    EXPECT(
        discover_cluster(routes, SLOTS)); /* Those that it does not name make room, seeds do not. */
    EXPECT(strcmp(leader_of(routes, 5), "a:1") == 0);
    EXPECT(strcmp(leader_of(routes, 500), "[::]:2") == 0);
    EXPECT(strcmp(routes->places[1].address, "b:1") == 0);
    heap_free(routes);
}

TEST(lists_of_addresses_are_checked)
{
    static const char *const wrong[] = {"",     ",",        "a",        "a:",  "a:x",    ":1",
                                        "a:1,", "a:1,,b:1", "a:1, b:1", "a:0", "a:65536"};
    struct routes *routes = heap_alloc(sizeof *routes);
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        routes_init(routes);
        EXPECT(routes_seed(routes, wrong[i]) == Q_EINVAL);
    }
    char many[8 * (SEEDS_MAX + 1) + 1];
    size_t size = 0;
    for (int i = 0; i <= SEEDS_MAX; i++) {
        size +=
            (size_t)snprintf(many + size, sizeof many - size, "%sa:%d", i == 0 ? "" : ",", i + 100);
    }
    routes_init(routes);
    EXPECT(routes_seed(routes, many) == Q_ETOOBIG);
    *strrchr(many, ',') = '\0';
    routes_init(routes);
    EXPECT(routes_seed(routes, many) == Q_OK && routes->count == SEEDS_MAX);
    heap_free(routes);
}

TEST(keys_with_one_hash_tag_have_one_slot)
{
    EXPECT(routes_slot(bytes_of_text("123456789")) == 0x31c3); /* Of the specification. */
    EXPECT(routes_slot(bytes_of_text("{user7}a")) == routes_slot(bytes_of_text("b{user7}")));
    EXPECT(routes_slot(bytes_of_text("{}a")) != routes_slot(bytes_of_text("{}b")));
}
