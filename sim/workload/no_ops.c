#include "sim/workload/no_ops.h"

#include <stdio.h>

enum history_kind no_ops_draw_kind(struct prng *prng)
{
    static const enum history_kind KINDS[] = {
        HISTORY_READ, HISTORY_READ, HISTORY_READ,   HISTORY_WRITE,  HISTORY_CAS,
        HISTORY_ADD,  HISTORY_ADD,  HISTORY_DELETE, HISTORY_DELETE, HISTORY_ADD};
    return KINDS[prng_below(prng, sizeof KINDS / sizeof KINDS[0])];
}

void no_ops_draw_shape(struct prng *prng, struct operation *operation)
{
    static const enum operation_wrapper WRAPPERS[] = {WRAPPER_SCRIPT, WRAPPER_MULTI, WRAPPER_NONE,
                                                      WRAPPER_NONE};
    if (operation->is_local || operation->asks_version || operation->version[0] != '\0') {
        return;
    }
    const size_t count = sizeof WRAPPERS / sizeof WRAPPERS[0] - !operation_writes(operation);
    operation->wrapper = WRAPPERS[prng_below(prng, count)];
    /* A bare read obeys the connection's level. Everything else must stay linearizable. */
    if ((operation_writes(operation) || operation->wrapper != WRAPPER_NONE) &&
        prng_chance(prng, 1, 4)) {
        operation->connection_level = prng_chance(prng, 1, 2) ? "local" : "causal";
    }
}

enum operation_wrapper no_ops_wrapper(const struct operation *operation)
{
    return operation->reuses_id || operation->asks_outcome ? WRAPPER_NONE : operation->wrapper;
}

/* The level is reset only before the next operation: a node logs a request that is followed by
 * more input. */
size_t no_ops_encode_before(const struct operation *operation, const char **level, struct buf *out)
{
    size_t count = 0;
    const char *wanted =
        operation->reuses_id || operation->asks_outcome ? NULL : operation->connection_level;
    if (wanted != *level) {
        char text[32];
        (void)snprintf(text, sizeof text, "CLIENT LEVEL %s", wanted != NULL ? wanted : "default");
        resp_append_words(out, text);
        *level = wanted;
        count++;
    }
    if (no_ops_wrapper(operation) == WRAPPER_MULTI) {
        resp_append_words(out, "MULTI");
        count += 2; /* OK and QUEUED. */
    }
    return count;
}

void no_ops_encode_after(const struct operation *operation, struct buf *out)
{
    if (no_ops_wrapper(operation) == WRAPPER_MULTI) {
        char text[sizeof operation->request_id + 16];
        (void)snprintf(text, sizeof text, "EXEC%s%s",
                       operation->request_id[0] != '\0' ? " REQID " : "", operation->request_id);
        resp_append_words(out, text);
    }
}

size_t no_ops_header_size(const struct operation *operation, struct bytes reply)
{
    const struct bytes header = bytes_of_text("*1\r\n");
    return no_ops_wrapper(operation) == WRAPPER_MULTI && reply.size >= header.size &&
                   bytes_equal(bytes_of(reply.data, header.size), header)
               ? header.size
               : 0;
}
