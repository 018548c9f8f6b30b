/* Every call to the disk and to the engine fails in turn, once or from then on, while a node boots,
 * restarts, writes, compacts its log and takes snapshots. It may refuse to start, stop itself or go
 * on; it must say what is wrong, lose nothing it acknowledged, and be well again when the disk is.
 */
#include "base/err.h"
#include "harness/fault_run.h"
#include "harness/fault_world.h"
#include "harness/node_inside.h"
#include "harness/rescue_world.h"
#include "harness/root_world.h"
#include "node/control/backup/page_spool.h"
#include "node/control/map/handover_file.h"
#include "node/raft/snapshot/message.h"
#include "store/wal/wal.h"

#include <string.h>

/* Of the calls whose place in the program has failed already, a run takes one in so many. */
#define STRIDE 64

enum failing { FAILING_FILES, FAILING_ENGINE };

struct mode {
    const char *name;
    int err;
    bool sticky;
    bool late;
};

static const struct mode modes[] = {
    {"EIO once", Q_EIO, false, false},       {"EIO from then on", Q_EIO, true, false},
    {"ENOSPC once", Q_ENOSPC, false, false}, {"ENOSPC from then on", Q_ENOSPC, true, false},
    {"EIO once, done", Q_EIO, false, true},  {"ECORRUPT once", Q_ECORRUPT, false, false},
};
#define MODES (sizeof modes / sizeof modes[0])
/* Files know nothing of damage; the last mode is the engine's. */
#define MODES_OF(failing) ((failing) == FAILING_FILES ? MODES - 1 : MODES)

struct workload {
    const char *name;
    size_t nodes;
    void (*configure)(struct node_options *options); /* NULL = as usual. */
    void (*prepare)(struct fault_world *f);          /* Without failures; chooses the victim. */
    void (*act)(struct fault_world *f);              /* With them. */
    bool is_variant; /* Only the places that no earlier workload has reached are failed. */
};

struct tally {
    size_t runs;
    size_t refused;
    size_t stopped;
    size_t went_on;
};

/* What all cases together have seen; the last case looks at it. */
static struct fault_calls seen;

/* ---- workloads ---- */

static void choose_the_only_one(struct fault_world *f)
{
    f->victim = 1;
}

static void act_first_boot(struct fault_world *f)
{
    fault_world_start(f, 1);
    fault_world_settle(f);
    pledge_make_all_kinds(f, 1);
}

static void prepare_running(struct fault_world *f)
{
    fault_world_start(f, 1);
    fault_world_settle(f);
    pledge_make_all_kinds(f, 3);
    f->victim = 1;
}

static void act_writes(struct fault_world *f)
{
    pledge_make_all_kinds(f, 6);
    pledges_read(f);
    pledge_make_all_kinds(f, 1);
}

static void act_full_log(struct fault_world *f)
{
    for (size_t i = 0; i < 10 && f->state == VICTIM_WELL; i++) {
        pledge_make_many(f, 4, 900);
        fault_world_run(f, 120);
    }
    /* Longer than a whole segment, so not fit for a spare; and one that must be removed for there
     * are two spares already. */
    pledge_make(f, PLEDGE_SET, PLEDGE_VALUE_MAX);
    pledge_make_many(f, 6, 900);
    fault_world_run(f, 250);
    pledge_make_many(f, 6, 900);
}

static void remember_last(void *context, const char *name)
{
    if (strstr(name, ".seg") != NULL) {
        (void)snprintf(context, FAULT_PATH_SIZE, "wal/%s", name);
    }
}

