/* The dependencies that a replica stores with a version: their form, and what a reader gets. */
#include "base/err.h"
#include "db/machine/versions.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/state_page.h"

static uint16_t program;

static void choose_program(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->version_max = program;
}

static struct machine *machine_at(node_id at)
{
    return &groups_leaderless(loose_node(at)->groups, loose_shard())->machine;
}

/* Writes "k" after "cause". Node 3 is cut off, so that neither becomes stable. Returns the write of
 * "cause". */
static struct dot open_with_dependent_write(uint16_t version)
{
    struct token token = {0};
    program = version;
    loose_open_tweaked(3, 3, choose_program);
    loose_set(1, LEVEL_ALL, "other", "the clocks are set");
    loose_cut_off(3, true);
    answer.request.token = &token;
    loose_set(1, LEVEL_QUORUM, "cause", "1");
    REQUIRE(token.exact_count == 1);
    const struct dot cause = token.exact[0].dot;
    loose_set(2, LEVEL_QUORUM, "k", "2");
    answer.request.token = NULL;
    return cause;
}

static uint8_t form_at(node_id at)
{
    struct stored_version stored;
    REQUIRE(stored_read(machine_at(at), bytes_of_text("k"), &stored) == Q_OK);
    REQUIRE(stored.record.deps.size > 0);
    const uint8_t form = stored.record.deps.data[0];
    stored_release(machine_at(at), &stored);
    return form;
}

TEST(dependencies_are_packed_only_from_version_8_and_a_reader_gets_either_form)
{
    for (uint16_t version = CLUSTER_VERSION_MIN; version <= CLUSTER_VERSION_MAX; version++) {
        const struct dot cause = open_with_dependent_write(version);
        for (node_id at = 1; at <= 2; at++) {
            struct token token = {0};
            EXPECT(form_at(at) == (version >= CLUSTER_VERSION_8 ? 2 : 1));
            answer.request.token = &token;
            EXPECT(loose_holds(at, LEVEL_ONE, "k", "2"));
            EXPECT(token_has(&token, loose_shard(), cause));
            answer.request.token = NULL;
        }
        loose_close();
    }
}

/* Returns the size of the dependencies with which a page of node 1 carries "k". */
static size_t size_in_page(void)
{
    struct stored_version stored;
    struct state_page page = {.stable = loose_node(1)->leaderless->stable.time};
    REQUIRE(stored_read(machine_at(1), bytes_of_text("k"), &stored) == Q_OK);
    (void)state_page_add(&page, &stored.record);
    stored_release(machine_at(1), &stored);
    struct reader r = reader_of(buf_bytes(&page.records));
    const size_t size = leaderless_record_of(read_sized(&r)).deps.size;
    buf_deinit(&page.records);
    return size;
}

TEST(a_page_carries_dependencies_until_they_are_stable)
{
    (void)open_with_dependent_write(CLUSTER_VERSION_MAX);
    root_run_for(&world, 500);
    EXPECT(size_in_page() > 0);
    loose_cut_off(3, false);
    root_run_for(&world, 5000);
    EXPECT(size_in_page() == 0 && form_at(1) == 2);
    loose_close();
}

static bool visit_nothing(void *context, const struct leaderless_record *record)
{
    (void)context;
    (void)record;
    return true;
}

TEST(damaged_dependencies_in_a_row_are_reported_and_not_passed_on)
{
    (void)open_with_dependent_write(CLUSTER_VERSION_MAX);
    const struct token invalid = {.seen = UINT64_MAX, .exact_count = 1};
    const struct leaderless_record nothing = {0};
    uint8_t room[DEPS_SIZE_MAX];
    const struct leaderless_record record = {.version.dot = {1, 1},
                                             .key = bytes_of_text("damaged"),
                                             .deps = deps_encode(&invalid, true, room)};
    stored_write(machine_at(1), &record, &nothing);
    REQUIRE(machine_commit(machine_at(1)) == Q_OK);
    struct node_context *ctx = loose_node(1)->ctx;
    uint64_t place = 0;
    EXPECT(stored_walk(ctx->engine, loose_shard(), &place, SIZE_MAX, visit_nothing, NULL) ==
           Q_ECORRUPT);
    const struct leaderless_return to_peer = {2, 1, 1};
    leaderless_replica_answer(groups_leaderless(loose_node(1)->groups, loose_shard()), &to_peer,
                              record.key, true);
    EXPECT(ctx->failure == Q_ECORRUPT);
    loose_close();
}
