/* What the load generator needs of a protocol. RESP is here; tests/bench adds that of etcd. */
#ifndef Q_CLI_LOAD_PROTOCOL_H
#define Q_CLI_LOAD_PROTOCOL_H

#include "base/os/buf.h"
#include "cli/load/load.h"
#include "client/transport.h"

struct load_request {
    bool is_read;
    uint8_t key[LOAD_KEY_SIZE];
    struct bytes value; /* Of a write; always of the plan's size. */
    uint64_t due_us;
};

enum load_outcome { LOAD_DONE, LOAD_MISS, LOAD_ERROR };

struct load_reply {
    enum load_outcome outcome;
    struct bytes error; /* Borrowed until more is read. */
    uint64_t due_us;    /* Of its request. */
};

/* A connection. The generator moves the bytes, and owns all but `state`. */
struct load_link {
    const char *address;
    struct transport transport;
    struct buf in;
    struct buf out;
    void *state; /* The protocol's. */
};

struct load_protocol {
    /* Connects, and sets transport and state. False: `error` says why not. */
    bool (*open)(struct load_link *link, const struct load_plan *plan, char error[LOAD_ERROR_SIZE]);
    void (*free_state)(void *state);
    /* At most plan->pipeline requests are in flight. */
    void (*append)(struct load_link *link, const struct load_request *request);
    /* The next reply of link->in; may add to link->out. Q_OK, Q_EAGAIN, or the link is broken. */
    int (*take)(struct load_link *link, struct load_reply *out_reply);
};

extern const struct load_protocol load_resp;

#endif