/* What a torn batch leaves: something that is no batch behind the last one. */
static void spoil_end(struct fault_world *f)
{
    const struct files *files = &f->disks[1].files;
    char path[FAULT_PATH_SIZE] = "";
    struct file *file = NULL;
    uint64_t size = 0;
    uint8_t end[16];
    const uint8_t zeros[sizeof end] = {0};
    size_t got = 0;
    REQUIRE(files->list(files->context, "wal", remember_last, path) == Q_OK);
    REQUIRE(files->open(files->context, path, false, &file) == Q_OK);
    REQUIRE(files->size(files->context, file, &size) == Q_OK);
    REQUIRE(files->read(files->context, file, size - sizeof end, end, sizeof end, &got) == Q_OK);
    REQUIRE(got == sizeof end && memcmp(end, zeros, sizeof end) == 0);
    REQUIRE(files->write(files->context, file, size - 8, bytes_of_text("junk")) == Q_OK);
    files->close(files->context, file);
}

static void leave_junk(const struct files *files, const char *path)
{
    struct file *file = NULL;
    REQUIRE(files->open(files->context, path, true, &file) == Q_OK);
    const struct bytes junk = bytes_of_text("long enough to be read as a trailer");
    REQUIRE(files->write(files->context, file, 0, junk) == Q_OK);
    files->close(files->context, file);
}

/* Several segments, a torn batch, more spares than a node keeps, and a file to set aside. */
static void prepare_restart(struct fault_world *f)
{
    fault_world_start(f, 1);
    fault_world_settle(f);
    pledge_make_all_kinds(f, 3);
    pledge_make_many(f, 20, 900);
    fault_world_kill(f, 1, 2);
    const struct files *files = &f->disks[1].files;
    for (int i = 0; i < 4; i++) {
        char path[32];
        (void)snprintf(path, sizeof path, "wal/spare-%d", 70 + i);
        leave_junk(files, path);
    }
    leave_junk(files, HANDOVER_PREFIX "1" HANDOVER_PENDING);
    spoil_end(f);
    f->victim = 1;
}

static void act_restart(struct fault_world *f)
{
    fault_world_start(f, 1);
    fault_world_settle(f);
    pledge_make_all_kinds(f, 2);
    pledges_read(f);
}

static void choose_one_of_three(struct fault_world *f)
{
    f->victim = 2;
}

static void act_boot_of_three(struct fault_world *f)
{
    fault_world_start_all(f);
    fault_world_settle(f);
    pledge_make_all_kinds(f, 1);
    fault_world_run(f, 500);
}

static void act_install(struct fault_world *f)
{
    fault_world_start(f, f->victim);
    fault_world_level(f);
    pledge_make_all_kinds(f, 1);
}

static enum world_verdict drop_last_chunk(struct world *world, const struct world_message *message)
{
    (void)world;
    struct reader r =
        reader_of(bytes_of(message->body + PEER_HEADER_SIZE, message->size - PEER_HEADER_SIZE));
    struct snapshot_data data;
    const bool is_last = world_message_type(message) == PEER_SNAPSHOT_DATA &&
                         snapshot_data_read(&r, &data) && data.kind == SNAPSHOT_DATA_LAST &&
                         data.group == GROUP_FIRST;
    return is_last ? WORLD_DROP : WORLD_PASS;
}

/* The victim has some parts of a snapshot when it is killed. */
static void prepare_resume(struct fault_world *f)
{
    fault_world_leave_behind(f);
    pledge_make_many(f, 4, PLEDGE_VALUE_MAX);
    f->world.judge = drop_last_chunk;
    fault_world_start(f, f->victim);
    struct fault_files *disk = &f->disks[f->victim];
    for (int i = 0; fault_find(&disk->cache, "snapshots/progress") == NULL; i++) {
        REQUIRE(i < 5000);
        fault_world_step(f);
    }
    fault_world_kill(f, f->victim, 0);
    f->world.judge = NULL;
}

