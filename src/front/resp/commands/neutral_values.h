/* Constant values for the INFO fields and CONFIG settings of Redis 7.4 that have no meaning in
 * Quorate. Programs look them up by name, so they exist. docs/reference/info.md lists them. */
#ifndef Q_FRONT_RESP_COMMANDS_NEUTRAL_VALUES_H
#define Q_FRONT_RESP_COMMANDS_NEUTRAL_VALUES_H

#include "base/os/buf.h"

struct neutral_setting {
    const char *name;
    const char *value;
};

/* Ends with a NULL name. */
extern const struct neutral_setting neutral_settings[];

/* Appends the lines of a section of INFO, which is named in upper case. */
void neutral_fields_print(const char *section, struct buf *out);

#endif
