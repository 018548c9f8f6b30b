/* The main function of every unit test program. A program holds one test file, or those of a layer.
 *
 * usage: PROGRAM [--no-fork] [NAME]
 *
 * It runs the file with that name, such as unit_core_raft_log, or all of them. The cases of a file
 * run in a child process. If one of them ends that process, it has failed, and a new child runs the
 * remaining ones. --no-fork runs them in this process, for a debugger.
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

static struct test_file *files;
static struct test_file **files_end = &files;
static bool is_forking = true;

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

void test_register(struct test_file *file)
{
    *files_end = file;
    files_end = &file->next;
}

int test_run_cases(const struct CMUnitTest *cases, size_t count)
{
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

int main(int argc, char **argv)
{
    is_forking = argc < 2 || strcmp(argv[1], "--no-fork") != 0;
    const int name_index = is_forking ? 1 : 2;
    if (argc > name_index + 1) {
        (void)fprintf(stderr, "usage: %s [--no-fork] [NAME]\n", argv[0]);
        return EXIT_USAGE;
    }
    const char *name = argv[name_index];
    /* A case that aborts must not take the results of those before it along. */
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    cmocka_set_message_output(CM_OUTPUT_TAP);
    bool is_found = false;
    bool has_failed = false;
    for (const struct test_file *file = files; file != NULL; file = file->next) {
        if (name == NULL || strcmp(name, file->name) == 0) {
            is_found = true;
            (void)printf("# %s\n", file->name);
            has_failed |= file->run() != 0;
        }
    }
    if (!is_found) {
        (void)fprintf(stderr, "%s has no test file named %s\n", argv[0], name);
        return EXIT_USAGE;
    }
    if (is_forking) {
        /* No case has run in this process, so the sanitizer's search for leaks is saved. */
        _exit(fflush(stdout) != 0 || has_failed);
    }
    return has_failed;
}
