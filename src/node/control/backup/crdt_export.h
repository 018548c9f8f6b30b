/* Converts one leaderless CRDT value (core/leaderless/crdt/crdt.h) to a backup record, element by
 * element.
 *
 * A record holds what clients can read, now or later, and no history: increments are added to the
 * string that they belong to, and tombstones are left out.
 */
#ifndef Q_NODE_CONTROL_BACKUP_CRDT_EXPORT_H
#define Q_NODE_CONTROL_BACKUP_CRDT_EXPORT_H

#include "base/backup/record_parts.h"
#include "core/leaderless/crdt/crdt.h"

/* Private; borrows from the value. */
struct crdt_export {
    struct crdt crdt;
    struct crdt_view view;
    hlc_time now;
    uint64_t lead_ms; /* Subtracted from expiry times (leaderless/time/time_lead.h). */
    struct record_shape shape;
    enum record_kind kind;
    /* Position in the value: there is one pass over the CRDT entries for each kind. */
    size_t pass;
    struct reader rest;
    size_t strings_seen;
    /* The elements of the current part. */
    struct bytes elements[RECORD_PART_ELEMENTS_MAX];
    size_t element_count;
    size_t element_at;
    uint8_t descriptor[RECORD_DESCRIPTOR_SIZE];
    char number[24];
};

/* Sets the kind, count and expiry time of `head`. Returns false if nothing of the value is live at
 * `now`. */
bool crdt_export_begin(struct crdt_export *merged,
                       const struct crdt *crdt,
                       hlc_time now,
                       uint64_t lead_ms,
                       unsigned format,
                       struct record *head);
/* The next element, or the value of a string record; borrowed until the next call. False at the
 * end. */
bool crdt_export_next(struct crdt_export *merged, struct bytes *out_element);

#endif
