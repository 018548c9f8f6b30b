/* Operations on causal tokens (token.h). A token names the writes that a client depends on: by
 * shard and origin in `exact`, by origin alone in `others`, and all writes up to its `floor`. V is
 * a replica's version vector. */
#include "core/leaderless/token.h"

#include "base/inline.h"

static void raise_to(hlc_time *time, hlc_time other)
{
    *time = other > *time ? other : *time;
}

/* Raft groups have their own clocks and no stable time, so neither the floor nor `seen` covers
 * their entries. */
static bool is_of_raft(struct dot dot)
{
    return dot.origin == ORIGIN_RAFT;
}

/* Whether the dot needs no entry, because the floor covers it. */
static bool is_settled(const struct token *token, struct dot dot)
{
    return dot.hlc <= (is_of_raft(dot) ? 0 : token->floor);
}

static void drop_exact(struct token *token, size_t at)
{
    token->exact_count--;
    memmove(&token->exact[at], &token->exact[at + 1],
            (token->exact_count - at) * sizeof token->exact[0]);
}

static void drop_other(struct token *token, size_t at)
{
    token->others_count--;
    memmove(&token->others[at], &token->others[at + 1],
            (token->others_count - at) * sizeof token->others[0]);
}

Q_NOINLINE void token_drop_stable(struct token *token, hlc_time stable)
{
    if (stable <= token->floor) {
        return;
    }
    token->floor = stable;
    raise_to(&token->seen, stable);
    for (size_t i = token->exact_count; i > 0; i--) {
        if (is_settled(token, token->exact[i - 1].dot)) {
            drop_exact(token, i - 1);
        }
    }
    for (size_t i = token->others_count; i > 0; i--) {
        if (is_settled(token, token->others[i - 1])) {
            drop_other(token, i - 1);
        }
    }
}

static void insert_other(struct token *token, struct dot dot)
{
    size_t at = 0;
    while (at < token->others_count && token->others[at].origin < dot.origin) {
        at++;
    }
    memmove(&token->others[at + 1], &token->others[at],
            (token->others_count - at) * sizeof token->others[0]);
    token->others[at] = dot;
    token->others_count++;
}

/* Adds the dot to `others`. If that is full, the oldest entry, which may be the new one, is folded
 * into the floor. The Raft entry is never folded. */
Q_NOINLINE static void need_other(struct token *token, struct dot dot)
{
    hlc_time smallest = is_of_raft(dot) ? UINT64_MAX : dot.hlc;
    for (size_t i = 0; i < token->others_count; i++) {
        const struct dot other = token->others[i];
        if (other.origin == dot.origin) {
            raise_to(&token->others[i].hlc, dot.hlc);
            return;
        }
        smallest = !is_of_raft(other) && other.hlc < smallest ? other.hlc : smallest;
    }
    if (token->others_count == TOKEN_OTHERS_MAX) {
        token_drop_stable(token, smallest);
    }
    if (!is_settled(token, dot)) {
        insert_other(token, dot);
    }
}

static bool is_before(const struct token_exact *a, const struct token_exact *b)
{
    return a->shard != b->shard ? a->shard < b->shard : a->dot.origin < b->dot.origin;
}

static void insert_exact(struct token *token, const struct token_exact *entry)
{
    size_t at = 0;
    while (at < token->exact_count && is_before(&token->exact[at], entry)) {
        at++;
    }
    memmove(&token->exact[at + 1], &token->exact[at],
            (token->exact_count - at) * sizeof token->exact[0]);
    token->exact[at] = *entry;
    token->exact_count++;
}

void token_need(struct token *token, group_id shard, struct dot dot)
{
    if (!is_of_raft(dot)) {
        raise_to(&token->seen, dot.hlc);
    }
    const struct token_exact entry = {.shard = shard, .dot = dot};
    size_t smallest = 0;
    for (size_t i = 0; i < token->exact_count; i++) {
        if (!is_before(&token->exact[i], &entry) && !is_before(&entry, &token->exact[i])) {
            raise_to(&token->exact[i].dot.hlc, dot.hlc);
            return;
        }
        if (token->exact[i].dot.hlc < token->exact[smallest].dot.hlc) {
            smallest = i;
        }
    }
    if (token->exact_count == TOKEN_EXACT_MAX) {
        const struct dot folded = token->exact[smallest].dot;
        if (folded.hlc >= dot.hlc) {
            need_other(token, dot);
            return;
        }
        drop_exact(token, smallest);
        need_other(token, folded);
    }
    if (!is_settled(token, dot)) { /* The floor may just have risen. */
        insert_exact(token, &entry);
    }
}

Q_NOINLINE void token_merge(struct token *token, const struct token *other)
{
    token->map_version =
        other->map_version > token->map_version ? other->map_version : token->map_version;
    raise_to(&token->seen, other->seen);
    token_drop_stable(token, other->floor);
    /* Each write merges tokens that mostly have the same entries. Both ascend, so one pass finds
     * those. */
    size_t at = 0;
    for (size_t i = 0; i < other->exact_count; i++) {
        const struct token_exact *entry = &other->exact[i];
        while (at < token->exact_count && is_before(&token->exact[at], entry)) {
            at++;
        }
        if (at < token->exact_count && !is_before(entry, &token->exact[at])) {
            raise_to(&token->exact[at].dot.hlc, entry->dot.hlc);
        } else {
            token_need(token, entry->shard, entry->dot);
            at = 0;
        }
    }
    for (size_t i = 0; i < other->others_count; i++) {
        need_other(token, other->others[i]);
    }
}

