/* Internal declarations of a shard's state machine: typed access to keys, and one function per
 * operation.
 *
 * The *overlay* is the batch of writes that is not committed to the engine yet. EXPIRY, ID and the
 * other spaces of rows are described in keys.h.
 */
#ifndef Q_DB_MACHINE_MACHINE_PRIVATE_H
#define Q_DB_MACHINE_MACHINE_PRIVATE_H

#include "db/machine/machine.h"

/* A value read through the overlay; release with value_release. */
struct value {
    bool exists;
    uint8_t type;
    struct bytes contents; /* The bytes after the header. */
    hlc_time hlc;
    uint64_t expires_ms; /* As in struct value_header. */
    struct field_times field_times;
    struct engine_value pinned;
    bool is_pinned;
};

/* Decodes the row of a key, and borrows from it. The value does not exist if the row is empty or
 * its header is malformed. */
struct value value_of_row(struct bytes row);
/* Reads the stored value of a key, even if it has expired. */
int value_read_stored(struct machine *machine, struct bytes key, struct value *out_value);
/* Reads a key. An expired value does not exist, and is removed if a log entry is being applied. */
int value_read(struct machine *machine, struct bytes key, struct value *out_value);
void value_release(struct machine *machine, struct value *value);
/* Reads the row of any storage key, without expecting a header: `contents` is the whole row. */
int row_read(struct machine *machine, struct bytes storage_key, struct value *out_value);
/* As row_read, and also outputs the overlay's mark for the row (overlay_get_marked). */
int row_read_marked(struct machine *machine,
                    struct bytes storage_key,
                    struct value *out_value,
                    struct overlay_mark *out_mark);
/* As row_read, but bypasses the overlay. *out_value must be zeroed beforehand. */
int row_read_stored(struct machine *machine, struct bytes storage_key, struct value *out_value);

/* Makes machine_apply return that error, unless it is Q_OK. */
void machine_fail(struct machine *machine, int err);
/* Returns `usual`, unless a test has lowered the limits. */
static inline size_t machine_step_limit(const struct machine *machine, size_t usual)
{
    return machine->purge_max > 0 ? machine->purge_max : usual;
}

/* Whether the running command is within its memory limit (meter.h) with `extra` bytes more. Once it
 * is not, its reads fail, and its writes and its reply are discarded. */
static inline bool meter_fits(struct machine *machine, uint64_t extra)
{
    return machine->meter.limit == 0 || meter_check(machine, extra);
}

/* As meter_fits, for a part of the reply that is being collected in a buffer of its own. */
static inline bool meter_fits_reply(struct machine *machine, uint64_t size)
{
    return meter_fits(machine, METER_REPLY_COPIES * size);
}

/* Charges `size` bytes of scratch memory, which count until the command ends. Returns
 * meter_fits. */
static inline bool meter_take(struct machine *machine, uint64_t size)
{
    machine->meter.scratch += size;
    return meter_fits(machine, 0);
}

/* Every write of a key's row goes through key_row_put or key_row_delete, which count keys
 * and live bytes (layout.c). Returns true if the key is new; always false while the layout of
 * layout.h is off. */
bool key_row_put(struct machine *machine,
                 struct bytes key,
                 const struct value_header *header,
                 struct bytes contents);
/* As key_place, but does not recompute the place of machine->placed. */
uint64_t machine_key_place(const struct machine *machine, struct bytes key);
/* The row must exist. */
void key_row_delete(struct machine *machine, struct bytes key);

/* A bounded walk over the keys in the engine. It skips keys that the overlay deletes, but does not
 * see the overlay's other writes. So the log entry being applied must not have written a key before
 * the walk, except to delete it. */
struct key_walk {
    const struct machine *machine;
    struct engine_iterator *iterator;
    struct bytes key; /* Borrowed until the next step. */
    struct bytes row; /* The key's row, with the overlay's changes. Borrowed likewise. */
    /* The key's position in scan order. At the end: where to continue, or KEY_PLACE_END. */
    uint64_t place;
    size_t visits;
    size_t bytes;
    uint8_t tag;
};
void key_walk_begin(struct key_walk *walk, const struct machine *machine, uint64_t place);
bool key_walk_next(struct key_walk *walk);
/* Q_OK or the engine's error. */
int key_walk_end(struct key_walk *walk);

