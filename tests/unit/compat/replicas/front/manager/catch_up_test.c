/* compat/replicas/front/manager/catch_up: a new replica joins the up-to-date nodes after the old
 * one has stopped. */
#include "compat/replicas/front/manager/manager.h"
#include "harness/test.h"

#define STOPPED (-1)
#define FILLING 0

static const struct replicas_bucket BUCKET = {.shard = 4};
static struct replicas replicas;
/* For each place, the time of the last write that its replica has, or one of the above. */
static int times[2];
static int second_time; /* The same for origin 2, at place 1. */

static uint64_t no_time(void *context)
{
    (void)context;
    return 0;
}

static void no_lock(void *context, size_t lock)
{
    (void)context;
    (void)lock;
}

static bool has_file(void *context, size_t place, const char *name)
{
    (void)context;
    (void)place;
    return name != NULL;
}

static bool write_file(void *context, const char *name, const char *text)
{
    (void)context;
    return name != NULL && text != NULL;
}

static int serve(void *context,
                 size_t place,
                 const struct replicas_http_call *call,
                 struct buf *out)
{
    (void)context;
    (void)call;
    const int time = times[place];
    buf_append_format(out, "{\"waiting_for\":\"\",\"self\":%zu,\"map_version\":1", place + 1);
    if (time != FILLING) {
        buf_append_format(out,
                          ",\"shards\":[{\"id\":4,\"keyspace\":\"replicas\",\"replicas\":[1,2]}],"
                          "\"leaderless\":{\"vectors\":{\"4\":{\"applied\":{\"1\":\"%d\","
                          "\"2\":\"%d\"},\"last_write\":{\"1\":\"%d\"}}}}",
                          time, place == 1 ? second_time : 0, time);
    }
    buf_append_text(out, "}");
    return time != STOPPED ? 200 : 0;
}

/* Returns the bucket's set after the manager has seen these times. */
static uint32_t review(int first, int second)
{
    times[0] = first;
    times[1] = second;
    (void)replicas_catch_up(&replicas, 0, 0);
    return up_to_date_members(&replicas, BUCKET);
}

/* Only place 0 stores a write. */
static void write_alone(hlc_time time, origin_id origin)
{
    REQUIRE(up_to_date_shrink(&replicas, BUCKET, 1, (struct dot){time, origin}));
}

/* Place 0 is the only replica, and has a write of the time 10. */
static void begin(void)
{
    second_time = 0;
    up_to_date_deinit(&replicas);
    replicas = (struct replicas){.env = {.monotonic_ms = no_time,
                                         .lock = no_lock,
                                         .unlock = no_lock,
                                         .node_has_file = has_file,
                                         .write_file = write_file,
                                         .http = serve},
                                 .count = 2,
                                 .is_founded = true,
                                 .nodes = {{.is_running = true}, {.is_running = true}}};
    REQUIRE(review(5, FILLING) == 1);
    write_alone(10, 1);
    REQUIRE(review(10, FILLING) == 1);
}

TEST(a_replica_joins_once_it_covers_the_last_page_of_a_stopped_member)
{
    begin();
    EXPECT(review(STOPPED, 9) == 1);
    EXPECT(review(STOPPED, 10) == 3);
    up_to_date_deinit(&replicas);
}

TEST(a_replica_joins_once_it_also_covers_the_writes_after_that_page)
{
    begin();
    write_alone(30, 1);
    write_alone(20, 1);
    EXPECT(review(STOPPED, 29) == 1);
    EXPECT(review(STOPPED, 30) == 3);
    up_to_date_deinit(&replicas);
}

TEST(a_replica_joins_once_it_covers_later_writes_of_two_origins)
{
    begin();
    write_alone(15, 2);
    write_alone(20, 1);
    second_time = 14;
    EXPECT(review(STOPPED, 20) == 1);
    second_time = 15;
    EXPECT(review(STOPPED, 19) == 1);
    EXPECT(review(STOPPED, 20) == 3);
    up_to_date_deinit(&replicas);
}

TEST(a_page_from_before_an_unknown_or_missed_write_admits_nobody)
{
    static const struct dot missed[] = {{0, 0}, {15, 2}};
    for (size_t i = 0; i < 2; i++) {
        begin();
        write_alone(missed[i].hlc, missed[i].origin);
        EXPECT(review(STOPPED, 10) == 1);
        write_alone(20, 1);
        EXPECT(review(STOPPED, 20) == 1);
    }
    up_to_date_deinit(&replicas);
}

TEST(an_old_page_fills_no_empty_set)
{
    begin();
    replicas.up_to_date.shard_count = 0;
    EXPECT(review(STOPPED, 10) == 0);
    up_to_date_deinit(&replicas);
}
