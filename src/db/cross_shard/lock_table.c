/* Keeps a shard's table of cross-shard transactions in memory, and stores and loads its rows. An
 * *owner* is a transaction, and a *claim* is its hold on, or wait for, one key. */
#include "db/cross_shard/lock_table.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/os/heap.h"
#include "db/cross_shard/participant.h"
#include "db/machine/machine_private.h"

#define ROWS_FIRST 16

/* The state byte of a row. */
enum {
    ROW_STATE_MASK = 0x03,
    ROW_KIND_SHIFT = 2,
    ROW_KIND_MASK = 0x0c,
    ROW_SHARES = 0x10,     /* Each key is followed by its shared_until_ms. */
    ROW_HAS_STAGED = 0x80, /* The stamp is followed by staged_id. */
    ROW_KNOWN_BITS = ROW_STATE_MASK | ROW_KIND_MASK | ROW_SHARES | ROW_HAS_STAGED
};

struct lock_table *lock_table_of(struct machine *machine)
{
    if (machine->locks == NULL) {
        machine->locks = heap_alloc(sizeof *machine->locks);
        list_init(&machine->locks->wide);
        list_init(&machine->locks->candidates);
    }
    return machine->locks;
}

static uint64_t hash_of_id(struct attempt_id id)
{
    return (id.number ^ id.process) * UINT64_C(0x9e3779b97f4a7c15) >> 20;
}

/* ---- keys ---- */

static struct key_queue *find_queue(const struct lock_table *table, struct bytes key, uint64_t hash)
{
    for (struct hash_entry *link = hash_table_chain(&table->by_key, hash); link != NULL;
         link = link->next) {
        struct key_queue *queue = (struct key_queue *)link;
        if (link->hash == hash && bytes_equal(bytes_of(queue->key, queue->size), key)) {
            return queue;
        }
    }
    return NULL;
}

struct key_queue *key_queue_find(const struct lock_table *table, struct bytes key)
{
    return find_queue(table, key, hash_bytes_seeded(key, table->seed));
}

static struct key_queue *queue_of(struct lock_table *table, struct bytes key)
{
    const uint64_t hash = hash_bytes_seeded(key, table->seed);
    struct key_queue *queue = find_queue(table, key, hash);
    if (queue == NULL) {
        queue = heap_alloc_raw(sizeof *queue + key.size);
        *queue = (struct key_queue){.size = key.size};
        list_init(&queue->holders);
        list_init(&queue->waiters);
        memcpy(queue->key, key.data, key.size);
        hash_table_add(&table->by_key, &queue->link, hash);
    }
    return queue;
}

static void enqueue_claim(struct key_claim *claim, bool is_held)
{
    struct list *all = is_held ? &claim->queue->holders : &claim->queue->waiters;
    struct list *before = all;
    while (before->previous != all &&
           lock_owner_is_older(claim->owner, claim_at(before->previous)->owner)) {
        before = before->previous;
    }
    list_append(before, &claim->link);
    claim->is_held = is_held;
}

static struct key_claim *add_claim(struct lock_owner *owner,
                                   struct key_queue *queue,
                                   uint64_t shared_until_ms)
{
    struct key_claim *claim = heap_alloc_raw(sizeof *claim);
    *claim = (struct key_claim){.queue = queue, .owner = owner, .shared_until_ms = shared_until_ms};
    enqueue_claim(claim, false);
    *(owner->claims != NULL ? &owner->last_claim->next : &owner->claims) = claim;
    owner->last_claim = claim;
    return claim;
}

static void drop_claims(struct lock_table *table, struct lock_owner *owner)
{
    while (owner->claims != NULL) {
        struct key_claim *claim = owner->claims;
        struct key_queue *queue = claim->queue;
        owner->claims = claim->next;
        list_remove(&claim->link);
        heap_free(claim);
        if (list_is_empty(&queue->holders) && list_is_empty(&queue->waiters)) {
            hash_table_remove(&table->by_key, &queue->link);
            heap_free(queue);
        }
    }
}

static void mark_claims(const struct lock_owner *owner, bool is_marked)
{
    for (struct key_claim *claim = owner->claims; claim != NULL; claim = claim->next) {
        claim->queue->marked = is_marked ? claim : NULL;
    }
}

void lock_owner_claim(struct machine *machine,
                      struct lock_owner *owner,
                      struct bytes keys,
                      struct bytes shared)
{
    mark_claims(owner, true);
    struct reader r = reader_of(keys);
    for (size_t i = 0; reader_left(&r) > 0; i++) {
        struct key_queue *queue = queue_of(machine->locks, read_sized(&r));
        if (queue->marked == NULL) {
            queue->marked = add_claim(owner, queue, CLAIM_SHARED);
        }
        if (i / 8 >= shared.size || (shared.data[i / 8] >> i % 8 & 1) == 0) {
            queue->marked->shared_until_ms = CLAIM_EXCLUSIVE;
        }
    }
    mark_claims(owner, false);
}

