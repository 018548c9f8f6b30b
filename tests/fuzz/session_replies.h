/* The replies of session_fuzz.c's fake node. */
#ifndef Q_TESTS_FUZZ_SESSION_REPLIES_H
#define Q_TESTS_FUZZ_SESSION_REPLIES_H

#include "db/pubsub/logged_messages.h"
#include "db/reply.h"
#include "db/transaction.h"
#include "node/context/change_page.h"

/* Two pages, the second of which is the last one. */
static void make_page(const struct request *request, struct buf *out)
{
    const bool has_values = (request->flags & REQUEST_SCAN_VALUES) != 0;
    reply_array(out, 2);
    reply_bulk(out, bytes_of_text(request->a == 0 ? "7" : "0"));
    reply_array(out, has_values ? 3 : 1);
    reply_bulk(out, bytes_of_text("a key"));
    if (has_values) {
        reply_bulk(out, bytes_of_text("\xff"));
        reply_integer(out, 9);
    }
}

/* An empty page of a shard whose log never grows. */
static void make_changes(const struct request *request, struct buf *out)
{
    if ((request->flags & CHANGES_AS_MESSAGES) == 0) {
        change_page_print(&(struct change_page){.next = 9, .first = 2}, out);
        return;
    }
    struct buf page = {0};
    message_page_write(&page, &(struct message_page){.reached = 9, .quiet_ms = 60000});
    reply_bulk(out, buf_bytes(&page));
    buf_deinit(&page);
}

static void make_reply(const struct request *request, struct buf *out);

/* All of it, or the first watched key, or the first command is to blame. */
static void make_all_or_none(const struct request *request, struct buf *out)
{
    const size_t count = transaction_command_count(request);
    if (request->a % 3 == 0) {
        reply_array(out, 1);
        reply_array(out, count);
        for (size_t i = 0; i < count; i++) {
            reply_array(out, 2);
            reply_integer(out, 1);
            reply_integer(out, 9);
        }
        return;
    }
    reply_array(out, 2);
    reply_integer(out, 0);
    if (request->a % 3 == 1) {
        reply_integer(out, 9);
    } else {
        reply_error(out, "WRONGTYPE", "not that");
    }
}

/* A reply that depends on the request alone, of every shape there is. */
static void make_reply(const struct request *request, struct buf *out)
{
    if (request->op == OP_CHANGES) { /* It has flags of its own. */
        make_changes(request, out);
        return;
    }
    if ((request->flags & REQUEST_SAY_VERSION) != 0) {
        struct request plain = *request;
        plain.flags &= ~(uint32_t)REQUEST_SAY_VERSION;
        reply_array(out, 2);
        make_reply(&plain, out);
        reply_integer(out, 9);
        return;
    }
    if ((request->flags & REQUEST_IF_VERSION) != 0 && request->b % 2 != 0) {
        reply_nil(out);
        return;
    }
    if ((request->flags & REQUEST_ALL_OR_NONE) != 0) {
        make_all_or_none(request, out);
        return;
    }
    if (request->op == OP_NOTHING) {
        reply_status(out, "OK");
    } else if (request->op == OP_SCAN) {
        make_page(request, out);
    } else if (request->op == OP_VERSIONS) {
        reply_array(out, request->arg_count);
        for (size_t i = 0; i < request->arg_count; i++) {
            reply_integer(out, (int64_t)request->args[i].size);
        }
    } else if (request->op == OP_EXEC && request->a % 2 == 0) {
        reply_array(out, transaction_command_count(request));
        for (size_t i = 0; i < transaction_command_count(request); i++) {
            reply_bulk(out, transaction_command(request, i));
        }
    } else if (request->arg_count == 0 || request->op == OP_EXEC) {
        reply_nil(out);
    } else if (op_writes(request->op)) {
        reply_integer(out, (int64_t)request->arg_count + request->a / 2);
    } else {
        reply_array(out, request->arg_count);
        for (size_t i = 0; i < request->arg_count; i++) {
            reply_bulk(out, request->args[i]);
        }
    }
}

#endif
