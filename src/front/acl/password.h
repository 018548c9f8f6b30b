/* The interface through which the front end hashes passwords. The front end has neither threads nor
 * random numbers, so the server implements it (server/threads/password_worker.h), and tests use a
 * cheaper version. */
#ifndef Q_FRONT_ACL_PASSWORD_H
#define Q_FRONT_ACL_PASSWORD_H

#include "node/node.h"

/* Longest password. Each connection that waits for its login holds a copy. */
#define PASSWORD_SIZE_MAX 512
/* Length of a SHA-256 digest in lower-case hex. */
#define PASSWORD_DIGEST_SIZE 64

/* One hash request. Its owner must keep it unchanged until `done`. */
struct password_job {
    struct password_salt salt;
    struct bytes password; /* Borrowed until `done`. */
    bool is_digest;        /* `password` is the SHA-256 in hex already; needs salt.is_prehashed. */
    void (*done)(struct password_job *job);
    struct password_hash hash; /* Out. */
    struct list link;          /* For the hasher's use. */
};

struct password_hasher {
    void *context;
    struct password_salt (*new_salt)(void *context);
    /* Starts the slow hash. `done` is called later, on the front end's thread. */
    void (*start)(void *context, struct password_job *job);
    /* Withdraws a started job, unless its hash is being computed. Returns true if `done` will not
     * be called. */
    bool (*withdraw)(void *context, struct password_job *job);
    /* A fast hash of the job's salt and password, the same on every node. Guesses can be tested
     * against it cheaply, so it is never stored. */
    struct password_hash (*fingerprint)(void *context, const struct password_job *job);
};

/* Compares in constant time. */
static inline bool password_hash_equal(const struct password_hash *a, const struct password_hash *b)
{
    volatile uint8_t difference = 0;
    for (size_t i = 0; i < sizeof a->bytes; i++) {
        difference |= (uint8_t)(a->bytes[i] ^ b->bytes[i]);
    }
    return difference == 0;
}

#endif
