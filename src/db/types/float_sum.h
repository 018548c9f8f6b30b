/* The arithmetic of INCRBYFLOAT and HINCRBYFLOAT. */
#ifndef Q_DB_TYPES_FLOAT_SUM_H
#define Q_DB_TYPES_FLOAT_SUM_H

#include "base/text/wide_decimal.h"
#include "db/machine/machine.h"

#define FLOAT_SUM_TEXT_MAX WIDE_DECIMAL_TEXT_MAX

/* Prints the sum of two decimal numbers and returns NULL, or returns an error message.
 * `not_a_number` is the message for a malformed `number`. Until the shard's log is at cluster
 * version 2, numbers must be below 10^20, as in release 0.1.0. */
const char *float_sum(const struct machine *machine,
                      struct bytes number,
                      struct bytes delta,
                      const char *not_a_number,
                      uint8_t text[FLOAT_SUM_TEXT_MAX],
                      size_t *out_size);

#endif
