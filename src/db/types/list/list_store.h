/* The elements of a list, in either layout: a tree (db/collection/collection.h), or the rows of
 * release 0.1.0, which a key keeps until it is converted.
 *
 * Errors are sticky, as in a collection. Changes to a list in rows are written at once, so a
 * command must save a list that it has changed.
 */
#ifndef Q_DB_TYPES_LIST_LIST_STORE_H
#define Q_DB_TYPES_LIST_LIST_STORE_H

#include "db/collection/collection.h"

enum list_end { LIST_LEFT, LIST_RIGHT };

/* Must not be copied or moved while it is open. */
struct list_store {
    struct collection collection; /* Has the error and the expiry time in either layout. */
    struct machine *machine;
    struct bytes key;
    bool exists; /* The key exists: a list, or an empty string that counts as one. */
    bool has_rows;
    /* In rows, the elements are numbered [head, tail), starting from the middle of the 64-bit
     * range. */
    uint64_t head;
    uint64_t tail;
    uint64_t count_read;
    struct value row; /* The row that was read last. */
};

/* An absent key opens as an empty list, and so does an empty string if `flags` has
 * REQUEST_EMPTY_LIST. Returns false if WRONGTYPE was replied or the read failed. Close the list in
 * either case. */
bool list_store_open(struct list_store *list,
                     struct machine *machine,
                     struct bytes key,
                     uint32_t flags,
                     struct buf *reply);
/* Writes the key's row, or removes the key if the list is empty. */
void list_store_save(struct list_store *list);
/* Returns Q_OK or the first error. A zeroed struct may be closed. */
int list_store_close(struct list_store *list);

uint64_t list_store_count(const struct list_store *list);
/* Returns false if there is no such index. The element is borrowed until the next read. */
bool list_store_at(struct list_store *list, uint64_t index, struct bytes *out_element);
/* Appends the elements [from, end) as reply items, and stops once they exceed `size_max` bytes. */
void list_store_print(
    struct list_store *list, uint64_t from, uint64_t end, size_t size_max, struct buf *reply);

void list_store_push(struct list_store *list, enum list_end end, struct bytes element);
void list_store_drop(struct list_store *list, enum list_end end, uint64_t count);
void list_store_set(struct list_store *list, uint64_t index, struct bytes element);
/* Keeps only [from, end), which is not empty. */
void list_store_trim(struct list_store *list, uint64_t from, uint64_t end);

struct work;
/* Returns the list as a tree, so that it can be changed in the middle. A list in rows is read into
 * memory for that, and saving it then replaces the rows. Returns NULL if the work limit is
 * exceeded. */
struct tree *list_store_tree(struct list_store *list, struct work *work);

#endif
