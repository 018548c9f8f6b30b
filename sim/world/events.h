/* The simulator's event queue, ordered by simulated time.
 *
 * The queue is a binary heap ordered by (time, sequence). Events with the same time come out in the
 * order they were pushed, so a run depends only on its seed. An event may own allocated memory in
 * `data`. In the list of kinds, "To node" marks events that are addressed to the node in
 * `event.node`.
 */
#ifndef Q_SIM_WORLD_EVENTS_H
#define Q_SIM_WORLD_EVENTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum event_kind {
    EVENT_MESSAGE,   /* To node: a frame from `a` on connection `b`; data = its bytes. */
    EVENT_TIMER,     /* To node: node_next_deadline may have come. */
    EVENT_TURN,      /* To node: run the event-loop turn for a batch of events. */
    EVENT_LOG,       /* To node: a log write and sync ends; `a` = the write's result, negated. */
    EVENT_LOG_READ,  /* To node: a read of old log entries ends. */
    EVENT_PEER,      /* To node: the connection to peer `a` is up (`b` != 0) or lost. */
    EVENT_REQUEST,   /* To node: bytes of client `a` on its connection `b`. */
    EVENT_START,     /* To a node that is down: its process starts. */
    EVENT_RECONNECT, /* Nodes `a` and `b` try to connect. */
    EVENT_CLIENT,    /* Client `a` issues its next operations. */
    EVENT_CLIENT_TIMEOUT,    /* Client `a` times out on its connection `b`. */
    EVENT_READ,              /* Client `a` reads the replies on its connection `b`. */
    EVENT_BANK,              /* Bank client `a` wakes. */
    EVENT_BANK_REQUEST,      /* To node: bytes of bank client `a` on its connection `b`. */
    EVENT_BANK_TIMEOUT,      /* Bank client `a` times out on its connection `b`. */
    EVENT_CAUSAL,            /* Causal client `a` wakes. */
    EVENT_CAUSAL_REQUEST,    /* To node: bytes of causal client `a` on its connection `b`. */
    EVENT_CAUSAL_TIMEOUT,    /* Causal client `a` times out on its connection `b`. */
    EVENT_ADMIN,             /* The admin client requests a change of the cluster. */
    EVENT_ARCHIVER,          /* The archiver wakes. */
    EVENT_BACKUP,            /* The backup client wakes. */
    EVENT_FAULT,             /* A fault of class `a` begins. */
    EVENT_FAULT_END,         /* The fault of class `a` with number `b` on `node` ends. */
    EVENT_SAMPLE,            /* Costly checks are due. */
    EVENT_PHASE,             /* Checks whether the current phase of the run is over. */
    EVENT_WATCH,             /* The watch client reads the change feed. */
    EVENT_CACHE,             /* The feed cache reads the leaderless change feed. */
    EVENT_CONSUMER,          /* Consumer `a` wakes. */
    EVENT_CONSUMER_REQUEST,  /* To node: bytes of consumer `a` on connection `b`, or their end. */
    EVENT_PIPELINER,         /* Pipeliner `a` wakes. */
    EVENT_PIPELINER_REQUEST, /* To node: bytes of pipeliner `a` on connection `b`. */
    EVENT_ACTOR,             /* Actor `a` wakes. */
    EVENT_ACTOR_REQUEST,     /* To node: bytes of actor `a` on connection `b`. */
    EVENT_FETCH,             /* To node: one of its reads from the disk ends. */
    EVENT_MIXED,             /* Mixed client `a` wakes, or (to node) bytes on its connection `b`. */
    EVENT_PASSWORD           /* To node: a password has been hashed. */
};

struct event {
    uint64_t at_us;
    uint64_t sequence; /* Set by events_push. */
    enum event_kind kind;
    uint32_t node;        /* 0 = not addressed to a node. */
    uint64_t incarnation; /* The node's process; the event is dropped if that has ended. */
    uint64_t a;
    uint64_t b;
    bool is_sent_back; /* A message that travels on the connection that `node` has dialled. */
    /* As is_sent_back, but subject to the faults of the link from the sender (wire/duplex.h). */
    bool is_returned;
    bool is_partial; /* A message without data: a large frame is still arriving. */
    void *data;      /* Owned by the event; whoever pops it frees it. */
    size_t size;
};

struct events {
    /* Owned. */
    struct event *heap;
    size_t count;
    size_t capacity;
    uint64_t next_sequence;
};

/* Frees the queued events and their data. A zeroed struct events is an empty queue. */
void events_deinit(struct events *events);
/* Takes ownership of event.data. */
void events_push(struct events *events, struct event event);
/* Returns false if the queue is empty. The caller owns out_event->data. */
bool events_pop(struct events *events, struct event *out_event);
/* Moves the events of `node` that are scheduled for `at_us` forward to `now_us`, keeping their
 * order. */
void events_hasten(struct events *events, uint32_t node, uint64_t at_us, uint64_t now_us);
/* Time of the next event; UINT64_MAX when empty. */
uint64_t events_next_at(const struct events *events);

#endif
