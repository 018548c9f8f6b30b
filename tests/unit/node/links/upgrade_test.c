/* Rolling upgrades in a world of nodes: announcing, finalizing, and refusing. */
#include "base/err.h"
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "harness/test.h"
#include "node/context/data_version.h"
#include "node/links/upgrade.h"

#include <string.h>

#define OLD CLUSTER_VERSION_MIN
#define NEW CLUSTER_VERSION_MAX

static struct world world;
static uint16_t programs[WORLD_NODES_MAX + 1]; /* The version that each place supports. */
static size_t newer_messages;                  /* That state the new version. */
static size_t announcements;

static void choose_program(const struct world_place *place, struct node_options *options)
{
    options->version_max = programs[place->id];
}

static enum world_verdict count_messages(struct world *unused, const struct world_message *message)
{
    (void)unused;
    struct reader r = reader_of(bytes_of(message->body, message->size));
    struct peer_header header;
    peer_header_read(&r, &header);
    newer_messages += header.type != PEER_JOIN && header.cluster_version == NEW ? 1 : 0;
    announcements += world_message_type(message) == PEER_VERSION ? 1 : 0;
    return WORLD_PASS;
}

static void open_with(uint16_t version)
{
    programs[1] = programs[2] = programs[3] = version;
    newer_messages = 0;
    announcements = 0;
    world_prepare(&world, 3);
    world.dials = true;
    world.tweak = choose_program;
    world.judge = count_messages;
    root_open(&world);
    world_run_for(&world, UINT64_C(2) * UPGRADE_ANNOUNCE_EVERY_MS);
}

static struct node *node_at(node_id id)
{
    return world.places[id].node;
}

static void restart_with(node_id id, uint16_t version)
{
    world_crash(&world, id, 0);
    programs[id] = version;
    root_start(&world, id);
    world_run_for(&world, UINT64_C(2) * UPGRADE_ANNOUNCE_EVERY_MS);
}

static uint16_t directory_version(node_id id)
{
    uint16_t version = 0;
    REQUIRE(data_version_load(world.places[id].files, &version) == Q_OK);
    return version;
}

/* Node 1 refuses to finalize, and its reason holds `named` and not `unnamed`. */
static bool is_refused(const char *named, const char *unnamed)
{
    struct cluster_command command;
    struct buf why = {0};
    const bool agrees = node_finalize_command(node_at(1)->links, &command, &why);
    buf_append(&why, bytes_of("", 1));
    const char *text = (const char *)buf_bytes(&why).data;
    const bool is_right = !agrees && strstr(text, named) != NULL && strstr(text, unnamed) == NULL;
    buf_deinit(&why);
    return is_right;
}

static struct cluster_command finalize_command(void)
{
    struct cluster_command command;
    struct buf why = {0};
    REQUIRE(node_finalize_command(node_at(1)->links, &command, &why));
    return command;
}

/* Founds with the previous release, upgrades all nodes, and returns the command that finalizes. */
static struct cluster_command open_upgraded(void)
{
    open_with(OLD);
    for (node_id id = 1; id <= 3; id++) {
        restart_with(id, NEW);
    }
    return finalize_command();
}

static bool is_at(node_id id, uint16_t version)
{
    return node_cluster_version(node_at(id)->ctx) == version && directory_version(id) == version;
}

static bool takes_writes(node_id id)
{
    struct answer answer = {0};
    answer_set(&world, id, &answer, "key", "value");
    answer_wait(&world, &answer);
    const bool is_done = answer.item.kind == REPLY_STATUS;
    answer_deinit(&answer);
    return is_done;
}

TEST(a_cluster_of_new_nodes_starts_finalized_and_announces_nothing)
{
    open_with(NEW);
    EXPECT(is_at(1, NEW) && is_at(2, NEW) && is_at(3, NEW));
    EXPECT(announcements == 0 && newer_messages > 0);
    world_close(&world);
}

TEST(a_cluster_is_finalized_once_every_member_supports_the_version)
{
    open_with(OLD);
    restart_with(1, NEW);
    restart_with(2, NEW);
    EXPECT(is_refused("node 3", "node 2") && takes_writes(3));
    restart_with(3, NEW);
    EXPECT(takes_writes(3) && is_at(1, OLD) && is_at(2, OLD) && is_at(3, OLD));
    EXPECT(announcements > 0 && newer_messages == 0);
    const struct cluster_command command = finalize_command();
    EXPECT(root_change(&world, 1, &command) == Q_OK);
    world_run_for(&world, 1000);
    EXPECT(is_at(1, NEW) && is_at(2, NEW) && is_at(3, NEW));
    world_close(&world);
}

