/* Chooses the backup record that represents a leaderless value, or a hash whose fields expire
 * (docs/formats/backup.md).
 *
 * Such a value consists of parts: strings (several are siblings, each with its own expiry time),
 * hash fields and set members. Strings hide fields, and fields hide members. A hidden part belongs
 * to the record when it can become visible: when all strings expire, or the last field is deleted.
 *
 * The same parts always give the same record, and RECORD_COMPOUND is used only when no other kind
 * can hold them. A node uses this to write records, and `quorate restore` to compute what a record
 * becomes once some of its strings have expired.
 */
#ifndef Q_BASE_BACKUP_RECORD_PARTS_H
#define Q_BASE_BACKUP_RECORD_PARTS_H

#include "base/backup/record.h"

/* The most elements of one part: a descriptor, a field and its value. */
#define RECORD_PART_ELEMENTS_MAX 3

struct record_part {
    enum record_kind kind; /* STRING, or the kind of the part's collection. */
    uint64_t expires_ms;   /* STRING, HASH: since 1970; 0 = never. */
    struct bytes name;     /* HASH: the field. */
    struct bytes value;
};

/* Counts of the parts of one value. Starts zeroed. */
struct record_shape {
    uint64_t strings;
    uint64_t expiring_strings;
    uint64_t newest_expires_ms; /* Expiry time of the newest string. */
    uint64_t fields;
    uint64_t expiring_fields; /* Only in a Raft keyspace, where a value has one type. */
    uint64_t members;
};

/* Strings must come oldest first. */
void record_shape_add(struct record_shape *shape, const struct record_part *part);
/* Sets kind, count and expiry time of `head` for a value of this shape. With `format` 1, the record
 * loses the hidden parts, and the expiry times of all but the newest sibling. Returns false if
 * there are no parts. */
bool record_shape_describe(const struct record_shape *shape, unsigned format, struct record *head);
/* The elements that `part` contributes to a record of that shape and kind, in order. Returns how
 * many; 0 when the part is left out. They borrow from the part and from `descriptor`. */
size_t record_part_elements(const struct record_shape *shape,
                            enum record_kind kind,
                            const struct record_part *part,
                            uint8_t descriptor[RECORD_DESCRIPTOR_SIZE],
                            struct bytes out_elements[RECORD_PART_ELEMENTS_MAX]);

#endif
