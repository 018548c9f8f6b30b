#include "front/acl/rules.h"

#include "base/check.h"
#include "base/err.h"
#include "base/glob.h"
#include "front/acl/category.h"

static const char level_prefix[] = "level=";
static const char keyspace_prefix[] = "keyspace=";

/* ---- texts of rules ---- */

static const char *append(char text[USER_RULES_SIZE], struct bytes rule)
{
    size_t used = strlen(text);
    if (used + (used > 0 ? 1 : 0) + rule.size >= USER_RULES_SIZE) {
        return "The rules of a user may have 511 bytes for keys, channels and keyspaces and as "
               "many for commands; use wider patterns, or categories";
    }
    if (used > 0) {
        text[used++] = ' ';
    }
    memcpy(text + used, rule.data, rule.size);
    text[used + rule.size] = '\0';
    return NULL;
}

static struct bytes without_sign(struct bytes rule)
{
    return bytes_of(rule.data + 1, rule.size - 1);
}

/* ---- kinds of rules ---- */

static const char *apply_command(struct cluster_user *user, struct bytes rule)
{
    const struct bytes name = without_sign(rule);
    struct command_set unused;
    if (!command_set_named(name, &unused)) {
        return "Unknown command or category name in ACL";
    }
    /* What it overrules is dropped, so that the text does not grow with each change. */
    char kept[USER_RULES_SIZE] = "";
    const char *rest = bytes_equal_word(name, "@ALL") ? "" : user->commands;
    struct bytes earlier;
    while (rules_take(&rest, &earlier)) {
        if (!glob_matches(name, without_sign(earlier), GLOB_IGNORE_CASE)) {
            (void)append(kept, earlier); /* It did fit. */
        }
    }
    const char *refusal = append(kept, rule);
    for (size_t i = 0; i < sizeof kept; i++) {
        user->commands[i] =
            (char)(kept[i] >= 'A' && kept[i] <= 'Z' ? kept[i] - 'A' + 'a' : kept[i]);
    }
    return refusal;
}

/* Removes the rules that begin with `sign`; keys, channels and keyspaces share a text. */
static void remove_patterns(struct cluster_user *user, char sign)
{
    char kept[USER_RULES_SIZE] = "";
    const char *rest = user->keys;
    struct bytes rule;
    while (rules_take(&rest, &rule)) {
        if (rule.data[0] != (uint8_t)sign) {
            (void)append(kept, rule); /* It did fit. */
        }
    }
    memcpy(user->keys, kept, sizeof kept);
}

static const char *add_pattern(struct cluster_user *user, struct bytes rule)
{
    for (size_t i = 0; i < rule.size; i++) {
        if (rule.data[i] <= ' ') {
            return "Syntax error";
        }
    }
    return rules_have(user->keys, rule) ? NULL : append(user->keys, rule);
}

static const char *apply_pattern(struct cluster_user *user, struct bytes rule)
{
    if (bytes_equal(rule, bytes_of_text("~*"))) {
        remove_patterns(user, '~');
    }
    if (rules_have(user->keys, bytes_of_text("~*"))) {
        return "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does "
               "not have any effect. Try 'resetkeys' to start with an empty list of patterns";
    }
    return add_pattern(user, rule);
}

/* No rule stands for all channels, as in release 0.1.0, and a lone `&` for none. */
static const char *apply_channel(struct cluster_user *user, struct bytes rule)
{
    const bool is_all = bytes_equal(rule, bytes_of_text("&*"));
    if (is_all || rule.size == 1 || rules_have(user->keys, bytes_of_text("&"))) {
        remove_patterns(user, '&');
    }
    return is_all ? NULL : add_pattern(user, rule);
}

static const char *apply_keyspace(struct cluster_user *user, struct bytes name)
{
    struct cluster_name checked;
    if (name.size == 0 || cluster_name_set(&checked, name) != Q_OK) {
        return "Give the name or the number of one keyspace; repeat the rule for more, or use "
               "allkeyspaces";
    }
    if (rules_have(user->keys, bytes_of_text("="))) {
        remove_patterns(user, '=');
    }
    uint8_t rule[1 + sizeof checked.text] = {'='};
    memcpy(rule + 1, name.data, name.size);
    return add_pattern(user, bytes_of(rule, 1 + name.size));
}

static bool has_prefix(struct bytes rule, const char *prefix)
{
    return rule.size >= strlen(prefix) &&
           glob_matches(bytes_of_text(prefix), bytes_of(rule.data, strlen(prefix)),
                        GLOB_IGNORE_CASE);
}

static struct bytes after_prefix(struct bytes rule, const char *prefix)
{
    return bytes_of(rule.data + strlen(prefix), rule.size - strlen(prefix));
}

static bool remove_password(struct cluster_user *user, const struct password_hash *hash)
{
    for (size_t i = 0; i < user->password_count; i++) {
        if (password_hash_equal(&user->passwords[i], hash)) {
            user->passwords[i] = user->passwords[--user->password_count];
            return true;
        }
    }
    return false;
}

static const char *add_password(struct cluster_user *user, const struct password_hash *hash)
{
    (void)remove_password(user, hash); /* Not twice. */
    if (user->password_count == USER_PASSWORDS_MAX) {
        return "A user may have 4 passwords; remove one first";
    }
    user->passwords[user->password_count++] = *hash;
    user->takes_any_password = false;
    return NULL;
}

static const char *apply_level(struct cluster_user *user, struct bytes name)
{
    user->level = 0;
    return bytes_equal_word(name, "DEFAULT") || cluster_level_parse(name, &user->level)
               ? NULL
               : "Unknown level; possible are those of CLIENT LEVEL";
}

