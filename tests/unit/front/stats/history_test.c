/* front/stats/history: samples from counters, the bounds of its rings, its cursor, and wrong
 * clocks. */
#include "front/stats/history.h"
#include "harness/test.h"

#include <jansson.h>

#define WALL_MS  UINT64_C(1700000000000)
#define START_MS UINT64_C(500)

static json_t *page_at(const struct front_history *history,
                       uint64_t cursor,
                       uint64_t wall_ms,
                       uint64_t uptime_ms)
{
    struct buf text = {0};
    front_history_print(&text, history, cursor, wall_ms, START_MS + uptime_ms);
    json_t *page = json_loadb((const char *)buf_bytes(&text).data, buf_size(&text), 0, NULL);
    buf_deinit(&text);
    REQUIRE(page != NULL);
    return page;
}

static size_t count_of(const json_t *page, const char *list)
{
    return json_array_size(json_object_get(page, list));
}

/* 0 if the entry lacks the field. */
static uint64_t field_of(const json_t *page, const char *list, size_t index, const char *name)
{
    const json_t *entry = json_array_get(json_object_get(page, list), index);
    REQUIRE(entry != NULL);
    return (uint64_t)json_integer_value(json_object_get(entry, name));
}

TEST(a_sample_has_the_counts_and_percentiles_of_its_own_span)
{
    struct front_history *history = front_history_new(WALL_MS, START_MS);
    struct history_totals totals = {.errors = 2, .disk_bytes = 100};
    histogram_add(&totals.requests, 60000000);
    front_history_tick(history, START_MS + 4500);
    EXPECT(!front_history_wants_sample(history));
    front_history_tick(history, START_MS + 5000);
    EXPECT(front_history_wants_sample(history));
    front_history_add_sample(history, &totals);
    EXPECT(!front_history_wants_sample(history));

    for (size_t i = 0; i < 100; i++) {
        histogram_add(&totals.requests, i < 96 ? 50 : 2000);
    }
    totals.errors = 5;
    totals.cross_shard = 7;
    front_history_tick(history, START_MS + 11000);
    front_history_add_sample(history, &totals);

    json_t *page = page_at(history, 0, WALL_MS + 12000, 12000);
    EXPECT(field_of(page, "samples", 0, "request_p99_us") == 10000000);
    EXPECT(field_of(page, "samples", 1, "unix_ms") == WALL_MS + 11000);
    EXPECT(field_of(page, "samples", 1, "span_ms") == 6000);
    EXPECT(field_of(page, "samples", 1, "requests") == 100);
    EXPECT(field_of(page, "samples", 1, "errors") == 3);
    EXPECT(field_of(page, "samples", 1, "cross_shard") == 7);
    EXPECT(field_of(page, "samples", 1, "disk_bytes") == 100);
    EXPECT(field_of(page, "samples", 1, "request_p99_us") == 2125); /* 3/4 from 1 to 2.5 ms. */
    EXPECT(field_of(page, "samples", 1, "sync_p99_us") == 0);
    json_decref(page);
    front_history_free(history);
}

TEST(the_last_hour_is_kept_and_elections_push_out_only_elections)
{
    struct front_history *history = front_history_new(WALL_MS, START_MS);
    const struct history_totals totals = {0};
    const uint64_t end_ms = UINT64_C(2) * 3600 * 1000;
    uint64_t term = 0;
    front_history_tick(history, START_MS + 1);
    front_history_add_change(history, (struct history_change){.node = 3});
    for (uint64_t ms = 500; ms <= end_ms; ms += 500) {
        front_history_tick(history, START_MS + ms);
        front_history_add_election(history, (struct history_election){.term = ++term, .leader = 1});
        if (front_history_wants_sample(history)) {
            front_history_add_sample(history, &totals);
        }
    }
    json_t *page = page_at(history, 0, WALL_MS + end_ms, end_ms);
    EXPECT(count_of(page, "samples") == HISTORY_SAMPLES_MAX);
    EXPECT(field_of(page, "samples", 0, "unix_ms") - field_of(page, "samples", 0, "span_ms") ==
           WALL_MS + end_ms / 2);
    EXPECT(count_of(page, "elections") == HISTORY_ELECTIONS_MAX);
    EXPECT(field_of(page, "elections", HISTORY_ELECTIONS_MAX - 1, "term") == term);
    EXPECT(count_of(page, "members") == 1 && field_of(page, "members", 0, "node") == 3);
    json_decref(page);
    front_history_free(history);
}

TEST(a_cursor_gives_each_entry_once_although_the_wall_clock_steps_back)
{
    struct front_history *history = front_history_new(WALL_MS, START_MS);
    front_history_tick(history, START_MS + 1000);
    front_history_add_change(history, (struct history_change){.node = 2});
    json_t *page = page_at(history, 0, WALL_MS + 1000, 1000);
    const uint64_t cursor = WALL_MS + 1000;
    EXPECT(strcmp(json_string_value(json_object_get(page, "cursor")), "1700000001000") == 0);
    json_decref(page);

    front_history_tick(history, START_MS + 1000); /* In the same millisecond. */
    front_history_add_change(history, (struct history_change){.node = 3});
    page = page_at(history, cursor, WALL_MS - 60000, 2001);
    EXPECT(count_of(page, "members") == 1 && field_of(page, "members", 0, "node") == 3);
    EXPECT(field_of(page, "members", 0, "unix_ms") == WALL_MS - 61000);
    json_decref(page);

    page = page_at(history, cursor + 60000, WALL_MS, 2001); /* Of an earlier process. */
    EXPECT(count_of(page, "members") == 2);
    json_decref(page);
    front_history_free(history);
}

TEST(recent_figures_forget_both_a_good_and_a_bad_past)
{
    struct front_history *history = front_history_new(WALL_MS, START_MS);
    struct history_totals totals = {0};
    for (uint64_t s = 5; s <= 90000; s += 5) {
        const bool is_bad = s > 86400 && s <= 86400 + 400;
        histogram_add(&totals.syncs, is_bad ? 200000 : 900);
        totals.busy_us += is_bad ? 4000000 : 0;
        front_history_tick(history, START_MS + s * 1000);
        front_history_add_sample(history, &totals);
        const struct history_recent recent =
            front_history_recent(history, &totals.syncs, totals.busy_us);
        if (s == 86400 + 400) {
            EXPECT(recent.sync_p99_us > 100000 && recent.busy_share > 0.79 &&
                   recent.busy_share < 0.81);
        } else if (s <= 86400 || s > 86400 + 400 + 360) {
            EXPECT(recent.sync_p99_us > 500 && recent.sync_p99_us <= 1000 &&
                   recent.busy_share < 0.01);
        }
    }
    front_history_free(history);
}
