/* The main function of the unit tests confines a crash to its case, and loses no failure. */
#include "harness/test.h"

#include "harness/child.h"

#include <signal.h>
#include <string.h>
#include <unistd.h>

#define LIMIT_S 120

struct case_list {
    const struct CMUnitTest *cases;
    size_t count;
};

/* The functions up to run_cases are sample cases, which the tests run in a child process. */
static int passed_count;

static void passes(void **state_)
{
    (void)state_;
    passed_count++;
}

static void follows_a_passed_case(void **state_)
{
    EXPECT(passed_count == 1);
}

static void fails(void **state_)
{
    EXPECT(passed_count < 0);
}

static void aborts(void **state_)
{
    (void)state_;
    (void)printf("an unfinished line");
    (void)fflush(stdout);
    abort();
}

static void exits(void **state_)
{
    (void)state_;
    _exit(0);
}

static void exceeds_the_cpu_limit(void **state_)
{
    EXPECT(raise(SIGXCPU) == 0);
}

static void exit_with_3(void)
{
    _exit(3);
}

static void fails_at_exit(void **state_)
{
    EXPECT(atexit(exit_with_3) == 0);
}

static int set_state(void **state)
{
    *state = &passed_count;
    return 0;
}

static void has_its_fixture(void **state_)
{
    EXPECT(*state_ == &passed_count);
}

static int run_cases(void *context, int out_fd)
{
    const struct case_list *list = context;
    if (dup2(out_fd, STDOUT_FILENO) < 0) {
        return 2;
    }
    return test_run_cases(list->cases, list->count);
}

/* Runs the cases, and compares the exit code and the TAP lines without their comments. */
static void expect_run(struct case_list list, int code, const char *wanted)
{
    struct child_result result;
    child_run(run_cases, &list, LIMIT_S, &result);
    char text[4096];
    (void)snprintf(text, sizeof text, "%.*s", (int)buf_size(&result.out),
                   (const char *)buf_bytes(&result.out).data);
    char found[512] = "";
    size_t size = 0;
    char *rest = text;
    for (const char *line = strsep(&rest, "\n"); line != NULL; line = strsep(&rest, "\n")) {
        if (line[0] != '\0' && strchr("1on", line[0]) != NULL) {
            size += (size_t)snprintf(found + size, sizeof found - size, "%s;", line);
            REQUIRE(size < sizeof found);
        }
    }
    assert_string_equal(found, wanted);
    assert_int_equal(result.code, code);
    child_result_deinit(&result);
}

TEST(cases_that_pass_share_one_process)
{
    (void)state_;
    const struct CMUnitTest cases[] = {cmocka_unit_test(passes),
                                       cmocka_unit_test(follows_a_passed_case)};
    expect_run((struct case_list){cases, 2}, 0, "1..2;ok 1 - passes;ok 2 - follows_a_passed_case;");
}

TEST(a_failed_case_fails_the_program)
{
    (void)state_;
    const struct CMUnitTest cases[] = {cmocka_unit_test(fails), cmocka_unit_test(passes)};
    expect_run((struct case_list){cases, 2}, 1, "1..2;not ok 1 - fails;ok 2 - passes;");
}

TEST(a_case_that_ends_its_process_fails_alone)
{
    (void)state_;
    const struct CMUnitTest cases[] = {
        cmocka_unit_test(aborts), cmocka_unit_test(passes), cmocka_unit_test(exits),
        cmocka_unit_test_setup(has_its_fixture, set_state), cmocka_unit_test(aborts)};
    expect_run((struct case_list){cases, 5}, 1,
               "1..5;not ok 1 - aborts;ok 2 - passes;not ok 3 - exits;ok 4 - has_its_fixture;"
               "not ok 5 - aborts;");
}

TEST(a_failure_at_exit_such_as_a_leak_fails_the_program)
{
    (void)state_;
    const struct CMUnitTest cases[] = {cmocka_unit_test(fails_at_exit)};
    expect_run((struct case_list){cases, 1}, 1, "1..1;ok 1 - fails_at_exit;");
}

TEST(the_cpu_limit_ends_the_whole_program)
{
    (void)state_;
    const struct CMUnitTest cases[] = {cmocka_unit_test(exceeds_the_cpu_limit),
                                       cmocka_unit_test(passes)};
    expect_run((struct case_list){cases, 2}, -1, "1..2;");
}
