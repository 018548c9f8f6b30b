/* node/control/backup/backup_snapshot: a cut shows the state as of its index, in pages, and only a
 * confirmed leader gives one.
 */
#include "base/backup/record.h"
#include "base/os/heap.h"
#include "harness/fake_disk.h"
#include "harness/held_slices.h"
#include "harness/node_world.h"
#include "harness/root_world.h"
#include "node/control/backup/backup_private.h"
#include "node/control/backup/backup_snapshot.h"

#include <stdio.h>

/* ---- asking ---- */

struct opened {
    struct backup_opening opening;
    int count;
};

static void on_opened(struct backup_opening *opening)
{
    struct opened *opened = opening->owner;
    opened->count++;
}

static void ask_cut(struct world *world, node_id id, struct opened *opened)
{
    *opened =
        (struct opened){.opening = {.group = GROUP_FIRST, .done = on_opened, .owner = opened}};
    node_backup_open(world->places[id].node->control, &opened->opening);
}

static int wait_cut(struct world *world, node_id id, struct opened *opened)
{
    ask_cut(world, id, opened);
    for (int i = 0; i < 10000 && opened->count == 0; i++) {
        world_step(world);
    }
    REQUIRE(opened->count == 1);
    return opened->opening.result;
}

struct read {
    struct backup_page page;
    int count;
    struct buf bytes;
    size_t pages;
};

static void on_page(struct backup_page *page)
{
    struct read *read = page->owner;
    read->count++;
    if (page->result == Q_OK) {
        buf_append(&read->bytes, page->bytes);
        read->pages++;
    }
}

static void ask_page(struct world *world,
                     node_id id,
                     struct read *read,
                     const struct backup_page *wanted)
{
    read->page = *wanted;
    read->page.done = on_page;
    read->page.owner = read;
    read->count = 0;
    node_backup_read(world->places[id].node->control, &read->page);
}

static int wait_page(struct world *world,
                     node_id id,
                     struct read *read,
                     const struct backup_page *wanted)
{
    ask_page(world, id, read, wanted);
    for (int i = 0; i < 10000 && read->count == 0; i++) {
        world_step(world);
    }
    REQUIRE(read->count == 1);
    return read->page.result;
}

/* What a run has come to. */
struct seen {
    struct record_reader reader;
    size_t slots;
    uint64_t size; /* Of the slots. */
    struct record end;
};

/* Reads a run to its END. `read` has its earlier pages. */
static struct seen finish_run(struct world *world,
                              node_id id,
                              struct read *read,
                              struct backup_page run)
{
    struct seen seen = {0};
    for (;;) {
        struct record record;
        size_t size = 0;
        const int result = record_read(&seen.reader, buf_bytes(&read->bytes), &record, &size);
        if (result == Q_EAGAIN) {
            REQUIRE(wait_page(world, id, read, &run) == Q_OK);
            run.number++;
            continue;
        }
        REQUIRE(result == Q_OK);
        seen.slots += record.kind == RECORD_SLOT;
        seen.size += record.kind == RECORD_SLOT ? record.size : 0;
        buf_trim(&read->bytes, size);
        if (record.kind == RECORD_END) {
            REQUIRE(buf_size(&read->bytes) == 0);
            seen.end = record;
            return seen;
        }
    }
}

static struct seen read_run(struct world *world,
                            node_id id,
                            struct read *read,
                            struct backup_page run)
{
    buf_clear(&read->bytes);
    read->pages = 0;
    return finish_run(world, id, read, run);
}

static struct backup_page run_of(const struct opened *opened, enum backup_content content)
{
    return (struct backup_page){
        .cut = opened->opening.cut.id, .content = content, .slot_to = BACKUP_SLOT_END};
}

/* ---- writing ---- */

static void write_word(struct world *world, node_id id, struct request request)
{
    struct answer answer = {0};
    answer_ask(world, id, &answer, request, 5000);
    answer_wait(world, &answer);
    REQUIRE(answer.item.kind != REPLY_ERROR);
    answer_deinit(&answer);
}

