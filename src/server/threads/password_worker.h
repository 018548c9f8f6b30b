/* Hashes passwords for the front ends with OpenSSL, off the event loop.
 *
 * Jobs run one at a time in libuv's thread pool. So any number of password guessers get only one
 * core, and the pool stays free for looking up the names of peers.
 */
#ifndef Q_SERVER_THREADS_PASSWORD_WORKER_H
#define Q_SERVER_THREADS_PASSWORD_WORKER_H

#include "front/acl/password.h"
#include "net/loop.h"

/* For new passwords: OWASP's recommendation for PBKDF2-HMAC-SHA256. */
#define PASSWORD_ITERATIONS 600000

struct password_worker {
    struct loop *loop;
    uv_work_t work;
    struct password_job *running; /* NULL = none. */
    struct list waiting;
};

/* `worker` must not move until the loop is freed, which waits for the running job. */
struct password_hasher password_worker_init(struct password_worker *worker, struct loop *loop);
/* Ends the waiting jobs without a hash. Call it when no session is left. A zeroed worker is
 * fine. */
void password_worker_stop(struct password_worker *worker);

#endif
