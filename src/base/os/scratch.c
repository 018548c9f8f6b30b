#include "base/os/scratch.h"

#include "base/check.h"

uint8_t *scratch_lend(void *context, size_t index, size_t size)
{
    struct scratch *scratch = context;
    Q_CHECK(index < SCRATCH_BUFFERS);
    return size <= scratch->size_max ? buf_reserve(&scratch->buffers[index], size) : NULL;
}

void scratch_deinit(struct scratch *scratch)
{
    for (size_t i = 0; i < SCRATCH_BUFFERS; i++) {
        buf_deinit(&scratch->buffers[i]);
    }
}
