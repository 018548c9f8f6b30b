/* Hashes of passwords, as the front asks for them. It has neither threads nor random numbers: the
 * server lends it these (server/threads/password_worker), and tests something cheaper. */
#ifndef Q_FRONT_ACL_PASSWORD_H
#define Q_FRONT_ACL_PASSWORD_H

#include "node/node.h"

/* Each connection that waits for its login holds one. */
#define PASSWORD_SIZE_MAX 512
/* A SHA-256 in lower-case hex. */
#define PASSWORD_DIGEST_SIZE 64

/* Its owner keeps it, unchanged, until `done`: a job cannot be taken back. */
struct password_job {
    struct password_salt salt;
    struct bytes password; /* Borrowed until `done`. */
    bool is_digest;        /* `password` is the SHA-256 in hex already; needs salt.is_prehashed. */
    void (*done)(struct password_job *job);
    struct password_hash hash; /* Out. */
    struct list link;          /* The hasher's. */
};

struct password_hasher {
    void *context;
    struct password_salt (*new_salt)(void *context);
    /* The slow hash. `done` comes later, on the thread of the front. */
    void (*start)(void *context, struct password_job *job);
    /* A fast one, with a key that only this process has: by it a password is recognised. */
    struct password_hash (*fingerprint)(void *context,
                                        const struct password_salt *salt,
                                        struct bytes password);
};

/* Takes the same time wherever they differ. */
static inline bool password_hash_equal(const struct password_hash *a, const struct password_hash *b)
{
    volatile uint8_t difference = 0;
    for (size_t i = 0; i < sizeof a->bytes; i++) {
        difference |= (uint8_t)(a->bytes[i] ^ b->bytes[i]);
    }
    return difference == 0;
}

#endif