/* The victim lags in group 0 too. No stream has its turn for a second, so that one overtakes. */
static void prepare_overtaking(struct fault_world *f)
{
    fault_world_leave_behind(f);
    const raft_index had =
        node_raft(f->world.places[root_leader(&f->world)].node->groups, CLUSTER_GROUP_ROOT)
            ->log.last_index;
    const struct cluster_keyspace *keyspace = &root_map(&f->world)->keyspaces[0];
    struct cluster_command alter = {
        .kind = CLUSTER_COMMAND_ALTER, .made_for = keyspace->changed, .keyspace = *keyspace};
    alter.keyspace.value_size_max--;
    REQUIRE(root_change(&f->world, root_leader(&f->world), &alter) == Q_OK);
    pledge_make_many(f, 40, 900);
    fault_world_run(f, 500);
    const struct node *leader = f->world.places[root_leader(&f->world)].node;
    REQUIRE(node_raft(leader->groups, CLUSTER_GROUP_ROOT)->log.start_index > had);
    for (node_id id = 1; id <= f->world.count; id++) {
        if (id != f->victim) {
            struct peer *victim = links_peer(f->world.places[id].node->links, f->victim);
            victim->raft->stream_after_ms = f->world.now_ms + 1000;
        }
    }
}

static void prepare_overtaking_staged(struct fault_world *f)
{
    prepare_overtaking(f);
    fault_world_kill_in_installation(f);
    REQUIRE(fault_find(&f->disks[f->victim].cache, "snapshots/install") != NULL);
}

/* The victim is the one that sends. */
static void prepare_sender(struct fault_world *f)
{
    fault_world_leave_behind(f);
    f->victim = world_leader(&f->world);
}

static void act_send(struct fault_world *f)
{
    for (node_id id = 1; id <= f->world.count; id++) {
        if (f->world.places[id].node == NULL) {
            fault_world_start(f, id);
        }
    }
    fault_world_run(f, 2000);
}

static void configure_retention(struct node_options *options)
{
    fault_world_small_log(options);
    options->log_retain_min = UINT32_MAX;
}

static void act_retain_and_send(struct fault_world *f)
{
    pledge_make_many(f, 12, 900);
    fault_world_run(f, 250);
    act_send(f);
}

static const struct workload retained = {.name = "retained log, leader",
                                         .nodes = 3,
                                         .configure = configure_retention,
                                         .prepare = prepare_sender,
                                         .act = act_retain_and_send,
                                         .is_variant = true};
static const struct workload first_boot = {
    .name = "first boot", .nodes = 1, .prepare = choose_the_only_one, .act = act_first_boot};
static const struct workload restart = {.name = "restart",
                                        .nodes = 1,
                                        .configure = fault_world_small_log,
                                        .prepare = prepare_restart,
                                        .act = act_restart};
static const struct workload writes = {
    .name = "writes and reads", .nodes = 1, .prepare = prepare_running, .act = act_writes};
static const struct workload full_log = {.name = "full segments, compaction",
                                         .nodes = 1,
                                         .configure = fault_world_small_log,
                                         .prepare = prepare_running,
                                         .act = act_full_log};
static const struct workload boot_of_three = {.name = "first boot, one of three",
                                              .nodes = 3,
                                              .prepare = choose_one_of_three,
                                              .act = act_boot_of_three};
static void boot_by_majority(struct node_options *options)
{
    options->boots_by_majority = true;
}

/* Of more nodes the others would go on without the victim, which then is another one. */
static const struct workload boot_alone = {.name = "first boot by majority",
                                           .nodes = 1,
                                           .configure = boot_by_majority,
                                           .prepare = choose_the_only_one,
                                           .act = act_first_boot};
static const struct workload install = {.name = "snapshot, follower",
                                        .nodes = 3,
                                        .configure = fault_world_small_log,
                                        .prepare = fault_world_leave_behind,
                                        .act = act_install};
static const struct workload staged = {.name = "restart with a staged snapshot",
                                       .nodes = 3,
                                       .configure = fault_world_small_log,
                                       .prepare = fault_world_stage,
                                       .act = act_install};
