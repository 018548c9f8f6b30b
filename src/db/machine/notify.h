/* Derives keyspace notifications: the events, under Redis's names, that the commands of a log entry
 * cause.
 *
 * Events are derived from what each command wrote. By default, a key whose row was written gets an
 * event with the command's name, preceded by `new` if the key was created, and followed by `del` if
 * the key was removed. A command whose events differ from that names them itself. Events are not
 * part of the replicated state: the node collects them for its subscribers (node/groups/changes.h).
 */
#ifndef Q_DB_MACHINE_NOTIFY_H
#define Q_DB_MACHINE_NOTIFY_H

#include "base/cursor.h"
#include "db/op.h"

struct buf;
struct machine;
struct notifications;
struct request;

/* ---- for commands; all do nothing unless the machine collects notifications ---- */

/* Adds an event to the running command, which then has no default event. The event is dropped if
 * the command writes nothing or is undone. `name` must be in the table of notify.c. */
void notify_event(struct machine *machine, const char *name, struct bytes key);
/* Suppresses the running command's default event. */
void notify_no_event(struct machine *machine);
/* Records that the running command has just created the key's row. */
void notify_created(struct machine *machine, struct bytes key);

/* ---- for the state machine ---- */

/* Set in the overlay's tag while a command removes an expired key that it has met. */
#define NOTIFY_TAG_EXPIRED 0x8000U

/* Call these before and after each command; they may nest. notify_end takes the result of
 * notify_begin. */
size_t notify_begin(struct machine *machine);
void notify_end(struct machine *machine, const struct request *request, size_t begun);
/* Adds the events of commands that ran elsewhere, whose rows the running command has written.
 * `records` are as notifications_take returned them, and `expired_count` is the number of `expired`
 * events among them. */
void notify_repeat(struct machine *machine, struct bytes records, uint64_t expired_count);

/* ---- for the node ---- */

/* Up to four events in order, one per byte from the lowest; 0 = none. */
typedef uint32_t event_list;

struct notification {
    struct bytes key;
    event_list events;
};

/* The caller owns the result, and lends it to machines as machine->notifications. */
struct notifications *notifications_new(void);
void notifications_free(struct notifications *notifications);
/* Takes the notifications of the entry that was just applied, for notification_read. Borrowed until
 * the next entry. */
struct reader notifications_take(struct machine *machine);
/* Drops the notifications of an entry that is undone. `expired_count` is the count from before the
 * entry. */
void notifications_discard(struct machine *machine, uint64_t expired_count);
/* Returns the same records as the last notifications_take. */
struct reader notifications_taken(const struct machine *machine);
/* Returns the number of `expired` events so far. */
uint64_t notifications_expired_count(const struct notifications *notifications);
/* Counts hash fields that were purged because they had expired, and returns their number so far. */
void notify_count_expired_fields(struct machine *machine, uint64_t count);
uint64_t notifications_expired_field_count(const struct notifications *notifications);
/* Whether records that came from elsewhere are well formed. */
bool notifications_are_sound(struct bytes records);
void notification_write(struct buf *records, event_list events, struct bytes key);
bool notification_read(struct reader *r, struct notification *out_notification);

/* The default events of an operation on a key. */
event_list events_of(enum op op, bool is_gone);
/* The name of the first event; the rest are `events >> 8`. */
const char *event_name(event_list events);
/* The event's flag in notify-keyspace-events; 'g' for an unknown name. */
char event_class(struct bytes name);

/* What the events of a key mean for the entries of a stream there. */
struct stream_events {
    uint64_t add_count;
    bool may_remove;
    bool replaces_key; /* The key was deleted or overwritten. Implies may_remove. */
    bool may_import;   /* The key got a whole value, by RENAME, COPY, MOVE or RESTORE. */
};

void stream_events_add(struct stream_events *sum, event_list events);

#endif
