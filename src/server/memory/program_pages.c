/* Keeps the program's code in memory while its cgroup is over a limit. */
#include "server/memory/program_pages.h"

#include <link.h>
#include <stddef.h>
#include <sys/mman.h>

static int lock_object(struct dl_phdr_info *object, size_t size, void *context)
{
    (void)size;
    (void)context;
    for (size_t i = 0; i < object->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &object->dlpi_phdr[i];
        if (segment->p_type == PT_LOAD && (segment->p_flags & PF_W) == 0) {
            /* NOLINTNEXTLINE(performance-no-int-to-ptr) */
            const void *start = (const void *)(object->dlpi_addr + segment->p_vaddr);
            /* If this segment exceeds `ulimit -l`, a smaller one may still fit. */
            (void)mlock2(start, segment->p_memsz, MLOCK_ONFAULT);
        }
    }
    return 0;
}

void program_pages_lock(void)
{
    (void)dl_iterate_phdr(lock_object, NULL); /* Its result is the callback's, always 0. */
}
