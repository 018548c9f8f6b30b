/* The main function of every unit test program. A program holds one test file, or those of a layer.
 *
 * usage: PROGRAM [--no-fork | --list] [NAME]
 *
 * It runs the file with that name, such as unit_core_raft_log, or all of them. The cases of a file
 * run in a child process. If one of them ends that process, it has failed, and a new child runs the
 * remaining ones. --no-fork runs them in this process, for a debugger. --list only prints their
 * names. A file without cases is unknown to the program, so asking for it fails.
 */
#include "harness/test.h"

#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define EXIT_USAGE 2

static struct test_case *registered; /* Sorted by the file's name, and then by line. */
static struct test_file *files;
static bool is_forking = true;
static bool is_listing;

/* cmocka passes no context to a fixture, so the child's state is global. */
static struct {
    const struct CMUnitTest *cases;
    size_t first;     /* The cases before this one have been reported already. */
    size_t next;      /* The case that cmocka sets up next. */
    size_t *running;  /* Shared with the parent. The number of cases once all have ended. */
    int saved_stdout; /* While standard output is discarded. */
} child;

static void need(bool has_worked, const char *call)
{
    if (!has_worked) {
        perror(call);
        _exit(EXIT_FAILURE);
    }
}

static void do_nothing(void **state)
{
    (void)state;
}

static int begin_case(void **state)
{
    const size_t index = child.next++;
    if (index < child.first) {
        return 0;
    }
    if (index == child.first && index > 0) {
        need(fflush(stdout) == 0 && dup2(child.saved_stdout, STDOUT_FILENO) >= 0 &&
                 close(child.saved_stdout) == 0,
             "restoring stdout");
    }
    *child.running = index;
    const CMFixtureFunction set_up = child.cases[index].setup_func;
    return set_up == NULL ? 0 : set_up(state);
}

/* cmocka always prints its plan and counts from 1. To continue its numbers, a later child runs an
 * empty case for each reported one, and discards the output until its own first case. */
static _Noreturn void run_in_child(size_t count)
{
    need(prctl(PR_SET_PDEATHSIG, SIGKILL) == 0, "prctl");
    struct CMUnitTest *cases = calloc(count, sizeof *cases);
    need(cases != NULL, "calloc");
    for (size_t i = 0; i < count; i++) {
        cases[i] = child.cases[i];
        cases[i].setup_func = begin_case;
        if (i < child.first) {
            cases[i].test_func = do_nothing;
            cases[i].teardown_func = NULL;
        }
    }
    if (child.first > 0) {
        child.saved_stdout = dup(STDOUT_FILENO);
        const int null = open("/dev/null", O_WRONLY);
        need(child.saved_stdout >= 0 && null >= 0 && dup2(null, STDOUT_FILENO) >= 0 &&
                 close(null) == 0,
             "discarding stdout");
    }
    const int failed_count = _cmocka_run_group_tests("tests", cases, count, NULL, NULL);
    *child.running = count;
    free(cases);
    exit(failed_count == 0 ? EXIT_SUCCESS : EXIT_FAILURE);
}

/* Returns the child's status, as waitpid gives it. */
static int run_from(size_t first, size_t count)
{
    child.first = first;
    child.next = 0;
    *child.running = first;
    need(fflush(stdout) == 0, "fflush");
    const pid_t pid = fork();
    need(pid >= 0, "fork");
    if (pid == 0) {
        run_in_child(count);
    }
    int status = 0;
    need(waitpid(pid, &status, 0) == pid, "waitpid");
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGXCPU) {
        /* The caller's limit is for the whole program, and each child would get it anew. */
        need(raise(SIGXCPU) == 0, "raise");
    }
    return status;
}

static void print_cause(int status)
{
    if (WIFSIGNALED(status)) {
        (void)printf("# the process ended: %s\n", strsignal(WTERMSIG(status)));
    } else {
        (void)printf("# the process ended with exit code %d\n", WEXITSTATUS(status));
    }
}

static bool precedes(const struct test_case *a, const struct test_case *b)
{
    const int order = strcmp(a->file_name, b->file_name);
    return order != 0 ? order < 0 : a->line < b->line;
}

