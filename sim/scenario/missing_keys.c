#include "sim/scenario/missing_keys.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "db/archive/row_page.h"
#include "db/machine/keys.h"
#include "db/reply.h"
#include "node/control/backup/backup_snapshot.h"
#include "node/raft/inspect/group_status.h"
#include "sim/world/clock.h"
#include "sim/world/storage/engine.h"
#include "sim/world/testnet_storage.h"

#include <stdio.h>

#define CHECKER     "missing_keys"
#define NODES       3
#define GROUP       CLUSTER_GROUP_FIRST
#define PATIENCE_MS 60000
#define KEY_COUNT   24
#define NAME_SIZE   16
/* Without a sound replica, backups are tried so often. */
#define FUTILE_BACKUPS 6
/* Without a sound replica, the leadership may then move so often within this time. */
#define SETTLING_MS       120000
#define SETTLING_TERM_MAX 12
/* With so many repairs, one of the nodes has three. */
#define REPAIR_ROUNDS (2 * NODES + 1)
/* Until then a leader counts a rebuilt peer as quarantined, and only hands over. */
#define ROUND_PAUSE_MS 31000

struct scenario {
    struct violation *violation; /* Borrowed. */
    struct prng prng;
    struct testnet_storage storages[NODES + 1];
    struct testnet testnet;
    bool is_watching;
    bool is_damaged[NODES + 1]; /* It lacks the key that has its number. */
    uint64_t rebuilt_count;
    /* The request under way. */
    bool is_done;
    bool has_succeeded;
    bool is_last_page;
};

static struct bytes key_name(unsigned number, char room[NAME_SIZE])
{
    return bytes_of(room, (size_t)snprintf(room, NAME_SIZE, "key%u", number));
}

static bool has_key(const struct scenario *scenario, node_id id, unsigned number)
{
    char room[NAME_SIZE];
    struct storage_key key;
    struct engine_value value;
    struct engine *engine = scenario->storages[id].engine;
    storage_key_of(&key, GROUP, key_name(number, room));
    if (engine_get(engine, storage_key_bytes(&key), &value) != Q_OK) {
        return false;
    }
    engine_value_release(engine, &value);
    return true;
}

static bool is_quarantined(const struct scenario *scenario, node_id id)
{
    return node_is_quarantined(testnet_node(&scenario->testnet, id)->groups, GROUP);
}

static void check_replica(struct scenario *scenario, node_id id)
{
    if (scenario->is_damaged[id] && has_key(scenario, id, id)) {
        scenario->is_damaged[id] = false;
        scenario->rebuilt_count++;
    }
    for (node_id other = 1; other <= NODES; other++) {
        if (other != id && !has_key(scenario, id, other)) {
            violation_report(scenario->violation, CHECKER,
                             "node %u has taken the damaged state of node %u", id, other);
        }
    }
}

/* A quarantined replica may be in the middle of an installation, so its rows are not read. */
static void check_replicas(struct scenario *scenario)
{
    unsigned quarantined_count = 0;
    for (node_id id = 1; id <= NODES; id++) {
        if (!is_quarantined(scenario, id)) {
            check_replica(scenario, id);
            continue;
        }
        quarantined_count++;
        if (!scenario->is_damaged[id]) {
            violation_report(scenario->violation, CHECKER, "sound node %u is quarantined", id);
        }
    }
    if (quarantined_count == NODES) {
        violation_report(scenario->violation, CHECKER, "all replicas are quarantined");
    }
}

static void step(struct scenario *scenario)
{
    testnet_step(&scenario->testnet);
    if (scenario->is_watching) {
        check_replicas(scenario);
    }
}

static void await(struct scenario *scenario,
                  bool (*is_reached)(const struct scenario *),
                  const char *failure)
{
    const uint64_t until_ms = scenario->testnet.now_ms + PATIENCE_MS;
    while (!scenario->violation->found && !is_reached(scenario)) {
        step(scenario);
        if (scenario->testnet.now_ms >= until_ms) {
            violation_report(scenario->violation, CHECKER, "%s", failure);
        }
    }
}

/* NODE_NONE if no node leads. */
static node_id find_leader(const struct scenario *scenario)
{
    for (node_id id = 1; id <= NODES; id++) {
        const struct raft *raft = node_raft(testnet_node(&scenario->testnet, id)->groups, GROUP);
        if (raft != NULL && raft->role == RAFT_LEADER) {
            return id;
        }
    }
    return NODE_NONE;
}

static bool has_leader(const struct scenario *scenario)
{
    return find_leader(scenario) != NODE_NONE;
}

static bool is_done(const struct scenario *scenario)
{
    return scenario->is_done;
}

static bool have_all_keys(const struct scenario *scenario)
{
    return has_key(scenario, 1, KEY_COUNT) && has_key(scenario, 2, KEY_COUNT) &&
           has_key(scenario, 3, KEY_COUNT);
}

