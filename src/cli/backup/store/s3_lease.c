/* Locks an object store on S3 with a lease, so that only one process writes to it. The lease is the
 * object `.lock`, which its holder rewrites every 10 s.
 *
 * Another process takes the lock over once it has been unchanged for 30 s. The holder begins no
 * commit later than 20 s after its last renewal. No two machines' clocks are compared. Writes of
 * the lock are conditional, and the lock is also read before each write, for servers that ignore
 * conditions.
 *
 * To save requests, a holder may renew on demand: it marks its lock as `on_demand`, and then only
 * reads it every 10 s. Another process must first remove the mark, which starts the 30 s. So a read
 * that finds the mark counts as a renewal.
 *
 * Release 0.4.0 would take over such a lock because of its age, so the holder moves to the object
 * `.demand.lock`. A process that has taken `.lock` must then take `.demand.lock` too, and deletes
 * it.
 */
#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/thread.h"
#include "cli/backup/store/s3.h"
#include "cli/connect/deadline.h"
#include "cli/text/text_file.h"

#include <errno.h>
#include <jansson.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOCK_NAME        ".lock"
#define DEMAND_LOCK_NAME ".demand.lock"
#define RENEWAL_MS       10000
#define VALID_MS         20000
#define EXPIRY_MS        30000
#define WATCH_MS         500

/* The contents of the lock. */
struct holder {
    char token[OBJECT_TOKEN_SIZE];
    char host[HOST_NAME_MAX + 1];
    char pid_space[80]; /* Boot id and PID namespace; empty = unknown. */
    int pid;
    bool renews_on_demand;
};

struct s3_lease {
    atomic_size_t references;
    _Atomic uint64_t valid_until_ms;
    pthread_t renewer;
    int stop_fd;
    pthread_mutex_t mutex;      /* Protects all fields below. */
    struct object_store *store; /* Owned: a connection for the lease alone. */
    struct s3_response response;
    struct holder self;
    struct holder seen; /* The holder that the last read found. */
    json_int_t write_count;
    const char *name; /* The name of the lock object in use. */
    bool wants_demand_lock;
    bool unquotes_etags;
    bool is_held;
    bool is_lost;
};

static void describe_self(struct holder *self)
{
    object_random_token(self->token);
    (void)gethostname(self->host, sizeof self->host - 1);
    self->pid = getpid();
    struct buf boot_id = {0};
    struct stat space;
    char ignored[64];
    if (text_file_read_secret("/proc/sys/kernel/random/boot_id", &boot_id, ignored,
                              sizeof ignored) &&
        stat("/proc/self/ns/pid", &space) == 0) {
        (void)snprintf(self->pid_space, sizeof self->pid_space, "%.*s/%ju", (int)buf_size(&boot_id),
                       (const char *)buf_bytes(&boot_id).data, (uintmax_t)space.st_ino);
    }
    buf_deinit(&boot_id);
}

/* Sends a request about the lock. Once the lease is held, gives up early, because the callers
 * retry. */
static int call(struct s3_lease *lease, struct s3_request request)
{
    request.name = lease->name;
    request.gives_up_early = lease->is_held;
    return s3_call(lease->store, &request, &lease->response);
}

/* A lock that cannot be parsed has an unknown holder, and expires like any other. */
static int read_lock(struct s3_lease *lease)
{
    const int err = call(lease, (struct s3_request){.method = "GET", .action = "read"});
    const struct bytes body = buf_bytes(&lease->response.body);
    json_t *lock = err == Q_OK ? json_loadb((const char *)body.data, body.size, 0, NULL) : NULL;
    const char *token = "";
    const char *host = "an unknown host";
    const char *pid_space = "";
    struct holder *seen = &lease->seen;
    seen->pid = 0;
    (void)json_unpack(lock, "{s?s s?s s?s s?i}", "token", &token, "host", &host, "pid_space",
                      &pid_space, "pid", &seen->pid);
    (void)snprintf(seen->token, sizeof seen->token, "%s", token);
    (void)snprintf(seen->host, sizeof seen->host, "%s", host);
    (void)snprintf(seen->pid_space, sizeof seen->pid_space, "%s", pid_space);
    seen->renews_on_demand = json_is_true(json_object_get(lock, "on_demand"));
    json_decref(lock);
    return err;
}

static bool is_own(const struct s3_lease *lease)
{
    return strcmp(lease->seen.token, lease->self.token) == 0;
}