void token_need_merged(struct token *token, hlc_time time)
{
    raise_to(&token->seen, time);
    if (time > token->floor) {
        need_other(token, (struct dot){time, ORIGIN_MERGED});
    }
}

hlc_time token_merged_time(const struct token *token)
{
    const size_t count = token->others_count;
    if (count > 0 && token->others[count - 1].origin == ORIGIN_MERGED) {
        return token->others[count - 1].hlc;
    }
    /* A token that was full may have folded the ORIGIN_MERGED entry into the floor. */
    return count >= TOKEN_OTHERS_MAX / 2 ? token->floor : 0;
}

void token_saw(struct token *token, group_id shard, struct dot dot, const struct token *deps)
{
    if (deps != NULL) {
        token_merge(token, deps);
    }
    token_need(token, shard, dot);
}

bool token_is_kept(const struct token *token, hlc_time stable)
{
    return token->exact_count > 0 || token->others_count > 0 || token->floor > stable;
}

void token_drop_raft(struct token *token, group_id shard)
{
    const bool is_all = shard == TOKEN_ALL_SHARDS;
    for (size_t i = token->exact_count; i > 0; i--) {
        const struct token_exact *entry = &token->exact[i - 1];
        if (is_of_raft(entry->dot) && (is_all || entry->shard == shard)) {
            drop_exact(token, i - 1);
        }
    }
    if (is_all && token->others_count > 0 && is_of_raft(token->others[0])) {
        drop_other(token, 0);
    }
}

void token_drop_origin(struct token *token, group_id shard, origin_id origin)
{
    for (size_t i = token->exact_count; i > 0; i--) {
        if (token->exact[i - 1].shard == shard && token->exact[i - 1].dot.origin == origin) {
            drop_exact(token, i - 1);
        }
    }
    for (size_t i = token->others_count; i > 0; i--) {
        if (token->others[i - 1].origin == origin) {
            drop_other(token, i - 1);
        }
    }
}

hlc_time token_raft_time(const struct token *token, group_id shard)
{
    hlc_time time = 0;
    for (size_t i = 0; i < token->exact_count; i++) {
        if (is_of_raft(token->exact[i].dot) && token->exact[i].shard == shard) {
            time = token->exact[i].dot.hlc;
        }
    }
    if (token->others_count > 0 && is_of_raft(token->others[0])) {
        raise_to(&time, token->others[0].hlc);
    }
    return time;
}

bool token_has(const struct token *token, group_id shard, struct dot dot)
{
    bool has = dot.hlc <= token->floor;
    for (size_t i = 0; i < token->exact_count; i++) {
        const struct token_exact *entry = &token->exact[i];
        has = has || (entry->shard == shard && entry->dot.origin == dot.origin &&
                      entry->dot.hlc >= dot.hlc);
    }
    for (size_t i = 0; i < token->others_count; i++) {
        has = has || (token->others[i].origin == dot.origin && token->others[i].hlc >= dot.hlc);
    }
    return has;
}

hlc_time token_newest(const struct token *token)
{
    return token->seen;
}

static void note_missing(const struct vector *applied,
                         struct dot dot,
                         hlc_time limit,
                         struct vector *missing)
{
    dot.hlc = dot.hlc < limit ? dot.hlc : limit;
    if (!vector_covers(applied, dot)) {
        (void)vector_raise(missing, dot); /* A shard has no more origins than a vector holds. */
    }
}

/* Whether V must reach the token's floor for this holder's origin. V gets there only by heartbeats,
 * so it may never do so: dead and idle replicas send none, and a restart forgets them. It need not
 * if the floor is a stable time, because every write below that is on every replica. */
static bool must_reach_floor(const struct token *token,
                             const struct holders *holders,
                             const struct holder *holder)
{
    /* A restart also forgets the latest stable time. But a floor that is not a stable time comes
     * from an overflow of `others`, whose later entries stay until a stable time has passed them.
     * So an empty `others` shows that the floor is stable. */
    const bool is_from_stable = !holder->is_live && token->others_count == 0;
    return token->floor > holders->stable && !is_from_stable;
}

void token_find_missing(const struct token *token,
                        group_id shard,
                        const struct holders *holders,
                        const struct vector *applied,
                        hlc_time limit,
                        struct vector *out_missing)
{
    out_missing->floor = 0;
    out_missing->count = 0;
    for (size_t i = 0; i < token->exact_count; i++) {
        if (token->exact[i].shard == shard) {
            note_missing(applied, token->exact[i].dot, limit, out_missing);
        }
    }
    for (size_t i = 0; i < token->others_count; i++) {
        /* Skip origins that never wrote to this shard: their entries are about other shards. */
        const struct dot dot = token->others[i];
        if (holders_has_origin(holders, dot.origin) ||
            vector_place(applied, dot.origin) < applied->count) {
            note_missing(applied, dot, limit, out_missing);
        }
    }
    for (size_t i = 0; i < holders->count; i++) {
        if (must_reach_floor(token, holders, &holders->members[i])) {
            note_missing(applied, (struct dot){token->floor, holders->members[i].origin}, limit,
                         out_missing);
        }
    }
}

bool token_is_covered(const struct token *token,
                      group_id shard,
                      const struct holders *holders,
                      const struct vector *applied,
                      struct dot *out_missing)
{
    struct vector missing;
    token_find_missing(token, shard, holders, applied, UINT64_MAX, &missing);
    if (missing.count > 0) {
        *out_missing = missing.entries[0];
    }
    return missing.count == 0;
}
