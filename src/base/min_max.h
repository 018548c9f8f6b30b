/* The minimum and maximum of two times, sizes or counts. */
#ifndef Q_BASE_MIN_MAX_H
#define Q_BASE_MIN_MAX_H

#include <stdint.h>

static inline uint64_t min_u64(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint64_t max_u64(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* The lower of two limits or times, where 0 means "no limit". */
static inline uint64_t min_nonzero(uint64_t a, uint64_t b)
{
    return a != 0 && (b == 0 || a < b) ? a : b;
}

/* a - b, or 0 if b is larger. */
static inline uint64_t minus_u64(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

#endif
