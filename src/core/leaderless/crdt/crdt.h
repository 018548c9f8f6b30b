/* The CRDTs of leaderless keyspaces (counters, sets, hashes and siblings): values whose concurrent
 * writes merge instead of replacing each other.
 *
 * DESIGN
 *
 * A value is a list of entries (a delta-state CRDT; Almeida, Shoker and Baquero 2018). Each entry
 * has a dot, the id of the write that made it (origin and time; vector.h). Of two entries with the
 * same kind and name, the newer one stays. So replicas that have applied the same writes in any
 * order hold the same entries, and one client's increments or additions never undo another's.
 *   kind     one per     holds
 *   text     value       what the last SET wrote, or that it was deleted
 *   count    origin      the sum of the increments made at that origin
 *   member   member      that it is in the set, or was removed
 *   field    field name  its value, or that it was deleted
 *   sibling  write       one of several concurrent texts, or that it was replaced
 *
 * A counter's value is the text, if that is a number, plus all counts. Only its origin adds to a
 * count, so the newest version of a count is complete. A SET or DEL replaces what its replica had
 * seen and, through covers (cover.h), what else its client had seen: it records in each count how
 * much of it is void. Concurrent increments stay. When all of a count was replaced, its origin
 * restarts it: `since` is the new start, and earlier voided amounts no longer apply.
 *
 * Concurrent writers may give a key several types. A string then hides a hash, and a hash hides a
 * set.
 *
 * In a keyspace that keeps siblings, a SET replaces the texts that its context names, or else the
 * newest one. All others stay beside it until a client has seen them (dotted version vectors;
 * Preguica et al. 2010). A context is a list of siblings. The client's causal token is not used
 * instead, because it also covers writes that were not read.
 *
 * `seen` is a vector of the writes merged into a value, whether or not they left an entry. Two
 * replicas hold the same value if their `seen` are equal, and one includes the other if its `seen`
 * dominates.
 *
 * A write travels as a delta: the entries that it changes. A whole value has the same form, and one
 * idempotent function merges either. Purged entries are recognized by the replica's version vector
 * V, as for all versions (version.h).
 *
 * BYTES, little endian
 *   floor 8, count 1, and as many dots (origin 4, hlc 8): `seen`
 *   entries, ascending by kind and name: kind 1 (bit 7: gone) | origin 4 | hlc 8 | with bit 4 of
 *   the kind, `adopted`: origin 4, hlc 8 | then
 *     text    expires 8, size 4, value; with bit 5 of the kind, the stamp of
 *             a retried write follows: origin 4, hlc 8
 *     count   since 8, sum 8, replaced 8, replaced sum 8; its name is its origin; bit 6 of the
 *             kind: it expires with the sibling that it was added to; with bit 5, began 8 follows
 *     member  size 4, name
 *     sibling origin 4, hlc 8: its write; expires 8, size 4, value
 *     field   size 4, name, size 4, value
 *     history replaced 8, size 4, checkpoints (until 8, sum 8); its name is its origin
 *     cover   origin 4, from 8, until 8, spares siblings 1; its name is all of these but `until`
 */
#ifndef Q_CORE_LEADERLESS_CRDT_CRDT_H
#define Q_CORE_LEADERLESS_CRDT_CRDT_H

#include "base/cursor.h"
#include "core/leaderless/version.h"

/* Most bytes by which a merge exceeds the size of its two inputs, or a delta the size of its
 * contents plus the held value. */
#define CRDT_HEAD_MAX (9 + 12 * VECTOR_MAX + 64 + 37 * CRDT_SIBLINGS_MAX)

/* The siblings of one key, or in one context. A write that would make more is refused, but a merge
 * of concurrent writes may exceed it. */
#define CRDT_SIBLINGS_MAX ((size_t)64)

/* Limit on the bytes of one key's siblings, so that one reply can hold them all. */
#define CRDT_SIBLINGS_SIZE_MAX ((size_t)63 * 1024 * 1024)
/* Limit on the bytes of tombstones in one value, because each write of the key rewrites them until
 * they are stable, that is, on all replicas. */
#define CRDT_TOMBSTONES_SIZE_MAX ((size_t)16 * 1024 * 1024)

