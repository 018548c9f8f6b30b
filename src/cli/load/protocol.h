/* The interface between the load generator and a wire protocol. `load_resp` implements RESP, and
 * tests/bench adds etcd's protocol. */
#ifndef Q_CLI_LOAD_PROTOCOL_H
#define Q_CLI_LOAD_PROTOCOL_H

#include "base/os/buf.h"
#include "cli/load/load.h"
#include "client/transport.h"

struct load_request {
    bool is_read;
    uint8_t key[LOAD_KEY_SIZE];
    struct bytes value; /* For a write; always of the plan's size. */
    uint64_t due_us;
};

enum load_outcome { LOAD_DONE, LOAD_MISS, LOAD_ERROR };

struct load_reply {
    enum load_outcome outcome;
    struct bytes error; /* Borrowed until more is read. */
    uint64_t due_us;    /* When the reply's request was due. */
};

/* A connection. The generator reads and writes the bytes, and owns everything but `state`. */
struct load_link {
    const char *address;
    struct transport transport;
    struct buf in;
    struct buf out;
    void *state; /* Owned by the protocol. */
};

struct load_protocol {
    /* Connects, and sets `transport` and `state`. Returns false on failure, with a message in
     * `error`. */
    bool (*open)(struct load_link *link, const struct load_plan *plan, char error[LOAD_ERROR_SIZE]);
    void (*free_state)(void *state);
    /* Encodes a request into link->out. At most plan->pipeline requests are in flight. */
    void (*append)(struct load_link *link, const struct load_request *request);
    /* Parses the next reply from link->in, and may append to link->out. Returns Q_OK, Q_EAGAIN if
     * it is incomplete, or another error if the link is broken. */
    int (*take)(struct load_link *link, struct load_reply *out_reply);
};

extern const struct load_protocol load_resp;

#endif
