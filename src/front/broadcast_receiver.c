#include "front/broadcast_receiver.h"

#include "db/pubsub/publication.h"
#include "front/acl/known_passwords.h"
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
    const uint8_t tag = message.size > 0 ? message.data[0] : 0;
    if (tag == CLIENT_ADMIN_TAG) {
        client_admin_receive(front, message, room, answer);
    } else if (tag == TRACKING_REDIRECT_TAG) {
        tracking_receive(front, message, answer);
    } else if (tag == BROADCAST_NOTICE_TAG) {
        inbox_note_loss(front, message);
    } else if (tag == KNOWN_PASSWORDS_TAG) {
        known_passwords_receive(front->directory, message, answer);
    } else if (tag == SWAP_TAG) {
        swap_gate_receive(front, message, answer);
    } else if (tag == AUDIENCE_TAG) {
        audience_receive(front, message, answer);
    } else if (tag == AUDIENCE_QUESTION_TAG) {
        audience_answer(front, message, answer);
    } else if (tag == REVOCATION_TAG) {
        revocation_receive(front, answer);
    } else if (tag == RUNNING_FUNCTION_TAG) {
        resp_functions_report_running(front, answer);
    } else if (tag == PUBLICATION_TAG || tag == ANNOUNCEMENT_TAG) {
        inbox_receive(front, message, answer);
    } else {
        pubsub_receive(front, message, room, answer);
    }
}

void front_receive_broadcasts(struct front *front)
{
    links_set_receiver(front->node->links, receive, front);
}
