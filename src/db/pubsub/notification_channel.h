/* Parses the name of a keyspace notification's channel, or a pattern of such names:
 *   __keyspace@<number>__:<key>
 *   __keyevent@<number>__:<event> */
#ifndef Q_DB_PUBSUB_NOTIFICATION_CHANNEL_H
#define Q_DB_PUBSUB_NOTIFICATION_CHANNEL_H

#include "base/bytes.h"

#define NOTIFICATION_DATABASE_ANY  (-1)
#define NOTIFICATION_DATABASE_NONE (-2)

/* Whether the name begins with "__key". Using such a channel needs access to the keys that it can
 * reveal. */
bool is_notification_channel(struct bytes name);
/* Returns the number of the keyspace in the name, NOTIFICATION_DATABASE_ANY or
 * NOTIFICATION_DATABASE_NONE. */
int64_t notification_database(struct bytes name, bool is_pattern);
/* The key in "__keyspace@<number>__:<key>". False for other names, which can reveal any key. */
bool notification_key(struct bytes name, struct bytes *out_key);
/* The prefix of all keys whose notifications the name can match. Borrowed from the name. */
struct bytes notification_key_prefix(struct bytes name, bool is_pattern);

#endif