static bool is_none_quarantined(const struct scenario *scenario)
{
    return !is_quarantined(scenario, 1) && !is_quarantined(scenario, 2) &&
           !is_quarantined(scenario, 3);
}

/* Waits for the request that was just given to that node. */
static bool await_request(struct scenario *scenario, node_id id)
{
    testnet_touch(&scenario->testnet, id);
    await(scenario, is_done, "a request gets no answer");
    const bool has_succeeded = scenario->is_done && scenario->has_succeeded;
    scenario->is_done = false;
    return has_succeeded;
}

static void end_request(struct scenario *scenario, bool has_succeeded)
{
    scenario->is_done = true;
    scenario->has_succeeded = has_succeeded;
}

static void on_written(struct node_request *request, struct bytes reply)
{
    struct reader r = reader_of(reply);
    struct reply_item item;
    end_request(request->owner, reply_read(&r, &item) && item.kind != REPLY_ERROR);
}

static void write_key(struct scenario *scenario, unsigned number)
{
    char room[NAME_SIZE];
    const struct bytes args[] = {key_name(number, room), bytes_of_text("value")};
    const uint64_t until_ms = scenario->testnet.now_ms + PATIENCE_MS;
    for (bool is_written = false; !is_written && !scenario->violation->found;) {
        await(scenario, has_leader, "the shard has no leader");
        const node_id id = (node_id)prng_between(&scenario->prng, 1, NODES);
        struct router *router = testnet_node(&scenario->testnet, id)->router;
        struct node_request request = {.request = {.op = OP_SET, .args = args, .arg_count = 2},
                                       .done = on_written,
                                       .owner = scenario};
        router_submit(router, &request);
        is_written = await_request(scenario, id);
        router_cancel(router, &request);
        step(scenario);
        if (scenario->testnet.now_ms >= until_ms) {
            violation_report(scenario->violation, CHECKER, "the shard takes no writes");
        }
    }
}

static void on_opened(struct backup_opening *opening)
{
    end_request(opening->owner, opening->result == Q_OK);
}

/* So few keys make one page of records. */
static void on_page(struct backup_page *page)
{
    struct scenario *scenario = page->owner;
    end_request(scenario, page->result == Q_OK);
    scenario->is_last_page =
        page->result != Q_OK || page->content != BACKUP_ROWS || row_page_is_last(page->bytes);
}

static bool read_run(struct scenario *scenario, node_id id, struct backup_page page)
{
    bool is_read = true;
    page.done = on_page;
    page.owner = scenario;
    scenario->is_last_page = false;
    for (; is_read && !scenario->is_last_page; page.number++) {
        node_backup_read(testnet_node(&scenario->testnet, id)->control, &page);
        is_read = await_request(scenario, id);
        node_backup_read_cancel(&page);
    }
    return is_read;
}

/* Reads the leader's rows, or its records in one run, or in two as an incremental backup does. */
static bool take_backup(struct scenario *scenario)
{
    await(scenario, has_leader, "the shard has no leader");
    const node_id id = find_leader(scenario);
    if (id == NODE_NONE) {
        return false;
    }
    struct control *control = testnet_node(&scenario->testnet, id)->control;
    const uint64_t run_count = prng_below(&scenario->prng, 3); /* Of records. */
    struct backup_opening opening = {
        .group = GROUP, .is_of_rows = run_count == 0, .done = on_opened, .owner = scenario};
    node_backup_open(control, &opening);
    bool is_complete = await_request(scenario, id);
    node_backup_open_cancel(&opening);
    const bool was_damaged = scenario->is_damaged[id];
    struct backup_page page = {.cut = opening.cut.id,
                               .content = run_count == 0 ? BACKUP_ROWS : BACKUP_RECORDS};
    while (is_complete && page.slot_to < BACKUP_SLOT_END) {
        page.slot_from = page.slot_to;
        page.slot_to += run_count == 2 ? BACKUP_SLOT_END / 2 : BACKUP_SLOT_END;
        is_complete = read_run(scenario, id, page);
    }
    (void)node_backup_close(control, opening.cut.id); /* A failure has dropped it. */
    if (is_complete && was_damaged) {
        violation_report(scenario->violation, CHECKER, "a backup of node %u lacks a key", id);
    }
    return is_complete;
}

static void damage(struct scenario *scenario, node_id id)
{
    char room[NAME_SIZE];
    struct storage_key key;
    struct engine *engine = scenario->storages[id].engine;
    storage_key_of(&key, GROUP, key_name(id, room));
    sim_engine_corrupt(engine, storage_key_bytes(&key), bytes_of(NULL, 0));
    scenario->is_damaged[id] = true;
}

