/* A testnet whose nodes have users and a gate (server/gate/gate.h), for scenarios about access.
 *
 * Its messages travel as frames on connections, which greet, withhold and refuse as those of
 * net/peer do. The greetings are real; only their random keys come from the seed.
 */
#ifndef Q_SIM_SCENARIO_ACCESS_GUARDED_NET_H
#define Q_SIM_SCENARIO_ACCESS_GUARDED_NET_H

#include "front/session/session.h"
#include "server/gate/gate.h"
#include "sim/world/testnet_storage.h"

#define GUARDED_HOSTS_MAX 6
#define GUARDED_LINES_MAX 16
#define GUARDED_REPLY_MAX 200

/* A connection that a node has dialled. */
struct guarded_line {
    struct greeting dialler;
    struct greeting acceptor;
    struct buf out;  /* Owned, like the next: the frames on their way to the acceptor. */
    struct buf back; /* Those on their way to the dialler. */
    node_id link;    /* NODE_NONE = the line is unused. */
    node_id place;   /* The acceptor's. */
    bool is_up;
};

/* A RESP connection. It has one command in flight at a time. */
struct guarded_client {
    struct session *session; /* Owned; NULL = closed. */
    bool is_waiting;
    bool is_good;                  /* The last command has got a reply that is no error. */
    char reply[GUARDED_REPLY_MAX]; /* Its text. */
};

struct guarded_host {
    struct guarded_net *net;
    struct testnet_storage storage;
    struct node_options options;
    struct front front;
    struct gate *gate; /* Owned; NULL = no node runs. */
    struct list hash_jobs;
    struct guarded_line lines[GUARDED_LINES_MAX];
    struct guarded_client clients[2];
    const char *password; /* That of --admin-password-file; NULL = none. */
    node_id place;
    node_id contact;  /* That of --join; NODE_NONE = the node is a founder. */
    bool misses_maps; /* Messages that could bring it a newer map are lost. */
    /* It gets the entries of group 0 up to this index, and then no message of that group, so it
     * never learns that the last is committed. Nor does it get a map. 0 = it gets everything. */
    raft_index deaf_from;
};

struct guarded_net {
    struct testnet testnet;
    struct prng prng;
    struct violation *violation; /* Borrowed, like the next. */
    const char *checker;
    /* Called after each turn of a node; may be NULL. */
    void (*after_turn)(struct guarded_host *host);
    uint64_t delay_ms; /* The mean time that frames take. */
    node_id founder_count;
    bool has_tls; /* The gates take the connections for authenticated. */
    struct guarded_host hosts[GUARDED_HOSTS_MAX + 1];
};

/* Draws three to five founders, and starts none. `net` is zeroed. */
void guarded_net_init(struct guarded_net *net,
                      uint64_t seed,
                      struct violation *violation,
                      const char *checker);
void guarded_net_deinit(struct guarded_net *net);
/* Both do nothing if the host is in that state already. */
void guarded_power_on(struct guarded_host *host);
void guarded_power_off(struct guarded_host *host);
/* Breaks the host's own connections, and loses what is on them. */
void guarded_reset_lines(struct guarded_host *host);
/* Ends all cuts, pauses and losses. */
void guarded_heal(struct guarded_net *net);
/* Advances the time, unless there is a violation. */
void guarded_run(struct guarded_net *net, uint64_t time_ms);
struct secret guarded_draw(struct guarded_net *net);

/* Sends a command to a running node, on a new connection if the client has none. Its words are
 * separated by single spaces. */
void guarded_send(struct guarded_host *host, struct guarded_client *client, const char *command);
/* Sends a command, and runs until it is answered or its connection ends. Returns `is_good`. */
bool guarded_ask(struct guarded_host *host, struct guarded_client *client, const char *command);
/* Repeats the command until it succeeds. It is a violation if that takes too long. */
void guarded_insist(struct guarded_host *host, struct guarded_client *client, const char *command);
void guarded_hang_up(struct guarded_client *client);

#endif
