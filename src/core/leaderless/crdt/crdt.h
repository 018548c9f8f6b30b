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
#define CELLS_HEAD_MAX (9 + 12 * VECTOR_MAX + 64 + 37 * CELLS_SIBLINGS_MAX)

/* The siblings of one key, or in one context. A write that would make more is refused, but a merge
 * of concurrent writes may exceed it. */
#define CELLS_SIBLINGS_MAX ((size_t)64)

/* Bytes of the siblings of one key: one reply can show them all. */
#define CELLS_SIBLINGS_SIZE_MAX ((size_t)63 * 1024 * 1024)
/* Bytes of the tombstones in one value: each write of the key rewrites them until they are stable.
 */
#define CELLS_TOMBSTONES_SIZE_MAX ((size_t)16 * 1024 * 1024)

enum cell_kind {
    CELL_TEXT = 1,
    CELL_COUNT = 2,
    CELL_MEMBER = 3,
    CELL_SIBLING = 4,
    CELL_FIELD = 5,
    CELL_HISTORY = 6, /* Bookkeeping that reads do not see: cover.h. */
    CELL_COVER = 7
};

struct cell {
    enum cell_kind kind;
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
struct cells {
    struct vector seen;
    struct bytes bytes;  /* Of the cells, borrowed. */
    struct bytes covers; /* The end of `bytes`. */
};

/* False when malformed. */
bool cells_read(struct bytes in, struct cells *out_cells);
/* The next cell; false at the end. */
bool cells_next(struct reader *r, struct cell *out_cell);
void cells_write(struct writer *w, const struct cell *cell);

enum cells_kind { CELLS_NOTHING, CELLS_STRING, CELLS_SET, CELLS_HASH };
/* As TYPE says it. */
const char *cells_kind_name(enum cells_kind kind);

/* What a reader finds at `now`. */
struct cells_view {
    enum cells_kind kind;
    /* Of a string: its text, or the number that it is. */
    bool is_number;
    int64_t number;
    struct bytes text; /* When it is no number. */
    hlc_time expires;
    size_t member_count;
    size_t field_count;
    size_t sibling_count; /* The text is the newest of them. */
};
void cells_view(const struct cells *cells, hlc_time now, struct cells_view *out_view);
/* A string as clients have it, a number written into `number`; empty when it is none. */
struct bytes cells_text(const struct cells_view *view, char number[24]);
/* A member, field or sibling that is there at `now`. */
bool cells_is_element(const struct cell *cell, hlc_time now);

/* It holds a count, member or field: something that a newer text does not replace by itself. */
bool cells_have_parts(const struct cells *cells);

/* It consists of a text, or its deletion, and nothing else. */
bool cells_are_text(const struct cells *cells);

/* All that reads find at `now` is the string that this write has set. */
bool cells_show_only(const struct cells *cells, struct dot write, hlc_time now);

/* Bytes of cells. */
struct cells_size {
    size_t living;
    size_t tombstones; /* Removed members, fields and siblings, kept until they are stable. */
};
struct cells_size cells_size_of(const struct cells *cells);

/* Goes through what a view consists of: members, siblings, or names and values of fields in turn.
 */
struct cells_parts {
    size_t count; /* Of all. */
    struct reader cells;
    enum cell_kind kind;
    hlc_time now;
    bool is_at_value; /* The next part is ... */
    struct bytes value;
};
struct cells_parts cells_parts_of(const struct cells *cells,
                                  const struct cells_view *view,
                                  hlc_time now);
/* False at the end. The part borrows from the cells. */
bool cells_parts_next(struct cells_parts *parts, struct bytes *out_part);

/* Fills in whether the value is gone, or will be. */
void cells_describe(const struct cells *cells, struct version *version);
/* The dot of the last SET or DEL, whichever is later; zeroed if there was neither. */
struct dot cells_text_dot(const struct cells *cells);
/* The dot and stamp of the last SET or DEL; zeroed if there is none. */
struct version cells_text_version(const struct cells *cells);
/* The same, when that is what reads find at `now`. */
struct dot cells_shown_dot(const struct cells *cells, hlc_time now);

/* ---- writing; each appends a merged value to `w` ---- */

/* A version that is no merged value, as one. */
void cells_of_version(const struct version *version, struct bytes text, struct writer *w);
/* Takes `news` into `held`. `had` is V of the replica that holds it: a cell that it covers and that
 * is not there has been taken away. What is gone and stable is left out. */
void cells_merge(const struct cells *held,
                 const struct cells *news,
                 const struct vector *had,
                 hlc_time stable,
                 struct writer *w);

/* Deltas, made from the value as the replica has it. The version's dot is the write. */

/* Siblings that a client has read, ascending. */
struct cells_context {
    size_t count;
    struct dot dots[CELLS_SIBLINGS_MAX];
};

/* As text, in [0-9a-f._]: none is the empty one. */
#define CELLS_CONTEXT_TEXT_MAX (CELLS_SIBLINGS_MAX * 26)
size_t cells_context_print(const struct cells_context *context, char *out);
bool cells_context_parse(struct bytes text, struct cells_context *out_context);
/* The context that names the siblings alive at `now`, or the newest that fit. */
void cells_context_of(const struct cells *cells, hlc_time now, struct cells_context *out_context);

/* SET, or DEL when it is a tombstone, where siblings are kept. Without a context (NULL) a SET
 * replaces the newest sibling and a DEL all of them. */
void cells_replace_siblings(const struct cells *held,
                            const struct version *version,
                            struct bytes text,
                            const struct cells_context *context,
                            struct writer *w);
/* SET, or DEL when it is a tombstone. */
void cells_replace(const struct cells *held,
                   const struct version *version,
                   struct bytes text,
                   struct writer *w);
/* False when the origin's sum would overflow. `follows_sibling` needs cluster version 2. */
bool cells_add(
    const struct cells *held, struct dot dot, int64_t by, bool follows_sibling, struct writer *w);

/* A member, or a field with its value. */
struct cells_element {
    struct bytes name;
    struct bytes value;
};

/* SADD, SREM, HSET or HDEL. */
struct cells_change {
    enum cell_kind kind; /* Member or field. */
    bool is_removal;
    const struct cells_element *elements; /* Ascending by name, each once. */
    size_t count;
};

/* Returns how many elements were not there; of a removal: how many were. A member is removed only
 * if it is there. A field is deleted anyway: an older value of it may be on its way. */
size_t cells_change(const struct cells *held,
                    struct dot dot,
                    const struct cells_change *change,
                    struct writer *w);
/* The same at a replica that lacks writes which the client has seen: members are removed anyway. */
size_t cells_change_unseen(const struct cells *held,
                           struct dot dot,
                           const struct cells_change *change,
                           struct writer *w);

#endif