static const struct workload resumed = {.name = "restart with half a snapshot",
                                        .nodes = 3,
                                        .configure = fault_world_small_log,
                                        .prepare = prepare_resume,
                                        .act = act_install,
                                        .is_variant = true};
static const struct workload overtaking = {.name = "overtaking snapshot",
                                           .nodes = 3,
                                           .configure = fault_world_small_log,
                                           .prepare = prepare_overtaking,
                                           .act = act_install,
                                           .is_variant = true};
static const struct workload overtaking_staged = {.name = "restart with an overtaking snapshot",
                                                  .nodes = 3,
                                                  .configure = fault_world_small_log,
                                                  .prepare = prepare_overtaking_staged,
                                                  .act = act_install,
                                                  .is_variant = true};
static const struct workload send = {.name = "snapshot, leader",
                                     .nodes = 3,
                                     .configure = fault_world_small_log,
                                     .prepare = prepare_sender,
                                     .act = act_send};

/* ---- one run ---- */

static void arm(struct fault_world *f, enum failing failing, uint64_t at, const struct mode *mode)
{
    struct fault_files *disk = &f->disks[f->victim];
    struct fault_engine *engine = &f->engines[f->victim];
    seen.failures = 0;
    seen.trace_count = 0;
    if (failing == FAILING_FILES) {
        disk->operations = 0;
        disk->fail_at = at;
        disk->fail_err = mode->err;
        disk->fail_sticky = mode->sticky;
        disk->fail_late = mode->late;
        disk->calls = &seen;
    } else {
        engine->operations = 0;
        engine->fail_at = at;
        engine->fail_err = mode->err;
        engine->fail_sticky = mode->sticky;
        engine->fail_late = mode->late;
        engine->calls = &seen;
    }
}

static void disarm(struct fault_world *f)
{
    f->disks[f->victim].fail_at = 0;
    f->disks[f->victim].calls = NULL;
    f->engines[f->victim].fail_at = 0;
    f->engines[f->victim].calls = NULL;
}

/* "identity" of "identity.new", "wal" of a segment. */
static bool names_file(const char *error, const char *path)
{
    char name[FAULT_NAME_SIZE];
    (void)snprintf(name, sizeof name, "%s", path);
    name[strcspn(name, "./")] = '\0';
    return strstr(error, name) != NULL;
}

/* Whoever reads the text must know where to look. A failure may have been of no consequence before
 * another one was. */
static void expect_a_clear_error(const struct fault_world *f)
{
    const bool names_something =
        names_file(f->error, "wal") || names_file(f->error, "db/") ||
        names_file(f->error, "identity") || names_file(f->error, "file map") ||
        names_file(f->error, "snapshots/") || names_file(f->error, "recovering") ||
        names_file(f->error, "VERSION") || names_file(f->error, "known-cluster") ||
        names_file(f->error, "founding") || names_file(f->error, "abandoned") ||
        names_file(f->error, "clusters") || names_file(f->error, "archives") ||
        names_file(f->error, HANDOVER_PREFIX) || names_file(f->error, "file removed") ||
        names_file(f->error, "file failover");
    const bool is_clear = names_something && (names_file(f->error, seen.first_path) ||
                                              names_file(f->error, seen.last_path));
    if (!is_clear) {
        print_message("# %s of '%s' failed, the text is: %s\n", fault_kind_name(seen.failed_kind),
                      seen.last_path, f->error);
    }
    REQUIRE(is_clear);
    REQUIRE(f->error_code != Q_OK);
}

/* A node that went on must be of use as soon as the disk is well. */
static void expect_service(struct fault_world *f)
{
    if (f->world.count > 1) {
        fault_world_level(f);
        REQUIRE(fault_world_is_level(f));
    }
    fault_world_settle(f);
    const size_t number = f->pledge_count;
    pledge_make(f, PLEDGE_SET, 64);
    REQUIRE(f->pledges[number].state == PLEDGE_ACKED);
}

