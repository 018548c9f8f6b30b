/* The fields of INFO and the settings of CONFIG that Redis 7.4 has and that describe nothing here.
 * Programs index them by name, so each exists with a constant value. docs/reference/info.md lists
 * them. */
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
