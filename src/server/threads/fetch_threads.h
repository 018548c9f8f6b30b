/* The node's fetcher (node/env.h): threads that load missed rows and blocks into the caches, and
 * run the slices (short steps) of bulk scans.
 *
 * The threads start on demand. libuv's pool is not used: it has four threads, and name lookups and
 * password hashes would queue behind the disk.
 */
#ifndef Q_SERVER_THREADS_FETCH_THREADS_H
#define Q_SERVER_THREADS_FETCH_THREADS_H

#include "net/loop.h"
#include "node/env.h"
#include "node/parts.h"

struct fetch_threads;

/* Borrows the write-back cache `write_cache`, the engine `rocks` below it, and `node`, where the
 * node's pointer will be stored. The caller owns the result. */
struct fetch_threads *fetch_threads_new(struct loop *loop,
                                        struct engine *write_cache,
                                        struct engine *rocks,
                                        struct node *const *node);
/* Borrowed until fetch_threads_close. */
const struct fetcher *fetch_threads_fetcher(const struct fetch_threads *threads);
/* Waits for the running fetches, and reports no more results to the node. The memory is freed
 * within the next turns of the loop, and the fetcher may be used until then. NULL is fine. */
void fetch_threads_close(struct fetch_threads *threads);

#endif