bool lock_owner_has_claimed(const struct machine *machine,
                            const struct lock_owner *owner,
                            struct bytes keys)
{
    bool has_all = true;
    mark_claims(owner, true);
    for (struct reader r = reader_of(keys); has_all && reader_left(&r) > 0;) {
        const struct key_queue *queue = key_queue_find(machine->locks, read_sized(&r));
        has_all = queue != NULL && queue->marked != NULL;
    }
    mark_claims(owner, false);
    return has_all;
}

/* ---- candidates for a grant ---- */

static void add_candidate(struct lock_table *table, struct lock_owner *owner)
{
    if (owner != NULL && owner->state == LOCK_WAITING && list_is_empty(&owner->candidate_link)) {
        list_append(&table->candidates, &owner->candidate_link);
    }
}

/* Makes candidates of the waiters that conflict with a released claim. No waiter overtakes a
 * transaction that waits for an exclusive lock, so the search ends at the first of those. */
static void add_successors(struct lock_table *table, const struct key_claim *released)
{
    const struct list *waiters = &released->queue->waiters;
    for (struct list *link = waiters->next; link != waiters; link = link->next) {
        const struct key_claim *claim = claim_at(link);
        if (claim == released || !claims_conflict(claim, released, CLAIM_SHARED - 1)) {
            continue;
        }
        add_candidate(table, claim->owner);
        if (claim->shared_until_ms == CLAIM_EXCLUSIVE && claim->owner->kind != OWNER_RESERVES) {
            return;
        }
    }
}

static void add_all_successors(struct lock_table *table, const struct lock_owner *owner)
{
    for (size_t row = 0; lock_owner_is_wide(owner) && row < table->capacity; row++) {
        add_candidate(table, table->owners[row]);
    }
    for (const struct key_claim *claim = owner->claims; claim != NULL; claim = claim->next) {
        add_successors(table, claim);
    }
    for (struct list *link = table->wide.next; link != &table->wide; link = link->next) {
        add_candidate(table, LIST_ITEM(link, struct lock_owner, wide_link));
    }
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
    list_init(&owner->wide_link);
    list_init(&owner->candidate_link);
    table->owners[row] = owner;
    hash_table_add(&table->by_id, &owner->link, hash_of_id(head->id));
    return owner;
}

struct lock_owner *lock_owner_add(struct machine *machine, const struct lock_head *head)
{
    struct lock_table *table = lock_table_of(machine);
    while (lock_owner_at(machine, table->first_free) != NULL) {
        table->first_free++;
    }
    if (table->first_free >= machine->meta.layout.lock_rows) {
        machine->meta.layout.lock_rows = table->first_free + 1;
    }
    return add_at(table, head, table->first_free);
}

static void move_claims(const struct lock_owner *owner, bool is_held)
{
    for (struct key_claim *claim = owner->claims; claim != NULL; claim = claim->next) {
        if (claim->is_held != is_held) {
            list_remove(&claim->link);
            enqueue_claim(claim, is_held);
        }
        if (!is_held && claim->shared_until_ms != CLAIM_EXCLUSIVE) {
            claim->shared_until_ms = CLAIM_SHARED;
        }
    }
}

void lock_owner_set(struct machine *machine,
                    struct lock_owner *owner,
                    enum lock_state state,
                    enum lock_scope scope)
{
    struct lock_table *table = machine->locks;
    if ((state != owner->state && state != LOCK_HELD) ||
        (lock_owner_is_wide(owner) && scope == LOCK_KEYS)) {
        add_all_successors(table, owner);
    }
    list_remove(&owner->candidate_link);
    list_remove(&owner->wide_link);
    table->locker_count -= lock_owner_stops_commands(owner);
    table->wide_holder = table->wide_holder == owner ? NULL : table->wide_holder;
    owner->state = state;
    owner->head.scope = scope;
    table->locker_count += lock_owner_stops_commands(owner);
    if (lock_owner_is_wide(owner)) {
        list_append(&table->wide, &owner->wide_link);
        table->wide_holder = state == LOCK_HELD ? owner : table->wide_holder;
    }
    if (state == LOCK_COMMITTED) {
        drop_claims(table, owner);
    }
    move_claims(owner, state == LOCK_HELD);
    machine->has_locks = table->locker_count > 0;
}

void lock_owner_set_kind(struct machine *machine, struct lock_owner *owner, enum owner_kind kind)
{
    struct lock_table *table = machine->locks;
    table->locker_count -= lock_owner_stops_commands(owner);
    owner->kind = kind;
    table->locker_count += lock_owner_stops_commands(owner);
    machine->has_locks = table->locker_count > 0;
}

/* ---- rows ---- */

