/* A request for which a scenario steps its testnet until the reply comes, and needs only the
 * reply's kind. */
#ifndef Q_SIM_SCENARIO_AWAITED_CALL_H
#define Q_SIM_SCENARIO_AWAITED_CALL_H

#include "db/reply.h"
#include "node/node.h"

struct awaited_call {
    struct node_request request;
    bool is_done;
    enum reply_kind kind;
};

/* Use this as the request's `done` callback, with the awaited_call as the request's `owner`. */
void awaited_call_answered(struct node_request *request, struct bytes reply);

#endif