static void set(struct world *world, node_id id, int key, struct bytes value, uint64_t expires_ms)
{
    char name[16];
    (void)snprintf(name, sizeof name, "k%d", key);
    const struct bytes args[] = {bytes_of_text(name), value};
    write_word(world, id,
               (struct request){.op = OP_SET,
                                .args = args,
                                .arg_count = 2,
                                .flags = expires_ms > 0 ? REQUEST_EXPIRES | REQUEST_ABSOLUTE : 0,
                                .a = (int64_t)expires_ms});
}

static void push(struct world *world, node_id id, const char *key, struct bytes element)
{
    const struct bytes args[] = {bytes_of_text(key), element};
    write_word(world, id, (struct request){.op = OP_RPUSH, .args = args, .arg_count = 2});
}

/* A hash and a set of 100 fields, then other ones. */
static void add_fields(struct world *world, node_id id, int from)
{
    for (int i = from; i < from + 100; i++) {
        char field[16];
        (void)snprintf(field, sizeof field, "f%d", i);
        const struct bytes args[] = {bytes_of_text("hash"), bytes_of_text(field),
                                     bytes_of_text(field)};
        const struct bytes member[] = {bytes_of_text("set"), bytes_of_text(field)};
        write_word(world, id, (struct request){.op = OP_HSET, .args = args, .arg_count = 3});
        write_word(world, id, (struct request){.op = OP_SADD, .args = member, .arg_count = 2});
    }
}

/* ---- cases ---- */

TEST(a_cut_stays_what_it_was_and_its_slots_add_up)
{
    struct world world;
    struct opened opened;
    struct read read = {0};
    world_open(&world, 3);
    const node_id leader = world_settle(&world);
    for (int i = 0; i < 300; i++) {
        set(&world, leader, i, bytes_of_text("before"), 0);
    }
    push(&world, leader, "list", bytes_of_text("one"));
    push(&world, leader, "list", bytes_of_text("two"));
    add_fields(&world, leader, 0);
    EXPECT(wait_cut(&world, leader, &opened) == Q_OK);
    const struct node_backup cut = opened.opening.cut;
    EXPECT(cut.id > 0 && cut.id < UINT64_C(1) << 53 && cut.group == GROUP_FIRST);
    EXPECT(cut.index == node_raft(world.places[leader].node->groups, GROUP_FIRST)->applied_index);
    const struct seen before = read_run(&world, leader, &read, run_of(&opened, BACKUP_RECORDS));
    for (int i = 100; i < 400; i++) {
        set(&world, leader, i, bytes_of_text("after"), 0);
    }
    push(&world, leader, "list", bytes_of_text("three"));
    add_fields(&world, leader, 50);
    const struct seen after = read_run(&world, leader, &read, run_of(&opened, BACKUP_RECORDS));
    const struct seen sums = read_run(&world, leader, &read, run_of(&opened, BACKUP_SLOTS));
    EXPECT(before.reader.keys == 303 && before.end.keys == 303 && after.end.keys == 303);
    EXPECT(before.reader.digest == before.end.digest && after.reader.digest == before.end.digest);
    EXPECT(sums.end.keys == 303 && sums.end.digest == before.end.digest && sums.slots > 200);
    /* Two halves are the whole. */
    struct backup_page low = run_of(&opened, BACKUP_RECORDS);
    struct backup_page high = low;
    low.slot_to = 8000;
    high.slot_from = 8000;
    const struct seen a = read_run(&world, leader, &read, low);
    const struct seen b = read_run(&world, leader, &read, high);
    EXPECT(a.end.keys > 0 && b.end.keys > 0 && a.end.keys + b.end.keys == 303);
    EXPECT(a.end.digest + b.end.digest == before.end.digest);
    /* Another cut shows what has happened since. */
    EXPECT(wait_cut(&world, leader, &opened) == Q_OK && opened.opening.cut.id != cut.id);
    const struct seen newer = read_run(&world, leader, &read, run_of(&opened, BACKUP_RECORDS));
    EXPECT(newer.end.keys == 403 && newer.end.digest != before.end.digest);
    buf_deinit(&read.bytes);
    world_close(&world);
}

