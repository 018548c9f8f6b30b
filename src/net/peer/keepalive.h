/* A thread that speaks for an event loop while that is held up.
 *
 * When the loop is overdue, the thread sends a prepared frame to each peer again and again, over
 * connections of its own. It gives up after a while, so that a loop that hangs still loses its
 * leaderships: soon if the loop's thread is blocked, later if it is computing. A process that is
 * stopped or dead sends nothing.
 */
#ifndef Q_NET_PEER_KEEPALIVE_H
#define Q_NET_PEER_KEEPALIVE_H

#include "base/bytes.h"
#include "net/address.h"
#include "tls/context.h"

#include <sys/socket.h>

#define KEEPALIVE_FRAME_MAX  96
#define KEEPALIVE_BLOCKED_MS 2000
/* Of CPU time, at least. A thread that gets less than a part of a CPU is given up earlier. */
#define KEEPALIVE_COMPUTING_MS 10000
#define KEEPALIVE_CPU_PART     6

struct keepalive;

struct keepalive_target {
    struct sockaddr_storage address;      /* Its unused bytes are zero. */
    char tls_host[ADDRESS_HOST_SIZE_MAX]; /* That its certificate names; empty = plain. */
    /* Connect beforehand: the handshakes with a distant peer can outlast an election timeout. */
    bool is_standby;
    size_t frame_size;
    uint8_t frame[KEEPALIVE_FRAME_MAX];
};

/* In the loop's thread, as all other calls. Frames are sent each `every_ms`, once the loop is twice
 * that late, until it has computed for `computing_ms`. The caller owns the result; NULL when there
 * is no thread to be had. */
struct keepalive *keepalive_new(uint32_t every_ms, uint64_t computing_ms);
/* NULL is fine. */
void keepalive_free(struct keepalive *keepalive);
/* Copied; they replace the earlier ones. `tls` is shared, and may be NULL if all are plain. */
void keepalive_set_targets(struct keepalive *keepalive,
                           struct tls_context *tls,
                           const struct keepalive_target *targets,
                           size_t count);
/* The loop is alive, and will call again by `at_ms` of the monotonic clock. */
void keepalive_expect(struct keepalive *keepalive, uint64_t at_ms);
/* True once after the loop was overdue. */
bool keepalive_has_spoken(struct keepalive *keepalive);

#endif
