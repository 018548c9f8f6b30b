/* A listening TCP or Unix socket and the connections it accepted. */
#ifndef Q_NET_LISTENER_LISTENER_H
#define Q_NET_LISTENER_LISTENER_H

#include "net/address.h"
#include "net/listener/connection.h"
#include "net/send_thread.h"
#include "net/tls_channel.h"

#define ANONYMOUS_MS           10000
#define ANONYMOUS_MAX          1000
#define ANONYMOUS_PER_HOST_MAX 100

struct connection_limits {
    size_t connections_max;   /* Past it a client is told `refusal` and closed. */
    size_t read_size;         /* Room asked for one read: one system call for a whole pipeline. */
    size_t output_stop;       /* Unwritten output from which on nothing more is read. */
    size_t output_max;        /* Unwritten output for which the client is closed at once. */
    uint32_t stall_ms;        /* Closed when none of its output moved for so long. */
    uint32_t overrun_ms;      /* Overrun when it fills the budget and reads nothing for so long. */
    uint32_t half_command_ms; /* Closed when a request stays incomplete and silent so long. */
    uint32_t idle_ms;         /* Closed when silent for so long; 0 = never. */
    uint32_t handshake_ms;    /* Closed when its TLS handshake takes so long. */
    uint32_t keepalive_s;     /* TCP keep-alive: finds clients whose machine is gone. */
    uint32_t sweep_ms;        /* How often the limits above are looked at. */
    /* Of connections that the owner calls anonymous (login_limits.c): closed when they get no reply
     * for so long, however many bytes they send, and the oldest past these numbers. */
    uint32_t anonymous_ms;
    size_t anonymous_max;
    size_t anonymous_per_host_max;
    /* Connections past connections_max that get one request each. With any, idle connections and
     * long polls give way to new clients once they were inactive for evict_after_ms
     * (admission.c). */
    size_t overflow_max;
    uint32_t evict_after_ms;
    /* While the listener drains, a connection is read until it was inactive for so long: a client
     * that is about to send a request gets an answer, which tells it of the end. */
    uint32_t linger_ms;
    /* When the client ends its side or resets, the owner's `finish` is called, and it serves what
     * has arrived. */
    bool finishes_at_eof;
};

/* What a server for many small requests wants. */
struct connection_limits connection_limits_default(void);

struct listener_options {
    /* Replaces `address`; NULL = none. Lives as long as the listener. Its clients use no TLS. */
    const char *unix_path;
    uint16_t unix_mode;
    struct address address;
    /* Also an address that this machine has not at the moment: it is served when it comes. Else
     * that is an error, since it is mostly a slip of the pen. */
    bool awaits_address;
    struct connection_limits limits;
    struct bytes
        refusal; /* Sent to a client that is one too many. Lives as long as the listener. */
    /* With it and a budget, clients that write without reading are read ahead
     * (net/listener/read_ahead.h). One that sends more than fits is told this after its replies,
     * and closed. Lives as long as the listener. */
    struct bytes overrun;
    struct connection_owner owner;
    /* Borrowed until listener_close; NULL = the loop makes every write. */
    struct send_thread *send_thread;
    struct budget *budget;        /* Borrowed; NULL = none. */
    const struct tls_policy *tls; /* Borrowed; NULL = plain. */
    enum tls_role tls_role;       /* One of the accepting roles. */
    struct bytes plain_refusal;   /* Sent to a client that needs TLS and has none. As `refusal`. */
    /* When set, the listener serves nobody: this is given each client's socket, with owner.context,
     * and owns it. */
    void (*hand_over)(void *context, int fd);
};

struct listener_stats {
    size_t open;    /* Sockets. */
    size_t serving; /* Of them, those that still have their owner's session. */
    uint64_t accepted;
    uint64_t input_bytes;
    uint64_t output_bytes;
    uint64_t refused;       /* One too many, or the owner did not want it. */
    uint64_t slow_closed;   /* Did not read its replies. */
    uint64_t silent_closed; /* Idle, or half a request. */
    uint64_t evicted;       /* Idle, or in a long poll, when a new client needed the place. */
    uint64_t memory_closed; /* Had to go because the budget was used up. */
    uint64_t tls_failed;    /* Failed or stalled in the handshake, or lost the trust in its CA. */
    size_t plain;           /* Of a listener with TLS: those that it serves without. */
};

/* Binds and listens. On failure `error` says which address and why. The caller owns the result:
 * listener_close. Q_OK, Q_EINVAL (no such host), Q_EEXIST (address in use), Q_EIO. */
int listener_new(struct loop *loop,
                 const struct listener_options *options,
                 struct listener **out_listener,
                 char *error,
                 size_t error_size);
/* Replaces limits.idle_ms, also for the connections that are open. */
void listener_set_idle_ms(struct listener *listener, uint32_t idle_ms);
/* Serves a client that another listener has handed over, or refuses it; owns `fd`. */
void listener_adopt(struct listener *listener, int fd);
/* Accepts nobody any more; the connections stay. */
void listener_stop(struct listener *listener);
/* As stop; and the connections read nothing more (but see linger_ms), answer what they have read,
 * long polls at once, and end. */
void listener_drain(struct listener *listener);
/* Closes the socket and all connections; frees itself within the next turns of the loop. NULL is
 * fine. */
void listener_close(struct listener *listener);

/* The port it is bound to (of use when 0 was asked for). */
uint16_t listener_port(const struct listener *listener);
struct listener_stats listener_stats(const struct listener *listener);

#endif
