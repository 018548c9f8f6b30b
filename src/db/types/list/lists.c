/* Commands on the ends of a list and on its indexes. Those that search it are in search.c. */
#include "base/err.h"
#include "db/machine/notify.h"
#include "db/text/timeout.h"
#include "db/types/encodings.h"
#include "db/types/list/list_store.h"

static bool open_list(struct list_store *list,
                      struct machine *machine,
                      const struct request *request,
                      struct buf *reply)
{
    return list_store_open(list, machine, request->args[0], request->flags, reply);
}

int list_push(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct list_store list;
    if (!open_list(&list, machine, request, reply)) {
        return list_store_close(&list);
    }
    if (list_store_count(&list) == 0 && (request->flags & REQUEST_XX) != 0) {
        reply_integer(reply, 0);
        return list_store_close(&list);
    }
    for (size_t i = 1; i < request->arg_count; i++) {
        list_store_push(&list, request->op == OP_RPUSH ? LIST_RIGHT : LIST_LEFT, request->args[i]);
    }
    reply_integer(reply, (int64_t)list_store_count(&list));
    list_store_save(&list);
    return list_store_close(&list);
}

/* ---- popping ---- */

/* Moves up to `wanted` elements into an array in the reply. If they do not fit, nothing changes,
 * and an error replaces the reply from `start` on. */
static void pop_array(
    struct list_store *list, enum list_end end, uint64_t wanted, size_t start, struct buf *reply)
{
    const uint64_t length = list_store_count(list);
    const uint64_t count = wanted < length ? wanted : length;
    reply_array(reply, count);
    const size_t limit = buf_size(reply) + WRITE_REPLY_SIZE_MAX;
    struct bytes element;
    for (uint64_t i = 0; i < count && buf_size(reply) <= limit; i++) {
        if (!list_store_at(list, end == LIST_LEFT ? i : length - 1 - i, &element)) {
            return;
        }
        reply_bulk(reply, element);
    }
    if (buf_size(reply) > limit) {
        buf_chop_to(reply, start);
        reply_error(reply, "TOOBIG", "the reply would exceed 32 MiB; ask for fewer elements");
    } else if (count > 0 || list->has_rows) { /* In release 0.1.0 an empty pop writes. */
        list_store_drop(list, end, count);
        list_store_save(list);
    }
}

static bool peek_element(struct list_store *list, enum list_end end, struct bytes *out_element)
{
    return list_store_at(list, end == LIST_LEFT ? 0 : list_store_count(list) - 1, out_element);
}

int list_pop(struct machine *machine, const struct request *request, struct buf *reply)
{
    const enum list_end end = request->op == OP_LPOP ? LIST_LEFT : LIST_RIGHT;
    struct list_store list;
    struct bytes element;
    if (!open_list(&list, machine, request, reply)) {
        return list_store_close(&list);
    }
    if (list_store_count(&list) == 0) {
        reply_nil(reply);
    } else if (request->a >= 0) {
        pop_array(&list, end, (uint64_t)request->a, buf_size(reply), reply);
    } else if (peek_element(&list, end, &element)) {
        reply_bulk(reply, element);
        list_store_drop(&list, end, 1);
        list_store_save(&list);
    }
    return list_store_close(&list);
}

static bool read_end(struct bytes word, enum list_end *out_end, struct buf *reply)
{
    *out_end = bytes_equal_word(word, "LEFT") ? LIST_LEFT : LIST_RIGHT;
    return *out_end == LIST_LEFT || bytes_equal_word(word, "RIGHT") || parse_syntax_error(reply);
}

int list_pop_first(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct multi_pop pop;
    if (!parse_multi_pop(request, "LEFT", "RIGHT", &pop, reply)) {
        return Q_OK;
    }
    const enum list_end end = pop.is_from_back ? LIST_RIGHT : LIST_LEFT;
    for (size_t i = 0; i < pop.key_count; i++) {
        const struct bytes key = pop.keys[i];
        struct list_store list;
        if (!list_store_open(&list, machine, key, 0, reply)) {
            return list_store_close(&list);
        }
        if (list_store_count(&list) > 0) {
            const size_t start = buf_size(reply);
            reply_array(reply, 2);
            reply_bulk(reply, key);
            notify_event(machine, end == LIST_LEFT ? "lpop" : "rpop", key);
            pop_array(&list, end, (uint64_t)pop.count, start, reply);
            return list_store_close(&list);
        }
        (void)list_store_close(&list); /* No error: it opened, and nothing was read. */
    }
    reply_nil_array(reply);
    return Q_OK;
}

/* ---- moving ---- */

/* `target` may be `source`. */
static void move_element(struct list_store *source,
                         enum list_end from,
                         struct list_store *target,
                         enum list_end to,
                         struct buf *reply)
{
    struct bytes element;
    if (!peek_element(source, from, &element)) {
        return;
    }
    reply_bulk(reply, element);
    list_store_drop(source, from, 1);
    list_store_push(target, to, element);
    list_store_save(target);
    if (source != target) {
        list_store_save(source);
    }
    notify_event(source->machine, to == LIST_LEFT ? "lpush" : "rpush", target->key);
    notify_event(source->machine, from == LIST_LEFT ? "lpop" : "rpop", source->key);
}

