#include "server/threads/password_worker.h"

#include "base/check.h"
#include "base/os/binary_text.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <sys/random.h>

static struct password_salt new_salt(void *context)
{
    (void)context;
    struct password_salt salt = {.iterations = PASSWORD_ITERATIONS};
    const ssize_t drawn = getrandom(salt.bytes, sizeof salt.bytes, 0);
    Q_CHECK(drawn == (ssize_t)sizeof salt.bytes); /* A node does not start without getrandom. */
    return salt;
}

/* Returns what is hashed for the job: its password, or that password's SHA-256 in `room`. */
static struct bytes input_of(const struct password_job *job, char room[PASSWORD_DIGEST_SIZE + 1])
{
    if (job->salt.is_prehashed == 0 || job->is_digest) {
        return job->password;
    }
    uint8_t digest[PASSWORD_DIGEST_SIZE / 2];
    const int made =
        EVP_Digest(job->password.data, job->password.size, digest, NULL, EVP_sha256(), NULL);
    Q_CHECK(made == 1);
    return bytes_of_text(hex_write(bytes_of(digest, sizeof digest), room));
}

static struct password_hash fingerprint(void *context, const struct password_job *job)
{
    (void)context;
    char digest[PASSWORD_DIGEST_SIZE + 1];
    const struct bytes input = input_of(job, digest);
    struct password_hash hash;
    const uint8_t *made = HMAC(EVP_sha256(), job->salt.bytes, sizeof job->salt.bytes, input.data,
                               input.size, hash.bytes, NULL);
    Q_CHECK(made != NULL);
    return hash;
}

/* Runs in a thread of libuv's pool. */
static void hash_running(uv_work_t *work)
{
    const struct password_worker *worker = work->data;
    struct password_job *job = worker->running;
    char digest[PASSWORD_DIGEST_SIZE + 1];
    const struct bytes input = input_of(job, digest);
    const int made = PKCS5_PBKDF2_HMAC((const char *)input.data, (int)input.size, job->salt.bytes,
                                       sizeof job->salt.bytes, (int)job->salt.iterations,
                                       EVP_sha256(), sizeof job->hash.bytes, job->hash.bytes);
    Q_CHECK(made == 1);
}

/* NULL when none waits. */
static struct password_job *take_waiting(struct password_worker *worker)
{
    struct list *link = list_first(&worker->waiting);
    if (link == NULL) {
        return NULL;
    }
    list_remove(link);
    return LIST_ITEM(link, struct password_job, link);
}

static void on_hashed(uv_work_t *work, int status);

static void run_next(struct password_worker *worker)
{
    worker->running = take_waiting(worker);
    if (worker->running != NULL) {
        const int queued =
            uv_queue_work(loop_uv(worker->loop), &worker->work, hash_running, on_hashed);
        Q_CHECK(queued == 0);
    }
}

static void on_hashed(uv_work_t *work, int status)
{
    struct password_worker *worker = work->data;
    Q_CHECK(status == 0);
    worker->running->done(worker->running);
    run_next(worker);
}

static void start(void *context, struct password_job *job)
{
    struct password_worker *worker = context;
    list_append(&worker->waiting, &job->link);
    if (worker->running == NULL) {
        run_next(worker);
    }
}

static bool withdraw(void *context, struct password_job *job)
{
    const struct password_worker *worker = context;
    if (job != worker->running) {
        list_remove(&job->link);
    }
    return job != worker->running;
}

struct password_hasher password_worker_init(struct password_worker *worker, struct loop *loop)
{
    *worker = (struct password_worker){.loop = loop, .work.data = worker};
    list_init(&worker->waiting);
    return (struct password_hasher){.context = worker,
                                    .new_salt = new_salt,
                                    .start = start,
                                    .withdraw = withdraw,
                                    .fingerprint = fingerprint};
}

void password_worker_stop(struct password_worker *worker)
{
    struct password_job *job = worker->loop != NULL ? take_waiting(worker) : NULL;
    while (job != NULL) {
        job->done(job);
        job = take_waiting(worker);
    }
}
