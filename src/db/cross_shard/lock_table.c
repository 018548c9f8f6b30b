#include "db/cross_shard/lock_table.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/os/heap.h"
#include "db/machine/contention.h"
#include "db/machine/machine_private.h"
#include "db/transaction.h"

#define ROWS_FIRST 16

static struct lock_table *table_of(struct machine *machine)
{
    if (machine->locks == NULL) {
        machine->locks = heap_alloc(sizeof *machine->locks);
    }
    return machine->locks;
}

static uint64_t hash_of_id(struct attempt_id id)
{
    return (id.number ^ id.process) * UINT64_C(0x9e3779b97f4a7c15) >> 20;
}

/* ---- keys ---- */

static struct bytes key_of(const struct key_claim *claim)
{
    return bytes_of(claim->key, claim->size);
}

/* The first claim on the key from `link` on. */
static const struct key_claim *claim_from(const struct hash_entry *link, struct bytes key)
{
    while (link != NULL && !bytes_equal(key_of((const struct key_claim *)link), key)) {
        link = link->next;
    }
    return (const struct key_claim *)link;
}

static const struct key_claim *first_claim(const struct lock_table *table,
                                           struct bytes key,
                                           uint64_t hash)
{
    return claim_from(hash_table_chain(&table->by_key, hash), key);
}

static const struct key_claim *next_claim(const struct key_claim *claim)
{
    return claim_from(claim->link.next, key_of(claim));
}

static void claim_key(struct lock_table *table, struct lock_owner *owner, struct bytes key)
{
    const uint64_t hash = hash_bytes_seeded(key, table->seed);
    for (const struct key_claim *at = first_claim(table, key, hash); at != NULL;
         at = next_claim(at)) {
        if (at->owner == owner) {
            return;
        }
    }
    struct key_claim *claim = heap_alloc_raw(sizeof *claim + key.size);
    *claim = (struct key_claim){.owner = owner, .size = key.size};
    memcpy(claim->key, key.data, key.size);
    hash_table_add(&table->by_key, &claim->link, hash);
    *(owner->claims != NULL ? &owner->last_claim->next : &owner->claims) = claim;
    owner->last_claim = claim;
}

static void drop_claims(struct lock_table *table, struct lock_owner *owner)
{
    while (owner->claims != NULL) {
        struct key_claim *claim = owner->claims;
        owner->claims = claim->next;
        hash_table_remove(&table->by_key, &claim->link);
        heap_free(claim);
    }
}

void lock_owner_claim(struct machine *machine, struct lock_owner *owner, struct bytes keys)
{
    for (struct reader r = reader_of(keys); reader_left(&r) > 0;) {
        claim_key(machine->locks, owner, read_sized(&r));
    }
}

const struct lock_owner *lock_holder_of(const struct machine *machine, struct bytes key)
{
    const struct lock_table *table = machine->locks;
    if (!machine->has_locks) {
        return NULL;
    }
    if (locks_hold_shard(machine)) {
        return table->wide_holder;
    }
    const struct key_claim *claim = first_claim(table, key, hash_bytes_seeded(key, table->seed));
    while (claim != NULL && claim->owner->state != LOCK_HELD) {
        claim = next_claim(claim);
    }
    return claim != NULL ? claim->owner : NULL;
}

/* ---- owners ---- */

struct lock_owner *lock_owner_find(const struct machine *machine, struct attempt_id id)
{
    struct hash_entry *link =
        machine->locks != NULL ? hash_table_chain(&machine->locks->by_id, hash_of_id(id)) : NULL;
    while (link != NULL && !attempt_id_equal(((struct lock_owner *)link)->head.id, id)) {
        link = link->next;
    }
    return (struct lock_owner *)link;
}

struct lock_owner *lock_owner_at(const struct machine *machine, size_t row)
{
    const struct lock_table *table = machine->locks;
    return table != NULL && row < table->capacity ? table->owners[row] : NULL;
}

