#include "front/acl/script_rights.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "front/acl/rules.h"

#include <stdio.h>
#include <stdlib.h>

struct named_command {
    char name[2 * COMMAND_NAME_MAX + 2]; /* "get" or "config|set". */
    bool is_allowed;
};

static struct named_command name_command(const struct user *user,
                                         const struct command *parent,
                                         const struct command *command)
{
    struct named_command named = {.is_allowed = command_set_has(&user->commands, parent, command)};
    (void)snprintf(named.name, sizeof named.name, "%s%s%s", parent != NULL ? parent->name : "",
                   parent != NULL ? "|" : "", command->name); /* Both names fit. */
    return named;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct named_command *)a)->name, ((const struct named_command *)b)->name);
}

/* Fills `out` with all commands and subcommands, sorted by name. Returns their number. */
static size_t name_commands(const struct user *user, struct named_command out[CMD_LIMIT])
{
    size_t count = 0;
    for (size_t i = 0; i < CMD_FIRST_SUBCOMMAND; i++) {
        const struct command *command = &command_rows[i];
        Q_CHECK(count + command->subcommand_count < CMD_LIMIT);
        out[count++] = name_command(user, NULL, command);
        for (size_t j = 0; j < command->subcommand_count; j++) {
            out[count++] = name_command(user, command, &command->subcommands[j]);
        }
    }
    qsort(out, count, sizeof *out, compare_names);
    return count;
}

/* Finds the one database that a keyspace rule can grant. The rule is a keyspace's name, a number
 * such as "7", or "db7". */
static bool find_database(const struct cluster_map *map, struct bytes rule, uint16_t *out_number)
{
    const struct cluster_keyspace *named = cluster_map_keyspace_by_name(map, rule);
    int64_t number = named != NULL ? named->number : 0;
    const bool is_found =
        named != NULL || bytes_to_int64(rule, &number) ||
        (rule.size > 2 && bytes_to_int64(bytes_of(rule.data + 2, rule.size - 2), &number));
    *out_number = (uint16_t)number;
    return is_found && number >= 0 && number <= CLUSTER_NUMBER_MAX;
}

/* These words are part of the command list, and sort before all commands. */
static void write_databases(const struct user *user, const struct cluster_map *map, struct buf *out)
{
    buf_append_text(out, "= ");
    struct bytes rule;
    for (const char *rest = user->record.keys; rules_take_pattern(&rest, '=', &rule);) {
        uint16_t number = 0;
        if (find_database(map, rule, &number) &&
            user_has_database(user, number, cluster_map_keyspace_by_number(map, number))) {
            buf_append_format(out, "=%u ", number);
        }
    }
}

static void write_commands(const struct user *user, const struct cluster_map *map, struct buf *out)
{
    struct named_command *commands = heap_alloc_raw(CMD_LIMIT * sizeof *commands);
    const size_t count = name_commands(user, commands);
    size_t allowed_count = 0;
    for (size_t i = 0; i < count; i++) {
        allowed_count += commands[i].is_allowed ? 1 : 0;
    }
    const bool lists_databases = !user->has_all_keyspaces;
    if (allowed_count < count || lists_databases) {
        const bool lists_denied = allowed_count > count / 2;
        /* An empty line would allow all commands. */
        buf_append_text(out, lists_denied ? "- " : allowed_count == 0 ? " " : "");
        if (lists_databases) {
            write_databases(user, map, out);
        }
        for (size_t i = 0; i < count; i++) {
            if (commands[i].is_allowed != lists_denied) {
                buf_append_format(out, "%s ", commands[i].name);
            }
        }
    }
    heap_free(commands);
}

/* Writes the patterns of keys ('~') or channels ('&') and a space. A lone space allows nothing, and
 * an empty text everything. */
static void write_patterns(const struct user *user, char sign, struct buf *out)
{
    if (!(sign == '~' ? user->has_all_keys : user->has_all_channels)) {
        char patterns[USER_RULES_SIZE];
        rules_print_patterns(&user->record, sign, patterns);
        buf_append_format(out, "%s ", patterns);
    }
}

void script_rights_update(struct script_rights *rights,
                          const struct user *user,
                          const struct cluster_map *map)
{
    if (rights->is_written && rights->map_version == map->version) {
        return;
    }
    rights->is_written = true;
    rights->map_version = map->version;
    buf_clear(&rights->text);
    size_t ends[SCRIPT_RIGHTS_PARTS] = {0};
    for (size_t i = 0; i < SCRIPT_RIGHTS_PARTS; i++) {
        for (const struct user *set = user; set != NULL; set = set->selector) {
            if (i == 0) {
                write_commands(set, map, &rights->text);
            } else {
                write_patterns(set, i == 1 ? '~' : '&', &rights->text);
            }
            buf_append_text(&rights->text, set->selector != NULL ? "\n" : "");
        }
        ends[i] = buf_size(&rights->text);
    }
    for (size_t i = 0, start = 0; i < SCRIPT_RIGHTS_PARTS; start = ends[i++]) {
        rights->parts[i] = bytes_of(buf_bytes(&rights->text).data + start, ends[i] - start);
    }
}

void script_rights_deinit(struct script_rights *rights)
{
    buf_deinit(&rights->text);
}
