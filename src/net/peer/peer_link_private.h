/* The state of a link (peer_link.h), and the functions that its source files share. */
#ifndef Q_NET_PEER_PEER_LINK_PRIVATE_H
#define Q_NET_PEER_PEER_LINK_PRIVATE_H

#include "net/peer/dialer.h"
#include "net/peer/peer_link.h"
#include "wire/duplex.h"

enum link_state { LINK_WAITING, LINK_DIALLING, LINK_HANDSHAKING, LINK_CONNECTED, LINK_BREAKING };

struct peer_link {
    uv_tcp_t socket; /* Open in HANDSHAKING, CONNECTED and BREAKING. */
    uv_timer_t timer;
    struct dialer *dialer; /* Owned until the link is closing. */
    uv_write_t write;
    struct loop_work work;
    struct loop *loop;
    struct peer_link_options options;
    enum link_state state;
    struct buf queue;   /* Owned. Sealed frames, possibly followed by one being built. */
    struct buf writing; /* Owned. Lent to uv_write while is_writing. */
    size_t message_at;  /* Size of `queue` when the current message began. */
    bool is_control;
    bool is_writing;
    bool in_message;
    bool is_closing;
    bool timer_is_open;
    uint32_t backoff_ms;
    uint32_t failures;    /* Consecutive failed dials; only the first is logged. */
    uint32_t short_lives; /* Consecutive short-lived connections; only the first is logged. */
    uint64_t connected_at_ms;
    char reason[DIALER_REASON_SIZE]; /* The last failure that was logged. */
    uint64_t reason_at_ms;
    struct peer_link_stats stats;
    struct tcp_baseline baseline; /* Of `socket`. */
    struct duplex duplex;
    struct peer_carrier *carrier; /* Borrowed; NULL = none. Written to only while CONNECTED. */
    struct buf input;             /* Owned. Reading also detects when the peer hangs up. */
    bool ignores_input;      /* This connection has delivered something other than valid frames. */
    struct tls_channel *tls; /* Owned; NULL = this connection is plain. */
    struct buf ciphertext;   /* Owned. Room for one read. */
    bool has_answered;       /* The peer has answered in this handshake. */
    bool was_turned_down;    /* The last handshake failed: another address may be the right one. */
    bool tries_plain;        /* The next dial is without TLS. */
    bool is_up;              /* The owner has been told of this connection. */
    bool is_in_frame;        /* `queue` begins with the rest of a frame. */
    struct greeting greeting;
    struct buf greetings; /* Owned. Frames of `greeting`, which are never returned. */
};

/* Uses the loop's cached time, to avoid a clock call for each frame. */
static inline uint64_t link_turn_ms(const struct peer_link *link)
{
    return uv_now(loop_uv(link->loop));
}

/* Ends the current connection, and tells the owner if it was established. */
void link_break_off(struct peer_link *link, const char *reason);
void link_log_loss(const struct peer_link *link, const char *reason);
void link_set_socket_options(int fd);
/* Stops using the carrier, and goes back to the link's own connection. With `closes`, also closes
 * the carrier's connection. */
void link_leave_carrier(struct peer_link *link, bool closes);

#endif
