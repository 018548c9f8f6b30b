#include "core/cluster/boot/rollback_check.h"

#include "base/check.h"

enum resume_verdict resume_judge(const struct resume_state *found, const struct testimony *said)
{
    if (said->incarnation != 0 &&
        incarnation_count(said->incarnation) >= incarnation_count(found->incarnation)) {
        return RESUME_START_FORGOTTEN;
    }
    if (found->term < said->promise.term) {
        return RESUME_TERM_FORGOTTEN;
    }
    if (found->term == said->promise.term && found->last_index < said->promise.index) {
        return RESUME_ENTRIES_FORGOTTEN;
    }
    return RESUME_FINE;
}

static bool has_quorum(const struct resume *resume)
{
    return resume->answered_count >= resume->needed;
}

static bool has_all(const struct resume *resume)
{
    return resume->answered_count == resume->peer_count;
}

void resume_init(struct resume *resume,
                 const struct resume_state *found,
                 const node_id *peers,
                 size_t peer_count,
                 size_t needed,
                 uint64_t now_ms)
{
    Q_CHECK(peer_count <= RESUME_PEERS_MAX && needed <= peer_count);
    *resume = (struct resume){.found = *found,
                              .peer_count = peer_count,
                              .needed = needed,
                              .grace_until_ms = now_ms + RESUME_GRACE_MS,
                              .ask_at_ms = now_ms};
    for (size_t i = 0; i < peer_count; i++) {
        resume->peers[i] = peers[i];
    }
    resume->is_done = has_all(resume);
}

size_t resume_tick(struct resume *resume, uint64_t now_ms, node_id *out_ask)
{
    if (has_all(resume) || (has_quorum(resume) && now_ms >= resume->grace_until_ms)) {
        resume->is_done = true;
    }
    if (has_all(resume) || now_ms < resume->ask_at_ms) {
        return 0;
    }
    resume->ask_at_ms = now_ms + (resume->is_done ? RESUME_ASK_EVERY_DONE_MS : RESUME_ASK_EVERY_MS);
    size_t count = 0;
    for (size_t i = 0; i < resume->peer_count; i++) {
        if (!resume->answered[i]) {
            out_ask[count++] = resume->peers[i];
        }
    }
    return count;
}

/* resume->peer_count when it is none of the peers. */
static size_t place_of(const struct resume *resume, node_id peer)
{
    size_t place = 0;
    while (place < resume->peer_count && resume->peers[place] != peer) {
        place++;
    }
    return place;
}

bool resume_waits_for(const struct resume *resume, node_id peer)
{
    const size_t place = place_of(resume, peer);
    return place < resume->peer_count && !resume->answered[place];
}

enum resume_verdict resume_hear(struct resume *resume, node_id from, const struct testimony *said)
{
    const enum resume_verdict verdict = resume_judge(&resume->found, said);
    if (verdict == RESUME_FINE && resume_waits_for(resume, from)) {
        resume->answered[place_of(resume, from)] = true;
        resume->answered_count++;
    }
    return verdict;
}

uint64_t resume_next_deadline(const struct resume *resume)
{
    if (has_all(resume)) {
        return resume->is_done ? UINT64_MAX : 0;
    }
    const bool waits = has_quorum(resume) && !resume->is_done;
    return waits && resume->grace_until_ms < resume->ask_at_ms ? resume->grace_until_ms
                                                               : resume->ask_at_ms;
}
