/* SUBSCRIBE and its kin: a connection's subscriptions (front/pubsub/channels.h). */
#ifndef Q_FRONT_RESP_COMMANDS_SUBSCRIBE_H
#define Q_FRONT_RESP_COMMANDS_SUBSCRIBE_H

#include "front/commands.h"

struct resp_session;
struct subscriber;

/* One connection's subscriptions, at about 130 bytes and its name for each, may take half of
 * client-memory-max, or this if it is more. */
#define SUBSCRIPTIONS_BYTES_LEAST ((size_t)32 * 1024 * 1024)

/* Ends all without a word. */
void subscriptions_end(struct resp_session *resp);
/* Goes on with notifications that wait for the client to read. */
void subscriptions_resume(struct resp_session *resp);
bool subscriptions_are_there(const struct resp_session *resp);
/* Notifications wait until the client has read those before them. */
bool subscriptions_are_paused(const struct resp_session *resp);
size_t subscriptions_memory(const struct resp_session *resp);

#endif