/* Writes a string with this expiry time. The caller updates the key's row in EXPIRY. */
void string_write(struct machine *machine,
                  struct bytes key,
                  struct bytes contents,
                  uint64_t expires_ms);
/* Writes a value of any type with its expiry times. The caller updates the key's rows in EXPIRY. */
void value_rewrite(struct machine *machine, struct bytes key, const struct value *value);
/* Writes `value` with `own_ms` as the key's own expiry time, and moves its rows in EXPIRY from the
 * times of `old`. `old` and `value` may be the same. */
void value_write_timed(struct machine *machine,
                       struct bytes key,
                       const struct value *old,
                       const struct value *value,
                       uint64_t own_ms);
/* Removes a key if it exists; `out_removed`, unless NULL, is 1 then, else 0. */
int key_delete_one(struct machine *machine, struct bytes key, int64_t *out_removed);
/* Removes a key that exists, its elements and its row in EXPIRY included. Q_OK or the engine's
 * error.
 */
int key_remove(struct machine *machine, struct bytes key, const struct value *value);
/* The part of key_remove that removes what the key stores outside its row. */
int key_free_elements(struct machine *machine, struct bytes key, const struct value *value);
void reply_wrong_type(struct buf *reply);

/* Reads the map of group 0. Q_OK, also when there is none yet; Q_ECORRUPT or the engine's error. */
int map_load(struct machine *machine);

/* The type of the functions that ops.def and commands.def name. Each appends exactly one reply,
 * which may be an error for the user, and returns Q_OK or the engine's error. Every replica runs
 * it, so it may depend only on the request and the stored state.
 *
 * The function of a COMMAND row must check its arguments first, and read a key (value_read) before
 * any other row: command_parse runs it up to that read, to refuse bad arguments before they are
 * sent.
 */
typedef int (*operation_fn)(struct machine *, const struct request *, struct buf *);
#define OP(id, number, flags, least, most, keys, function, event)                                  \
    int function(struct machine *machine, const struct request *request, struct buf *reply);
#include "db/ops.def"
#include "db/types/type.h"

/* Returns the part of `value` that the GETRANGE request `range` selects. */
struct bytes string_part(struct bytes value, const struct request *range);
/* Runs `operation` for a request with REQUEST_IF_VERSION or REQUEST_SAY_VERSION. */
int condition_operate(struct machine *machine,
                      operation_fn operation,
                      const struct request *request,
                      struct buf *reply);
/* Executes a request on the state with the overlay: the one entry point of log entries, reads and
 * the commands of a transaction. */
int machine_operate(struct machine *machine, const struct request *request, struct buf *reply);

/* Returns the reply of TTL and related commands for an existing key; expires_ms 0 = never. */
int64_t expiry_left(const struct request *request, uint64_t expires_ms, uint64_t now_ms);

/* Whether `expires_ms` has passed in shard time; 0 = never. During machine_read_at, the leader's
 * clock (`read_now_ms`) may have passed `expires_ms` although shard time has not. The result is
 * then false, and `read_due_ms` is raised to `expires_ms`, so that the read can be repeated once
 * shard time has reached it. */
bool expiry_is_over(struct machine *machine, uint64_t expires_ms);
/* Returns the absolute expiry time of a request with REQUEST_EXPIRES, or of OP_EXPIRE; it may have
 * passed. */
int64_t expiry_of_request(const struct machine *machine, const struct request *request);
/* Moves a key's row in EXPIRY from one time to another; 0 = none. */
void expiry_move(struct machine *machine, struct bytes key, uint64_t from_ms, uint64_t to_ms);
/* As expiry_move, for the row of a hash whose fields expire. */
void field_expiry_move(struct machine *machine, struct bytes key, uint64_t from_ms, uint64_t to_ms);
/* Removes an expired key. A hash that expires with its last field raises the events of expired
 * fields. */
int expiry_remove_key(struct machine *machine, struct bytes key, const struct value *value);
/* Whether keys may be due at this shard time: expiry_purge is to be called. */
bool expiry_is_due(const struct machine *machine, hlc_time shard_time);
/* Removes up to `limit` expired keys, or PURGE_FIELDS_PER_KEY times as many fields. The engine must
 * hold every row of earlier entries. */
