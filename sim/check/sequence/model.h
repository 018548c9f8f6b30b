/* A model of one Redis server, for the commands of sequence.h.
 *
 * Each distinct value is stored once and has a number, so a state is a small array that the search
 * can copy and hash. A value is its tokens as text, also that of a list.
 */
#ifndef Q_SIM_CHECK_SEQUENCE_MODEL_H
#define Q_SIM_CHECK_SEQUENCE_MODEL_H

#include "base/os/hash_table.h"
#include "sim/check/sequence/sequence.h"

/* Numbers of values; 0 = none. Zeroed = an empty server. */
struct redis_state {
    uint32_t values[SEQUENCE_KEYS];
    uint32_t first_replies[SEQUENCE_REPEATS_MAX]; /* By the slot of a request id. */
};

struct stored_text;

/* Zero it, and set `width`. */
struct redis_model {
    uint32_t width;
    struct buf reply; /* The reply to the last command. */
    /* The tokens that the last command has removed, and that no key has a copy of. */
    struct buf removed;
    uint32_t copied_names; /* A bit for each name whose tokens may also be in another key. */
    /* Private. */
    struct hash_table table;
    struct stored_text **texts; /* Owned; by number, less one. */
    size_t text_count;
    size_t text_capacity;
    struct buf scratch;
};

void redis_model_deinit(struct redis_model *model);
/* Whether the key's value ends with that token. */
bool redis_model_ends_with(const struct redis_model *model,
                           const struct redis_state *state,
                           uint32_t key,
                           uint32_t token);
/* Runs the command on `state`. If `id_slot` is not 0, a second command with that slot only gets the
 * reply of the first. */
void redis_model_run(struct redis_model *model,
                     struct redis_state *state,
                     const struct sequence_command *command,
                     uint32_t id_slot);

#endif
