/* What listener.c, connection*.c and admission.c know of each other. */
#ifndef Q_NET_LISTENER_LISTENER_PRIVATE_H
#define Q_NET_LISTENER_LISTENER_PRIVATE_H

#include "base/resources/budget.h"
#include "net/listener/handshake_queue.h"
#include "net/listener/listener.h"
#include "net/listener/read_ahead.h"
#include "net/listener/sender_queue.h"

/* Reading ahead and arriving requests leave this part of the budget to replies. */
#define REPLIES_PART 4

struct connection_pool {
    struct list by_activity; /* The one that was inactive longest is first. */
    size_t count;
};

struct listener {
    uv_tcp_t socket;
    uv_timer_t sweep;
    uint64_t swept_ms; /* When that timer last fired, or was started. */
    struct loop *loop;
    struct listener_options options;
    struct list connections;
    struct sender_queue senders;
    struct connection_pool regular; /* Both are used with overflow_max only. */
    struct connection_pool overflow;
    struct listener_stats stats;
    struct handshake_queue steps;
    struct list candidates;    /* For eviction at a full port, in that order (admission.c). */
    size_t handshake_count;    /* Of the open TLS handshakes. */
    uint64_t completed_ms;     /* When the last one was completed. */
    uint8_t *ciphertext;       /* Owned; read_size bytes. Every TLS connection reads into it. */
    size_t revalidations_left; /* In this sweep. */
    uint64_t tls_log_at_ms;    /* The next failure from then on is logged. */
    size_t handles;            /* Of its own, not yet closed: socket and timer. */
    uint16_t port;
    bool owns_file; /* At options.unix_path. */
    bool stopped;
    bool is_draining; /* Connections read nothing more and end when all is answered. */
    bool closing;
};

struct connection {
    uv_tcp_t socket;
    uv_write_t write;
    uv_shutdown_t shutdown;
    struct loop_work work;
    struct list link; /* In listener->connections. */
    struct listener *listener;
    struct connection_pool *pool; /* Where it counts; NULL = nowhere. */
    struct list pool_link;
    void *session;           /* The owner's; NULL once it was told `closed`. */
    struct buf writing;      /* Owned. Lent to uv_write or the send thread while is_writing. */
    struct read_ahead ahead; /* Owned. Input that the owner has not been given yet. */
    struct budget_holder held;
    struct sender_place sender;
    size_t reserved_size; /* Of the arriving request, when it was last granted memory; or 0. */
    uint64_t heard_ms;    /* When the last byte came. */
    uint64_t moved_ms;    /* When output last moved, or began to wait for the socket. */
    bool has_moved;       /* Something came or went since `held` was looked at. */
    bool is_writing;
    bool is_in_send_thread; /* The write is the send thread's, so the socket must stay open. */
    bool is_reading;
    bool awaits_memory; /* It does not read until its claim is granted. */
    bool is_held;       /* The owner was full, or output passed output_stop: resume it. */
    bool is_finished;   /* The client sent its end of file. */
    bool is_gone;   /* The socket has broken: its input is still served, and output is discarded. */
    bool is_probed; /* Whether it has gone (connection_owner). */
    bool is_leaving; /* Our side is shut down; what comes is thrown away until the client ends. */
    bool is_closing;
    bool has_timed_out;
    bool is_stuck;   /* Its replies do not move: it is read ahead. */
    bool is_overrun; /* That took too much: what it has sent ahead, and sends, is thrown away. */
    bool was_told;   /* Of the overrun. */
    uint8_t anonymous_sweeps; /* In a row, up to a few (login_limits.c). */
    uint64_t leave_by_ms;
    struct list candidate_link; /* In listener->candidates, or in no list. */
    struct tls_channel *tls;    /* Owned; NULL = plain, or is_undecided. */
    uint64_t handshake_by_ms;   /* 0 = it has no open handshake. */
    uint32_t crowd_ms;       /* Added to that for the most handshakes that were open beside it. */
    uint64_t crowd_until_ms; /* That long after its handshake. */
    struct handshake_step step;
    bool is_undecided; /* The listener has TLS, and the first byte has not been served. */
    bool is_plain;     /* It counts in stats.plain. */
};

/* Frees the listener when nothing of it is left. */
void listener_release(struct listener *listener);

/* A read or write has failed. Closes the connection, or with finishes_at_eof lets the owner serve
 * the input that has arrived. */
void connection_break(struct connection *connection);
/* The last step of connection_close. It frees the connection within the next turns. */
void connection_close_socket(struct connection *connection);
/* The budget has less left than a turn of the loop may bring. */
bool connection_is_short_of_memory(const struct connection *connection);
/* Takes from `output` what can be written now. False: the connection broke. */
bool connection_send_output(struct connection *connection, struct buf *output);
/* Output that the kernel has not taken yet. */
size_t connection_unwritten(const struct connection *connection);
/* Whether a write has waited `ms` for the socket. Output before its first flush has not. */
bool connection_has_stalled_for(const struct connection *connection, uint64_t ms, uint64_t now_ms);
/* Its end of file came, or waits behind input that nobody reads now. */
bool connection_has_ended(const struct connection *connection);
void connection_stop_reading(struct connection *connection);
/* Input that the kernel or the handshake queue holds. */
bool connection_has_unread_input(const struct connection *connection);
/* When something last came or left. */
uint64_t connection_active_ms(const struct connection *connection);
/* As connection_owner's `finish`. */
void connection_finish(struct connection *connection);
/* Says why, as far as the socket takes it at once, and hangs up. */
void connection_refuse(struct connection *connection);
/* The same with other last words, and without counting it. */
void connection_dismiss(struct connection *connection, struct bytes last_words);
/* `out` has ADDRESS_TEXT_SIZE_MAX bytes. */
void connection_print_peer(const struct connection *connection, char *out);
/* Room for plaintext; then say how much came, or a libuv error. It has a session. */
uv_buf_t connection_reserve_input(struct connection *connection);
void connection_take_input(struct connection *connection, ssize_t size);

/* connection_tls.c, for listeners with TLS. `end` is for every connection, and may be repeated. */
void connection_tls_begin(struct connection *connection);
void connection_tls_end(struct connection *connection);
/* At least one byte from the socket, of a connection that is undecided or has TLS. */
void connection_tls_input(struct connection *connection, struct bytes input);
/* Runs the handshake on this ciphertext, or decrypts it. */
void connection_tls_feed(struct connection *connection, struct bytes input);
/* False: it has to go, for the time of its handshake or after a change of the CAs. */
bool connection_tls_check(struct connection *connection, uint64_t now_ms);
/* Closes a connection with an open handshake, if that waits for its client. False: it stays. */
bool connection_tls_evict(struct connection *connection);

/* Its client has to log in, and has not. */
bool connection_is_anonymous(const struct connection *connection);
/* Closes those of them that are too slow or too many. */
void anonymous_sweep(struct listener *listener, uint64_t now_ms);
/* Closes one of them, if it has had its time to log in. False: it stays. */
bool anonymous_evict(struct connection *connection);

/* Finds a place for a new connection, perhaps by evicting another. False: there is none. */
bool admission_admit(struct connection *connection);
/* It has an open handshake or is anonymous, so it may be evicted. May be repeated. */
void admission_add_candidate(struct connection *connection);
/* Something came or left. */
void admission_touch(struct connection *connection);
/* Gives its place up, if it has one. */
void admission_release(struct connection *connection);

#endif
