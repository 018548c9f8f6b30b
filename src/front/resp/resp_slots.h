/* The ring of slots that keeps a session's replies in order (front/resp/resp_session.h). */
#ifndef Q_FRONT_RESP_RESP_SLOTS_H
#define Q_FRONT_RESP_RESP_SLOTS_H

#include "front/resp/resp_session.h"

/* Opens the slot behind the last one. */
struct slot *slot_open(struct resp_session *resp);
/* Moves the replies at the front that are there to the output. */
void slots_flush(struct resp_session *resp);
/* Nothing is in flight any more. */
void slots_free(struct resp_session *resp);

#endif
