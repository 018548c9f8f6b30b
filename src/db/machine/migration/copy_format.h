/* The format of a STAGE log entry, which carries one part of a slot copy (slot_copy.h) to the
 * target shard. docs/formats/storage.md has the bytes.
 *
 * The entry's arguments are the reshard's plan, a struct migration_head, a struct copy_head and
 * records; the last part adds the source shard's log position (db/pubsub/logged_messages.h). `a` is
 * the source shard's timestamp and `b` its clock offset, as in OP_TAKE. The reply is an integer:
 * how many parts of this copy the target has applied. If the target already owns the copy's first
 * slot (copy_head.from), the reply is instead the end of the slots that it owns, negated.
 */
#ifndef Q_DB_MACHINE_MIGRATION_COPY_FORMAT_H
#define Q_DB_MACHINE_MIGRATION_COPY_FORMAT_H

#include "base/cursor.h"
#include "base/os/buf.h"

struct copy_head {
    uint64_t copy_id; /* Never 0. */
    uint32_t part;    /* Counts from 0 for each target. */
    uint16_t from;    /* The first slot. */
    uint16_t frozen;  /* Below this slot, TAKE entries may have left rows at the target. */
    /* Cluster version 5, equal in all parts: staged keys do not expire (staging.h). */
    bool defers_expiry;
    uint64_t expiry_held_ms; /* Cluster version 5: the source's Q.HOLDEXPIRY time; 0 = none. */
};
#define COPY_HEAD_SIZE     16
#define COPY_HEAD_SIZE_MAX (COPY_HEAD_SIZE + 8)

void copy_head_write(struct writer *w, const struct copy_head *head);
bool copy_head_read(struct bytes in, struct copy_head *out_head);

enum copy_record_kind {
    COPY_KEY = 1, /* A key and its row; an empty row deletes it. No page is freed. */
    COPY_PAGE,    /* A page number u64 and the page; an empty page deletes it. */
    COPY_DROP,    /* Deletes all pages of the collection. */
    COPY_GARBAGE, /* The value holds references to pages that the target is to delete. */
    COPY_ROW      /* A row of ELEMENT or ID, named as in a TAKE entry. */
};

struct copy_record {
    enum copy_record_kind kind;
    uint32_t collection; /* Counts from 1 within the copy; 0 = none. */
    struct bytes name;
    struct bytes value;
};

void copy_record_append(struct buf *out, const struct copy_record *record);
/* Returns false at the end, or with `r` failed if the record is malformed. The record borrows from
 * `r`. */
bool copy_record_read(struct reader *r, struct copy_record *out_record);

/* Cluster version 5: two bits of `b` in OP_CLEAN and OP_HAND_OVER say how often the limits on
 * deleting moved keys are halved. */
#define CLEAN_HALVINGS_SHIFT 34

static inline unsigned clean_halvings_of(int64_t b)
{
    return (unsigned)((uint64_t)b >> CLEAN_HALVINGS_SHIFT & 3);
}

/* Cluster version 5, a bit of `b` in OP_HAND_OVER: frozen keys are not purged (staging.h). */
#define MIGRATION_KEEPS_FROZEN (INT64_C(1) << 36)
/* Cluster version 5, `a` of Q.RESUMEEXPIRY: the running reshard has added this shard. */
#define RESUME_AT_NEW_SHARD 1

#endif
