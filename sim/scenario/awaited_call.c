#include "sim/scenario/awaited_call.h"

void awaited_call_answered(struct node_request *request, struct bytes reply)
{
    struct awaited_call *call = request->owner;
    struct reader r = reader_of(reply);
    struct reply_item item = {.kind = REPLY_ERROR};
    (void)reply_read(&r, &item); /* A malformed reply counts as an error. */
    call->kind = item.kind;
    call->is_done = true;
}
