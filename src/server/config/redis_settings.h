/* Advice for a user who gives `quorate serve` a setting of redis-server. No such setting is
 * accepted, because few mean the same here. */
#ifndef Q_SERVER_CONFIG_REDIS_SETTINGS_H
#define Q_SERVER_CONFIG_REDIS_SETTINGS_H

#include "base/bytes.h"

/* Returns what to do instead of Redis's setting `name`, which has no dashes before it, or NULL if
 * it is not a common one. The text is static. */
const char *redis_setting_advice(struct bytes name);

#endif
