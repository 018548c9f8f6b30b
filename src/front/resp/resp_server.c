/* Commands about the server: TIME and ROLE. */
#include "front/resp/resp_handlers.h"
#include "front/resp/resp_isolation.h"
#include "front/resp/resp_sentinel.h"
#include "front/resp/resp_session.h"

#include <stdio.h>

void answer_time(struct call *call)
{
    const struct env *env = call->resp->session->front->env;
    const uint64_t ms = env->wall_ms(env->context);
    char text[32];
    resp_print_array(call->out, 2);
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)(ms / 1000));
    resp_print_text(call->out, text);
    (void)snprintf(text, sizeof text, "%llu", (unsigned long long)(ms % 1000 * 1000));
    resp_print_text(call->out, text);
}

void answer_role(struct call *call)
{
    if (call->resp->session->listener->mode == LISTENER_SENTINEL) {
        resp_print_array(call->out, 2);
        resp_print_text(call->out, "sentinel");
        resp_print_array(call->out, 1);
        resp_print_text(call->out, SENTINEL_MASTER_NAME);
        return;
    }
    if (isolation_affects(call->resp)) {
        /* A replica that has lost its master. */
        resp_print_array(call->out, 5);
        resp_print_text(call->out, "slave");
        resp_print_text(call->out, "?");
        resp_print_integer(call->out, 0);
        resp_print_text(call->out, "connect");
        resp_print_integer(call->out, -1);
        return;
    }
    resp_print_array(call->out, 3);
    resp_print_text(call->out, "master");
    resp_print_integer(call->out, 0);
    resp_print_array(call->out, 0);
}
