/* Starts loading memory into the processor's cache, so that several misses overlap. */
#ifndef Q_BASE_PREFETCH_H
#define Q_BASE_PREFETCH_H

#include <stddef.h>
#include <stdint.h>

#define CACHE_LINE_SIZE 64

/* The memory need not be readable, and may be NULL. */
static inline void prefetch_memory(const void *memory, size_t size)
{
    for (size_t at = 0; at < size; at += CACHE_LINE_SIZE) {
        __builtin_prefetch((const void *)((uintptr_t)memory + at));
    }
    /* Without a side effect, GCC removes the calls of a function that only prefetches. */
    __asm__ volatile("");
}

#endif
