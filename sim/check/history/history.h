/* Records a history of client operations, and checks it for consistency.
 *
 * Both the simulator and the tests of real processes use it. Each client invokes one operation at a
 * time. An operation ends OK (with what the client saw), FAILED (it must never take effect) or
 * UNKNOWN (it may take effect at any later time, or never). Times are in any monotonic unit. Two
 * events with the same time are ordered as they were recorded, so record an invocation before the
 * request leaves, and a return after the reply has come.
 */
#ifndef Q_SIM_CHECK_HISTORY_HISTORY_H
#define Q_SIM_CHECK_HISTORY_HISTORY_H

#include "base/bytes.h"
#include "base/os/buf.h"

struct history;

enum history_kind {
    HISTORY_READ,   /* GET: result = value, or absent. */
    HISTORY_WRITE,  /* SET: argument = value (unique per key), no result. */
    HISTORY_CAS,    /* SET IFEQ: expected, argument; result "1" done or "0" refused. */
    HISTORY_DELETE, /* DEL: result "1" or "0". */
    HISTORY_APPEND, /* APPEND: argument = unique token; result = new length in decimal. */
    HISTORY_PUSH,   /* RPUSH: argument = unique element; result = new length in decimal. */
    HISTORY_RANGE,  /* LRANGE 0 -1: result = elements joined by ','. */
    HISTORY_INCR,   /* INCRBY: argument = delta; result = new value. */
    HISTORY_ADD,    /* SET NX: argument; result "1" done or "0" refused. */
    /* Not a client's request, and of unknown outcome for ever: from its invocation on, the key may
     * vanish if its value is `expected`. Record one for each value that was written with a time to
     * live. */
    HISTORY_EXPIRY
};
#define HISTORY_KINDS 10

enum history_outcome {
    HISTORY_PENDING, /* Still open when the history ends; treated as UNKNOWN. */
    HISTORY_OK,
    HISTORY_FAILED,
    HISTORY_UNKNOWN
};

/* A client's request. Values, tokens and elements are unique per key. The tokens of one APPEND key
 * must not be prefixes of each other (end each with a byte that occurs nowhere else in it), and
 * elements hold no ','. Checking is fastest when a key has only register operations (READ, WRITE,
 * CAS, DELETE; with ADD and EXPIRY it takes longer), or APPEND + READ, or PUSH + RANGE, or INCR +
 * READ with positive deltas; other mixtures are checked too, by a search that many UNKNOWN
 * operations on one key make slow. */
struct history_call {
    uint32_t client;
    enum history_kind kind;
    struct bytes key;
    struct bytes argument;
    struct bytes expected; /* CAS and EXPIRY only. */
};

/* The caller frees the result with history_free. */
struct history *history_new(void);
void history_free(struct history *history);

/* Begins an operation; the bytes of `call` are copied. Returns its number. */
size_t history_invoke(struct history *history, const struct history_call *call, uint64_t now);
/* Ends an operation. `absent` means that a READ found no key. `result` is copied. */
void history_return(struct history *history,
                    size_t operation,
                    enum history_outcome outcome,
                    bool absent,
                    struct bytes result,
                    uint64_t now);
size_t history_count(const struct history *history);

/* Writes the history as text, one operation per line, so that it can be saved, read back and
 * inspected. */
void history_write(const struct history *history, struct buf *out);
/* Parses the output of history_write. Returns NULL if it is malformed. The caller owns the
 * result. */
struct history *history_read(struct bytes in);

struct verdict {
    bool ok;
    size_t undecided;  /* Keys on which the linearizability search ran out of steps. */
    char reason[1024]; /* Why it is not ok, or which key is undecided; else empty. */
};

/* Checks linearizability key by key. Keys that only grow are checked by their contents (growing.c).
 * Registers are checked by zones (zones.h) and, if those do not decide, by Wing and Gong's search
 * (search.c). `steps_max` limits the search per key; 0 = 20 million (about 1 GB at worst). */
struct verdict history_check_linearizable(const struct history *history, uint64_t steps_max);

/* Checks lists and appends against a closing read. Every acknowledged element must be in it exactly
 * once, every unknown element at most once, and no failed element at all. Its order must agree with
 * every other read of the key, and each returned length must match the element's position. The
 * closing read is the last successful RANGE (or READ, for APPEND keys) that began after every
 * update of the key had ended; PENDING updates never end, and are not waited for. A key without a
 * closing read fails. */
struct verdict history_check_lists(const struct history *history);

/* No effect of a FAILED operation is ever seen by a read. */
struct verdict history_check_failures(const struct history *history);

/* Runs the checks of failures, lists and linearizability in that order, and returns the first
 * verdict that is not ok. */
struct verdict history_check_all(const struct history *history);

#endif
