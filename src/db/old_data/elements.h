/* The element rows of a collection in the layout of release 0.1.0: elements of a list, fields of a
 * hash, members of a set. Each row has a number, and rows can be walked in that order.
 *
 * All functions see what the batch being applied has done so far (machine/layers/overlay.h).
 */
#ifndef Q_DB_OLD_DATA_ELEMENTS_H
#define Q_DB_OLD_DATA_ELEMENTS_H

#include "db/machine/machine_private.h"

/* All element numbers are below this. */
#define ELEMENT_END UINT64_MAX

/* Reads an element; release it with value_release. Returns Q_OK, also when there is none, or the
 * engine's error. */
int element_read(struct machine *machine,
                 struct bytes key,
                 uint64_t number,
                 struct value *out_element);
void element_put(struct machine *machine, struct bytes key, uint64_t number, struct bytes value);
void element_delete(struct machine *machine, struct bytes key, uint64_t number);
/* Writes the key's row of a collection, or removes it when its last element has gone. `value` has
 * the type, the contents and the expiry time; there were `count_before` elements. */
void collection_write(struct machine *machine,
                      struct bytes key,
                      const struct value *value,
                      uint64_t count_before);
/* Deletes the elements numbered [from, end), which must not be read again before they are put
 * anew. */
void elements_delete_part(struct machine *machine, struct bytes key, uint64_t from, uint64_t end);
/* Deletes all `count` elements of a key. A few are deleted one by one, because range deletes slow
 * RocksDB's reads down. Returns Q_OK or the engine's error. */
int elements_delete(struct machine *machine, struct bytes key, uint64_t count);

/* A walk over the elements numbered [from, end) as they are at its beginning; they may be changed
 * meanwhile. Stay within the value's extent: in a list, the batch may have deleted other elements
 * in a way that a walk does not see. */
struct element_walk {
    struct machine *machine;
    uint64_t end;
    struct buf newer; /* Owned: the batch's writes, as struct engine_operation. */
    size_t newer_at;
    /* Owned; NULL = the engine has no more rows, or they were deleted. */
    struct engine_iterator *stored;
    bool has_stored; /* `stored` is at a row that was not visited yet. */
    int err;
};

void element_walk_begin(struct element_walk *walk,
                        struct machine *machine,
                        struct bytes key,
                        uint64_t from,
                        uint64_t end);
/* False at the end, or on an error. The value is borrowed until the next call. */
bool element_walk_next(struct element_walk *walk, uint64_t *out_number, struct bytes *out_value);
/* Frees the walk. Returns Q_OK or the engine's error. */
int element_walk_end(struct element_walk *walk);

#endif
