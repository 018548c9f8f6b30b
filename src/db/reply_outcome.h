/* Classifies a reply by what happened to its request.
 *
 * Within a node a request's error is a value. Replies travel through the log and between nodes as
 * bytes, in which the error's prefix encodes that value.
 */
#ifndef Q_DB_REPLY_OUTCOME_H
#define Q_DB_REPLY_OUTCOME_H

#include "base/bytes.h"

enum reply_outcome {
    REPLY_OUTCOME_DONE,       /* The request ran. Includes an error that a script raised. */
    REPLY_OUTCOME_FAILED,     /* An error that a retry would get again. */
    REPLY_OUTCOME_NO_SPACE,   /* Nothing was done: a disk is full, or a quota is reached. */
    REPLY_OUTCOME_ID_EXPIRED, /* Not run now; the id is too old to tell if it ran before. */
    REPLY_OUTCOME_REDIRECT,   /* Nothing was done; reply_is_redirect tells why. */
    /* The outcomes from here on are transient. */
    REPLY_OUTCOME_IN_DOUBT,  /* A write may or may not take effect. */
    REPLY_OUTCOME_NO_LEADER, /* Nothing was done: no leader with a majority answered. */
    REPLY_OUTCOME_TRY_AGAIN, /* Nothing was done: the shard is changing or locked. */
    REPLY_OUTCOME_BUSY,      /* Nothing was done: overload. */
    REPLY_OUTCOME_REFUSED    /* Nothing was done: too few replicas, a redirection or a halt. */
};

/* The errors that the node raises or acts on: each one's prefix, and its outcome. */
#define ERROR_CODES(X)                                                                             \
    X(ERR, FAILED)                                                                                 \
    X(TOOBIG, FAILED)                                                                              \
    X(WRONGTYPE, FAILED)                                                                           \
    X(BUSYKEY, FAILED)                                                                             \
    X(NOGROUP, FAILED)                                                                             \
    X(OOM, FAILED)                                                                                 \
    X(CROSSSLOT, FAILED)                                                                           \
    X(LOADING, FAILED)                                                                             \
    X(NOSPACE, NO_SPACE)                                                                           \
    X(REQIDEXPIRED, ID_EXPIRED)                                                                    \
    X(ELSEWHERE, REDIRECT)                                                                         \
    X(OUTCOMEUNKNOWN, IN_DOUBT)                                                                    \
    X(CLUSTERDOWN, NO_LEADER)                                                                      \
    X(TRYAGAIN, TRY_AGAIN)                                                                         \
    X(BUSY, BUSY)                                                                                  \
    X(NOREPLICAS, REFUSED)                                                                         \
    X(CAUSAL, REFUSED)                                                                             \
    X(MOVED, REFUSED)                                                                              \
    X(HALTED, REFUSED)

enum error_code {
    ERROR_NONE,  /* The reply is no error, or one that a script raised. */
    ERROR_OTHER, /* A command's error with any other prefix. */
#define ERROR_CODE(prefix, outcome) ERROR_##prefix,
    ERROR_CODES(ERROR_CODE)
#undef ERROR_CODE
};

/* Decodes a reply that has arrived as bytes. */
enum error_code reply_error_code(struct bytes reply);
/* Not for ERROR_NONE and ERROR_OTHER. */
const char *error_prefix(enum error_code error);
enum reply_outcome error_outcome(enum error_code error);

enum reply_outcome reply_outcome_of(struct bytes reply);
/* As reply_outcome_of, for the text of an error, which begins with its prefix. */
enum reply_outcome reply_outcome_of_error(struct bytes text);

/* Whether the request may succeed if it is sent again. */
static inline bool reply_outcome_is_transient(enum reply_outcome outcome)
{
    return outcome >= REPLY_OUTCOME_IN_DOUBT;
}

#endif
