/* What the process does when the kernel refuses an allocation.
 *
 * The write-back cache may have taken the memory that some other allocation lacks, in any thread.
 * So a node maps a *reserve* that it never touches. A refused allocation unmaps the reserve and is
 * tried again, and the cache then shrinks (server/memory/row_limit.h). Without a reserve the
 * process stops, and names the limit that it met (server/memory/hard_limits.h).
 */
#ifndef Q_SERVER_MEMORY_OUT_OF_MEMORY_H
#define Q_SERVER_MEMORY_OUT_OF_MEMORY_H

#include "server/memory/hard_limits.h"

#include <stdatomic.h>

/* Handles the failures of base/os/heap.h and of RocksDB's allocations from now on. Call it before
 * any other thread starts. */
void out_of_memory_install(void);
/* Maps the reserve if it is missing and `limits` leave ample room for it. Any thread may call
 * it. */
void out_of_memory_keep_reserve(const struct hard_limits *limits);
/* The count of the times that the reserve was given up. It lives as long as the process. */
const atomic_uint *out_of_memory_failures(void);
/* Names the limit that refused memory at the last of those times: a static word. */
const char *out_of_memory_last_limit(void);

#endif
