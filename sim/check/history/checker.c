#include "sim/check/history/checker.h"

#include "base/check.h"
#include "base/os/heap.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

/* An invocation or a return, for sorting by time. */
struct moment {
    uint64_t at;
    uint64_t order;
    size_t op;
    bool is_return;
};

static int by_time(const void *left, const void *right)
{
    const struct moment *a = left;
    const struct moment *b = right;
    if (a->at != b->at) {
        return a->at < b->at ? -1 : 1;
    }
    return a->order < b->order ? -1 : a->order > b->order;
}

static int by_key(const void *left, const void *right)
{
    const struct timed_op *a = left;
    const struct timed_op *b = right;
    const int order = bytes_compare(a->of->key, b->of->key);
    if (order != 0) {
        return order;
    }
    return a->started < b->started ? -1 : a->started > b->started;
}

void timeline_init(struct timeline *timeline, const struct history *history)
{
    struct moment *moments = heap_alloc(2 * history->count * sizeof *moments);
    timeline->ops = heap_alloc(history->count * sizeof *timeline->ops);
    timeline->count = history->count;
    size_t count = 0;
    for (size_t i = 0; i < history->count; i++) {
        const struct operation *o = &history->operations[i];
        timeline->ops[i] =
            (struct timed_op){.of = o, .ended = STAMP_NEVER, .given_up = STAMP_NEVER};
        moments[count++] = (struct moment){.at = o->invoked_at, .order = o->invoked_order, .op = i};
        if (o->outcome != HISTORY_PENDING) {
            moments[count++] = (struct moment){
                .at = o->returned_at, .order = o->returned_order, .op = i, .is_return = true};
        }
    }
    qsort(moments, count, sizeof *moments, by_time);
    for (size_t i = 0; i < count; i++) {
        struct timed_op *op = &timeline->ops[moments[i].op];
        if (!moments[i].is_return) {
            op->started = i;
            continue;
        }
        op->given_up = i;
        if (op->of->outcome != HISTORY_UNKNOWN) {
            op->ended = i;
        }
    }
    heap_free(moments);
    qsort(timeline->ops, timeline->count, sizeof *timeline->ops, by_key);
}

void timeline_deinit(struct timeline *timeline)
{
    heap_free(timeline->ops);
    *timeline = (struct timeline){0};
}

bool timeline_next(const struct timeline *timeline, size_t *at, struct key_history *out_history)
{
    Q_CHECK(*at <= timeline->count);
    const size_t first = *at;
    if (first == timeline->count) {
        return false;
    }
    const struct bytes key = timeline->ops[first].of->key;
    while (*at < timeline->count && bytes_equal(timeline->ops[*at].of->key, key)) {
        (*at)++;
    }
    *out_history =
        (struct key_history){.key = key, .ops = &timeline->ops[first], .count = *at - first};
    return true;
}

bool kind_is_read(enum history_kind kind)
{
    return kind == HISTORY_READ || kind == HISTORY_RANGE;
}

/* Selects the last bytes of long contents for display, since the newest element is usually the one
 * of interest. */
static int shown(struct bytes bytes, const char **out)
{
    const size_t size = bytes.size < 48 ? bytes.size : 48;
    *out = size == 0 ? "" : (const char *)bytes.data + (bytes.size - size);
    return (int)size;
}

const char *timed_op_text(const struct timed_op *op, char *out, size_t size)
{
    static const char *const kinds[HISTORY_KINDS] = {
        "GET", "SET", "SET-IFEQ", "DEL", "APPEND", "RPUSH", "LRANGE", "INCRBY", "SET-NX", "EXPIRY"};
    static const char *const outcomes[] = {"pending", "ok", "failed", "unknown"};
    const struct operation *o = op->of;
    const char *argument = NULL;
    const char *expected = NULL;
    const char *result = NULL;
    const int argument_size = shown(o->argument, &argument);
    const int expected_size = shown(o->expected, &expected);
    const int result_size = shown(o->result, &result);
    (void)snprintf(out, size, "[client %u %s(%.*s%s%.*s) = %s%s%s%.*s, %llu..%llu]", o->client,
                   kinds[o->kind], expected_size, expected, expected_size > 0 ? "->" : "",
                   argument_size, argument, outcomes[o->outcome], o->absent ? " absent" : "",
                   result_size > 0 ? " " : "", result_size, result,
                   (unsigned long long)o->invoked_at, (unsigned long long)o->returned_at);
    return out;
}

struct verdict verdict_ok(void)
{
    return (struct verdict){.ok = true};
}

struct verdict verdict_bad(const char *format, ...)
{
    struct verdict verdict = {.ok = false};
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(verdict.reason, sizeof verdict.reason, format, arguments);
    va_end(arguments);
    return verdict;
}
