/* Runs a command in a process group of its own, which may live only as long as a lease.
 *
 * A thread passes on signals and the terminal, and ends the group when the lease runs low, however
 * long the caller waits for the network. The kernel does the rest, so no process has to survive:
 *
 * - This process holds both ends of a pipe, each set to send SIGKILL to the group when the other is
 *   closed. So the group dies with this process.
 * - A timer sends SIGKILL to this process just before the lease ends. It fires only if the thread
 *   could not act, as when the process is stopped. Its clock counts a machine's suspension.
 */
#ifndef Q_CLI_KEYS_LEASED_JOB_H
#define Q_CLI_KEYS_LEASED_JOB_H

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <time.h>

/* In twelfths of the lease: the interval between renewals, and the times since the last one at
 * which the group gets SIGTERM, the group gets SIGKILL, and this process gets SIGKILL. */
enum lease_stage { LEASE_RENEW = 2, LEASE_TERMINATE = 8, LEASE_KILL = 10, LEASE_DIE = 11 };

/* The caller sets the first two fields and zeroes the rest. */
struct leased_job {
    uint64_t lease_ms;
    /* When the last successful renewal was sent, on the monotonic clock. The caller updates it. */
    _Atomic uint64_t renewed_at_ms;
    atomic_bool is_revoked; /* The caller sets it to have the group killed at once. */
    /* Output. */
    pid_t group;
    atomic_bool has_status; /* The command has ended; others of its group may still run. */
    int status;             /* As from waitpid. */
    atomic_int stop_signal; /* The last signal that was sent for lack of a lease; 0 = none. */
    /* Private. */
    pthread_t thread;
    timer_t timer;
    sigset_t signals; /* Blocked, and taken by the thread. */
    int terminal;     /* The controlling terminal; -1 = none. */
    int ended;        /* An eventfd, readable when the group is empty. */
};

uint64_t leased_job_ms(const struct leased_job *job, enum lease_stage stage);
/* Starts the command, which exits with 126 or 127 if it cannot be run. A process can start only one
 * job, and keeps its descriptors and signal mask until it exits. Returns false with errno set. */
bool leased_job_start(struct leased_job *job, char *const *argv, char *const *environment);
/* Waits up to `timeout_ms`. Returns true if the group is empty, and must then not be called again.
 */
bool leased_job_wait(struct leased_job *job, int timeout_ms);
/* Returns the exit code of a job that has ended, as a shell reports it. If SIGINT has ended the
 * command, it ends this process too, which makes a calling script stop. */
int leased_job_exit(const struct leased_job *job);

#endif
