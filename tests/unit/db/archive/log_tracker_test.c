/* The tracker against three scripted nodes, with group 0 and one shard. */
#include "base/os/heap.h"
#include "base/prng.h"
#include "core/cluster/epoch.h"
#include "core/hlc/hlc.h"
#include "db/archive/log_tracker.h"
#include "db/map_buf.h"
#include "db/request.h"
#include "harness/cluster_maps.h"
#include "harness/seeds.h"
#include "harness/test.h"

#define NODE_COUNT 3
#define START      10

struct script {
    bool is_down;
    enum log_source source;
    raft_index first; /* Earlier entries are gone. */
    raft_index committed;
    raft_index last;
    bool is_diverged;
    raft_index fork; /* Entries from here on have other stamps; 0 = none. */
};

struct rig {
    struct cluster_map *map;
    struct log_tracker *tracker;
    struct script nodes[NODE_COUNT + 1];
    uint64_t now_ms;
    raft_index delivered;
    raft_index checksum_index; /* Whose result the nodes send; 0 = none. */
    size_t checksum_count;
    size_t served_count;   /* Entries of the shard, with those that were sent again. */
    struct buf root_entry; /* That group 0 serves, if any. */
    struct prng *damage;   /* Not NULL: pages are damaged. */
};

static void on_entries(void *context, const struct log_batch *batch)
{
    struct rig *rig = context;
    REQUIRE(rig->damage != NULL || buf_size(&rig->root_entry) > 0 ||
            (batch->group == 1 && batch->first == rig->delivered + 1));
    rig->delivered += batch->count;
}

static void on_checksum(void *context, const struct log_checksum *checksum)
{
    struct rig *rig = context;
    REQUIRE(rig->damage != NULL || (checksum->index == rig->delivered && checksum->hash == 77));
    rig->checksum_count++;
}

static struct raft_entry entry_at(const struct script *node, raft_index index)
{
    const bool is_forked = node->fork > 0 && index >= node->fork;
    return (struct raft_entry){.term = 1,
                               .hlc = hlc_from_ms(index + (is_forked ? 1000 : 0)),
                               .kind = RAFT_ENTRY_COMMAND,
                               .payload = bytes_of_text("x")};
}

/* Sends one new entry at a time. */
static void write_shard(struct rig *rig, node_id id, struct archive_position at, struct buf *page)
{
    const struct script *node = &rig->nodes[id];
    const raft_index last = at.is_final ? node->last : node->committed;
    struct log_section section = {
        .group = 1,
        .source = node->source,
        .end_term = 1,
        .end_index = node->source == LOG_SOURCE_REMOVED ? node->last : node->committed};
    if (node->last > 0) {
        raft_configuration_first(&section.members, NODE_COUNT);
    }
    struct buf data = {0};
    if (node->is_diverged || at.index < node->first) {
        section.problem = node->is_diverged ? LOG_PROBLEM_DIVERGED : LOG_PROBLEM_GONE;
    } else if (at.index < last) {
        do {
            const struct raft_entry entry = entry_at(node, ++at.index);
            log_entry_write(&data, &entry);
            section.count++;
        } while (at.index < last && at.index == rig->delivered);
        section.has_more = at.index < last;
        rig->served_count += section.count;
    }
    section.data = buf_bytes(&data);
    log_section_write(page, &section);
    buf_deinit(&data);
}

static void write_root(const struct rig *rig, struct archive_position at, struct buf *page)
{
    struct log_section section = {.source = LOG_SOURCE_LEADER, .end_index = 1, .end_term = 1};
    struct buf data = {0};
    if (at.index == LOG_INDEX_NOW) {
        map_append(&data, rig->map, 0);
    } else if (at.index == 0) {
        log_entry_write(&data, &(struct raft_entry){.term = 1, .kind = RAFT_ENTRY_NOOP});
        section.count++;
    }
    buf_append(&data, buf_bytes(&rig->root_entry));
    section.count += buf_size(&rig->root_entry) > 0;
    section.data = buf_bytes(&data);
    log_section_write(page, &section);
    buf_deinit(&data);
}

static void write_page(struct rig *rig, node_id id, struct bytes request, struct buf *page)
{
    struct log_positions asked;
    REQUIRE(log_positions_read(request, &asked));
    log_page_head_write(
        page, &(struct log_page_head){rig->map->cluster_id, id, rig->map->version, rig->now_ms});
    struct archive_position at;
    if (log_positions_find(&asked, 0, &at)) {
        write_root(rig, at, page);
    }
    if (log_positions_find(&asked, 1, &at)) {
        write_shard(rig, id, at, page);
    }
    if (rig->checksum_index > 0) {
        log_checksum_write(page, &(struct log_checksum){1, rig->checksum_index, 1, 77});
    }
    if (rig->damage != NULL) {
        page->data[prng_below(rig->damage, buf_size(page))] = (uint8_t)prng_next(rig->damage);
    }
}

