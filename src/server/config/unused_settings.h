/* Warns about settings of `quorate serve` that are accepted, but have no effect given the other
 * settings. */
#ifndef Q_SERVER_CONFIG_UNUSED_SETTINGS_H
#define Q_SERVER_CONFIG_UNUSED_SETTINGS_H

#include "server/config/options.h"

/* Adds a warning to `options` for each one that the user gave. Call it once the profile is known.
 */
void unused_settings_warn(struct options *options);

#endif
