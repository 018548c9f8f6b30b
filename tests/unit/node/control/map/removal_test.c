/* A removed node stores its removal, keeps what it has not handed over, and reports that. */
#include "base/err.h"
#include "core/cluster/map_codec.h"
#include "harness/loose_world.h"
#include "harness/node_inside.h"
#include "node/control/map/handover_file.h"
#include "node/control/map/map_group.h"
#include "node/control/map/removal.h"
#include "node/control/membership/join/invite.h"
#include "node/control/membership/join/joining.h"
#include "node/control/membership/set_aside.h"

#include <stdio.h>

#define PATIENCE_MS 30000

static node_id leaver;
static node_id other;
static struct removal removal;
static bool lists_only_itself;

static void tweak(const struct world_place *place, struct node_options *options)
{
    (void)place;
    options->starts_over = true;
    options->resume_alone = true;
    options->dead_after_ms = 1000;
    if (lists_only_itself) {
        options->rejoin = true;
        options->address_count = 1;
        memcpy(options->addresses[0], options->self, sizeof options->addresses[0]);
    }
}

static void begin(void)
{
    loose_open_tweaked(4, 2, tweak);
    const struct cluster_shard *shard = cluster_map_shard(root_map(&world), loose_shard());
    leaver = shard->replicas.nodes[0];
    other = shard->replicas.nodes[1];
    world.places[leaver].may_fail = true;
    loose_set(other, LEVEL_ALL, "k", "shared");
}

static void ask_for_removal(void)
{
    const struct cluster_command command = {.kind = CLUSTER_COMMAND_STATE,
                                            .made_for =
                                                cluster_map_node(root_map(&world), leaver)->changed,
                                            .node = {.id = leaver, .state = CLUSTER_NODE_REMOVING}};
    REQUIRE(root_change(&world, other, &command) == Q_OK);
}

static void wait_for_removal(void)
{
    for (int i = 0; i < PATIENCE_MS && loose_node(leaver)->ctx->failure == Q_OK; i++) {
        root_step(&world);
    }
    REQUIRE(loose_node(leaver)->ctx->failure == Q_EGONE);
    world_crash(&world, leaver, 0);
    REQUIRE(removal_is_pending(world.places[leaver].files, &removal));
    char error[512] = "";
    REQUIRE(world_try_start(&world, leaver, error, sizeof error) == Q_EGONE);
}

/* The node takes a write while it is cut off, and its shard goes on without it. */
static void drop_while_cut_off(void)
{
    loose_cut_off(leaver, true);
    loose_set(leaver, LEVEL_ONE, "k", "unique");
    root_run_for(&world, 2000);
    ask_for_removal();
    for (int i = 0; i < PATIENCE_MS && cluster_map_node_load(root_map(&world), leaver) > 0; i++) {
        root_step(&world);
    }
    REQUIRE(cluster_map_node_load(root_map(&world), leaver) == 0);
}

static void restart_empty(void)
{
    world_wipe(&world, leaver);
    REQUIRE(removal_store(world.places[leaver].files, &removal) == Q_OK);
    root_start(&world, leaver);
}

/* This cluster awaits nobody (handover_test.c has one that does). */
static void expect_set_aside(void)
{
    struct handover_files found;
    REQUIRE(handover_file_list(world.places[leaver].files, &found) == Q_OK);
    REQUIRE(found.aside_count == 1 && found.sendable_count == 0 && !removal.keeps_data);
    REQUIRE(loose_holds(other, LEVEL_ONE, "k", "shared"));
}

TEST(a_node_that_has_handed_over_keeps_nothing_and_awaits_an_invitation)
{
    begin();
    ask_for_removal();
    wait_for_removal();
    EXPECT(!removal.keeps_data && removal.awaits_invite);
    restart_empty();
    EXPECT(node_awaits_invite(loose_node(leaver)->ctx));
    EXPECT(!removal_is_pending(world.places[leaver].files, &removal));
    loose_close();
}

TEST(an_idle_node_does_not_join_later_through_a_member_that_offered_its_old_seat)
{
    begin();
    ask_for_removal();
    wait_for_removal();
    restart_empty();
    world.dials = true;
    loose_cut_off(other, true);
    uint8_t body[WHO_SIZE_MAX];
    struct writer w = writer_of(body, sizeof body);
    map_write_address(&w, &cluster_map_node(root_map(&world), other)->peer);
    struct reader r = reader_of(bytes_of(body, writer_size(&w)));
    joining_asked_who(loose_node(leaver)->control, removal.cluster_id, &r);
    root_run_for(&world, 1000);
    loose_cut_off(other, false);
    root_run_for(&world, 5000);
    EXPECT(!loose_node(leaver)->ctx->booted);
    loose_close();
}

TEST(a_node_removed_while_cut_off_keeps_its_writes)
{
    begin();
    drop_while_cut_off();
    root_run_for(&world, 2000);
    loose_cut_off(leaver, false);
    wait_for_removal();
    EXPECT(!removal.awaits_invite);
    expect_set_aside();
    loose_close();
}

