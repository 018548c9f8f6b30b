/* The state of a running node (server.h), and the functions that its source files share. */
#ifndef Q_SERVER_SERVER_PRIVATE_H
#define Q_SERVER_SERVER_PRIVATE_H

#include "front/session/session.h"
#include "front/stats/metrics.h"
#include "net/listener/listener.h"
#include "net/loop.h"
#include "net/peer/control_link.h"
#include "net/peer/keepalive.h"
#include "net/peer/peer_input.h"
#include "net/peer/peer_link.h"
#include "net/worker.h"
#include "server/certificates.h"
#include "server/dev/lab_board.h"
#include "server/directory/data_directory.h"
#include "server/directory/storage_watch.h"
#include "server/gate/gate.h"
#include "server/memory/memory_host.h"
#include "server/memory/recent_misses.h"
#include "server/memory/row_limit.h"
#include "server/server.h"
#include "server/stats/history_recorder.h"
#include "server/threads/exchange.h"
#include "server/threads/fetch_threads.h"
#include "server/threads/flush_thread.h"
#include "server/threads/log_reader.h"
#include "server/threads/password_worker.h"

/* Limit on connections to the native HTTP interface. It is meant for probes, scrapers and people,
 * not for heavy load. */
#define HTTP_CLIENTS_MAX 1024

/* The clients of one listener. */
struct client_listener {
    struct server *server;
    enum session_kind kind;
    const struct http_dialect *dialect; /* HTTP listeners only. */
    struct front_listener *front;       /* RESP listeners only. */
    size_t connections_max;
    struct listener *listener;
    /* Only in the first of several cells: the process-wide port, whose clients are distributed over
     * the cells. */
    struct listener *shared;
    struct listener *unix_socket; /* First cell only; its clients are distributed too. */
    size_t dealt_count;
};

/* The TCP totals of a link: now, and at the starts of the last two sampling periods
 * (link_metrics.c). */
struct link_usage {
    struct tcp_usage total;
    struct tcp_usage newer;
    struct tcp_usage older;
    uint64_t newer_at_ms;
};

struct server_link {
    node_id id;
    struct peer_link *link; /* NULL if the peer is local or is not dialled. */
    struct control_link control;
    struct link_usage usage;
    struct peer_link *sending;           /* The connection of the message being written. */
    bool is_cut;                         /* Not dialled: `quorate dev` simulates a partition. */
    bool is_local;                       /* The peer is a cell of this process. */
    size_t cell;                         /* The peer's cell, if `is_local`. */
    char address[NODE_ADDRESS_SIZE_MAX]; /* The peer's address. */
};

enum server_stage {
    SERVER_SERVING,
    SERVER_RESIGNING, /* Told to stop: transfers leadership, and still serves. */
    SERVER_DRAINING   /* Reads nothing more; finishes what it has read. */
};

struct server {
    struct server_place place;
    struct config config;      /* This cell's configuration. */
    struct endpoint *endpoint; /* To the other cells; NULL if there are none. */
    struct data_directory directory;
    struct certificates certificates;
    struct loop *loop;
    struct worker *log_thread;
    struct log_reader log_reader;
    struct send_thread *send_thread; /* NULL unless it is configured. */
    struct files *files;
    struct engine *rocks;
    struct engine *write_cache; /* The cache over `rocks`; the node uses this. */
    struct flush_thread flush_thread;
    struct flush_thread ingest_thread;
    struct fetch_threads *fetch_threads;
    struct recent_misses recent_misses;
    struct storage_watch storage;
    struct memory_host memory;
    struct row_limit row_limit;
    struct node *node;
    struct env env;
    struct front front;
    struct password_worker password_worker;
    struct budget client_memory; /* Shared by all listeners. */
    struct metrics metrics;
    struct history_recorder history_recorder;
    struct client_listener resp[RESP_LISTENERS_MAX]; /* Indexed like config.listeners. */
    struct client_listener http[HTTP_LISTENERS_MAX]; /* Indexed like config.http. */
    struct gate *gate;                               /* Owned. */
    struct peer_input *peer_input;
    struct server_link *links; /* Owned; sorted by id. */
    size_t link_count;
    uint64_t peers_version;      /* Version of the node's peer list that `links` reflects. */
    struct lab_board *lab;       /* Owned; NULL unless `quorate dev` has started this process. */
    size_t lab_place;            /* This process's index among the nodes of `quorate dev`. */
    uint64_t partition;          /* The simulated partition that `links` reflects. */
    struct keepalive *keepalive; /* Owned; NULL until there is a peer to speak to. */
    uint64_t keepalive_at_ms;    /* When the keepalive frames are rebuilt. */
    uv_signal_t signals[4];
    uv_timer_t housekeeping; /* Periodic checks, and systemd's status and watchdog. */
    uint64_t watchdog_ms;
    char status_text[512]; /* What systemd was told last. */
    enum server_stage stage;
    uint64_t resign_until_ms;
    uint64_t drain_until_ms;
    uint64_t stay_until_ms; /* The stage does not end before this time. */
    bool has_handed_over;   /* The node has handed a leadership over while stopping. */
    struct server_hooks hooks;
    bool is_log_unlinked; /* The log thread's last job found the files deleted. */
    bool has_set_aside;   /* Old data set aside after a removal still exists (removed_data.h). */
    bool has_directory;
    bool has_handles; /* Signals and timer are open. */
};

