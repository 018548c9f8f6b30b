/* When a member with old data may open it, and what it tells its peers meanwhile. */
#include "base/err.h"
#include "base/prng.h"
#include "core/cluster/boot/boot.h"
#include "core/cluster/version.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"
#include "node/control/membership/old_data/member_wait.h"
#include "node/links/join_message.h"

#include <string.h>

static struct cluster_map map;
static struct member_wait waits[4]; /* By node id. */
static uint64_t now_ms;

static void prepare(uint16_t version)
{
    maps_init(&map, 3, 0, 1, 3);
    map.cluster_version = version;
    now_ms = 1;
    for (node_id id = 1; id <= 3; id++) {
        waits[id] = (struct member_wait){.map = &map,
                                         .identity = {.self = id, .incarnation = 5},
                                         .address = map.nodes[id - 1].peer,
                                         .data_version = version};
    }
}

/* Node 1 receives the message, which is freed. Returns the address that it learns, or "". */
static const char *deliver(node_id from, uint64_t cluster_id, struct buf *message)
{
    static struct cluster_address address;
    const bool tells =
        member_wait_receive(&waits[1], now_ms, from, cluster_id, buf_bytes(message), &address);
    buf_deinit(message);
    return tells ? address.text : "";
}

static const char *hear(node_id from, enum peer_message_type type)
{
    struct buf message = {0};
    member_wait_announce(&waits[from], type, &message);
    return deliver(from, map.cluster_id, &message);
}

static struct buf message_of(enum peer_message_type type, uint16_t stated, struct bytes body)
{
    struct buf message = {0};
    struct writer w = writer_of(buf_reserve(&message, PEER_HEADER_SIZE), PEER_HEADER_SIZE);
    peer_header_write(&w, &(struct peer_header){.type = type, .cluster_version = stated});
    buf_added(&message, writer_size(&w));
    buf_append(&message, body);
    return message;
}

/* A running node sends a message, whose body is that of a PEER_VERSION of the previous release. */
static void hear_running(node_id from, enum peer_message_type type, uint16_t stated)
{
    const uint8_t supported[] = {CLUSTER_VERSION_MIN, 0};
    struct buf message = message_of(type, stated, bytes_of(supported, sizeof supported));
    (void)deliver(from, map.cluster_id, &message);
}

/* Whether this is all that node 1 waits for; "" = it may open. */
static bool waits_for(const char *text)
{
    struct buf why = {0};
    const bool is_over = member_wait_is_over(&waits[1], now_ms, &why);
    const bool is_right =
        is_over == (text[0] == '\0') && bytes_equal(buf_bytes(&why), bytes_of_text(text));
    buf_deinit(&why);
    return is_right;
}

#define SILENT_2 "node 2 (n2:1) has not answered"
#define SILENT_3 "node 3 (n3:1) has not answered"

TEST(a_member_opens_only_while_all_others_have_lately_announced_this_release)
{
    prepare(3);
    EXPECT(waits_for(SILENT_2 "; " SILENT_3));
    (void)hear(2, PEER_VERSION);
    EXPECT(waits_for(SILENT_3));
    now_ms += MEMBER_WAIT_VALID_MS;
    (void)hear(3, PEER_JOIN);
    EXPECT(waits_for(SILENT_2));
    (void)hear(2, PEER_JOIN);
    EXPECT(waits_for(""));
}

TEST(a_rollback_withdraws_an_announcement_at_once)
{
    prepare(3);
    (void)hear(2, PEER_VERSION);
    hear_running(2, PEER_VERSION, 3);
    (void)hear(3, PEER_VERSION);
    hear_running(3, PEER_ALIVE, 3);
    EXPECT(waits_for("node 2 (n2:1) runs an older release; node 3 (n3:1) runs an older release"));
    (void)hear(2, PEER_VERSION);
    (void)hear(3, PEER_VERSION);
    hear_running(3, PEER_HELLO, 0); /* Every release sends it so. */
    EXPECT(waits_for(""));
}

TEST(only_a_finalized_header_of_its_own_cluster_ends_the_wait)
{
    prepare(1);
    struct buf foreign = message_of(PEER_ALIVE, CLUSTER_VERSION_MIN, bytes_of_text(""));
    (void)deliver(2, map.cluster_id + 1, &foreign);
    hear_running(2, PEER_JOIN, CLUSTER_VERSION_MIN); /* It states only what its sender supports. */
    hear_running(9, PEER_ALIVE, CLUSTER_VERSION_MIN - 1);
    EXPECT(waits_for(SILENT_2 "; " SILENT_3));
    hear_running(9, PEER_MAP, CLUSTER_VERSION_MIN); /* It has joined while node 1 was down. */
    EXPECT(waits_for(""));
}

TEST(the_member_with_the_newest_map_decides)
{
    static struct cluster_map newer;
    prepare(5);
    cluster_map_copy(&newer, &map);
    (void)maps_add_node(&newer, 0);
    waits[2].map = &newer;
    (void)hear(2, PEER_VERSION);
    (void)hear(3, PEER_VERSION);
    EXPECT(waits_for("node 2 (n2:1) has a newer map, and decides"));
}