TEST(values_and_lists_larger_than_a_page_go_on_in_the_next)
{
    struct world world;
    struct opened opened;
    struct read read = {0};
    world_open(&world, 1);
    const node_id leader = world_settle(&world);
    const size_t size = 3 * BACKUP_PAGE_SIZE + 17;
    uint8_t *large = heap_alloc_raw(size);
    memset(large, 'x', size);
    set(&world, leader, 1, bytes_of(large, size), 0);
    set(&world, leader, 2, bytes_of_text("small"), 0);
    for (int i = 0; i < 5; i++) {
        push(&world, leader, "list", bytes_of(large, BACKUP_PAGE_SIZE / 2 + (size_t)i));
    }
    EXPECT(wait_cut(&world, leader, &opened) == Q_OK);
    const struct seen seen = read_run(&world, leader, &read, run_of(&opened, BACKUP_RECORDS));
    EXPECT(seen.reader.keys == 3 && seen.reader.digest == seen.end.digest);
    EXPECT(read.pages >= 6 && read.pages <= 7);
    const struct seen sums = read_run(&world, leader, &read, run_of(&opened, BACKUP_SLOTS));
    EXPECT(sums.end.digest == seen.end.digest && sums.size > 5 * BACKUP_PAGE_SIZE);
    heap_free(large);
    buf_deinit(&read.bytes);
    world_close(&world);
}

TEST(keys_whose_time_has_come_are_in_no_cut)
{
    struct world world;
    struct opened opened;
    struct read read = {0};
    world_open(&world, 1);
    const node_id leader = world_settle(&world);
    const uint64_t now_ms = world_wall(&world.places[leader]);
    set(&world, leader, 1, bytes_of_text("for ever"), 0);
    set(&world, leader, 2, bytes_of_text("soon"), now_ms + 60000);
    set(&world, leader, 3, bytes_of_text("later"), now_ms + 120000);
    EXPECT(wait_cut(&world, leader, &opened) == Q_OK);
    struct backup_page run = run_of(&opened, BACKUP_RECORDS);
    EXPECT(read_run(&world, leader, &read, run).end.keys == 3);
    run.alive_ms = now_ms + 60000;
    EXPECT(read_run(&world, leader, &read, run).end.keys == 2);
    run.alive_ms = now_ms + 120000;
    EXPECT(read_run(&world, leader, &read, run).end.keys == 1);
    buf_deinit(&read.bytes);
    world_close(&world);
}

TEST(only_a_leader_that_a_majority_confirms_gives_a_cut)
{
    struct world world;
    struct opened opened;
    world_open(&world, 3);
    const node_id leader = world_settle(&world);
    const node_id follower = world_other(&world, leader, leader);
    const node_id third = world_other(&world, leader, follower);
    EXPECT(wait_cut(&world, follower, &opened) == Q_ENOTLEADER);
    EXPECT(opened.opening.leader == leader);
    opened = (struct opened){.opening = {.group = 77, .done = on_opened, .owner = &opened}};
    node_backup_open(world.places[leader].node->control, &opened.opening);
    EXPECT(opened.count == 1 && opened.opening.result == Q_ENOTFOUND);
    opened = (struct opened){.opening = {.group = 0, .done = on_opened, .owner = &opened}};
    node_backup_open(world.places[leader].node->control, &opened.opening);
    EXPECT(opened.count == 1 && opened.opening.result == Q_ENOTFOUND);
    /* It believes that it leads, and the others know better. */
    world_cut(&world, leader, follower, true);
    world_cut(&world, leader, third, true);
    EXPECT(node_raft(world.places[leader].node->groups, GROUP_FIRST)->role == RAFT_LEADER);
    const int result = wait_cut(&world, leader, &opened);
    EXPECT(result == Q_EUNAVAILABLE || result == Q_ENOTLEADER);
    EXPECT(node_backup_count(world.places[leader].node->control) == 0);
    /* Who loses interest hears nothing. */
    world_cut(&world, leader, follower, false);
    world_cut(&world, leader, third, false);
    const node_id next = world_settle(&world);
    ask_cut(&world, next, &opened);
    node_backup_open_cancel(&opened.opening);
    world_run_for(&world, 3000);
    EXPECT(opened.count == 0 && node_backup_count(world.places[next].node->control) == 0);
    world_close(&world);
}

