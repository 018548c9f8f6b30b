/* The command that does the most work in a transaction, for the slow log. */
#ifndef Q_DB_MACHINE_SLOWEST_COMMAND_H
#define Q_DB_MACHINE_SLOWEST_COMMAND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A heavy command of a transaction does this much machine_work, and this part of the whole. */
#define HEAVY_WORK_MIN ((int64_t)256 * 1024)
#define HEAVY_PART     10

struct slowest_command {
    int64_t work;
    int64_t work_sum; /* Of all its commands. */
    uint32_t number;  /* Its place in the transaction, from 1; 0 = none. */
};

/* Command `i` of the running transaction has done that much work. */
static inline void slowest_command_note(struct slowest_command *slowest, size_t i, int64_t work)
{
    slowest->work_sum += work;
    if (work > slowest->work) {
        slowest->work = work;
        slowest->number = (uint32_t)i + 1;
    }
}

/* Its number, or 0 if it is too light to explain why the transaction was slow. */
static inline uint32_t slowest_command_number(const struct slowest_command *slowest)
{
    const bool is_heavy =
        slowest->work >= HEAVY_WORK_MIN && slowest->work >= slowest->work_sum / HEAVY_PART;
    return is_heavy ? slowest->number : 0;
}

#endif
