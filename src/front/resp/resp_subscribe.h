/* Messages about changes of keys, pushed to whoever has subscribed to them (resp_subscribe.c). */
#ifndef Q_FRONT_RESP_RESP_SUBSCRIBE_H
#define Q_FRONT_RESP_RESP_SUBSCRIBE_H

#include "front/commands.h"

struct resp_session;
struct subscriptions;

/* Of one connection, channels and patterns together. */
#define SUBSCRIPTIONS_MAX 1024

/* Ends all without a word. NULL is fine. */
void subscriptions_free(struct subscriptions *subscriptions);
/* Goes on with messages that wait for the client to read. */
void subscriptions_resume(struct resp_session *resp);
bool subscriptions_are_there(const struct resp_session *resp);
/* Messages wait until the client has read those before them. */
bool subscriptions_are_paused(const struct resp_session *resp);

#endif
