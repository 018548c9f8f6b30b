/* Values that merge instead of replacing each other: counters, sets, hashes and siblings of
 * leaderless keyspaces.
 *
 * DESIGN
 *
 * A merged value is made of cells (a delta-state CRDT; Almeida, Shoker and Baquero 2018). Each has
 * a dot, the write that it is from; of two cells of one name the newer one stays. Replicas that
 * have met the same writes in any order hold the same cells, and what one client counts or adds
 * takes nothing away from another one.
 *
 *   text     one        what the last SET wrote, or that it was deleted
 *   count    an origin  the sum of what this origin was told to add
 *   member   itself     that it is in the set, or was taken out
 *   field    its name   its value, or that it was deleted
 *   sibling  its write  one of several texts, or that it was replaced
 *
 * A counter is the text, when that is a number, and all counts. Only its origin changes a count, so
 * the newest one has everything. A SET or DEL replaces what its replica had seen, and by covers
 * (cover.h) what its client had seen besides: it notes in each
 * count how much that was. What others add at the same time stays. When all of a count was
 * replaced, its origin begins anew: `since` says from when on it counts, and what was noted before
 * is void.
 *
 * Writers that knew nothing of each other may have given a key several types. A string then hides a
 * hash, and a hash hides a set.
 *
 * Where siblings are kept a SET replaces the texts that its context names, or the newest one, and
 * all others stay beside it until a client has seen them (dotted version vectors; Preguica et al.
 * 2010). A context is a list of siblings and never the client's token: that covers what was not
 * read.
 *
 * `seen` names the writes that a value has in it, whether they have left a cell or not. Two
 * replicas hold the same when these are equal, and one has all that another one has when it
 * dominates.
 *
 * A write travels as a delta: the cells that it changes. A whole value has the same form, and
 * taking either in is one function, which may be repeated. What was here and is gone is known by
 * the vector of the replica, as for all versions (version.h).
 *
 * BYTES, little endian
 *
 *   floor 8, count 1, and as many dots (origin 4, hlc 8): `seen`
 *   cells, ascending by kind and name: kind 1 (bit 7: gone) | origin 4 | hlc 8 | then
 *     text    expires 8, size 4, value; with bit 5 of the kind (cluster version 5), the stamp of a
 *             copy follows: origin 4, hlc 8
 *     count   since 8, sum 8, replaced 8, replaced sum 8; its name is its origin; bit 6 of the
 *             kind: it expires with the sibling that it was added to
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

/* The bytes that a merge adds to both its inputs, or a delta to its contents and its base. */
#define CRDT_HEAD_MAX (9 + 12 * VECTOR_MAX + 64 + 37 * CRDT_SIBLINGS_MAX)

/* The siblings of one key, or in one context. A write that would make more is refused, but a merge
 * of concurrent writes may exceed it. */
#define CRDT_SIBLINGS_MAX ((size_t)64)

/* Bytes of the siblings of one key: one reply can show them all. */
#define CRDT_SIBLINGS_SIZE_MAX ((size_t)63 * 1024 * 1024)
/* Bytes of the tombstones in one value: each write of the key rewrites them until they are stable.
 */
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
    bool is_gone;         /* Text, member, sibling, field. */
    bool follows_sibling; /* Count: it expires with a sibling. Cluster version 2. */
    bool spares_siblings; /* Cover. */
    struct dot dot;
    struct bytes name; /* Member, field. */
    /* Sibling: the write that it is from; `dot` may be the one that replaced it. Cover: it
     * voids the writes of that origin after that time, up to `replaced`. Text: version.stamp. */
    struct dot born;
    struct bytes text; /* Text, sibling, field; the checkpoints of a history. */
    hlc_time expires;  /* Text, sibling; 0 = never. */
    /* Count: what `dot.origin` has added from `since` on, and how much of that, up to the write
     * `replaced`, is void. */
    hlc_time since;
    int64_t sum;
    hlc_time replaced;
    int64_t replaced_sum;
};

/* A merged value. Empty bytes are one without any cell. */
struct crdt {
    struct vector seen;
    struct bytes bytes;  /* Of the cells, borrowed. */
    struct bytes covers; /* The end of `bytes`. */
};

/* False when malformed. */
bool crdt_read(struct bytes in, struct crdt *out_crdt);
/* The next cell; false at the end. */
bool crdt_next(struct reader *r, struct crdt_entry *out_entry);
void crdt_write(struct writer *w, const struct crdt_entry *entry);

enum crdt_kind { CRDT_NOTHING, CRDT_STRING, CRDT_SET, CRDT_HASH };
/* As TYPE says it. */
const char *crdt_kind_name(enum crdt_kind kind);

