/* The servers of a ring (docs/reference/dialects.md) and calls to them: what the console and the
 * inspector of `--profile ring` need, and those who start its servers.
 */
#ifndef Q_COMPAT_RING_CLI_RING_CLIENT_H
#define Q_COMPAT_RING_CLI_RING_CLIENT_H

#include "base/os/buf.h"
#include "client/transport.h"
#include "compat/ring/wire/thrift.h"

#define RING_CLIENT_SERVERS  4
#define RING_CLIENT_REPLICAS 3
#define RING_CLIENT_KEYS     256 /* That people use: 0 to 255. */
/* Where the servers are written down, one address a line. */
#define RING_NODES_FILE "nodes.txt"

struct ring_servers {
    char addresses[RING_CLIENT_SERVERS][262]; /* HOST:PORT, by the server's number. */
};

/* Reads the file; one that is not there stands for ports 9000 to 9003 of this machine. False:
 * `error` says what is wrong with it. */
bool ring_servers_read(const char *path,
                       struct ring_servers *out_servers,
                       char *error,
                       size_t error_size);
/* Does that server hold the key, when all is well? */
bool ring_is_replica(unsigned server, int32_t key);

/* A connection, made when it is needed. Zeroed but for the address. */
struct ring_client {
    const char *address; /* Borrowed. */
    int timeout_ms;      /* Of one call. */
    bool is_open;
    struct transport transport;
    struct buf input; /* Owned. */
    size_t answered;  /* Of it: the reply that was returned last. */
};

/* Several calls may be sent before their replies are read, in the same order. Q_OK: the reply, of
 * whatever kind, is borrowed until the next one is read. Else `error` says what happened, and the
 * next call connects anew. */
int ring_client_send(struct ring_client *client,
                     const struct thrift_call *call,
                     char *error,
                     size_t error_size);
int ring_client_receive(struct ring_client *client,
                        enum thrift_method method,
                        struct thrift_reply *out_reply,
                        char *error,
                        size_t error_size);
/* Both. */
int ring_client_call(struct ring_client *client,
                     const struct thrift_call *call,
                     struct thrift_reply *out_reply,
                     char *error,
                     size_t error_size);
void ring_client_close(struct ring_client *client);

/* As Python prints them: 'text', and KV(key=1, value='text', time=2). */
void ring_print_text(struct buf *out, struct bytes text);
void ring_print_kv(struct buf *out, const struct thrift_kv *kv);

#endif
