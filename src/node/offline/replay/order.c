/* The dependencies between the logs of different shards, which a replay of archived logs must
 * respect. They come from transactions across shards, and from slot migrations in a reshard.
 *
 *   entry                     waits for
 *   DECIDE                    the grant of the locks in each other shard
 *   COMMIT                    the DECIDE
 *   FORGET                    each COMMIT
 *   the last STAGE or TAKE    the freeze of its slots, and the release of their locks
 *   HAND_OVER                 the last STAGE or TAKE of the slots that it passes
 *
 * Each of these held in the cluster before the entry was proposed, so there is no cycle. They are
 * tested on the state of the other shard, which also covers the base backup that the replay starts
 * from.
 *
 * MOVE, COPY and FLUSHALL span keyspaces, of which some may be dropped or not wanted. Nothing waits
 * for their shards: a COMMIT with the stamp of its grant proves the decision by itself.
 */
#include "base/err.h"
#include "core/cluster/slot.h"
#include "db/cross_shard/lock_table.h"
#include "node/offline/replay/private.h"

struct replay_shard *replay_find(const struct replay *replay, group_id group)
{
    struct hash_entry *entry = hash_table_chain(&replay->by_group, group);
    while (entry != NULL && entry->hash != group) {
        entry = entry->next;
    }
    return (struct replay_shard *)(void *)entry;
}

/* ---- transactions ---- */

/* Returns the transaction attempt's lock row if it holds the locks granted at `stamp`; else NULL. A
 * pause of writes (LOCK_WRITES) is ignored: it writes nothing, and may include a shard whose last
 * entries a reshard has removed. */
static const struct lock_owner *holder_of(const struct replay_shard *shard,
                                          struct attempt_id id,
                                          hlc_time stamp)
{
    const struct lock_owner *owner = shard != NULL ? lock_owner_find(&shard->machine, id) : NULL;
    const bool holds = owner != NULL && owner->state == LOCK_HELD && owner->stamp == stamp;
    return holds && owner->head.scope != LOCK_WRITES ? owner : NULL;
}

/* Returns the lock row that a DECIDE or COMMIT acts on; NULL if the entry will write nothing. */
static const struct lock_owner *writer_of_outcome(const struct replay_shard *shard,
                                                  const struct request *outcome)
{
    struct reader r = reader_of(outcome->args[0]);
    const struct attempt_id id = attempt_id_read(&r);
    return holder_of(shard, id, read_u64(&r));
}

/* Whether the entry may commit its attempt. A late copy does not, and may name shards that are long
 * gone. A DECIDE_COMMANDS with stamp 0 needs no lock. */
static bool is_open_decision(const struct replay_shard *home, const struct request *decide)
{
    struct reader r = reader_of(decide->args[0]);
    const struct attempt_id id = attempt_id_read(&r);
    if (decide->op == OP_DECIDE || read_u64(&r) != 0) {
        return writer_of_outcome(home, decide) != NULL;
    }
    return lock_owner_find(&home->machine, id) == NULL &&
           id.number > home->machine.meta.layout.aborted_to;
}

/* Waiting for each shard's last grant also covers the transaction's staged pages of writes, because
 * the coordinator renews its locks after them. */
static bool may_decide(const struct replay *replay,
                       const struct replay_shard *home,
                       const struct request *decide)
{
    if (!is_open_decision(home, decide)) {
        return true;
    }
    struct delivery_iterator iterator = delivery_iterator_of(decide->args[2]);
    for (struct delivery delivery; delivery_next(&iterator, &delivery);) {
        const struct replay_shard *other = replay_find(replay, delivery.group);
        if (other == NULL ||
            (!other->is_ignored && other->machine.meta.shard_time < delivery.stamp)) {
            return false;
        }
    }
    return true;
}

static bool takes_part(const struct replay_shard *shard, keyspace_id keyspace, uint64_t map_version)
{
    return shard->keyspace == keyspace && shard->since_version <= map_version &&
           map_version <= shard->last_version;
}

/* Without its decision, a flush cannot be completed at the end of the replay. So its COMMITs wait
 * until all shards of the keyspace have reached theirs. */
