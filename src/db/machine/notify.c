#include "db/machine/notify.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "base/short_bytes.h"
#include "db/command.h"
#include "db/machine/machine.h"

/* An event's number is its index in EVENTS. Cross-shard transactions log these numbers, so new
 * events go to the end. Only the events that the code below refers to have an enumerator. */
enum {
    EVENT_NONE,
    EVENT_SET,
    EVENT_DEL,
    EVENT_NEW,
    EVENT_EXPIRE,
    EVENT_EXPIRED,
    EVENT_PERSIST,
    EVENT_RENAME_FROM,
    EVENT_RENAME_TO,
    EVENT_CHANGED,
    EVENT_COPY_TO,
    EVENT_RESTORE,
    EVENT_MOVE_FROM = 63,
    EVENT_MOVE_TO,
    EVENT_EVICTED
};

static const struct event {
    char name[30];
    char class;
    bool precedes_del; /* Also sent, before `del`, when the command empties the key. */
} EVENTS[] = {
    {"", 0, false},
    {"set", '$', false},
    {"del", 'g', false},
    {"new", 'n', false},
    {"expire", 'g', false},
    {"expired", 'x', false},
    {"persist", 'g', false},
    {"rename_from", 'g', false},
    {"rename_to", 'g', false},
    {"changed", 'g', false},
    {"copy_to", 'g', false},
    {"restore", 'g', false},
    {"append", '$', false},
    {"incrby", '$', false},
    {"incrbyfloat", '$', false},
    {"pfadd", '$', false},
    {"setbit", '$', false},
    {"setrange", '$', false},
    {"hdel", 'h', true},
    {"hincrby", 'h', false},
    {"hincrbyfloat", 'h', false},
    {"hset", 'h', false},
    {"sadd", 's', false},
    {"sdiffstore", 's', false},
    {"sinterstore", 's', false},
    {"spop", 's', true},
    {"srem", 's', true},
    {"sunionstore", 's', false},
    {"linsert", 'l', false},
    {"lpop", 'l', true},
    {"lpush", 'l', false},
    {"lrem", 'l', true},
    {"lset", 'l', false},
    {"ltrim", 'l', true},
    {"rpop", 'l', true},
    {"rpush", 'l', false},
    {"sortstore", 'l', false},
    {"zadd", 'z', false},
    {"zdiffstore", 'z', false},
    {"zincr", 'z', false},
    {"zinterstore", 'z', false},
    {"zpopmax", 'z', true},
    {"zpopmin", 'z', true},
    {"zrangestore", 'z', false},
    {"zrem", 'z', true},
    {"zremrangebylex", 'z', true},
    {"zremrangebyrank", 'z', true},
    {"zremrangebyscore", 'z', true},
    {"zunionstore", 'z', false},
    {"xadd", 't', false},
    {"xdel", 't', false},
    {"xgroup-create", 't', false},
    {"xgroup-createconsumer", 't', false},
    {"xgroup-delconsumer", 't', false},
    {"xgroup-destroy", 't', false},
    {"xgroup-setid", 't', false},
    {"xsetid", 't', false},
    {"xtrim", 't', false},
    {"georadiusstore", 'z', false},
    {"geosearchstore", 'z', false},
    {"hexpire", 'h', false},
    {"hexpired", 'h', true},
    {"hpersist", 'h', false},
    [EVENT_MOVE_FROM] = {"move_from", 'g', false},
    {"move_to", 'g', false},
    {"evicted", 'e', false},
};

#define EVENT_COUNT (sizeof EVENTS / sizeof EVENTS[0])

/* Commands whose default event has another name. */
static const char *const ALIASES[][2] = {
    {"bitfield", "setbit"}, {"bitop", "set"},    {"copy", "copy_to"},   {"lpushx", "lpush"},
    {"pfmerge", "pfadd"},   {"rpushx", "rpush"}, {"sort", "sortstore"}, {"zincrby", "zincr"},
};

