#include "db/machine/eviction.h"

#include "base/err.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "db/cross_shard/locks.h"
#include "db/machine/machine_private.h"
#include "db/machine/prefetch.h"

/* The progress of one OP_EVICT. */
struct eviction {
    struct machine *machine;
    int64_t evicted_count;
    size_t read_size; /* Bytes of the values that were read. */
};

bool machine_live_bytes_are_complete(const struct machine *machine)
{
    const struct live_bytes *live = &machine->meta.layout.live;
    return live->counted_to == KEY_PLACE_END && live->unmeasured_keys == 0 &&
           machine->meta.list_count == 0;
}

/* ---- candidates ---- */

static struct eviction_candidate candidate_of(struct bytes key, const struct value *value)
{
    return (struct eviction_candidate){
        .version = value->hlc,
        .size = live_size_of(key, value->type, value->contents).bytes,
        .expires_ms = key_own_expiry(value->expires_ms, &value->field_times)};
}

bool eviction_candidate_parse(struct bytes key,
                              struct bytes row,
                              struct eviction_candidate *out_candidate)
{
    const struct value value = value_of_row(row);
    if (value.exists) {
        *out_candidate = candidate_of(key, &value);
    }
    return value.exists;
}

int eviction_candidate_read(struct machine *machine,
                            struct bytes key,
                            struct eviction_candidate *out_candidate)
{
    struct value value;
    const int err = value_read_stored(machine, key, &value);
    machine->met_key.is_known = false; /* It refers to the caller's memory. */
    if (err != Q_OK || !value.exists) {
        return err != Q_OK ? err : Q_ENOTFOUND;
    }
    *out_candidate = candidate_of(key, &value);
    value_release(machine, &value);
    return Q_OK;
}

/* Whether an ordinary write of the key would be applied now. */
static bool is_writable(const struct machine *machine, struct bytes key)
{
    return slot_ownership_may_change(machine, key) && !locks_stop_all_writes(machine) &&
           !locks_hold_key(machine, key);
}

static bool policy_covers(const struct machine *machine, uint64_t own_expires_ms)
{
    return eviction_policy_covers(machine_eviction_policy(machine), own_expires_ms);
}

bool eviction_may_take(const struct machine *machine,
                       struct bytes key,
                       const struct eviction_candidate *candidate)
{
    return machine_may_evict(machine) && policy_covers(machine, candidate->expires_ms) &&
           is_writable(machine, key);
}

/* ---- the list of victims ---- */

void eviction_victim_append(struct buf *victims, struct eviction_victim victim)
{
    buf_append_uint(victims, victim.version, 8);
    buf_append_sized(victims, victim.key);
}

bool eviction_victim_next(struct reader *r, struct eviction_victim *out_victim)
{
    if (r->failed || reader_left(r) == 0) {
        return false;
    }
    const hlc_time version = read_u64(r);
    const struct bytes key = read_sized(r);
    r->failed = r->failed || key.size > KEY_SIZE_MAX;
    if (r->failed) {
        return false;
    }
    *out_victim = (struct eviction_victim){key, version};
    return true;
}

size_t eviction_victim_count(struct bytes victims)
{
    struct reader r = reader_of(victims);
    struct eviction_victim victim;
    size_t count = 0;
    while (eviction_victim_next(&r, &victim)) {
        count++;
    }
    return r.failed ? SIZE_MAX : count;
}

/* ---- entries ---- */

int eviction_set_policy(struct machine *machine, const struct request *request, struct buf *reply)
{
    const int64_t policy = request->a & ~EVICTION_COUNTS_MOVES;
    if (policy < 0 || policy > EVICTION_POLICY_MAX || request->b < 0) {
        reply_error(reply, "ERR", "malformed request to set the eviction policy");
        return Q_OK;
    }
    reply_status(reply, "OK");
    struct layout *layout = &machine->meta.layout;
    if ((uint64_t)request->b < layout->eviction_map_version) {
        return Q_OK;
    }
    layout->eviction_map_version = (uint64_t)request->b;
    layout->eviction_policy = (uint8_t)policy;
    layout->counts_moves |= policy != request->a;
    if (layout->eviction_policy == EVICTION_NONE) {
        layout->live = (struct live_bytes){0};
    }
    /* So a small shard needs no OP_MAINTAIN. */
    return layout->eviction_policy != EVICTION_NONE && layout->live.counted_to == 0
               ? live_bytes_catch_up(machine)
               : Q_OK;
}

static int evict_key(struct eviction *eviction, struct eviction_victim victim)
{
    struct machine *machine = eviction->machine;
    if (!is_writable(machine, victim.key)) {
        Q_MARK(EVICTION_SKIPS_BUSY);
        return Q_OK;
    }
    struct value value;
    int err = value_read_stored(machine, victim.key, &value);
    if (err != Q_OK || !value.exists) {
        return err;
    }
    eviction->read_size += value.contents.size;
    Q_MARK_IF(EVICTION_SKIPS_CHANGED, value.hlc != victim.version);
    if (expiry_is_over(machine, value.expires_ms)) {
        Q_MARK(EVICTION_MEETS_EXPIRED);
        machine->overlay.tag = OP_TICK; /* The key is reported as expired. */
        err = expiry_remove_key(machine, victim.key, &value);
        machine->overlay.tag = OP_EVICT;
    } else if (value.hlc == victim.version &&
               policy_covers(machine, key_own_expiry(value.expires_ms, &value.field_times))) {
        Q_MARK(EVICTION_TAKES_KEY);
        eviction->evicted_count++;
        machine->newest_victim = max_u64(machine->newest_victim, victim.version);
        err = key_remove(machine, victim.key, &value);
    }
    value_release(machine, &value);
    return err;
}

/* Handles the next few victims, whose rows are prefetched together. */
static int evict_group(struct eviction *eviction, struct reader *r)
{
    struct machine *machine = eviction->machine;
    struct eviction_victim victims[PREFETCH_REQUESTS_MAX];
    struct placed_key keys[PREFETCH_REQUESTS_MAX];
    size_t count = 0;
    for (; count < PREFETCH_REQUESTS_MAX && eviction_victim_next(r, &victims[count]); count++) {
        keys[count] = (struct placed_key){.key = victims[count].key};
    }
    machine_prefetch(machine, keys, count);
    int err = Q_OK;
    for (size_t i = 0; i < count && err == Q_OK && eviction->read_size < EVICTION_READ_MAX; i++) {
        machine->placed = keys[i];
        err = evict_key(eviction, victims[i]);
    }
    machine->placed = (struct placed_key){0};
    return err;
}

int eviction_apply(struct machine *machine, const struct request *request, struct buf *reply)
{
    if (eviction_victim_count(request->args[0]) > EVICTION_VICTIMS_MAX) {
        reply_error(reply, "ERR", "the list of keys to evict is malformed or too long");
        return Q_OK;
    }
    struct eviction eviction = {.machine = machine};
    struct reader r = reader_of(request->args[0]);
    int err = Q_OK;
    while (err == Q_OK && machine_may_evict(machine) && reader_left(&r) > 0 &&
           eviction.read_size < EVICTION_READ_MAX) {
        err = evict_group(&eviction, &r);
    }
    reply_integer(reply, eviction.evicted_count);
    return err;
}
