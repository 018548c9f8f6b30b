/* The only door to cmocka: include this, never <cmocka.h>, whose include order is fragile.
 *
 * A test file defines cases with TEST(sentence). They run in the order of the file.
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

struct test_case {
    const char *file_name;
    int line;
    struct CMUnitTest test;
    struct test_case *next;
};

/* A file that finds its cases at run time. */
struct test_file {
    const char *name;
    int (*run)(void); /* Returns 0 if all its cases have passed. */
    struct test_file *next;
};

/* Add a case or a file to the program, before main runs. The argument is borrowed for ever. */
void test_register_case(struct test_case *added);
void test_register_file(struct test_file *file);
/* Runs the cases and prints their results. Returns 0 if all have passed. */
int test_run_cases(const struct CMUnitTest *cases, size_t count);

/* Begins the definition of a case, with cmocka's functions to run before and after it, or NULL. */
#define TEST_WITH_FIXTURE(sentence, set_up, tear_down)                                             \
    static void sentence(void **state_);                                                           \
    __attribute__((constructor)) static void register_case_##sentence(void)                        \
    {                                                                                              \
        static struct test_case case_ = {                                                          \
            .file_name = TEST_NAME,                                                                \
            .line = __LINE__,                                                                      \
            .test = cmocka_unit_test_setup_teardown(sentence, set_up, tear_down)};                 \
        test_register_case(&case_);                                                                \
    }                                                                                              \
    static void sentence(void **state_)

#define TEST(sentence) TEST_WITH_FIXTURE(sentence, NULL, NULL)

/* In place of TEST, for a file whose `function` finds the cases and calls test_run_cases. */
#define TEST_MAIN_FUNCTION(function)                                                               \
    __attribute__((constructor)) static void register_test_file(void)                              \
    {                                                                                              \
        static struct test_file file_ = {.name = TEST_NAME, .run = (function)};                    \
        test_register_file(&file_);                                                                \
    }

#endif
