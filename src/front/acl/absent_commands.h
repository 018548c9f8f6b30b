/* The commands and categories that Redis or Valkey have and Quorate lacks.
 *
 * Rules that name them are kept without effect, so that Redis's ACL files can be imported, and a
 * denial takes effect if a later release adds the command. Other unknown names are refused: a
 * misspelt denial would silently deny nothing.
 */
#ifndef Q_FRONT_ACL_ABSENT_COMMANDS_H
#define Q_FRONT_ACL_ABSENT_COMMANDS_H

#include "base/bytes.h"

/* `name` is a rule without its sign: "shutdown", "config|rewrite", "json.set", "@search". */
bool command_is_absent(struct bytes name);

#endif