/* clients.c: the listeners whose connections are sessions. */
/* Returns the callbacks for a listener whose connections are sessions; `open` creates a session. */
struct connection_owner clients_owner(
    void *context, void *(*open)(void *context, struct connection *connection, const char *peer));
/* Returns the connection limits for sessions of this kind. */
struct connection_limits clients_limits(enum session_kind kind);
/* Applies the node's TLS settings to a listener for sessions of this kind. */
void clients_set_tls(struct listener_options *options,
                     enum session_kind kind,
                     const struct certificates *certificates);
/* For session_new, with the connection as its context. */
void clients_wake(void *context, struct session *session);
/* For front->is_encrypted. */
bool clients_is_encrypted(const void *context);
/* Opens all client listeners, and has the node advertise their addresses. */
int server_open_listeners(struct server *server, char *error, size_t error_size);
/* Gives the listeners' addresses to a newly started node. */
void server_publish_addresses(struct server *server);
/* Takes over a client socket that another cell has accepted. `context` is the server. */
void server_adopt_client(void *context, size_t listener, int fd);
/* Applies the value of CONFIG SET timeout to the RESP listeners. */
void server_follow_idle_timeout(struct server *server);
void server_drain_listeners(struct server *server);
void server_close_listeners(struct server *server);
/* Returns the client listener at index `place`, RESP ones first; NULL past the last. */
struct client_listener *server_listener_at(struct server *server,
                                           size_t place,
                                           const char **out_name);
/* Connections that still have a session. */
size_t server_clients(const struct server *server);
/* How many more Redis clients --clients-max allows. */
size_t server_clients_available(const struct server *server);
/* For struct metrics; `context` is the server. */
struct client_traffic server_client_traffic(void *context);

/* peers.c: the node's messages. */
/* Connects this cell to the other cells, if any. Call it before anything that may fail, so that
 * they learn when this cell ends. */
void server_open_endpoint(struct server *server);
int server_open_peers(struct server *server, char *error, size_t error_size);
void server_close_peers(struct server *server);
/* Both return NULL when there is no link to that node. */
struct server_link *server_find_link(const struct server *server, node_id id);
struct peer_link *server_link_to(const struct server *server, node_id id);
/* Call once per turn: keeps a link to each peer that the node knows, at its current address. */
void server_follow_peers(struct server *server);
struct buf *server_peer_begin(void *context, node_id to);
struct buf *server_peer_begin_control(void *context, node_id to);
void server_peer_end(void *context, node_id to);

/* threads/keepalives.c: call server_begin_turn before each turn of the event loop, and
 * server_expect_turn after it, with the time by which the next turn is due. */
void server_begin_turn(struct server *server);
void server_expect_turn(const struct server *server, uint64_t at_ms);

/* server.c: starts and stops the node with its storage engines. After a failed start `error` says
 * what to do. */
int server_start_node(struct server *server, char *error, size_t error_size);
void server_stop_node(struct server *server);
/* Ends the process if files of the running node are gone. */
void server_check_directory(const struct server *server);

/* recover/force_single_node.c: once per turn, carries out the request in
 * front.force_single_node. */
void server_force_single_node(struct server *server);

/* server.c: raises the limit of open files as far as possible, and returns how many of the `wanted`
 * clients fit within it. */
size_t clients_possible(size_t wanted, size_t cell_count);

/* stats/process_metrics.c */
/* `context` is the server. */
void server_print_process(void *context, struct buf *out);

/* link_metrics.c */
void server_sample_links(struct server *server, uint64_t now_ms);
void server_print_links(const struct server *server, struct buf *out);

/* stats/tls_metrics.c */
void server_print_tls(struct server *server, struct buf *out);

/* lifecycle.c: signals, orderly stop, systemd. */
void server_close_handles(struct server *server);
/* Call once per turn: advances a shutdown that is in progress. */
void server_advance_stop(struct server *server);
uint64_t server_stop_deadline(const struct server *server);

#endif
