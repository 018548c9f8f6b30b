#include "cli/keys/leased_job.h"

#include "base/os/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define TICK_NS 50000000L
/* The exit codes of shells. */
#define EXIT_NOT_RUNNABLE 126
#define EXIT_NOT_FOUND    127
#define EXIT_SIGNAL_BASE  128

static const int PASSED_SIGNALS[] = {SIGHUP,  SIGINT,  SIGQUIT, SIGTERM, SIGUSR1,
                                     SIGUSR2, SIGTSTP, SIGCONT, SIGWINCH};

/* Lets a pending signal, which is otherwise blocked, act on this process. */
static void let_through(int number)
{
    sigset_t one;
    (void)sigemptyset(&one);
    (void)sigaddset(&one, number);
    (void)pthread_sigmask(SIG_UNBLOCK, &one, NULL);
    (void)pthread_sigmask(SIG_BLOCK, &one, NULL);
}

/* ---- the terminal ---- */

static bool move_terminal(const struct leased_job *job, pid_t from, pid_t to)
{
    return job->terminal >= 0 && tcgetpgrp(job->terminal) == from &&
           tcsetpgrp(job->terminal, to) == 0;
}

/* Handles a stop of the command. It gets the terminal only when it tries to use it, so that a pager
 * or a script in this process's group otherwise keeps it. On Ctrl-Z, or in the background, that
 * group stops too, so that the shell notices. */
static void follow_stop(const struct leased_job *job, int number)
{
    if (job->terminal < 0 || number == SIGSTOP) {
        return;
    }
    if (number == SIGTSTP || !move_terminal(job, getpgrp(), job->group)) {
        (void)move_terminal(job, job->group, getpgrp());
        (void)kill(0, SIGTSTP);
        let_through(SIGTSTP);
        if (number != SIGTSTP) {
            return; /* The shell's SIGCONT is passed on. */
        }
    }
    (void)kill(-job->group, SIGCONT); /* Without a shell, the kernel discards SIGTSTP. */
}

/* ---- the thread ---- */

/* Sets the timer for the moment `at_ms`, or cancels it with 0. */
static bool set_timer(const struct leased_job *job, uint64_t at_ms)
{
    const struct itimerspec when = {
        .it_value = {.tv_sec = (time_t)(at_ms / 1000), .tv_nsec = (long)(at_ms % 1000) * 1000000}};
    return timer_settime(job->timer, TIMER_ABSTIME, &when, NULL) == 0;
}

/* Reaps children, including the orphans of the group. Returns whether the job still runs. */
static bool is_running(struct leased_job *job)
{
    int status = 0;
    for (pid_t pid = waitpid(-1, &status, WNOHANG | WUNTRACED); pid > 0;
         pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) {
        if (WIFSTOPPED(status) && getpgid(pid) == job->group) {
            follow_stop(job, WSTOPSIG(status));
        } else if (!WIFSTOPPED(status) && pid == job->group) {
            job->status = status;
            job->has_status = true;
        }
    }
    return !job->has_status || kill(-job->group, 0) == 0 || errno != ESRCH;
}

/* Ends the group if the lease that began at `since_ms` is running out. */
static void enforce_lease(struct leased_job *job, uint64_t since_ms)
{
    const uint64_t age_ms = clock_monotonic_ms() - since_ms;
    if (job->is_revoked || age_ms >= leased_job_ms(job, LEASE_KILL)) {
        (void)kill(-job->group, SIGKILL);
        job->stop_signal = SIGKILL;
    } else if (job->stop_signal == 0 && age_ms >= leased_job_ms(job, LEASE_TERMINATE)) {
        (void)kill(-job->group, SIGTERM);
        (void)kill(-job->group, SIGCONT);
        job->stop_signal = SIGTERM;
    }
    (void)set_timer(job,
                    job->stop_signal == SIGKILL ? 0 : since_ms + leased_job_ms(job, LEASE_DIE));
}