static bool has_map_of_leader(const struct fault_world *f)
{
    const node_id leader = root_leader(&f->world);
    return leader != NODE_NONE &&
           node_state_hash(f->world.places[f->victim].node->groups, CLUSTER_GROUP_ROOT) ==
               node_state_hash(f->world.places[leader].node->groups, CLUSTER_GROUP_ROOT);
}

static void expect_equal_maps(struct fault_world *f)
{
    for (int i = 0; !has_map_of_leader(f); i++) {
        REQUIRE(i < 10000);
        fault_world_step(f);
    }
}

static void restart_and_check(struct fault_world *f)
{
    const node_id victim = f->victim;
    f->victim = NODE_NONE; /* From here nobody may fail. */
    f->state = VICTIM_WELL;
    fault_world_start_all(f);
    fault_world_settle(f);
    pledges_check(f);
    f->victim = victim;
    if (f->world.count > 1) {
        fault_world_level(f);
        fault_world_expect_equal(f);
        expect_equal_maps(f);
    }
}

static void aftermath(struct fault_world *f, bool power_first)
{
    if (f->state == VICTIM_WELL) {
        expect_service(f);
    }
    for (node_id id = 1; id <= f->world.count; id++) {
        if (f->world.places[id].node != NULL) {
            fault_world_kill(f, id, prng_below(&f->world.prng, 4));
        }
    }
    if (power_first) {
        fault_world_power_cut(f);
    }
    restart_and_check(f);
    fault_world_power_cut(f);
    restart_and_check(f);
}

/* False when the workload ended before call number `at`. */
static bool run(const struct workload *workload,
                enum failing failing,
                uint64_t at,
                const struct mode *mode,
                struct tally *tally)
{
    static struct fault_world f;
    fault_world_prepare(&f, workload->nodes);
    if (workload->configure != NULL) {
        workload->configure(&f.world.options);
    }
    workload->prepare(&f);
    arm(&f, failing, at, mode);
    workload->act(&f);
    const bool has_failed = seen.failures > 0;
    disarm(&f);
    if (f.state != VICTIM_WELL) {
        REQUIRE(has_failed);
        expect_a_clear_error(&f);
    }
    /* Damage may not be served around: another node has the data whole. */
    REQUIRE(!has_failed || mode->err != Q_ECORRUPT || f.state != VICTIM_WELL);
    tally->runs += has_failed;
    tally->refused += f.state == VICTIM_REFUSED;
    tally->stopped += f.state == VICTIM_STOPPED;
    tally->went_on += has_failed && f.state == VICTIM_WELL;
    aftermath(&f, at % 2 == 0);
    fault_world_close(&f);
    return has_failed;
}

/* ---- the loops ---- */

/* Marks the calls to be failed: the first from each place, and a sample of the rest (all of them
 * in a full run). Returns how many calls there are. */
static size_t choose(const struct workload *workload, enum failing failing, bool *out_chosen)
{
    struct tally nothing = {0};
    const size_t known = workload->is_variant ? seen.count : 0;
    REQUIRE(!run(workload, failing, 0, &modes[0], &nothing));
    const size_t count = seen.trace_count;
    REQUIRE(count > 0 && count < FAULT_TRACE_MAX);
    bool was_here[FAULT_SITES_MAX] = {false};
    for (size_t i = 0; i < count; i++) {
        const size_t site = seen.trace[i];
        out_chosen[i + 1] = site >= known && (!was_here[site] || fault_run_takes(i, STRIDE));
        was_here[site] = true;
    }
    return count;
}

