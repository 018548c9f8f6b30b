/* front/watch/feed_hub: a feed that waits is woken, also when its first look came too early. */
#include "db/reply.h"
#include "front/watch/feed.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"
#include "unit/front/fake_node.h"

static void on_done(struct feed *feed, struct bytes error)
{
    REQUIRE(error.size == 0);
    *(bool *)feed->owner = true;
}

/* Answers the open request of the hub (`is_poll`) or of the feed. False: there is none. */
static bool answer(struct bench *bench, bool is_poll, uint64_t next, bool has_change)
{
    size_t at = 0;
    while (at < bench->node.submitted &&
           (bench->node.requests[at].request == NULL ||
            (bench->node.requests[at].copy.b == CHANGES_WAIT) != is_poll)) {
        at++;
    }
    if (at == bench->node.submitted) {
        return false;
    }
    struct buf events = {0};
    struct buf reply = {0};
    if (has_change) {
        const struct change_event event = {.key = bytes_of_text("k"), .name = bytes_of_text("set")};
        change_event_print(&event, &events);
    }
    const struct change_page page = {
        .next = next, .first = 1, .count = has_change ? 1 : 0, .events = buf_bytes(&events)};
    change_page_print(&page, &reply);
    fake_answer(&bench->node, at, &reply);
    buf_deinit(&events);
    buf_deinit(&reply);
    return true;
}

TEST(a_feed_whose_replica_was_behind_the_hub_looks_again)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench->node.map = heap_alloc(sizeof *bench->node.map);
    maps_init(bench->node.map, 3, 0, 1, 3);
    bool is_done = false;
    struct feed feed = {.front = &bench->front,
                        .keyspace = bench->node.map->shards[0].keyspace,
                        .count_max = 10,
                        .wait_ms = 20000,
                        .done = on_done,
                        .owner = &is_done};
    struct feed other = feed; /* Keeps the hub alive while the first one looks. */
    EXPECT(feed_init(&other, bytes_of_text("other"), bytes_of_text("")));
    feed_start(&other);
    EXPECT(answer(bench, false, 5, false));
    EXPECT(feed_init(&feed, bytes_of_text(""), bytes_of_text("")));
    feed_start(&feed);
    EXPECT(answer(bench, false, 5, false));
    EXPECT(answer(bench, true, 6, true));   /* The hub hears of entry 5 from the leader. */
    EXPECT(answer(bench, false, 5, false)); /* The replica here does not have it yet. */
    EXPECT(!answer(bench, false, 5, false) && !is_done);
    EXPECT(answer(bench, true, 0, false)); /* The next poll ends without news. */
    EXPECT(answer(bench, false, 6, true));
    EXPECT(is_done && feed.found_count == 1);
    feed_deinit(&feed);
    feed_deinit(&other);
    EXPECT(answer(bench, true, 0, false)); /* With that the hub ends. */
    EXPECT(!answer(bench, true, 0, false));
    bench_free(bench);
}

TEST(a_shard_that_is_merged_away_while_it_is_asked_is_a_gap_and_no_error)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench->node.map = heap_alloc(sizeof *bench->node.map);
    maps_init(bench->node.map, 3, 0, 2, 3);
    bool is_done = false;
    struct feed feed = {.front = &bench->front,
                        .keyspace = bench->node.map->shards[0].keyspace,
                        .count_max = 10,
                        .done = on_done,
                        .owner = &is_done};
    EXPECT(feed_init(&feed, bytes_of_text(""), bytes_of_text("")));
    feed_start(&feed);
    EXPECT(answer(bench, false, 5, true));
    bench->node.map->shard_count = 1;
    struct buf refusal = {0};
    reply_error(&refusal, "TRYAGAIN", "the shard has gone");
    fake_answer(&bench->node, 1, &refusal);
    buf_deinit(&refusal);
    EXPECT(answer(bench, false, 5, false));
    EXPECT(is_done && feed.has_missed && feed.found_count == 1 && feed.place_count == 1);
    feed_deinit(&feed);
    bench_free(bench);
}

TEST(a_read_under_way_is_repeated_when_the_prefix_gets_shorter)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench->node.map = heap_alloc(sizeof *bench->node.map);
    maps_init(bench->node.map, 3, 0, 1, 3);
    bool is_done = false;
    struct feed feed = {.front = &bench->front,
                        .keyspace = bench->node.map->shards[0].keyspace,
                        .count_max = 10,
                        .done = on_done,
                        .owner = &is_done};
    EXPECT(feed_init(&feed, bytes_of_text("ka"), bytes_of_text("")));
    feed_start(&feed);
    feed_set_prefix(&feed, bytes_of_text("kab"));
    EXPECT(bench->node.submitted == 1);
    feed_set_prefix(&feed, bytes_of_text("k"));
    REQUIRE(bench->node.cancelled == 1 && bench->node.submitted == 2);
    EXPECT(bytes_equal(bench->node.requests[1].args[0], bytes_of_text("k")));
    EXPECT(answer(bench, false, 5, true) && is_done);
    feed_deinit(&feed);
    bench_free(bench);
}
