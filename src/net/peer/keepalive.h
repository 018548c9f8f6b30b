/* A thread that sends keepalive frames to the peers while the event loop is stalled, so that a
 * short stall does not cause elections.
 *
 * When the loop is overdue, the thread repeatedly sends a prepared frame to each peer, over its own
 * connections. It gives up after a while, so that a loop that hangs still loses its leaderships:
 * soon if the loop's thread is blocked, later if it is computing. A process that is stopped or dead
 * sends nothing.
 */
#ifndef Q_NET_PEER_KEEPALIVE_H
#define Q_NET_PEER_KEEPALIVE_H

#include "base/bytes.h"
#include "net/address.h"
#include "net/peer/secret.h"
#include "tls/context.h"

#include <sys/socket.h>

#define KEEPALIVE_FRAME_MAX  96
#define KEEPALIVE_BLOCKED_MS 2000
/* KEEPALIVE_COMPUTING_MS is the least CPU time for which keepalives cover a computing loop. If the
 * loop gets less than 1/KEEPALIVE_CPU_PART of a CPU, the keepalives stop before it has used that
 * much. */
#define KEEPALIVE_COMPUTING_MS 10000
#define KEEPALIVE_CPU_PART     6

struct keepalive;

struct keepalive_target {
    struct sockaddr_storage address;      /* Unused bytes must be zero. */
    char tls_host[ADDRESS_HOST_SIZE_MAX]; /* The host in the peer's certificate; empty = plain. */
    /* Connect in advance, because the handshakes with a distant peer can outlast an election
     * timeout. */
    bool is_standby;
    bool has_secret; /* A connection first proves `secret` (greeting.h). */
    struct secret secret;
    size_t frame_size;
    uint8_t frame[KEEPALIVE_FRAME_MAX];
};

/* Call this, like all other functions here, from the loop's thread. Frames are sent every
 * `every_ms` once the loop is twice that late, until the loop has used `computing_ms` of CPU time.
 * The caller owns the result. Returns NULL if the thread cannot be started. */
struct keepalive *keepalive_new(uint32_t every_ms, uint64_t computing_ms);
/* `keepalive` may be NULL. */
void keepalive_free(struct keepalive *keepalive);
/* Replaces the targets with a copy of `targets`. Takes a reference to `tls`, which may be NULL if
 * all targets are plain. */
void keepalive_set_targets(struct keepalive *keepalive,
                           struct tls_context *tls,
                           const struct keepalive_target *targets,
                           size_t count);
/* Reports that the loop is alive, and will call again by the monotonic time `at_ms`. */
void keepalive_expect(struct keepalive *keepalive, uint64_t at_ms);
/* Whether the thread has sent frames since the last call. */
bool keepalive_has_spoken(struct keepalive *keepalive);

#endif
