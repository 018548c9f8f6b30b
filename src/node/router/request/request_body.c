#include "node/router/request/request_body.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "base/short_bytes.h"
#include "node/context/payload.h"

static void replace_payload(struct node_request *request, struct payload *payload)
{
    const size_t count = request->request.arg_count;
    if (count > REQUEST_INLINE_ARGS && request->heap_args == NULL) {
        request->heap_args = heap_alloc_raw(count * sizeof *request->heap_args);
    }
    request_borrow_from(&request->request, payload_bytes(payload),
                        count > REQUEST_INLINE_ARGS ? request->heap_args : request->inline_args);
    payload_unref(request->payload);
    request->payload = payload;
}

size_t request_body_size(const struct node_request *request)
{
    const size_t count = request->heap_args != NULL ? request->request.arg_count : 0;
    return request->payload->size + count * sizeof *request->heap_args;
}

Q_NOINLINE Q_FLATTEN static void encode(struct node_request *request)
{
    Q_CHECK(request->request.request_id.size == 0 || request->request.request_id.data != NULL);
    struct payload *payload = payload_new(request_encoded_size(&request->request));
    struct writer w = writer_of(payload->data, payload->size);
    request_encode(&request->request, &w);
    Q_CHECK(!w.failed && writer_size(&w) == payload->size);
    replace_payload(request, payload);
}

/* Copies the arguments of a small read into the request itself. Returns false, with the arguments
 * unchanged, for any other request. */
static bool copy_inline(struct node_request *request)
{
    struct request *asked = &request->request;
    if (op_writes(asked->op) || asked->arg_count == 0 || asked->arg_count > REQUEST_INLINE_ARGS ||
        asked->request_id.size > 0 || asked->token.size > 0) {
        return false;
    }
    size_t size = 0;
    for (size_t i = 0; i < asked->arg_count; i++) {
        const struct bytes arg = asked->args[i];
        if (arg.size > sizeof request->inline_bytes - size) {
            return false;
        }
        request->inline_args[i] = short_bytes_copy(request->inline_bytes + size, arg);
        size += arg.size;
    }
    asked->args = request->inline_args;
    request->body_size = size;
    return true;
}

void request_body_take(struct node_request *request)
{
    request->payload = NULL;
    request->heap_args = NULL;
    if (!copy_inline(request)) {
        request_body_encode(request);
    }
}

struct payload *request_body_payload(struct node_request *request)
{
    if (request->payload == NULL) {
        encode(request);
    }
    return request->payload;
}

void request_body_encode(struct node_request *request)
{
    encode(request);
    request->body_size = request_body_size(request);
}

void request_body_copy(struct node_request *request, struct bytes encoded)
{
    replace_payload(request, payload_copy_of(encoded));
    request->body_size = request_body_size(request);
}

void request_body_release(struct node_request *request)
{
    payload_unref(request->payload);
    request->payload = NULL;
    request->is_unlogged = false;
    if (request->heap_args != NULL) {
        heap_free(request->heap_args);
        request->heap_args = NULL;
    }
    request->request.args = NULL;
    request->request.arg_count = 0;
    request->request.token = bytes_of(NULL, 0);
    request->request.request_id.data = NULL;
}
