#include "front/resp/commands/config_change.h"

#include "base/os/heap.h"
#include "front/pubsub/notifier.h"
#include "front/resp/handlers.h"
#include "front/resp/session.h"

struct config_change {
    struct resp_task base;
    struct list link; /* In front->config_changes. */
};

bool config_sets_notifications(const struct call *call)
{
    bool has_name = false;
    for (size_t i = 2; i < call->arg_count; i += 2) {
        has_name |= bytes_equal_word(call->args[i], "NOTIFY-KEYSPACE-EVENTS");
    }
    return has_name && bytes_equal_word(call->args[1], "SET");
}

static void run(struct resp_task *base)
{
    struct list *waiting = &base->slot->resp->session->front->config_changes;
    list_append(waiting, &LIST_ITEM(base, struct config_change, base)->link);
}

static void abandon(struct resp_task *base)
{
    struct config_change *change = LIST_ITEM(base, struct config_change, base);
    list_remove(&change->link);
    heap_free(change);
}

struct resp_task *start_config_change(struct call *call)
{
    call_answer(call);
    if (bytes_has_prefix(buf_bytes(call->out), bytes_of_text("-")) ||
        notifiers_have_started(call->resp->session->front)) {
        return NULL;
    }
    buf_clear(call->out);
    struct config_change *change = heap_alloc(sizeof *change);
    change->base = (struct resp_task){.run = run, .abandon = abandon, .runs_alone = true};
    return &change->base;
}

void config_changes_turn(struct front *front)
{
    struct list *waiting = &front->config_changes;
    while (!list_is_empty(waiting) && notifiers_have_started(front)) {
        struct config_change *change = LIST_ITEM(waiting->next, struct config_change, link);
        resp_task_ended(&change->base, bytes_of_text("+OK\r\n"));
        abandon(&change->base);
    }
}
