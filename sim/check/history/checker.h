/* What the history checkers share: a history's operations, grouped by key and placed on one time
 * line.
 *
 * Private to sim/check. The checkers compare stamps instead of times. Stamps number all invocations
 * and returns of the history in the order in which they happened, so no two are equal.
 */
#ifndef Q_SIM_CHECK_HISTORY_CHECKER_H
#define Q_SIM_CHECK_HISTORY_CHECKER_H

#include "sim/check/history/history.h"

/* The stamp of a return that never came: the operation may take effect at any later time. */
#define STAMP_NEVER UINT64_MAX

struct operation {
    uint32_t client;
    enum history_kind kind;
    enum history_outcome outcome;
    bool absent;
    struct bytes key; /* Owned; `argument` and `expected` share its allocation. */
    struct bytes argument;
    struct bytes expected;
    struct bytes result; /* Owned. */
    uint64_t invoked_at;
    uint64_t returned_at;
    uint64_t invoked_order; /* Position among all recorded invocations and returns. */
    uint64_t returned_order;
};

struct history {
    /* Owned. */
    struct operation *operations;
    size_t count;
    size_t capacity;
    uint64_t moments; /* Invocations and returns recorded so far. */
};

/* An operation with its stamps. */
struct timed_op {
    const struct operation *of; /* Borrowed from the history. */
    uint64_t started;           /* Stamp of the invocation. */
    uint64_t ended;             /* STAMP_NEVER for UNKNOWN and PENDING. */
    uint64_t given_up; /* Like `ended`, but for UNKNOWN the stamp at which the client gave up. */
};

/* All operations, sorted by key and then by `started`. */
struct timeline {
    /* Owned. */
    struct timed_op *ops;
    size_t count;
};

/* The operations on one key. Borrowed from the timeline. */
struct key_history {
    struct bytes key;
    const struct timed_op *ops;
    size_t count;
};

void timeline_init(struct timeline *timeline, const struct history *history);
void timeline_deinit(struct timeline *timeline);
/* Returns the history of the key whose operations start at index `*at`, and advances `*at` past
 * them. Returns false at the end. */
bool timeline_next(const struct timeline *timeline, size_t *at, struct key_history *out_history);

static inline bool timed_op_is_ok(const struct timed_op *op)
{
    return op->of->outcome == HISTORY_OK;
}

/* Whether the outcome is UNKNOWN or PENDING, so that the operation may have taken effect. */
static inline bool timed_op_is_unsure(const struct timed_op *op)
{
    return op->of->outcome == HISTORY_UNKNOWN || op->of->outcome == HISTORY_PENDING;
}

bool kind_is_read(enum history_kind kind);
/* Describes the operation in one line, with long values shortened. Returns `out`. */
const char *timed_op_text(const struct timed_op *op, char *out, size_t size);

struct verdict verdict_ok(void);
struct verdict verdict_bad(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* The result of checking a key whose contents only grow; see growing.c. */
enum growing_answer {
    GROWING_OK,
    GROWING_BAD,
    GROWING_UNFIT,    /* Not a growing key: use the search instead. */
    GROWING_UNDECIDED /* Too many ways to fill gaps with UNKNOWN updates. */
};
enum growing_answer growing_check(const struct key_history *key_history,
                                  struct verdict *out_verdict);

/* The kind of a growing key, as inferred from its operations. */
enum growing_kind { GROWING_NONE, GROWING_APPEND, GROWING_LIST, GROWING_COUNTER };
enum growing_kind growing_kind_of(const struct key_history *key_history);

/* Where an element lies in a key's contents: units are bytes for appends, elements for lists and
 * sums for counters. */
struct piece {
    const struct timed_op *op;
    int64_t from;
    int64_t to;
};

/* The result of growing_split. */
enum split {
    SPLIT_OK,
    SPLIT_STRANGE, /* An element that no operation wrote. */
    SPLIT_FAILED,  /* An element written by an operation that FAILED. */
    SPLIT_TWICE    /* An element that occurs twice. */
};

/* Finds the updates whose elements make up the result of the read `whole`, and writes one piece for
 * each, in order. `out_pieces` must have room for key_history->count. Writes a verdict unless it
 * returns SPLIT_OK. */
enum split growing_split(const struct key_history *key_history,
                         enum growing_kind kind,
                         const struct timed_op *whole,
                         struct piece *out_pieces,
                         size_t *out_count,
                         struct verdict *out_verdict);
/* Computes how many units a read saw. Returns false if its result is malformed. */
bool growing_extent(enum growing_kind kind, const struct timed_op *read, int64_t *out_extent);
/* Whether the contents `a` are a prefix of `b`. */
bool growing_is_prefix(enum growing_kind kind, struct bytes a, struct bytes b);

/* A range of a growing key's contents that no known update accounts for. Only updates that started
 * before the stamp `deadline` may fill it. */
struct gap {
    int64_t size;
    uint64_t deadline;
};

/* An update of unknown outcome that no read saw. */
struct spare {
    int64_t size;
    uint64_t started;
};

enum filling { FILLING_FOUND, FILLING_NONE, FILLING_UNDECIDED };

/* Decides whether all gaps can be filled exactly, using each spare update at most once. The gaps'
 * deadlines must not decrease. Sorts `spares`. On FILLING_NONE, `out_gap` is the first gap that
 * cannot be filled, however the earlier gaps are filled. See filling.c. */
enum filling filling_find(const struct gap *gaps,
                          size_t gap_count,
                          struct spare *spares,
                          size_t spare_count,
                          size_t *out_gap);

struct zones;

/* Runs Wing and Gong's search for a linearization; see search.c. `zones` must be those of the same
 * key. */
struct verdict search_check(const struct key_history *key_history,
                            const struct zones *zones,
                            uint64_t steps_max);

#endif
