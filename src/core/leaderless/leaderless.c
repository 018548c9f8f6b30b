/* The replication state of one leaderless replica (leaderless.h). Each origin (writing replica) has
 * a stream of operations. The version vector V, `applied`, says up to which time each stream is
 * applied here; its floor covers all origins. */
#include "core/leaderless/leaderless.h"

#include "base/check.h"

static struct leaderless_origin *origin_of(struct leaderless *leaderless, origin_id origin)
{
    const size_t place = vector_place(&leaderless->applied, origin);
    Q_CHECK(place < leaderless->applied.count);
    return &leaderless->origins[place];
}

void leaderless_init(struct leaderless *leaderless, group_id shard)
{
    *leaderless = (struct leaderless){.shard = shard};
}

struct origin_stream *leaderless_add_origin(struct leaderless *leaderless,
                                            origin_id origin,
                                            hlc_time start)
{
    Q_CHECK(vector_place(&leaderless->applied, origin) == leaderless->applied.count);
    if (!vector_add(&leaderless->applied, (struct dot){.hlc = start, .origin = origin})) {
        return NULL;
    }
    const size_t place = leaderless->applied.count - 1;
    const hlc_time has = leaderless->applied.entries[place].hlc;
    struct leaderless_origin *added = &leaderless->origins[place];
    *added = (struct leaderless_origin){
        .accepted = has,
        .logged = has,
        .stream = {.start = start},
    };
    return &added->stream;
}

static void accept_operation(struct leaderless_origin *origin,
                             const struct origin_operation *operation)
{
    origin_stream_append(&origin->stream, operation);
    origin->accepted = operation->hlc;
    origin->logged = operation->hlc;
    origin->written = operation->hlc;
}

void leaderless_recover(struct leaderless *leaderless,
                        origin_id origin,
                        const struct origin_operation *operation)
{
    accept_operation(origin_of(leaderless, origin), operation);
    leaderless_applied(leaderless, (struct dot){.hlc = operation->hlc, .origin = origin});
}

void leaderless_recovered(struct leaderless *leaderless,
                          struct origin_clock *clock,
                          origin_id self,
                          hlc_time stable)
{
    leaderless->self = self;
    for (size_t i = 0; i < leaderless->applied.count; i++) {
        struct dot *entry = &leaderless->applied.entries[i];
        struct leaderless_origin *origin = &leaderless->origins[i];
        /* New own writes must win over all stored writes. No own write was ever stamped above the
         * ceiling. */
        hlc_observe(&clock->hlc, entry->hlc);
        Q_CHECK(entry->origin != self || entry->hlc <= clock->ceiling ||
                entry->hlc == leaderless->applied.floor);
        /* Not below any earlier own write, and below every stamp issued after a crash. */
        const hlc_time newest = clock->hlc.last < clock->ceiling ? clock->hlc.last : clock->ceiling;
        const hlc_time time = entry->origin == self ? newest : stable;
        entry->hlc = time > entry->hlc ? time : entry->hlc;
        origin->accepted = entry->hlc;
    }
}

void leaderless_set_peers(struct leaderless *leaderless,
                          const struct holders *holders,
                          node_id self)
{
    struct leaderless_peer old[REPLICAS_MAX];
    const size_t old_count = leaderless->peer_count;
    memcpy(old, leaderless->peers, sizeof old);
    leaderless->peer_count = 0;
    for (size_t i = 0; i < holders->count; i++) {
        const node_id node = holders->members[i].node;
        if (node == self) {
            continue;
        }
        struct leaderless_peer *peer = &leaderless->peers[leaderless->peer_count++];
        *peer = (struct leaderless_peer){.node = node};
        for (size_t k = 0; k < old_count; k++) {
            if (old[k].node == node) {
                *peer = old[k];
            }
        }
    }
}

void leaderless_write(struct leaderless *leaderless, const struct origin_operation *operation)
{
    struct leaderless_origin *self = origin_of(leaderless, leaderless->self);
    Q_CHECK(operation->hlc > self->accepted);
    accept_operation(self, operation);
}

