/* Eviction in a shard's state machine: the shard's policy, and the entry that evicts keys.
 *
 * The state machine cannot consult the cluster map, so the policy is replicated state. The leader
 * proposes both entries:
 *
 * - OP_EVICTION_POLICY has an enum eviction_policy in `a`, and in `b` the version of the cluster
 * map that it comes from. EVICTION_NONE removes the policy. An entry from an older map than the
 * last one is ignored. It replies OK. A policy that follows none starts the count of live bytes
 *   (live_bytes.h), which OP_MAINTAIN entries finish: see machine_needs_maintenance.
 * - OP_EVICT has one argument, a list of *victims*: keys, each with a version. It deletes those
 *   that eviction_may_take accepts and that still have that version. It replies with their number,
 *   as an integer. It names no keys for routing, so the shard never redirects or delays it.
 */
#ifndef Q_DB_MACHINE_EVICTION_H
#define Q_DB_MACHINE_EVICTION_H

#include "core/cluster/eviction_policy.h"
#include "db/machine/machine.h"

/* Cluster version 7: a flag in `a` of OP_EVICTION_POLICY. From then on the shard counts moved bytes
 * (live_bytes.h). */
#define EVICTION_COUNTS_MOVES (INT64_C(1) << 8)

/* The most victims in one entry. An entry with more, or with a malformed list, evicts nothing and
 * replies with an error. */
#define EVICTION_VICTIMS_MAX 1024
/* An entry skips the rest of its victims once the rows that it has read have this many bytes, since
 * each may come from the disk. */
#define EVICTION_READ_MAX ((size_t)16 * 1024 * 1024)

/* What eviction needs to know of a stored key. */
struct eviction_candidate {
    hlc_time version;
    uint64_t size;       /* What the key adds to machine_live_bytes, once it has been counted. */
    uint64_t expires_ms; /* The key's own expiry time, which TTL reports; 0 = none. */
};

struct eviction_victim {
    struct bytes key;
    hlc_time version;
};

static inline enum eviction_policy machine_eviction_policy(const struct machine *machine)
{
    return (enum eviction_policy)machine->meta.layout.eviction_policy;
}

/* Returns `b` of the last OP_EVICTION_POLICY that took effect; 0 = there was none. */
static inline uint64_t machine_eviction_map_version(const struct machine *machine)
{
    return machine->meta.layout.eviction_map_version;
}

/* Whether an OP_EVICT can evict anything: the shard has a policy, and Q.HOLDEXPIRY is not in
 * force. */
static inline bool machine_may_evict(const struct machine *machine)
{
    return machine_eviction_policy(machine) != EVICTION_NONE &&
           machine->meta.layout.expiry_held_ms == 0;
}

/* Returns the bytes of the shard's stored keys and their values, as of the last applied entry; 0
 * without a policy. Like the count of keys, it includes expired keys until they are removed, and,
 * unless machine_keys_are_in_place, keys that a reshard is copying here or has yet to delete. */
static inline uint64_t machine_live_bytes(const struct machine *machine)
{
    return machine->meta.layout.live.bytes;
}

/* Whether the shard has a policy and has counted all its keys. Until then machine_live_bytes is a
 * lower bound. */
bool machine_live_bytes_are_complete(const struct machine *machine);

/* Describes a key from the value of its row in SPACE_KEY, in constant time and without reading
 * other rows. Returns false if the row is malformed. */
bool eviction_candidate_parse(struct bytes key,
                              struct bytes row,
                              struct eviction_candidate *out_candidate);
/* Reads a key's row and describes it, even if the key has expired. Returns Q_OK, Q_ENOTFOUND,
 * Q_ECORRUPT or the engine's error. */
int eviction_candidate_read(struct machine *machine,
                            struct bytes key,
                            struct eviction_candidate *out_candidate);
/* Whether OP_EVICT would take the key now: machine_may_evict, the policy covers the key, and the
 * key is the shard's own and neither moving nor locked. Reads no row. */
bool eviction_may_take(const struct machine *machine,
                       struct bytes key,
                       const struct eviction_candidate *candidate);

/* Appends a victim to the argument of OP_EVICT: version u64, key size u32, key. */
void eviction_victim_append(struct buf *victims, struct eviction_victim victim);
/* Reads the next victim, whose key is borrowed from the list. Returns false at the end of the
 * list, or with `r` failed if the list is malformed. */
bool eviction_victim_next(struct reader *r, struct eviction_victim *out_victim);
/* Returns SIZE_MAX if the list is malformed. */
size_t eviction_victim_count(struct bytes victims);

#endif