/* The compiler may run a file's constructors in any order. */
void test_register_case(struct test_case *added)
{
    static struct test_case *previous;
    struct test_case **link =
        previous != NULL && precedes(previous, added) ? &previous->next : &registered;
    while (*link != NULL && precedes(*link, added)) {
        link = &(*link)->next;
    }
    added->next = *link;
    *link = added;
    previous = added;
}

void test_register_file(struct test_file *file)
{
    file->next = files;
    files = file;
}

int test_run_cases(const struct CMUnitTest *cases, size_t count)
{
    if (is_listing) {
        for (size_t i = 0; i < count; i++) {
            (void)printf("%s\n", cases[i].name);
        }
        return 0;
    }
    if (!is_forking) {
        return _cmocka_run_group_tests("tests", cases, count, NULL, NULL);
    }
    child.cases = cases;
    child.running = mmap(NULL, sizeof *child.running, PROT_READ | PROT_WRITE,
                         MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    need(child.running != MAP_FAILED, "mmap");
    bool has_failed = false;
    for (size_t first = 0; first < count; first = *child.running + 1) {
        const int status = run_from(first, count);
        const size_t index = *child.running;
        if (index < count) {
            /* The case may have ended in the middle of a line. */
            (void)printf("\nnot ok %zu - %s\n", index + 1, cases[index].name);
        }
        if (index < count || status != 0) {
            print_cause(status);
            has_failed = true;
        }
    }
    need(munmap(child.running, sizeof *child.running) == 0, "munmap");
    return has_failed;
}

/* Runs the registered cases of one file. Returns 0 if all have passed. */
static int run_registered(const struct test_case *first, size_t count)
{
    struct CMUnitTest *cases = calloc(count, sizeof *cases);
    need(cases != NULL, "calloc");
    const struct test_case *each = first;
    for (size_t i = 0; i < count; i++) {
        cases[i] = each->test;
        each = each->next;
    }
    const int result = test_run_cases(cases, count);
    free(cases);
    return result;
}

/* Runs the file with that name, or all for NULL. Returns how many files ran. */
static size_t run_files(const char *name, bool *out_has_failed)
{
    size_t file_count = 0;
    bool has_failed = false;
    for (const struct test_case *next = registered; next != NULL;) {
        const struct test_case *first = next;
        size_t count = 0;
        for (; next != NULL && strcmp(next->file_name, first->file_name) == 0; next = next->next) {
            count++;
        }
        if (name == NULL || strcmp(name, first->file_name) == 0) {
            file_count++;
            (void)printf("# %s\n", first->file_name);
            has_failed |= run_registered(first, count) != 0;
        }
    }
    for (const struct test_file *file = files; file != NULL; file = file->next) {
        if (name == NULL || strcmp(name, file->name) == 0) {
            file_count++;
            (void)printf("# %s\n", file->name);
            has_failed |= file->run() != 0;
        }
    }
    *out_has_failed = has_failed;
    return file_count;
}

int main(int argc, char **argv)
{
    is_forking = argc < 2 || strcmp(argv[1], "--no-fork") != 0;
    is_listing = argc >= 2 && strcmp(argv[1], "--list") == 0;
    const int name_index = is_forking && !is_listing ? 1 : 2;
    if (argc > name_index + 1) {
        (void)fprintf(stderr, "usage: %s [--no-fork | --list] [NAME]\n", argv[0]);
        return EXIT_USAGE;
    }
    const char *name = argv[name_index];
    /* A case that aborts must not take the results of those before it along. */
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    cmocka_set_message_output(CM_OUTPUT_TAP);
    bool has_failed = false;
    if (run_files(name, &has_failed) == 0) {
        (void)fprintf(stderr, "%s has no cases of %s\n", argv[0],
                      name != NULL ? name : "any test file");
        return EXIT_USAGE;
    }
    if (is_forking) {
        /* No case has run in this process, so the sanitizer's search for leaks is saved. */
        _exit(fflush(stdout) != 0 || has_failed);
    }
    return has_failed;
}
