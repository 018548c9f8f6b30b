/* Prints the messages that `quorate shell` receives after SUBSCRIBE, PSUBSCRIBE or SSUBSCRIBE. */
#include "base/err.h"
#include "cli/connect/resp_connection.h"
#include "cli/shell/shell.h"

#include <signal.h>

#define LOOK_MS 100 /* The interval of checks for Ctrl-C. */

bool shell_listen(const struct shell *shell, struct resp_connection *connection)
{
    sigset_t interrupts;
    sigset_t before;
    (void)sigemptyset(&interrupts);
    if (shell->is_terminal) { /* In a script, Ctrl-C ends the process as usual. */
        (void)sigaddset(&interrupts, SIGINT);
    }
    (void)sigprocmask(SIG_BLOCK, &interrupts, &before);
    (void)fputs(shell->is_terminal ? "Reading messages; Ctrl-C returns to the prompt.\n" : "",
                shell->out);
    int result = Q_OK;
    while ((result == Q_OK || result == Q_EAGAIN) && fflush(shell->out) == 0 &&
           sigtimedwait(&interrupts, NULL, &(struct timespec){0}) != SIGINT) {
        result = resp_connection_wait(connection, LOOK_MS);
        if (result == Q_OK) {
            result = resp_connection_next(connection, shell->timeout_ms);
        }
        if (result == Q_OK) {
            shell_print(connection, shell->is_terminal, false, shell->out);
        }
    }
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    return result == Q_OK || result == Q_EAGAIN;
}