/* A record: events u32 | key size u16 | key. */
#define RECORD_HEAD_SIZE 6
/* Buffer memory beyond this size is freed after a large entry. */
#define BUFFER_KEEP ((size_t)64 * 1024)

struct notifications {
    struct buf records; /* The records of the current log entry. */
    size_t last;        /* Offset of the last record; SIZE_MAX = it takes no more events. */
    size_t covered;     /* The overlay's operations before this index have their events. */
    uint64_t expired_count;
    uint64_t expired_field_count;
    /* The next three describe the running command. */
    struct buf created;
    struct buf named;
    bool has_default;
    uint8_t defaults[OP_LIMIT];
    uint8_t last_named[OP_LIMIT]; /* Per operation, notify_event's last event; saves a search. */
};

/* ---- names ---- */

static uint8_t find_event(struct bytes name)
{
    for (size_t i = EVENT_SET; i < EVENT_COUNT && name.size >= 2; i++) {
        const bool may_be = memcmp(name.data, EVENTS[i].name, 2) == 0;
        if (may_be && bytes_equal(name, bytes_of_text(EVENTS[i].name))) {
            return (uint8_t)i;
        }
    }
    return EVENT_NONE;
}

static uint8_t default_of(size_t op)
{
    const char *name = op_infos[op].event;
    if (name == NULL) {
        return EVENT_CHANGED;
    }
    for (size_t i = 0; i < sizeof ALIASES / sizeof ALIASES[0]; i++) {
        const bool is_alias = name[0] == ALIASES[i][0][0] && strcmp(name, ALIASES[i][0]) == 0;
        name = is_alias ? ALIASES[i][1] : name;
    }
    return find_event(bytes_of_text(name));
}

static event_list events_around(uint8_t event, bool is_gone)
{
    if (!is_gone || event == EVENT_MOVE_FROM || event == EVENT_EVICTED) {
        return event;
    }
    return EVENTS[event].precedes_del ? event | (event_list)EVENT_DEL << 8 : EVENT_DEL;
}

event_list events_of(enum op op, bool is_gone)
{
    return op == OP_TICK ? EVENT_EXPIRED : events_around(default_of(op), is_gone);
}

const char *event_name(event_list events)
{
    Q_CHECK((events & UINT8_MAX) < EVENT_COUNT);
    return EVENTS[events & UINT8_MAX].name;
}

char event_class(struct bytes name)
{
    const uint8_t event = find_event(name);
    return EVENTS[event != EVENT_NONE ? event : EVENT_CHANGED].class;
}

void stream_events_add(struct stream_events *sum, event_list events)
{
    for (; events != 0; events >>= 8) {
        const uint8_t event = (uint8_t)events;
        const char *name = event_name(events);
        if (EVENTS[event].class == 't') {
            sum->add_count += strcmp(name, "xadd") == 0;
            sum->may_remove |= strcmp(name, "xdel") == 0 || strcmp(name, "xtrim") == 0;
        } else if (event != EVENT_NEW && event != EVENT_EXPIRE && event != EVENT_PERSIST) {
            sum->may_remove = true;
            sum->replaces_key = true;
            sum->may_import |= event == EVENT_RENAME_TO || event == EVENT_COPY_TO ||
                               event == EVENT_RESTORE || event == EVENT_MOVE_TO;
        }
    }
}

/* ---- records ---- */

void notification_write(struct buf *records, event_list events, struct bytes key)
{
    const size_t size = RECORD_HEAD_SIZE + key.size;
    struct writer w = writer_of(buf_reserve(records, size), RECORD_HEAD_SIZE);
    write_u32(&w, events);
    write_u16(&w, (uint16_t)key.size);
    (void)short_bytes_copy(w.at, key);
    buf_added(records, size);
}

bool notification_read(struct reader *r, struct notification *out_notification)
{
    if (reader_left(r) == 0) {
        return false;
    }
    out_notification->events = read_u32(r);
    out_notification->key = read_bytes(r, read_u16(r));
    return !r->failed;
}

