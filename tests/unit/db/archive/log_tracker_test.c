/* The tracker against three scripted nodes, with group 0 and one shard. */
#include "base/os/heap.h"
#include "base/prng.h"
#include "core/cluster/epoch.h"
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
};

struct rig {
    struct cluster_map *map;
    struct log_tracker *tracker;
    struct script nodes[NODE_COUNT + 1];
    uint64_t now_ms;
    raft_index delivered;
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

/* Sends one entry at a time. */
static void write_shard(const struct script *node, struct archive_position at, struct buf *page)
{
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
        log_entry_write(&data, &(struct raft_entry){.term = 1,
                                                    .kind = RAFT_ENTRY_COMMAND,
                                                    .payload = bytes_of_text("x")});
        section.count = 1;
        section.has_more = at.index + 1 < last;
    }
    section.data = buf_bytes(&data);
    log_section_write(page, &section);
    buf_deinit(&data);
}

static void write_page(const struct rig *rig, node_id id, struct bytes request, struct buf *page)
{
    struct log_positions asked;
    REQUIRE(log_positions_read(request, &asked));
    log_page_head_write(
        page, &(struct log_page_head){rig->map->cluster_id, id, rig->map->version, rig->now_ms});
    struct archive_position at;
    if (log_positions_find(&asked, 0, &at)) {
        const struct bytes map = maps_delta(rig->map, 0);
        log_section_write(page, &(struct log_section){.source = LOG_SOURCE_LEADER,
                                                      .end_index = 1,
                                                      .end_term = 1,
                                                      .count = buf_size(&rig->root_entry) > 0,
                                                      .data = at.index == LOG_INDEX_NOW
                                                                  ? map
                                                                  : buf_bytes(&rig->root_entry)});
        maps_delta_free(map);
    }
    if (log_positions_find(&asked, 1, &at)) {
        write_shard(&rig->nodes[id], at, page);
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
    rig->tracker = log_tracker_new(&(struct log_sink){.context = rig, .on_entries = on_entries});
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
        rig.nodes[1].is_diverged = kind == 0;
        rig.map->cluster_id += kind == 1;
        rig.map->version += (uint64_t)(kind == 2) << CLUSTER_EPOCH_SHIFT;
        run(&rig, 1);
        EXPECT(log_tracker_gap(rig.tracker) != NULL && !is_complete(&rig));
        EXPECT(!log_tracker_is_outdated(rig.tracker));
        end(&rig);
    }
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
        rig.nodes[1].committed = 100;
        run(&rig, 20);
        EXPECT(rig.delivered <= START + 20 * NODE_COUNT);
        end(&rig);
    }
}

TEST_MAIN(CASE(a_follower_serves_what_the_leader_lacks_but_gives_no_watermark),
          CASE(the_watermark_advances_although_the_archiver_is_always_behind),
          CASE(a_gap_waits_for_a_node_that_is_down_but_not_for_ever),
          CASE(another_history_is_a_gap_at_once),
          CASE(an_unknown_change_of_the_map_needs_a_newer_release),
          CASE(a_removed_shard_ends_with_the_longest_log_of_a_majority),
          CASE(empty_logs_end_a_removed_shard_only_as_a_majority),
          CASE(empty_logs_wait_for_a_voter_that_may_have_entries),
          CASE(saved_state_resumes_only_when_it_is_whole),
          CASE(damaged_pages_leave_the_requests_well_formed))