static const char *apply_word(struct cluster_user *user, struct bytes rule)
{
    if (bytes_equal_word(rule, "ON") || bytes_equal_word(rule, "OFF")) {
        user->is_enabled = bytes_equal_word(rule, "ON");
    } else if (bytes_equal_word(rule, "NOPASS") || bytes_equal_word(rule, "RESETPASS")) {
        user->takes_any_password = bytes_equal_word(rule, "NOPASS");
        user->password_count = 0;
    } else if (bytes_equal_word(rule, "RESETKEYS")) {
        remove_patterns(user, '~');
    } else if (bytes_equal_word(rule, "RESETCHANNELS") || bytes_equal_word(rule, "ALLCHANNELS")) {
        return apply_channel(user,
                             bytes_of_text(bytes_equal_word(rule, "ALLCHANNELS") ? "&*" : "&"));
    } else if (bytes_equal_word(rule, "RESET")) {
        /* The salt stays: who is given the same password again is not logged out. */
        const struct password_salt salt = user->salt;
        *user = rules_new_user(bytes_of_text(user->name));
        user->salt = salt;
    } else if (bytes_equal_word(rule, "ALLKEYS")) {
        return apply_pattern(user, bytes_of_text("~*"));
    } else if (bytes_equal_word(rule, "ALLCOMMANDS")) {
        return apply_command(user, bytes_of_text("+@all"));
    } else if (bytes_equal_word(rule, "NOCOMMANDS")) {
        return apply_command(user, bytes_of_text("-@all"));
    } else if (bytes_equal_word(rule, "ALLKEYSPACES")) {
        remove_patterns(user, '=');
    } else if (bytes_equal_word(rule, "RESETKEYSPACES")) {
        remove_patterns(user, '=');
        return add_pattern(user, bytes_of_text("="));
    } else if (has_prefix(rule, keyspace_prefix)) {
        return apply_keyspace(user, after_prefix(rule, keyspace_prefix));
    } else if (has_prefix(rule, level_prefix)) {
        return apply_level(user, after_prefix(rule, level_prefix));
    } else {
        return "Syntax error";
    }
    return NULL;
}

/* Rules of Redis that would promise what is not kept here. NULL: it is none of them. */
static const char *why_unsupported(struct bytes rule)
{
    const uint8_t sign = rule.data[0];
    if (sign == '#' || sign == '!') {
        return "Unsalted hashes are not supported; use >password, <password or resetpass";
    }
    if (sign == '%') {
        return "Patterns for reads or writes alone are not supported; use ~pattern and two users";
    }
    if (sign == '(' || bytes_equal_word(rule, "CLEARSELECTORS")) {
        return "Selectors are not supported; use a user for each";
    }
    return NULL;
}

struct cluster_user rules_new_user(struct bytes name)
{
    Q_CHECK(cluster_user_name_is_valid(name));
    struct cluster_user user = {.commands = "-@all"};
    memcpy(user.name, name.data, name.size);
    return user;
}

bool rule_has_password(struct bytes rule)
{
    return rule.size > 0 && (rule.data[0] == '>' || rule.data[0] == '<');
}

const char *rule_apply(struct cluster_user *user,
                       struct bytes rule,
                       const struct password_hash *hash)
{
    const char *refusal = rule.size > 0 ? why_unsupported(rule) : "Syntax error";
    if (refusal != NULL) {
        return refusal;
    }
    switch (rule.data[0]) {
    case '+':
    case '-': return apply_command(user, rule);
    case '~': return apply_pattern(user, rule);
    case '&': return rule.size > 1 ? apply_channel(user, rule) : "Syntax error";
    case '>': return add_password(user, hash);
    case '<':
        return remove_password(user, hash)
                   ? NULL
                   : "The password you are trying to remove from the user does not exist";
    default: return apply_word(user, rule);
    }
}

bool rules_take(const char **text, struct bytes *out_rule)
{
    *text += strspn(*text, " ");
    *out_rule = bytes_of(*text, strcspn(*text, " "));
    *text += out_rule->size;
    return out_rule->size > 0;
}

bool rules_have(const char *text, struct bytes rule)
{
    struct bytes own;
    while (rules_take(&text, &own)) {
        if (bytes_equal(own, rule)) {
            return true;
        }
    }
    return false;
}

bool rules_take_pattern(const char **text, char sign, struct bytes *out_pattern)
{
    struct bytes rule;
    while (rules_take(text, &rule)) {
        if (rule.data[0] == (uint8_t)sign) {
            *out_pattern = without_sign(rule);
            return true;
        }
    }
    return false;
}

bool rules_limit_channels(const struct cluster_user *user)
{
    const char *rest = user->keys;
    struct bytes unused;
    return rules_take_pattern(&rest, '&', &unused);
}

bool rules_limit_keyspaces(const struct cluster_user *user)
{
    const char *rest = user->keys;
    struct bytes unused;
    return rules_take_pattern(&rest, '=', &unused);
}

void rules_print_patterns(const struct cluster_user *user, char sign, char out[USER_RULES_SIZE])
{
    out[0] = '\0';
    const char *rest = sign == '&' && !rules_limit_channels(user) ? "&*" : user->keys;
    struct bytes rule;
    while (rules_take(&rest, &rule)) {
        if (rule.data[0] == (uint8_t)sign && !bytes_equal(rule, bytes_of_text("&"))) {
            (void)append(out, rule); /* It did fit. */
        }
    }
}
