/* A task is a RESP command that needs more than one reply from the node. It holds a reply slot of
 * its session until it ends, and may submit any number of requests. Each such command embeds this
 * struct in its own state. */
#ifndef Q_FRONT_RESP_TASK_H
#define Q_FRONT_RESP_TASK_H

#include "base/bytes.h"

struct resp_session;
struct slot;

struct resp_task {
    /* Starts or resumes the task. It may call resp_task_ended before returning. */
    void (*run)(struct resp_task *task);
    /* Called when the client has gone. Cancels what is in flight, and frees the task. */
    void (*abandon)(struct resp_task *task);
    struct slot *slot; /* Owned by the session. */
    size_t weight;     /* Bytes that the task holds, for back pressure; 0 = unknown. */
    bool has_yielded;
    bool runs_alone;        /* The task writes, so later commands wait for it. */
    bool writes_keys;       /* Client tracking holds its reply until those keys are invalidated. */
    bool writes_leaderless; /* Some of those keys are in a leaderless keyspace. */
    /* The task waits for future changes, so it is ended if its user loses permissions. */
    bool watches_keys;
};

/* Delivers the task's reply. The caller frees the task. */
void resp_task_ended(struct resp_task *task, struct bytes printed);
/* Lets the node serve others: `run` is called again when the session is next resumed. */
void resp_task_yield(struct resp_task *task);
/* Runs the first task that has yielded, if there is one. */
void resp_tasks_resume(struct resp_session *resp);

#endif
