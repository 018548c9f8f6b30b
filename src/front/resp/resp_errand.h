/* A command that takes more than one answer of the node: it has a slot of its session until it
 * ends, and asks as it likes. Embedded in whatever the command has begun. */
#ifndef Q_FRONT_RESP_RESP_ERRAND_H
#define Q_FRONT_RESP_RESP_ERRAND_H

#include "base/bytes.h"

struct resp_session;
struct slot;

struct resp_errand {
    /* Begins; resp_errand_ended may come from within it. */
    void (*run)(struct resp_errand *errand);
    /* The client is gone: cancels what is under way, and frees the errand. */
    void (*abandon)(struct resp_errand *errand);
    struct slot *slot; /* The session's. */
    size_t weight;     /* Bytes that it holds meanwhile, for back pressure; 0 = not known. */
    bool has_yielded;
    bool runs_alone;   /* It writes: later commands wait for it. */
    bool watches_keys; /* It tells of what is yet to happen: it ends when rights are taken away. */
};

/* The reply is there. The caller frees the errand. */
void resp_errand_ended(struct resp_errand *errand, struct bytes printed);
/* Lets the node serve others: `run` is called again when the session is next resumed. */
void resp_errand_yield(struct resp_errand *errand);
/* Runs the first errand that has yielded, if there is one. */
void resp_errands_resume(struct resp_session *resp);

#endif
