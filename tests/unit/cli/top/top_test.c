/* What `quorate top` makes of recorded pages of metrics and a status: cli/connect/metrics_page,
 * top_sample, top_picture and top_print. */
#include "cli/connect/metrics_page.h"
#include "cli/top/picture.h"
#include "harness/test.h"

#include <math.h>
#include <string.h>

/* Two pages of node 1, a second apart, as far as they are looked at. In between there were 100
 * requests: 50 within 0.5 ms, 49 within 1 ms, and one of 2 s. */
#define PAGE(uptime, cpu, fast, middle, slow, served, entry)                                       \
    "# HELP quorate_uptime_seconds Since the start.\n"                                             \
    "# TYPE quorate_uptime_seconds gauge\n"                                                        \
    "quorate_uptime_seconds " uptime "\n"                                                          \
    "quorate_clients 7\n"                                                                          \
    "quorate_peer_alive{node=\"1\"} 1\n"                                                           \
    "quorate_peer_lag_entries{node=\"1\"} 0\n"                                                     \
    "quorate_peer_lag_entries{node=\"300\"} 12\n"                                                  \
    "quorate_shard_leader{shard=\"0\"} 1\n"                                                        \
    "quorate_shard_leader{shard=\"1\"} 1\n"                                                        \
    "quorate_shard_leader{shard=\"2\"} 300\n"                                                      \
    "quorate_shard_commit_index{shard=\"1\"} " entry "\n"                                          \
    "quorate_shard_requests_total{shard=\"1\"} " served "\n"                                       \
    "quorate_shard_requests_total{shard=\"2\"} 3\n"                                                \
    "quorate_request_seconds_bucket{op=\"get\",level=\"local\",le=\"0.0005\"} " fast "\n"          \
    "quorate_request_seconds_bucket{op=\"get\",level=\"local\",le=\"0.001\"} " middle "\n"         \
    "quorate_request_seconds_bucket{op=\"get\",level=\"local\",le=\"+Inf\"} " slow "\n"            \
    "quorate_request_seconds_bucket{op=\"nothing\",level=\"local\",le=\"0.0005\"} " slow "\n"      \
    "quorate_request_seconds_bucket{op=\"nothing\",level=\"local\",le=\"0.001\"} " slow "\n"       \
    "quorate_request_seconds_bucket{op=\"nothing\",level=\"local\",le=\"+Inf\"} " slow "\n"        \
    "quorate_log_write_seconds_bucket{le=\"0.0005\"} " fast "\n"                                   \
    "quorate_log_write_seconds_bucket{le=\"+Inf\"} " fast "\n"                                     \
    "process_cpu_seconds_total " cpu "\n"                                                          \
    "process_resident_memory_bytes 104857600\n"

static const char BEFORE[] = PAGE("10", "1.5", "1000", "1000", "1000", "500", "70");
static const char AFTER[] = PAGE("11", "1.75", "1050", "1099", "1100", "600", "80");

static const char STATUS[] = "{\"verdict\":\"2/2 nodes, every shard has a leader\",\"nodes\":["
                             "{\"number\":1,\"state\":\"up\"},{\"number\":300,\"state\":\"up\"}],"
                             "\"shards\":[{\"id\":1,\"keyspace\":\"default\",\"leader\":1},"
                             "{\"id\":2,\"keyspace\":\"carts\",\"leader\":null}]}";

struct scene {
    json_t *status;
    struct top_source sources[2];
    struct top_picture picture;
};

static void read_page(struct top_sample *sample, const char *text, double taken_s)
{
    top_sample_read(sample, bytes_of_text(text), taken_s);
}

/* Node 1 answers, node 300 does not. */
static void begin(struct scene *scene, const char *before, const char *now, enum top_order order)
{
    *scene = (struct scene){.status = json_loads(STATUS, 0, NULL)};
    scene->sources[0] = (struct top_source){.number = 1, .answers = true, .has_before = true};
    scene->sources[1] = (struct top_source){.number = 300, .error = "cannot reach it"};
    read_page(&scene->sources[0].before, before, 100);
    read_page(&scene->sources[0].now, now, 101);
    top_picture_make(&scene->picture, scene->status, scene->sources, 2, order);
}

static void end(struct scene *scene)
{
    top_picture_deinit(&scene->picture);
    top_sample_deinit(&scene->sources[0].before);
    top_sample_deinit(&scene->sources[0].now);
    json_decref(scene->status);
}

static bool is_about(double got, double wanted)
{
    return fabs(got - wanted) < 1e-9;
}

TEST(lines_of_a_page_are_read_with_their_labels)
{
    static const char page[] = "# HELP a b\n\nplain 1.5\nx{a=\"1\",bc=\"two\"} 7\nend{a=\"\"} 3";
    struct bytes rest = bytes_of_text(page);
    struct metrics_line line;
    EXPECT(metrics_next(&rest, &line) && bytes_equal(line.name, bytes_of_text("plain")));
    EXPECT(is_about(line.value, 1.5) && metrics_label(&line, "a").size == 0);
    EXPECT(metrics_next(&rest, &line) && is_about(line.value, 7));
    EXPECT(bytes_equal(metrics_label(&line, "bc"), bytes_of_text("two")));
    EXPECT(is_about(metrics_label_number(&line, "a"), 1));
    EXPECT(metrics_label_number(&line, "bc") < 0 && metrics_label_number(&line, "b") < 0);
    EXPECT(metrics_next(&rest, &line) && metrics_label(&line, "a").size == 0);
    EXPECT(!metrics_next(&rest, &line));
}

