#include "sim/check/models/merged.h"

static bool is_by_quorum(enum causal_level level)
{
    return level == CAUSAL_QUORUM || level == CAUSAL_ALL;
}

/* ---- requests ---- */

/* Chooses a member that was added and is not being removed, searching from a random position. */
static bool choose_member(const struct merged *merged, uint64_t random, uint32_t *out_member)
{
    for (size_t i = 0; i < merged->member_count; i++) {
        const size_t at = (random + i) % merged->member_count;
        if (merged->members[at].added.is_done && !merged->members[at].is_leaving) {
            *out_member = (uint32_t)at;
            return true;
        }
    }
    return false;
}

bool merged_asks(struct merged *merged, struct merged_ask *ask, uint64_t random)
{
    ask->least = merged->on_many > merged->shown ? merged->on_many : merged->shown;
    if (!is_by_quorum(ask->level)) {
        ask->least = 0;
    }
    if (ask->level != CAUSAL_ONE && merged->known[ask->client] > ask->least) {
        ask->least = merged->known[ask->client];
    }
    ask->member_count = merged->member_count;
    for (size_t i = 0; i < merged->member_count; i++) {
        const struct merged_member *member = &merged->members[i];
        ask->is_on_many[i] = member->added.is_on_many;
        ask->is_gone[i] = (is_by_quorum(ask->level) && member->is_gone_on_many) ||
                          (ask->level != CAUSAL_ONE && (member->gone_for >> ask->client & 1) != 0);
    }
    if (ask->op == MERGED_INCR) {
        merged->asked++;
    } else if (ask->op == MERGED_SADD) {
        if (merged->member_count == MERGED_MEMBERS_MAX) {
            return false;
        }
        ask->member = (uint32_t)merged->member_count++;
        merged->members[ask->member] = (struct merged_member){.client = ask->client};
    } else if (ask->op == MERGED_SREM && ask->replaced_count == 0) {
        if (!choose_member(merged, random, &ask->member)) {
            return false;
        }
        merged->members[ask->member].is_leaving = true;
    }
    return true;
}

/* Returns the next number with prefix `letter` in a reply such as "m7,m12", or -1 at the end. */
static int64_t next_number(struct bytes value, uint8_t letter, size_t *at)
{
    while (*at < value.size) {
        const size_t start = *at;
        size_t end = start;
        int64_t number = -1;
        while (end < value.size && value.data[end] != ',') {
            end++;
        }
        *at = end + 1;
        if (value.data[start] == letter &&
            bytes_to_int64(bytes_of(value.data + start + 1, end - start - 1), &number)) {
            return number;
        }
    }
    return -1;
}

static int64_t next_member(struct bytes value, size_t *at)
{
    return next_number(value, 'm', at);
}

void merged_replaces(struct merged *merged, struct merged_ask *ask, struct bytes siblings)
{
    size_t at = 0;
    for (int64_t member = next_member(siblings, &at);
         member >= 0 && ask->replaced_count < MERGED_REPLACED_MAX;
         member = next_member(siblings, &at)) {
        ask->replaced[ask->replaced_count++] = (uint32_t)member;
        merged->members[member].is_leaving = true;
    }
}

/* ---- replies ---- */

static bool has_member(struct bytes value, size_t member)
{
    size_t at = 0;
    int64_t found = next_member(value, &at);
    while (found >= 0 && found != (int64_t)member) {
        found = next_member(value, &at);
    }
    return found >= 0;
}

static int64_t number_in(struct bytes value)
{
    int64_t number = 0;
    return bytes_to_int64(value, &number) ? number : 0;
}

static void check_last(const struct merged *merged, struct bytes value, struct violation *violation)
{
    size_t at = 0;
    const int64_t last = next_number(value, 'w', &at);
    if (!merged->is_hash || (last >= 0 && !merged->members[last].added.is_done)) {
        return; /* That write's version is unknown. */
    }
    at = 0;
    for (int64_t field = next_member(value, &at); field >= 0; field = next_member(value, &at)) {
        if (last < 0 || merged->members[field].added.time > merged->members[last].added.time) {
            violation_report(violation, "merged",
                             "field 'last' is older than m%lld, which was written with it: %.*s",
                             (long long)field, (int)value.size, (const char *)value.data);
        }
    }
}

/* A newer deletion of a hash field takes effect even at a replica that has not received the field
 * yet. */
static bool is_newer_than_field(const struct merged *merged, uint32_t member, uint64_t time)
{
    return merged->is_hash && time > merged->members[member].added.time;
}

/* The request has made or seen the member's removal. */
static void note_gone(struct merged_member *member, const struct merged_ask *ask)
{
    member->is_gone_on_many |= is_by_quorum(ask->level);
    member->gone_for |= 1U << ask->client;
}