enum crdt_entry_kind {
    CRDT_ENTRY_TEXT = 1,
    CRDT_ENTRY_COUNTER = 2,
    CRDT_ENTRY_MEMBER = 3,
    CRDT_ENTRY_SIBLING = 4,
    CRDT_ENTRY_FIELD = 5,
    CRDT_ENTRY_HISTORY = 6, /* Bookkeeping that reads do not see: cover.h. */
    CRDT_ENTRY_COVER = 7
};

struct crdt_entry {
    enum crdt_entry_kind kind;
    bool is_gone;         /* Text, member, sibling, field: the entry is a tombstone. */
    bool follows_sibling; /* Count: it expires with a sibling. */
    bool spares_siblings; /* Cover. */
    struct dot dot;
    /* The write that took the entry from a removed node (late_delta.h), if any; since cluster
     * version 8. Version vectors and the stable time apply to it, and `dot` orders the entry. */
    struct dot adopted;
    struct bytes name; /* Member, field. */
    /* Sibling: the write that created it; `dot` may be the write that replaced it. Cover: voids the
     * writes of born.origin after born.hlc, up to `replaced`. Text: version.stamp. */
    struct dot born;
    struct bytes text; /* Text, sibling, field; the checkpoints of a history. */
    hlc_time expires;  /* Text, sibling; 0 = never. */
    /* Count: `sum` is what dot.origin has added from time `since` on. Of that, `replaced_sum`,
     * added up to time `replaced`, is void. */
    hlc_time since;
    int64_t sum;
    hlc_time replaced;
    int64_t replaced_sum;
    /* Count: `since` in the time by which keys expire, if timestamps were ahead of that; else 0. */
    hlc_time began;
};

/* The write with which an entry reaches the replicas. */
static inline struct dot crdt_arrival(const struct crdt_entry *entry)
{
    return entry->adopted.hlc != 0 ? entry->adopted : entry->dot;
}

/* A decoded view of a CRDT value. Empty bytes decode to a value without entries. */
struct crdt {
    struct vector seen;
    struct bytes bytes;  /* The encoded entries, borrowed. */
    struct bytes covers; /* The tail of `bytes` that holds the cover entries. */
};

/* False when malformed. */
bool crdt_read(struct bytes in, struct crdt *out_crdt);
/* Reads the next entry. Returns false at the end. */
bool crdt_next(struct reader *r, struct crdt_entry *out_entry);
void crdt_write(struct writer *w, const struct crdt_entry *entry);

enum crdt_kind { CRDT_NOTHING, CRDT_STRING, CRDT_SET, CRDT_HASH };
/* Returns the name that the TYPE command uses. */
const char *crdt_kind_name(enum crdt_kind kind);

/* What a reader finds at `now`. */
struct crdt_view {
    enum crdt_kind kind;
    /* A string has either a `number` or a `text`. */
    bool is_number;
    int64_t number;
    struct bytes text; /* Valid unless is_number. */
    hlc_time expires;
    size_t member_count;
    size_t field_count;
    size_t sibling_count; /* `text` is that of the newest sibling. */
};
void crdt_view(const struct crdt *crdt, hlc_time now, struct crdt_view *out_view);
/* Returns a string value as clients see it, formatting a number into `number`. Empty if the value
 * is not a string. */
struct bytes crdt_text(const struct crdt_view *view, char number[24]);
/* Whether the entry is a member, field or sibling that is live at `now`. */
bool crdt_is_element(const struct crdt_entry *entry, hlc_time now);

/* Whether the value's only entry is a text or its tombstone. */
bool crdt_is_text(const struct crdt *crdt);

/* Whether reads at `now` find only the string that `write` has set. */
bool crdt_show_only(const struct crdt *crdt, struct dot write, hlc_time now);

/* Encoded bytes of a value's entries. */
struct crdt_size {
    size_t living;
    size_t tombstones; /* Removed members, fields and siblings, kept until they are stable. */
};
struct crdt_size crdt_size_of(const struct crdt *crdt);

/* Iterator over a view's parts: members, siblings, or the names and values of fields
 * alternately. */
struct crdt_parts {
    size_t count; /* Total number of parts. */
    struct reader crdt;
    enum crdt_entry_kind kind;
    hlc_time now;
    bool is_at_value; /* The next part is `value`. */
    struct bytes value;
};
struct crdt_parts crdt_parts_of(const struct crdt *crdt,
                                const struct crdt_view *view,
                                hlc_time now);
