/* Hashes passwords for the front, with OpenSSL, beside the loop.
 *
 * One at a time, in libuv's pool of threads: however many guess, they get one core, and the pool
 * stays free for looking up the names of peers.
 */
#ifndef Q_SERVER_THREADS_PASSWORD_WORKER_H
#define Q_SERVER_THREADS_PASSWORD_WORKER_H

#include "front/acl/password.h"
#include "net/loop.h"

/* For new users: what OWASP asks of PBKDF2-HMAC-SHA256. */
#define PASSWORD_ITERATIONS 600000

struct password_worker {
    struct loop *loop;
    uv_work_t work;
    struct password_job *running; /* NULL = none. */
    struct list waiting;
    uint8_t key[32]; /* Of fingerprints. */
};

/* The worker stays where it is until the loop is freed, which waits for the job that runs. */
struct password_hasher password_worker_init(struct password_worker *worker, struct loop *loop);
/* No session is left: ends the jobs that wait, without a hash. A zeroed worker is fine. */
void password_worker_stop(struct password_worker *worker);

#endif