TEST(what_happened_between_two_pages_is_counted_and_timed)
{
    struct scene scene;
    begin(&scene, BEFORE, AFTER, TOP_BY_NUMBER);
    const struct top_node *node = &scene.picture.nodes[0];
    EXPECT(node->number == 1 && is_about(node->requests, 100) && is_about(node->half_s, 0.0005));
    EXPECT(is_about(node->most_s, 0.001) && is_about(node->cpu, 0.25));
    EXPECT(is_about(node->leads, 1) && is_about(node->lag, 0)); /* Shard 0 is the map's. */
    EXPECT(node->log_s > 0 && node->log_s <= 0.0005 && is_about(scene.picture.requests, 100));
    const struct top_node *gone = &scene.picture.nodes[1];
    EXPECT(is_about(gone->lag, 12) && gone->requests < 0 && strcmp(gone->state, "away") == 0);
    EXPECT(scene.picture.shard_count == 2 && scene.picture.shards[0].id == 1);
    EXPECT(is_about(scene.picture.shards[0].requests, 100));
    EXPECT(is_about(scene.picture.shards[0].entries, 10));
    EXPECT(scene.picture.shards[1].leader == 0 && is_about(scene.picture.shards[1].requests, 0));
    end(&scene);
}

TEST(a_node_that_was_started_anew_counts_from_there)
{
    static const char young[] = PAGE("0.5", "0.1", "5", "5", "5", "4", "81");
    struct scene scene;
    begin(&scene, AFTER, young, TOP_BY_NUMBER);
    EXPECT(is_about(scene.picture.nodes[0].requests, 10));
    EXPECT(is_about(scene.picture.nodes[0].cpu, 0.2));
    EXPECT(is_about(scene.picture.shards[0].requests, 0));
    end(&scene);
}

/* The caller frees the buf; its contents have a terminator. */
static const char *draw(const struct scene *scene, size_t width, size_t height, struct buf *out)
{
    const struct top_frame frame = {.width = width, .height = height};
    buf_clear(out);
    top_picture_draw(&scene->picture, &frame, TOP_BY_LAG, out);
    buf_append(out, bytes_of("", 1));
    return (const char *)buf_bytes(out).data;
}

static size_t count_lines(const char *text)
{
    size_t count = 0;
    for (; *text != '\0'; text++) {
        count += *text == '\n' ? 1 : 0;
    }
    return count;
}

TEST(the_picture_says_it_in_columns_and_the_worst_comes_first_where_asked)
{
    static const char wanted[] =
        "2/2 nodes, every shard has a leader\n"
        "100 requests a second, half of them within 0.50 ms, 99 of 100 within 1.0 ms\n"
        "\n"
        "node state       req/s  p50 ms  p99 ms leads    lag sync ms    MiB cpu % clients\n"
        " 300 away     cannot reach it\n"
        "   1 up            100    0.50     1.0     1      0    0.49    100    25       7\n"
        "\n"
        "shard keyspace               leader    req/s  entries/s\n"
        "    1 default                     1      100         10\n"
        "    2 carts                       -        0          0\n";
    struct scene scene;
    struct buf out = {0};
    begin(&scene, BEFORE, AFTER, TOP_BY_LAG);
    const char *drawn = draw(&scene, 0, 0, &out);
    if (strcmp(drawn, wanted) != 0) {
        (void)fprintf(stderr, "%s", drawn);
    }
    EXPECT(strcmp(drawn, wanted) == 0);
    buf_deinit(&out);
    end(&scene);
}

TEST(a_screen_of_any_size_is_filled_and_never_more)
{
    struct scene scene;
    struct buf out = {0};
    begin(&scene, BEFORE, AFTER, TOP_BY_LAG);
    for (size_t height = 1; height < 20; height++) {
        const char *drawn = draw(&scene, 30, height, &out);
        EXPECT(count_lines(drawn) == height);
        for (const char *line = drawn; *line != '\0'; line = strchr(line, '\n') + 1) {
            EXPECT(strchr(line, '\n') - line <= 30);
        }
    }
    EXPECT(strstr(draw(&scene, 30, 20, &out), "every shard has a\nleader\n") != NULL);
    EXPECT(strstr(draw(&scene, 80, 20, &out), "[lag]") != NULL);
    buf_deinit(&out);
    end(&scene);
}

TEST(scripts_get_whole_numbers_and_null_for_what_is_not_known)
{
    struct scene scene;
    struct buf out = {0};
    begin(&scene, BEFORE, AFTER, TOP_BY_NUMBER);
    json_t *json = top_picture_json(&scene.picture);
    const json_t *nodes = json_object_get(json, "nodes");
    const json_t *first = json_array_get(nodes, 0);
    const json_t *second = json_array_get(nodes, 1);
    EXPECT(json_integer_value(json_object_get(first, "requests_per_second")) == 100);
    EXPECT(json_integer_value(json_object_get(first, "p50_us")) == 500);
    EXPECT(json_is_null(json_object_get(second, "p50_us")));
    EXPECT(strcmp(json_string_value(json_object_get(second, "error")), "cannot reach it") == 0);
    json_decref(json);
    top_picture_plain(&scene.picture, &out);
    buf_append(&out, bytes_of("", 1));
    const char *text = (const char *)buf_bytes(&out).data;
    EXPECT(strstr(text, "node\t1\tup\t100\t500\t1000\t1\t0\t") != NULL);
    EXPECT(strstr(text, "node\t300\taway\t-\t-\t-\t-\t12\t-") != NULL);
    buf_deinit(&out);
    end(&scene);
}
