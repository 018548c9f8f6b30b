/* Finds the command that does the most work in a transaction, for the slow log. */
#ifndef Q_DB_MACHINE_SLOWEST_COMMAND_H
#define Q_DB_MACHINE_SLOWEST_COMMAND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A command counts as heavy if its machine_work is at least HEAVY_WORK_MIN, and at least
 * 1/HEAVY_PART of the transaction's. */
#define HEAVY_WORK_MIN ((int64_t)256 * 1024)
#define HEAVY_PART     10

struct slowest_command {
    int64_t work;
    int64_t work_sum; /* The work of all commands of the transaction. */
    uint32_t number;  /* The command's position in the transaction, from 1; 0 = none. */
};

/* Records that command `i` of the running transaction has done `work`. */
static inline void slowest_command_note(struct slowest_command *slowest, size_t i, int64_t work)
{
    slowest->work_sum += work;
    if (work > slowest->work) {
        slowest->work = work;
        slowest->number = (uint32_t)i + 1;
    }
}

/* Returns the slowest command's number, or 0 if that command is too light to explain why the
 * transaction was slow. */
static inline uint32_t slowest_command_number(const struct slowest_command *slowest)
{
    const bool is_heavy =
        slowest->work >= HEAVY_WORK_MIN && slowest->work >= slowest->work_sum / HEAVY_PART;
    return is_heavy ? slowest->number : 0;
}

#endif
