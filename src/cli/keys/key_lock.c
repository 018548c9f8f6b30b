#include "cli/keys/key_lock.h"

#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "cli/connect/deadline.h"
#include "cli/keys/leased_job.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

struct lock {
    const struct key_lock_terms *terms;
    struct key_request request;
    struct leased_job job;
    struct buf value;   /* Owned, with a NUL: the value of the last attempt; empty = none. */
    struct buf counter; /* Owned, with a NUL: the key of the tokens. */
    char expires_ms[24];
    char token[24];
};

static const char *text_of(const struct buf *text)
{
    return (const char *)buf_bytes(text).data;
}

/* Like key_request_try, but returns Q_ELOCKED for a nil. */
static int try_condition(struct key_request *request)
{
    const int result = key_request_try(request);
    return result == Q_OK && key_request_answer(request)->type == RESP_TYPE_NIL ? Q_ELOCKED
                                                                                : result;
}

/* Eviction could remove a held lock, or the counter, whose tokens would then repeat. */
static int check_keyspace(struct key_request *request)
{
    key_request_begin(request, false, "INFO", "memory", NULL);
    const int result = key_request_try(request);
    if (result != Q_OK) {
        return result;
    }
    const struct bytes policy =
        resp_info_field(key_request_answer(request)->bytes, "maxmemory_policy");
    if (resp_info_equals(policy, "noeviction")) {
        return Q_OK;
    }
    (void)snprintf(request->session.error, sizeof request->session.error,
                   "the keyspace evicts keys by %.*s, and so could lose a lock: choose another "
                   "--keyspace",
                   (int)policy.size, (const char *)policy.data);
    return Q_EINVAL;
}

/* Returns Q_ELOCKED if the lock is lost. A renewal has no request id, because it may be repeated,
 * and so the lease counts from its last attempt. */
static int renew(struct lock *lock)
{
    key_request_begin(&lock->request, false, "SET", lock->terms->name, text_of(&lock->value),
                      "IFEQ", text_of(&lock->value), "PX", lock->expires_ms, NULL);
    const int result = try_condition(&lock->request);
    if (result == Q_OK) {
        lock->job.renewed_at_ms = lock->request.sent_at_ms;
    }
    return result;
}

/* Returns 1 if it has removed the lock, 0 if that was another's or nobody's, or an error. */
static int release(struct lock *lock)
{
    key_request_begin(&lock->request, true, "DELIFEQ", lock->terms->name, text_of(&lock->value),
                      NULL);
    const int result = key_request_try(&lock->request);
    return result == Q_OK ? (int)key_request_answer(&lock->request)->number : result;
}

static void make_value(struct lock *lock)
{
    char host[HOST_NAME_MAX + 1] = "";
    uint64_t unique = clock_monotonic_us() ^ (uint64_t)getpid() << 40;
    (void)!getrandom(&unique, sizeof unique, 0); /* If it fails, the clock's value stays. */
    (void)gethostname(host, sizeof host - 1);
    buf_clear(&lock->value);
    buf_append_format(&lock->value, "%s %016" PRIx64 "%c",
                      lock->terms->holder != NULL ? lock->terms->holder : host, unique, '\0');
}

/* Tries once to take the lock and draw a token. Returns Q_ELOCKED if another has the lock. Waiting
 * costs only reads. */
static int try_take(struct lock *lock)
{
    struct key_request *request = &lock->request;
    key_request_begin(request, false, "GET", lock->terms->name, NULL);
    int result = key_request_try(request);
    if (result != Q_OK) {
        if (strstr(request->session.error, "LEVEL 'linearizable'") != NULL) {
            (void)snprintf(request->session.error, sizeof request->session.error,
                           "a leaderless keyspace has no locks: choose another --keyspace");
        }
        return result;
    }
    const struct resp_reply_item *held = key_request_answer(request);
    if (held->type != RESP_TYPE_NIL) {
        (void)snprintf(request->session.error, sizeof request->session.error,
                       "'%s' is held by '%.*s'", lock->terms->name, (int)held->bytes.size,
                       (const char *)held->bytes.data);
        /* An attempt that an outage has cut short would block everyone until it expires. */
        if (buf_size(&lock->value) > 0 &&
            bytes_equal(held->bytes, bytes_of_text(text_of(&lock->value))) && release(lock) > 0) {
            return Q_EAGAIN;
        }
        return Q_ELOCKED;
    }
    make_value(lock);
    key_request_begin(request, true, "SET", lock->terms->name, text_of(&lock->value), "NX", "PX",
                      lock->expires_ms, NULL);
    result = try_condition(request);
    if (result == Q_OK) {
        key_request_begin(request, true, "INCR", text_of(&lock->counter), NULL);
        result = key_request_try(request);
    }
    if (result == Q_OK) {
        (void)snprintf(lock->token, sizeof lock->token, "%" PRId64,
                       key_request_answer(request)->number);
        result = renew(lock);
    }
    return result == Q_ELOCKED ? Q_EAGAIN : result;
}

