/* A command that takes more than one answer of the node: it has a slot of its session until it
 * ends, and asks as it likes. Embedded in whatever the command has begun. */
#ifndef Q_FRONT_RESP_TASK_H
#define Q_FRONT_RESP_TASK_H

#include "base/bytes.h"

struct resp_session;
struct slot;

struct resp_task {
    /* Begins; resp_task_ended may come from within it. */
    void (*run)(struct resp_task *task);
    /* The client is gone: cancels what is under way, and frees the task. */
    void (*abandon)(struct resp_task *task);
    struct slot *slot; /* The session's. */
    size_t weight;     /* Bytes that it holds meanwhile, for back pressure; 0 = not known. */
    bool has_yielded;
    bool runs_alone;   /* It writes: later commands wait for it. */
    bool watches_keys; /* It tells of what is yet to happen: it ends when rights are taken away. */
};

/* The reply is there. The caller frees the task. */
void resp_task_ended(struct resp_task *task, struct bytes printed);
/* Lets the node serve others: `run` is called again when the session is next resumed. */
void resp_task_yield(struct resp_task *task);
/* Runs the first task that has yielded, if there is one. */
void resp_tasks_resume(struct resp_session *resp);

#endif