TEST(pages_are_read_in_order_and_a_cut_that_nobody_reads_is_dropped)
{
    struct world world;
    struct opened opened;
    struct read read = {0};
    struct read other = {0};
    world_open(&world, 1);
    const node_id leader = world_settle(&world);
    struct node *node = world.places[leader].node;
    uint8_t *large = heap_alloc(BACKUP_PAGE_SIZE * 2);
    set(&world, leader, 1, bytes_of(large, BACKUP_PAGE_SIZE * 2), 0);
    heap_free(large);
    EXPECT(wait_cut(&world, leader, &opened) == Q_OK);
    struct backup_page run = run_of(&opened, BACKUP_RECORDS);
    run.number = 1;
    EXPECT(wait_page(&world, leader, &read, &run) == Q_ESTALE); /* There is no run yet. */
    run.number = 0;
    ask_page(&world, leader, &read, &run);
    EXPECT(wait_page(&world, leader, &other, &run) == Q_EBUSY);
    while (read.count == 0) {
        world_step(&world);
    }
    EXPECT(read.page.result == Q_OK);
    EXPECT(wait_page(&world, leader, &other, &run) == Q_OK); /* The first one, once more. */
    EXPECT(bytes_equal(buf_bytes(&read.bytes), buf_bytes(&other.bytes)));
    run.number = 2;
    EXPECT(wait_page(&world, leader, &read, &run) == Q_ESTALE);
    run.number = 1;
    ask_page(&world, leader, &read, &run);
    node_backup_read_cancel(&read.page);
    world_run_for(&world, 100);
    EXPECT(read.count == 0);
    /* It is held as long as somebody asks for it. */
    struct node_backup about;
    world_run_for(&world, BACKUP_LEASE_MS - 1000);
    EXPECT(node_backup_renew(node->control, run.cut, &about) &&
           about.index == opened.opening.cut.index);
    world_run_for(&world, BACKUP_LEASE_MS - 1000);
    EXPECT(node_backup_count(node->control) == 1);
    world_run_for(&world, 2000);
    EXPECT(node_backup_count(node->control) == 0 &&
           !node_backup_renew(node->control, run.cut, &about));
    EXPECT(wait_page(&world, leader, &read, &run) == Q_ENOTFOUND);
    /* Whoever waits for a page of one that is closed, or whose node stops, is told so. */
    EXPECT(wait_cut(&world, leader, &opened) == Q_OK);
    run = run_of(&opened, BACKUP_SLOTS);
    ask_page(&world, leader, &read, &run);
    EXPECT(node_backup_close(node->control, run.cut) && !node_backup_close(node->control, run.cut));
    EXPECT(read.count == 1 && read.page.result == Q_ENOTFOUND);
    EXPECT(wait_cut(&world, leader, &opened) == Q_OK);
    run = run_of(&opened, BACKUP_SLOTS);
    ask_page(&world, leader, &read, &run);
    world_close(&world);
    EXPECT(read.count == 1 && read.page.result == Q_ENOTFOUND);
    buf_deinit(&read.bytes);
    buf_deinit(&other.bytes);
}

TEST(a_node_holds_a_bounded_number_of_cuts)
{
    struct world world;
    struct opened opened;
    world_open(&world, 1);
    const node_id leader = world_settle(&world);
    struct node *node = world.places[leader].node;
    for (size_t i = 0; i < BACKUP_SNAPSHOTS_MAX; i++) {
        EXPECT(wait_cut(&world, leader, &opened) == Q_OK);
    }
    EXPECT(wait_cut(&world, leader, &opened) == Q_EBUSY &&
           node_backup_count(node->control) == BACKUP_SNAPSHOTS_MAX);
    world_close(&world);
}

