/* What a read answers, from the version that was found. */
#include "base/check.h"
#include "core/hlc/hlc.h"
#include "db/machine/machine_private.h"
#include "node/leaderless/copy_time.h"
#include "node/leaderless/merging.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/round_parts.h"

static void reply_value(const struct cells_view *view, struct bytes text, struct buf *reply)
{
    if (view->kind == CELLS_STRING) {
        reply_bulk(reply, text);
    } else {
        reply_nil(reply);
    }
}

/* Without any cell when it is a plain version. */
static struct cells cells_in(const struct leaderless_record *found)
{
    struct cells cells = {0};
    if (found->is_merged) {
        (void)cells_read(found->value, &cells);
    }
    return cells;
}

/* The newest first, which is `shown`: what GET returns, with counts added. Of more than a context
 * or a reply holds, the newest that fit; once they are replaced the next read shows the others. */
static void reply_siblings(const struct leaderless_record *found,
                           const struct cells_view *view,
                           struct bytes shown,
                           hlc_time now,
                           struct buf *reply)
{
    const struct cells cells = cells_in(found);
    struct cells_context context;
    struct bytes texts[CELLS_SIBLINGS_MAX] = {{0}};
    char text[CELLS_CONTEXT_TEXT_MAX];
    cells_context_of(&cells, now, &context);
    struct reader r = reader_of(cells.bytes);
    struct cell cell;
    size_t count = 0;
    size_t size = 0;
    while (count < context.count && cells_next(&r, &cell)) {
        if (cell.kind == CELL_SIBLING && !cell.is_gone &&
            dot_compare(cell.born, context.dots[count]) == 0) {
            texts[count++] = cell.text;
            size += cell.text.size;
        }
    }
    if (view->kind == CELLS_STRING) {
        count += count == 0;
        texts[count - 1] = shown;
    }
    size_t first = 0;
    for (; size > CELLS_SIBLINGS_SIZE_MAX; first++) {
        size -= texts[first].size;
    }
    context.count -= first;
    memmove(context.dots, context.dots + first, context.count * sizeof context.dots[0]);
    reply_array(reply, 1 + count - first);
    reply_bulk(reply, bytes_of(text, cells_context_print(&context, text)));
    while (count > first) {
        reply_bulk(reply, texts[--count]);
    }
}

/* The key has a value, and one that the command is not for. */
static bool is_wrong_type(enum op op, const struct cells_view *view)
{
    const bool is_for_any = op == OP_EXISTS || op == OP_TYPE || op == OP_TTL || op == OP_MGET;
    return !is_for_any && view->kind != CELLS_NOTHING && view->kind != merging_kind_for(op);
}

void round_reply(const struct round *round,
                 const struct leaderless_record *found,
                 uint64_t now_ms,
                 struct buf *reply)
{
    const struct request *request = &round->request->request;
    const enum op op = request->op;
    struct cells_view view;
    char number[24];
    merging_view(found, hlc_from_ms(now_ms), &view);
    const bool is_there = view.kind != CELLS_NOTHING;
    const struct bytes text = cells_text(&view, number);
    if (is_wrong_type(op, &view)) {
        reply_wrong_type(reply);
    } else if (op == OP_GET) {
        reply_value(&view, text, reply);
    } else if (op == OP_MGET) {
        reply_array(reply, 1);
        reply_value(&view, text, reply);
    } else if (op == OP_EXISTS) {
        reply_integer(reply, is_there);
    } else if (op == OP_STRLEN) {
        reply_integer(reply, (int64_t)text.size);
    } else if (op == OP_TYPE) {
        reply_status(reply, cells_kind_name(view.kind));
    } else if (op == OP_GETRANGE) {
        reply_bulk(reply, string_part(text, request));
    } else if (op == OP_SIBLINGS) {
        reply_siblings(found, &view, text, hlc_from_ms(now_ms), reply);
    } else if (merging_kind_for(op) != CELLS_STRING) {
        const struct request whole = round->request->request;
        const struct cells cells = cells_in(found);
        round_reply_elements(&whole, cells_parts_of(&cells, &view, hlc_from_ms(now_ms)), reply);
    } else {
        Q_CHECK(op == OP_TTL); /* keyspace_admits lets nothing else in. */
        const uint64_t lead_ms =
            (request->flags & REQUEST_ABSOLUTE) != 0 ? round->copies->copy_time.lead_ms : 0;
        const uint64_t expires_ms = copy_time_to_real(hlc_to_ms(view.expires), lead_ms);
        reply_integer(reply, is_there ? expiry_left(request, expires_ms, now_ms) : -2);
    }
}
