/* How the program sets up its process, and starts another copy of itself. */
#ifndef Q_SERVER_PROGRAM_H
#define Q_SERVER_PROGRAM_H

#include <stdbool.h>
#include <stddef.h>

/* Call before any thread starts. */
void program_init(void);
/* Returns the environment as the program's caller has set it, for a user's command. That of the
 * process changes: it gets the password from a file, for one. */
char *const *program_start_environment(void);
/* The kernel discards signals for which a container's first process (PID 1) has no handler, so this
 * installs one for SIGTERM and SIGINT. Call it again after libuv has stopped watching them. */
void program_catch_stop(void);
/* False if the signal is ignored, or a command handles it. */
bool program_ends_on_signal(int number);
/* Makes a container's first process exit with 0 on a SIGTERM or SIGINT that no command handles. */
void program_expect_stop(void);
/* Returns this program's path for execve. The new process may be named "exe". */
const char *program_path(void);
/* Writes this program's resolved path, whose name `ps` shows. Empty if it is unknown. */
void program_real_path(char *out, size_t size);

#endif