bool notifications_are_sound(struct bytes records)
{
    struct reader r = reader_of(records);
    struct notification notification;
    while (notification_read(&r, &notification)) {
        for (event_list events = notification.events; events != 0; events >>= 8) {
            if ((events & UINT8_MAX) >= EVENT_COUNT) {
                return false;
            }
        }
    }
    return !r.failed;
}

/* Consecutive events of one key share a record. */
Q_NOINLINE static void add_event(struct notifications *all, uint8_t event, struct bytes key)
{
    const size_t size = buf_size(&all->records);
    if (all->last < size) {
        uint8_t *record = all->records.data + all->records.start + all->last;
        uint8_t *free_byte = memchr(record, EVENT_NONE, sizeof(event_list));
        const size_t key_size = size - all->last - RECORD_HEAD_SIZE;
        if (free_byte != NULL && bytes_equal(bytes_of(record + RECORD_HEAD_SIZE, key_size), key)) {
            *free_byte = event;
            return;
        }
    }
    all->last = size;
    notification_write(&all->records, event, key);
}

static void add_events(struct notifications *all, event_list events, struct bytes key)
{
    for (; events != 0; events >>= 8) {
        add_event(all, (uint8_t)events, key);
    }
}

Q_NOINLINE static void add_records(struct notifications *all, const struct buf *records)
{
    struct reader r = reader_of(buf_bytes(records));
    struct notification notification;
    while (notification_read(&r, &notification)) {
        add_events(all, notification.events, notification.key);
    }
}

/* ---- commands ---- */

void notify_event(struct machine *machine, const char *name, struct bytes key)
{
    notify_no_event(machine);
    struct notifications *all = machine->notifications;
    if (all == NULL) {
        return;
    }
    uint8_t *event = &all->last_named[machine->overlay.tag % OP_LIMIT];
    if (*event == EVENT_NONE || strcmp(name, EVENTS[*event].name) != 0) {
        *event = find_event(bytes_of_text(name));
    }
    notification_write(&all->named, *event, key);
}

void notify_no_event(struct machine *machine)
{
    if (machine->notifications != NULL) {
        machine->notifications->has_default = false;
    }
}

/* ---- deriving events ---- */

struct key_write {
    struct bytes key;
    bool is_gone;
    bool has_expired;
    bool has_lost_fields; /* Fields of the hash have expired. */
    bool is_final;        /* Nothing was written to the key afterwards. */
};

/* Describes overlay operation `i`. Returns false if it is not on the row of a key, or only moves
 * the key between shards. */
static bool key_write_at(const struct overlay *overlay, size_t i, struct key_write *out_write)
{
    const struct engine_operation *operation = &overlay->operations[i];
    uint64_t place = 0;
    if (operation->kind == ENGINE_DELETE_RANGE ||
        !storage_key_split(operation->key, &place, &out_write->key)) {
        return false;
    }
    uint16_t tag = 0;
    out_write->is_final = overlay_tag(overlay, i, &tag);
    out_write->is_gone = operation->kind == ENGINE_DELETE;
    out_write->has_expired =
        out_write->is_gone && (tag == OP_TICK || (tag & NOTIFY_TAG_EXPIRED) != 0);
    out_write->has_lost_fields = tag == OP_EXPIRE_FIELDS;
    return !op_only_moves_keys(tag);
}

static size_t first_uncovered(const struct machine *machine)
{
    const size_t covered = machine->notifications->covered;
    return covered > machine->entry_start ? covered : machine->entry_start;
}

/* Whether the command has removed the key only to write it again, as a SET over a list does. */
static bool is_overwritten(const struct machine *machine, struct bytes key)
{
    for (size_t i = machine->overlay.operation_count - 1; i > first_uncovered(machine); i--) {
        struct key_write write;
        if (key_write_at(&machine->overlay, i - 1, &write)) {
            return write.is_gone && !write.has_expired && bytes_equal(write.key, key);
        }
    }
    return false;
}

