/* Raft configurations. The id lists are short and sorted, so all searches are linear. */
#include "core/raft/configuration.h"

#include "base/check.h"
#include "base/err.h"

/* Upper bound on the total length of a configuration's four id lists. */
#define NAMES_MAX (3 * VOTERS_MAX + REPLICAS_MAX)
/* Flag in the encoded voter count: lease_ms follows. */
#define HAS_LEASE 0x80U

static bool contains_id(const node_id *ids, size_t count, node_id id)
{
    for (size_t i = 0; i < count; i++) {
        if (ids[i] == id) {
            return true;
        }
    }
    return false;
}

/* Inserts `id` into a sorted list unless it is there, and returns the new length. */
static size_t insert_id(node_id *ids, size_t count, node_id id)
{
    size_t at = 0;
    while (at < count && ids[at] < id) {
        at++;
    }
    if (at < count && ids[at] == id) {
        return count;
    }
    for (size_t i = count; i > at; i--) {
        ids[i] = ids[i - 1];
    }
    ids[at] = id;
    return count + 1;
}

static bool lists_equal(const node_id *a, size_t a_count, const node_id *b, size_t b_count)
{
    return a_count == b_count && (a_count == 0 || memcmp(a, b, a_count * sizeof *a) == 0);
}

static size_t union_of(const struct raft_configuration *c, node_id out[NAMES_MAX])
{
    size_t count = c->voter_count;
    memcpy(out, c->voters, sizeof c->voters); /* Sorted and distinct already. */
    for (size_t i = 0; i < c->old_voter_count; i++) {
        count = insert_id(out, count, c->old_voters[i]);
    }
    for (size_t i = 0; i < c->learner_count; i++) {
        count = insert_id(out, count, c->learners[i]);
    }
    return count;
}

/* ---- queries ---- */

bool raft_configuration_is_none(const struct raft_configuration *configuration)
{
    return configuration->voter_count == 0;
}

bool raft_configuration_is_joint(const struct raft_configuration *configuration)
{
    return configuration->old_voter_count > 0;
}

bool raft_configuration_has_voter(const struct raft_configuration *configuration, node_id id)
{
    return contains_id(configuration->voters, configuration->voter_count, id) ||
           contains_id(configuration->old_voters, configuration->old_voter_count, id);
}

bool raft_configuration_keeps_voter(const struct raft_configuration *configuration, node_id id)
{
    return contains_id(configuration->voters, configuration->voter_count, id);
}

bool raft_configuration_has_member(const struct raft_configuration *configuration, node_id id)
{
    return raft_configuration_has_voter(configuration, id) ||
           contains_id(configuration->learners, configuration->learner_count, id);
}

size_t raft_configuration_members(const struct raft_configuration *configuration,
                                  node_id out_members[REPLICAS_MAX])
{
    node_id all[NAMES_MAX];
    const size_t count = union_of(configuration, all);
    Q_CHECK(count <= REPLICAS_MAX);
    memcpy(out_members, all, count * sizeof all[0]);
    return count;
}

bool raft_configuration_equal(const struct raft_configuration *a,
                              const struct raft_configuration *b)
{
    return lists_equal(a->voters, a->voter_count, b->voters, b->voter_count) &&
           lists_equal(a->old_voters, a->old_voter_count, b->old_voters, b->old_voter_count) &&
           lists_equal(a->learners, a->learner_count, b->learners, b->learner_count) &&
           lists_equal(a->learners_next, a->learner_next_count, b->learners_next,
                       b->learner_next_count);
}

static bool list_is_sane(const node_id *ids, size_t count, size_t max)
{
    for (size_t i = 0; i < count && count <= max; i++) {
        if (ids[i] == NODE_NONE || (i > 0 && ids[i - 1] >= ids[i])) {
            return false;
        }
    }
    return count <= max;
}