enum leaderless_taken leaderless_take(struct leaderless *leaderless,
                                      struct origin_clock *clock,
                                      uint64_t wall_ms,
                                      const struct origin_range *range,
                                      const struct origin_operation *operations,
                                      size_t *out_new)
{
    const size_t place = vector_place(&leaderless->applied, range->origin);
    if (place == leaderless->applied.count) {
        return LEADERLESS_UNKNOWN_ORIGIN;
    }
    struct leaderless_origin *origin = &leaderless->origins[place];
    if (range->until <= origin->accepted) {
        return LEADERLESS_KNOWN;
    }
    if (range->prev > origin->accepted) {
        return LEADERLESS_GAP;
    }
    size_t new = 0;
    while (new < range->count && operations[new].hlc <= origin->accepted) {
        new ++;
    }
    if (range->count - new > origin_stream_room(&origin->stream)) {
        return LEADERLESS_FULL;
    }
    if (!origin_clock_take(clock, wall_ms, range->until)) {
        return LEADERLESS_AHEAD;
    }
    for (size_t i = new; i < range->count; i++) {
        accept_operation(origin, &operations[i]);
    }
    const bool is_idle = origin->logged <= leaderless->applied.entries[place].hlc;
    origin->accepted = range->until;
    if (is_idle) {
        leaderless->applied.entries[place].hlc = range->until;
    }
    *out_new = new;
    return LEADERLESS_TAKEN;
}

static void skip_to_dot(struct leaderless *leaderless, struct dot dot)
{
    const size_t place = vector_place(&leaderless->applied, dot.origin);
    if (place == leaderless->applied.count) {
        (void)leaderless_add_origin(leaderless, dot.origin, dot.hlc);
        return;
    }
    struct leaderless_origin *origin = &leaderless->origins[place];
    const bool is_own = dot.origin == leaderless->self;
    if (is_own && dot.hlc > origin->logged) { /* A heartbeat, or an earlier replica's write. */
        origin->logged = dot.hlc;
        origin->accepted = dot.hlc > origin->accepted ? dot.hlc : origin->accepted;
    }
    if (is_own || origin->accepted >= dot.hlc) {
        return; /* The stream has no gap, so V follows when its pending operations are applied. */
    }
    origin_stream_trim(&origin->stream, dot.hlc);
    origin->stream.start = dot.hlc;
    origin->accepted = dot.hlc;
    origin->logged = dot.hlc;
    (void)vector_raise(&leaderless->applied, dot);
}

/* Writes of an earlier replica on this node arrive with the first state transfer, and are in no
 * stream here. So the own stream must start after them, or it would tell a peer that there were
 * none. Writes up to the floor are on every peer. */
static void skip_earlier_writes(struct leaderless *leaderless, const struct vector *to)
{
    const hlc_time earlier = vector_time(to, leaderless->self);
    struct origin_stream *stream = leaderless_stream(leaderless, leaderless->self);
    if (stream->start == 0 && stream->count == 0 && earlier > to->floor) {
        stream->start = earlier;
    }
}

void leaderless_jump(struct leaderless *leaderless, const struct vector *to)
{
    skip_earlier_writes(leaderless, to);
    for (size_t i = 0; i < leaderless->applied.count; i++) {
        skip_to_dot(leaderless, (struct dot){to->floor, leaderless->applied.entries[i].origin});
    }
    for (size_t i = 0; i < to->count; i++) {
        skip_to_dot(leaderless, to->entries[i]);
    }
    vector_raise_floor(&leaderless->applied, to->floor);
}

bool leaderless_is_spent(const struct leaderless *leaderless,
                         size_t place,
                         const struct holders *holders)
{
    const struct dot entry = leaderless->applied.entries[place];
    const struct leaderless_origin *origin = &leaderless->origins[place];
    return entry.hlc <= leaderless->applied.floor && origin->accepted <= entry.hlc &&
           entry.origin != leaderless->self && !holders_has_origin(holders, entry.origin);
}