/* One round a second. */
static void run(struct rig *rig, int seconds)
{
    static const node_id IDS[] = {1, 2, 3};
    struct buf request = {0};
    struct buf page = {0};
    for (int i = 0; i < seconds; i++) {
        rig->now_ms += 1000;
        log_tracker_begin_round(rig->tracker, IDS, NODE_COUNT);
        for (node_id id = log_tracker_next_request(rig->tracker, &request); id != NODE_NONE;
             id = log_tracker_next_request(rig->tracker, &request)) {
            if (!rig->nodes[id].is_down) {
                write_page(rig, id, buf_bytes(&request), &page);
            }
            const bool is_valid = log_tracker_receive(rig->tracker, buf_bytes(&page));
            REQUIRE(rig->damage != NULL || is_valid == !rig->nodes[id].is_down);
            buf_deinit(&request);
            buf_deinit(&page);
        }
    }
}

static bool is_complete(const struct rig *rig)
{
    return log_tracker_complete_ms(rig->tracker) == rig->now_ms;
}

static void begin(struct rig *rig)
{
    *rig = (struct rig){.map = map_new(), .delivered = START};
    maps_init(rig->map, NODE_COUNT, 0, 1, NODE_COUNT);
    rig->tracker = log_tracker_new(
        &(struct log_sink){.context = rig, .on_entries = on_entries, .on_checksum = on_checksum});
    rig->nodes[1] = (struct script){.source = LOG_SOURCE_LEADER, .committed = START};
    run(rig, 2);
    REQUIRE(is_complete(rig));
}

static void end(struct rig *rig)
{
    log_tracker_free(rig->tracker);
    heap_free(rig->map);
}

TEST(a_follower_serves_what_the_leader_lacks_but_gives_no_watermark)
{
    struct rig rig;
    begin(&rig);
    rig.nodes[1] =
        (struct script){.is_down = true, .source = LOG_SOURCE_LEADER, .first = 30, .committed = 32};
    rig.nodes[3] = (struct script){.source = LOG_SOURCE_REPLICA, .committed = 15};
    run(&rig, 10);
    EXPECT(rig.delivered == 15 && log_tracker_complete_ms(rig.tracker) == 2000);
    rig.nodes[1].is_down = false;
    rig.nodes[3].committed = 30;
    run(&rig, 20);
    EXPECT(rig.delivered == 32 && is_complete(&rig));
    end(&rig);
}

TEST(the_watermark_advances_although_the_archiver_is_always_behind)
{
    struct rig rig;
    begin(&rig);
    rig.nodes[1].committed += 3;
    for (int i = 0; i < 30; i++) {
        rig.nodes[1].committed++;
        run(&rig, 1);
    }
    const uint64_t lag_ms = rig.now_ms - log_tracker_complete_ms(rig.tracker);
    EXPECT(lag_ms >= 3000 && lag_ms <= 8000);
    end(&rig);
}

TEST(a_gap_waits_for_a_node_that_is_down_but_not_for_ever)
{
    for (int is_down = 0; is_down <= 1; is_down++) {
        struct rig rig;
        begin(&rig);
        rig.nodes[1].first = rig.nodes[1].committed = 30;
        rig.nodes[2].is_down = is_down;
        run(&rig, is_down ? 115 : 3);
        EXPECT(log_tracker_gap(rig.tracker) == NULL);
        run(&rig, 10);
        EXPECT(log_tracker_gap(rig.tracker) != NULL &&
               log_tracker_complete_ms(rig.tracker) == 2000);
        end(&rig);
    }
}

TEST(another_history_is_a_gap_at_once)
{
    for (int kind = 0; kind < 3; kind++) {
        struct rig rig;
        begin(&rig);
        rig.nodes[1].committed++;
        run(&rig, 1);
        rig.nodes[1].is_diverged = kind == 0;
        rig.map->cluster_id += kind == 1;
        rig.map->version += (uint64_t)(kind == 2) << CLUSTER_EPOCH_SHIFT;
        run(&rig, 1);
        EXPECT(log_tracker_gap(rig.tracker) != NULL && !is_complete(&rig));
        EXPECT(!log_tracker_is_outdated(rig.tracker));
        end(&rig);
    }
}

static void expect_fork(struct rig *rig)
{
    const raft_index delivered = rig->delivered;
    run(rig, 3);
    const char *gap = log_tracker_gap(rig->tracker);
    REQUIRE(gap != NULL && strstr(gap, "forked") != NULL && rig->delivered == delivered);
}

