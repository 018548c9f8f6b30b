#include "core/cluster/boot/rollback_check.h"

#include "base/check.h"

enum rollback_check_result rollback_check_compare(const struct directory_state *found,
                                                  const struct high_water_mark *said)
{
    if (said->incarnation != 0 &&
        incarnation_count(said->incarnation) >= incarnation_count(found->incarnation)) {
        return ROLLBACK_START_LOST;
    }
    if (found->term < said->promise.term) {
        return ROLLBACK_TERM_LOST;
    }
    if (found->term == said->promise.term && found->last_index < said->promise.index) {
        return ROLLBACK_ENTRIES_LOST;
    }
    return ROLLBACK_CHECK_OK;
}

static bool has_quorum(const struct rollback_check *check)
{
    return check->answered_count >= check->needed;
}

static bool has_all(const struct rollback_check *check)
{
    return check->answered_count == check->peer_count;
}

void rollback_check_init(struct rollback_check *check,
                         const struct directory_state *found,
                         const node_id *peers,
                         size_t peer_count,
                         size_t needed,
                         uint64_t now_ms)
{
    Q_CHECK(peer_count <= ROLLBACK_CHECK_PEERS_MAX && needed <= peer_count);
    *check = (struct rollback_check){.found = *found,
                                     .peer_count = peer_count,
                                     .needed = needed,
                                     .grace_until_ms = now_ms + ROLLBACK_CHECK_GRACE_MS,
                                     .ask_at_ms = now_ms};
    for (size_t i = 0; i < peer_count; i++) {
        check->peers[i] = peers[i];
    }
    check->is_done = has_all(check);
}

size_t rollback_check_tick(struct rollback_check *check, uint64_t now_ms, node_id *out_ask)
{
    if (has_all(check) || (has_quorum(check) && now_ms >= check->grace_until_ms)) {
        check->is_done = true;
    }
    if (has_all(check) || now_ms < check->ask_at_ms) {
        return 0;
    }
    check->ask_at_ms =
        now_ms + (check->is_done ? ROLLBACK_CHECK_ASK_EVERY_DONE_MS : ROLLBACK_CHECK_ASK_EVERY_MS);
    size_t count = 0;
    for (size_t i = 0; i < check->peer_count; i++) {
        if (!check->answered[i]) {
            out_ask[count++] = check->peers[i];
        }
    }
    return count;
}

/* Returns the peer's index in check->peers, or check->peer_count if it is absent. */
static size_t place_of(const struct rollback_check *check, node_id peer)
{
    size_t place = 0;
    while (place < check->peer_count && check->peers[place] != peer) {
        place++;
    }
    return place;
}

bool rollback_check_waits_for(const struct rollback_check *check, node_id peer)
{
    const size_t place = place_of(check, peer);
    return place < check->peer_count && !check->answered[place];
}

enum rollback_check_result rollback_check_on_answer(struct rollback_check *check,
                                                    node_id from,
                                                    const struct high_water_mark *said)
{
    const enum rollback_check_result verdict = rollback_check_compare(&check->found, said);
    if (verdict == ROLLBACK_CHECK_OK && rollback_check_waits_for(check, from)) {
        check->answered[place_of(check, from)] = true;
        check->answered_count++;
    }
    return verdict;
}

uint64_t rollback_check_next_deadline(const struct rollback_check *check)
{
    if (has_all(check)) {
        return check->is_done ? UINT64_MAX : 0;
    }
    const bool waits = has_quorum(check) && !check->is_done;
    return waits && check->grace_until_ms < check->ask_at_ms ? check->grace_until_ms
                                                             : check->ask_at_ms;
}