Q_FLATTEN Q_NOINLINE void notify_created(struct machine *machine, struct bytes key)
{
    struct notifications *all = machine->notifications;
    if (all == NULL) {
        return;
    }
    /* In Redis the target of RENAME, COPY or RESTORE is new even if it replaces a key. */
    const uint8_t event = all->defaults[machine->overlay.tag % OP_LIMIT];
    if (event == EVENT_RENAME_TO || event == EVENT_COPY_TO || event == EVENT_RESTORE ||
        !is_overwritten(machine, key)) {
        notification_write(&all->created, EVENT_NEW, key);
    }
}

/* Adds the events of expired keys and fields. Returns whether any other key was written. */
Q_FLATTEN Q_NOINLINE static bool add_expired(const struct machine *machine)
{
    bool has_others = false;
    for (size_t i = first_uncovered(machine); i < machine->overlay.operation_count; i++) {
        struct key_write write;
        if (!key_write_at(&machine->overlay, i, &write)) {
            continue;
        }
        if (write.has_expired) {
            add_event(machine->notifications, EVENT_EXPIRED, write.key);
            machine->notifications->expired_count++;
        } else if (write.has_lost_fields) {
            add_events(machine->notifications, events_of(OP_EXPIRE_FIELDS, write.is_gone),
                       write.key);
        }
        has_others |= !write.has_expired && !write.has_lost_fields;
    }
    return has_others;
}

static event_list default_events(const struct notifications *all,
                                 const struct request *request,
                                 bool is_gone)
{
    const uint8_t event = all->has_default ? all->defaults[request->op] : EVENT_NONE;
    if (request->op == OP_SET && !is_gone && (request->flags & REQUEST_EXPIRES) != 0) {
        return event | (event_list)EVENT_EXPIRE << 8;
    }
    const bool persists = request->op == OP_GETEX && (request->flags & REQUEST_PERSIST) != 0;
    return events_around(persists ? EVENT_PERSIST : event, is_gone);
}

/* Adds the events of MSET. Redis sends the events of each key-value pair in turn. */
static void add_pairs(struct notifications *all, const struct request *request)
{
    struct reader created = reader_of(buf_bytes(&all->created));
    struct notification next;
    bool has_next = notification_read(&created, &next);
    for (size_t i = 0; i < request->arg_count; i += 2) {
        if (has_next && bytes_equal(next.key, request->args[i])) {
            add_event(all, EVENT_NEW, next.key);
            has_next = notification_read(&created, &next);
        }
        add_event(all, EVENT_SET, request->args[i]);
    }
}

static void add_written(const struct machine *machine, const struct request *request)
{
    struct notifications *all = machine->notifications;
    const bool moves = request->op == command_rows[CMD_MOVE].op;
    if (moves || all->defaults[request->op] == EVENT_RENAME_TO) {
        add_event(all, moves ? EVENT_MOVE_FROM : EVENT_RENAME_FROM, request->args[0]);
        add_event(all, moves ? EVENT_MOVE_TO : EVENT_RENAME_TO, request->args[1]);
        return;
    }
    for (size_t i = first_uncovered(machine); i < machine->overlay.operation_count; i++) {
        struct key_write write;
        if (key_write_at(&machine->overlay, i, &write) && write.is_final && !write.has_expired) {
            add_events(all, default_events(all, request, write.is_gone), write.key);
        }
    }
}

Q_NOINLINE static void add_all_writes(const struct machine *machine, const struct request *request)
{
    struct notifications *all = machine->notifications;
    const bool has_keys = add_expired(machine);
    if (has_keys && request->op == OP_MSET) {
        add_pairs(all, request);
        return;
    }
    add_records(all, &all->created);
    add_records(all, &all->named);
    if (has_keys) {
        add_written(machine, request);
    }
}

/* Fast path of add_all_writes for the usual command, which has changed the row of one existing key.
 * Returns false for any other command. */
