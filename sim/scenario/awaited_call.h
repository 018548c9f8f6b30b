/* A request whose scenario steps the ward until it is answered, and needs only the reply's kind. */
#ifndef Q_SIM_SCENARIO_AWAITED_CALL_H
#define Q_SIM_SCENARIO_AWAITED_CALL_H

#include "db/reply.h"
#include "node/node.h"

struct awaited_call {
    struct node_request request;
    bool is_done;
    enum reply_kind kind;
};

/* The request's `done`; its `owner` is the call. */
void awaited_call_answered(struct node_request *request, struct bytes reply);

#endif
