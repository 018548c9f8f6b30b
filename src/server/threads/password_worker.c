#include "server/threads/password_worker.h"

#include "base/check.h"
#include "base/os/binary_text.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <sys/random.h>

/* Fills `out` with random bytes. Cannot fail, because a node does not start without getrandom. */
static void draw(uint8_t *out, size_t size)
{
    const ssize_t drawn = getrandom(out, size, 0);
    Q_CHECK(drawn == (ssize_t)size);
}

static struct password_salt new_salt(void *context)
{
    (void)context;
    struct password_salt salt = {.iterations = PASSWORD_ITERATIONS};
    draw(salt.bytes, sizeof salt.bytes);
    return salt;
}

static struct password_hash fingerprint(void *context,
                                        const struct password_salt *salt,
                                        struct bytes password)
{
    const struct password_worker *worker = context;
    uint8_t key[sizeof worker->key + sizeof salt->bytes];
    memcpy(key, worker->key, sizeof worker->key);
    memcpy(key + sizeof worker->key, salt->bytes, sizeof salt->bytes);
    struct password_hash hash;
    const uint8_t *made =
        HMAC(EVP_sha256(), key, sizeof key, password.data, password.size, hash.bytes, NULL);
    Q_CHECK(made != NULL);
    return hash;
}

static struct bytes digest_of(struct bytes password, char out[PASSWORD_DIGEST_SIZE + 1])
{
    uint8_t digest[PASSWORD_DIGEST_SIZE / 2];
    const int made = EVP_Digest(password.data, password.size, digest, NULL, EVP_sha256(), NULL);
    Q_CHECK(made == 1);
    return bytes_of_text(hex_write(bytes_of(digest, sizeof digest), out));
}

/* Runs in a thread of libuv's pool. */
static void hash_running(uv_work_t *work)
{
    const struct password_worker *worker = work->data;
    struct password_job *job = worker->running;
    char digest[PASSWORD_DIGEST_SIZE + 1];
    const struct bytes input = job->salt.is_prehashed != 0 && !job->is_digest
                                   ? digest_of(job->password, digest)
                                   : job->password;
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

struct password_hasher password_worker_init(struct password_worker *worker, struct loop *loop)
{
    *worker = (struct password_worker){.loop = loop, .work.data = worker};
    list_init(&worker->waiting);
    draw(worker->key, sizeof worker->key);
    return (struct password_hasher){
        .context = worker, .new_salt = new_salt, .start = start, .fingerprint = fingerprint};
}

void password_worker_stop(struct password_worker *worker)
{
    struct password_job *job = worker->loop != NULL ? take_waiting(worker) : NULL;
    while (job != NULL) {
        job->done(job);
        job = take_waiting(worker);
    }
}
