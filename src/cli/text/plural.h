/* Chooses between the singular and the plural in messages. */
#ifndef Q_CLI_TEXT_PLURAL_H
#define Q_CLI_TEXT_PLURAL_H

#include <stdint.h>

/* Returns `one` for a count of 1, else `many`: plural(count, "key was", "keys were"). */
static inline const char *plural(uint64_t count, const char *one, const char *many)
{
    return count == 1 ? one : many;
}

#endif
