/* Q.WATCH: lists the keys that have changed since a position, optionally waiting for a change. */
#include "base/os/heap.h"
#include "front/http/long_poll.h"
#include "front/resp/causal.h"
#include "front/resp/handlers.h"
#include "front/resp/session.h"
#include "front/resp/task.h"

struct feed_task {
    struct resp_task base;
    struct feed feed;
};

static void abandon(struct resp_task *base)
{
    struct feed_task *task = LIST_ITEM(base, struct feed_task, base);
    feed_deinit(&task->feed);
    heap_free(task);
}

/* [position, [[key, change, version] ...], 1 when changes were missed] */
static void on_done(struct feed *feed, struct bytes error)
{
    struct feed_task *task = feed->owner;
    struct buf out = {0};
    if (error.size > 0) {
        resp_print_error(&out, error);
    } else {
        struct buf position = {0};
        struct reader r = reader_of(buf_bytes(&feed->found));
        struct change_event event;
        feed_print_position(feed, &position);
        resp_print_array(&out, 3);
        resp_print_bulk(&out, buf_bytes(&position));
        resp_print_array(&out, feed->found_count);
        while (change_event_read(&r, &event)) {
            resp_print_array(&out, 3);
            resp_print_bulk(&out, event.key);
            resp_print_bulk(&out, event.name);
            resp_print_integer(&out, (int64_t)event.version.hlc);
        }
        resp_print_integer(&out, feed->has_missed);
        buf_deinit(&position);
    }
    resp_task_ended(&task->base, buf_bytes(&out));
    buf_deinit(&out);
    abandon(&task->base);
}

static void run(struct resp_task *base)
{
    long_poll_start(base->slot->resp->session, &LIST_ITEM(base, struct feed_task, base)->feed);
}

/* FROM position, COUNT count, WAIT ms; false after printing an error. */
static bool take_options(struct call *call, struct feed *feed, struct bytes *out_position)
{
    for (size_t i = 2; i < call->arg_count; i += 2) {
        int64_t number = 0;
        if (i + 1 == call->arg_count) {
            return call_syntax_error(call);
        }
        if (bytes_equal_word(call->args[i], "FROM")) {
            *out_position = call->args[i + 1];
            continue;
        }
        const bool is_count = bytes_equal_word(call->args[i], "COUNT");
        if (!is_count && !bytes_equal_word(call->args[i], "WAIT")) {
            return call_syntax_error(call);
        }
        const int64_t most = is_count ? FEED_COUNT_MAX : FEED_WAIT_MS_MAX;
        if (!call_integer(call, call->args[i + 1], &number)) {
            return false;
        }
        if (number < is_count || number > most) {
            resp_print_error_format(call->out, "ERR", "%s must be %d to %lld",
                                    is_count ? "COUNT" : "WAIT", is_count, (long long)most);
            return false;
        }
        if (is_count) {
            feed->count_max = (size_t)number;
        } else {
            feed->wait_ms = (uint64_t)number;
        }
    }
    return true;
}

struct resp_task *start_q_watch(struct call *call)
{
    struct feed_task *task = heap_alloc(sizeof *task);
    task->base = (struct resp_task){.run = run, .abandon = abandon, .watches_keys = true};
    task->feed = (struct feed){.front = call->resp->session->front,
                               .keyspace = call->keyspace->id,
                               .count_max = FEED_COUNT_DEFAULT,
                               .token = resp_causal_token(call->resp),
                               .done = on_done,
                               .owner = task};
    struct bytes position = {0};
    if (!take_options(call, &task->feed, &position)) {
        heap_free(task);
        return NULL;
    }
    if (!feed_init(&task->feed, call->args[1], position)) {
        resp_print_error_format(call->out, "ERR",
                                "that is no position of this cluster: Q.WATCH returns one");
        heap_free(task);
        return NULL;
    }
    return &task->base;
}
