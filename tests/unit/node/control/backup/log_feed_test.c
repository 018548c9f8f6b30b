/* How a page of the log feed is shared among groups whose entries are larger than the page. */
#include "harness/node_inside.h"
#include "harness/node_world.h"
#include "node/control/backup/log_feed.h"
#include "node/control/backup/log_feed_page.h"
#include "node/groups/groups.h"
#include "node/raft/log/archive_holds.h"

#define GROUP_COUNT 2
#define READ_COUNT  8

static struct world world;

static struct node *the_node(void)
{
    return world.places[1].node;
}

static const struct raft_log *log_of(group_id group)
{
    return &groups_replica(the_node()->groups, group)->raft.log;
}

/* One node, whose pages have 16 bytes, and which holds its whole log. */
static void open_world(uint64_t log_keep_bytes)
{
    world_prepare(&world, 1);
    world.options.append_size_max = 1;
    world.options.log_retain_min = 1;
    world.options.log_keep_bytes = log_keep_bytes;
    world_start(&world, 1);
    world_run_for(&world, 2000);
    for (group_id group = 0; group < GROUP_COUNT; group++) {
        REQUIRE(groups_replica(the_node()->groups, group)->raft.commit_index > 0);
    }
    REQUIRE(node_archive_report(the_node()->groups, &(struct cluster_name){"test"},
                                &(struct log_report){.hold_ms = 1000000}) == Q_OK);
}

static void write_value(void)
{
    char value[4000] = {0};
    memset(value, 'v', sizeof value - 1);
    struct answer answer = {0};
    answer_set(&world, 1, &answer, "key", value);
    answer_wait(&world, &answer);
    REQUIRE(answer_starts(&answer, "OK"));
    answer_deinit(&answer);
}

static void keep_page(struct log_read *read, struct bytes page)
{
    buf_append(read->owner, page);
}

/* Reads both groups from their start, and adds each one's number of entries to `counts`. */
static void count_entries(uint32_t counts[GROUP_COUNT])
{
    struct buf request = {0};
    log_positions_begin(&request,
                        &(struct log_positions){.next_group = GROUP_COUNT, .count = GROUP_COUNT});
    for (group_id group = 0; group < GROUP_COUNT; group++) {
        log_positions_add(&request, &(struct archive_position){.group = group});
    }
    struct buf page = {0};
    struct log_read read = {keep_page, &page};
    REQUIRE(node_log_read(the_node()->control, &read, buf_bytes(&request)) == Q_OK);
    for (int i = 0; i < 10000 && buf_size(&page) == 0; i++) {
        world_step(&world);
    }
    struct reader r = reader_of(buf_bytes(&page));
    struct log_page_head head;
    REQUIRE(log_page_head_read(&r, &head));
    for (group_id group = 0; group < GROUP_COUNT; group++) {
        struct log_section section;
        REQUIRE(log_section_read(&r, &section) && section.problem == LOG_PROBLEM_NONE);
        counts[group] += section.count;
    }
    buf_deinit(&request);
    buf_deinit(&page);
}

TEST(groups_in_memory_take_turns_at_a_page_that_one_entry_fills)
{
    open_world(LOG_KEEP_BYTES);
    write_value();
    REQUIRE(log_of(CLUSTER_GROUP_ROOT)->start_index == 0 && log_of(GROUP_FIRST)->start_index == 0);
    uint32_t counts[GROUP_COUNT] = {0};
    for (int i = 0; i < READ_COUNT; i++) {
        count_entries(counts);
    }
    EXPECT(counts[CLUSTER_GROUP_ROOT] + counts[GROUP_FIRST] == READ_COUNT);
    EXPECT(counts[CLUSTER_GROUP_ROOT] >= READ_COUNT / 4 && counts[GROUP_FIRST] >= READ_COUNT / 4);
    world_close(&world);
}

TEST(an_entry_from_disk_that_fills_the_page_leaves_room_for_a_group_in_memory)
{
    open_world(16384);
    for (int i = 0; i < 1000 && log_of(GROUP_FIRST)->start_index == 0; i++) {
        write_value();
        world_run_for(&world, 100);
    }
    REQUIRE(log_of(CLUSTER_GROUP_ROOT)->start_index == 0 && log_of(GROUP_FIRST)->start_index > 0);
    uint32_t counts[GROUP_COUNT] = {0};
    count_entries(counts);
    EXPECT(counts[CLUSTER_GROUP_ROOT] == 1 && counts[GROUP_FIRST] == 1);
    world_close(&world);
}

TEST(two_of_the_largest_entries_never_share_a_page)
{
    open_world(LOG_KEEP_BYTES);
    for (size_t size = VALUE_SIZE_MAX; size <= REQUEST_SIZE_MAX; size *= 2) {
        struct feed_item item = {.position.group = GROUP_FIRST};
        struct feed_page page = {
            .items = &item, .count = 1, .size = size, .size_max = LOG_PAGE_SIZE};
        struct buf out = {0};
        feed_page_write(the_node()->control, &page, &out);
        EXPECT((item.memory_end > 0) == (size == VALUE_SIZE_MAX));
        buf_deinit(&out);
    }
    world_close(&world);
}
