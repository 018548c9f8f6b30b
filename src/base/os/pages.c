#include "base/os/pages.h"

#include "base/os/heap_failure.h"

#include <stdint.h>
#include <string.h>
#include <sys/mman.h>

/* A multiple of the page size of any system. */
#define MOVE_STEP ((size_t)256 * 1024)

static void *map_pages(size_t size, int flags)
{
    void *pages =
        mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | flags, -1, 0);
    return pages != MAP_FAILED ? pages : NULL;
}

void *pages_try_reserve(size_t size)
{
    return map_pages(size, 0);
}

void *pages_new(size_t size)
{
    void *pages = map_pages(size, MAP_NORESERVE);
    while (pages == NULL) {
        heap_handle_failure(size);
        pages = map_pages(size, MAP_NORESERVE);
    }
    (void)madvise(pages, size, MADV_NOHUGEPAGE); /* A failure only costs some memory. */
    return pages;
}

void pages_discard(void *pages, size_t offset, size_t size)
{
    (void)madvise((char *)pages + offset, size, MADV_DONTNEED); /* On failure the pages stay. */
}

void pages_move(void *to, void *from, size_t size)
{
    for (size_t done = 0; done < size;) {
        char *source = (char *)from + done;
        const size_t to_boundary = MOVE_STEP - (uintptr_t)source % MOVE_STEP;
        const size_t step = to_boundary < size - done ? to_boundary : size - done;
        memcpy((char *)to + done, source, step);
        if (step == MOVE_STEP) {
            pages_discard(source, 0, step);
        }
        done += step;
    }
}

void pages_free(void *pages, size_t size)
{
    if (pages != NULL) {
        (void)munmap(pages, size); /* Fails only for an invalid mapping. */
    }
}