static void store_row(struct machine *machine,
                      const struct lock_owner *owner,
                      struct bytes deliveries)
{
    unsigned flags = (unsigned)owner->state | (unsigned)owner->kind << ROW_KIND_SHIFT;
    for (const struct key_claim *claim = owner->claims; claim != NULL; claim = claim->next) {
        flags |= claim->shared_until_ms != CLAIM_EXCLUSIVE ? ROW_SHARES : 0;
    }
    struct buf *row = &machine->value;
    buf_clear(row);
    lock_head_write(row, &owner->head);
    buf_append_uint(row, flags | (owner->staged_id != 0 ? ROW_HAS_STAGED : 0), 1);
    buf_append_uint(row, owner->stamp, 8);
    if (owner->staged_id != 0) {
        buf_append_uint(row, owner->staged_id, 8);
    }
    for (const struct key_claim *claim = owner->claims; claim != NULL; claim = claim->next) {
        buf_append_sized(row, claim_key(claim));
        if ((flags & ROW_SHARES) != 0) {
            buf_append_uint(row, claim->shared_until_ms, 8);
        }
    }
    buf_append(row, deliveries);
    struct storage_key key;
    storage_key_lock(&key, machine->group, owner->row);
    overlay_put(&machine->overlay, storage_key_bytes(&key), buf_bytes(row));
}

void lock_owner_store(struct machine *machine, const struct lock_owner *owner)
{
    Q_CHECK(owner->state != LOCK_COMMITTED);
    store_row(machine, owner, bytes_of(NULL, 0));
}

static void keep_deliveries(struct lock_owner *owner, struct bytes deliveries)
{
    struct delivery_iterator iterator = delivery_iterator_of(deliveries);
    owner->deliveries_size = deliveries.size;
    buf_append_uint(&owner->deliveries, iterator.map_version, 8);
    for (struct delivery delivery; delivery_next(&iterator, &delivery);) {
        delivery.writes.size = 0;
        delivery_write(&owner->deliveries, &delivery);
    }
}

void lock_owner_store_decision(struct machine *machine,
                               struct lock_owner *owner,
                               struct bytes deliveries)
{
    keep_deliveries(owner, deliveries);
    store_row(machine, owner, deliveries);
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
    if (owner->staged_id != 0) {
        staged_pages_discard(machine, owner->staged_id);
    }
    free_owner(machine, owner);
    uint64_t *rows = &machine->meta.layout.lock_rows;
    while (*rows > 0 && lock_owner_at(machine, *rows - 1) == NULL) {
        --*rows;
    }
}

/* The fields of a row that precede its claims or deliveries. */
struct row_start {
    struct lock_head head;
    uint8_t flags;
    hlc_time stamp;
    uint64_t staged_id;
};

static struct row_start read_row_start(struct reader *r)
{
    struct row_start start = {.head = lock_head_read(r)};
    start.flags = read_u8(r);
    start.stamp = read_u64(r);
    start.staged_id = (start.flags & ROW_HAS_STAGED) != 0 ? read_u64(r) : 0;
    return start;
}

int lock_owner_read_deliveries(const struct machine *machine,
                               const struct lock_owner *owner,
                               struct buf *out)
{
    struct storage_key key;
    struct engine_value value;
    storage_key_lock(&key, machine->group, owner->row);
    const int err = engine_get(machine->engine, storage_key_bytes(&key), &value);
    if (err != Q_OK) {
        return err == Q_ENOTFOUND ? Q_ECORRUPT : err;
    }
    struct reader r = reader_of(value.bytes);
    const struct row_start start = read_row_start(&r);
    buf_append(out, read_bytes(&r, reader_left(&r)));
    engine_value_release(machine->engine, &value);
    const bool is_own = (start.flags & ROW_STATE_MASK) == LOCK_COMMITTED &&
                        attempt_id_equal(start.head.id, owner->head.id);
    return !r.failed && is_own ? Q_OK : Q_ECORRUPT;
}

static bool load_row(struct machine *machine, size_t row, struct bytes contents)
{
    struct reader r = reader_of(contents);
    const struct row_start start = read_row_start(&r);
    const uint8_t flags = start.flags;
    const int state = flags & ROW_STATE_MASK;
    const int kind = (flags & ROW_KIND_MASK) >> ROW_KIND_SHIFT;
    if (r.failed || state > LOCK_COMMITTED || kind > OWNER_RESERVES ||
        (flags & ~ROW_KNOWN_BITS) != 0) {
        return false;
    }
    struct lock_owner *owner = add_at(lock_table_of(machine), &start.head, row);
    owner->stamp = start.stamp;
    owner->staged_id = start.staged_id;
    if (state == LOCK_COMMITTED) {
        owner->state = LOCK_COMMITTED;
        keep_deliveries(owner, read_bytes(&r, reader_left(&r)));
    }
    while (reader_left(&r) > 0) {
        const struct bytes key = read_sized(&r);
        const uint64_t until_ms = (flags & ROW_SHARES) != 0 ? read_u64(&r) : CLAIM_EXCLUSIVE;
        if (r.failed || key.size > KEY_SIZE_MAX) {
            return false;
        }
        (void)add_claim(owner, queue_of(machine->locks, key), until_ms);
    }
    lock_owner_set_kind(machine, owner, (enum owner_kind)kind);
    lock_owner_set(machine, owner, (enum lock_state)state, start.head.scope);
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