bool raft_configuration_is_valid(const struct raft_configuration *configuration)
{
    const struct raft_configuration *c = configuration;
    if (!list_is_sane(c->voters, c->voter_count, VOTERS_MAX) ||
        !list_is_sane(c->old_voters, c->old_voter_count, VOTERS_MAX) ||
        !list_is_sane(c->learners, c->learner_count, REPLICAS_MAX) ||
        !list_is_sane(c->learners_next, c->learner_next_count, VOTERS_MAX)) {
        return false;
    }
    if (c->voter_count == 0 && c->old_voter_count + c->learner_count > 0) {
        return false;
    }
    for (size_t i = 0; i < c->learner_count; i++) {
        if (raft_configuration_has_voter(c, c->learners[i])) {
            return false;
        }
    }
    for (size_t i = 0; i < c->learner_next_count; i++) {
        if (!contains_id(c->old_voters, c->old_voter_count, c->learners_next[i]) ||
            contains_id(c->voters, c->voter_count, c->learners_next[i])) {
            return false;
        }
    }
    node_id all[NAMES_MAX];
    const bool is_small = c->voter_count + c->old_voter_count + c->learner_count <= REPLICAS_MAX;
    return (is_small || union_of(c, all) <= REPLICAS_MAX) && c->lease_ms <= RAFT_LEASE_MS_MAX;
}

void raft_configuration_first(struct raft_configuration *out, size_t count)
{
    Q_CHECK(count <= VOTERS_MAX);
    memset(out, 0, sizeof *out);
    out->voter_count = (uint8_t)count;
    for (size_t i = 0; i < count; i++) {
        out->voters[i] = (node_id)(i + 1);
    }
}

/* ---- quorums ---- */

static size_t majority_of(size_t voters)
{
    return voters / 2 + 1;
}

/* The value that a majority of `ids` has reached. */
static uint64_t majority_value(const node_id *ids,
                               size_t id_count,
                               const struct raft_tally *tallies,
                               size_t count)
{
    uint64_t sorted[REPLICAS_MAX] = {0};
    size_t filled = 0;
    for (size_t i = 0; i < count && filled < REPLICAS_MAX; i++) {
        if (!contains_id(ids, id_count, tallies[i].id)) {
            continue;
        }
        size_t at = filled++;
        while (at > 0 && sorted[at - 1] < tallies[i].value) {
            sorted[at] = sorted[at - 1];
            at--;
        }
        sorted[at] = tallies[i].value;
    }
    const size_t rank = majority_of(id_count);
    return rank <= filled ? sorted[rank - 1] : 0;
}

uint64_t raft_configuration_agreed(const struct raft_configuration *configuration,
                                   const struct raft_tally *tallies,
                                   size_t count)
{
    if (configuration->voter_count == 0) {
        return 0;
    }
    const uint64_t agreed =
        majority_value(configuration->voters, configuration->voter_count, tallies, count);
    if (configuration->old_voter_count == 0) {
        return agreed;
    }
    const uint64_t old =
        majority_value(configuration->old_voters, configuration->old_voter_count, tallies, count);
    return old < agreed ? old : agreed;
}

/* ---- changes ---- */

int raft_configuration_change(const struct raft_configuration *from,
                              const struct raft_configuration *target,
                              struct raft_configuration *out)
{
    if (raft_configuration_is_none(from) || raft_configuration_is_none(target) ||
        raft_configuration_is_joint(from) || raft_configuration_is_joint(target) ||
        !raft_configuration_is_valid(target)) {
        return Q_EINVAL;
    }
    if (raft_configuration_equal(from, target) && from->lease_ms == target->lease_ms) {
        return Q_EEXIST;
    }
    struct raft_configuration next = *target;
    if (!lists_equal(from->voters, from->voter_count, target->voters, target->voter_count)) {
        memcpy(next.old_voters, from->voters, sizeof next.old_voters);
        next.old_voter_count = from->voter_count;
        next.learner_count = 0;
        for (size_t i = 0; i < target->learner_count; i++) {
            const node_id id = target->learners[i];
            if (contains_id(from->voters, from->voter_count, id)) {
                next.learners_next[next.learner_next_count++] = id;
            } else {
                next.learners[next.learner_count++] = id;
            }
        }
    }
    if (!raft_configuration_is_valid(&next)) {
        return Q_ETOOBIG; /* The only invariant that joining two valid ones can break. */
    }
    *out = next;
    return Q_OK;
}