static bool may_flush(const struct replay *replay,
                      struct replay_shard *shard,
                      const struct lock_head *head)
{
    if (attempt_id_equal(shard->agreed_flush, head->id)) {
        return true;
    }
    shard->reached_flush = head->id;
    bool is_agreed = head->map_version <= replay->map_version;
    for (size_t i = 0; is_agreed && i < replay->shard_count; i++) {
        is_agreed = !takes_part(replay->shards[i], shard->keyspace, head->map_version) ||
                    attempt_id_equal(replay->shards[i]->reached_flush, head->id);
    }
    for (size_t i = 0; is_agreed && i < replay->shard_count; i++) {
        if (takes_part(replay->shards[i], shard->keyspace, head->map_version)) {
            replay->shards[i]->agreed_flush = head->id;
        }
    }
    return is_agreed;
}

static bool may_commit(const struct replay *replay,
                       struct replay_shard *shard,
                       const struct request *commit)
{
    const struct lock_owner *owner = writer_of_outcome(shard, commit);
    if (owner == NULL) {
        return true;
    }
    const struct replay_shard *home = replay_find(replay, owner->head.home);
    const struct lock_owner *decision =
        home != NULL ? lock_owner_find(&home->machine, owner->head.id) : NULL;
    if (decision != NULL && decision->state == LOCK_COMMITTED) {
        return true;
    }
    /* An archiver of 0.7.0 takes the bases of keyspaces at different moments. */
    const bool is_unseen =
        home != NULL && home->keyspace != shard->keyspace &&
        (home->is_ignored || (decision == NULL && home->base_time > owner->stamp));
    return is_unseen && (owner->head.scope == LOCK_KEYS || may_flush(replay, shard, &owner->head));
}

static bool is_delivered(const struct replay *replay, const struct lock_owner *decision)
{
    struct delivery_iterator iterator = delivery_iterator_of(buf_bytes(&decision->deliveries));
    for (struct delivery delivery; delivery_next(&iterator, &delivery);) {
        const struct replay_shard *other = replay_find(replay, delivery.group);
        if (holder_of(other, decision->head.id, delivery.stamp) != NULL && !other->is_ignored) {
            return false;
        }
    }
    return true;
}

static bool may_forget(const struct replay *replay,
                       const struct replay_shard *home,
                       const struct request *forget)
{
    for (struct reader r = reader_of(forget->args[0]); !r.failed && reader_left(&r) > 0;) {
        const struct lock_owner *decision = lock_owner_find(&home->machine, attempt_id_read(&r));
        if (decision != NULL && !is_delivered(replay, decision)) {
            return false;
        }
    }
    return true;
}

/* ---- reshards ---- */

/* Returns the shard that had `index` in reshard `job`; NULL if it was removed before the base
 * backup. */
static const struct replay_shard *find_in_reshard(const struct replay *replay,
                                                  keyspace_id keyspace,
                                                  uint64_t job,
                                                  uint16_t index)
{
    const struct replay_shard *found = NULL;
    for (size_t i = 0; i < replay->shard_count; i++) {
        const struct replay_shard *shard = replay->shards[i];
        if (shard->keyspace == keyspace && shard->index == index && shard->since_version <= job &&
            (found == NULL || shard->since_version > found->since_version)) {
            found = shard;
        }
    }
    return found;
}

uint16_t replay_slots_received(const struct replay *replay,
                               const struct replay_shard *source,
                               uint16_t target)
{
    const uint64_t job = migration_job(&source->machine.ownership);
    const struct replay_shard *shard = find_in_reshard(replay, source->keyspace, job, target);
    if (shard == NULL || migration_job(&shard->machine.ownership) > job) {
        /* The reshard is over. If it was cancelled, the source keeps its plan but froze nothing. */
        return source->machine.ownership.frozen;
    }
    const struct slot_ownership *ownership = &shard->machine.ownership;
    const bool may_have =
        migration_job(ownership) == job && source->index < ownership->tables->before.shard_count;
    return may_have ? ownership->received[source->index] : 0;
}