/* Returns how many runs there were. */
static size_t fail_every(const struct workload *workload, enum failing failing)
{
    static bool chosen[FAULT_TRACE_MAX + 1];
    memset(chosen, 0, sizeof chosen);
    const size_t count = choose(workload, failing, chosen);
    struct tally tally = {0};
    for (size_t m = 0; m < MODES_OF(failing); m++) {
        for (uint64_t at = 1; at <= count; at++) {
            if (chosen[at] && !run(workload, failing, at, &modes[m], &tally)) {
                print_message("# %s: call %llu was not reached\n", workload->name,
                              (unsigned long long)at);
                REQUIRE(false);
            }
        }
        /* And one too many: nothing fails, nothing stops. */
        REQUIRE(!run(workload, failing, count + 1000, &modes[m], &tally));
    }
    print_message("# %s, %s: %zu calls, %zu runs: %zu refused to start, %zu stopped, %zu went on\n",
                  workload->name, failing == FAILING_FILES ? "files" : "engine", count, tally.runs,
                  tally.refused, tally.stopped, tally.went_on);
    return tally.runs;
}

TEST(no_failing_disk_call_of_a_first_boot_does_harm)
{
    EXPECT(fail_every(&first_boot, FAILING_FILES) > 0);
    EXPECT(fail_every(&boot_of_three, FAILING_FILES) > 0);
    EXPECT(fail_every(&boot_alone, FAILING_FILES) > 0);
}

TEST(no_failing_disk_call_of_a_restart_does_harm)
{
    EXPECT(fail_every(&restart, FAILING_FILES) > 0);
}

TEST(no_failing_disk_call_while_writing_does_harm)
{
    EXPECT(fail_every(&writes, FAILING_FILES) > 0);
    EXPECT(fail_every(&full_log, FAILING_FILES) > 0);
}

TEST(no_failing_disk_call_while_a_snapshot_is_installed_does_harm)
{
    EXPECT(fail_every(&resumed, FAILING_FILES) > 0);
    EXPECT(fail_every(&install, FAILING_FILES) > 0);
    EXPECT(fail_every(&staged, FAILING_FILES) > 0);
    EXPECT(fail_every(&overtaking, FAILING_FILES) > 0);
    EXPECT(fail_every(&overtaking_staged, FAILING_FILES) > 0);
    EXPECT(fail_every(&retained, FAILING_FILES) > 0);
}

TEST(no_failing_engine_call_of_a_start_does_harm)
{
    EXPECT(fail_every(&first_boot, FAILING_ENGINE) > 0);
    EXPECT(fail_every(&restart, FAILING_ENGINE) > 0);
}

TEST(no_failing_engine_call_while_writing_does_harm)
{
    EXPECT(fail_every(&writes, FAILING_ENGINE) > 0);
    EXPECT(fail_every(&full_log, FAILING_ENGINE) > 0);
}

TEST(no_failing_engine_call_of_a_snapshot_does_harm)
{
    EXPECT(fail_every(&install, FAILING_ENGINE) > 0);
    EXPECT(fail_every(&staged, FAILING_ENGINE) > 0);
    EXPECT(fail_every(&overtaking, FAILING_ENGINE) > 0);
    EXPECT(fail_every(&overtaking_staged, FAILING_ENGINE) > 0);
    EXPECT(fail_every(&send, FAILING_ENGINE) > 0);
}

/* The last of three disks is recovered (node/control/disaster/recover.h); a second try ends well.
 */