int list_move(struct machine *machine, const struct request *request, struct buf *reply)
{
    const struct bytes *args = request->args;
    const bool names_ends =
        request->op == command_rows[CMD_LMOVE].op || request->op == command_rows[CMD_BLMOVE].op;
    const bool has_timeout = request->op == command_rows[CMD_BLMOVE].op ||
                             request->op == command_rows[CMD_BRPOPLPUSH].op;
    enum list_end from = LIST_RIGHT;
    enum list_end to = LIST_LEFT;
    uint64_t timeout_ms = 0;
    if ((names_ends && !(read_end(args[2], &from, reply) && read_end(args[3], &to, reply))) ||
        (has_timeout && !parse_timeout(args[request->arg_count - 1], &timeout_ms, reply))) {
        return Q_OK;
    }
    struct list_store source;
    struct list_store target = {0};
    if (!list_store_open(&source, machine, args[0], 0, reply)) {
        return list_store_close(&source);
    }
    if (list_store_count(&source) == 0) {
        reply_nil(reply);
    } else if (bytes_equal(args[0], args[1])) {
        move_element(&source, from, &source, to, reply);
    } else if (list_store_open(&target, machine, args[1], 0, reply)) {
        move_element(&source, from, &target, to, reply);
    }
    const int target_err = list_store_close(&target);
    const int err = list_store_close(&source);
    return err != Q_OK ? err : target_err;
}

/* ---- by index ---- */

/* Turns Redis' inclusive, maybe negative bounds into [first, end) of [0, count). */
static bool range_clamp(const struct request *request,
                        uint64_t count,
                        uint64_t *out_first,
                        uint64_t *out_end)
{
    const int64_t size = (int64_t)count;
    int64_t start = request->a < 0 ? request->a + size : request->a;
    int64_t stop = request->b < 0 ? request->b + size : request->b;
    start = start < 0 ? 0 : start;
    stop = stop >= size ? size - 1 : stop;
    if (start > stop || start >= size) {
        return false;
    }
    *out_first = (uint64_t)start;
    *out_end = (uint64_t)stop + 1;
    return true;
}

int list_range(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct list_store list;
    uint64_t first = 0;
    uint64_t end = 0;
    if (!open_list(&list, machine, request, reply)) {
        return list_store_close(&list);
    }
    if (!list.exists && (request->flags & REQUEST_EMPTY_LIST) != 0) {
        reply_nil(reply);
    } else if (!range_clamp(request, list_store_count(&list), &first, &end)) {
        reply_array(reply, 0);
    } else {
        /* The caller replaces a larger reply by an error. */
        const size_t size_max = machine->is_applying ? WRITE_REPLY_SIZE_MAX : REPLY_SIZE_MAX;
        reply_array(reply, (size_t)(end - first));
        list_store_print(&list, first, end, size_max, reply);
    }
    return list_store_close(&list);
}

int list_length(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct list_store list;
    if (open_list(&list, machine, request, reply)) {
        reply_integer(reply, (int64_t)list_store_count(&list));
    }
    return list_store_close(&list);
}

/* A negative index counts from the end. An index before the first element wraps around to a huge
 * value. */
static uint64_t absolute_index(const struct list_store *list, int64_t index)
{
    return (uint64_t)index + (index < 0 ? list_store_count(list) : 0);
}

int list_index(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct list_store list;
    struct bytes element;
    if (!open_list(&list, machine, request, reply)) {
        return list_store_close(&list);
    }
    if (list_store_at(&list, absolute_index(&list, request->a), &element)) {
        reply_bulk(reply, element);
    } else {
        reply_nil(reply);
    }
    return list_store_close(&list);
}

int list_set(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct list_store list;
    if (!open_list(&list, machine, request, reply)) {
        return list_store_close(&list);
    }
    const uint64_t index = absolute_index(&list, request->a);
    if (list_store_count(&list) == 0) {
        reply_error(reply, "ERR", "no such key");
    } else if (index >= list_store_count(&list)) {
        reply_error(reply, "ERR", "index out of range");
    } else {
        list_store_set(&list, index, request->args[1]);
        list_store_save(&list);
        reply_status(reply, "OK");
    }
    return list_store_close(&list);
}

int list_trim(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct list_store list;
    if (!open_list(&list, machine, request, reply)) {
        return list_store_close(&list);
    }
    reply_status(reply, "OK");
    const uint64_t count = list_store_count(&list);
    uint64_t first = 0;
    uint64_t end = 0;
    const bool keeps_some = range_clamp(request, count, &first, &end);
    if (keeps_some && end - first < count) {
        list_store_trim(&list, first, end);
        list_store_save(&list);
    } else if (keeps_some && machine->follows_version_4) {
        list_store_save(&list); /* WATCH and notifications see a write, as in Redis. */
    }
    const int err = list_store_close(&list);
    return err == Q_OK && !keeps_some && count > 0 ? key_delete_one(machine, request->args[0], NULL)
                                                   : err;
}

/* ---- parsers (encodings.h) ---- */

bool parse_pop(struct parse *parse)
{
    parse->request->arg_count = 1;
    parse->request->a = -1; /* One element, not an array. */
    if (parse->arg_count == 2) {
        return true;
    }
    parse->adapt = adapt_nil_to_nil_array;
    return parse->arg_count > 3
               ? parse_wrong_arity(parse)
               : parse_count(parse->args[2], NOT_POSITIVE, &parse->request->a, parse->error);
}
