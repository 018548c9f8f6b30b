#include "db/script/computed.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "db/machine/notify.h"

#define SLOT_COUNT_MAX 1024
/* The distance between the cache slots of equal log indexes in neighbouring shards. */
#define GROUP_STRIDE     389
#define RESULT_BYTES_MAX ((size_t)256 * 1024)
#define ALL_BYTES_MAX    ((size_t)4 * 1024 * 1024)

/* A row: is deleted u8 | tag u16 | key size u32, key | value size u32, value. */
#define ROW_HEAD_SIZE 11

struct result {
    struct shard_meta meta; /* After the entry; its index, term and time identify the entry. */
    group_id group;
    bool has_expiry;
    uint64_t expired_count;
    size_t events_size;
    size_t size;
    uint8_t data[]; /* The events, then the rows. */
};

struct computed {
    struct notifications *notifications; /* Owned: collects the events of an evaluation. */
    uint64_t expired_before;             /* Its count of expired keys when the evaluation began. */
    size_t bytes;                        /* Total size of all results. */
    struct result *results[SLOT_COUNT_MAX]; /* Owned; NULL = free. */
};

static struct result **slot_of(const struct machine *machine)
{
    const uint64_t place = machine->meta.applied_index + (uint64_t)GROUP_STRIDE * machine->group;
    return &machine->computed->results[place % SLOT_COUNT_MAX];
}

static void drop_result(struct computed *computed, struct result **slot)
{
    if (*slot != NULL) {
        computed->bytes -= sizeof **slot + (*slot)->size;
        heap_free(*slot);
        *slot = NULL;
    }
}

/* Whether the overlay can be replayed as puts and deletes. Deleted ranges and the element rows of
 * release 0.1.0 cannot. */
static bool has_only_plain_rows(const struct overlay *overlay)
{
    for (size_t i = 0; i < overlay->operation_count; i++) {
        if (overlay->operations[i].kind == ENGINE_DELETE_RANGE) {
            return false;
        }
    }
    return overlay->family_count == 0;
}

/* Writes the newest operation on each key, in order. */
static void write_rows(const struct overlay *overlay, struct writer *w)
{
    for (size_t i = 0; i < overlay->operation_count; i++) {
        const struct engine_operation *operation = &overlay->operations[i];
        uint16_t tag = 0;
        if (overlay_tag(overlay, i, &tag)) {
            write_u8(w, operation->kind == ENGINE_DELETE);
            write_u16(w, tag);
            write_sized(w, operation->key);
            write_sized(w, operation->value);
        }
    }
}

static void read_rows(struct reader *r, struct overlay *overlay)
{
    while (reader_left(r) > 0) {
        const bool is_deleted = read_u8(r) != 0;
        overlay->tag = read_u16(r);
        const struct bytes key = read_sized(r);
        const struct bytes value = read_sized(r);
        if (is_deleted) {
            overlay_delete(overlay, key);
        } else {
            overlay_put(overlay, key, value);
        }
    }
}

struct computed *computed_new(void)
{
    struct computed *computed = heap_alloc(sizeof *computed);
    computed->notifications = notifications_new();
    return computed;
}

void computed_free(struct computed *computed)
{
    if (computed == NULL) {
        return;
    }
    for (size_t i = 0; i < SLOT_COUNT_MAX; i++) {
        drop_result(computed, &computed->results[i]);
    }
    notifications_free(computed->notifications);
    heap_free(computed);
}

void computed_begin(struct machine *machine)
{
    struct computed *computed = machine->computed;
    if (computed != NULL) {
        machine->notifications = computed->notifications;
        machine->overlay_has_expiry = false;
        computed->expired_before = notifications_expired_count(computed->notifications);
    }
}

void computed_end(struct machine *machine, bool is_exact)
{
    struct computed *computed = machine->computed;
    if (computed == NULL) {
        return;
    }
    const struct overlay *overlay = &machine->overlay;
    struct reader events = notifications_take(machine);
    machine->notifications = NULL;
    drop_result(computed, slot_of(machine));
    const size_t size =
        reader_left(&events) + overlay->bytes + overlay->operation_count * ROW_HEAD_SIZE;
    if (!is_exact || overlay->operation_count == 0 || size > RESULT_BYTES_MAX ||
        computed->bytes + size > ALL_BYTES_MAX || !has_only_plain_rows(overlay)) {
        return;
    }
    struct result *result = heap_alloc_raw(sizeof *result + size);
    *result =
        (struct result){.meta = machine->meta,
                        .group = machine->group,
                        .has_expiry = machine->overlay_has_expiry,
                        .expired_count = notifications_expired_count(computed->notifications) -
                                         computed->expired_before,
                        .events_size = reader_left(&events)};
    struct writer w = writer_of(result->data, size);
    write_bytes(&w, read_bytes(&events, result->events_size));
    write_rows(overlay, &w);
    Q_CHECK(!w.failed);
    result->size = writer_size(&w);
    computed->bytes += sizeof *result + result->size;
    *slot_of(machine) = result;
}

/* A leader proposes only one entry for each index of its term, so these fields identify the
 * entry. */
static bool is_of_entry(const struct result *result, const struct machine *machine)
{
    return result != NULL && result->group == machine->group &&
           result->meta.applied_index == machine->meta.applied_index &&
           result->meta.applied_term == machine->meta.applied_term &&
           result->meta.shard_time == machine->meta.shard_time;
}

bool computed_apply(struct machine *machine)
{
    const struct result *result = machine->computed != NULL ? *slot_of(machine) : NULL;
    if (!is_of_entry(result, machine) || machine->overlay.operation_count > machine->entry_start) {
        return false;
    }
    struct reader r = reader_of(bytes_of(result->data, result->size));
    const struct bytes events = read_bytes(&r, result->events_size);
    read_rows(&r, &machine->overlay);
    notify_repeat(machine, events, result->expired_count);
    const struct raft_configuration members = machine->meta.members; /* See machine_set_members. */
    machine->meta = result->meta;
    machine->meta.members = members;
    machine->overlay_has_expiry |= result->has_expiry;
    if (!machine->is_speculative) {
        drop_result(machine->computed, slot_of(machine));
    }
    return true;
}
