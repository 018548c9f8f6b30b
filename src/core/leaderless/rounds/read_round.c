/* The state machine of one leaderless read (read_round.h). A "place" is the round's state for one
 * replica. `seen` merges the version vectors of all answers, and the token names the writes that
 * the client depends on. */
#include "core/leaderless/rounds/read_round.h"

#include "base/check.h"
#include "base/err.h"
#include "core/leaderless/empty_copy.h"

int read_round_begin(struct read_round *round,
                     enum leaderless_level level,
                     group_id shard,
                     const struct token *token,
                     const struct holders *holders,
                     uint64_t deadline_ms)
{
    if (token->map_version > holders->map_version) {
        return Q_ESTALE;
    }
    if (!holders_suffice(holders, level, holders_live(holders))) {
        return Q_EUNAVAILABLE;
    }
    /* `places` is 10 KB, and most reads need one entry, which add_place clears. */
    memset(round, 0, offsetof(struct read_round, places));
    round->level = level;
    round->shard = shard;
    round->token = token;
    round->deadline_ms = deadline_ms;
    round->map_version = holders->map_version;
    return Q_OK;
}

static struct read_place *place_of(struct read_round *round, node_id node)
{
    for (size_t i = 0; i < round->place_count; i++) {
        if (round->places[i].node == node) {
            return &round->places[i];
        }
    }
    return NULL;
}

/* NULL when there is no room: the map has changed too often during this read. */
static struct read_place *add_place(struct read_round *round, node_id node)
{
    struct read_place *place = place_of(round, node);
    if (place == NULL && round->place_count < REPLICAS_MAX) {
        place = &round->places[round->place_count++];
        *place = (struct read_place){.node = node};
    }
    return place;
}

static bool writes_back(const struct read_round *round)
{
    return round->level == LEADERLESS_QUORUM || round->level == LEADERLESS_ALL;
}

/* Whether the answers must cover the token. */
static bool is_bound(const struct read_round *round)
{
    switch (round->level) {
    case LEADERLESS_ONE: return false;
    case LEADERLESS_CAUSAL:
    case LEADERLESS_QUORUM:
    case LEADERLESS_ALL: return true;
    }
    return true;
}

/* Whether the round needs nothing more from that replica. */
static bool is_done_with(const struct read_round *round, const struct read_place *place)
{
    return round->is_chosen ? place->holds : place->answered != 0;
}

/* Whether the replicas that have answered, or still may, suffice for the level. */
static bool is_enough_asked(struct read_round *round, const struct holders *holders)
{
    uint32_t places = 0;
    for (size_t i = 0; i < holders->count; i++) {
        const struct read_place *place = place_of(round, holders->members[i].node);
        const bool counts = place != NULL && (is_done_with(round, place) ||
                                              (place->asked != 0 && holders->members[i].is_live));
        places |= (uint32_t)counts << i;
    }
    return holders_suffice(holders, round->level, places);
}

static bool is_due(struct read_round *round,
                   const struct read_place *place,
                   const struct holders *holders,
                   uint64_t now_ms)
{
    if (place->asked == 0) {
        return round->is_wide || !is_enough_asked(round, holders);
    }
    if (place->is_wanted) {
        return true;
    }
    const bool is_late = now_ms >= place->asked_at_ms + READ_ROUND_RETRY_MS;
    if (round->is_chosen) {
        return !place->holds && (!place->is_told || is_late);
    }
    return is_late && (place->answered < place->asked || round->is_short);
}

/* Whether merging the answer of `other` into that of `place` would add nothing. Two plain versions
 * do not merge: the newer one stays as it is. */
static bool includes(const struct read_place *place, const struct read_place *other)
{
    if (!version_exists(&place->version) || !version_exists(&other->version)) {
        return !version_exists(&other->version);
    }
    return place->is_plain && other->is_plain
               ? version_compare(&place->version, &other->version) >= 0
               : vector_dominates(&place->state, &other->state);
}

/* Merges into this node's replica the parts of a CRDT that only other answers have. */
static bool take_in(struct read_round *round,
                    const struct holders *holders,
                    uint64_t now_ms,
                    struct read_ask *out_ask)
{
    struct read_place *own = holders->count > 0 ? place_of(round, holders->members[0].node) : NULL;
    for (size_t i = 0; own != NULL && i < round->place_count; i++) {
        struct read_place *place = &round->places[i];
        if (includes(own, place)) {
            continue;
        }
        if (!place->has_value) {
            place->is_wanted = place->asked == place->answered;
        } else if (now_ms >= place->taken_in_at_ms) {
            place->taken_in_at_ms = now_ms + READ_ROUND_RETRY_MS;
            own->asked++;
            own->asked_at_ms = now_ms;
            *out_ask =
                (struct read_ask){.node = own->node, .number = own->asked, .takes_in = place->node};
            return true;
        }
    }
    return false;
}

/* Values are requested from the first replica, from one whose version is known, and from all if the
 * token is not covered. A slow answer alone triggers no such request, because that would add to
 * congestion. */
static bool needs_value_of(const struct read_round *round, const struct read_place *place)
{
    return place == &round->places[0] || place->answered != 0 || round->is_short;
}

