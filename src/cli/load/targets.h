/* Finds the nodes that a load is sent to: those that the user named, or the leaders of the hash
 * slots. */
#ifndef Q_CLI_LOAD_TARGETS_H
#define Q_CLI_LOAD_TARGETS_H

#include "cli/load/load.h"

#define TARGETS_MAX         256 /* An index must fit in a byte. */
#define TARGET_ADDRESS_SIZE 272
#define TARGET_SLOTS        16384

struct targets {
    char addresses[TARGETS_MAX][TARGET_ADDRESS_SIZE];
    size_t count;
    /* Each slot's index in `addresses`; 0 for a slot without a leader. */
    uint8_t of_slot[TARGET_SLOTS];
};

/* Fills `targets`, which must be zeroed, with at least one node. A cluster-aware plan queries its
 * first node for the leaders. Returns false on failure, with a message in `error`. */
bool targets_find(struct targets *targets,
                  const struct load_plan *plan,
                  char error[LOAD_ERROR_SIZE]);

#endif
