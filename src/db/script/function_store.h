/* Stores the cluster's function libraries: their catalog (catalog.h) is one row of group 0, and
 * their texts are in the script registry.
 *
 * Every reply but an error is an array that begins with the catalog's generation: the timestamp of
 * the entry that changed it last, or 0 if it has never had a library.
 *   OP_FUNCTION_STORE    catalog text...; a = enum function_policy, b = FUNCTION_MAY_REPEAT
 *                        The catalog describes the texts. router_submit fills it in.
 *   OP_FUNCTION_DELETE   [name], else all; b = FUNCTION_MAY_REPEAT
 *   OP_FUNCTION_FETCH    a = a generation, b = FUNCTION_WITH_TEXTS; replies with the catalog, or
 *                        nil if it has generation `a`, and then with the text of each library
 */
#ifndef Q_DB_SCRIPT_FUNCTION_STORE_H
#define Q_DB_SCRIPT_FUNCTION_STORE_H

#include "db/op.h"

/* What becomes of a library that exists already. */
enum function_policy {
    FUNCTION_POLICY_LOAD,    /* An error, worded as by FUNCTION LOAD. */
    FUNCTION_POLICY_APPEND,  /* An error, worded as by FUNCTION RESTORE. */
    FUNCTION_POLICY_REPLACE, /* The library is replaced. */
    FUNCTION_POLICY_FLUSH    /* All libraries are deleted first. */
};

/* A value of `b`: the request succeeds even if its change has been made already. */
#define FUNCTION_MAY_REPEAT 1
#define FUNCTION_WITH_TEXTS 1

static inline bool op_is_of_function_store(enum op op)
{
    return op == OP_FUNCTION_STORE || op == OP_FUNCTION_DELETE || op == OP_FUNCTION_FETCH;
}

#endif
