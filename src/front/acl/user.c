#include "front/acl/user.h"

#include "db/keys/access_rules.h"
#include "front/acl/rules.h"
#include "front/resp/commands/select.h"

#include <stdio.h>

/* Removes the commands that affect the whole cluster: @admin, FLUSHALL, SWAPDB, and changes to the
 * functions that other users call. MONITOR stays and is filtered instead. FUNCTION FLUSH stays, and
 * is refused only if libraries exist. */
static void remove_cluster_commands(struct command_set *commands)
{
    struct command_set removed = {0};
    (void)command_set_of_category(bytes_of_text("admin"), &removed); /* Cannot fail. */
    removed.rows[CMD_FLUSHALL] = UINT32_MAX;
    removed.rows[CMD_SWAPDB] = UINT32_MAX;
    removed.rows[CMD_MONITOR] = 0;
    static const char *const CHANGES[] = {"function|load", "function|delete", "function|restore"};
    for (size_t i = 0; i < sizeof CHANGES / sizeof CHANGES[0]; i++) {
        struct command_set named = {0};
        (void)command_set_named(bytes_of_text(CHANGES[i]), &named); /* Cannot fail. */
        removed.rows[CMD_FUNCTION] |= named.rows[CMD_FUNCTION];
    }
    for (size_t i = 0; i < COMMAND_SET_ROWS; i++) {
        commands->rows[i] &= ~removed.rows[i];
    }
}

/* Returns whether the rules grant backups. The last rule that covers them decides. @admin,
 * @dangerous and @all cover them too, but grant them only to a user that ends up with all commands
 * of @admin. */
static bool grants_backups(const char *rules, bool is_admin)
{
    bool is_granted = is_admin;
    struct bytes rule;
    while (rules_take(&rules, &rule)) {
        const struct bytes name = bytes_of(rule.data + 1, rule.size - 1);
        const bool adds = rule.data[0] == '+';
        if (bytes_equal_word(name, "@BACKUP")) {
            is_granted = adds;
        } else if (bytes_equal_word(name, "@ADMIN") || bytes_equal_word(name, "@DANGEROUS") ||
                   bytes_equal_word(name, "@ALL")) {
            is_granted = adds ? is_granted || is_admin : is_granted && is_admin;
        }
    }
    return is_granted;
}

void user_init(struct user *user, const struct cluster_user *record)
{
    *user = (struct user){.record = *record,
                          .has_all_keys = rules_have(record->keys, bytes_of_text("~*")),
                          .has_all_channels = !rules_limit_channels(record),
                          .has_certificates = rules_have_certificates(record),
                          .has_all_keyspaces = !rules_limit_keyspaces(record)};
    const char *rest = record->commands;
    struct bytes rule;
    while (rules_take(&rest, &rule)) {
        struct command_set named;
        if (bytes_equal_word(rule, "-@BACKUP")) {
            continue; /* Keep INFO, which +@backup adds only for the backup tool. */
        }
        if (!command_set_named(bytes_of(rule.data + 1, rule.size - 1), &named)) {
            continue; /* A command of a newer version. */
        }
        for (size_t i = 0; i < COMMAND_SET_ROWS; i++) {
            uint32_t *row = &user->commands.rows[i];
            *row = rule.data[0] == '+' ? *row | named.rows[i] : *row & ~named.rows[i];
        }
    }
    user->is_admin = user_may_run(user, "@admin");
    user->may_back_up = grants_backups(record->commands, user->is_admin) &&
                        (user->has_all_keyspaces || user->has_all_keys);
    user->is_admin = user->is_admin && user->has_all_keyspaces;
    user->has_cluster_commands = user->has_all_keyspaces || rules_keep_cluster_commands(record);
    if (!user->has_cluster_commands) {
        remove_cluster_commands(&user->commands);
    }
}

bool user_accepts(const struct user *user, const struct password_hash *hash)
{
    bool is_known = user->record.takes_any_password;
    for (size_t i = 0; i < user->record.password_count; i++) {
        is_known |= password_hash_equal(&user->record.passwords[i], hash);
    }
    return is_known && user->record.is_enabled;
}

bool user_may_run(const struct user *user, const char *name)
{
    struct command_set named;
    return command_set_named(bytes_of_text(name), &named) &&
           command_set_includes(&user->commands, &named);
}

bool user_has_key(const struct user *user, struct bytes key)
{
    return user->has_all_keys || access_has_key(bytes_of_text(user->record.keys), key);
}

bool user_has_prefix(const struct user *user, struct bytes prefix)
{
    return access_has_prefix(bytes_of_text(user->record.keys), prefix);
}

bool user_has_matches(const struct user *user, struct bytes pattern)
{
    return access_has_matches(bytes_of_text(user->record.keys), pattern);
}

bool user_has_channel(const struct user *user, struct bytes name, bool is_pattern)
{
    return user->has_all_channels ||
           access_has_channel(bytes_of_text(user->record.keys), name, is_pattern);
}

bool user_has_keyspace(const struct user *user, const struct cluster_keyspace *keyspace)
{
    const char *rest = user->record.keys;
    struct bytes own;
    while (!user->has_all_keyspaces && keyspace != NULL && rules_take_pattern(&rest, '=', &own)) {
        int64_t number = 0;
        if (bytes_equal(own, cluster_name_bytes(&keyspace->name)) ||
            (keyspace->number != CLUSTER_NUMBER_NONE && bytes_to_int64(own, &number) &&
             number == keyspace->number)) {
            return true;
        }
    }
    return user->has_all_keyspaces;
}

bool user_has_database(const struct user *user,
                       uint16_t number,
                       const struct cluster_keyspace *keyspace)
{
    struct cluster_keyspace future = {.number = number};
    if (keyspace == NULL && number < DATABASE_COUNT) {
        (void)snprintf(future.name.text, sizeof future.name.text, "db%u", future.number);
    }
    return user_has_keyspace(user, keyspace != NULL ? keyspace : &future);
}

static bool includes_keyspaces(const struct user *user, const struct user *other)
{
    const char *rest = other->record.keys;
    struct bytes rule;
    while (!user->has_all_keyspaces && rules_take(&rest, &rule)) {
        if (rule.data[0] == '=' && rule.size > 1 && !rules_have(user->record.keys, rule)) {
            return false;
        }
    }
    return user->has_all_keyspaces || !other->has_all_keyspaces;
}

static bool includes_channels(const struct user *user, const struct user *other)
{
    const char *rest = other->record.keys;
    struct bytes pattern;
    while (rules_take_pattern(&rest, '&', &pattern)) {
        if (pattern.size > 0 && !user_has_channel(user, pattern, true)) {
            return false;
        }
    }
    return user->has_all_channels || !other->has_all_channels;
}

bool user_includes(const struct user *user, const struct user *other)
{
    const char *rest = other->record.keys;
    struct bytes pattern;
    while (rules_take_pattern(&rest, '~', &pattern)) {
        if (!user_has_matches(user, pattern)) {
            return false;
        }
    }
    return (user->may_back_up || !other->may_back_up) && includes_channels(user, other) &&
           includes_keyspaces(user, other) &&
           command_set_includes(&user->commands, &other->commands);
}

bool user_is_anybody(const struct cluster_user *record)
{
    return record->is_enabled && record->takes_any_password &&
           strcmp(record->name, USER_DEFAULT) == 0;
}

bool user_can_change_users(const struct user *user, bool is_node_closed)
{
    return user->record.is_enabled && user_may_run(user, "acl|setuser") &&
           !(is_node_closed && user_is_anybody(&user->record)) &&
           (user->record.takes_any_password || user->record.password_count > 0);
}
