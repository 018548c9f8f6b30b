/* Changes of a replica, as a node answers for them. */
#include "harness/loose_world.h"
#include "node/context/change_page.h"

/* From where `before` has ended. The page borrows from `answer`. */
static struct change_page ask(node_id at, struct change_page before)
{
    uint8_t source[CHANGE_SOURCE_SIZE];
    const struct bytes args[] = {bytes_of_text("k"), change_source_encode(before.source, source)};
    const struct request request = {.op = OP_CHANGES,
                                    .keyspace = loose,
                                    .a = (int64_t)before.next,
                                    .b = 10,
                                    .args = args,
                                    .arg_count = 2};
    answer_ask(&world, at, &answer, request, 1000);
    root_run_for(&world, 100);
    struct change_page page;
    struct bytes error;
    REQUIRE(answer.count == 1 && change_page_read(buf_bytes(&answer.reply), &page, &error));
    return page;
}

TEST(who_was_told_of_a_write_reads_nothing_older_at_another_copy)
{
    struct token token = {0};
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_ALL, "k", "old");
    const struct change_page start = ask(1, (struct change_page){0});
    loose_cut_off(3, true);
    loose_set(1, LEVEL_ONE, "k", "new");
    answer.request.token = &token;
    EXPECT(ask(2, start).count == 1);
    EXPECT(loose_is_refused(loose_run(3, OP_GET, LEVEL_CAUSAL, "k", NULL), "CAUSAL"));
    loose_close();
}

TEST(a_write_that_loses_is_no_change_and_one_that_comes_late_is)
{
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_ALL, "k", "old");
    loose_cut_off(3, true);
    loose_set(3, LEVEL_ONE, "k", "loses");
    loose_set(3, LEVEL_ONE, "k2", "late");
    root_run_for(&world, 100);
    loose_set(1, LEVEL_ONE, "k", "wins");
    const struct change_page start = ask(1, (struct change_page){0});
    loose_cut_off(3, false);
    loose_settle();
    const struct change_page page = ask(1, start);
    struct reader r = reader_of(page.events);
    struct change_event event;
    REQUIRE(page.count == 1 && change_event_read(&r, &event));
    EXPECT(bytes_equal(event.key, bytes_of_text("k2")) && event.version.origin == 3);
    loose_close();
}

TEST(a_string_that_expires_beside_a_set_is_reported_once)
{
    loose_open(3, 3, 1);
    loose_set(1, LEVEL_ALL, "other", "v");
    loose_cut_off(3, true);
    REQUIRE(loose_run(3, OP_SADD, LEVEL_ONE, "k", "member")->kind == REPLY_INTEGER);
    const struct bytes args[] = {bytes_of_text("k"), bytes_of_text("brief")};
    const struct request set = {.op = OP_SET,
                                .flags = REQUEST_EXPIRES,
                                .a = 5000,
                                .level = LEVEL_ONE,
                                .keyspace = loose,
                                .args = args,
                                .arg_count = 2};
    answer_ask(&world, 1, &answer, set, 1000);
    answer_wait(&world, &answer);
    loose_cut_off(3, false);
    loose_settle();
    REQUIRE(loose_holds(1, LEVEL_ONE, "k", "brief"));
    const struct change_page start = ask(1, (struct change_page){0});
    root_run_for(&world, 8000);
    const struct change_page page = ask(1, start);
    struct reader r = reader_of(page.events);
    struct change_event event;
    REQUIRE(page.count == 1 && change_event_read(&r, &event));
    EXPECT(bytes_equal(event.key, bytes_of_text("k")));
    EXPECT(bytes_equal(event.name, bytes_of_text("changed")));
    EXPECT(loose_run(1, OP_SCARD, LEVEL_ONE, "k", NULL)->integer == 1);
    loose_close();
}

TEST(a_copy_that_has_restarted_is_another_source)
{
    loose_open(3, 3, 1);
    const struct change_page start = ask(3, (struct change_page){0});
    world_crash(&world, 3, 0);
    root_run_for(&world, 1000);
    root_start(&world, 3);
    root_run_for(&world, 2000);
    const struct change_page page = ask(3, start);
    EXPECT(page.source.node == 3 && !change_source_is_same(page.source, start.source));
    loose_close();
}