/* What a reader finds at `now`. */
struct crdt_view {
    enum crdt_kind kind;
    /* Of a string: its text, or the number that it is. */
    bool is_number;
    int64_t number;
    struct bytes text; /* When it is no number. */
    hlc_time expires;
    size_t member_count;
    size_t field_count;
    size_t sibling_count; /* The text is the newest of them. */
};
void crdt_view(const struct crdt *crdt, hlc_time now, struct crdt_view *out_view);
/* A string as clients have it, a number written into `number`; empty when it is none. */
struct bytes crdt_text(const struct crdt_view *view, char number[24]);
/* A member, field or sibling that is there at `now`. */
bool crdt_is_element(const struct crdt_entry *entry, hlc_time now);

/* It holds a count, member or field: something that a newer text does not replace by itself. */
bool crdt_has_parts(const struct crdt *crdt);

/* It consists of a text, or its deletion, and nothing else. */
bool crdt_is_text(const struct crdt *crdt);

/* All that reads find at `now` is the string that this write has set. */
bool crdt_show_only(const struct crdt *crdt, struct dot write, hlc_time now);

/* Bytes of cells. */
struct crdt_size {
    size_t living;
    size_t tombstones; /* Removed members, fields and siblings, kept until they are stable. */
};
struct crdt_size crdt_size_of(const struct crdt *crdt);

/* Goes through what a view consists of: members, siblings, or names and values of fields in turn.
 */
struct crdt_parts {
    size_t count; /* Of all. */
    struct reader crdt;
    enum crdt_entry_kind kind;
    hlc_time now;
    bool is_at_value; /* The next part is ... */
    struct bytes value;
};
struct crdt_parts crdt_parts_of(const struct crdt *crdt,
                                const struct crdt_view *view,
                                hlc_time now);
/* False at the end. The part borrows from the cells. */
bool crdt_parts_next(struct crdt_parts *parts, struct bytes *out_part);

/* Fills in whether the value is gone, or will be. */
void crdt_describe(const struct crdt *crdt, struct version *version);
/* The dot of the last SET or DEL, whichever is later; zeroed if there was neither. */
struct dot crdt_text_dot(const struct crdt *crdt);
/* The dot and stamp of the last SET or DEL; zeroed if there is none. */
struct version crdt_text_version(const struct crdt *crdt);
/* The same, when that is what reads find at `now`. */
struct dot crdt_shown_dot(const struct crdt *crdt, hlc_time now);

/* ---- writing; each appends a merged value to `w` ---- */

/* A version that is no merged value, as one. */
void crdt_of_version(const struct version *version, struct bytes text, struct writer *w);
/* Takes `news` into `held`. `had` is V of the replica that holds it: a cell that it covers and that
 * is not there has been taken away. What is gone and stable is left out. */
void crdt_merge(const struct crdt *held,
                const struct crdt *news,
                const struct vector *had,
                hlc_time stable,
                struct writer *w);

/* Deltas, made from the value as the replica has it. The version's dot is the write. */

/* Siblings that a client has read, ascending. */
struct crdt_context {
    size_t count;
    struct dot dots[CRDT_SIBLINGS_MAX];
};

/* As text, in [0-9a-f._]: none is the empty one. */
#define CRDT_CONTEXT_TEXT_MAX (CRDT_SIBLINGS_MAX * 26)
size_t crdt_context_print(const struct crdt_context *context, char *out);
bool crdt_context_parse(struct bytes text, struct crdt_context *out_context);
/* The context that names the siblings alive at `now`, or the newest that fit. */
void crdt_context_of(const struct crdt *crdt, hlc_time now, struct crdt_context *out_context);

/* SET, or DEL when it is a tombstone, where siblings are kept. Without a context (NULL) a SET
 * replaces the newest sibling and a DEL all of them. */
void crdt_replace_siblings(const struct crdt *held,
                           const struct version *version,
                           struct bytes text,
                           const struct crdt_context *context,
                           struct writer *w);
/* SET, or DEL when it is a tombstone. */
void crdt_replace(const struct crdt *held,
                  const struct version *version,
                  struct bytes text,
                  struct writer *w);
/* False when the origin's sum would overflow. `follows_sibling` needs cluster version 2. */
bool crdt_add(
    const struct crdt *held, struct dot dot, int64_t by, bool follows_sibling, struct writer *w);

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

/* Returns how many elements were not there; of a removal: how many were. A member is removed only
 * if it is there. A field is deleted anyway: an older value of it may be on its way. */
size_t crdt_change(const struct crdt *held,
                   struct dot dot,
                   const struct crdt_change *change,
                   struct writer *w);
/* The same at a replica that lacks writes which the client has seen: members are removed anyway. */
size_t crdt_change_unseen(const struct crdt *held,
                          struct dot dot,
                          const struct crdt_change *change,
                          struct writer *w);

#endif
