/* Prepares a recorded history for the search: one chain of commands for each connection, and what
 * the replies reveal about the commands that got none.
 *
 * Refused commands, and reads without a result, are left out. A write whose token was seen has
 * happened by then, and so have the unanswered commands before it. Tokens that nobody has seen are
 * all replaced by 0, so that states which differ only in them are equal.
 */
#ifndef Q_SIM_CHECK_SEQUENCE_CHAINS_H
#define Q_SIM_CHECK_SEQUENCE_CHAINS_H

#include "sim/check/sequence/sequence.h"

#define DEADLINE_NONE UINT32_MAX

struct chain_link {
    struct sequence_record record;
    struct bytes reply; /* Borrowed from the history. */
    /* The stamp before which it, or a later command of its chain, has taken effect. */
    uint32_t deadline;
    uint32_t keys;         /* A bit for each key that it reads or writes. */
    uint32_t cleared_keys; /* Those of them whose tokens it removes, whatever they are. */
    uint32_t seen_until;   /* When the last command was sent that has seen its tokens; 0 = none. */
    /* For an append without a reply: the token that was seen right before its own; 0 = none. */
    uint32_t preceding_token;
    bool writes;   /* False also if its reply shows that it has changed nothing. */
    bool is_blind; /* Its reply, if it has one, says little about the state. */
    bool may_skip; /* Its chain may go on without it. */
    /* It may be absent, but a command in doubt right behind it has happened, or `reply` tells where
     * it belongs. */
    bool is_likely;
    /* It has no reply, and `reply` is that of its repeat, which it must give if it runs first. */
    bool has_repeats_reply;
};

struct chain {
    struct chain_link *links; /* Owned. */
    size_t count;
    size_t capacity;
};

/* A command whose reply has some token. */
struct witness {
    uint32_t chain;
    uint32_t index;
    uint32_t next; /* The token's next witness; 0 = none. */
};

struct chains {
    struct chain *all; /* Owned; by connection. */
    uint32_t count;
    uint32_t link_count;
    uint32_t copied_names;     /* See struct redis_model. */
    uint32_t *first_witnesses; /* Owned; by token. */
    struct witness *witnesses; /* Owned; numbered from 1. */
    size_t witness_count;
    size_t witness_capacity;
};

void chains_init(struct chains *chains, const struct sequence *sequence);
void chains_deinit(struct chains *chains);
/* Whether a command that is still to come has seen one of `tokens`. `positions` has the index of
 * each chain's next command. */
bool chains_await_any(const struct chains *chains, const uint16_t *positions, struct bytes tokens);

/* Whether a command of the chain, after the one at `index`, has seen a token of `write`. */
bool chains_see_later(const struct chains *chains,
                      uint32_t chain,
                      uint32_t index,
                      const struct chain_link *write);

/* Whether every sequence has this command. */
static inline bool chain_link_is_required(const struct chain_link *link)
{
    return link->deadline != DEADLINE_NONE && !link->may_skip;
}

#endif