/* Replaces the version of the lock with that ETag, or creates the lock if `etag` is NULL. */
static int put_lock(struct s3_lease *lease, const struct holder *holder, const char *etag)
{
    char text[1024];
    /* `writer` and `count` give each version a different ETag. */
    json_t *lock = json_pack("{ss so* ss si sb ss sI}", "token", holder->token, "host",
                             json_string(holder->host), "pid_space", holder->pid_space, "pid",
                             holder->pid, "on_demand", holder->renews_on_demand, "writer",
                             lease->self.token, "count", ++lease->write_count);
    const size_t size = json_dumpb(lock, text, sizeof text, JSON_COMPACT);
    json_decref(lock);
    Q_CHECK(size > 0 && size <= sizeof text);
    char bare[S3_ETAG_SIZE];
    struct s3_pair condition = {"if-none-match", "*"};
    if (etag != NULL) {
        const char *start = etag + (etag[0] == '"');
        (void)snprintf(bare, sizeof bare, "%.*s", (int)strcspn(start, "\""), start);
        condition = (struct s3_pair){"if-match", lease->unquotes_etags ? bare : etag};
    }
    return call(lease, (struct s3_request){.method = "PUT",
                                           .condition = condition,
                                           .body = bytes_of(text, size),
                                           .action = "written"});
}

/* Writes the lock on condition that it is still as read_lock has just found it: present or absent,
 * as `exists` says. Returns Q_EEXIST if the condition failed, perhaps because of an earlier attempt
 * whose answer was lost; the lock has then been read again. */
static int swap_lock(struct s3_lease *lease, const struct holder *holder, bool exists)
{
    char etag[S3_ETAG_SIZE];
    memcpy(etag, lease->response.etag, sizeof etag);
    for (int i = 0; i < 2; i++) {
        int err = put_lock(lease, holder, exists ? etag : NULL);
        if (err != Q_EEXIST) {
            return err;
        }
        err = read_lock(lease);
        const bool is_unchanged =
            exists ? err == Q_OK && strcmp(etag, lease->response.etag) == 0 : err == Q_ENOTFOUND;
        if (!is_unchanged) {
            return err == Q_OK ? Q_EEXIST : err;
        }
        /* Some servers match an ETag only without its quotes. */
        lease->unquotes_etags = exists && !lease->unquotes_etags;
    }
    return object_store_fail(
        lease->store, Q_EINVAL, lease->name,
        "cannot be written, because conditional writes do not work on this server: it refuses %s",
        exists ? "its own ETag in If-Match, with and without quotes"
               : "If-None-Match for an object that does not exist");
}

/* Calls swap_lock with this process as the holder. Returns Q_ELOCKED if another process was
 * faster. */
static int write_lock(struct s3_lease *lease, bool exists)
{
    const uint64_t began_ms = clock_monotonic_ms();
    int err = swap_lock(lease, &lease->self, exists);
    if (err == Q_OK && !lease->is_held) {
        err = read_lock(lease);
        err = err == Q_OK && !is_own(lease) ? Q_ELOCKED : err;
    } else if (err == Q_EEXIST) {
        err = is_own(lease) ? Q_OK : Q_ELOCKED;
    }
    if (err == Q_OK) {
        lease->valid_until_ms = began_ms + VALID_MS;
    }
    return err == Q_ENOTFOUND ? Q_ELOCKED : err;
}

/* Makes a holder that renews on demand prove that it is alive, by removing its mark: the lock then
 * expires like any other. Reads the lock again afterwards. Returns Q_ELOCKED if the holder has
 * already restored the mark. */
static int ask_holder(struct s3_lease *lease)
{
    struct holder asked = lease->seen;
    asked.renews_on_demand = false;
    int err = swap_lock(lease, &asked, true);
    err = err == Q_OK || err == Q_EEXIST ? read_lock(lease) : err;
    return err == Q_OK && lease->seen.renews_on_demand ? Q_ELOCKED : err;
}

/* Tests If-Match and If-None-Match on the lock that was just taken and read, so that a server on
 * which the lease could not be renewed is refused before anything else is written. */
static int probe_conditions(struct s3_lease *lease, bool *out_lacks_conditions)
{
    int err = write_lock(lease, true);
    if (err == Q_OK) {
        err = put_lock(lease, &lease->self, NULL);
    }
    const struct s3 *s3 = lease->store->state;
    *out_lacks_conditions = err == Q_OK || s3->lacks_conditions;
    return err == Q_EEXIST ? Q_OK : err;
}

static bool is_holder_dead(const struct s3_lease *lease)
{
    const struct holder *seen = &lease->seen;
    return seen->pid > 0 && seen->pid_space[0] != '\0' &&
           strcmp(seen->pid_space, lease->self.pid_space) == 0 && kill(seen->pid, 0) != 0 &&
           errno == ESRCH;
}