TEST(a_rollback_or_silence_withdraws_an_announcement)
{
    EXPECT(open_upgraded().cluster_version == NEW);
    restart_with(2, OLD);
    EXPECT(is_refused("node 2", "node 3"));
    restart_with(2, NEW);
    world_cut(&world, 1, 3, true);
    world_run_for(&world, UPGRADE_ANNOUNCEMENT_VALID_MS);
    EXPECT(is_refused("node 3", "node 2"));
    world_close(&world);
}

TEST(a_member_that_changed_since_the_check_makes_finalizing_stale)
{
    const struct cluster_command command = open_upgraded();
    struct cluster_command join = {
        .kind = CLUSTER_COMMAND_JOIN, .made_for = root_map(&world)->version, .node.nonce = 7};
    REQUIRE(cluster_address_set(&join.node.peer, bytes_of_text("127.0.0.1:9")) == Q_OK);
    EXPECT(root_change(&world, 1, &join) == Q_OK);
    EXPECT(root_change(&world, 1, &command) == Q_ESTALE);
    EXPECT(root_map(&world)->cluster_version == OLD);
    world_close(&world);
}

static void finalize_without_3(void)
{
    const struct cluster_command command = open_upgraded();
    world_crash(&world, 3, 0);
    REQUIRE(root_change(&world, 1, &command) == Q_OK);
    world_run_for(&world, 1000);
    REQUIRE(is_at(1, NEW) && directory_version(3) == OLD);
}

TEST(a_node_that_missed_the_finalization_catches_up)
{
    finalize_without_3();
    root_start(&world, 3);
    EXPECT(takes_writes(3) && is_at(3, NEW));
    world_close(&world);
}

TEST(a_node_rolled_back_during_finalizing_stops_until_it_is_upgraded_again)
{
    finalize_without_3();
    programs[3] = OLD;
    world.places[3].may_fail = true;
    root_start(&world, 3);
    world_run_for(&world, 2000);
    const char *text = NULL;
    EXPECT(node_health(node_at(3)->ctx, &text) == Q_EINVAL && directory_version(3) == OLD);
    EXPECT(takes_writes(1));
    restart_with(3, NEW);
    EXPECT(takes_writes(3) && is_at(3, NEW));
    world_close(&world);
}

TEST(a_cluster_finalized_at_an_unsupported_version_stops_the_node)
{
    open_with(NEW);
    uint8_t body[PEER_HEADER_SIZE];
    struct writer w = writer_of(body, sizeof body);
    peer_header_write(
        &w, &(struct peer_header){.type = PEER_ALIVE,
                                  .from_incarnation = node_at(2)->ctx->identity.incarnation,
                                  .cluster_version = CLUSTER_VERSION_MAX + 1});
    node_receive(node_at(1), 2, node_cluster_id(node_at(1)->ctx), bytes_of(body, sizeof body));
    const char *text = NULL;
    EXPECT(node_health(node_at(1)->ctx, &text) == Q_EINVAL &&
           strstr(text, "supports only") != NULL);
    EXPECT(directory_version(1) == CLUSTER_VERSION_MAX);
    world_close(&world);
}

TEST(a_header_that_is_read_is_written_back_byte_for_byte)
{
    struct prng prng;
    prng_init(&prng, 39);
    size_t accepted = 0;
    for (int i = 0; i < 20000; i++) {
        uint8_t bytes[PEER_HEADER_SIZE] = {0};
        for (size_t at = 0; at < PEER_HEADER_SIZE - 2; at++) {
            bytes[at] = (uint8_t)prng_next(&prng);
        }
        bytes[PEER_HEADER_SIZE - 2] = (uint8_t)prng_below(&prng, 4);
        struct reader r = reader_of(bytes_of(bytes, sizeof bytes));
        struct peer_header header;
        peer_header_read(&r, &header);
        if (!r.failed) {
            uint8_t again[PEER_HEADER_SIZE];
            struct writer w = writer_of(again, sizeof again);
            peer_header_write(&w, &header);
            EXPECT(memcmp(bytes, again, sizeof bytes) == 0);
            accepted++;
        }
    }
    EXPECT(accepted > 0);
}

TEST(a_nonce_tells_the_version_that_it_was_made_for)
{
    struct prng prng;
    prng_init(&prng, 39);
    for (int i = 0; i < 1000; i++) {
        const uint64_t tagged = cluster_nonce_new(prng_next(&prng), CLUSTER_VERSION_2);
        EXPECT(cluster_nonce_version(tagged) == CLUSTER_VERSION_2);
        EXPECT(cluster_nonce_version(cluster_nonce_new(tagged, CLUSTER_VERSION_3)) == 3);
        EXPECT(cluster_nonce_version(cluster_nonce_new(tagged, CLUSTER_VERSION_1)) == 1);
    }
    EXPECT(cluster_nonce_new(0, CLUSTER_VERSION_1) != 0);
}
