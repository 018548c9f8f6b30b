/* Dispatches one parsed command of a RESP session. The command is answered by the front end, queued
 * in a transaction, run as a task, or submitted to the node, and its reply takes its place in the
 * reply order. session.h has the rules for ordering and back pressure. */
#ifndef Q_FRONT_RESP_DISPATCH_H
#define Q_FRONT_RESP_DISPATCH_H

#include "front/resp/session.h"

/* What consecutive commands on data share. Valid until the node's next event or turn. */
struct dispatch_batch {
    struct call_scope scope;
    size_t output_limit;
    /* The batch's last command, if its request is in flight; else NULL. */
    const struct command *last;
    uint64_t began_us;
    bool may_repeat;  /* `call` is a prepared read that can be reused for another key. */
    struct call call; /* The command being served, or the last one. */
};

void dispatch_begin_batch(const struct resp_session *resp, struct dispatch_batch *out_batch);
/* Serves the command in resp->args, and starts a new batch if the command invalidates the current
 * one. Returns false if the command has to wait. */
bool dispatch_command(struct resp_session *resp, struct dispatch_batch *batch);
/* Answers unparsable input with the error `printed`, and closes the connection. */
void dispatch_refuse_input(struct resp_session *resp, struct bytes printed);
/* Call when the session has served all that it can. Lets a waiting connection go next. */
void dispatch_end_input(struct resp_session *resp);
/* Cancels what is in flight, and discards the replies that wait. The session must be closing. */
void dispatch_cancel_all(struct resp_session *resp);

/* What a command of another protocol has beyond its call. */
struct parsed_options {
    /* Takes the node's reply in place of the output, and then calls dispatch_parsed_ended. The
     * request's owner is its slot. May be called from within dispatch_parsed. */
    void (*done)(struct node_request *request, struct bytes reply);
    uint64_t number;     /* Becomes the slot's `asked`. */
    uint32_t timeout_ms; /* 0 = the node's default. */
    struct token *token; /* Borrowed; NULL = none. */
};

/* Submits a command on data whose request is filled, and whose permissions and sizes are checked.
 * CLIENT PAUSE does not hold it. Returns false if it must wait for the reply to an earlier one. */
bool dispatch_parsed(struct call *call, const struct parsed_options *options);
/* Releases the request's slot, and wakes the session. */
void dispatch_parsed_ended(struct node_request *request, struct bytes reply);

#endif
