/* The nodes that a load goes to: those that were named, or the leaders of the hash slots. */
#ifndef Q_CLI_LOAD_TARGETS_H
#define Q_CLI_LOAD_TARGETS_H

#include "cli/load/load.h"

#define TARGETS_MAX         256 /* A byte names one. */
#define TARGET_ADDRESS_SIZE 272
#define TARGET_SLOTS        16384

struct targets {
    char addresses[TARGETS_MAX][TARGET_ADDRESS_SIZE];
    size_t count;
    uint8_t of_slot[TARGET_SLOTS]; /* A slot without a leader goes to the first. */
};

/* Fills zeroed `targets` with at least one; a cluster-aware plan asks its first node. False:
 * `error` says why not. */
bool targets_find(struct targets *targets,
                  const struct load_plan *plan,
                  char error[LOAD_ERROR_SIZE]);

#endif
