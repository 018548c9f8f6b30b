/* Single-decree Paxos that chooses the first cluster map with a majority of the listed nodes
 * (founding.h). The value is one nonce, the random id of a data directory, for each listed node. */
#include "core/cluster/boot/founding.h"

#include "base/check.h"
#include "core/cluster/genesis.h"

_Static_assert(CLUSTER_NODES_MAX <= UINT8_MAX, "an id fits below a ballot's number");

/* The pause between ballots differs for each node, so that two proposers do not outbid each other
 * forever. */
#define BALLOT_EVERY_MS   500
#define BALLOT_STAGGER_MS 300

/* Number of low bits of a ballot that hold the proposer's id. Stored votes and hellos depend
 * on it. */
static unsigned owner_bits(size_t count)
{
    return count < 8 ? 3 : 8;
}

static uint64_t owner_of(uint64_t ballot, size_t count)
{
    return ballot & ((UINT64_C(1) << owner_bits(count)) - 1);
}

static struct founding_vote *own_vote(struct founding *founding)
{
    return &founding->votes[founding->self - 1];
}

static bool is_majority(const struct founding *founding, size_t count)
{
    return 2 * count > founding->count;
}

void founding_init(struct founding *founding,
                   size_t count,
                   node_id self,
                   const struct founding_vote *vote)
{
    Q_CHECK(self >= 1 && self <= count && count <= CLUSTER_NODES_MAX);
    Q_CHECK(vote->accepted <= vote->promised);
    *founding = (struct founding){.count = count, .self = self};
    founding->votes[self - 1] = *vote;
}

bool founding_restart(struct founding *founding, const uint64_t *nonces)
{
    struct founding_vote vote = *own_vote(founding);
    size_t remaining = 0;
    for (size_t i = 0; i < founding->count; i++) {
        remaining += vote.nonces[i] == nonces[i] ? 1 : 0;
    }
    const bool is_obsolete = vote.accepted > 0 && !is_majority(founding, remaining);
    if (is_obsolete) {
        vote = (struct founding_vote){.promised = vote.promised};
    }
    memset(founding->votes, 0, sizeof founding->votes);
    *own_vote(founding) = vote;
    founding->ready_at_ms = 0;
    return is_obsolete;
}

const struct founding_vote *founding_own(const struct founding *founding)
{
    return &founding->votes[founding->self - 1];
}

/* If this node proposed the promised ballot and a majority has promised it, picks and accepts a
 * value. Returns true if it did. */
static bool try_to_accept(struct founding *founding, const uint64_t *known)
{
    struct founding_vote *own = own_vote(founding);
    if (own->accepted == own->promised ||
        owner_of(own->promised, founding->count) != founding->self) {
        return false;
    }
    size_t promised = 0;
    const struct founding_vote *highest = NULL;
    for (size_t i = 0; i < founding->count; i++) {
        const struct founding_vote *vote = &founding->votes[i];
        if (vote->promised != own->promised) {
            continue;
        }
        promised++;
        if (vote->accepted > 0 && (highest == NULL || vote->accepted > highest->accepted)) {
            highest = vote;
        }
    }
    if (!is_majority(founding, promised)) {
        return false;
    }
    uint64_t nonces[CLUSTER_NODES_MAX] = {0};
    for (size_t i = 0; i < founding->count; i++) {
        const uint64_t mine = known[i] != 0 ? known[i] : cluster_vacant_nonce((node_id)(i + 1));
        nonces[i] = highest != NULL ? highest->nonces[i] : mine;
    }
    if (nonces[founding->self - 1] != known[founding->self - 1]) {
        return false; /* Never accept a value that has another nonce for this node. */
    }
    memcpy(own->nonces, nonces, sizeof own->nonces);
    own->accepted = own->promised;
    return true;
}