int expiry_purge(struct machine *machine, size_t limit);

/* Loads which keys the shard owns. Returns Q_OK (also if nothing is stored: it owns all),
 * Q_ECORRUPT or the engine's error. */
int slot_ownership_load(struct machine *machine);

/* Whether the shard has the key completely, and is not copying it to another shard. */
bool slot_ownership_may_change(const struct machine *machine, struct bytes key);

/* Loads the causal dependencies of the shard's values (dependencies.c). Returns Q_OK (also if there
 * are none), Q_ECORRUPT or the engine's error. */
int dependencies_load(struct machine *machine);
/* Merges a writer's encoded causal token into the dependencies. */
void dependencies_add(struct machine *machine, struct bytes encoded);
/* Writes the dependencies into the overlay, if they have grown since they were stored. */
void dependencies_store(struct machine *machine);

/* The version of a key, 0 when there is none (condition.c). Q_OK or the engine's error. */
int key_read_version(struct machine *machine, struct bytes key, hlc_time *out_version);

/* Runs a request that has a request id, unless an earlier try has run it. */
int ids_apply(struct machine *machine, const struct request *request, struct buf *reply);
/* The steps of ids_apply before and after a request runs. *out_is_answered: a reply was appended,
 * and the request must not run. */
int ids_look_up(struct machine *machine,
                const struct request *request,
                struct buf *reply,
                bool *out_is_answered);
int ids_remember_reply(struct machine *machine, const struct request *request, struct bytes reply);
/* Whether the id's time is in the window in which ids are remembered. */
bool ids_window_has(const struct machine *machine, const struct id_key *key);
/* Whether ids_read_ahead must be called before the next entry with a request id. For that call, the
 * overlay must hold no rows of ids. */
bool ids_must_read_ahead(const struct machine *machine);
int ids_read_ahead(struct machine *machine);
/* Forgets a few ids that are out of the window or over the caps. Called once per entry, with the
 * time of that entry's own id. */
void ids_evict(struct machine *machine, uint64_t id_ms);
/* Whether the id's time is in the window in which ids are remembered; a refusal is appended if
 * not. `is_repeat`: something is remembered of an earlier try. */
bool ids_admit(const struct machine *machine,
               const struct id_key *key,
               bool is_repeat,
               struct buf *reply);
/* What is remembered of a request id in one hash slot. */
struct id_row {
    uint64_t fingerprint; /* Fingerprint of the first request; 0 = it had none. */
    hlc_time version;     /* The key's version after that request; only with a fingerprint. */
    struct bytes reply;
};
struct id_row id_row_read(struct bytes contents);
void id_row_write(const struct id_row *row, struct buf *out);
/* ids_is_reused tells whether the row is for a different operation or different keys than the
 * request. ids_reply_reused appends the error for that case. */
bool ids_is_reused(const struct id_row *row, const struct request *request);
void ids_reply_reused(struct buf *reply);
/* Stores the row of an id that has none (id_store_add). An error fails the entry. */
void ids_remember(struct machine *machine,
                  const struct id_key *key,
                  const struct id_row *row,
                  bool may_pack);
/* ids_are_many tells whether a request has several keys that may be split over shards;
 * ids_apply_many is ids_apply for such a request (ids_multi_key.c). */
bool ids_are_many(const struct request *request);
int ids_apply_many(struct machine *machine, const struct request *request, struct buf *reply);
/* Runs a command inside an entry that cannot be undone, unless its id is known. Evicts no ids. */
int ids_apply_once(struct machine *machine, const struct request *request, struct buf *reply);
/* The reply that is remembered, and returned, for a request id that Q.OUTCOME has withdrawn before
 * its write ran. */
void ids_reply_withdrawn(struct buf *reply);
bool ids_is_withdrawn(struct bytes row);
/* Stores a row of ID that comes from another shard. An existing row is kept. */
int ids_take(struct machine *machine, struct bytes row_key, struct bytes reply);
/* For group 0. Returns false for a first map or a map command that this release cannot decode. */
bool map_can_apply(const struct machine *machine, const struct request *request);

#endif