/* Waits for the lock, also through outages, once a node has answered. */
static enum cli_exit take(struct lock *lock)
{
    const struct key_request *request = &lock->request;
    const uint64_t now_ms = clock_monotonic_ms();
    const uint64_t until_ms = now_ms + min_u64(lock->terms->wait_ms, UINT64_MAX - now_ms);
    int result = check_keyspace(&lock->request);
    int reported = Q_OK;
    bool goes_on = result == Q_OK;
    while (goes_on) {
        result = try_take(lock);
        if (result == Q_OK) {
            return CLI_OK;
        }
        goes_on = result == Q_EAGAIN || /* Another was faster; the next read names it. */
                  (result != Q_EINVAL && deadline_pause(until_ms, KEY_REQUEST_PAUSE_MS));
        if (goes_on && result != Q_EAGAIN && result != reported) {
            key_command_error(request->verb, "%s; waiting", request->session.error);
            reported = result;
        }
    }
    key_command_error(request->verb, "%s; the command was not run", request->session.error);
    if (result != Q_ELOCKED && buf_size(&lock->value) > 0) {
        (void)release(lock);
    }
    return result == Q_ELOCKED ? CLI_CONDITION_FAILED : CLI_ERROR;
}

/* Renews the lock until the command's process group is empty. */
static void hold(struct lock *lock)
{
    struct leased_job *job = &lock->job;
    const struct key_command *verb = lock->request.verb;
    const int interval_ms = (int)leased_job_ms(job, LEASE_RENEW);
    bool is_failing = false;
    bool has_noted_rest = false;
    while (!leased_job_wait(job, is_failing ? KEY_REQUEST_PAUSE_MS : interval_ms)) {
        if (job->is_revoked || job->stop_signal != 0) {
            continue;
        }
        const int result = renew(lock);
        job->is_revoked = result == Q_ELOCKED;
        if (result != Q_OK && !job->is_revoked && !is_failing) {
            key_command_error(verb, "the lock cannot be renewed: %s", lock->request.session.error);
        } else if (result == Q_OK && job->has_status && !has_noted_rest) {
            key_command_error(verb, "the command has ended; waiting for its process group %ld",
                              (long)job->group);
            has_noted_rest = true;
        }
        is_failing = result != Q_OK;
    }
}

/* Returns false with errno set. */
static bool start_job(struct lock *lock)
{
    static const char NAME[] = KEY_LOCK_TOKEN_VARIABLE "=";
    char token[sizeof NAME + sizeof lock->token];
    (void)snprintf(token, sizeof token, "%s%s", NAME, lock->token);
    char *const *given = lock->terms->environment;
    size_t count = 0;
    while (given[count] != NULL) {
        count++;
    }
    char **environment = (char **)heap_alloc((count + 2) * sizeof *environment);
    char **next = environment;
    *next++ = token;
    for (size_t i = 0; i < count; i++) {
        if (strncmp(given[i], NAME, sizeof NAME - 1) != 0) { /* An outer lock's token. */
            *next++ = given[i];
        }
    }
    const bool is_started = leased_job_start(&lock->job, lock->terms->argv, environment);
    const int reason = errno;
    heap_free((void *)environment);
    errno = reason;
    return is_started;
}

static int run_locked(struct lock *lock)
{
    struct leased_job *job = &lock->job;
    const struct key_command *verb = lock->request.verb;
    if (!start_job(lock)) {
        key_command_error(verb, "the command cannot be started: %s", strerror(errno));
        (void)release(lock);
        return CLI_ERROR;
    }
    hold(lock);
    /* A lock that is gone after its lease may have outlasted the command. */
    const bool was_removed =
        job->is_revoked ||
        (release(lock) == 0 && lock->request.sent_at_ms < job->renewed_at_ms + job->lease_ms);
    if (was_removed || job->stop_signal != 0) {
        key_command_error(verb, "the lock was %s while the command ran%s",
                          was_removed ? "lost" : "not renewed in time",
                          job->stop_signal != 0 ? ", so the command was stopped" : "");
        return CLI_OUTCOME_UNKNOWN;
    }
    return leased_job_exit(job);
}

int key_lock_run(const struct cluster_client *client,
                 const char *keyspace,
                 const struct key_lock_terms *terms)
{
    struct cluster_client hasty = *client;
    /* A leaderless keyspace refuses this level. */
    const struct key_command verb = {&hasty, "linearizable", keyspace};
    struct lock lock = {.terms = terms,
                        .request = {.verb = &verb, .session.learns_members = true},
                        .job.lease_ms = terms->expires_ms};
    /* A node that hangs must leave time to renew at another. */
    hasty.timeout_ms =
        (int)min_u64((uint64_t)client->timeout_ms, leased_job_ms(&lock.job, LEASE_RENEW));
    hasty.locator->timeout_ms = hasty.timeout_ms;
    (void)snprintf(lock.expires_ms, sizeof lock.expires_ms, "%" PRIu64, terms->expires_ms);
    buf_append_format(&lock.counter, "%s:token%c", terms->name, '\0');
    const enum cli_exit taken = take(&lock);
    const int code = taken == CLI_OK ? run_locked(&lock) : (int)taken;
    buf_deinit(&lock.value);
    buf_deinit(&lock.counter);
    cluster_session_close(&lock.request.session);
    return code;
}