bool founding_tick(struct founding *founding, uint64_t now_ms, const uint64_t *known)
{
    const size_t voters = founding->voter_count > 0 ? founding->voter_count : founding->count;
    size_t voters_there = 0;
    size_t there = 0;
    uint64_t rank = 0; /* This node's position among the nodes that are present. */
    for (size_t i = 0; i < founding->count; i++) {
        there += known[i] != 0 ? 1 : 0;
        rank += known[i] != 0 && i + 1 < founding->self ? 1 : 0;
        voters_there += known[i] != 0 && i < voters ? 1 : 0;
    }
    if (!is_majority(founding, there) || 2 * voters_there <= voters) {
        return false;
    }
    if (founding->ready_at_ms == 0) {
        founding->ready_at_ms = now_ms > 0 ? now_ms : 1;
        founding->ballot_at_ms = now_ms + rank * BALLOT_STAGGER_MS;
    }
    const bool may_begin =
        there == founding->count || now_ms >= founding->ready_at_ms + FOUNDING_GRACE_MS;
    if (!may_begin || now_ms < founding->ballot_at_ms) {
        return false;
    }
    uint64_t highest = 0;
    for (size_t i = 0; i < founding->count; i++) {
        const uint64_t promised = founding->votes[i].promised;
        highest = promised > highest ? promised : highest;
    }
    const unsigned bits = owner_bits(founding->count);
    own_vote(founding)->promised = (((highest >> bits) + 1) << bits) | (uint64_t)founding->self;
    founding->ballot_at_ms = now_ms + BALLOT_EVERY_MS + (rank + 1) * BALLOT_STAGGER_MS;
    (void)try_to_accept(founding, known); /* A single node is its own majority. */
    return true;
}

bool founding_hear(struct founding *founding,
                   node_id from,
                   const struct founding_vote *vote,
                   const uint64_t *known)
{
    Q_CHECK(from >= 1 && from <= founding->count && from != founding->self);
    struct founding_vote *own = own_vote(founding);
    bool has_changed = false;
    founding->votes[from - 1] = *vote;
    if (vote->promised > own->promised) {
        own->promised = vote->promised;
        has_changed = true;
    }
    const size_t place = founding->self - 1;
    if (vote->accepted == own->promised && own->accepted < vote->accepted &&
        vote->nonces[place] == known[place]) {
        own->accepted = vote->accepted;
        memcpy(own->nonces, vote->nonces, sizeof own->nonces);
        has_changed = true;
    }
    return try_to_accept(founding, known) || has_changed;
}

bool founding_is_decided(const struct founding *founding, uint64_t out_nonces[CLUSTER_NODES_MAX])
{
    for (size_t i = 0; i < founding->count; i++) {
        const struct founding_vote *vote = &founding->votes[i];
        size_t accepted = 0;
        for (size_t j = 0; j < founding->count; j++) {
            accepted += founding->votes[j].accepted == vote->accepted ? 1 : 0;
        }
        if (vote->accepted > 0 && is_majority(founding, accepted)) {
            memcpy(out_nonces, vote->nonces, sizeof vote->nonces);
            return true;
        }
    }
    return false;
}

void founding_vote_write(struct writer *w, const struct founding_vote *vote, size_t count)
{
    write_u64(w, vote->promised);
    write_u64(w, vote->accepted);
    for (size_t i = 0; i < count; i++) {
        write_u64(w, vote->nonces[i]);
    }
}

void founding_vote_read(struct reader *r, size_t count, struct founding_vote *out_vote)
{
    *out_vote = (struct founding_vote){.promised = read_u64(r), .accepted = read_u64(r)};
    for (size_t i = 0; i < count; i++) {
        out_vote->nonces[i] = read_u64(r);
        if ((out_vote->nonces[i] == 0) != (out_vote->accepted == 0)) {
            r->failed = true;
        }
    }
    const uint64_t owner = owner_of(out_vote->promised, count);
    if (out_vote->accepted > out_vote->promised || owner > count ||
        (owner == 0) != (out_vote->promised == 0)) {
        r->failed = true;
    }
}