TEST(no_failing_disk_call_of_a_recovery_does_harm)
{
    static struct fault_world f;
    static struct fault_files saved;
    struct rescue_case rescue;
    const node_id left[] = {1};
    fault_world_prepare(&f, 3);
    fault_world_start_all(&f);
    fault_world_settle(&f);
    pledge_make_all_kinds(&f, 2);
    fault_world_run(&f, 500);
    fault_world_power_cut(&f);
    rescue_case_open(&rescue, &f.world, left, 1);
    fault_clone(&saved, &f.disks[1]);
    struct engine *state = memory_engine_branch(f.world.places[1].engine);
    size_t failures = 0;
    bool is_reached = true;
    for (uint64_t call = 1; is_reached; call++) {
        fault_files_deinit(&f.disks[1]);
        fault_clone(&f.disks[1], &saved);
        f.engines[1].real = memory_engine_branch(state);
        f.disks[1].fail_at = call;
        f.disks[1].calls = &seen;
        const struct recover_disk disk = rescue_disk_of(&f.world.places[1]);
        char error[512] = "";
        failures += recover_apply(&disk, &rescue.plan, error, sizeof error) != Q_OK;
        is_reached = f.disks[1].operations >= call;
        f.disks[1].fail_at = 0;
        rescue_case_apply(&rescue, &f.world, 1);
        f.engines[1].real->ops->close(f.engines[1].real);
    }
    f.engines[1].real = f.world.places[1].engine;
    EXPECT(failures > 40);
    state->ops->close(state);
    rescue_case_close(&rescue);
    fault_files_deinit(&saved);
    fault_world_close(&f);
}

#define SPOOLED_PAGES 1400

/* Returns the number of pages that come back. The backup reads the others from the engine. */
static size_t spool_pages(struct files *files)
{
    struct page_spool *spool = page_spool_new(files, 1, (size_t)256 * 1024, UINT64_MAX);
    if (spool == NULL) {
        return 0;
    }
    uint8_t page[1000];
    bool has_room = true;
    for (uint32_t number = 0; number < SPOOLED_PAGES && has_room; number++) {
        memset(page, (uint8_t)number, sizeof page);
        has_room = page_spool_add(spool, 0, number, bytes_of(page, sizeof page));
    }
    (void)page_spool_load(spool, 0);
    size_t count = 0;
    for (uint32_t number = 0; number < SPOOLED_PAGES; number++) {
        struct bytes found;
        if (page_spool_find(spool, number, &found)) {
            memset(page, (uint8_t)number, sizeof page);
            REQUIRE(bytes_equal(found, bytes_of(page, sizeof page)));
            count++;
        }
    }
    page_spool_free(spool);
    return count;
}

TEST(no_failing_disk_call_makes_a_backups_spool_return_a_wrong_page)
{
    bool is_reached = true;
    for (uint64_t call = 1; is_reached; call++) {
        struct fault_files disk;
        fault_files_init(&disk);
        disk.fail_at = call;
        disk.fail_err = Q_EIO;
        disk.calls = &seen;
        const size_t count = spool_pages(&disk.files);
        is_reached = disk.operations >= call;
        EXPECT(is_reached || count == SPOOLED_PAGES);
        fault_files_deinit(&disk);
    }
}

/* Returns whether the file could be read. One that is listed must be whole. */
static bool read_saved_writes(struct node_context *ctx, struct fault_files *disk, bool is_stored)
{
    struct handover_files found;
    if (handover_file_list(ctx->files, &found) != Q_OK) {
        return false;
    }
    REQUIRE(!is_stored || found.sendable_count == 1);
    char name[HANDOVER_NAME_SIZE];
    handover_file_name(found.first, HANDOVER_PENDING, name);
    struct buf frame = {0};
    uint64_t offset = 0;
    const int err = handover_file_read(ctx->files, name, &offset, &frame);
    const bool has_failed = disk->fail_at != 0 && disk->operations >= disk->fail_at;
    REQUIRE(found.sendable_count == 0 || (err == Q_OK ? buf_size(&frame) > 0 : has_failed));
    buf_deinit(&frame);
    return err == Q_OK;
}

TEST(no_failing_disk_call_leaves_half_a_file_of_removed_writes)
{
    static struct fault_world f;
    static const struct handover_head head;
    bool is_reached = true;
    for (uint64_t call = 1; is_reached; call++) {
        fault_world_prepare(&f, 1);
        prepare_running(&f);
        struct node_context *ctx = f.world.places[1].node->ctx;
        struct fault_files *disk = &f.disks[1];
        arm(&f, FAILING_FILES, call, &modes[1]);
        const bool is_stored = handover_file_store(ctx, &head, true, NULL, NULL, 0) == Q_OK;
        const bool is_read = read_saved_writes(ctx, disk, is_stored);
        is_reached = disk->operations >= call;
        EXPECT(is_reached || is_read);
        disarm(&f);
        EXPECT(read_saved_writes(ctx, disk, is_stored) || !is_stored);
        fault_world_close(&f);
    }
}

