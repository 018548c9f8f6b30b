/* Tells the web console how each of the five older systems names and numbers its nodes and shards,
 * and how it encodes keys. */
#ifndef Q_COMPAT_COMMON_SERVER_CONSOLE_PROFILES_H
#define Q_COMPAT_COMMON_SERVER_CONSOLE_PROFILES_H

#include <stdint.h>

struct console_profile;

/* Marks the child processes started after this call as nodes of the replica manager, which run
 * without a profile. The first node's ports begin at `base_port`. */
void console_profiles_mark_managed(uint16_t base_port);
/* Returns this node's statically allocated console profile, or NULL. `name` is the name of the
 * node's profile, or NULL. */
const struct console_profile *console_profiles_find(const char *name);

#endif
