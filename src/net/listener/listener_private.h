/* The listener and connection structs, and the functions shared by the files of net/listener. */
#ifndef Q_NET_LISTENER_LISTENER_PRIVATE_H
#define Q_NET_LISTENER_LISTENER_PRIVATE_H

#include "base/resources/budget.h"
#include "net/listener/handshake_queue.h"
#include "net/listener/listener.h"
#include "net/listener/read_ahead.h"
#include "net/listener/sender_queue.h"

/* Read-ahead and arriving requests leave 1/REPLIES_PART of the budget for replies. */
#define REPLIES_PART 4

struct connection_pool {
    struct list by_activity; /* The connection that has been inactive longest is first. */
    size_t count;
};

struct listener {
    uv_tcp_t socket;
    uv_timer_t sweep;
    uint64_t swept_ms; /* When `sweep` last fired, or was started. */
    struct loop *loop;
    struct listener_options options;
    struct list connections;
    struct sender_queue senders;
    struct connection_pool regular; /* The two pools are used only with overflow_max. */
    struct connection_pool overflow;
    struct listener_stats stats;
    struct handshake_queue steps;
    struct list candidates;    /* Eviction candidates for a full port, in order (admission.c). */
    size_t handshake_count;    /* Open TLS handshakes. */
    uint64_t completed_ms;     /* When a handshake last completed. */
    uint8_t *ciphertext;       /* Owned; read_size bytes. Every TLS connection reads into it. */
    size_t revalidations_left; /* In the current sweep. */
    uint64_t tls_log_at_ms;    /* The earliest time to log the next TLS failure. */
    size_t handles;            /* Its own handles that are not closed yet: socket and timer. */
    uint16_t port;
    bool owns_file; /* The listener created the file at options.unix_path. */
    bool stopped;
    bool is_draining; /* Connections read no more, and end once everything is answered. */
    bool closing;
};

struct connection {
    uv_tcp_t socket;
    uv_write_t write;
    uv_shutdown_t shutdown;
    struct loop_work work;
    struct list link; /* In listener->connections. */
    struct listener *listener;
    struct connection_pool *pool; /* The pool that counts it; NULL = none. */
    struct list pool_link;
    void *session;           /* The owner's session; NULL after `closed` was called. */
    struct buf writing;      /* Owned. Lent to uv_write or the send thread while is_writing. */
    struct read_ahead ahead; /* Owned. Input that the owner has not been given yet. */
    struct budget_holder held;
    struct sender_place sender;
    size_t reserved_size; /* The arriving request's size when it was last granted memory; or 0. */
    uint64_t heard_ms;    /* When the last byte arrived. */
    uint64_t moved_ms;    /* When output last made progress, or began to wait for the socket. */
    bool has_moved;       /* Bytes were read or written since `held` was last updated. */
    bool is_writing;
    bool is_in_send_thread; /* The send thread is writing, so the socket must stay open. */
    bool is_reading;
    bool awaits_memory; /* Reading is paused until the ledger grants its claim. */
    bool is_held;       /* The owner was full, or output exceeded output_stop; needs `resume`. */
    bool is_finished;   /* The client sent its end of file. */
    bool is_gone;       /* The socket is broken: input is still served, output is discarded. */
    bool is_probed;     /* The owner's `probe` has been called. */
    bool is_leaving;    /* Our side is shut down; input is discarded until the client closes. */
    bool is_closing;
    bool has_timed_out;
    bool is_stuck;            /* Replies make no progress, so input is read ahead. */
    bool is_overrun;          /* Read-ahead took too much memory; all further input is discarded. */
    bool was_told;            /* The client has been sent the overrun error. */
    uint8_t anonymous_sweeps; /* Consecutive sweeps without a login (login_limits.c). */
    uint64_t leave_by_ms;
    struct list candidate_link; /* In listener->candidates, or in no list. */
    struct tls_channel *tls;    /* Owned; NULL = plain, or is_undecided. */
    uint64_t handshake_by_ms;   /* The handshake's deadline; 0 = no open handshake. */
    uint32_t crowd_ms; /* Extra time allowed, from the peak number of concurrent handshakes. */
    /* The end of the handshake plus crowd_ms; a login may take until then. */
    uint64_t crowd_until_ms;
    struct handshake_step step;
    bool is_undecided; /* The listener has TLS, and the first byte has not been handled yet. */
    bool is_plain;     /* Counted in stats.plain. */
};

