#include "node/replica/yielding.h"

#include "node/context/context.h"

#define ROWS_BETWEEN 64
#define BACKLOG_MAX  512 /* Entries. */
/* After a save that a commit needed: its shard is likely to need the next one, too. */
#define NEEDED_PAUSE_MS 10
/* A yield that takes longer shows that the processor is saturated. */
#define YIELD_MS_MAX       5
#define SATURATED_PAUSE_MS 1000

void yielding_pause(struct node *node, uint64_t duration_ms)
{
    const uint64_t from_ms = node->now_ms + duration_ms;
    node->yields_from_ms = from_ms > node->yields_from_ms ? from_ms : node->yields_from_ms;
}

void yielding_note_save(struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    replica->is_spare = raft->role == RAFT_FOLLOWER && raft->commit_index > raft->stable_index;
    if (!replica->is_spare) {
        yielding_pause(replica->node, NEEDED_PAUSE_MS);
    }
}

void yielding_step(const struct replica *replica, raft_index next, uint64_t *at_rows)
{
    struct node *node = replica->node;
    const struct env *env = node->env;
    if (!replica->is_spare || replica->machine.rows_read < *at_rows || env->yield == NULL ||
        node->now_ms < node->yields_from_ms || replica->raft.commit_index - next >= BACKLOG_MAX) {
        return;
    }
    const uint64_t began_ms = env->monotonic_ms(env->context);
    env->yield(env->context);
    *at_rows = replica->machine.rows_read + ROWS_BETWEEN;
    if (env->monotonic_ms(env->context) > began_ms + YIELD_MS_MAX) {
        yielding_pause(node, SATURATED_PAUSE_MS);
    }
}