/* Whether the keys that leave `source` from slots below `end` are in their new shards. */
static bool slots_have_arrived(const struct replay *replay,
                               const struct replay_shard *source,
                               uint16_t end)
{
    const struct slot_ownership *ownership = &source->machine.ownership;
    if (end == 0 || ownership->tables == NULL ||
        ownership->index >= ownership->tables->before.shard_count) {
        return true;
    }
    bool takes[CLUSTER_SHARDS_MAX];
    bool lacks[CLUSTER_SHARDS_MAX];
    migration_takers(ownership, 0, end, takes);
    for (size_t i = 0; i < ownership->tables->after.shard_count; i++) {
        const uint16_t received =
            takes[i] ? replay_slots_received(replay, source, (uint16_t)i) : end;
        if (received < end) {
            migration_takers(ownership, received, end, lacks);
        }
        if (received < end && lacks[i]) {
            return false;
        }
    }
    return true;
}

bool replay_moves_agree(const struct replay *replay, const struct replay_shard *shard)
{
    const struct slot_ownership *ownership = &shard->machine.ownership;
    const struct migration_tables *tables = ownership->tables;
    for (size_t i = 0; tables != NULL && i < tables->before.shard_count; i++) {
        const struct replay_shard *source =
            ownership->received[i] > 0
                ? find_in_reshard(replay, shard->keyspace, tables->job, (uint16_t)i)
                : NULL;
        if (source == NULL || migration_job(&source->machine.ownership) >= tables->job) {
            continue;
        }
        bool takes[CLUSTER_SHARDS_MAX] = {false};
        placement_takers(&tables->before, &tables->after, source->index, 0, ownership->received[i],
                         takes);
        if (takes[shard->index]) {
            return false;
        }
    }
    return slots_have_arrived(replay, shard, ownership->passed);
}

static bool may_take(const struct replay *replay,
                     const struct replay_shard *target,
                     const struct request *part,
                     uint64_t job)
{
    const struct slot_ownership *own = &target->machine.ownership;
    struct migration_head head;
    if (!migration_head_read(part->args[1], &head) || !head.is_last || job < migration_job(own)) {
        return true;
    }
    if (own->tables != NULL && job == migration_job(own) &&
        (head.giver >= own->tables->before.shard_count || head.end <= own->received[head.giver])) {
        return true; /* A repeated part. */
    }
    const struct replay_shard *source = find_in_reshard(replay, target->keyspace, job, head.giver);
    if (source == NULL || migration_job(&source->machine.ownership) > job) {
        return true;
    }
    const struct slot_ownership *giving = &source->machine.ownership;
    return migration_job(giving) == job && giving->frozen >= head.end &&
           (giving->passed >= head.end || !locks_hold_frozen_keys(&source->machine));
}

static bool may_move_slots(const struct replay *replay,
                           const struct replay_shard *shard,
                           const struct request *request)
{
    struct reader plan = reader_of(request->args[0]);
    const uint64_t job = read_u64(&plan);
    if (job > replay->map_version) {
        return false; /* The reshard's new shards are not in the map yet. */
    }
    if (request->op != OP_HAND_OVER) {
        return may_take(replay, shard, request, job);
    }
    const struct slot_ownership *ownership = &shard->machine.ownership;
    const uint16_t passed = (uint16_t)request->b;
    return job != migration_job(ownership) || passed <= ownership->passed || passed > SLOT_COUNT ||
           slots_have_arrived(replay, shard, passed);
}

bool replay_may_apply(const struct replay *replay,
                      struct replay_shard *shard,
                      const struct raft_entry *entry)
{
    if (shard != replay->root && shard->keyspace == KEYSPACE_NONE) {
        return false; /* Group 0 has yet to create the shard. */
    }
    const enum op op = request_peek_op(entry->payload);
    const bool moves_slots = op == OP_HAND_OVER || op_takes_keys(op);
    struct request request;
    if (entry->kind != RAFT_ENTRY_COMMAND ||
        (!moves_slots && !op_decides(op) && op != OP_COMMIT && op != OP_FORGET) ||
        request_decode(entry->payload, &request, replay->shared.args) != Q_OK) {
        return true;
    }
    return moves_slots       ? may_move_slots(replay, shard, &request)
           : op_decides(op)  ? may_decide(replay, shard, &request)
           : op == OP_COMMIT ? may_commit(replay, shard, &request)
                             : may_forget(replay, shard, &request);
}
