/* Rolling upgrades in a world of nodes: announcing, finalizing, and refusing. */
#include "base/err.h"
#include "harness/node_inside.h"
#include "harness/root_world.h"
#include "harness/test.h"
#include "node/context/data_version.h"
#include "node/links/upgrade.h"

#include <string.h>

static struct world world;
static uint16_t programs[WORLD_NODES_MAX + 1]; /* The version that each place supports. */
static size_t newer_messages;                  /* That release 0.1.0 could not read. */
static size_t announcements;

static void choose_program(const struct world_place *place, struct node_options *options)
{
    options->version_max = programs[place->id];
}

static enum world_verdict count_messages(struct world *unused, const struct world_message *message)
{
    (void)unused;
    newer_messages += message->body[0] >= 0x80 ? 1 : 0;
    announcements += world_message_type(message) == PEER_VERSION ? 1 : 0;
    return WORLD_PASS;
}

static void open_with(uint16_t first, uint16_t second, uint16_t third)
{
    programs[1] = first;
    programs[2] = second;
    programs[3] = third;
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
    open_with(2, 2, 2);
    for (node_id id = 1; id <= 3; id++) {
        EXPECT(node_has_version(node_at(id)->ctx, CLUSTER_VERSION_2) && directory_version(id) == 2);
    }
    EXPECT(announcements == 0 && newer_messages > 0);
    world_close(&world);
}

TEST(one_old_founder_keeps_messages_and_directories_at_version_1)
{
    open_with(2, 2, 1);
    for (node_id id = 1; id <= 3; id++) {
        EXPECT(takes_writes(id));
        EXPECT(!node_has_version(node_at(id)->ctx, CLUSTER_VERSION_2) &&
               directory_version(id) == 1);
    }
    EXPECT(announcements > 0 && newer_messages == 0);
    EXPECT(is_refused("node 3", "node 2"));
    world_close(&world);
}

TEST(founders_of_versions_2_and_3_start_at_version_1_which_both_compute)
{
    open_with(3, 3, 2);
    for (node_id id = 1; id <= 3; id++) {
        EXPECT(takes_writes(id) && node_cluster_version(node_at(id)->ctx) == CLUSTER_VERSION_1);
    }
    world_close(&world);
}

TEST(a_cluster_of_version_2_is_finalized_at_3_once_every_member_supports_it)
{
    open_with(2, 2, 2);
    restart_with(1, 3);
    restart_with(2, 3);
    EXPECT(is_refused("node 3", "node 2") && takes_writes(3) && directory_version(1) == 2);
    restart_with(3, 3);
    const struct cluster_command command = finalize_command();
    EXPECT(root_change(&world, 1, &command) == Q_OK);
    world_run_for(&world, 1000);
    for (node_id id = 1; id <= 3; id++) {
        EXPECT(node_has_version(node_at(id)->ctx, CLUSTER_VERSION_3) && directory_version(id) == 3);
    }
    world_close(&world);
}

TEST(a_rollback_or_silence_withdraws_an_announcement)
{
    open_with(2, 1, 1);
    restart_with(2, 2);
    restart_with(3, 2);
    EXPECT(finalize_command().cluster_version == CLUSTER_VERSION_2);
    restart_with(2, 1);
    EXPECT(is_refused("node 2", "node 3"));
    restart_with(2, 2);
    world_cut(&world, 1, 3, true);
    world_run_for(&world, UPGRADE_ANNOUNCEMENT_VALID_MS);
    EXPECT(is_refused("node 3", "node 2"));
    world_close(&world);
}

TEST(a_member_that_changed_since_the_check_makes_finalizing_stale)
{
    open_with(2, 2, 1);
    restart_with(3, 2);
    const struct cluster_command command = finalize_command();
    struct cluster_command join = {
        .kind = CLUSTER_COMMAND_JOIN, .made_for = root_map(&world)->version, .node.nonce = 7};
    REQUIRE(cluster_address_set(&join.node.peer, bytes_of_text("127.0.0.1:9")) == Q_OK);
    EXPECT(root_change(&world, 1, &join) == Q_OK);
    EXPECT(root_change(&world, 1, &command) == Q_ESTALE);
    EXPECT(root_map(&world)->cluster_version == CLUSTER_VERSION_1);
    world_close(&world);
}

TEST(a_node_that_missed_the_finalization_catches_up)
{
    open_with(2, 2, 1);
    restart_with(3, 2);
    const struct cluster_command command = finalize_command();
    world_crash(&world, 3, 0);
    EXPECT(root_change(&world, 1, &command) == Q_OK);
    world_run_for(&world, 1000);
    EXPECT(directory_version(1) == 2 && directory_version(3) == 1);
    root_start(&world, 3);
    EXPECT(takes_writes(3));
    EXPECT(node_has_version(node_at(3)->ctx, CLUSTER_VERSION_2) && directory_version(3) == 2);
    world_close(&world);
}

TEST(a_node_rolled_back_during_finalizing_is_refused_until_it_is_upgraded_again)
{
    open_with(2, 2, 1);
    restart_with(3, 2);
    const struct cluster_command command = finalize_command();
    world_crash(&world, 3, 0);
    EXPECT(root_change(&world, 1, &command) == Q_OK);
    world_run_for(&world, 1000);
    programs[3] = 1;
    root_start(&world, 3);
    EXPECT(!takes_writes(3) && takes_writes(1));
    EXPECT(links_silent_ms(node_at(1)->links, 3) > 3000 &&
           node_supported_version(node_at(1)->links, 3) == 0);
    EXPECT(directory_version(3) == 1);
    restart_with(3, 2);
    EXPECT(takes_writes(3) && directory_version(3) == 2);
    world_close(&world);
}

TEST(a_cluster_finalized_at_an_unsupported_version_stops_the_node)
{
    open_with(CLUSTER_VERSION_MAX, CLUSTER_VERSION_MAX, CLUSTER_VERSION_MAX);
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
