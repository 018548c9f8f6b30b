/* Checks that each key's writes have one order that explains all reads.
 *
 * An operation belongs to a session. Its "past" is its causal dependencies: what that session had
 * written or read when the operation began, with the pasts of those writes. A write comes after its
 * past, and so does the write that a read returns. A cycle in that order is a stale read, a lost
 * write, or a write that took effect twice. With a session for each client this is causal
 * consistency with convergence. With one session for all clients, it also requires the real-time
 * order of linearizability.
 *
 * A history is one round of a run. It starts from the values on which all replicas had agreed, and
 * is checked at its end, when it is known which writes the faults were allowed to destroy.
 */
#ifndef Q_SIM_CHECK_MODELS_WRITE_ORDER_H
#define Q_SIM_CHECK_MODELS_WRITE_ORDER_H

#include "sim/check/history/history.h"
#include "sim/check/violation.h"

#define ROUND_KEYS         18
#define ORDER_OPS_MAX      512
#define ORDER_SESSIONS_MAX 8
#define ORDER_LIST_MAX     1024
/* Values are numbers from 1, and each is written once. */
#define ORDER_ABSENT 0

enum order_session {
    ORDER_NO_SESSION, /* The operation's past is only the round's starting values. */
    ORDER_CONVERGED,  /* The past is every write that was acknowledged or read. */
    ORDER_SHARED,     /* Shared by all clients. Acknowledged writes are on a majority. */
    ORDER_FIRST_CLIENT
};

enum order_verb { ORDER_GET, ORDER_PUT, ORDER_DELETE, ORDER_APPEND };

/* Which of a key's writes may be lost. Each value includes the losses of those before it. */
enum order_loss {
    ORDER_LOSS_NONE,
    ORDER_LOSS_SINGLE_COPIES, /* This round's writes, unless a majority acknowledged them. */
    ORDER_LOSS_ROUND,         /* All writes of this round. */
    ORDER_LOSS_ALL
};

/* A set of operations, one bit for each index. */
struct order_set {
    uint64_t bits[ORDER_OPS_MAX / 64];
};

struct order_op {
    enum order_verb verb;
    uint32_t key;
    uint32_t session;
    uint32_t value; /* The value written or read; for a list, its last element. */
    uint64_t began_ms;
    /* What the answer to a conditional write says of the key. The caller may set them until the
     * check. */
    bool found_nothing;
    bool found_value;
    /* Private. */
    enum history_outcome outcome;
    size_t begun_before_end; /* The number of operations begun when this one ended. */
    struct order_set past;
    struct order_set earlier; /* For a write: the writes to its key that precede it. */
};

struct write_order {
    struct violation *violation; /* Borrowed. */
    enum order_loss losses[ROUND_KEYS];
    bool deletes_need_value; /* The interface refuses the deletion of an absent key. */
    size_t count;
    struct order_op ops[ORDER_OPS_MAX]; /* The first ROUND_KEYS are the starting values. */
    struct order_set sessions[ORDER_SESSIONS_MAX];
    /* The longest list read so far from the one key that is appended to. It spans rounds. */
    size_t list_size;
    uint32_t list[ORDER_LIST_MAX];
};

/* Begins a round. Before the first round, zero `order` and set its `violation`. */
void write_order_start(struct write_order *order, const uint32_t values[ROUND_KEYS]);
/* Records the public fields of `op`, and returns its index. The history must not be full. */
size_t write_order_invoke(struct write_order *order, const struct order_op *op);
/* `value` is the result of a successful read, and is otherwise ignored. */
void write_order_return(struct write_order *order,
                        size_t index,
                        enum history_outcome outcome,
                        uint32_t value);
/* Checks the elements that a read of the list returned against all earlier reads. */
void write_order_read_list(struct write_order *order, const uint32_t *elements, size_t count);
/* Reports the first violation of the round. The list must have been read after the last append. */
void write_order_check(struct write_order *order);
/* Whether a deletion of the key may have taken effect after the write of `value`. */
bool write_order_may_be_deleted(const struct write_order *order, uint32_t key, uint32_t value);

#endif