struct origin_operation *leaderless_drop_origin(struct leaderless *leaderless, size_t place)
{
    struct vector *applied = &leaderless->applied;
    struct origin_operation *slots = leaderless->origins[place].stream.slots;
    Q_CHECK(place < applied->count && applied->entries[place].origin != leaderless->self);
    applied->count--;
    applied->entries[place] = applied->entries[applied->count];
    leaderless->origins[place] = leaderless->origins[applied->count];
    return slots;
}

void leaderless_applied(struct leaderless *leaderless, struct dot dot)
{
    if (dot.hlc <= leaderless->applied.floor &&
        vector_place(&leaderless->applied, dot.origin) == leaderless->applied.count) {
        return; /* Its origin was dropped while the operation waited for the disk. */
    }
    const struct leaderless_origin *origin = origin_of(leaderless, dot.origin);
    Q_CHECK(dot.hlc <= origin->logged);
    /* After the last operation come only heartbeats, so V can advance to `accepted`. */
    const hlc_time time = dot.hlc == origin->logged ? origin->accepted : dot.hlc;
    (void)vector_raise(&leaderless->applied, (struct dot){time, dot.origin});
}

void leaderless_heartbeat(struct leaderless *leaderless, hlc_time time)
{
    struct leaderless_origin *self = origin_of(leaderless, leaderless->self);
    if (self->logged > vector_time(&leaderless->applied, leaderless->self) ||
        time <= self->accepted) {
        return;
    }
    self->accepted = time;
    (void)vector_raise(&leaderless->applied, (struct dot){time, leaderless->self});
}

void leaderless_reported(struct leaderless *leaderless, node_id node, hlc_time has, uint64_t now_ms)
{
    for (size_t i = 0; i < leaderless->peer_count; i++) {
        struct leaderless_peer *peer = &leaderless->peers[i];
        if (peer->node != node) {
            continue;
        }
        peer->is_heard = true;
        if (has >= peer->has) {
            peer->less_count = 0;
        } else if (peer->less_count++ == 0) {
            peer->less_since_ms = now_ms;
        }
        if (has > peer->has) {
            peer->has = has;
            peer->under_way = 0;
            peer->sent_at_ms = now_ms;
            peer->resend_at_ms = now_ms + LEADERLESS_RESEND_MS;
        } else if (peer->less_count >= LEADERLESS_RESET_REPORTS &&
                   now_ms >= peer->less_since_ms + LEADERLESS_RESET_MS) {
            peer->has = has;
            peer->sent = has;
            peer->less_count = 0;
        }
    }
}

enum origin_lookup leaderless_push(struct leaderless *leaderless,
                                   size_t place,
                                   uint64_t now_ms,
                                   size_t bytes_max,
                                   struct origin_range *out_range)
{
    Q_CHECK(place < leaderless->peer_count);
    struct leaderless_peer *peer = &leaderless->peers[place];
    if (peer->sent < peer->has || now_ms >= peer->resend_at_ms) {
        peer->sent = peer->has;
        peer->under_way = 0;
    }
    if (!peer->is_heard || peer->under_way == LEADERLESS_WINDOW) {
        return ORIGIN_LOOKUP_NOTHING;
    }
    const enum origin_lookup found =
        leaderless_relay(leaderless, leaderless->self, peer->sent, bytes_max, out_range);
    if (found == ORIGIN_LOOKUP_RANGE) {
        if (peer->under_way == 0) {
            peer->sent_at_ms = now_ms;
            peer->resend_at_ms = now_ms + LEADERLESS_RESEND_MS;
        }
        peer->sent = out_range->until;
        peer->under_way++;
    }
    return found;
}

enum origin_lookup leaderless_relay(const struct leaderless *leaderless,
                                    origin_id origin,
                                    hlc_time has,
                                    size_t bytes_max,
                                    struct origin_range *out_range)
{
    const size_t place = vector_place(&leaderless->applied, origin);
    if (place == leaderless->applied.count) {
        return ORIGIN_LOOKUP_NOTHING;
    }
    /* The floor travels only in a state transfer. Relayed as a heartbeat, it could name a time that
     * the origin has never sent, and the origin would take that for a rollback (rollback.h). */
    const hlc_time time = leaderless->applied.entries[place].hlc;
    if (origin != leaderless->self && has < time && time <= leaderless->applied.floor) {
        return ORIGIN_LOOKUP_GONE;
    }
    const enum origin_lookup found =
        origin_stream_after(&leaderless->origins[place].stream, has, time, bytes_max, out_range);
    out_range->origin = origin;
    return found;
}