bool read_round_next(struct read_round *round,
                     const struct holders *holders,
                     uint64_t now_ms,
                     struct read_ask *out_ask)
{
    if (round->is_split && !round->is_chosen && take_in(round, holders, now_ms, out_ask)) {
        return true;
    }
    if (round->is_chosen && (!writes_back(round) || !version_exists(&round->chosen))) {
        return false;
    }
    for (size_t i = 0; i < holders->count; i++) {
        if (!holders->members[i].is_live) {
            continue;
        }
        struct read_place *place = add_place(round, holders->members[i].node);
        if (place == NULL || !is_due(round, place, holders, now_ms)) {
            continue;
        }
        if (place->answered < place->asked) {
            round->is_wide = true; /* This replica is slow or lost, so ask the others too. */
        }
        place->asked++;
        place->asked_at_ms = now_ms;
        place->is_wanted = false;
        place->is_told = round->is_chosen;
        *out_ask = (struct read_ask){
            .node = place->node,
            .number = place->asked,
            .wants_value = !round->is_chosen && needs_value_of(round, place),
            .is_writeback = round->is_chosen,
        };
        return true;
    }
    return false;
}

/* Whether reading that replica again would find the chosen version or a newer one. */
static bool has_had(const struct read_round *round, const struct read_answer *answer)
{
    if (!version_exists(&answer->version) && version_is_empty_copy(&round->chosen)) {
        return version_was_applied(&round->chosen, answer->applied);
    }
    if (round->is_merged && (answer->state != NULL || !round->is_chosen_plain)) {
        const bool is_there = version_exists(&answer->version) && answer->state != NULL;
        return vector_dominates(is_there ? answer->state : answer->applied, &round->chosen_state);
    }
    if (version_exists(&answer->version)) {
        return version_compare(&answer->version, &round->chosen) >= 0;
    }
    return vector_covers(answer->applied, round->chosen.dot);
}

/* Whether the answer is newer than the replica's earlier answers, or adds the value to the same
 * version. */
static bool answer_is_newer(const struct read_place *place, const struct read_answer *answer)
{
    const int order = version_compare(&answer->version, &place->version);
    if (answer->state != NULL && version_exists(&place->version)) {
        const bool is_more = !vector_dominates(&place->state, answer->state);
        return is_more || (answer->has_value && vector_dominates(answer->state, &place->state));
    }
    return order > 0 || (order == 0 && answer->has_value);
}

/* Questions to one replica may be reordered, so the last answer need not be the newest. That is
 * harmless: each answer was true at some time, and the newest version among them counts. */
bool read_round_answered(struct read_round *round, const struct read_answer *answer)
{
    struct read_place *place = place_of(round, answer->node);
    if (place == NULL || answer->number == 0 || answer->number > place->asked) {
        return false;
    }
    if (answer->map_version > round->map_version) {
        round->map_version = answer->map_version;
    }
    if (answer->number > place->answered) {
        place->answered = answer->number;
    }
    const bool is_new = answer_is_newer(place, answer);
    if (is_new) {
        place->version = answer->version;
        place->has_value = answer->has_value;
        place->is_plain = answer->state == NULL;
        place->state = answer->state != NULL
                           ? *answer->state
                           : (struct vector){.count = 1, .entries = {answer->version.dot}};
    }
    round->is_merged = round->is_merged || (answer->state != NULL && !round->is_chosen);
    place->holds = place->holds || (round->is_chosen && has_had(round, answer));
    (void)vector_merge(&round->seen, answer->applied);
    if (!version_exists(&answer->version)) {
        (void)vector_merge(&round->lack, answer->applied);
    }
    return is_new;
}

/* Returns the newest version of all answers, or a zeroed one if a replica has purged a later
 * tombstone. */
static struct version newest_answer(const struct read_round *round)
{
    struct version newest = {0};
    for (size_t i = 0; i < round->place_count; i++) {
        if (version_compare(&round->places[i].version, &newest) > 0) {
            newest = round->places[i].version;
        }
    }
    const bool is_dead = vector_covers(&round->lack, newest.dot);
    return is_dead ? (struct version){0} : newest;
}

/* Returns the CRDT answer that includes all the others, or NULL. */
static const struct read_place *fullest_answer(const struct read_round *round)
{
    for (size_t i = 0; i < round->place_count; i++) {
        const struct read_place *place = &round->places[i];
        bool is_full = version_exists(&place->version);
        for (size_t k = 0; k < round->place_count && is_full; k++) {
            is_full = includes(place, &round->places[k]);
        }
        if (is_full) {
            return place;
        }
    }
    return NULL;
}

/* The counterpart of newest_answer for CRDTs. Returns false if this node must first merge the other
 * answers. */
static bool find_fullest(struct read_round *round, struct version *out_version)
{
    const struct read_place *fullest = fullest_answer(round);
    round->is_split = fullest == NULL;
    if (fullest == NULL) {
        return false;
    }
    const bool is_dead = vector_dominates(&round->lack, &fullest->state);
    round->chosen_state = fullest->state;
    round->is_chosen_plain = fullest->is_plain;
    *out_version = is_dead ? (struct version){0} : fullest->version;
    return true;
}

