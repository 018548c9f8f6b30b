#include "base/os/pages.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

void *pages_new(size_t size)
{
    void *pages = mmap(NULL, size, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (pages == MAP_FAILED) {
        (void)fprintf(stderr, "quorate: out of memory (%zu bytes wanted); stopping\n", size);
        abort();
    }
    (void)madvise(pages, size, MADV_NOHUGEPAGE); /* Without it a little more memory is used. */
    return pages;
}

void pages_discard(void *pages, size_t offset, size_t size)
{
    (void)madvise((char *)pages + offset, size, MADV_DONTNEED); /* Else they stay in use. */
}

void pages_free(void *pages, size_t size)
{
    if (pages != NULL) {
        (void)munmap(pages, size); /* Fails only for what is no mapping. */
    }
}