static bool add_only_write(const struct machine *machine, const struct request *request)
{
    struct notifications *all = machine->notifications;
    size_t first = first_uncovered(machine);
    struct key_write write;
    /* Pages and expiry rows are written before their key's row. */
    while (first + 1 < machine->overlay.operation_count &&
           !key_write_at(&machine->overlay, first, &write)) {
        first++;
    }
    if (first + 1 != machine->overlay.operation_count || all->last != SIZE_MAX ||
        buf_size(&all->created) > 0 || !key_write_at(&machine->overlay, first, &write) ||
        write.is_gone || write.has_lost_fields) {
        return false;
    }
    if (all->defaults[request->op] == EVENT_RENAME_TO || request->op == OP_MSET) {
        return false;
    }
    const event_list events = default_events(all, request, false);
    if (events == EVENT_NONE || buf_size(&all->named) > 0) {
        add_records(all, &all->named);
        add_events(all, events, write.key);
        return true;
    }
    all->last = buf_size(&all->records);
    notification_write(&all->records, events, write.key);
    return true;
}

size_t notify_begin(struct machine *machine)
{
    struct notifications *all = machine->notifications;
    if (all == NULL) {
        return 0;
    }
    if (all->covered == 0) {
        buf_recycle(&all->records, BUFFER_KEEP);
    }
    if (first_uncovered(machine) < machine->overlay.operation_count) {
        (void)add_expired(machine); /* For the keys that the entry has purged. */
    }
    all->covered = machine->overlay.operation_count;
    all->last = SIZE_MAX;
    return buf_size(&all->records);
}

void notify_end(struct machine *machine, const struct request *request, size_t begun)
{
    struct notifications *all = machine->notifications;
    if (all == NULL) {
        return;
    }
    const size_t written = machine->overlay.operation_count;
    if (written < all->covered) {
        buf_chop_to(&all->records, begun); /* The nested commands were undone. */
        all->last = SIZE_MAX;
    } else if (written > all->covered && !add_only_write(machine, request)) {
        add_all_writes(machine, request);
    }
    all->covered = written;
    all->has_default = true;
    buf_recycle(&all->created, BUFFER_KEEP);
    buf_recycle(&all->named, BUFFER_KEEP);
}

void notify_repeat(struct machine *machine, struct bytes records, uint64_t expired_count)
{
    struct notifications *all = machine->notifications;
    if (all != NULL) {
        buf_append(&all->records, records);
        all->covered = machine->overlay.operation_count;
        all->expired_count += expired_count;
    }
}

/* ---- the node ---- */

struct notifications *notifications_new(void)
{
    struct notifications *all = heap_alloc(sizeof *all);
    all->has_default = true;
    for (size_t op = 0; op < OP_LIMIT; op++) {
        all->defaults[op] = default_of(op);
    }
    return all;
}

void notifications_free(struct notifications *notifications)
{
    if (notifications == NULL) {
        return;
    }
    buf_deinit(&notifications->records);
    buf_deinit(&notifications->created);
    buf_deinit(&notifications->named);
    heap_free(notifications);
}

void notifications_discard(struct machine *machine, uint64_t expired_count)
{
    machine->notifications->covered = 0;
    machine->notifications->expired_count = expired_count;
}

uint64_t notifications_expired_count(const struct notifications *notifications)
{
    return notifications->expired_count;
}

void notify_count_expired_fields(struct machine *machine, uint64_t count)
{
    if (machine->notifications != NULL) {
        machine->notifications->expired_field_count += count;
    }
}

uint64_t notifications_expired_field_count(const struct notifications *notifications)
{
    return notifications->expired_field_count;
}

struct reader notifications_take(struct machine *machine)
{
    (void)notify_begin(machine); /* An entry without a command purges keys too. */
    machine->notifications->covered = 0;
    return notifications_taken(machine);
}

struct reader notifications_taken(const struct machine *machine)
{
    return reader_of(buf_bytes(&machine->notifications->records));
}