static bool holds(const struct read_round *round,
                  const struct read_place *place,
                  const struct version *version)
{
    if (place->answered == 0 || !round->is_merged || (place->is_plain && round->is_chosen_plain)) {
        return place->answered != 0 && dot_compare(place->version.dot, version->dot) == 0;
    }
    return version_exists(&place->version) == version_exists(version) &&
           (!version_exists(version) || vector_dominates(&place->state, &round->chosen_state));
}

static bool is_live(const struct holders *holders, node_id node)
{
    const size_t at = holders_place(holders, node);
    return at < holders->count && holders->members[at].is_live;
}

/* Chooses the newest version. Returns false if its value must be fetched or merged first. */
static bool choose_newest(struct read_round *round, const struct holders *holders)
{
    struct version newest = {0};
    if (!round->is_merged) {
        newest = newest_answer(round);
    } else if (!find_fullest(round, &newest)) {
        return false;
    }
    struct read_place *to_ask = NULL;
    node_id source = NODE_NONE;
    for (size_t i = 0; i < round->place_count; i++) {
        struct read_place *place = &round->places[i];
        place->holds = holds(round, place, &newest);
        if (place->holds && place->has_value) {
            source = place->node;
        } else if (place->holds && (to_ask == NULL || is_live(holders, place->node))) {
            to_ask = place;
        }
    }
    const bool needs_value = version_exists(&newest) && (!newest.is_tombstone || round->is_merged);
    if (needs_value && source == NODE_NONE) {
        Q_CHECK(to_ask != NULL);
        for (size_t i = 0; i < round->place_count; i++) {
            struct read_place *place = &round->places[i];
            if (place == to_ask || (place->holds && round->is_wide)) {
                place->is_wanted = place->asked == place->answered;
            }
        }
        return false;
    }
    round->is_chosen = true;
    round->chosen = newest;
    round->source = needs_value ? source : NODE_NONE;
    return true;
}

static uint32_t places_done(struct read_round *round, const struct holders *holders)
{
    uint32_t places = 0;
    for (size_t i = 0; i < holders->count; i++) {
        const struct read_place *place = place_of(round, holders->members[i].node);
        places |= (uint32_t)(place != NULL && is_done_with(round, place)) << i;
    }
    return places;
}

/* Whether a live replica has answered with at least the writes that `wanted` has reported. */
static bool is_within_reach(struct read_round *round,
                            const struct holders *holders,
                            const struct read_place *wanted)
{
    for (size_t i = 0; i < holders->count; i++) {
        const struct read_place *place = place_of(round, holders->members[i].node);
        if (place != NULL && holders->members[i].is_live && version_exists(&place->version) &&
            (round->is_merged ? vector_dominates(&place->state, &wanted->state)
                              : version_compare(&place->version, &wanted->version) >= 0)) {
            return true;
        }
    }
    return false;
}

/* The only replica that has reported a version may be lost before it sends the value. Any other
 * sufficient set of answers will do, so the round restarts. All answers are dropped, because `seen`
 * includes the lost replica's. */
static void restart_if_source_is_lost(struct read_round *round, const struct holders *holders)
{
    bool is_lost = false;
    for (size_t i = 0; i < round->place_count && !is_lost; i++) {
        const struct read_place *place = &round->places[i];
        is_lost = version_exists(&place->version) && !place->has_value &&
                  !is_within_reach(round, holders, place);
    }
    if (!is_lost) {
        return;
    }
    for (size_t i = 0; i < round->place_count; i++) {
        struct read_place *place = &round->places[i];
        *place = (struct read_place){.node = place->node, .asked = place->asked, .is_wanted = true};
    }
    round->seen = (struct vector){0};
    round->lack = (struct vector){0};
    round->is_merged = false;
    round->is_split = false;
    round->is_wide = true;
}

enum read_outcome read_round_decide(struct read_round *round,
                                    const struct holders *holders,
                                    uint64_t now_ms)
{
    const bool is_over = now_ms >= round->deadline_ms;
    if (round->map_version > holders->map_version) {
        return is_over ? READ_UNAVAILABLE : READ_NEEDS_MAP;
    }
    if (!round->is_chosen) {
        if (!holders_suffice(holders, round->level, places_done(round, holders))) {
            return is_over ? READ_UNAVAILABLE : READ_WAITS;
        }
        if (is_bound(round) &&
            !token_is_covered(round->token, round->shard, holders, &round->seen, &round->missing)) {
            round->is_wide = true;
            round->is_short = true;
            return is_over ? READ_UNSATISFIED : READ_WAITS;
        }
        if (!choose_newest(round, holders)) {
            restart_if_source_is_lost(round, holders);
            return is_over ? READ_UNAVAILABLE : READ_WAITS;
        }
    }
    if (!writes_back(round) || !version_exists(&round->chosen) ||
        holders_suffice(holders, round->level, places_done(round, holders))) {
        return READ_DONE;
    }
    return is_over ? READ_UNAVAILABLE : READ_WAITS;
}