static struct lock_owner *add_at(struct lock_table *table, const struct lock_head *head, size_t row)
{
    if (row >= table->capacity) {
        const size_t capacity = 2 * row + ROWS_FIRST;
        table->owners = (struct lock_owner **)heap_realloc((void *)table->owners,
                                                           capacity * sizeof *table->owners);
        while (table->capacity < capacity) {
            table->owners[table->capacity++] = NULL;
        }
    }
    if (table->by_key.count == 0) {
        table->seed = hash_of_id(head->id);
    }
    struct lock_owner *owner = heap_alloc(sizeof *owner);
    owner->head = *head;
    owner->head.scope = LOCK_KEYS;
    owner->row = row;
    table->owners[row] = owner;
    hash_table_add(&table->by_id, &owner->link, hash_of_id(head->id));
    return owner;
}

struct lock_owner *lock_owner_add(struct machine *machine, const struct lock_head *head)
{
    struct lock_table *table = table_of(machine);
    while (lock_owner_at(machine, table->first_free) != NULL) {
        table->first_free++;
    }
    if (table->first_free >= machine->meta.layout.lock_rows) {
        machine->meta.layout.lock_rows = table->first_free + 1;
    }
    return add_at(table, head, table->first_free);
}

static bool is_wide(const struct lock_owner *owner)
{
    return owner->head.scope != LOCK_KEYS && owner->state != LOCK_COMMITTED;
}

void lock_owner_set(struct machine *machine,
                    struct lock_owner *owner,
                    enum lock_state state,
                    enum lock_scope scope)
{
    struct lock_table *table = machine->locks;
    table->holder_count -= owner->state == LOCK_HELD;
    table->wide_count -= is_wide(owner);
    table->wide_holder = table->wide_holder == owner ? NULL : table->wide_holder;
    owner->state = state;
    owner->head.scope = scope;
    table->holder_count += state == LOCK_HELD;
    table->wide_count += is_wide(owner);
    if (state == LOCK_HELD && is_wide(owner)) {
        table->wide_holder = owner;
    }
    if (state == LOCK_COMMITTED) {
        drop_claims(table, owner);
    }
    machine->has_locks = table->holder_count > 0;
}

static bool is_older(const struct lock_head *a, const struct lock_head *b)
{
    if (a->age != b->age) {
        return a->age < b->age;
    }
    return a->id.process != b->id.process ? a->id.process < b->id.process
                                          : a->id.number < b->id.number;
}

static bool goes_before(const struct lock_owner *other, const struct lock_owner *owner)
{
    return other != owner && (other->state == LOCK_HELD || (other->state == LOCK_WAITING &&
                                                            is_older(&other->head, &owner->head)));
}

bool lock_owner_waits_for_shard(const struct machine *machine, const struct lock_owner *owner)
{
    const struct lock_table *table = machine->locks;
    for (size_t row = 0; table->wide_count > 0 && row < machine->meta.layout.lock_rows; row++) {
        const struct lock_owner *other = table->owners[row];
        if (other != NULL && is_wide(other) && goes_before(other, owner)) {
            return true;
        }
    }
    return false;
}

bool lock_owner_is_blocked(const struct machine *machine,
                           const struct lock_owner *owner,
                           uint32_t *out_ahead)
{
    const struct lock_table *table = machine->locks;
    uint32_t longest = 0;
    for (size_t row = 0; table->wide_count > 0 && row < machine->meta.layout.lock_rows; row++) {
        const struct lock_owner *other = table->owners[row];
        if (other != NULL && (is_wide(owner) || is_wide(other)) && goes_before(other, owner)) {
            longest = 1;
        }
    }
    for (const struct key_claim *own = owner->claims; own != NULL; own = own->next) {
        uint32_t length = 0;
        for (const struct key_claim *claim = first_claim(table, key_of(own), own->link.hash);
             claim != NULL; claim = next_claim(claim)) {
            length += goes_before(claim->owner, owner);
        }
        if (length > 0) {
            machine_note_conflict(machine, key_of(own));
        }
        longest = length > longest ? length : longest;
    }
    *out_ahead = longest;
    return longest > 0;
}