static void cut_power(struct scenario *scenario)
{
    const node_id id = (node_id)prng_between(&scenario->prng, 1, NODES);
    testnet_power_off(&scenario->testnet, id, &scenario->storages[id]);
    testnet_power_on(&scenario->testnet, id, &scenario->storages[id], &scenario->prng,
                     scenario->violation, CHECKER);
}

static raft_term highest_term(const struct scenario *scenario)
{
    raft_term term = 0;
    for (node_id id = 1; id <= NODES; id++) {
        const struct raft *raft = node_raft(testnet_node(&scenario->testnet, id)->groups, GROUP);
        term = raft != NULL && raft->hard.term > term ? raft->hard.term : term;
    }
    return term;
}

static void pass_time(struct scenario *scenario, uint64_t ms)
{
    const uint64_t until_ms = scenario->testnet.now_ms + ms;
    while (!scenario->violation->found && scenario->testnet.now_ms < until_ms) {
        testnet_step(&scenario->testnet);
    }
    if (!scenario->violation->found) {
        check_replicas(scenario);
    }
}

static void expect_settled_leadership(struct scenario *scenario)
{
    const raft_term first_term = highest_term(scenario);
    pass_time(scenario, SETTLING_MS);
    if (highest_term(scenario) > first_term + SETTLING_TERM_MAX) {
        violation_report(scenario->violation, CHECKER, "the leadership has moved %llu times",
                         (unsigned long long)(highest_term(scenario) - first_term));
    }
}

static void play_round(struct scenario *scenario, unsigned damaged_count)
{
    await(scenario, has_leader, "the shard has no leader");
    const node_id leader = find_leader(scenario);
    for (unsigned i = 0; i < damaged_count && !scenario->violation->found; i++) {
        damage(scenario, (leader - 1 + i) % NODES + 1);
    }
    for (node_id id = 1; id <= NODES; id++) {
        struct engine *engine = scenario->storages[id].engine;
        (void)engine->ops->flush(engine, true); /* No power cut adds or removes a key. */
    }
    scenario->is_watching = true;
    scenario->testnet.loss_percent = (uint32_t)prng_below(&scenario->prng, 10);
    const uint64_t until_ms = scenario->testnet.now_ms + PATIENCE_MS;
    for (unsigned tries = 1; !scenario->violation->found && !take_backup(scenario); tries++) {
        for (uint64_t ms = prng_below(&scenario->prng, 1000); ms > 0; ms--) {
            step(scenario);
        }
        if (tries == 1 && prng_chance(&scenario->prng, 1, 2)) {
            cut_power(scenario);
        } else if (damaged_count == NODES && tries >= FUTILE_BACKUPS) {
            break;
        } else if (scenario->testnet.now_ms >= until_ms) {
            violation_report(scenario->violation, CHECKER, "no backup succeeds");
        }
    }
    scenario->testnet.loss_percent = 0;
    write_key(scenario, KEY_COUNT + 1);
    if (damaged_count < NODES) {
        await(scenario, is_none_quarantined, "a replica is not rebuilt");
    } else {
        expect_settled_leadership(scenario);
    }
}

static bool is_sound(const struct scenario *scenario)
{
    return !scenario->is_damaged[1] && !scenario->is_damaged[2] && !scenario->is_damaged[3];
}

static void play(struct scenario *scenario, unsigned damaged_count)
{
    for (unsigned number = 1; number <= KEY_COUNT; number++) {
        write_key(scenario, number);
    }
    await(scenario, have_all_keys, "the keys are not replicated");
    const unsigned rounds = damaged_count == 1 ? REPAIR_ROUNDS : 1;
    for (unsigned i = 0; i < rounds && is_sound(scenario) && !scenario->violation->found; i++) {
        play_round(scenario, damaged_count);
        pass_time(scenario, rounds > 1 ? ROUND_PAUSE_MS : 0);
    }
}

uint64_t missing_keys_run(uint64_t seed, struct violation *violation)
{
    struct scenario *scenario = heap_alloc(sizeof *scenario);
    scenario->violation = violation;
    prng_init(&scenario->prng, seed ^ UINT64_C(0x4D495353494E4702));
    struct node_options options = testnet_default_options();
    options.address_count = NODES;
    options.shard_count = 1;
    options.dead_after_ms = PATIENCE_MS;
    options.snapshot_chunk_size = (uint32_t)prng_between(&scenario->prng, 100, 2000);
    testnet_init(&scenario->testnet, &options, SIM_WALL_BASE_MS);
    scenario->testnet.is_event_driven = true;
    testnet_power_on_all(&scenario->testnet, scenario->storages, &scenario->prng, violation,
                         CHECKER);
    if (!violation->found) {
        play(scenario, (unsigned)prng_between(&scenario->prng, 1, NODES));
    }
    const uint64_t rebuilt_count = scenario->rebuilt_count;
    testnet_tear_down(&scenario->testnet, scenario->storages);
    heap_free(scenario);
    return rebuilt_count;
}
