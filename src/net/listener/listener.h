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
    size_t connections_max; /* Further clients are sent `refusal` and closed. */
    size_t reserved_max;    /* But the owner may accept this many more. Not with overflow_max. */
    size_t read_size;       /* The size of one read; enough for a whole pipeline. */
    size_t output_stop;     /* Reading stops above this much unwritten output. */
    size_t output_max;      /* The client is closed above this much unwritten output. */
    uint32_t stall_ms;      /* Closed when its output makes no progress for this long. */
    /* Read-ahead ends if it fills the budget and the client reads nothing for this long. */
    uint32_t overrun_ms;
    uint32_t half_command_ms; /* Closed when silent in mid-request for this long. */
    uint32_t idle_ms;         /* Closed when silent for this long; 0 = never. */
    uint32_t handshake_ms;    /* Closed when its TLS handshake takes this long. */
    uint32_t keepalive_s;     /* TCP keepalive, to detect clients whose machine is gone. */
    uint32_t sweep_ms;        /* How often the limits above are checked. */
    /* Limits for connections that have not logged in (login_limits.c). Such a connection is closed
     * when it gets no reply for `anonymous_ms`, however many bytes it sends. Above the two counts,
     * the oldest ones are closed. */
    uint32_t anonymous_ms;
    size_t anonymous_max;
    size_t anonymous_per_host_max;
    /* How many connections above connections_max may make one request each. If this is not 0, idle
     * connections and long polls are evicted for new clients once they have been inactive for
     * evict_after_ms (admission.c). */
    size_t overflow_max;
    uint32_t evict_after_ms;
    /* While the listener drains, a connection is still read until it has been inactive for this
     * long. So a client that is about to send a request gets an answer, which announces the
     * close. */
    uint32_t linger_ms;
    /* When the client shuts down its side or resets, call the owner's `finish` and serve the
     * requests that have arrived. */
    bool finishes_at_eof;
};

/* Defaults that suit a server for many small requests. */
struct connection_limits connection_limits_default(void);

struct listener_options {
    /* A Unix socket to listen on instead of `address`; NULL = none. Must outlive the listener. Its
     * clients use no TLS. */
    const char *unix_path;
    uint16_t unix_mode;
    struct address address;
    /* Allows an address that this machine does not have yet; it is served once it appears.
     * Otherwise such an address is an error, since it is usually a typo. */
    bool awaits_address;
    struct connection_limits limits;
    struct bytes refusal; /* Sent to a client above the limit. Must outlive the listener. */
    /* If this and a budget are set, the input of clients that write without reading is read ahead
     * (net/listener/read_ahead.h). A client that sends more than fits is sent this text after its
     * replies, and closed. Must outlive the listener. */
    struct bytes overrun;
    struct connection_owner owner;
    /* Borrowed until listener_close; NULL = the loop makes every write. */
    struct send_thread *send_thread;
    struct budget *budget;        /* Borrowed; NULL = none. */
    const struct tls_policy *tls; /* Borrowed; NULL = plain. */
    enum tls_role tls_role;       /* One of the accepting roles. */
    /* Sent to a plain client if TLS is required. Must outlive the listener. */
    struct bytes plain_refusal;
    /* If set, the listener serves no clients itself. It passes each accepted socket, with
     * owner.context, to this function, which takes ownership. */
    void (*hand_over)(void *context, int fd);
};

struct listener_stats {
    size_t open;    /* Sockets. */
    size_t serving; /* Sockets that still have a session. */
    uint64_t accepted;
    uint64_t input_bytes;
    uint64_t output_bytes;
    uint64_t reads;
    uint64_t writes;
    uint64_t refused;       /* Above the limit, or refused by the owner. */
    uint64_t slow_closed;   /* Did not read its replies. */
    uint64_t silent_closed; /* Idle, or silent in mid-request. */
    uint64_t evicted;       /* Idle or in a long poll, and closed for a new client. */
    uint64_t memory_closed; /* Closed because the budget was used up. */
    uint64_t overruns;      /* Those of `memory_closed` whose unread pipeline did not fit. */
    uint64_t tls_failed;    /* The handshake failed or stalled, or the CA is no longer trusted. */
    size_t plain;           /* Connections without TLS on a listener that has TLS. */
};

/* Binds and listens. Returns Q_OK, Q_EINVAL (no such host), Q_EEXIST (address in use) or Q_EIO. On
 * failure, `error` names the address and the reason. The caller frees the listener with
 * listener_close. */
int listener_new(struct loop *loop,
                 const struct listener_options *options,
                 struct listener **out_listener,
                 char *error,
                 size_t error_size);
/* Replaces limits.idle_ms, also for the connections that are open. */
void listener_set_idle_ms(struct listener *listener, uint32_t idle_ms);
/* Serves or refuses a client that another listener has handed over. Takes ownership of `fd`. */
void listener_adopt(struct listener *listener, int fd);
/* Stops accepting clients. Open connections stay. */
void listener_stop(struct listener *listener);
/* Stops accepting clients and ends the connections gracefully. They read no more input (but see
 * linger_ms), answer the requests that they have read, answer long polls immediately, and close. */
void listener_drain(struct listener *listener);
/* Closes the socket and all connections. The listener is freed in a later turn of the loop.
 * `listener` may be NULL. */
void listener_close(struct listener *listener);

/* The bound port, which is useful if port 0 was requested. */
uint16_t listener_port(const struct listener *listener);
struct listener_stats listener_stats(const struct listener *listener);

#endif
