/* Counts the live heap bytes of a simulated run, to check their peak and to find leaks.
 *
 * In every program that links the simulator, the linker (--wrap) routes calls of base/os/heap
 * through the counting functions; the server binary does not contain them. Sizes are the
 * allocator's and differ slightly between builds, so nothing that affects a run's hash may use
 * them.
 */
#ifndef Q_SIM_AUDIT_HEAP_COUNT_H
#define Q_SIM_AUDIT_HEAP_COUNT_H

#include <stddef.h>

/* Returns the bytes currently allocated. Each thread has its own count. */
size_t heap_count_live(void);
/* Returns the highest count of live bytes since heap_count_begin. */
size_t heap_count_peak(void);
/* Resets the peak to the current count. */
void heap_count_begin(void);

#endif
