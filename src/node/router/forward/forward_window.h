/* The sliding window of ids by which forwarding.c recognises a duplicate of a forwarded request. */
#ifndef Q_NODE_ROUTER_FORWARD_FORWARD_WINDOW_H
#define Q_NODE_ROUTER_FORWARD_FORWARD_WINDOW_H

#include "node/router/request/shard_state.h"

static inline bool bit_is_set(const uint64_t *window, uint64_t id)
{
    return (window[id % FORWARD_WINDOW / 64] >> id % 64 & 1) != 0;
}

static inline void bit_set(uint64_t *window, uint64_t id, bool value)
{
    uint64_t *word = &window[id % FORWARD_WINDOW / 64];
    *word = (*word & ~(UINT64_C(1) << id % 64)) | (uint64_t)value << id % 64;
}

static inline bool is_in_window(const struct forwards_taken *taken, uint64_t id)
{
    return id <= taken->id_max && taken->id_max - id < FORWARD_WINDOW;
}

/* Whether the next forward of its connection may follow the one with that id: a write that is in
 * the log, or a read that was answered in order. */
static inline bool forward_is_chainable(const struct forwards_taken *taken, uint64_t id)
{
    return is_in_window(taken, id) && bit_is_set(taken->chainable, id);
}

/* True the first time an id of the peer's current incarnation is seen. */
bool forward_is_new(struct forwards_taken *taken, uint64_t id);

#endif
