/* Many requests in flight over one handle, answered by callbacks. Included by quorate/quorate.h.
 *
 * quorate_send begins a request; its callback is called once, from inside quorate_poll (or a call
 * that waits on the same handle), never from inside quorate_send. Requests on keys take effect in
 * the order in which they were begun, also when they are repeated. In a keyspace with `--order
 * shard` that holds only within each Raft shard, or for each leaderless key. Callbacks may come in
 * any order.
 *
 * Without an event loop:
 *
 *     while (quorate_poll(db, 1000) > 0) {
 *     }
 *
 * With one: watch quorate_descriptor(db) for QUORATE_WANTED events, and call quorate_poll(db, 0)
 * whenever there are any. Nothing else is needed, neither for writing nor for time-outs.
 */
#ifndef QUORATE_ASYNC_H
#define QUORATE_ASYNC_H

#include <poll.h>
#include <quorate/quorate.h>

#ifdef __cplusplus
extern "C" {
#endif

/* `result` is an enum quorate_result: QUORATE_OK, also for nil, with a reply, or less than 0
 * without (NULL). The reply is borrowed until the callback returns. It may call quorate_send. */
typedef void (*quorate_callback)(struct quorate *db,
                                 int result,
                                 const struct quorate_reply *reply,
                                 void *context);

/* Begins a request as quorate_command has it, and returns at once. QUORATE_OK: the callback will be
 * called. Else it will not: QUORATE_MISUSE, QUORATE_NO_MEMORY, or QUORATE_BUSY when 65,536 requests
 * or 64 MiB of them are in flight. */
QUORATE_API int quorate_send(struct quorate *db,
                             const struct quorate_bytes *words,
                             size_t count,
                             const struct quorate_options *options,
                             quorate_callback callback,
                             void *context);

/* The same for a transaction, as quorate_transaction has it. */
QUORATE_API int quorate_send_transaction(struct quorate *db,
                                         const struct quorate_words *commands,
                                         size_t count,
                                         const struct quorate_options *options,
                                         quorate_callback callback,
                                         void *context);

/* Sends, receives and calls back what is due; waits for more, at most so long, until there was
 * something to call back. 0: does not wait; -1: as long as something is in flight. Returns how many
 * requests are in flight afterwards, or QUORATE_MISUSE in a callback. */
QUORATE_API int quorate_poll(struct quorate *db, int timeout_ms);

/* The events to watch the descriptor for: as poll(2) calls them. */
#define QUORATE_WANTED POLLIN

/* One descriptor for poll, epoll, libuv (uv_poll) and the like; it is ready when quorate_poll has
 * something to do, and stays the same until quorate_close, which closes it. Less than 0:
 * QUORATE_NO_MEMORY, there are no descriptors left. */
QUORATE_API int quorate_descriptor(struct quorate *db);

#ifdef __cplusplus
}
#endif

#endif
