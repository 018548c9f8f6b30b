/* Counts and finds bits in memory, at about the speed at which the memory can be read. */
#ifndef Q_BASE_BIT_COUNT_H
#define Q_BASE_BIT_COUNT_H

#include "base/bytes.h"

/* Returns the number of set bits. */
uint64_t bit_count(struct bytes bytes);
/* Returns the number of leading bytes that equal `byte`. */
size_t bit_run_size(struct bytes bytes, uint8_t byte);

#endif