/* ---- rows ---- */

void lock_owner_store(struct machine *machine, struct lock_owner *owner)
{
    struct buf *row = &machine->value;
    buf_clear(row);
    lock_head_write(row, &owner->head);
    buf_append_uint(row, owner->state, 1);
    buf_append_uint(row, owner->stamp, 8);
    for (const struct key_claim *claim = owner->claims; claim != NULL; claim = claim->next) {
        buf_append_sized(row, key_of(claim));
    }
    buf_append(row, buf_bytes(&owner->deliveries));
    struct storage_key key;
    storage_key_lock(&key, machine->group, owner->row);
    overlay_put(&machine->overlay, storage_key_bytes(&key), buf_bytes(row));
    owner->recover_at_ms = 0;
    owner->is_settled = false;
}

static void free_owner(struct machine *machine, struct lock_owner *owner)
{
    struct lock_table *table = machine->locks;
    lock_owner_set(machine, owner, LOCK_COMMITTED, LOCK_KEYS);
    hash_table_remove(&table->by_id, &owner->link);
    table->owners[owner->row] = NULL;
    table->first_free = owner->row < table->first_free ? owner->row : table->first_free;
    buf_deinit(&owner->deliveries);
    heap_free(owner);
}

void lock_owner_remove(struct machine *machine, struct lock_owner *owner)
{
    struct storage_key key;
    storage_key_lock(&key, machine->group, owner->row);
    overlay_delete(&machine->overlay, storage_key_bytes(&key));
    free_owner(machine, owner);
    uint64_t *rows = &machine->meta.layout.lock_rows;
    while (*rows > 0 && lock_owner_at(machine, *rows - 1) == NULL) {
        --*rows;
    }
}

static bool load_row(struct machine *machine, size_t row, struct bytes contents)
{
    struct reader r = reader_of(contents);
    const struct lock_head head = lock_head_read(&r);
    const uint8_t state = read_u8(&r);
    const hlc_time stamp = read_u64(&r);
    const struct bytes rest = read_bytes(&r, reader_left(&r));
    if (r.failed || state > LOCK_COMMITTED ||
        (state != LOCK_COMMITTED && !key_list_is_sound(rest))) {
        return false;
    }
    struct lock_owner *owner = add_at(table_of(machine), &head, row);
    owner->stamp = stamp;
    lock_owner_set(machine, owner, (enum lock_state)state, head.scope);
    if (state == LOCK_COMMITTED) {
        buf_append(&owner->deliveries, rest);
    } else {
        lock_owner_claim(machine, owner, rest);
    }
    return true;
}

int locks_load(struct machine *machine)
{
    const size_t count = machine->meta.layout.lock_rows;
    int err = Q_OK;
    for (size_t row = 0; row < count && err == Q_OK; row++) {
        struct storage_key key;
        struct value value = {0};
        storage_key_lock(&key, machine->group, row);
        err = row_read_stored(machine, storage_key_bytes(&key), &value);
        const bool is_sound =
            value.exists ? load_row(machine, row, value.contents) : row + 1 < count;
        err = err == Q_OK && !is_sound ? Q_ECORRUPT : err;
        value_release(machine, &value);
    }
    if (err != Q_OK) {
        locks_free(machine);
    }
    return err;
}

void locks_free(struct machine *machine)
{
    struct lock_table *table = machine->locks;
    if (table == NULL) {
        return;
    }
    for (size_t row = 0; row < table->capacity; row++) {
        if (table->owners[row] != NULL) {
            free_owner(machine, table->owners[row]);
        }
    }
    heap_free((void *)table->owners);
    heap_free(table->proposed);
    heap_free(table);
    machine->locks = NULL;
}

/* ---- other requests ---- */

