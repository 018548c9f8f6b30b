/* The scripts that the cluster knows, by SHA-1: rows of group 0.
 *
 * Those of SCRIPT LOAD and those of EVAL are two queues, each of which drops its oldest scripts
 * when it is full. So scripts that are generated for one EVAL do not displace the loaded ones.
 *
 * Every reply is an array that begins with the generation, which counts flushes.
 *
 *   OP_SCRIPT_STORE   sha body; a = enum script_queue
 *   OP_SCRIPT_FETCH   sha...; replies with each body or nil; with a = SCRIPT_ONLY_EXISTS, 1 or 0
 *   OP_SCRIPT_FLUSH
 */
#ifndef Q_DB_SCRIPT_REGISTRY_H
#define Q_DB_SCRIPT_REGISTRY_H

#include "db/op.h"

enum script_queue { SCRIPT_QUEUE_EVALUATED, SCRIPT_QUEUE_LOADED, SCRIPT_QUEUE_COUNT };

#define SCRIPT_ONLY_EXISTS 1
/* Of each queue. Every replica must have the same limits. */
#define SCRIPT_QUEUE_COUNT_MAX 4096
#define SCRIPT_QUEUE_BYTES_MAX ((uint64_t)32 * 1024 * 1024)

static inline bool op_is_of_script_registry(enum op op)
{
    return op == OP_SCRIPT_STORE || op == OP_SCRIPT_FETCH || op == OP_SCRIPT_FLUSH;
}

#endif