/* ---- the memory of a sort ---- */

#define MIB        ((uint64_t)1024 * 1024)
#define BULK_LIMIT (8 * MIB)

static struct memory_ledger ledger;

static void sync_nothing(void *context)
{
    (void)context;
}

static void use_ledger(const struct world_place *place, struct node_options *options)
{
    (void)options;
    ledger_open(&ledger, 64 * MIB, 32 * MIB, (struct ledger_host){.sync = sync_nothing});
    ledger.accounts[LEDGER_BULK].max = BULK_LIMIT;
    place->world->places[place->id].env.ledger = &ledger;
}

/* About 5 MB, in random order. */
static void fill_scattered_hash(struct world *world)
{
    enum { BATCH = 200 };
    static char texts[BATCH][2][104];
    struct bytes args[1 + 2 * BATCH] = {bytes_of_text("hash")};
    for (int batch = 0; batch < 220; batch++) {
        for (size_t i = 0; i < BATCH; i++) {
            const unsigned long long number = prng_next(&world->prng);
            (void)snprintf(texts[i][0], sizeof texts[i][0], "%llx", number);
            (void)snprintf(texts[i][1], sizeof texts[i][1], "%0100llu", number);
            args[1 + 2 * i] = bytes_of_text(texts[i][0]);
            args[2 + 2 * i] = bytes_of_text(texts[i][1]);
        }
        write_word(world, 1,
                   (struct request){.op = OP_HSET, .args = args, .arg_count = 1 + 2 * BATCH});
    }
}

/* Claims memory that fits only without the sort's. The worker thread is slow. */
static void claim_beside_sort(struct world *world)
{
    const ledger_claim_id claim = ledger_claim_of(CLAIM_READ, 1);
    struct held_slices held;
    held_slices_init(&held);
    world_run_for(world, 20);
    REQUIRE(ledger.accounts[LEDGER_BULK].used == BULK_LIMIT);
    world->places[1].env.fetcher = &held.fetcher;
    REQUIRE(!ledger_reserve(&ledger, claim, 46 * MIB, 0));
    world_run_for(world, 50);
    REQUIRE(ledger_is_waiting(&ledger, claim));
    world->places[1].env.fetcher = NULL;
    held_slices_run(&held);
    world_run_for(world, 20);
    REQUIRE(ledger_renew(&ledger, claim) && ledger.accounts[LEDGER_BULK].used < MIB);
    ledger_release(&ledger, claim);
    world_run_for(world, 20);
}

TEST(a_large_command_waits_until_an_idle_cut_has_freed_the_memory_of_its_sort)
{
    struct world world;
    struct opened opened;
    struct read read = {0};
    struct fake_disk disk = {.usage.free = UINT32_MAX};
    const struct disk_probe probe = fake_disk_probe(&disk);
    world_prepare(&world, 1);
    world.tweak = use_ledger;
    root_open(&world);
    (void)world_settle(&world);
    node_watch_disk(world.places[1].node->groups, &probe);
    world_run_for(&world, 2000);
    fill_scattered_hash(&world);
    REQUIRE(wait_cut(&world, 1, &opened) == Q_OK);
    struct backup_page run = run_of(&opened, BACKUP_RECORDS);
    const struct seen undisturbed = read_run(&world, 1, &read, run);
    for (; run.number < 3; run.number++) {
        REQUIRE(wait_page(&world, 1, &read, &run) == Q_OK);
        claim_beside_sort(&world);
    }
    const struct seen seen = finish_run(&world, 1, &read, run);
    EXPECT(seen.reader.digest == undisturbed.end.digest && seen.end.digest == seen.reader.digest);
    buf_deinit(&read.bytes);
    world_close(&world);
}
