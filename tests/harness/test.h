/* The only door to cmocka: include this, never <cmocka.h>, whose include order is fragile.
 *
 * A test file defines cases with TEST(sentence) and ends with TEST_MAIN(CASE(sentence), ...).
 * The files of a layer share a program (test_main.c), except those of tests/standalone.txt.
 * scripts/run_tests.py runs each file in a new process, and counts the cases in its TAP output.
 */
#ifndef Q_TESTS_HARNESS_TEST_H
#define Q_TESTS_HARNESS_TEST_H

/* clang-format off */
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>
/* clang-format on */

#include "harness/plant_env.h"

#define TEST(sentence) static void sentence(void **state_)
#define CASE(sentence) cmocka_unit_test(sentence)

/* Ends the case. Known not to return, which tells clang-tidy what holds after an EXPECT. */
static inline _Noreturn void test_failed(const char *expr, const char *file, int line)
{
    _assert_true(0, expr, file, line);
    abort();
}

/* Fails the case, naming the expression. */
#define EXPECT(expr)                                                                               \
    do {                                                                                           \
        (void)state_;                                                                              \
        REQUIRE(expr);                                                                             \
    } while (0)

/* As EXPECT, for helpers that are not cases themselves. */
#define REQUIRE(expr) ((expr) ? (void)0 : test_failed(#expr, __FILE__, __LINE__))

/* The build gives each test file its name. */
#if !defined(TEST_NAME)
#define TEST_NAME __FILE__
#endif

struct test_file {
    const char *name;
    int (*run)(void); /* Returns 0 if all its cases have passed. */
    struct test_file *next;
};

/* Adds a file to the program. `file` is borrowed for ever. */
void test_register(struct test_file *file);
/* Runs the cases and prints their results. Returns 0 if all have passed. */
int test_run_cases(const struct CMUnitTest *cases, size_t count);

/* In place of TEST_MAIN, for a file that finds its cases at run time. */
#define TEST_MAIN_FUNCTION(function)                                                               \
    __attribute__((constructor)) static void register_test_file(void)                              \
    {                                                                                              \
        static struct test_file file_ = {.name = TEST_NAME, .run = (function)};                    \
        test_register(&file_);                                                                     \
    }

#define TEST_MAIN(...)                                                                             \
    static int run_test_file(void)                                                                 \
    {                                                                                              \
        const struct CMUnitTest tests[] = {__VA_ARGS__};                                           \
        return test_run_cases(tests, sizeof tests / sizeof tests[0]);                              \
    }                                                                                              \
    TEST_MAIN_FUNCTION(run_test_file)

#endif