TEST(members_that_are_named_or_have_no_directory_are_not_awaited)
{
    prepare(2);
    REQUIRE(absent_members_parse(bytes_of_text("3,17"), &waits[1].absent));
    EXPECT(waits_for(SILENT_2));
    map.nodes[1].nonce = cluster_vacant_nonce(2);
    EXPECT(waits_for(""));
    map.nodes[1].nonce = cluster_lost_nonce(2);
    EXPECT(waits_for(""));
    prepare(2);
    REQUIRE(absent_members_parse(bytes_of_text("all"), &waits[1].absent));
    EXPECT(waits_for(""));
}

TEST(a_list_of_absent_members_has_only_node_numbers)
{
    static const char *const BAD[] = {",", "2,", ",2", "0", "-1", "2 3", "all,2", "2147483648"};
    struct absent_members absent;
    for (size_t i = 0; i < sizeof BAD / sizeof BAD[0]; i++) {
        EXPECT(!absent_members_parse(bytes_of_text(BAD[i]), &absent));
    }
    EXPECT(absent_members_parse(bytes_of_text(""), &absent) && absent.named.count == 0);
    struct buf many = {0};
    for (unsigned id = 1; id <= CLUSTER_NODES_MAX + 1; id++) {
        buf_append_format(&many, "%s%u", id > 1 ? "," : "", id);
        EXPECT(absent_members_parse(buf_bytes(&many), &absent) == (id <= CLUSTER_NODES_MAX));
    }
    buf_deinit(&many);
}

static void hear_empty_node(node_id at, enum peer_message_type type, uint16_t version)
{
    static struct boot boot;
    static uint8_t body[BOOT_HELLO_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    const struct boot_config config = {.self = map.nodes[at - 1].peer,
                                       .list = maps_genesis(3).list,
                                       .nonce = cluster_nonce_new(77, version)};
    char error[256];
    REQUIRE(boot_init(&boot, &config, now_ms, error, sizeof error) == Q_OK);
    if (type == PEER_HELLO) {
        boot_write_hello(&boot, true, &w);
    } else {
        join_request_write(&w, &(struct join_request){.node = {.nonce = 77, .peer = config.self}});
    }
    struct buf message =
        message_of(type, type == PEER_JOIN ? version : 0, bytes_of(body, writer_size(&w)));
    (void)deliver(NODE_NONE, 0, &message);
}

TEST(an_empty_node_of_this_release_answers_for_the_member_at_its_address)
{
    prepare(4);
    hear_empty_node(2, PEER_HELLO, CLUSTER_VERSION_MIN);
    hear_empty_node(3, PEER_JOIN, CLUSTER_VERSION_MIN);
    EXPECT(waits_for(SILENT_2 "; " SILENT_3));
    hear_empty_node(2, PEER_HELLO, CLUSTER_VERSION_MAX);
    hear_empty_node(3, PEER_JOIN, CLUSTER_VERSION_MAX);
    EXPECT(waits_for(""));
    hear_running(3, PEER_ALIVE, 4); /* The member has only moved. */
    hear_empty_node(3, PEER_JOIN, CLUSTER_VERSION_MAX);
    EXPECT(waits_for("node 3 (n3:1) runs an older release"));
}

TEST(an_announcement_tells_a_new_address_and_states_no_newer_version_than_the_directory)
{
    for (uint16_t version = 1; version < CLUSTER_VERSION_MIN; version++) {
        prepare(version);
        REQUIRE(cluster_address_set(&waits[2].address, bytes_of_text("moved:2")) == Q_OK);
        EXPECT(strcmp(hear(2, PEER_JOIN), "moved:2") == 0 && waits_for(SILENT_3));
        struct buf message = {0};
        member_wait_announce(&waits[2], PEER_VERSION, &message);
        struct reader r = reader_of(buf_bytes(&message));
        struct peer_header header;
        peer_header_read(&r, &header);
        EXPECT(header.cluster_version == (version > 1 ? version : 0));
        EXPECT(read_u16(&r) == CLUSTER_VERSION_MAX && reader_is_done(&r));
        buf_deinit(&message);
    }
}

TEST(no_messages_of_node_2_below_the_version_make_up_for_a_silent_node_3)
{
    struct prng prng;
    prng_init(&prng, 121);
    prepare(3);
    struct buf why = {0};
    for (int i = 0; i < 20000; i++) {
        struct buf whole = {0};
        member_wait_announce(&waits[2], prng_chance(&prng, 1, 2) ? PEER_JOIN : PEER_VERSION,
                             &whole);
        const struct bytes bytes = buf_bytes(&whole);
        REQUIRE(bytes.size >= PEER_HEADER_SIZE);
        const size_t size = prng_below(&prng, bytes.size + 1);
        struct buf message = {0};
        for (size_t at = 0; at < size && at < bytes.size; at++) {
            const bool is_changed = at >= PEER_HEADER_SIZE && prng_chance(&prng, 1, 20);
            buf_append_uint(&message, is_changed ? prng_below(&prng, 256) : bytes.data[at], 1);
        }
        buf_deinit(&whole);
        (void)deliver(2, map.cluster_id, &message);
        buf_clear(&why);
        REQUIRE(!member_wait_is_over(&waits[1], now_ms++, &why));
    }
    (void)hear(2, PEER_VERSION);
    EXPECT(waits_for(SILENT_3));
    buf_deinit(&why);
}
