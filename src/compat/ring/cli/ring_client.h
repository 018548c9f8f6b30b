/* Reads the server list of the dialect `ring` (docs/reference/dialects.md), and makes Thrift calls
 * to its servers. The shell, the inspector and the profile `ring` use this. */
#ifndef Q_COMPAT_RING_CLI_RING_CLIENT_H
#define Q_COMPAT_RING_CLI_RING_CLIENT_H

#include "base/os/buf.h"
#include "client/transport.h"
#include "compat/ring/wire/thrift.h"

#define RING_CLIENT_SERVERS  4
#define RING_CLIENT_REPLICAS 3
#define RING_CLIENT_KEYS     256 /* The shell and the inspector use keys 0 to 255. */
/* The file that lists the servers, one address per line. */
#define RING_NODES_FILE "nodes.txt"

struct ring_servers {
    char addresses[RING_CLIENT_SERVERS][262]; /* HOST:PORT, by the server's number. */
};

/* Reads the server list. If the file does not exist, uses ports 9000 to 9003 on 127.0.0.1. Returns
 * false with a message in `error`. */
bool ring_servers_read(const char *path,
                       struct ring_servers *out_servers,
                       char *error,
                       size_t error_size);
/* Returns whether that server is one of the key's replicas. */
bool ring_is_replica(unsigned server, int32_t key);

/* A connection that is opened on first use. The caller zeroes it and sets the address and
 * timeout. */
struct ring_client {
    const char *address; /* Borrowed. */
    int timeout_ms;      /* Per call. */
    bool is_open;
    struct transport transport;
    struct buf input; /* Owned. */
    size_t answered;  /* Bytes of `input` that the last returned reply occupies. */
};

/* Calls may be pipelined; replies come in the same order. After Q_OK the reply, which may be an
 * exception, is valid until the next one is read. After an error, `error` has a message, and the
 * next call reconnects. */
int ring_client_send(struct ring_client *client,
                     const struct thrift_call *call,
                     char *error,
                     size_t error_size);
int ring_client_receive(struct ring_client *client,
                        enum thrift_method method,
                        struct thrift_reply *out_reply,
                        char *error,
                        size_t error_size);
/* Sends a call and receives its reply. */
int ring_client_call(struct ring_client *client,
                     const struct thrift_call *call,
                     struct thrift_reply *out_reply,
                     char *error,
                     size_t error_size);
void ring_client_close(struct ring_client *client);

/* Print a string or a KV as Python does: 'text', and KV(key=1, value='text', time=2). */
void ring_print_text(struct buf *out, struct bytes text);
void ring_print_kv(struct buf *out, const struct thrift_kv *kv);

#endif