TEST(a_node_removed_while_cut_off_rejoins_through_unlisted_members)
{
    begin();
    drop_while_cut_off();
    root_run_for(&world, 2000);
    loose_cut_off(leaver, false);
    wait_for_removal();
    root_run_for(&world, 2000);
    world.dials = true;
    lists_only_itself = true;
    restart_empty();
    lists_only_itself = false;
    const struct node_context *ctx = loose_node(leaver)->ctx;
    for (int i = 0; i < PATIENCE_MS && !ctx->booted; i++) {
        root_step(&world);
    }
    EXPECT(ctx->booted && ctx->identity.cluster_id == removal.cluster_id);
    loose_close();
}

/* Nodes 1 and 2 found the cluster, and node 3 replaces both. */
enum { LAST_KNOWN = 1, UNINFORMED = 2, SUCCESSOR = 3 };

static void tweak_partitioned(const struct world_place *place, struct node_options *options)
{
    options->starts_over = true;
    options->resume_alone = true;
    options->dead_after_ms = 1000;
    options->joins_formed = true;
    options->invited_only = true;
    options->rebuilds_map = true;
    if (place->id == SUCCESSOR) {
        options->await_invite = true;
        options->address_count = 0;
    }
}

static void note_done(struct node_invitation *invitation)
{
    *(bool *)invitation->owner = true;
}

/* Invites the node at `place`, and restarts it empty if it learns of its removal meanwhile. */
static void add(node_id member, node_id place)
{
    static struct node_invitation invitation;
    static bool is_done;
    is_done = false;
    invitation = (struct node_invitation){.done = note_done, .owner = &is_done};
    node_invite(loose_node(member)->control, &invitation, loose_node(place)->ctx->options.self);
    for (int i = 0; i < PATIENCE_MS && !(is_done && loose_node(place)->ctx->booted); i++) {
        root_step(&world);
        if (loose_node(place)->ctx->failure != Q_OK) {
            leaver = place;
            wait_for_removal();
            restart_empty();
        }
    }
    REQUIRE(is_done && invitation.result == Q_OK);
    REQUIRE(loose_node(place)->ctx->booted && loose_node(place)->ctx->self == invitation.id);
    root_run_for(&world, 2000);
}

static enum world_verdict hide_removal(struct world *in, const struct world_message *message)
{
    const bool has_left = cluster_map_node(root_map(in), UNINFORMED) == NULL;
    return message->to == UNINFORMED && has_left ? WORLD_DROP : WORLD_PASS;
}

static void remove_leaver(void)
{
    ask_for_removal();
    for (int i = 0; i < PATIENCE_MS && cluster_map_node(root_map(&world), leaver) != NULL; i++) {
        root_step(&world);
    }
    REQUIRE(cluster_map_node(root_map(&world), leaver) == NULL);
}

static void begin_partitioned(void)
{
    world_prepare(&world, 3);
    world.listed = 2;
    world.dials = true;
    world.tweak = tweak_partitioned;
    world.options.shard_count = 1;
    world.options.replication = 1;
    root_open(&world);
    root_run_for(&world, 2000);
}

/* Leaves UNINFORMED cut off, with a map in which it is being removed and LAST_KNOWN is the only
 * other member. LAST_KNOWN is removed too, and idle. */
static void replace_all_known_members(void)
{
    begin_partitioned();
    world.places[LAST_KNOWN].may_fail = world.places[UNINFORMED].may_fail = true;
    world.judge = hide_removal;
    leaver = UNINFORMED;
    other = LAST_KNOWN;
    remove_leaver();
    loose_cut_off(UNINFORMED, true);
    world.judge = NULL;
    add(LAST_KNOWN, SUCCESSOR);
    leaver = LAST_KNOWN;
    other = SUCCESSOR;
    ask_for_removal();
    wait_for_removal();
    restart_empty();
    root_run_for(&world, 2000);
    const struct node_context *ctx = loose_node(UNINFORMED)->ctx;
    REQUIRE(ctx->failure == Q_OK && ctx->has_seen_removal);
}

TEST(a_removed_node_refers_one_that_missed_its_removal_to_later_members)
{
    replace_all_known_members();
    loose_cut_off(UNINFORMED, false);
    node_peer_changed(loose_node(UNINFORMED), LAST_KNOWN, true);
    leaver = UNINFORMED;
    wait_for_removal();
    restart_empty();
    char state[512];
    joining_text(loose_node(LAST_KNOWN)->control, state, sizeof state);
    EXPECT(strstr(state, "waiting to be invited") != NULL);
    add(SUCCESSOR, LAST_KNOWN);
    add(SUCCESSOR, UNINFORMED);
    loose_close();
}