/* Returns false at the end. The part points into the value's bytes. */
bool crdt_parts_next(struct crdt_parts *parts, struct bytes *out_part);

/* Sets version->is_tombstone and version->expires from the value. */
void crdt_describe(const struct crdt *crdt, struct version *version);
/* The first expiry of a string after `after` and before `end`, unless that is 0; 0 = none. */
hlc_time crdt_next_expiry(const struct crdt *crdt, hlc_time after, hlc_time end);
/* The dot of the last SET or DEL, whichever is later; zeroed if there was neither. */
struct dot crdt_text_dot(const struct crdt *crdt);
/* The dot and stamp of the last SET or DEL; zeroed if there is none. */
struct version crdt_text_version(const struct crdt *crdt);
/* Like crdt_text_dot, but zeroed if the text is deleted or has expired at `now`. */
struct dot crdt_shown_dot(const struct crdt *crdt, hlc_time now);

/* ---- writing; each appends an encoded CRDT to `w` ---- */

/* Begins the delta of the write `dot`. Its entries follow. */
void crdt_write_head(struct writer *w, struct dot dot);
/* Converts a plain version and its text to a CRDT. */
void crdt_of_version(const struct version *version, struct bytes text, struct writer *w);
/* Writes the merge of `held` and `news`. `had` is V of the replica that holds `held`: an entry of
 * `news` that V covers but `held` lacks was removed, and is ignored. Stable tombstones are
 * dropped. */
void crdt_merge(const struct crdt *held,
                const struct crdt *news,
                const struct vector *had,
                hlc_time stable,
                struct writer *w);

/* The functions below that take `held`, the replica's current value, write the delta of a new
 * write. `version` or `dot` identifies that write. */

/* Siblings that a client has read, ascending. */
struct crdt_context {
    size_t count;
    struct dot dots[CRDT_SIBLINGS_MAX];
};

/* The text form uses [0-9a-f._]. An empty context is the empty text. */
#define CRDT_CONTEXT_TEXT_MAX (CRDT_SIBLINGS_MAX * 26)
size_t crdt_context_print(const struct crdt_context *context, char *out);
bool crdt_context_parse(struct bytes text, struct crdt_context *out_context);
/* The context that names the siblings alive at `now`, or the newest that fit. */
void crdt_context_of(const struct crdt *crdt, hlc_time now, struct crdt_context *out_context);

/* Writes the delta of a SET, or of a DEL if `version` is a tombstone, in a keyspace that keeps
 * siblings. If `context` is NULL, a SET replaces the newest sibling and a DEL all of them. `now` is
 * as for crdt_add. */
void crdt_replace_siblings(const struct crdt *held,
                           const struct version *version,
                           hlc_time now,
                           struct bytes text,
                           const struct crdt_context *context,
                           struct writer *w);
/* Writes the delta of a SET, or of a DEL if `version` is a tombstone. */
void crdt_replace(const struct crdt *held,
                  const struct version *version,
                  struct bytes text,
                  struct writer *w);
/* Writes the delta of an increment. `now` is the dot's time, in the time by which keys expire.
 * Returns false if the origin's sum would overflow. */
bool crdt_add(const struct crdt *held,
              struct dot dot,
              hlc_time now,
              int64_t by,
              bool follows_sibling,
              struct writer *w);

/* A member, or a field with its value. */
struct crdt_element {
    struct bytes name;
    struct bytes value;
};

/* SADD, SREM, HSET or HDEL. */
struct crdt_change {
    enum crdt_entry_kind kind; /* Member or field. */
    bool is_removal;
    const struct crdt_element *elements; /* Ascending by name, each once. */
    size_t count;
};

/* Writes the delta of the change, and returns the number of elements added or removed. A member
 * gets a tombstone only if it is present. A field always gets one, because an older value of it may
 * be in flight. */
size_t crdt_change(const struct crdt *held,
                   struct dot dot,
                   const struct crdt_change *change,
                   struct writer *w);
/* Like crdt_change, for a replica that lacks writes which the client has seen: absent members get
 * tombstones too. */
size_t crdt_change_unseen(const struct crdt *held,
                          struct dot dot,
                          const struct crdt_change *change,
                          struct writer *w);

#endif
