/* Stores the scripts that the cluster knows, by SHA-1, as rows of group 0.
 *
 * Scripts from SCRIPT LOAD and scripts from EVAL are in two queues, each of which drops its oldest
 * scripts when it is full. So scripts that are generated for one EVAL do not displace the loaded
 * ones.
 *
 * The registry also holds the texts of function libraries (function_store.h). The text of a library
 * that was replaced or deleted moves to a third queue, for the calls that are still under way.
 *
 * Every reply is an array that begins with the generation, which counts flushes.
 *   OP_SCRIPT_STORE   sha body; a = enum script_queue
 *   OP_SCRIPT_FETCH   sha...; replies with each body or nil; with a = SCRIPT_ONLY_EXISTS, 1 or 0;
 *                     finds libraries only with a = SCRIPT_ALSO_LIBRARIES
 *   OP_SCRIPT_FLUSH
 *   OP_SCRIPT_LIST    a = enum script_queue, b = a position; replies with the position of the next
 *                     page (0 = none) and the bodies of this one
 */
#ifndef Q_DB_SCRIPT_REGISTRY_H
#define Q_DB_SCRIPT_REGISTRY_H

#include "base/os/buf.h"
#include "db/op.h"

struct machine;

enum script_queue { SCRIPT_QUEUE_EVALUATED, SCRIPT_QUEUE_LOADED, SCRIPT_QUEUE_COUNT };

#define SCRIPT_ONLY_EXISTS    1
#define SCRIPT_ALSO_LIBRARIES 2
/* The limits of each queue. Every replica must have the same limits. */
#define SCRIPT_QUEUE_COUNT_MAX 4096
#define SCRIPT_QUEUE_BYTES_MAX ((uint64_t)32 * 1024 * 1024)

static inline bool op_is_of_script_registry(enum op op)
{
    return op == OP_SCRIPT_STORE || op == OP_SCRIPT_FETCH || op == OP_SCRIPT_FLUSH ||
           op == OP_SCRIPT_LIST;
}

void script_registry_put_library(struct machine *machine, struct bytes sha, struct bytes text);
/* This function and the next return Q_OK, the engine's error, or Q_ECORRUPT if the text was never
 * put. */
int script_registry_retire_library(struct machine *machine, struct bytes sha);
/* Appends the text as a bulk reply. */
int script_registry_reply_library(struct machine *machine, struct bytes sha, struct buf *reply);

#endif
