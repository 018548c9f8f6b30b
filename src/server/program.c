/* In the binary archive, packaging/dist/launcher.c runs the bundled dynamic loader as a command.
 * /proc/self/exe is then the loader, and argv[0] is the launcher's absolute path. */
#include "server/program.h"

#include "base/os/heap.h"

#include <errno.h>
#include <limits.h>
#include <nss.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

/* For a process ended by a signal, shells report this value plus the signal's number. */
#define SIGNAL_EXIT_BASE 128

static volatile sig_atomic_t is_stop_normal;
static char **start_environment; /* Never freed. */

static void exit_on_signal(int number)
{
    _exit(is_stop_normal ? 0 : SIGNAL_EXIT_BASE + number);
}

static bool is_run_by_loader(void)
{
    return getauxval(AT_BASE) == 0; /* The kernel has mapped no interpreter. */
}

/* Leaves out the empty OPENSSL_CONF that the launcher adds. */
static void keep_environment(void)
{
    size_t count = 0;
    while (environ[count] != NULL) {
        count++;
    }
    char **kept = start_environment = (char **)heap_alloc((count + 1) * sizeof *kept);
    for (size_t i = 0; i < count; i++) {
        if (!is_run_by_loader() || strcmp(environ[i], "OPENSSL_CONF=") != 0) {
            *kept++ = environ[i];
        }
    }
}

char *const *program_start_environment(void)
{
    return start_environment;
}

void program_init(void)
{
    keep_environment();
    if (is_run_by_loader()) {
        /* These NSS sources are built into glibc. The system's other NSS modules were built for
         * another libc. */
        (void)__nss_configure_lookup("hosts", "files dns");
        (void)__nss_configure_lookup("passwd", "files");
    }
    program_catch_stop();
}

void program_catch_stop(void)
{
    static const int SIGNALS[] = {SIGTERM, SIGINT};
    for (size_t i = 0; i < sizeof SIGNALS / sizeof SIGNALS[0] && getpid() == 1; i++) {
        if (program_ends_on_signal(SIGNALS[i])) {
            (void)signal(SIGNALS[i], exit_on_signal);
        }
    }
}

bool program_ends_on_signal(int number)
{
    struct sigaction action;
    return sigaction(number, NULL, &action) == 0 &&
           (action.sa_handler == SIG_DFL || action.sa_handler == exit_on_signal);
}

void program_expect_stop(void)
{
    is_stop_normal = true;
}

const char *program_path(void)
{
    return is_run_by_loader() ? program_invocation_name : "/proc/self/exe";
}

void program_real_path(char *out, size_t size)
{
    char path[PATH_MAX];
    (void)snprintf(out, size, "%s", realpath(program_path(), path) != NULL ? path : "");
}
