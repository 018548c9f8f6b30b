/* POST /v1/{keyspace}: several operations in one request (docs/reference/http.md).
 *
 *   [{"op":"put","key":"a","value":"x"}, ...]
 *   {"atomic":true,"operations":[...]}
 *
 * The operations become commands, and run like a Redis client's pipeline (front/resp/dispatch.h),
 * each with its own result. With `atomic` they are queued as after MULTI: all conditions are
 * compared before the first operation, and an operation that fails undoes the others.
 *
 * The whole body is validated before any operation runs.
 */
#ifndef Q_FRONT_HTTP_KEYS_BATCH_H
#define Q_FRONT_HTTP_KEYS_BATCH_H

#include "db/command.h"
#include "front/http/keys/condition.h"
#include "front/http/routes.h"

#define BATCH_OPERATIONS_MAX 1000
/* Limit on the total size of the results. Reads beyond it are refused. */
#define BATCH_RESULTS_SIZE_MAX ((size_t)16 * 1024 * 1024)

void http_batch_post(struct http_session *http, const struct http_words *words);

/* ---- shared by batch_read.c, batch.c and batch_atomic.c ---- */

struct batch_operation {
    const struct command *command;
    uint32_t flags;
    int64_t number;    /* request.a: the increment, or the time to live in ms. */
    int64_t condition; /* request.b: the version that the key must have. */
    struct bytes key;  /* `key` and `value` point into batch.memory. */
    struct bytes value;
    bool has_value;
    struct buf result; /* Owned: a JSON object, once it is known. */
};

struct batch {
    struct batch_operation *operations; /* Owned. */
    size_t count;
    uint8_t *memory; /* Owned. */
    size_t memory_used;
    size_t size; /* Bytes allocated for `operations` and `memory`. */
    size_t results_size;
    bool is_atomic;
    bool reads; /* The batch has at least one read. */
    bool writes;
};

/* Parses the request's body. Returns false after answering with an error; nothing needs freeing
 * then. */
bool batch_read(struct http_session *http,
                const struct cluster_keyspace *keyspace,
                struct batch *out_batch);
void batch_deinit(struct batch *batch);
/* Records an operation's result. In a batch without writes, a value that would exceed
 * BATCH_RESULTS_SIZE_MAX is replaced by an error. */
void batch_note(struct batch *batch,
                struct batch_operation *operation,
                const struct http_outcome *outcome);
/* Answers with all results. */
void batch_answer(struct http_session *http, struct batch *batch);

/* Answers an atomic batch, from the reply to its EXEC (batch_atomic.c). */
void batch_answer_atomic(struct http_session *http, struct batch *batch, struct bytes reply);
/* Answers that the operation at `place` stopped an atomic batch with that error. */
void batch_refuse_atomic(struct http_session *http, size_t place, struct bytes error);

#endif