TEST(a_reverted_log_is_a_fork_whatever_its_length_and_whoever_serves_it)
{
    for (int variant = 0; variant < 16; variant++) {
        const bool is_idle = (variant & 4) != 0;
        const bool has_leader = (variant & 8) == 0 || variant % 4 < 2;
        struct rig rig;
        begin(&rig);
        rig.nodes[1].committed = 15;
        run(&rig, is_idle ? 30 : 5);
        REQUIRE(rig.delivered == 15);
        rig.now_ms += variant % 4 == 2 ? 10000 : 0; /* An equally long log needs a pause. */
        const raft_index lengths[] = {12, 14, 15, 40};
        rig.nodes[1] =
            (struct script){.source = has_leader ? LOG_SOURCE_LEADER : LOG_SOURCE_REPLICA,
                            .committed = lengths[variant % 4],
                            .fork = 12};
        const uint64_t complete_ms = log_tracker_complete_ms(rig.tracker);
        expect_fork(&rig);
        EXPECT(log_tracker_complete_ms(rig.tracker) == complete_ms);
        end(&rig);
    }
}

TEST(a_resumed_tracker_finds_a_fork_by_its_last_entry_or_by_the_time_of_its_base)
{
    for (int variant = 0; variant < 4; variant++) {
        struct rig rig;
        begin(&rig);
        struct buf map = {0};
        struct buf positions = {0};
        log_tracker_save_map(rig.tracker, &map);
        log_tracker_save_positions(rig.tracker, &positions);
        log_tracker_free(rig.tracker);
        rig.tracker =
            log_tracker_resume(&(struct log_sink){.context = &rig, .on_entries = on_entries},
                               buf_bytes(&map), buf_bytes(&positions));
        const struct raft_entry last = entry_at(&rig.nodes[1], START);
        if (variant % 2 == 0) {
            log_tracker_recall(rig.tracker, 1, START, &last);
        } else {
            log_tracker_recall_base(rig.tracker, hlc_to_ms(last.hlc));
        }
        rig.nodes[1].committed = START + 2;
        if (variant < 2) {
            rig.nodes[1].fork = START;
            expect_fork(&rig);
        } else {
            run(&rig, 3);
            EXPECT(rig.delivered == START + 2 && is_complete(&rig));
        }
        buf_deinit(&map);
        buf_deinit(&positions);
        end(&rig);
    }
}

TEST(neither_an_idle_shard_nor_a_backlog_is_read_twice)
{
    struct rig rig;
    begin(&rig);
    run(&rig, 100);
    EXPECT(rig.served_count <= 8 && is_complete(&rig));
    rig.served_count = 0;
    rig.nodes[1].committed += 50;
    run(&rig, 51);
    EXPECT(rig.delivered == START + 50 && rig.served_count == 52);
    end(&rig);
}

TEST(a_node_that_has_discarded_the_last_entry_still_serves_the_next)
{
    struct rig rig;
    begin(&rig);
    rig.nodes[1].first = START;
    rig.nodes[1].committed++;
    run(&rig, 2);
    EXPECT(rig.delivered == START + 1 && is_complete(&rig));
    end(&rig);
}

TEST(the_result_of_a_checksum_is_delivered_once_and_after_its_entry)
{
    struct rig rig;
    begin(&rig);
    rig.checksum_index = rig.nodes[1].committed = START + 5;
    run(&rig, 20);
    EXPECT(rig.checksum_count == 1);
    end(&rig);
}

TEST(an_unknown_change_of_the_map_needs_a_newer_release)
{
    struct rig rig;
    begin(&rig);
    const struct bytes command = bytes_of_text("\xff\xff");
    uint8_t payload[256];
    struct writer w = writer_of(payload, sizeof payload);
    request_encode(&(struct request){.op = OP_MAP_CHANGE, .args = &command, .arg_count = 1}, &w);
    log_entry_write(&rig.root_entry,
                    &(struct raft_entry){.term = 1,
                                         .kind = RAFT_ENTRY_COMMAND,
                                         .payload = bytes_of(payload, writer_size(&w))});
    run(&rig, 1);
    EXPECT(log_tracker_is_outdated(rig.tracker) && !is_complete(&rig));
    buf_deinit(&rig.root_entry);
    end(&rig);
}

TEST(a_removed_shard_ends_with_the_longest_log_of_a_majority)
{
    struct rig rig;
    begin(&rig);
    rig.nodes[1] = (struct script){.source = LOG_SOURCE_REMOVED, .committed = 12, .last = 12};
    rig.nodes[3] =
        (struct script){.is_down = true, .source = LOG_SOURCE_REMOVED, .committed = 11, .last = 15};
    run(&rig, 10);
    EXPECT(rig.delivered == 12 && !is_complete(&rig));
    rig.nodes[3].is_down = false;
    run(&rig, 10);
    EXPECT(rig.delivered == 15 && is_complete(&rig));
    end(&rig);
}

