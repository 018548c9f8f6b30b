#include "sim/audit/snapshot_audit.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/os/buf.h"
#include "base/os/heap.h"

#define NOTED_MAX 16
/* The audit takes a snapshot before a range deletion and one in OWN_EVERY_WRITES other writes, and
 * keeps it for OWN_WRITES writes on average. */
#define OWN_EVERY_WRITES 256
#define OWN_WRITES       16

struct noted_row {
    struct buf key;      /* Owned; empty = the place is unused. */
    uint64_t value_hash; /* 0 = the snapshot has no such key. */
};

struct audited_snapshot {
    struct list link;
    struct engine *engine;
    struct engine_snapshot *snapshot;
    struct noted_row rows[NOTED_MAX];
};

static struct audited_snapshot *audited_at(struct list *link)
{
    return LIST_ITEM(link, struct audited_snapshot, link);
}

static uint64_t read_hash(struct engine *engine, struct engine_snapshot *snapshot, struct bytes key)
{
    struct engine_value value;
    if (engine_get_at(engine, snapshot, key, &value) != Q_OK) {
        return 0;
    }
    const uint64_t hash = hash_bytes(value.bytes) | 1;
    engine_value_release(engine, &value);
    return hash;
}

/* Checks again after a read of the newest state, which caches an evicted row anew. */
static void check_row(const struct audited_snapshot *audited, const struct noted_row *row)
{
    const struct bytes key = buf_bytes(&row->key);
    if (key.size == 0) {
        return;
    }
    const bool snapshot_is_unchanged =
        read_hash(audited->engine, audited->snapshot, key) == row->value_hash;
    Q_CHECK(snapshot_is_unchanged);
    (void)read_hash(audited->engine, NULL, key);
    const bool snapshot_ignores_reloaded_row =
        read_hash(audited->engine, audited->snapshot, key) == row->value_hash;
    Q_CHECK(snapshot_ignores_reloaded_row);
}

/* Notes the operation's key, or the first key in its range. An iterator finds it, because iterators
 * never read the hash table of the write-back cache. */
static void note_row(const struct audited_snapshot *audited,
                     const struct engine_operation *operation,
                     struct noted_row *row)
{
    const struct engine_ops *ops = audited->engine->ops;
    struct engine_iterator *iterator =
        ops->iterator_new(audited->engine, audited->snapshot, operation->key, (struct bytes){0});
    const bool is_found =
        ops->iterator_next(iterator) && (operation->kind == ENGINE_DELETE_RANGE ||
                                         bytes_equal(ops->iterator_key(iterator), operation->key));
    buf_clear(&row->key);
    buf_append(&row->key, is_found ? ops->iterator_key(iterator) : operation->key);
    row->value_hash = is_found ? hash_bytes(ops->iterator_value(iterator)) | 1 : 0;
    ops->iterator_free(iterator);
}

/* Range deletions are rare, so they are preferred. */
static const struct engine_operation *choose_operation(struct prng *prng,
                                                       const struct engine_operation *operations,
                                                       size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (operations[i].kind == ENGINE_DELETE_RANGE) {
            return &operations[i];
        }
    }
    return &operations[prng_below(prng, count)];
}

void snapshot_audit_init(struct snapshot_audit *audit, uint64_t seed)
{
    list_init(&audit->snapshots);
    prng_init(&audit->prng, seed);
}

void snapshot_audit_close_own(struct snapshot_audit *audit)
{
    snapshot_audit_close(audit, audit->own);
    audit->own = NULL;
}

struct engine_snapshot *snapshot_audit_open(struct snapshot_audit *audit, struct engine *engine)
{
    struct audited_snapshot *audited = heap_alloc(sizeof *audited);
    audited->engine = engine;
    audited->snapshot = engine->ops->snapshot_new(engine);
    list_init(&audited->link);
    list_append(&audit->snapshots, &audited->link);
    return audited->snapshot;
}

void snapshot_audit_close(struct snapshot_audit *audit, struct engine_snapshot *snapshot)
{
    for (struct list *link = audit->snapshots.next; link != &audit->snapshots; link = link->next) {
        struct audited_snapshot *audited = audited_at(link);
        if (audited->snapshot != snapshot) {
            continue;
        }
        for (size_t i = 0; i < NOTED_MAX; i++) {
            check_row(audited, &audited->rows[i]);
            buf_deinit(&audited->rows[i].key);
        }
        audited->engine->ops->snapshot_free(audited->engine, snapshot);
        list_remove(link);
        heap_free(audited);
        return;
    }
    Q_CHECK(snapshot == NULL);
}

void snapshot_audit_write(struct snapshot_audit *audit,
                          struct engine *engine,
                          const struct engine_operation *operations,
                          size_t count)
{
    if (count == 0) {
        return;
    }
    const struct engine_operation *chosen = choose_operation(&audit->prng, operations, count);
    if (prng_chance(&audit->prng, 1, OWN_WRITES)) {
        snapshot_audit_close_own(audit);
    }
    if (audit->own == NULL &&
        (chosen->kind == ENGINE_DELETE_RANGE || prng_chance(&audit->prng, 1, OWN_EVERY_WRITES))) {
        audit->own = snapshot_audit_open(audit, engine);
    }
    for (struct list *link = audit->snapshots.next; link != &audit->snapshots; link = link->next) {
        struct audited_snapshot *audited = audited_at(link);
        struct noted_row *row = &audited->rows[prng_below(&audit->prng, NOTED_MAX)];
        check_row(audited, row);
        note_row(audited, chosen, row);
    }
}
