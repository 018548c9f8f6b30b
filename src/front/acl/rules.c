#include "front/acl/rules.h"

#include "base/check.h"
#include "base/err.h"
#include "base/text/glob.h"
#include "base/text/hex.h"
#include "db/keys/access_rules.h"
#include "front/acl/absent_commands.h"
#include "front/acl/category.h"
#include "front/acl/selectors.h"

#include <stdio.h>

static const char level_prefix[] = "level=";
static const char keyspace_prefix[] = "keyspace=";
static const char certificate_prefix[] = "cert=";
static const char too_long[] =
    "The rules of a user may have 8191 bytes for keys, channels, keyspaces and selectors and as "
    "many for commands; use wider patterns, or categories";

static const struct {
    const char *name;
    const char *prefix;
    char sign;
} MAXIMUMS[MAXIMUM_COUNT] = {[MAXIMUM_CONNECTIONS] = {"maxconnections", "maxconnections=", ':'},
                             [MAXIMUM_RATE] = {"maxrate", "maxrate=", '/'}};

/* ---- texts of rules ---- */

static const char *append(char text[USER_RULES_SIZE], struct bytes rule)
{
    size_t used = strlen(text);
    if (used + (used > 0 ? 1 : 0) + rule.size >= USER_RULES_SIZE) {
        return too_long;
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

/* Returns the rule's first character, but '~' for every kind of key pattern. */
static char sign_of(struct bytes rule)
{
    return (char)(rule.data[0] == '%' ? '~' : rule.data[0]);
}

/* ---- kinds of rules ---- */

/* Matches a name such as "config|get|dir". */
static bool has_argument_of_subcommand(struct bytes name)
{
    while (name.size > 0 && name.data[name.size - 1] != '|') {
        name.size--;
    }
    struct command_set unused;
    return name.size > 1 && memchr(name.data, '|', name.size - 1) != NULL &&
           command_set_named(bytes_of(name.data, name.size - 1), &unused);
}

static const char *apply_command(struct cluster_user *user, struct bytes rule)
{
    const struct bytes name = without_sign(rule);
    struct command_set unused;
    if (!command_set_named(name, &unused) && !command_is_absent(name)) {
        return has_argument_of_subcommand(name)
                   ? "Allowing first-arg of a subcommand is not supported"
                   : "Unknown command or category name in ACL";
    }
    /* Earlier rules that this one overrides are dropped, so that the text does not grow with each
     * change. */
    char kept[USER_RULES_SIZE] = "";
    const char *rest = bytes_equal_word(name, "@ALL") ? "" : user->commands;
    struct bytes earlier;
    while (rules_take(&rest, &earlier)) {
        struct bytes covered = without_sign(earlier);
        if (covered.size > name.size && covered.data[name.size] == '|') {
            covered.size = name.size; /* A command's rule overrules those of its subcommands. */
        }
        if (!glob_matches(name, covered, GLOB_IGNORE_CASE)) {
            (void)append(kept, earlier); /* It fitted before, so it cannot fail. */
        }
    }
    const bool adds_nothing = rule.data[0] == '+' && strcmp(kept, "+@all") == 0;
    const char *refusal = adds_nothing ? NULL : append(kept, rule);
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
        if (sign_of(rule) != sign) {
            (void)append(kept, rule); /* It fitted before, so it cannot fail. */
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

/* Removes the existing rule for this key pattern, unless it already grants all of `access`. Returns
 * the old and new access combined. */
static enum key_access merge_pattern(struct cluster_user *user,
                                     struct bytes pattern,
                                     enum key_access access)
{
    char kept[USER_RULES_SIZE] = "";
    const char *rest = user->keys;
    unsigned merged = access;
    struct bytes rule;
    while (rules_take(&rest, &rule)) {
        enum key_access given = KEY_ACCESS_METADATA;
        struct bytes own = {0};
        const bool is_same = access_parse_key_rule(rule, &given, &own) && bytes_equal(own, pattern);
        merged |= is_same ? given : 0;
        if (!is_same || (given & access) == access) {
            (void)append(kept, rule); /* It fitted before, so it cannot fail. */
        }
    }
    memcpy(user->keys, kept, sizeof kept);
    return (enum key_access)merged;
}

static const char *apply_pattern(struct cluster_user *user, struct bytes rule)
{
    static const char *const signs[] = {
        [KEY_ACCESS_READ] = "%R~", [KEY_ACCESS_WRITE] = "%W~", [KEY_ACCESS_BOTH] = "~"};
    enum key_access access = KEY_ACCESS_METADATA;
    struct bytes pattern;
    if (!access_parse_key_rule(rule, &access, &pattern)) {
        return "Syntax error";
    }
    if (pattern.size >= USER_RULES_SIZE) {
        return too_long;
    }
    const bool is_all = bytes_equal(pattern, bytes_of_text("*"));
    if (!is_all && rules_have(user->keys, bytes_of_text("~*"))) {
        return "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does "
               "not have any effect. Try 'resetkeys' to start with an empty list of patterns";
    }
    access = merge_pattern(user, pattern, access);
    if (is_all && access == KEY_ACCESS_BOTH) {
        remove_patterns(user, '~');
    }
    uint8_t stored[USER_RULES_SIZE + 3];
    struct writer w = writer_of(stored, sizeof stored);
    write_bytes(&w, bytes_of_text(signs[access]));
    write_bytes(&w, pattern);
    return add_pattern(user, bytes_of(stored, writer_size(&w)));
}

/* A record without channel rules allows all channels, and a lone `&` allows none. */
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

static const char *apply_certificate(struct cluster_user *user, struct bytes name)
{
    uint8_t word[1 + 255] = {'@'};
    if (name.size == 0 || name.size >= sizeof word || memchr(name.data, '*', name.size) != NULL ||
        has_prefix(name, "cn=")) {
        return "Give a certificate's common name without CN=, or dns:NAME or uri:NAME: 1 to 255 "
               "bytes, and no pattern";
    }
    memcpy(word + 1, name.data, name.size);
    return add_pattern(user, bytes_of(word, 1 + name.size));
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
    (void)remove_password(user, hash); /* Avoids a duplicate. */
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

static const char *apply_maximum(struct cluster_user *user, char sign, struct bytes text)
{
    int64_t number = 0;
    if (!bytes_to_int64(text, &number) || number < 0 || number > USER_MAXIMUM_MAX) {
        return "Give a number up to 10000000, or 0 for no limit";
    }
    char word[24];
    (void)snprintf(word, sizeof word, "%c%d", sign, (int)number);
    remove_patterns(user, sign);
    return number > 0 ? append(user->keys, bytes_of_text(word)) : NULL;
}

/* The rules that a selector can have, too. */
static const char *apply_permission(struct cluster_user *user, struct bytes rule)
{
    switch (rule.data[0]) {
    case '+':
    case '-': return apply_command(user, rule);
    case '%':
    case '~': return apply_pattern(user, rule);
    case '&': return rule.size > 1 ? apply_channel(user, rule) : "Syntax error";
    default: break;
    }
    if (bytes_equal_word(rule, "RESETKEYS")) {
        remove_patterns(user, '~');
        return NULL;
    }
    if (bytes_equal_word(rule, "RESETCHANNELS") || bytes_equal_word(rule, "ALLCHANNELS")) {
        return apply_channel(user,
                             bytes_of_text(bytes_equal_word(rule, "ALLCHANNELS") ? "&*" : "&"));
    }
    if (bytes_equal_word(rule, "ALLKEYS")) {
        return apply_pattern(user, bytes_of_text("~*"));
    }
    if (bytes_equal_word(rule, "ALLCOMMANDS") || bytes_equal_word(rule, "NOCOMMANDS")) {
        return apply_command(
            user, bytes_of_text(bytes_equal_word(rule, "ALLCOMMANDS") ? "+@all" : "-@all"));
    }
    return "Syntax error";
}

static const char *add_selector(struct cluster_user *user, const struct cluster_user *selector)
{
    char word[2 * USER_RULES_SIZE + 2];
    (void)snprintf(word, sizeof word, "(%s %s ", selector->keys, selector->commands);
    for (char *space = strchr(word, ' '); space != NULL; space = strchr(space, ' ')) {
        *space = '\t';
    }
    if (rules_have(user->keys, bytes_of_text(word))) {
        return NULL;
    }
    return selectors_count(user) < SELECTORS_MAX ? append(user->keys, bytes_of_text(word))
                                                 : "A user may have 64 selectors";
}

/* Applies a rule such as "(+get ~a:*)". A selector begins without commands, keys and channels. */
static const char *apply_selector(struct cluster_user *user, struct bytes rule)
{
    char words[2 * USER_RULES_SIZE] = "";
    if (rule.data[rule.size - 1] != ')') {
        return "Unmatched parenthesis in acl selector";
    }
    if (rule.size > sizeof words) {
        return too_long;
    }
    memcpy(words, rule.data + 1, rule.size - 2);
    const char *refusal = strlen(words) == rule.size - 2 ? NULL : "Syntax error";
    struct cluster_user selector = {.keys = "&", .commands = "-@all"};
    const char *rest = words;
    struct bytes word;
    while (refusal == NULL && rules_take(&rest, &word)) {
        const bool has_all = word.data[0] == '&' && !rules_limit_channels(&selector);
        refusal = has_all ? "Adding a pattern after the * pattern (or the 'allchannels' flag) is "
                            "not valid and does not have any effect"
                          : apply_permission(&selector, word);
    }
    return refusal != NULL ? refusal : add_selector(user, &selector);
}

static const char *apply_word(struct cluster_user *user, struct bytes rule)
{
    for (size_t i = 0; i < MAXIMUM_COUNT; i++) {
        if (has_prefix(rule, MAXIMUMS[i].prefix)) {
            return apply_maximum(user, MAXIMUMS[i].sign, after_prefix(rule, MAXIMUMS[i].prefix));
        }
    }
    if (bytes_equal_word(rule, "ON") || bytes_equal_word(rule, "OFF")) {
        user->is_enabled = bytes_equal_word(rule, "ON");
    } else if (bytes_equal_word(rule, "NOPASS") || bytes_equal_word(rule, "RESETPASS")) {
        user->takes_any_password = bytes_equal_word(rule, "NOPASS");
        user->password_count = 0;
    } else if (bytes_equal_word(rule, "RESET")) {
        /* The salt stays, so that sessions remain logged in if the same password is set again. */
        const struct password_salt salt = user->salt;
        *user = rules_new_user(bytes_of_text(user->name));
        user->salt = salt;
    } else if (bytes_equal_word(rule, "CLEARSELECTORS")) {
        remove_patterns(user, '(');
    } else if (bytes_equal_word(rule, "CLUSTERCOMMANDS")) {
        return add_pattern(user, bytes_of_text("!"));
    } else if (bytes_equal_word(rule, "NOCLUSTERCOMMANDS")) {
        remove_patterns(user, '!');
    } else if (bytes_equal_word(rule, "ALLKEYSPACES")) {
        remove_patterns(user, '=');
    } else if (bytes_equal_word(rule, "RESETKEYSPACES")) {
        remove_patterns(user, '=');
        return add_pattern(user, bytes_of_text("="));
    } else if (has_prefix(rule, keyspace_prefix)) {
        return apply_keyspace(user, after_prefix(rule, keyspace_prefix));
    } else if (bytes_equal_word(rule, "RESETCERTS")) {
        remove_patterns(user, '@');
    } else if (has_prefix(rule, certificate_prefix)) {
        return apply_certificate(user, after_prefix(rule, certificate_prefix));
    } else if (has_prefix(rule, level_prefix)) {
        return apply_level(user, after_prefix(rule, level_prefix));
    } else if (!bytes_equal_word(rule, "SANITIZE-PAYLOAD") &&
               !bytes_equal_word(rule, "SKIP-SANITIZE-PAYLOAD")) {
        /* Those two have no effect, because RESTORE always checks its payload. */
        return apply_permission(user, rule);
    }
    return NULL;
}

struct cluster_user rules_new_user(struct bytes name)
{
    Q_CHECK(cluster_user_name_is_valid(name));
    struct cluster_user user = {.keys = "&", .commands = "-@all"};
    memcpy(user.name, name.data, name.size);
    return user;
}

bool rule_has_password(struct bytes rule)
{
    return rule.size > 0 && memchr("><#!", rule.data[0], 4) != NULL;
}

bool rule_read_hash(struct bytes rule, struct password_hash *out_hash)
{
    return rule.size > 0 && (rule.data[0] == '#' || rule.data[0] == '!') &&
           hex_read(bytes_of(rule.data + 1, rule.size - 1), out_hash->bytes,
                    sizeof out_hash->bytes);
}

const char *rule_apply(struct cluster_user *user,
                       struct bytes rule,
                       const struct password_hash *hash)
{
    if (rule.size == 0) {
        return "Syntax error";
    }
    switch (rule.data[0]) {
    case '(': return apply_selector(user, rule);
    case '#':
    case '>': return add_password(user, hash);
    case '!':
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

bool rules_take_certificate(const char **text, struct bytes *out_name)
{
    return rules_take_pattern(text, '@', out_name);
}

bool rules_have_certificates(const struct cluster_user *user)
{
    const char *rest = user->keys;
    struct bytes unused;
    return rules_take_certificate(&rest, &unused);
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

bool rules_keep_cluster_commands(const struct cluster_user *user)
{
    return rules_have(user->keys, bytes_of_text("!"));
}

const char *rules_maximum_name(enum maximum which)
{
    return MAXIMUMS[which].name;
}

uint32_t rules_maximum(const struct cluster_user *user, enum maximum which)
{
    const char *rest = user->keys;
    struct bytes text;
    int64_t number = 0;
    const bool is_set = rules_take_pattern(&rest, MAXIMUMS[which].sign, &text) &&
                        bytes_to_int64(text, &number) && number > 0 && number <= USER_MAXIMUM_MAX;
    return is_set ? (uint32_t)number : 0;
}

bool rules_have_maximum(const struct cluster_user *user)
{
    return rules_maximum(user, MAXIMUM_CONNECTIONS) > 0 || rules_maximum(user, MAXIMUM_RATE) > 0;
}

bool rules_take_selector(const struct cluster_user *user,
                         const char **text,
                         struct cluster_user *out_selector)
{
    struct bytes stored;
    if (!rules_take_pattern(text, '(', &stored)) {
        return false;
    }
    *out_selector = *user;
    remove_patterns(out_selector, '~');
    remove_patterns(out_selector, '&');
    remove_patterns(out_selector, '(');
    out_selector->commands[0] = '\0';
    char words[USER_RULES_SIZE] = "";
    for (size_t i = 0; i < stored.size; i++) {
        words[i] = (char)(stored.data[i] == '\t' ? ' ' : stored.data[i]);
    }
    const char *rest = words;
    struct bytes word;
    while (rules_take(&rest, &word)) {
        /* The words fit, because they fitted in the user's record. Unknown words, which a restored
         * record may have, are skipped. */
        if (word.data[0] == '+' || word.data[0] == '-') {
            (void)append(out_selector->commands, word);
        } else if (sign_of(word) == '~' || word.data[0] == '&') {
            (void)append(out_selector->keys, word);
        }
    }
    return true;
}

void rules_print_patterns(const struct cluster_user *user, char sign, char out[USER_RULES_SIZE])
{
    out[0] = '\0';
    const char *rest = sign == '&' && !rules_limit_channels(user) ? "&*" : user->keys;
    struct bytes rule;
    while (rules_take(&rest, &rule)) {
        if (sign_of(rule) == sign && !bytes_equal(rule, bytes_of_text("&"))) {
            (void)append(out, rule); /* It fitted before, so it cannot fail. */
        }
    }
}
