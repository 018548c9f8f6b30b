#include "core/raft/busy.h"

#include "core/raft/raft_private.h"

/* A node's loop runs between two stalls, and then sends the Raft messages that are due. Several
 * stalls are allowed, because a short turn may end before it gets to them. */
#define EXCUSED_STALLS_MAX 5

/* Counts a new stall, and returns whether the member's stalls still explain its silence. */
static bool is_excused(struct raft_progress *progress, bool is_new_stall)
{
    if (progress == NULL) {
        return true;
    }
    if (is_new_stall && progress->stall_count <= EXCUSED_STALLS_MAX) {
        progress->stall_count++;
    }
    return progress->stall_count <= EXCUSED_STALLS_MAX;
}

static void keep_following(struct raft *raft, uint64_t now_ms)
{
    if (raft->role == RAFT_FOLLOWER && raft->leader != NODE_NONE && !raft->quiet &&
        !raft_leader_has_exited(raft)) {
        raft_observe_time(raft, now_ms);
        raft_restart_election_timer(raft);
    }
}

void raft_peer_is_busy(struct raft *raft, uint64_t now_ms, node_id peer, bool is_new_stall)
{
    struct raft_progress *progress = raft_progress_mutable(raft, peer);
    if (!is_excused(progress, is_new_stall && !raft->quiet)) {
        return;
    }
    if (raft->role == RAFT_LEADER && progress != NULL) {
        progress->recently_active = true;
    } else if (raft->leader == peer) {
        raft->exited_term = 0;
        keep_following(raft, now_ms);
    }
}

void raft_expect_saves_at(struct raft *raft, uint64_t at_ms)
{
    for (size_t i = 0; i < raft->save_count; i++) {
        struct raft_save *save = &raft->saves[(raft->save_first + i) % RAFT_SAVES_MAX];
        save->emitted_at_ms = save->emitted_at_ms < at_ms ? at_ms : save->emitted_at_ms;
    }
}

void raft_was_busy(struct raft *raft, uint64_t now_ms)
{
    /* Saves have waited for this node, not for its disk. */
    raft_observe_time(raft, now_ms);
    raft_expect_saves_at(raft, raft->now_ms);
    if (raft->role != RAFT_LEADER) {
        keep_following(raft, now_ms);
        return;
    }
    const uint64_t at_ms = now_ms + raft->config.election_min_ms;
    if (raft->check_quorum_deadline_ms < at_ms &&
        is_excused(raft_progress_mutable(raft, raft->config.self), !raft->quiet)) {
        raft->check_quorum_deadline_ms = at_ms;
    }
}
