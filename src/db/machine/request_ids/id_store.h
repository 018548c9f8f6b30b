/* Stores what a shard remembers of request ids (docs/decisions/0064).
 *
 * An id is stored in one of two ways, and looked for in both:
 * - In the page of its millisecond (id_page.h), which is one row of the ID_ORDER space. Ids arrive
 *   nearly in order of time, so a batch changes a few pages; they stay open until it is committed.
 * - As a row of ID and a row of ID_ORDER, as in release 0.1.0. This is for entries without
 *   REQUEST_PACK_ID, large replies, full pages, writes to several slots, and reshards.
 *
 * A reshard copies ids by slot, which only rows allow. So a shard *unpacks* its pages into rows
 * before it freezes its first slots, and makes no pages until all slots have migrated.
 */
#ifndef Q_DB_MACHINE_REQUEST_IDS_ID_STORE_H
#define Q_DB_MACHINE_REQUEST_IDS_ID_STORE_H

#include "base/os/buf.h"

struct machine;
struct open_id_page;
struct value;

/* Zeroed at first, and read from the engine when it is first needed. */
struct id_store {
    struct open_id_page *open; /* Owned; NULL between batches. */
    struct buf contents;       /* Owned: scratch for one id; freed between batches. */
    /* No row, and no page, has this time or a later one. These two bounds only save reads, and
     * differ between replicas. */
    uint64_t rows_end_ms;
    uint64_t pages_end_ms;
    uint64_t shared_end_ms; /* Likewise: no lookup of such a time has met another owner's row. */
    /* The next two fields mirror the row "id pages" of the META space. */
    uint64_t unpack_from_ms; /* Earlier pages have become rows; 0 = unpacking has not begun. */
    bool may_have_pages;     /* The row exists. */
    bool is_loaded;
};

/* A request id in one hash slot. */
struct id_key {
    struct bytes id;
    struct bytes name; /* The part of the id after its time; empty if the id is malformed. */
    uint64_t ms;
    uint16_t slot;
};

struct id_key id_key_of(uint16_t slot, struct bytes id);

void id_store_deinit(struct id_store *store);
/* Reads what is stored for the id, as row_read does. The result is valid until the next call of
 * this module. */
int id_store_find(struct machine *machine, const struct id_key *key, struct value *out_value);
/* Stores a well-formed id that id_store_find has just not found. Returns Q_OK, Q_ECORRUPT or the
 * engine's error. */
int id_store_add(struct machine *machine,
                 const struct id_key *key,
                 struct bytes contents,
                 bool may_pack);
/* Stores a row of a reshard or a transaction, unless its owner has one. Fails as id_store_add does,
 * or with Q_EPROTO. */
int id_store_take(struct machine *machine, const struct id_key *key, struct bytes contents);
/* Deletes a row of ID_ORDER and the ids that it stands for: `count` ids of `size` bytes, as they
 * were before the running entry. */
void id_store_forget(struct machine *machine, struct bytes order, uint64_t count, uint64_t size);
/* Outputs how many ids a row of ID_ORDER stands for, and their bytes. */
void id_store_weigh(struct bytes order,
                    struct bytes value,
                    uint64_t *out_count,
                    uint64_t *out_size);
/* Turns some pages into rows, and sets *out_is_done when none is left. The engine must hold the ids
 * of all earlier entries. Returns Q_OK, Q_ECORRUPT or the engine's error. */
int id_store_unpack(struct machine *machine, bool *out_is_done);
/* Call it before an entry with this id. Closes the page that looking the id up would displace, so
 * that undoing the entry does not drop the ids of earlier entries. */
void id_store_make_room(struct machine *machine, struct bytes id);
/* Puts the open pages into the overlay, before that is written. */
void id_store_close_pages(struct machine *machine);

#endif
