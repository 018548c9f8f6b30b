/* The SUBSCRIBE and UNSUBSCRIBE commands of all kinds, and a connection's subscriptions
 * (front/pubsub/channels.h). */
#ifndef Q_FRONT_RESP_COMMANDS_SUBSCRIBE_H
#define Q_FRONT_RESP_COMMANDS_SUBSCRIBE_H

#include "front/commands.h"

struct resp_session;
struct subscriber;

/* One connection's subscriptions may use half of client-memory-max, or this much if that is more.
 * Each takes about 130 bytes plus its name. */
#define SUBSCRIPTIONS_BYTES_LEAST ((size_t)32 * 1024 * 1024)

/* Ends all subscriptions without telling the client. */
void subscriptions_end(struct resp_session *resp);
/* Resumes the notifications that were waiting for the client to read. */
void subscriptions_resume(struct resp_session *resp);
bool subscriptions_are_there(const struct resp_session *resp);
/* Call for a command that a subscriber may send. Returns true if it must wait for earlier messages,
 * or until no later message can be missed; its session is woken later. */
bool subscriptions_hold_command(const struct call *call);
/* Returns whether notifications are waiting for the client to read earlier ones. */
bool subscriptions_are_paused(const struct resp_session *resp);
size_t subscriptions_memory(const struct resp_session *resp);

#endif