void raft_configuration_leave(struct raft_configuration *configuration)
{
    size_t count = configuration->learner_count;
    for (size_t i = 0; i < configuration->learner_next_count; i++) {
        Q_CHECK(count < REPLICAS_MAX);
        count = insert_id(configuration->learners, count, configuration->learners_next[i]);
    }
    configuration->learner_count = (uint8_t)count;
    configuration->learner_next_count = 0;
    configuration->old_voter_count = 0;
}

/* ---- bytes ---- */

static void write_ids(struct writer *w, const node_id *ids, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        write_u32(w, ids[i]);
    }
}

void raft_configuration_encode(const struct raft_configuration *configuration, struct writer *w)
{
    Q_CHECK(raft_configuration_is_valid(configuration));
    const bool has_lease = configuration->lease_ms > 0;
    write_u8(w, (uint8_t)(configuration->voter_count | (has_lease ? HAS_LEASE : 0U)));
    write_u8(w, configuration->old_voter_count);
    write_u8(w, configuration->learner_count);
    write_u8(w, configuration->learner_next_count);
    write_ids(w, configuration->voters, configuration->voter_count);
    write_ids(w, configuration->old_voters, configuration->old_voter_count);
    write_ids(w, configuration->learners, configuration->learner_count);
    write_ids(w, configuration->learners_next, configuration->learner_next_count);
    if (has_lease) {
        write_u32(w, configuration->lease_ms);
    }
}

static void read_ids(struct reader *r, node_id *ids, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        ids[i] = read_u32(r);
    }
}

int raft_configuration_decode(struct reader *r, struct raft_configuration *out)
{
    const unsigned first = read_u8(r);
    const bool has_lease = (first & HAS_LEASE) != 0;
    struct raft_configuration c = {.voter_count = (uint8_t)(first & ~HAS_LEASE)};
    c.old_voter_count = read_u8(r);
    c.learner_count = read_u8(r);
    c.learner_next_count = read_u8(r);
    if (r->failed || c.voter_count > VOTERS_MAX || c.old_voter_count > VOTERS_MAX ||
        c.learner_count > REPLICAS_MAX || c.learner_next_count > VOTERS_MAX) {
        return Q_EPROTO;
    }
    read_ids(r, c.voters, c.voter_count);
    read_ids(r, c.old_voters, c.old_voter_count);
    read_ids(r, c.learners, c.learner_count);
    read_ids(r, c.learners_next, c.learner_next_count);
    c.lease_ms = has_lease ? read_u32(r) : 0;
    if (r->failed || (has_lease && c.lease_ms == 0) || !raft_configuration_is_valid(&c)) {
        return Q_EPROTO;
    }
    *out = c;
    return Q_OK;
}

/* ---- entries ---- */

static bool decode_entry(const struct raft_entry *entry, struct raft_configuration *out)
{
    struct reader r = reader_of(entry->payload);
    return raft_configuration_decode(&r, out) == Q_OK && reader_is_done(&r) &&
           !raft_configuration_is_none(out);
}

bool raft_entry_is_valid(const struct raft_entry *entry)
{
    struct raft_configuration ignored;
    switch (entry->kind) {
    case RAFT_ENTRY_NOOP:
    case RAFT_ENTRY_LEAVE: return entry->payload.size == 0;
    case RAFT_ENTRY_COMMAND: return true;
    case RAFT_ENTRY_CONFIG: return decode_entry(entry, &ignored);
    }
    return false;
}

void raft_configuration_apply(struct raft_configuration *configuration,
                              const struct raft_entry *entry)
{
    switch (entry->kind) {
    case RAFT_ENTRY_NOOP:
    case RAFT_ENTRY_COMMAND: break;
    case RAFT_ENTRY_LEAVE: raft_configuration_leave(configuration); break;
    case RAFT_ENTRY_CONFIG: {
        struct raft_configuration next;
        const bool decoded = decode_entry(entry, &next);
        Q_CHECK(decoded);
        *configuration = next;
        break;
    }
    }
}
