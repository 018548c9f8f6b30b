/* The entries that an archive lacks stay readable when their replica starts a new log. */
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "node/control/backup/log_feed.h"
#include "node/control/lifecycle/private.h"
#include "node/groups/groups.h"
#include "node/raft/log/archive_holds.h"
#include "node/raft/log/kept_log.h"

#define KEEPER 3 /* The only node that retains its log. The others send snapshots. */

static const struct cluster_name NAME = {"test"};

static struct world world;

static struct node *the_node(void)
{
    return world.places[KEEPER].node;
}

static struct replica *the_replica(void)
{
    return groups_replica(the_node()->groups, GROUP_FIRST);
}

static void isolate(bool is_cut)
{
    for (node_id id = 1; id <= 3; id++) {
        if (id != KEEPER) {
            world_cut(&world, KEEPER, id, is_cut);
        }
    }
}

static void write_values(int count)
{
    char value[4000] = {0};
    memset(value, 'v', sizeof value - 1);
    for (int i = 0; i < count; i++) {
        struct answer answer = {0};
        answer_set(&world, 1, &answer, "key", value);
        answer_wait(&world, &answer);
        answer_deinit(&answer);
        world_run_for(&world, 50);
    }
    world_run_for(&world, 500);
}

static void open_world(void)
{
    world_prepare(&world, 3);
    world.options.log_keep_bytes = 8192;
    world.options.wal_segment_size = 16384;
    for (node_id id = 1; id <= 3; id++) {
        world.options.log_retain_min = id == KEEPER;
        world_start(&world, id);
    }
    (void)world_settle(&world);
    REQUIRE(node_archive_report(the_node()->groups, &NAME,
                                &(struct log_report){.hold_ms = 100000000}) == Q_OK);
    write_values(10);
}

static void keep_page(struct log_read *read, struct bytes page)
{
    buf_append(read->owner, page);
}

/* Asks for the entries after the position, and moves it past them. Returns whether there were any.
 */
static bool read_page(struct archive_position *position)
{
    struct buf request = {0};
    log_positions_begin(&request, &(struct log_positions){.count = 1});
    log_positions_add(&request, position);
    struct buf page = {0};
    struct log_read read = {keep_page, &page};
    REQUIRE(node_log_read(the_node()->control, &read, buf_bytes(&request)) == Q_OK);
    for (int i = 0; i < 10000 && buf_size(&page) == 0; i++) {
        world_step(&world);
    }
    struct reader r = reader_of(buf_bytes(&page));
    struct log_page_head head;
    struct log_section section;
    REQUIRE(log_page_head_read(&r, &head) && log_section_read(&r, &section));
    REQUIRE(section.problem != LOG_PROBLEM_DIVERGED);
    struct raft_entry entry;
    for (struct bytes left = section.data; log_entry_take(&left, &entry); position->index++) {
        position->term = entry.term;
    }
    buf_deinit(&request);
    buf_deinit(&page);
    return section.count > 0;
}

/* The last entry that an archiver gets from the keeper if it begins at the first. */
static raft_index read_log(void)
{
    struct archive_position position = {.group = GROUP_FIRST};
    for (int pages = 0; read_page(&position); pages++) {
        REQUIRE(pages < 1000);
    }
    return position.index;
}

/* Replaces the isolated keeper's replica by an empty one. Returns the old one's commit index. */
static raft_index replace_replica(void)
{
    isolate(true);
    const raft_index committed = the_replica()->raft.commit_index;
    retire_and_restart(the_node()->control, the_replica());
    world_run_for(&world, 3000);
    REQUIRE(the_replica() != NULL && the_replica()->raft.log.last_index == 0);
    return committed;
}

static void restart(void)
{
    world_crash(&world, KEEPER, 0);
    world_start(&world, KEEPER);
    world_run_for(&world, 1000);
}