static void check_members(struct merged *merged,
                          const struct merged_ask *ask,
                          struct bytes value,
                          struct violation *violation)
{
    check_last(merged, value, violation);
    for (size_t i = 0; i < ask->member_count; i++) {
        struct merged_member *member = &merged->members[i];
        const bool is_there = has_member(value, i);
        const bool is_own =
            ask->level != CAUSAL_ONE && member->client == ask->client && member->added.is_done;
        const bool is_wanted = is_own || (is_by_quorum(ask->level) && ask->is_on_many[i]);
        if (is_there && ask->is_gone[i]) {
            violation_report(violation, "merged",
                             "client %u finds member m%zu, which was taken out; the set has %.*s",
                             ask->client, i, (int)value.size, (const char *)value.data);
        } else if (is_wanted && !is_there && member->is_leaving) {
            note_gone(member, ask);
        } else if (is_wanted && !is_there) {
            violation_report(violation, "merged",
                             "client %u does not find member m%zu, which %s; the set has %.*s",
                             ask->client, i, is_own ? "it has put in" : "a quorum had taken",
                             (int)value.size, (const char *)value.data);
        }
    }
}

void merged_answered(struct merged *merged,
                     const struct merged_ask *ask,
                     struct bytes value,
                     struct causal_version version,
                     struct violation *violation)
{
    const struct merged_change change = {true, is_by_quorum(ask->level), version.origin,
                                         version.time};
    const int64_t number = number_in(value);
    int64_t *known = &merged->known[ask->client];
    for (size_t i = 0; i < ask->replaced_count; i++) {
        merged->members[ask->replaced[i]].removed = change;
        note_gone(&merged->members[ask->replaced[i]], ask);
    }
    /* The reply of an increment shows the counter as a read does. */
    if (ask->op <= MERGED_GET && change.is_on_many && number > merged->shown) {
        merged->shown = number;
    }
    switch (ask->op) {
    case MERGED_INCR:
        merged->on_many += change.is_on_many;
        merged->taken[change.node % MERGED_NODES_MAX]++;
        *known = number > *known + 1 ? number : *known + 1;
        return;
    case MERGED_GET:
        if (number < ask->least || number > (int64_t)merged->asked) {
            violation_report(violation, "merged",
                             "client %u reads %lld; at least %lld was to be there, and %u were "
                             "asked for",
                             ask->client, (long long)number, (long long)ask->least, merged->asked);
        }
        *known = number > *known ? number : *known;
        return;
    case MERGED_SADD: merged->members[ask->member].added = change; return;
    case MERGED_SREM:
        if ((number == 1 && ask->replaced_count == 0) ||
            is_newer_than_field(merged, ask->member, change.time)) {
            merged->members[ask->member].removed = change;
            note_gone(&merged->members[ask->member], ask);
        }
        return;
    case MERGED_SMEMBERS: check_members(merged, ask, value, violation); return;
    }
}

/* ---- final checks ---- */

typedef bool (*survives_fn)(const void *context, uint32_t node);

static bool is_owed(const struct merged_change *change, survives_fn survives, const void *context)
{
    return change->is_done && (change->is_on_many || survives(context, change->node));
}

static void close_members(const struct merged *merged,
                          struct bytes value,
                          survives_fn survives,
                          const void *context,
                          struct violation *violation)
{
    for (size_t i = 0; i < merged->member_count; i++) {
        const struct merged_member *member = &merged->members[i];
        const bool is_there = has_member(value, i);
        const bool is_lost =
            !is_there && !member->is_leaving && is_owed(&member->added, survives, context);
        const bool is_back = is_there && is_owed(&member->removed, survives, context);
        if (is_lost || is_back) {
            violation_report(violation, "merged",
                             "in the end member m%zu, which was %s, is %s; the set has %.*s", i,
                             is_lost ? "put in" : "taken out", is_lost ? "gone" : "there",
                             (int)value.size, (const char *)value.data);
        }
    }
}

void merged_close(const struct merged *merged,
                  const struct merged_ask *ask,
                  struct bytes value,
                  survives_fn survives,
                  const void *context,
                  struct violation *violation)
{
    if (ask->op == MERGED_SMEMBERS) {
        check_last(merged, value, violation);
        close_members(merged, value, survives, context, violation);
        return;
    }
    int64_t owed = 0;
    for (uint32_t node = 0; node < MERGED_NODES_MAX; node++) {
        owed += merged->taken[node] > 0 && survives(context, node) ? merged->taken[node] : 0;
    }
    owed = owed > (int64_t)merged->on_many ? owed : merged->on_many;
    const int64_t number = number_in(value);
    if (number < owed || number > (int64_t)merged->asked) {
        violation_report(violation, "merged",
                         "in the end the counter says %lld; %lld ones were acknowledged, and %u "
                         "asked for",
                         (long long)number, (long long)owed, merged->asked);
    }
}
