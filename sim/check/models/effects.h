/* The checker `effects`: each write has the effect that its replies claim, and no other.
 *
 * A write appends its unique number to some lists, and may publish it. RPUSH replies with a
 * position, so the final lists show whether each reply belonged to its command. Pops move elements
 * from the job list into buckets, so that an element remains visible when its pop was refused.
 */
#ifndef Q_SIM_CHECK_MODELS_EFFECTS_H
#define Q_SIM_CHECK_MODELS_EFFECTS_H

#include "sim/check/violation.h"

#define EFFECT_WRITES_MAX 4096
#define EFFECT_BUCKETS    8

/* The lists before EFFECT_JOBS only grow. Restricted users may not use EFFECT_SECRET. */
enum effect_list { EFFECT_LEFT, EFFECT_RIGHT, EFFECT_SECRET, EFFECT_JOBS, EFFECT_LISTS };

/* One bit for each enum effect_list. */
typedef uint32_t list_set;

struct effect_write {
    list_set lists;
    list_set found_in;
    uint32_t connection;              /* 0 = resent, so that no connection's order applies. */
    uint32_t live_attempts;           /* Attempts that were not refused. */
    uint32_t positions[EFFECT_LISTS]; /* As acknowledged, from 1; 0 = unknown. */
    bool is_acknowledged;
    bool is_observed;
    bool is_popped;
};

/* Zero it, and set `violation`. Writes are numbered from 1, in the order sent. */
struct effects {
    struct violation *violation;
    struct effect_write writes[EFFECT_WRITES_MAX + 1];
    uint32_t write_count;
    uint32_t open_pops[EFFECT_BUCKETS]; /* Pops that may have taken a job without saying so. */
};

/* Records the first attempt of a write, and returns its number. There must be room. */
uint32_t effects_send(struct effects *effects, list_set lists, uint32_t connection);
/* Records another attempt with the same request id. */
void effects_send_again(struct effects *effects, uint32_t write);
/* Records that one attempt was refused and must have no effect. An attempt with an unknown outcome
 * needs no call. */
void effects_refused(struct effects *effects, uint32_t write);
/* `positions` has an entry for each enum effect_list, 0 for lists that the write does not use. */
void effects_acknowledged(struct effects *effects, uint32_t write, const uint32_t *positions);
/* Records that a client has seen the number in a list, stream or message. Returns false if that is
 * a violation. */
bool effects_observed(struct effects *effects, uint32_t write);

void effects_send_pop(struct effects *effects, uint32_t bucket);
/* `job` is 0 if the pop has timed out or was refused. */
void effects_popped(struct effects *effects, uint32_t bucket, uint32_t job);

/* Takes the final contents of a list; `list` is EFFECT_LISTS + n for bucket n. */
void effects_read_final(struct effects *effects,
                        uint32_t list,
                        const uint32_t *elements,
                        uint32_t count);
/* Call it after all lists and buckets were read, at one point in time. */
void effects_check(struct effects *effects);

#endif