/* Polls the lock and takes it once it is free or expired. Returns Q_ELOCKED if its holder renews
 * it. `err` is the result of the first read_lock. */
static int take_lock(struct s3_lease *lease, int err)
{
    if (err == Q_OK && lease->seen.renews_on_demand && !is_holder_dead(lease)) {
        err = ask_holder(lease);
    }
    char first_etag[S3_ETAG_SIZE];
    memcpy(first_etag, lease->response.etag, sizeof first_etag);
    const uint64_t expires_at_ms = clock_monotonic_ms() + EXPIRY_MS;
    while (err == Q_OK && !is_holder_dead(lease)) {
        if (strcmp(first_etag, lease->response.etag) != 0) {
            return Q_ELOCKED;
        }
        if (s3_response_age_ms(&lease->response) >= EXPIRY_MS ||
            !deadline_pause(expires_at_ms, WATCH_MS)) {
            break;
        }
        err = read_lock(lease);
    }
    return err == Q_OK || err == Q_ENOTFOUND ? write_lock(lease, err == Q_OK) : err;
}

/* If this fails, the lock expires. */
static void delete_own_lock(struct s3_lease *lease)
{
    if (read_lock(lease) == Q_OK && is_own(lease)) {
        (void)call(lease, (struct s3_request){.method = "DELETE", .action = "deleted"});
    }
}

/* Ends the lease of any holder of DEMAND_LOCK_NAME, unless that holder proves to be alive. The
 * caller must hold LOCK_NAME. */
static int clear_demand_lock(struct s3_lease *lease)
{
    lease->name = DEMAND_LOCK_NAME;
    int err = read_lock(lease);
    const bool exists = err == Q_OK;
    err = exists ? take_lock(lease, Q_OK) : err == Q_ENOTFOUND ? Q_OK : err;
    if (exists && err == Q_OK) {
        err = call(lease, (struct s3_request){.method = "DELETE", .action = "deleted"});
    }
    lease->name = LOCK_NAME;
    if (!exists || err != Q_OK) {
        return err;
    }
    err = read_lock(lease); /* LOCK_NAME may have expired meanwhile. */
    if (err == Q_OK || err == Q_ENOTFOUND) {
        err = is_own(lease) ? write_lock(lease, true) : Q_ELOCKED;
    }
    return err;
}

/* Call it directly after a renewal of LOCK_NAME. On failure, the lease stays at LOCK_NAME until the
 * next renewal. */
static void move_to_demand_lock(struct s3_lease *lease)
{
    const uint64_t valid_until_ms = lease->valid_until_ms;
    lease->name = DEMAND_LOCK_NAME;
    lease->self.renews_on_demand = true;
    const bool is_moved = write_lock(lease, false) == Q_OK;
    lease->name = LOCK_NAME;
    lease->self.renews_on_demand = is_moved;
    lease->valid_until_ms = valid_until_ms;
    if (is_moved) {
        delete_own_lock(lease);
        lease->name = DEMAND_LOCK_NAME;
    }
}

/* The caller must hold the mutex. */
static int renew(struct s3_lease *lease)
{
    const uint64_t began_ms = clock_monotonic_ms();
    int err = lease->is_lost ? Q_ELOCKED : read_lock(lease);
    if (err == Q_OK && is_own(lease) && lease->seen.renews_on_demand) {
        lease->valid_until_ms = began_ms + VALID_MS;
    } else if (err == Q_OK || err == Q_ENOTFOUND) {
        err = is_own(lease) ? write_lock(lease, true) : Q_ELOCKED;
    }
    if (err == Q_OK && lease->wants_demand_lock && !lease->self.renews_on_demand) {
        move_to_demand_lock(lease);
    }
    if (err == Q_ELOCKED) {
        lease->is_lost = true;
        lease->valid_until_ms = 0;
        return object_store_fail(
            lease->store, err, "",
            "is no longer locked by this process: another backup has taken it over");
    }
    return err;
}

static void *renew_until_stopped(void *context)
{
    struct s3_lease *lease = context;
    struct pollfd stop = {.fd = lease->stop_fd, .events = POLLIN};
    for (int err = Q_OK;
         err != Q_ELOCKED && poll(&stop, 1, err == Q_OK ? RENEWAL_MS : RENEWAL_MS / 5) <= 0;) {
        (void)pthread_mutex_lock(&lease->mutex);
        err = renew(lease);
        (void)pthread_mutex_unlock(&lease->mutex);
    }
    return NULL;
}

