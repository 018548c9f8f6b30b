#include "node/control/membership/policy.h"

#include "node/context/context.h"
#include "node/control/state.h"

int policy_start(struct control *control, char *error, size_t error_size)
{
    return control->ctx->options.policy != NULL
               ? control->ctx->options.policy->start(control, error, error_size)
               : Q_OK;
}

void policy_stop(struct control *control)
{
    if (control->policy != NULL) {
        control->ctx->options.policy->stop(control);
    }
}

void policy_turn(struct control *control)
{
    if (control->policy != NULL) {
        control->ctx->options.policy->turn(control);
    }
}

uint64_t policy_deadline(const struct control *control)
{
    return control->policy != NULL ? control->ctx->options.policy->deadline(control) : UINT64_MAX;
}

void policy_failed(struct control *control)
{
    if (control->policy != NULL) {
        control->ctx->options.policy->failed(control);
    }
}

void policy_receive_probe(struct control *control,
                          node_id from,
                          uint64_t cluster_id,
                          const struct peer_header *header,
                          struct reader *r)
{
    if (control->policy != NULL) {
        control->ctx->options.policy->receive_probe(control, from, cluster_id, header, r);
    }
}

const struct node_set *policy_promise(const struct control *control)
{
    return control->policy != NULL ? control->ctx->options.policy->promise(control) : NULL;
}

enum displacement policy_displacement(struct control *control, const struct cluster_node *member)
{
    return control->policy != NULL ? control->ctx->options.policy->displacement(control, member)
                                   : DISPLACEMENT_NONE;
}

const char *policy_waiting_text(const struct control *control)
{
    return control->policy != NULL ? control->ctx->options.policy->waiting_text(control) : "";
}