bool leaderless_is_overdue(struct leaderless *leaderless, struct dot write, uint64_t now_ms)
{
    const size_t place = vector_place(&leaderless->applied, write.origin);
    if (place == leaderless->applied.count) {
        return true; /* Nothing has ever arrived from that origin. */
    }
    struct leaderless_origin *origin = &leaderless->origins[place];
    if (write.hlc <= origin->accepted) {
        return false;
    }
    if (origin->awaited <= origin->accepted) {
        origin->awaited = write.hlc;
        origin->awaited_since_ms = now_ms;
    }
    return now_ms >= origin->awaited_since_ms + LEADERLESS_OVERDUE_MS;
}

const struct leaderless_origin *leaderless_own(const struct leaderless *leaderless)
{
    const size_t place = vector_place(&leaderless->applied, leaderless->self);
    Q_CHECK(place < leaderless->applied.count);
    return &leaderless->origins[place];
}

bool leaderless_has_applied_own(const struct leaderless *leaderless)
{
    return leaderless_own(leaderless)->logged <=
           vector_time(&leaderless->applied, leaderless->self);
}

struct origin_stream *leaderless_stream(struct leaderless *leaderless, origin_id origin)
{
    return &origin_of(leaderless, origin)->stream;
}

/* Every peer has the stable operations, even if its report is late. That does not hold for
 * heartbeats: a restart forgets them, and a leaving replica sends no later one. */
static void assume_delivered(struct leaderless *leaderless, hlc_time last_operation)
{
    for (size_t i = 0; i < leaderless->peer_count; i++) {
        struct leaderless_peer *peer = &leaderless->peers[i];
        peer->has = last_operation > peer->has ? last_operation : peer->has;
    }
}

void leaderless_trim(struct leaderless *leaderless, hlc_time stable, size_t bytes_max)
{
    for (size_t i = 0; i < leaderless->applied.count; i++) {
        struct origin_stream *stream = &leaderless->origins[i].stream;
        const hlc_time applied = leaderless->applied.entries[i].hlc;
        origin_stream_trim(stream, stable < applied ? stable : applied);
        if (leaderless->applied.entries[i].origin == leaderless->self) {
            assume_delivered(leaderless, stable < stream->start ? stable : stream->start);
        }
        while (stream->bytes > bytes_max && origin_stream_at(stream, 0)->hlc <= applied) {
            origin_stream_trim(stream, origin_stream_at(stream, 0)->hlc);
        }
    }
}

hlc_time leaderless_low(const struct leaderless *leaderless, const struct holders *holders)
{
    hlc_time low = UINT64_MAX;
    for (size_t i = 0; i < holders->count; i++) {
        const hlc_time time = vector_time(&leaderless->applied, holders->members[i].origin);
        low = time < low ? time : low;
    }
    return low;
}

void leaderless_check(const struct leaderless *leaderless)
{
    Q_CHECK(leaderless->peer_count <= REPLICAS_MAX);
    for (size_t i = 0; i < leaderless->applied.count; i++) {
        const struct leaderless_origin *origin = &leaderless->origins[i];
        const struct origin_stream *stream = &origin->stream;
        Q_CHECK(origin->logged <= origin->accepted);
        Q_CHECK(leaderless->applied.entries[i].hlc <= origin->accepted);
        Q_CHECK(stream->start <= origin->logged);
        const hlc_time last =
            stream->count > 0 ? origin_stream_at(stream, stream->count - 1)->hlc : 0;
        Q_CHECK(last <= origin->logged);
        /* Heartbeats and drains wait until V reaches `logged`, so an operation must take it there.
         */
        Q_CHECK(last == origin->logged || origin->logged <= leaderless->applied.entries[i].hlc);
        Q_CHECK(leaderless->applied.floor <= leaderless->applied.entries[i].hlc);
    }
}
