/* What OP_EXEC carries: commands that take effect together, if nothing watched has changed.
 *
 *   args[0]            a key of the transaction: all others are where it is (node_point_of_key)
 *   then a times       a watched key, and the version it was read with (u64)
 *   then               each command, as request_encode writes it
 *
 * A version is the hybrid time of the log entry that last wrote the key, 0 when there is none, so
 * it changes with every write and never comes back (but for 0). VERSION_ANY watches for whether
 * there is one at all. Commands are decoded one at a time, into what the transaction itself leaves
 * of REQUEST_ARGS_MAX.
 *
 * The reply is the array of theirs, or nil when something watched has changed. A command that fails
 * does not undo the others; with REQUEST_ALL_OR_NONE it does. The reply then is [that array], or
 * who is to blame: [place of the first watched key that has changed, its version], or [place of the
 * command, its error].
 */
#ifndef Q_DB_TRANSACTION_H
#define Q_DB_TRANSACTION_H

#include "db/request.h"

#define VERSION_SIZE 8

/* WATCH gets this instead of version 0 if `a` of OP_VERSIONS asks for it: the key was absent at
 * that entry of that group. Only the leader can tell whether it has existed since, so it evaluates
 * such a transaction (db/script/evaluate.h). Cluster version 2. */
#define VERSIONS_SAY_ABSENT_SINCE 1
uint64_t version_absent_since(group_id group, uint64_t index);
bool version_is_absent_since(uint64_t version);
/* False when it is of another group. */
bool absent_since_read(uint64_t version, group_id group, uint64_t *out_index);

/* True for operations that may be queued by MULTI: those on named keys, and a few without keys. */
bool transaction_takes(enum op op);

/* Enough arguments, and versions of the right size. */
bool transaction_fits(const struct request *exec);
/* Every command in it can be decoded into `spare`. */
bool transaction_is_sound(const struct request *exec, struct bytes *spare, size_t spare_count);

struct watched {
    struct bytes key; /* Borrowed. */
    uint64_t version;
};

/* Of a transaction that fits; `i` below exec->a. */
struct watched transaction_watched(const struct request *exec, size_t i);
size_t transaction_command_count(const struct request *exec);
/* Encoded command number `i`. */
struct bytes transaction_command(const struct request *exec, size_t i);

/* True when `holds` does for each key that the request names, in order, until one does not: those
 * of all commands of a transaction, too. `spare` is for decoding them. */
bool request_all_keys(const struct request *request,
                      struct bytes *spare,
                      size_t spare_count,
                      key_visit_fn holds,
                      void *context);

/* As request_all_keys, for each command of a transaction; any other request is its one command. */
typedef bool (*command_visit_fn)(void *context, const struct request *command);
bool request_all_commands(const struct request *request,
                          struct bytes *spare,
                          size_t spare_count,
                          command_visit_fn holds,
                          void *context);

#endif
