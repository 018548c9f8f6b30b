/* POST /v1/{keyspace}: several operations in one request (docs/reference/http.md).
 *
 *   [{"op":"put","key":"a","value":"x"}, ...]
 *   {"atomic":true,"operations":[...]}
 *
 * Without `atomic` each is a request of its own and has a result of its own. They take effect in
 * their order as those of a connection do: writes are in flight together, and reads are, never
 * both. With `atomic` they are one transaction (db/transaction.h), which may cross shards: all
 * conditions are compared before the first operation, and one that fails undoes the others.
 *
 * The whole body is understood before anything is done.
 */
#ifndef Q_FRONT_HTTP_KEYS_BATCH_H
#define Q_FRONT_HTTP_KEYS_BATCH_H

#include "front/http/keys/condition.h"
#include "front/http/routes.h"

#define BATCH_OPERATIONS_MAX 1000
/* Of all results: those of further reads are refused. */
#define BATCH_RESULTS_SIZE_MAX ((size_t)16 * 1024 * 1024)

void http_batch_post(struct http_session *http, const struct http_words *words);

/* ---- shared by batch_read.c, batch.c and batch_atomic.c ---- */

struct batch_operation {
    enum op op;
    uint32_t flags;
    int64_t number;    /* a: what is added, or after how many ms the key expires. */
    int64_t condition; /* b */
    struct bytes key;  /* In the batch's memory, ... */
    struct bytes value;
    bool has_value;
    struct buf result; /* Owned: a JSON object, once it is known. */
};

struct batch {
    struct batch_operation *operations; /* Owned. */
    size_t count;
    uint8_t *memory; /* Owned. */
    size_t memory_used;
    size_t size; /* Of operations and memory. */
    size_t results_size;
    bool is_atomic;
    bool reads; /* There is a read, ... */
    bool writes;
};

/* Reads a body. False: answered, and there is nothing to free. */
bool batch_read(struct http_session *http,
                const struct cluster_keyspace *keyspace,
                struct batch *out_batch);
void batch_deinit(struct batch *batch);
/* The request of an operation; `args` is for two. */
struct request batch_request(const struct batch_operation *operation, struct bytes args[2]);
/* Notes the result of an operation, or that its value would be too much. */
void batch_note(struct batch *batch,
                struct batch_operation *operation,
                const struct http_outcome *outcome);
/* Answers with all results. */
void batch_answer(struct http_session *http, struct batch *batch);

/* Does all as one transaction; takes over the batch (batch_atomic.c). */
void batch_begin_atomic(struct http_session *http,
                        const struct cluster_keyspace *keyspace,
                        struct batch *batch);

#endif