static bool has_file(void)
{
    struct files *files = world.places[KEEPER].files;
    struct file *file = NULL;
    if (files->open(files->context, "archives.kept", false, &file) != Q_OK) {
        return false;
    }
    files->close(files->context, file);
    return true;
}

TEST(a_replica_that_returns_twice_keeps_its_first_log_through_restarts)
{
    open_world();
    const raft_index committed = replace_replica();
    REQUIRE(committed > 10);
    EXPECT(read_log() == committed);
    restart();
    EXPECT(read_log() == committed);
    isolate(false);
    write_values(40);
    REQUIRE(the_replica()->raft.commit_index > committed);
    (void)replace_replica();
    restart();
    EXPECT(read_log() >= committed);
    world_close(&world);
}

TEST(a_restarted_replica_serves_and_keeps_what_its_log_shows_to_be_committed)
{
    open_world();
    for (int i = 0; i < 3; i++) {
        struct answer answer = {0};
        answer_set(&world, 1, &answer, "key", "small");
        answer_wait(&world, &answer);
        answer_deinit(&answer);
        world_run_for(&world, 1100);
    }
    isolate(true);
    const raft_index noted = the_replica()->noted_commit;
    restart();
    REQUIRE(the_replica()->raft.commit_index < noted);
    EXPECT(read_log() == noted);
    (void)replace_replica();
    EXPECT(read_log() == noted);
    world_close(&world);
}

TEST(entries_that_replace_committed_ones_do_not_count_as_committed)
{
    world_open(&world, 3);
    const node_id id = world_settle(&world);
    const node_id others[] = {id % 3 + 1, (id + 1) % 3 + 1};
    struct replica *replica = groups_replica(world.places[id].node->groups, GROUP_FIRST);
    world_cut(&world, id, others[0], true);
    world_cut(&world, id, others[1], true);
    struct answer answers[5] = {0};
    for (size_t i = 0; i < 5; i++) {
        answer_set(&world, id, &answers[i], "key", "lost");
        world_run_for(&world, 5);
    }
    world_run_for(&world, 20000);
    REQUIRE(replica->raft.stable_index >= replica->raft.commit_index + 5);
    /* As after a restart, if the other disks had these entries too and were rolled back. */
    const raft_index shared = replica->raft.commit_index;
    const raft_term term = raft_log_last_term(&replica->raft.log);
    replica->noted_commit = replica->raft.stable_index;
    (void)replica_save_state(replica, replica->raft.saved_hard);
    world_cut(&world, id, others[0], false);
    world_cut(&world, id, others[1], false);
    for (int i = 0; raft_log_last_term(&replica->raft.log) == term ||
                    replica->raft.stable_index < replica->raft.log.last_index;
         i++) {
        REQUIRE(i < 5000);
        world_step(&world);
    }
    world_crash(&world, id, 0);
    world_start(&world, id);
    replica = groups_replica(world.places[id].node->groups, GROUP_FIRST);
    EXPECT(replica->raft.log.last_index > shared && replica->noted_commit == shared);
    for (size_t i = 0; i < 5; i++) {
        answer_deinit(&answers[i]);
    }
    world_close(&world);
}

TEST(a_snapshot_leaves_the_entries_before_it_to_the_archive)
{
    open_world();
    isolate(true);
    const raft_index committed = the_replica()->raft.commit_index;
    world_run_for(&world, 3000);
    write_values(40);
    isolate(false);
    world_run_for(&world, 5000);
    REQUIRE(the_replica()->raft.log.start_index > committed + 1);
    EXPECT(read_log() == committed);
    write_values(40);
    restart();
    EXPECT(read_log() == committed);
    world_close(&world);
}

TEST(retiring_the_archive_frees_the_kept_log_and_removes_its_file)
{
    open_world();
    (void)replace_replica();
    REQUIRE(has_file());
    REQUIRE(node_archive_retire(the_node()->groups, &NAME));
    world_run_for(&world, 3000);
    EXPECT(!has_file() && read_log() == 0);
    world_close(&world);
}
