#include "front/resp/task.h"

#include "front/resp/session.h"

void resp_task_yield(struct resp_task *task)
{
    struct resp_session *resp = task->slot->resp;
    task->has_yielded = true;
    resp->yielded_count++;
    session_wake(resp->session);
}

void resp_tasks_resume(struct resp_session *resp)
{
    for (size_t i = 0; resp->yielded_count > 0 && i < resp->slot_capacity; i++) {
        const struct slot *slot = resp->slots[(resp->slot_first + i) % resp->slot_capacity];
        struct resp_task *task = slot != NULL ? slot->task : NULL;
        if (task != NULL && task->has_yielded) {
            task->has_yielded = false;
            resp->yielded_count--;
            task->run(task);
            session_wake(resp->session); /* Other yielded tasks run in a later turn. */
            return;
        }
    }
}
