#include "front/broadcast_receiver.h"

#include "db/pubsub/publication.h"
#include "front/pubsub/audience.h"
#include "front/pubsub/inbox.h"
#include "front/resp/commands/client_admin.h"
#include "front/resp/commands/swap_gate.h"
#include "front/resp/scripts/functions.h"
#include "front/resp/scripts/script_caches.h"
#include "front/session/session.h"
#include "front/tracking/tracking.h"
#include "node/links/broadcast.h"

static void receive(void *context, struct bytes message, size_t room, struct buf *answer)
{
    struct front *front = context;
    if (message.size > 0 && message.data[0] == CLIENT_ADMIN_TAG) {
        client_admin_receive(front, message, room, answer);
    } else if (message.size > 0 && message.data[0] == TRACKING_REDIRECT_TAG) {
        tracking_receive(front, message, answer);
    } else if (message.size > 0 && message.data[0] == SWAP_TAG) {
        swap_gate_receive(front, message, answer);
    } else if (message.size > 0 && message.data[0] == AUDIENCE_TAG) {
        audience_receive(front, message, answer);
    } else if (message.size > 0 && message.data[0] == AUDIENCE_QUESTION_TAG) {
        audience_answer(front, message, answer);
    } else if (message.size > 0 && message.data[0] == REVOCATION_TAG) {
        revocation_receive(front, answer);
    } else if (message.size > 0 && message.data[0] == RUNNING_FUNCTION_TAG) {
        resp_functions_report_running(front, answer);
    } else if (message.size > 0 &&
               (message.data[0] == PUBLICATION_TAG || message.data[0] == ANNOUNCEMENT_TAG)) {
        inbox_receive(front, message, answer);
    } else {
        pubsub_receive(front, message, room, answer);
    }
}

void front_receive_broadcasts(struct front *front)
{
    links_set_receiver(front->node->links, receive, front);
}
