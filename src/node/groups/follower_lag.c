#include "node/groups/follower_lag.h"

#include "base/check.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/groups/disk_space.h"
#include "node/groups/private.h"
#include "node/links/peers.h"

/* The measured round trip includes stalls of the peer's event loop, so at most this much of it
 * counts. */
#define ROUND_TRIP_MS_MAX 300

/* A follower's lag, timed in rounds (follower_lag.h). Rounds are counted in heartbeats, so that a
 * long turn of the leader counts as one interval. Its followers need as long for the same entries,
 * and would otherwise never be ready. */
struct follower_lag {
    /* The record is valid for this incarnation and membership (`session`) of the follower, in this
     * term. */
    node_id id;
    uint64_t incarnation;
    raft_index session;
    raft_term term;

    raft_index applied;      /* The highest that was reported. */
    bool has_applied_none;   /* The last reply reported applied index 0. */
    raft_index wanted_match; /* The current round's targets. */
    raft_index wanted_applied;
    uint64_t beats;      /* Heartbeats of the current round so far. */
    uint64_t last_beats; /* Heartbeats of the previous round; UINT64_MAX = there was none. */
};

/* NULL until the follower has answered a heartbeat. */
static struct follower_lag *find_lag(const struct replica *leader,
                                     const struct raft_progress *progress)
{
    size_t at = 0;
    while (at < leader->follower_lag_count && leader->follower_lags[at].id != progress->id) {
        at++;
    }
    if (at == leader->follower_lag_count) {
        return NULL;
    }
    struct follower_lag *lag = &leader->follower_lags[at];
    const struct peer *peer = links_peer(leader->groups->links, progress->id);
    const bool is_valid = peer != NULL && lag->incarnation == peer->incarnation &&
                          lag->session == progress->session && lag->term == leader->raft.hard.term;
    return is_valid ? lag : NULL;
}

static void begin_round(struct follower_lag *lag, const struct raft *raft, uint64_t last_beats)
{
    lag->wanted_match = raft->commit_index;
    lag->wanted_applied = raft->applied_index;
    lag->beats = 0;
    lag->last_beats = last_beats;
}

/* NULL if the node has left the cluster. */
static struct follower_lag *add_lag(struct replica *leader, const struct raft_progress *progress)
{
    const struct raft *raft = &leader->raft;
    const struct peer *peer = links_peer(leader->groups->links, progress->id);
    if (peer == NULL) {
        return NULL;
    }
    /* Reuse the slot of an earlier incarnation or term, or of a node that is no longer a member. */
    size_t at = 0;
    while (at < leader->follower_lag_count && leader->follower_lags[at].id != progress->id &&
           raft_progress_of(raft, leader->follower_lags[at].id) != NULL) {
        at++;
    }
    if (at == leader->follower_lag_count) {
        leader->follower_lag_count++;
        leader->follower_lags =
            heap_realloc(leader->follower_lags, (at + 1) * sizeof *leader->follower_lags);
    }
    struct follower_lag *lag = &leader->follower_lags[at];
    *lag = (struct follower_lag){.id = progress->id,
                                 .incarnation = peer->incarnation,
                                 .session = progress->session,
                                 .term = raft->hard.term};
    begin_round(lag, raft, UINT64_MAX);
    return lag;
}

static bool is_level(const struct raft *raft,
                     const struct raft_progress *progress,
                     const struct follower_lag *lag)
{
    return progress->match_index >= raft->commit_index && lag->applied >= raft->applied_index;
}

static uint64_t beats_allowed(const struct replica *leader, node_id id)
{
    const uint64_t trip_ms = links_peer(leader->groups->links, id)->clock.sample.round_trip_ms;
    const uint64_t ms = READY_LAG_MS + min_u64(trip_ms, ROUND_TRIP_MS_MAX);
    const uint64_t beats = ms / leader->raft.config.heartbeat_ms;
    return 1 + max_u64(beats, 1);
}

/* Higher is better: a running process, then having both data and free space, then readiness. */
static unsigned successor_rank(const struct replica *leader, node_id id)
{
    const struct links *links = leader->groups->links;
    const struct peer *peer = links_peer(links, id);
    const bool runs = peer != NULL && peer->connected &&
                      links_silent_ms(links, id) < leader->raft.config.election_min_ms;
    const bool has_room =
        node_disk_level(leader->groups, id) == DISK_OK && !follower_is_empty(leader, id);
    return (runs ? 4U : 0U) + (has_room ? 2U : 0U) + (follower_is_ready(leader, id) ? 1U : 0U);
}

/* Counts a heartbeat for each follower's round. Also tells Raft whether a follower still lags,
 * which prevents quiescing, and which successor to prefer in a leadership transfer. */