/* Frees a closing listener once its handles and connections are gone. */
void listener_release(struct listener *listener);

/* Call when a read or write has failed. Closes the connection or, with finishes_at_eof, lets the
 * owner serve the input that has arrived. */
void connection_break(struct connection *connection);
/* The last step of connection_close. The connection is freed in a later turn. */
void connection_close_socket(struct connection *connection);
/* Whether the budget has less left than one turn of the loop may need. */
bool connection_is_short_of_memory(const struct connection *connection);
/* Writes as much of `output` as possible now, and trims it. Returns false if the connection
 * broke. */
bool connection_send_output(struct connection *connection, struct buf *output);
/* The bytes of output that the kernel has not accepted yet. */
size_t connection_unwritten(const struct connection *connection);
/* Whether a write has been waiting for the socket for `ms`. Output that has not been flushed yet
 * does not count as waiting. */
bool connection_has_stalled_for(const struct connection *connection, uint64_t ms, uint64_t now_ms);
/* Whether the client's end of file has arrived, possibly behind unread input. Always false while
 * the connection is reading. */
bool connection_has_ended(const struct connection *connection);
void connection_stop_reading(struct connection *connection);
/* Whether the kernel or the handshake queue holds input for the connection. */
bool connection_has_unread_input(const struct connection *connection);
/* When the connection last read or wrote anything. */
uint64_t connection_active_ms(const struct connection *connection);
/* Calls the owner's `finish`, and schedules a flush. */
void connection_finish(struct connection *connection);
/* Sends the listener's refusal, as far as the socket accepts it immediately, counts the client as
 * refused, and closes. */
void connection_refuse(struct connection *connection);
/* Sends `last_words`, as far as the socket accepts them immediately, and closes. Counts nothing. */
void connection_dismiss(struct connection *connection, struct bytes last_words);
/* `out` has ADDRESS_TEXT_SIZE_MAX bytes. */
void connection_print_peer(const struct connection *connection, char *out);
/* The first returns room for plaintext input; the connection must have a session. The second takes
 * the number of bytes read, or a libuv error. */
uv_buf_t connection_reserve_input(struct connection *connection);
void connection_take_input(struct connection *connection, ssize_t size);

/* connection_tls.c. Call `begin` only for listeners with TLS. Call `end` for every connection; it
 * may be repeated. */
void connection_tls_begin(struct connection *connection);
void connection_tls_end(struct connection *connection);
/* Handles input from the socket (at least one byte) for a connection that uses TLS or is
 * undecided. */
void connection_tls_input(struct connection *connection, struct bytes input);
/* Runs the handshake on this ciphertext, or decrypts it. */
void connection_tls_feed(struct connection *connection, struct bytes input);
/* Returns false if the connection must be closed, because its handshake took too long or its CA is
 * no longer trusted. */
bool connection_tls_check(struct connection *connection, uint64_t now_ms);
/* Closes a connection with an open handshake if the handshake is waiting for the client. Returns
 * false if the connection stays. */
bool connection_tls_evict(struct connection *connection);

/* Whether the client must log in and has not done so. */
bool connection_is_anonymous(const struct connection *connection);
/* Closes connections that take too long to log in, or exceed the limits on the number of such
 * connections. */
void anonymous_sweep(struct listener *listener, uint64_t now_ms);
/* Closes a connection that has not logged in, if it has had enough time to do so. Returns false if
 * the connection stays. */
bool anonymous_evict(struct connection *connection);

/* Finds a place for a new connection, possibly by evicting another. Returns false if there is no
 * place. */
bool admission_admit(struct connection *connection);
/* Marks a connection as evictable, because it has an open handshake or has not logged in. May be
 * repeated. */
void admission_add_candidate(struct connection *connection);
/* Call when the connection has read or written something. */
void admission_touch(struct connection *connection);
/* Gives up the connection's place, if it has one. */
void admission_release(struct connection *connection);

#endif