TEST(a_node_that_missed_its_removal_can_be_added_when_all_it_knows_are_down)
{
    replace_all_known_members();
    world_crash(&world, LAST_KNOWN, 0);
    loose_cut_off(UNINFORMED, false);
    add(SUCCESSOR, UNINFORMED);
    EXPECT(loose_node(UNINFORMED)->ctx->self > SUCCESSOR);
    loose_close();
}

TEST(an_idle_node_can_be_added_while_a_former_member_probes_it)
{
    replace_all_known_members();
    world_cut(&world, UNINFORMED, LAST_KNOWN, false);
    node_peer_changed(loose_node(UNINFORMED), LAST_KNOWN, true);
    root_run_for(&world, 1000);
    REQUIRE(loose_node(UNINFORMED)->ctx->failure == Q_OK);
    add(SUCCESSOR, LAST_KNOWN);
    EXPECT(loose_node(LAST_KNOWN)->ctx->self > SUCCESSOR);
    leaver = UNINFORMED;
    wait_for_removal();
    loose_close();
}

static enum world_verdict hide_admission(struct world *in, const struct world_message *message)
{
    (void)in;
    const bool is_heard = message->to != SUCCESSOR || world_message_type(message) == PEER_WHO;
    return is_heard ? WORLD_PASS : WORLD_DROP;
}

TEST(a_node_removed_before_its_invitation_arrived_starts_over)
{
    begin_partitioned();
    leaver = SUCCESSOR;
    other = LAST_KNOWN;
    world.places[leaver].may_fail = true;
    world.judge = hide_admission;
    bool is_done = false;
    struct node_invitation invitation = {.done = note_done, .owner = &is_done};
    node_invite(loose_node(other)->control, &invitation, loose_node(leaver)->ctx->options.self);
    root_run_for(&world, 2000);
    node_invite_cancel(&invitation);
    REQUIRE(is_done && invitation.id == leaver && !loose_node(leaver)->ctx->booted);
    remove_leaver();
    world.judge = NULL;
    wait_for_removal();
    EXPECT(!removal.keeps_data && removal.cluster_id == root_map(&world)->cluster_id);
    restart_empty();
    add(other, SUCCESSOR);
    loose_close();
}

TEST(a_map_that_drops_only_its_replica_deletes_nothing)
{
    begin();
    drop_while_cut_off();
    REQUIRE(cluster_map_node(root_map(&world), leaver) != NULL);
    view_take(&loose_node(leaver)->ctx->view, root_map(&world));
    map_group_has_newer_map(loose_node(leaver)->control);
    wait_for_removal();
    loose_cut_off(leaver, false);
    EXPECT(!removal.rejoins);
    expect_set_aside();
    loose_close();
}

TEST(members_report_the_data_of_an_idle_node_until_it_is_deleted)
{
    begin();
    ask_for_removal();
    wait_for_removal();
    removal.member_count = 1; /* That member tells the others. */
    restart_empty();
    node_note_set_aside(loose_node(leaver)->control, 2, "/data/\x1bremoved-7", false);
    root_run_for(&world, (uint64_t)2 * SET_ASIDE_VALID_MS);
    for (node_id id = 1; id <= 4; id++) {
        const struct set_aside *notice = node_set_aside_at(loose_node(id)->control, 0);
        REQUIRE(notice != NULL && node_set_aside_at(loose_node(id)->control, 1) == NULL);
        EXPECT(notice->count == 2 && strcmp(notice->path, "/data/?removed-7") == 0);
    }
    node_note_set_aside(loose_node(leaver)->control, 0, "", false);
    root_run_for(&world, SET_ASIDE_VALID_MS + 2 * SET_ASIDE_EVERY_MS);
    for (node_id id = 1; id <= 4; id++) {
        EXPECT(node_set_aside_at(loose_node(id)->control, 0) == NULL);
    }
    loose_close();
}

TEST(random_notices_are_read_back_and_truncated_ones_refused)
{
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < 200; round++) {
        struct set_aside notice = {.count = (uint32_t)prng_between(&prng, 1, UINT32_MAX)};
        (void)snprintf(notice.holder.text, sizeof notice.holder.text, "n:%d", round + 1);
        for (size_t i = prng_below(&prng, SET_ASIDE_PATH_SIZE); i > 0; i--) {
            notice.path[i - 1] = (char)prng_between(&prng, ' ', '~');
        }
        uint8_t bytes[SET_ASIDE_ENCODED_MAX];
        struct writer w = writer_of(bytes, sizeof bytes);
        set_aside_write(&w, &notice);
        struct set_aside back;
        struct reader r = reader_of(bytes_of(bytes, writer_size(&w)));
        EXPECT(set_aside_read(&r, &back) && back.count == notice.count);
        EXPECT(strcmp(back.path, notice.path) == 0 &&
               strcmp(back.holder.text, notice.holder.text) == 0);
        r = reader_of(bytes_of(bytes, prng_below(&prng, writer_size(&w))));
        EXPECT(!set_aside_read(&r, &back));
    }
}
