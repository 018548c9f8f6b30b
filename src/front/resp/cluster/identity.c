/* Q.IDENTITY: lets a tool recognise its cluster after a reconnection, and find other nodes. */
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
    call->resp->is_tool = true;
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
