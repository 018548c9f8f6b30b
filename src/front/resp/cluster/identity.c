/* Q.IDENTITY: lets a tool recognise its cluster after a reconnection, and find other nodes. It also
 * admits a restore to the keyspaces that it fills. */
#include "base/os/heap.h"
#include "base/text/address.h"
#include "front/resp/cluster/cluster.h"
#include "front/resp/handlers.h"

#include <stdio.h>

/* Prints a node's client address, or an empty string if it is unknown. */
static void print_address(struct call *call, node_id id)
{
    const struct session *session = call->resp->session;
    struct client_address found;
    char text[ADDRESS_SIZE_MAX] = "";
    if (cluster_address(session->front, session->listener, id, &found)) {
        struct address address = {.port = found.port};
        (void)snprintf(address.host, sizeof address.host, "%s", found.host);
        address_format(&address, text);
    }
    resp_print_text(call->out, text);
}

void answer_q_identity(struct call *call)
{
    const bool is_restore = call->arg_count == 2 && bytes_equal_word(call->args[1], "RESTORE");
    if (call->arg_count > 1 && !is_restore) {
        (void)call_syntax_error(call);
        return;
    }
    call->resp->is_tool = true;
    call->resp->is_restore |= is_restore;
    struct node_status *status = heap_alloc(sizeof *status);
    node_status(call->resp->session->front->node, status);
    size_t other_count = 0;
    for (size_t i = 0; i < status->peer_count; i++) {
        other_count += status->peers[i].id != status->self;
    }
    char id[17];
    (void)snprintf(id, sizeof id, "%016llx", (unsigned long long)status->cluster_id);
    resp_print_array(call->out, 2 + other_count);
    resp_print_text(call->out, id);
    print_address(call, status->self);
    for (size_t i = 0; i < status->peer_count; i++) {
        if (status->peers[i].id != status->self) {
            print_address(call, status->peers[i].id);
        }
    }
    heap_free(status);
}

/* The restore of release 0.7.0 does not announce itself. Until the upgrade is finalized, it is
 * recognised by its settings. It only writes. */
bool call_is_of_restore(const struct call *call)
{
    const struct resp_session *resp = call->resp;
    return resp->is_restore ||
           (!node_has_version(resp->session->front->node->ctx, CLUSTER_VERSION_8) &&
            resp->is_tool && resp->level == CLUSTER_LEVEL_QUORUM && resp->max_idle_ms > 0 &&
            (call->command->flags & COMMAND_WRITE) != 0);
}

bool call_may_use(struct call *call, const struct cluster_keyspace *keyspace)
{
    char text[RESTORE_MARK_TEXT_SIZE];
    if (call_is_of_restore(call) ||
        !restore_mark_explain(node_map(call->resp->session->front->node->ctx), keyspace, text)) {
        return true;
    }
    resp_print_error_format(call->out, "LOADING", "%s", text);
    return false;
}
