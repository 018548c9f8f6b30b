#include "core/leaderless/holders.h"

#include "base/check.h"

_Static_assert(REPLICAS_MAX <= 32, "a set of members is 32 bits");

size_t holders_place(const struct holders *holders, node_id node)
{
    size_t i = 0;
    while (i < holders->count && holders->members[i].node != node) {
        i++;
    }
    return i;
}

bool holders_has_origin(const struct holders *holders, origin_id origin)
{
    for (size_t i = 0; i < holders->count; i++) {
        if (holders->members[i].origin == origin) {
            return true;
        }
    }
    return false;
}

static bool is_enough(enum leaderless_level level, size_t has, size_t of)
{
    switch (level) {
    case LEADERLESS_ONE:
    case LEADERLESS_CAUSAL: return has > 0;
    case LEADERLESS_QUORUM: return has > of / 2;
    case LEADERLESS_ALL: return has == of;
    }
    return false;
}

bool holders_suffice(const struct holders *holders, enum leaderless_level level, uint32_t places)
{
    Q_CHECK(holders->count <= REPLICAS_MAX);
    size_t now = 0;
    size_t now_of = 0;
    size_t next = 0;
    size_t next_of = 0;
    for (size_t i = 0; i < holders->count; i++) {
        const bool has_answered = (places >> i & 1) != 0;
        const bool is_in =
            has_answered && (level != LEADERLESS_QUORUM || !holders->members[i].is_cut ||
                             holders_suffice(holders, LEADERLESS_ALL, places));
        now_of += holders->members[i].is_now;
        now += is_in && holders->members[i].is_now;
        next_of += holders->members[i].is_next;
        next += is_in && holders->members[i].is_next;
    }
    /* At `one` and `causal` only a current replica counts, because a joining one is incomplete. */
    const bool is_one = level == LEADERLESS_ONE || level == LEADERLESS_CAUSAL;
    return now_of > 0 && is_enough(level, now, now_of) &&
           (is_one || next_of == 0 || is_enough(level, next, next_of));
}

uint32_t holders_live(const struct holders *holders)
{
    uint32_t live = 0;
    for (size_t i = 0; i < holders->count; i++) {
        live |= (uint32_t)holders->members[i].is_live << i;
    }
    return live;
}
