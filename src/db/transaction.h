/* The format of OP_EXEC: a transaction, whose commands take effect together if no watched key has
 * changed.
 *   args[0]            a key of the transaction, which decides its shard (node_point_of_key)
 *   then `a` times     a watched key, and the version it was read with (u64)
 *   then               each command, as request_encode writes it
 *
 * A version is the hybrid timestamp of the log entry that last wrote the key, or 0 if the key is
 * absent. It changes with every write, and no version other than 0 recurs. VERSION_ANY watches only
 * that the key exists. Commands are decoded one at a time, into the part of the REQUEST_ARGS_MAX
 * argument slots that the transaction itself does not use.
 *
 * The reply is the array of the commands' replies, or nil if a watched key has changed. A command
 * that fails does not undo the others, unless REQUEST_ALL_OR_NONE is set. With that flag the reply
 * is one of:
 * - [array of the commands' replies]
 * - [index of the first watched key that has changed, its version]
 * - [index of the command that failed, its error]
 */
#ifndef Q_DB_TRANSACTION_H
#define Q_DB_TRANSACTION_H

#include "db/request.h"

#define VERSION_SIZE 8

/* With this value in `a`, OP_VERSIONS reports an absent key not as version 0 but as an "absent
 * since" version, which names a group and the log index at which the key was absent. Only the
 * leader can tell whether the key has existed since, so the leader evaluates a transaction that
 * watches such a version (db/script/evaluate.h). */
#define VERSIONS_SAY_ABSENT_SINCE 1
uint64_t version_absent_since(group_id group, uint64_t index);
bool version_is_absent_since(uint64_t version);
/* Extracts the log index of an "absent since" version. Returns false if the version names another
 * group. */
bool absent_since_read(uint64_t version, group_id group, uint64_t *out_index);

/* True for operations that may be queued by MULTI: those on named keys, and a few without keys. */
bool transaction_takes(enum op op);

/* Whether `exec` has enough arguments, and versions of the right size. */
bool transaction_fits(const struct request *exec);
/* Whether every command in `exec` can be decoded into `spare`. */
bool transaction_is_sound(const struct request *exec, struct bytes *spare, size_t spare_count);

struct watched {
    struct bytes key; /* Borrowed. */
    uint64_t version;
};

/* Returns watched key number `i`, below exec->a. transaction_fits must hold. */
struct watched transaction_watched(const struct request *exec, size_t i);
/* Whether the request is a transaction that watches an "absent since" version. */
bool request_watches_absent_keys(const struct request *request);
size_t transaction_command_count(const struct request *exec);
/* Encoded command number `i`. */
struct bytes transaction_command(const struct request *exec, size_t i);

/* Calls `holds` for each key that the request names, in order, including the keys of all commands
 * of a transaction. Stops and returns false as soon as `holds` does. `spare` is scratch space for
 * decoding the commands. */
bool request_all_keys(const struct request *request,
                      struct bytes *spare,
                      size_t spare_count,
                      key_visit_fn holds,
                      void *context);

/* request_all_commands is like request_all_keys, but visits each command of a transaction. Any
 * other request is visited as a single command. */
typedef bool (*command_visit_fn)(void *context, const struct request *command);
bool request_all_commands(const struct request *request,
                          struct bytes *spare,
                          size_t spare_count,
                          command_visit_fn holds,
                          void *context);

#endif
