/* Turns the reply to an atomic batch's transaction into the HTTP answer. */
#include "db/text/version_text.h"
#include "front/http/answer.h"
#include "front/http/keys/batch.h"
#include "front/http/refusal.h"

#include <stdio.h>

/* Returns the index of the operation that has the transaction's condition number `watch`. */
static size_t find_condition(const struct batch *batch, size_t watch)
{
    size_t at = 0;
    for (; at < batch->count; at++) {
        const bool has_condition = (batch->operations[at].flags & REQUEST_IF_VERSION) != 0;
        if (has_condition && watch-- == 0) {
            break;
        }
    }
    return at;
}

static void answer_changed(struct http_session *http,
                           const struct batch *batch,
                           size_t watch,
                           hlc_time hlc)
{
    const struct dot version = {.hlc = hlc, .origin = ORIGIN_RAFT};
    char text[VERSION_TEXT_SIZE] = "";
    char detail[VERSION_TEXT_SIZE + 40];
    if (hlc != 0) {
        version_print(version, text);
    }
    (void)snprintf(detail, sizeof detail, "operations[%zu] %s", find_condition(batch, watch), text);
    http_answer_error(http, 412, "condition_failed", http_condition_why(version),
                      bytes_of_text(detail));
}

void batch_refuse_atomic(struct http_session *http, size_t place, struct bytes error)
{
    const struct http_refusal refusal = http_refusal_of(error);
    char detail[400];
    (void)snprintf(detail, sizeof detail, "operations[%zu] %.*s", place,
                   (int)(error.size < 300 ? error.size : 300), (const char *)error.data);
    http_answer_error(http, refusal.status, refusal.error, refusal.message, bytes_of_text(detail));
}

/* The reply is [[replies]] on success, or else the index and cause of the failure
 * (db/transaction.h). */
void batch_answer_atomic(struct http_session *http, struct batch *batch, struct bytes reply)
{
    struct reader r = reader_of(reply);
    struct reply_item item = {0};
    struct reply_item first = {0};
    const bool is_read = reply_read(&r, &item);
    if (is_read && item.kind == REPLY_ERROR) {
        http_refuse(http, item.bytes);
        return;
    }
    if (!is_read || item.kind != REPLY_ARRAY || !reply_read(&r, &first)) {
        http_answer_error(http, 500, "internal", "the node gave no answer", bytes_of(NULL, 0));
        return;
    }
    if (item.integer == 1) {
        for (size_t i = 0; i < batch->count; i++) {
            struct batch_operation *operation = &batch->operations[i];
            /* All conditions were checked beforehand, so a nil reply does not mean that one
             * failed. */
            const struct http_outcome outcome =
                http_outcome_read(&r, REQUEST_SAY_VERSION, (struct dot){0});
            batch_note(batch, operation, &outcome);
        }
        batch_answer(http, batch);
        return;
    }
    (void)reply_read(&r, &item);
    if (item.kind == REPLY_ERROR) {
        batch_refuse_atomic(http, (size_t)first.integer, item.bytes);
    } else {
        answer_changed(http, batch, (size_t)first.integer, (hlc_time)item.integer);
    }
}