/* Starts the renewing thread. Signals are left to the command's own threads. */
static int start_renewer(struct s3_lease *lease)
{
    lease->is_held = true;
    lease->stop_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    const int reason =
        lease->stop_fd < 0 ? errno : thread_start(&lease->renewer, renew_until_stopped, lease);
    return reason == 0 ? Q_OK
                       : object_store_fail(lease->store, Q_EIO, "", "cannot be locked: %s",
                                           strerror(reason));
}

static void free_lease(struct s3_lease *lease)
{
    if (lease->stop_fd >= 0) {
        (void)close(lease->stop_fd);
    }
    s3_response_deinit(&lease->response);
    object_store_close(lease->store);
    (void)pthread_mutex_destroy(&lease->mutex);
    heap_free(lease);
}

int s3_lease_acquire(struct object_store *store)
{
    struct s3 *s3 = store->state;
    if (s3->owns_lease) {
        return s3_lease_check(store);
    }
    struct s3_lease *lease = heap_alloc(sizeof *lease);
    lease->references = 1;
    lease->stop_fd = -1;
    lease->name = LOCK_NAME;
    lease->store = object_store_at(store, "");
    (void)pthread_mutex_init(&lease->mutex, NULL);
    describe_self(&lease->self);
    int err = take_lock(lease, read_lock(lease));
    const bool is_taken = err == Q_OK;
    err = err == Q_OK ? probe_conditions(lease, &s3->lacks_conditions) : err;
    err = err == Q_OK ? clear_demand_lock(lease) : err;
    if (err == Q_OK) {
        err = start_renewer(lease);
    } else if (err == Q_ELOCKED) {
        (void)object_store_fail(
            lease->store, err, "",
            "is locked: another backup is being written to it, by process %d on %s",
            lease->seen.pid, lease->seen.host);
    }
    if (err != Q_OK) {
        memcpy(store->error, lease->store->error, sizeof store->error);
        if (is_taken && err != Q_EUNAVAILABLE) {
            delete_own_lock(lease);
        }
        free_lease(lease);
        return err;
    }
    s3_lease_drop(s3); /* Drops any lease of a parent folder. */
    s3->lease = lease;
    s3->owns_lease = true;
    return Q_OK;
}

int s3_lease_check(struct object_store *store)
{
    const struct s3 *s3 = store->state;
    struct s3_lease *lease = s3->lease;
    if (lease == NULL || clock_monotonic_ms() < lease->valid_until_ms) {
        return Q_OK;
    }
    (void)pthread_mutex_lock(&lease->mutex);
    int err = clock_monotonic_ms() < lease->valid_until_ms ? Q_OK : renew(lease);
    if (err == Q_OK && clock_monotonic_ms() >= lease->valid_until_ms) {
        err =
            object_store_fail(lease->store, Q_EUNAVAILABLE, lease->name, "was not renewed in time");
    }
    if (err != Q_OK) {
        memcpy(store->error, lease->store->error, sizeof store->error);
    }
    (void)pthread_mutex_unlock(&lease->mutex);
    return err;
}

void s3_lease_renew_on_demand(struct object_store *store)
{
    struct s3_lease *lease = ((const struct s3 *)store->state)->lease;
    if (lease != NULL) {
        (void)pthread_mutex_lock(&lease->mutex);
        lease->wants_demand_lock = true;
        (void)renew(lease); /* On failure, the renewing thread retries. */
        (void)pthread_mutex_unlock(&lease->mutex);
    }
}

void s3_lease_share(struct s3 *s3, const struct s3 *original)
{
    s3->lease = original->lease;
    if (s3->lease != NULL) {
        s3->lease->references++;
    }
}

/* Gives up the lease. Stores that still refer to it continue without a lock, as with a directory,
 * unless the lease was lost. */
static void release(struct s3_lease *lease)
{
    (void)eventfd_write(lease->stop_fd, 1);
    (void)pthread_join(lease->renewer, NULL);
    (void)pthread_mutex_lock(&lease->mutex);
    if (clock_monotonic_ms() < lease->valid_until_ms) {
        delete_own_lock(lease);
    }
    lease->valid_until_ms = lease->is_lost ? 0 : UINT64_MAX;
    (void)pthread_mutex_unlock(&lease->mutex);
}

void s3_lease_drop(struct s3 *s3)
{
    if (s3->lease == NULL) {
        return;
    }
    if (s3->owns_lease) {
        release(s3->lease);
    }
    if (--s3->lease->references == 0) {
        free_lease(s3->lease);
    }
    s3->lease = NULL;
    s3->owns_lease = false;
}
