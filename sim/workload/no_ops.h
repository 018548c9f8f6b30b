/* Makes the main clients send requests that often change nothing (option `no_ops`).
 *
 * A leader answers such a request like a read, without a log entry. The history needs no new kind
 * of operation for that: a refused SET NX or SET IFEQ, and a DEL that finds nothing, observe the
 * key and must never take effect. This module makes them frequent, and sends them in each shape
 * that a node treats differently.
 */
#ifndef Q_SIM_WORKLOAD_NO_OPS_H
#define Q_SIM_WORKLOAD_NO_OPS_H

#include "sim/workload/workload.h"

/* Runs the command ARGV[1] on KEYS[1], with the other arguments. */
#define NO_OPS_SCRIPT "return(redis.call(ARGV[1],KEYS[1],unpack(ARGV,2)))"
/* The most commands that surround one operation. */
#define NO_OPS_COMMANDS_MAX 3

/* Draws an operation on a register that is used as a contended lock. */
enum history_kind no_ops_draw_kind(struct prng *prng);
/* Draws the wrapper and the connection's level for an operation that is otherwise complete. */
void no_ops_draw_shape(struct prng *prng, struct operation *operation);

/* Returns the wrapper of the operation's next attempt. */
enum operation_wrapper no_ops_wrapper(const struct operation *operation);
/* Appends the commands that precede operation_encode's, and updates `*level`, the connection's.
 * Returns how many statuses will arrive before the operation's reply. */
size_t no_ops_encode_before(const struct operation *operation, const char **level, struct buf *out);
/* Appends the EXEC that follows operation_encode's command, if there is one. */
void no_ops_encode_after(const struct operation *operation, struct buf *out);
/* Returns the size of the array header that EXEC has put before the operation's reply, or 0. */
size_t no_ops_header_size(const struct operation *operation, struct bytes reply);

#endif
