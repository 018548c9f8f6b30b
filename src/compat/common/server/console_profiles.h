/* The names, numbers and encodings of the five older systems, for the web console. */
#ifndef Q_COMPAT_COMMON_SERVER_CONSOLE_PROFILES_H
#define Q_COMPAT_COMMON_SERVER_CONSOLE_PROFILES_H

#include <stdint.h>

struct console_profile;

/* The replica manager's nodes run without a profile. This tells the processes that it starts from
 * now on that they are its nodes, and that the first has its ports from `base_port`. */
void console_profiles_mark_managed(uint16_t base_port);
/* Returns this node's static description, or NULL. `name` is its profile, or NULL. */
const struct console_profile *console_profiles_find(const char *name);

#endif