static void count_beat(struct replica *leader)
{
    struct raft *raft = &leader->raft;
    bool are_all_ready = true;
    raft->has_applying_follower = false;
    for (size_t i = 0; i < raft->progress_count; i++) {
        const struct raft_progress *progress = &raft->progress[i];
        struct follower_lag *lag = find_lag(leader, progress);
        if (lag != NULL) {
            lag->beats++;
        }
        if (progress->id != raft->config.self && (lag == NULL || !is_level(raft, progress, lag))) {
            raft->has_applying_follower = true;
            are_all_ready = are_all_ready && follower_is_ready(leader, progress->id);
        }
    }
    raft->preferred_successor = are_all_ready ? NODE_NONE : follower_best(leader);
}

void follower_lag_note_reply(struct replica *replica, const struct raft_message *reply)
{
    const struct raft *raft = &replica->raft;
    const struct raft_progress *progress = raft_progress_of(raft, reply->from);
    if (raft->role != RAFT_LEADER || reply->term != raft->hard.term || progress == NULL ||
        reply->index == 0) {
        return;
    }
    struct follower_lag *lag = find_lag(replica, progress);
    lag = lag != NULL ? lag : add_lag(replica, progress);
    if (lag == NULL) {
        return;
    }
    const raft_index applied = reply->index - 1;
    lag->has_applied_none = applied == 0;
    /* Replies may be reordered, and a quiesced group would get no later one to correct that. */
    lag->applied = max_u64(applied, lag->applied);
    if (progress->match_index >= lag->wanted_match && lag->applied >= lag->wanted_applied) {
        begin_round(lag, raft, is_level(raft, progress, lag) ? 0 : lag->beats);
    }
}

void follower_lag_tick(struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    const uint64_t now_ms = max_u64(raft->now_ms, replica->ctx->now_ms);
    if (raft->role == RAFT_LEADER && !raft->quiet && now_ms >= raft->heartbeat_deadline_ms) {
        count_beat(replica);
    }
}

bool follower_is_ready(const struct replica *leader, node_id id)
{
    const struct raft_progress *progress = raft_progress_of(&leader->raft, id);
    const struct follower_lag *lag = progress != NULL ? find_lag(leader, progress) : NULL;
    if (lag == NULL || progress->state != RAFT_REPLICATE) {
        return false;
    }
    const uint64_t beats = max_u64(lag->beats, lag->last_beats);
    return is_level(&leader->raft, progress, lag) || beats <= beats_allowed(leader, id);
}

bool follower_is_empty(const struct replica *leader, node_id id)
{
    const struct raft_progress *progress = raft_progress_of(&leader->raft, id);
    const struct follower_lag *lag = progress != NULL ? find_lag(leader, progress) : NULL;
    return lag != NULL && lag->has_applied_none &&
           progress->match_index < leader->raft.configuration_index;
}

raft_index follower_position(const struct replica *leader, node_id id)
{
    const struct raft_progress *progress = raft_progress_of(&leader->raft, id);
    Q_CHECK(progress != NULL);
    const struct follower_lag *lag = find_lag(leader, progress);
    const bool is_applying = lag != NULL && lag->applied < progress->match_index &&
                             progress->state == RAFT_REPLICATE && !follower_is_ready(leader, id);
    return is_applying ? lag->applied : progress->match_index;
}

node_id follower_best(const struct replica *leader)
{
    return follower_best_except(leader, NODE_NONE);
}

node_id follower_best_except(const struct replica *leader, node_id excluded)
{
    const struct raft *raft = &leader->raft;
    node_id best = NODE_NONE;
    unsigned best_rank = 0;
    raft_index best_position = 0;
    for (size_t i = 0; i < raft->progress_count; i++) {
        const struct raft_progress *progress = &raft->progress[i];
        /* CheckQuorum clears recently_active of healthy followers, too. Those of a quiesced group
         * send no replies, but the silence of their nodes would have woken it. */
        const bool answers =
            raft->quiet || progress->recently_active ||
            (progress->heard_at_ms > 0 &&
             leader->ctx->now_ms < progress->heard_at_ms + raft->config.election_min_ms);
        if (progress->id == raft->config.self || progress->id == excluded || !answers ||
            peer_is_stopping(leader->groups->links, progress->id) ||
            !raft_configuration_keeps_voter(&raft->configuration, progress->id)) {
            continue;
        }
        const unsigned rank = successor_rank(leader, progress->id);
        const raft_index position = follower_position(leader, progress->id);
        if (rank > best_rank || (rank == best_rank && position >= best_position)) {
            best = progress->id;
            best_rank = rank;
            best_position = position;
        }
    }
    return best;
}
