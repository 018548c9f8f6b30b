/* The encoding of one leaderless write, in the log, in streams, in the state and in answers.
 *
 * BYTES, little endian
 *
 *   flags 1 | origin 4 | hlc 8 | [expires 8] | [stamp] | [token] | key size 4 | key | value
 *
 *   bit 0  a tombstone, without a value
 *   bit 1  `expires` follows
 *   bit 2  the writer's token follows (deps.h); dropped once it and the version are stable
 *   bit 3  only the head, which identifies the version: key and value are left out
 *   bit 4  the value is a CRDT (crdt.h), whose head keeps `seen`; a write carries a delta
 *   bit 5  the stamp of a retried write follows (version.h): origin 4, hlc 8, had a value 1
 */
#ifndef Q_CORE_LEADERLESS_RECORD_H
#define Q_CORE_LEADERLESS_RECORD_H

#include "core/leaderless/crdt/crdt.h"
#include "core/leaderless/deps.h"

struct leaderless_record {
    struct version version;
    /* Only in stored rows: the next expiry of a string that the rest of the CRDT outlasts, at which
     * a change is to be reported; 0 = none. */
    hlc_time part_expires;
    bool is_head;
    bool is_merged;   /* `value` is an encoded CRDT. */
    struct bytes key; /* 1 to KEY_SIZE_MAX bytes; none in a head. */
    struct bytes value;
    struct bytes deps; /* The writer's token (deps.h); empty = none. */
};

#define LEADERLESS_STAMP_SIZE 13
void leaderless_stamp_encode(const struct version *version, struct writer *w);
/* `version->dot` must already be set. Fails `r` unless the stamp is earlier than the dot. */
void leaderless_stamp_decode(struct reader *r, struct version *version);

/* Largest encoded size of a record without its key and value. */
#define LEADERLESS_RECORD_HEAD_MAX (25 + LEADERLESS_STAMP_SIZE + DEPS_SIZE_MAX)
void leaderless_record_encode(const struct leaderless_record *record, struct writer *w);
/* Q_OK, or Q_EPROTO when malformed; the record is then unspecified. Its bytes borrow from the
 * input. */
int leaderless_record_decode(struct bytes in, struct leaderless_record *out_record);
/* Decodes a record that this node has encoded or validated, without checking its contents again. */
struct leaderless_record leaderless_record_of(struct bytes in);
/* Returns the part of the value that a head keeps: a CRDT's `seen` vector, or nothing. */
struct bytes leaderless_record_head(const struct leaderless_record *record);
/* Whether a replica with the vector `known` has already applied the record. */
bool leaderless_record_is_covered(const struct leaderless_record *record,
                                  const struct vector *known);
/* Each reads one field of an encoded record that is known to be valid. */
struct dot leaderless_record_dot(struct bytes in);
struct bytes leaderless_record_key(struct bytes in);
bool leaderless_record_merges(struct bytes in);
bool leaderless_record_is_tombstone(struct bytes in);

#endif