bool locks_hold_key(const struct machine *machine, struct bytes key)
{
    return lock_holder_of(machine, key) != NULL;
}

bool locks_stop_all_writes(const struct machine *machine)
{
    return machine->has_locks && machine->locks->wide_holder != NULL;
}

bool locks_hold_shard(const struct machine *machine)
{
    const struct lock_owner *holder = machine->has_locks ? machine->locks->wide_holder : NULL;
    return holder != NULL && holder->head.scope == LOCK_SHARD;
}

bool locks_hold_frozen_keys(const struct machine *machine)
{
    for (size_t row = 0; row < machine->meta.layout.lock_rows; row++) {
        const struct lock_owner *owner = lock_owner_at(machine, row);
        const bool holds = owner != NULL && owner->state == LOCK_HELD;
        for (const struct key_claim *claim = holds ? owner->claims : NULL; claim != NULL;
             claim = claim->next) {
            if (!handover_may_change(machine, key_of(claim))) {
                return true;
            }
        }
    }
    return locks_hold_shard(machine);
}

/* The context of the visitors below. */
struct visit {
    const struct machine *machine;
    bool is_paused;
};

static bool all_keys(struct visit *visit, const struct request *request, key_visit_fn holds)
{
    return request_all_keys(request, visit->machine->args + request->arg_count,
                            REQUEST_ARGS_MAX - request->arg_count, holds, visit);
}

static bool is_unlocked(void *context, struct bytes key)
{
    const struct visit *visit = context;
    const bool is_locked = visit->is_paused || locks_hold_key(visit->machine, key);
    if (is_locked && visit->machine->locks->wide_holder == NULL) {
        machine_note_conflict(visit->machine, key);
    }
    return !is_locked;
}

bool locks_admit(const struct machine *machine, const struct request *request, struct buf *reply)
{
    const bool writes = op_writes(request->op);
    struct visit visit = {machine, writes && machine->locks->wide_holder != NULL};
    const bool may_be_stale =
        !writes && (request->level == LEVEL_LOCAL || request->op == OP_INSPECT);
    if (may_be_stale || all_keys(&visit, request, is_unlocked)) {
        return true;
    }
    const bool is_wide_lock = machine->locks->wide_holder != NULL;
    reply_elsewhere(reply, (struct reply_elsewhere){.cause = is_wide_lock ? ELSEWHERE_PAUSED
                                                                          : ELSEWHERE_LOCKED});
    return false;
}

void locks_note_proposed(struct machine *machine, const struct request *lock, raft_index index)
{
    struct lock_table *table = table_of(machine);
    if (table->proposed == NULL) {
        table->proposed = heap_alloc(PENDING_LOCK_BUCKETS * sizeof *table->proposed);
    }
    struct reader head = reader_of(lock->args[0]);
    if (lock_head_read(&head).scope != LOCK_KEYS) {
        table->proposed_wide = index;
    }
    for (struct reader r = reader_of(lock->args[1]); !r.failed && reader_left(&r) > 0;) {
        table->proposed[hash_bytes(read_sized(&r)) % PENDING_LOCK_BUCKETS] = index;
    }
    machine->last_lock_index = index;
}

static bool stays_unlocked(void *context, struct bytes key)
{
    const struct visit *visit = context;
    const raft_index *proposed = visit->machine->locks->proposed;
    return is_unlocked(context, key) &&
           (proposed == NULL ||
            proposed[hash_bytes(key) % PENDING_LOCK_BUCKETS] <= visit->machine->meta.applied_index);
}

bool locks_may_stop_write(const struct machine *machine, const struct request *write)
{
    const struct lock_table *table = machine->locks;
    struct visit visit = {machine, table->wide_holder != NULL ||
                                       table->proposed_wide > machine->meta.applied_index};
    /* A script is logged as its effects, under its first key. */
    return write->op == OP_SCRIPT ? !stays_unlocked(&visit, request_first_key(write))
                                  : !all_keys(&visit, write, stays_unlocked);
}
