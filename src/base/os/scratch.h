/* A few numbered buffers with one size limit, for a codec that may not allocate. */
#ifndef Q_BASE_OS_SCRATCH_H
#define Q_BASE_OS_SCRATCH_H

#include "base/os/buf.h"

#define SCRATCH_BUFFERS 3

/* The caller sets `size_max` and zeroes the rest. */
struct scratch {
    size_t size_max;
    struct buf buffers[SCRATCH_BUFFERS]; /* Owned. */
};

/* Lends `size` bytes of the struct scratch `context`, until the next call with that `index`. NULL
 * if `size` is over the limit. */
uint8_t *scratch_lend(void *context, size_t index, size_t size);
void scratch_deinit(struct scratch *scratch);

#endif
