/* Redis' ACL categories of commands (@read, @admin), and sets of commands.
 *
 * Categories are derived from the flags and groups in the command table, so a new command is
 * categorized automatically.
 */
#ifndef Q_FRONT_ACL_CATEGORY_H
#define Q_FRONT_ACL_CATEGORY_H

#include "front/commands.h"

#define COMMAND_SET_ROWS CMD_FIRST_SUBCOMMAND

/* A word for each row of the table: bit 0 is the command, bit 1 + i its subcommand i. */
struct command_set {
    uint32_t rows[COMMAND_SET_ROWS];
};

/* `parent` is NULL unless `command` is a subcommand. */
bool command_set_has(const struct command_set *set,
                     const struct command *parent,
                     const struct command *command);
bool command_set_includes(const struct command_set *set, const struct command_set *part);
/* Resolves "get", "client", "client|id", "@read" or "@all", ignoring case. Returns false for an
 * unknown name. */
bool command_set_named(struct bytes name, struct command_set *out_set);
/* Resolves a category name without its '@'. Returns false for an unknown name. */
bool command_set_of_category(struct bytes name, struct command_set *out_set);

size_t category_count(void);
const char *category_name(size_t index);

#endif
