/* What the parts of a running node know of each other. */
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

/* Connections of the native HTTP interface at a time: probes, scrapers and people, not the load. */
#define HTTP_CLIENTS_MAX 1024

/* The clients of one listener. */
struct client_listener {
    struct server *server;
    enum session_kind kind;
    const struct http_dialect *dialect; /* Of HTTP. */
    struct front_listener *front;       /* Of RESP. */
    size_t connections_max;
    struct listener *listener;
    /* At the first of several cells: the port of the process, whose clients are dealt out. */
    struct listener *shared;
    struct listener *unix_socket; /* At the first cell; its clients are dealt out too. */
    size_t dealt_count;
};

/* A link that the node wants (node_link_at). */
/* The totals of a link now, and at the starts of the last two periods (link_metrics.c). */
struct link_usage {
    struct tcp_usage total;
    struct tcp_usage newer;
    struct tcp_usage older;
    uint64_t newer_at_ms;
};

struct server_link {
    node_id id;
    struct peer_link *link; /* NULL = it is local, or its address cannot be dialled. */
    struct control_link control;
    struct link_usage usage;
    struct peer_link *sending;           /* The connection of the message being written. */
    bool is_cut;                         /* By a partition of the lab: it is not dialled. */
    bool is_local;                       /* To a cell of this process ... */
    size_t cell;                         /* ... which is this one. */
    char address[NODE_ADDRESS_SIZE_MAX]; /* It dials. */
};

enum server_stage {
    SERVER_SERVING,
    SERVER_RESIGNING, /* Told to stop; hands leadership over, still serving. */
    SERVER_DRAINING   /* Reads nothing more; finishes what it has read. */
};

struct server {
    struct server_place place;
    struct config config;      /* Of this cell. */
    struct endpoint *endpoint; /* NULL = it is the only cell. */
    struct data_directory directory;
    struct certificates certificates;
    struct loop *loop;
    struct worker *log_thread;
    struct log_reader log_reader;
    struct send_thread *send_thread; /* NULL unless it is configured. */
    struct files *files;
    struct engine *rocks;
    struct engine *table; /* In front of `rocks`: what the node sees. */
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
    struct budget client_memory; /* Shared by all doors. */
    struct metrics metrics;
    struct history_recorder history_recorder;
    struct client_listener resp[RESP_LISTENERS_MAX]; /* By place in config.listeners. */
    struct client_listener http[HTTP_LISTENERS_MAX]; /* By place in config.http. */
    struct peer_input *peer_input;
    struct server_link *links; /* Owned; sorted by id. */
    size_t link_count;
    uint64_t peers_version;      /* Of the node's peers that the links were made for. */
    struct lab_board *lab;       /* Owned; NULL unless `quorate dev` has started this process. */
    size_t lab_place;            /* This process's place in the lab (lab_board_place). */
    uint64_t partition;          /* Of the lab, that the links were made for. */
    struct keepalive *keepalive; /* Owned; NULL until there is a peer to speak to. */
    uint64_t keepalive_at_ms;    /* When its frames are made anew. */
    uv_signal_t signals[4];
    uv_timer_t housekeeping; /* systemd's status and watchdog. */
    uint64_t watchdog_ms;
    char status_text[512]; /* What systemd was told last. */
    enum server_stage stage;
    uint64_t resign_until_ms;
    uint64_t drain_until_ms;
    uint64_t stay_until_ms; /* Not before, while draining. */
    bool was_leader;        /* When told to stop. */
    struct server_hooks hooks;
    bool is_log_unlinked; /* A result of the log thread's last job. */
    bool has_set_aside;   /* Housekeeping checks whether it has been deleted (removed_data.h). */
    bool has_directory;
    bool has_handles; /* Signals and timer are open. */
};

/* clients.c: the listeners whose connections are sessions. */
/* The owner of a listener; `open` returns a session. */
struct connection_owner clients_owner(
    void *context, void *(*open)(void *context, struct connection *connection, const char *peer));
/* Of a listener for such sessions. */
struct connection_limits clients_limits(enum session_kind kind);
/* Makes a listener for such sessions follow the node's TLS settings. */
void clients_set_tls(struct listener_options *options,
                     enum session_kind kind,
                     const struct certificates *certificates);
/* For session_new, with the connection as its context. */
void clients_wake(void *context, struct session *session);
/* Opens them all, and has the node tell where they are. */
int server_open_listeners(struct server *server, char *error, size_t error_size);
/* Tells a node that was just started where the doors are. */
void server_publish_addresses(struct server *server);
/* For the endpoint; `context` is the server. */
void server_adopt_client(void *context, size_t listener, int fd);
/* Gives the RESP listeners what CONFIG SET timeout has said. */
void server_follow_idle_timeout(struct server *server);
void server_drain_listeners(struct server *server);
void server_close_listeners(struct server *server);
/* The doors one after the other, RESP first; NULL past the last one. */
struct client_listener *server_listener_at(struct server *server,
                                           size_t place,
                                           const char **out_name);
/* Connections that still have a session. */
size_t server_clients(const struct server *server);
/* For struct metrics; `context` is the server. */
struct client_traffic server_client_traffic(void *context);

/* peers.c: the node's messages. */
/* With several cells; before anything that may fail, so that the others learn of its end. */
void server_open_endpoint(struct server *server);
int server_open_peers(struct server *server, char *error, size_t error_size);
void server_close_peers(struct server *server);
/* NULL when there is no link to that node. */
struct peer_link *server_link_to(const struct server *server, node_id id);
/* Once per turn: a link to each peer the node knows now, at the address it has now. */
void server_follow_peers(struct server *server);
struct buf *server_peer_begin(void *context, node_id to);
struct buf *server_peer_begin_control(void *context, node_id to);
void server_peer_end(void *context, node_id to);

/* keepalives.c: before each turn, and after it with the time by which the next one is due. */
void server_begin_turn(struct server *server);
void server_expect_turn(const struct server *server, uint64_t at_ms);

/* server.c: the node and what it stands on. After a failed start `error` says what to do. */
int server_start_node(struct server *server, char *error, size_t error_size);
void server_stop_node(struct server *server);
/* Ends the process if files of the running node are gone. */
void server_check_directory(const struct server *server);

/* recover/force_single_node.c: once per turn, does what front.force_single_node wants. */
void server_force_single_node(struct server *server);
uint64_t server_alone_deadline(const struct server *server);

/* server.c: raises the limit of open files as far as it goes; returns how many of the clients
 * wanted it leaves room for. */
size_t clients_possible(size_t wanted, size_t cell_count);

/* process_metrics.c */
/* `context` is the server. */
void server_print_process(void *context, struct buf *out);

/* link_metrics.c */
void server_sample_links(struct server *server, uint64_t now_ms);
void server_print_links(const struct server *server, struct buf *out);

/* tls_metrics.c */
void server_print_tls(struct server *server, struct buf *out);

/* lifecycle.c: signals, orderly stop, systemd. */
void server_close_handles(struct server *server);
/* Once per turn: goes on with stopping, if that is what we are at. */
void server_advance_stop(struct server *server);
uint64_t server_stop_deadline(const struct server *server);

#endif