TEST(a_log_stays_cut_while_its_mark_cannot_be_removed)
{
    static struct fault_world f;
    fault_world_prepare(&f, 1);
    prepare_running(&f);
    struct wal *wal = f.world.places[1].node->ctx->wal;
    arm(&f, FAILING_FILES, 1, &modes[0]);
    EXPECT(wal_forget_cut(wal) != Q_OK && wal_is_cut(wal));
    EXPECT(wal_forget_cut(wal) == Q_OK && !wal_is_cut(wal));
    disarm(&f);
    fault_world_close(&f);
}

/* RocksDB puts a flush off while it stops writes; that is no failure. */
TEST(a_flush_that_is_put_off_is_asked_for_again)
{
    static struct fault_world f;
    fault_world_prepare(&f, 3);
    fault_world_small_log(&f.world.options);
    for (node_id id = 1; id <= 3; id++) {
        f.engines[id].flushes_put_off = 2;
    }
    fault_world_leave_behind(&f);
    for (node_id id = 1; id <= 3; id++) {
        EXPECT(id == f.victim || f.engines[id].flushes_put_off == 0);
    }
    f.engines[f.victim].flushes_put_off = 5;
    fault_world_start(&f, f.victim);
    fault_world_level(&f);
    EXPECT(f.state == VICTIM_WELL && fault_world_is_level(&f));
    EXPECT(f.engines[f.victim].flushes_put_off == 0);
    pledges_check(&f);
    fault_world_close(&f);
}

/* Calls through struct files in the text of the program, by kind, without planted ones. */
static size_t source_places[FAULT_KINDS];

static int count_places(const char *path, const struct stat *status, int flag, struct FTW *ftw)
{
    (void)status;
    (void)ftw;
    const size_t length = strlen(path);
    if (flag != FTW_F || length < 2 || strcmp(path + length - 2, ".c") != 0) {
        return 0;
    }
    FILE *source = fopen(path, "r");
    REQUIRE(source != NULL);
    char line[256];
    while (fgets(line, sizeof line, source) != NULL) {
        for (enum fault_kind kind = 0; kind <= FAULT_LIST; kind++) {
            char call[32];
            (void)snprintf(call, sizeof call, "files->%s(", fault_kind_name(kind));
            source_places[kind] += strstr(line, call) != NULL;
        }
    }
    (void)fclose(source);
    return 0;
}

/* A compiler may make two places of one. */
TEST(every_kind_of_call_was_failed_at_every_place_it_is_made_from)
{
    size_t places = 0;
    EXPECT(nftw(TEST_SOURCE_DIR "/../src", count_places, 16, FTW_PHYS) == 0);
    for (enum fault_kind kind = 0; kind <= FAULT_LIST; kind++) {
        print_message("# %s: %zu places in the source\n", fault_kind_name(kind),
                      source_places[kind]);
        EXPECT(source_places[kind] > 0);
        EXPECT(fault_calls_failed(&seen, kind) >= source_places[kind]);
    }
    for (enum fault_kind kind = 0; kind < FAULT_KINDS; kind++) {
        const size_t count = fault_calls_seen(&seen, kind);
        print_message("# %s: %zu places, %zu failed\n", fault_kind_name(kind), count,
                      fault_calls_failed(&seen, kind));
        EXPECT(fault_calls_failed(&seen, kind) == count);
        EXPECT(count > 0);
        places += count;
    }
    print_message("# %zu places in all\n", places);
}