TEST(empty_logs_end_a_removed_shard_only_as_a_majority)
{
    struct rig rig;
    begin(&rig);
    rig.nodes[1] = (struct script){.source = LOG_SOURCE_REMOVED};
    run(&rig, 3);
    EXPECT(!is_complete(&rig));
    rig.nodes[2] = rig.nodes[1];
    run(&rig, 2);
    EXPECT(is_complete(&rig));
    end(&rig);
}

TEST(empty_logs_wait_for_a_voter_that_may_have_entries)
{
    struct rig rig;
    begin(&rig);
    rig.nodes[1] = rig.nodes[2] = (struct script){.source = LOG_SOURCE_REMOVED};
    rig.nodes[3] =
        (struct script){.is_down = true, .source = LOG_SOURCE_REMOVED, .committed = 11, .last = 15};
    run(&rig, 10);
    EXPECT(!is_complete(&rig));
    rig.nodes[3].is_down = false;
    run(&rig, 10);
    EXPECT(rig.delivered == 15 && is_complete(&rig));
    end(&rig);
}

/* Replaces the tracker by one that resumes from the state, and empties both buffers. */
static void resume(struct rig *rig, struct buf *map, struct buf *positions)
{
    log_tracker_free(rig->tracker);
    rig->tracker = log_tracker_resume(&(struct log_sink){.context = rig, .on_entries = on_entries},
                                      buf_bytes(map), buf_bytes(positions));
    REQUIRE(rig->tracker != NULL);
    buf_deinit(map);
    buf_deinit(positions);
}

/* No log names the voters of such a shard, and the map has forgotten them. */
TEST(the_founders_of_a_removed_shard_without_entries_outlast_every_resumption)
{
    struct rig rig;
    begin(&rig);
    rig.map->shards[0].group = rig.map->next_group++;
    struct buf map = {0};
    struct buf positions = {0};
    map_append(&map, rig.map, 0);
    log_positions_begin(&positions, &(struct log_positions){.cluster_id = rig.map->cluster_id,
                                                            .map_version = rig.map->version,
                                                            .next_group = rig.map->next_group,
                                                            .count = 2});
    log_positions_add(&positions, &(struct archive_position){.index = 1, .term = 1});
    log_positions_add(&positions, &(struct archive_position){.group = 1});
    for (node_id id = 1; id <= NODE_COUNT; id++) {
        buf_append_uint(&positions, 1, 4);
        buf_append_uint(&positions, id, 4);
        rig.nodes[id] = (struct script){.source = LOG_SOURCE_REMOVED};
    }
    resume(&rig, &map, &positions);
    log_tracker_save_map(rig.tracker, &map);
    log_tracker_save_positions(rig.tracker, &positions);
    resume(&rig, &map, &positions);
    run(&rig, 3);
    EXPECT(is_complete(&rig));
    end(&rig);
}

TEST(saved_state_resumes_only_when_it_is_whole)
{
    struct rig rig;
    begin(&rig);
    const struct log_sink sink = {.context = &rig, .on_entries = on_entries};
    struct buf map = {0};
    struct buf positions = {0};
    log_tracker_save_map(rig.tracker, &map);
    log_tracker_save_positions(rig.tracker, &positions);
    for (size_t size = 0; size < buf_size(&positions); size++) {
        EXPECT(log_tracker_resume(&sink, buf_bytes(&map), bytes_of(positions.data, size)) == NULL);
    }
    log_tracker_free(rig.tracker);
    rig.tracker = log_tracker_resume(&sink, buf_bytes(&map), buf_bytes(&positions));
    REQUIRE(rig.tracker != NULL && is_complete(&rig));
    rig.nodes[1].committed++;
    run(&rig, 1);
    EXPECT(rig.delivered == START + 1);
    buf_deinit(&map);
    buf_deinit(&positions);
    end(&rig);
}

TEST(damaged_pages_leave_the_requests_well_formed)
{
    for (uint64_t seed = 1; seed <= seeds_count(100, 5000); seed++) {
        struct prng prng;
        struct rig rig;
        seeds_announce(seed);
        prng_init(&prng, seed);
        begin(&rig);
        rig.damage = &prng;
        rig.checksum_index = START + 5;
        rig.nodes[1].committed = 100;
        run(&rig, 20);
        EXPECT(rig.delivered <= START + 20 * NODE_COUNT);
        end(&rig);
    }
}