static void *supervise(void *context)
{
    struct leased_job *job = context;
    uint64_t since_ms = 0;
    while (is_running(job)) {
        /* After SIGTERM, a late renewal does not save the group. */
        since_ms = job->stop_signal == 0 ? job->renewed_at_ms : since_ms;
        enforce_lease(job, since_ms);
        const int number = sigtimedwait(&job->signals, NULL, &(struct timespec){0, TICK_NS});
        if (number > 0 && number != SIGCHLD) {
            (void)kill(-job->group, number);
        }
    }
    (void)set_timer(job, 0);
    (void)move_terminal(job, job->group, getpgrp());
    (void)eventfd_write(job->ended, 1);
    return NULL;
}

/* ---- starting ---- */

/* Runs in the child. It shares the pipe's ends until the exec, so the command cannot start
 * unnoticed after the parent has died. */
static _Noreturn void run_command(char *const *argv,
                                  char *const *environment,
                                  const int ends[2],
                                  const sigset_t *mask)
{
    bool is_bound = setpgid(0, 0) == 0;
    for (size_t i = 0; i < 2; i++) {
        is_bound = is_bound && fcntl(ends[i], F_SETOWN, -getpid()) == 0 &&
                   fcntl(ends[i], F_SETSIG, SIGKILL) == 0 && fcntl(ends[i], F_SETFL, O_ASYNC) == 0;
    }
    if (is_bound && sigprocmask(SIG_SETMASK, mask, NULL) == 0) {
        (void)execvpe(argv[0], argv, environment);
    }
    const int err = errno;
    (void)dprintf(STDERR_FILENO, "quorate lock: cannot run %s: %s\n", argv[0], strerror(err));
    _exit(err == ENOENT ? EXIT_NOT_FOUND : EXIT_NOT_RUNNABLE);
}

uint64_t leased_job_ms(const struct leased_job *job, enum lease_stage stage)
{
    return job->lease_ms * stage / 12;
}

bool leased_job_start(struct leased_job *job, char *const *argv, char *const *environment)
{
    (void)sigemptyset(&job->signals);
    (void)sigaddset(&job->signals, SIGCHLD);
    for (size_t i = 0; i < sizeof PASSED_SIGNALS / sizeof PASSED_SIGNALS[0]; i++) {
        (void)sigaddset(&job->signals, PASSED_SIGNALS[i]);
    }
    sigset_t blocked = job->signals;
    (void)sigaddset(&blocked, SIGTTOU); /* This process uses the terminal from the background. */
    (void)sigaddset(&blocked, SIGPIPE); /* A closed stderr must not end the command. */
    (void)signal(SIGCHLD, SIG_DFL);     /* If it is ignored, the command's status is lost. */
    sigset_t mask;
    int ends[2];
    struct sigevent death = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL};
    job->terminal = open("/dev/tty", O_RDWR | O_CLOEXEC | O_NONBLOCK);
    job->ended = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (job->ended < 0 || pipe2(ends, O_CLOEXEC) != 0 || prctl(PR_SET_CHILD_SUBREAPER, 1) != 0 ||
        sigprocmask(SIG_BLOCK, &blocked, &mask) != 0 ||
        timer_create(CLOCK_BOOTTIME, &death, &job->timer) != 0 ||
        !set_timer(job, job->renewed_at_ms + leased_job_ms(job, LEASE_DIE))) {
        return false;
    }
    job->group = fork();
    if (job->group == 0) {
        run_command(argv, environment, ends, &mask);
    }
    if (job->group < 0) {
        return false;
    }
    (void)setpgid(job->group, job->group); /* The child may not have run yet. */
    const int err = pthread_create(&job->thread, NULL, supervise, job);
    if (err != 0) {
        (void)kill(-job->group, SIGKILL);
    }
    errno = err;
    return err == 0;
}

bool leased_job_wait(struct leased_job *job, int timeout_ms)
{
    struct pollfd ended = {.fd = job->ended, .events = POLLIN};
    return poll(&ended, 1, timeout_ms) > 0 && pthread_join(job->thread, NULL) == 0;
}

int leased_job_exit(const struct leased_job *job)
{
    if (WIFEXITED(job->status)) {
        return WEXITSTATUS(job->status);
    }
    if (WTERMSIG(job->status) == SIGINT) {
        (void)raise(SIGINT);
        let_through(SIGINT);
    }
    return EXIT_SIGNAL_BASE + WTERMSIG(job->status);
}
