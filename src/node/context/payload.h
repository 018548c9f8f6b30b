/* Shared, immutable bytes with a reference count, which hold the contents of log entries.
 *
 * An encoded request is written once into a payload. The log and the waiting request then refer to
 * the payload without copying it. Only one thread uses payloads, so the count is not atomic.
 */
#ifndef Q_NODE_CONTEXT_PAYLOAD_H
#define Q_NODE_CONTEXT_PAYLOAD_H

#include "base/bytes.h"

struct payload {
    uint32_t references;
    size_t size;
    uint8_t data[];
};

/* Returns a payload with one reference and uninitialised contents. The caller releases it with
 * payload_unref. */
struct payload *payload_new(size_t size);
/* As payload_new, with a copy of `bytes`. */
struct payload *payload_copy_of(struct bytes bytes);
struct payload *payload_ref(struct payload *payload);
/* NULL is fine. */
void payload_unref(struct payload *payload);

/* Returns the payload that contains `bytes`, which must begin at the payload's first byte. */
static inline struct payload *payload_of(struct bytes bytes)
{
    return (struct payload *)((uintptr_t)bytes.data - offsetof(struct payload, data));
}

static inline struct bytes payload_bytes(const struct payload *payload)
{
    return (struct bytes){.data = payload->data, .size = payload->size};
}

#endif
