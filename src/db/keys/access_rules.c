#include "db/keys/access_rules.h"

#include "base/inline.h"
#include "base/limits.h"
#include "base/text/glob.h"

static struct bytes take_word(struct bytes *rules)
{
    const uint8_t *word = rules->data;
    const uint8_t *space = memchr(word, ' ', rules->size);
    const size_t size = space != NULL ? (size_t)(space - word) : rules->size;
    const size_t taken = space != NULL ? size + 1 : size;
    *rules = bytes_of(word + taken, rules->size - taken);
    return bytes_of(word, size);
}

bool access_parse_key_rule(struct bytes word,
                           enum key_access *out_access,
                           struct bytes *out_pattern)
{
    unsigned access = KEY_ACCESS_BOTH;
    size_t at = 0;
    if (word.size > 0 && word.data[0] == '%') {
        access = 0;
        for (at = 1; at < word.size && memchr("RWrw", word.data[at], 4) != NULL; at++) {
            access |=
                word.data[at] == 'R' || word.data[at] == 'r' ? KEY_ACCESS_READ : KEY_ACCESS_WRITE;
        }
    }
    if (access == 0 || at == word.size || word.data[at] != '~') {
        return false;
    }
    *out_access = (enum key_access)access;
    *out_pattern = bytes_of(word.data + at + 1, word.size - at - 1);
    return true;
}

/* Consumes `rules` up to and including the next key pattern that grants `access`. */
static bool take_pattern(struct bytes *rules, enum key_access access, struct bytes *out_pattern)
{
    enum key_access given = KEY_ACCESS_METADATA;
    while (rules->size > 0) {
        if (access_parse_key_rule(take_word(rules), &given, out_pattern) &&
            (given & access) == access) {
            return true;
        }
    }
    return false;
}

static bool is_special(uint8_t byte)
{
    static const bool special[UINT8_MAX + 1] = {
        ['*'] = true, ['?'] = true, ['['] = true, ['\\'] = true};
    return special[byte];
}

/* Returns the part of the pattern before its first special character. */
static struct bytes literal_of(struct bytes pattern)
{
    size_t size = 0;
    while (size < pattern.size && !is_special(pattern.data[size])) {
        size++;
    }
    return bytes_of(pattern.data, size);
}

/* Most patterns are a prefix and a star, and are decided without the glob matcher. */
static bool pattern_matches(struct bytes pattern, struct bytes key)
{
    size_t at = 0;
    for (; at < pattern.size && !is_special(pattern.data[at]); at++) {
        if (at == key.size || key.data[at] != pattern.data[at]) {
            return false;
        }
    }
    return (at + 1 == pattern.size && pattern.data[at] == '*') ||
           glob_matches(pattern, key, GLOB_ESCAPED_RANGES);
}

Q_FLATTEN bool access_allows_key(struct bytes rules, struct bytes key, enum key_access access)
{
    struct bytes pattern;
    /* A key that is too long matches no pattern, because matching time is the product of both
     * sizes. */
    while (key.size <= KEY_SIZE_MAX && take_pattern(&rules, access, &pattern)) {
        if (pattern_matches(pattern, key)) {
            return true;
        }
    }
    return false;
}

static bool allows_prefix(struct bytes rules, struct bytes prefix, enum key_access access)
{
    struct bytes pattern;
    while (take_pattern(&rules, access, &pattern)) {
        const struct bytes literal = literal_of(pattern);
        if (pattern.size == literal.size + 1 && pattern.data[literal.size] == '*' &&
            prefix.size >= literal.size &&
            bytes_equal(bytes_of(prefix.data, literal.size), literal)) {
            return true;
        }
    }
    return false;
}

static bool allows_matches(struct bytes rules, struct bytes pattern, enum key_access access)
{
    struct bytes rest = rules;
    struct bytes own;
    /* An empty pattern may be treated as no pattern at all, so it must not match by equality. */
    while (pattern.size > 0 && take_pattern(&rest, access, &own)) {
        if (bytes_equal(own, pattern)) {
            return true;
        }
    }
    return allows_prefix(rules, literal_of(pattern), access);
}

bool access_allows_all_keys(struct bytes rules, enum key_access access)
{
    return allows_prefix(rules, bytes_of(NULL, 0), access);
}

bool access_includes_keys(struct bytes rules, struct bytes other)
{
    enum key_access access = KEY_ACCESS_METADATA;
    struct bytes pattern;
    while (other.size > 0) {
        if (access_parse_key_rule(take_word(&other), &access, &pattern) &&
            !allows_matches(rules, pattern, access)) {
            return false;
        }
    }
    return true;
}

bool access_has_key(struct bytes rules, struct bytes key)
{
    return access_allows_key(rules, key, KEY_ACCESS_READ);
}

bool access_has_prefix(struct bytes rules, struct bytes prefix)
{
    return allows_prefix(rules, prefix, KEY_ACCESS_READ);
}

bool access_has_matches(struct bytes rules, struct bytes pattern)
{
    return allows_matches(rules, pattern, KEY_ACCESS_READ);
}

bool access_has_channel(struct bytes rules, struct bytes name, bool is_pattern)
{
    /* As for keys, the name's size is limited because matching time is the product of both
     * sizes. */
    while (name.size <= 2 * KEY_SIZE_MAX && rules.size > 0) {
        const struct bytes word = take_word(&rules);
        if (word.size < 2 || word.data[0] != '&') {
            continue;
        }
        const struct bytes own = bytes_of(word.data + 1, word.size - 1);
        if (is_pattern ? bytes_equal(own, name) : glob_matches(own, name, GLOB_ESCAPED_RANGES)) {
            return true;
        }
    }
    return false;
}

struct key_check {
    struct bytes rules;
    struct key_accesses accesses; /* `first` applies to the next key visited. */
    struct bytes last;
};

static bool check_key(void *context, struct bytes key)
{
    struct key_check *check = context;
    const enum key_access access = check->accesses.first;
    check->accesses.first = check->accesses.others;
    check->last = key;
    return access_allows_key(check->rules, key, access);
}

bool access_find_denied_key(struct bytes rules,
                            const struct command *command,
                            const struct bytes *args,
                            size_t arg_count,
                            struct bytes *out_key)
{
    struct key_check check = {.rules = rules,
                              .accesses = command_key_accesses(command, args, arg_count)};
    if (command_each_key(command, args, arg_count, check_key, &check)) {
        return false;
    }
    *out_key = check.last;
    return true;
}

/* The last MATCH counts. */
static struct bytes pattern_of_scan(const struct bytes *args, size_t arg_count)
{
    struct bytes pattern = bytes_of_text("*");
    for (size_t i = 2; i + 1 < arg_count; i += 2) {
        pattern = bytes_equal_word(args[i], "MATCH") ? args[i + 1] : pattern;
    }
    return pattern;
}

static enum key_access access_to_all(const struct command *command)
{
    if (command->id == CMD_FLUSHDB || command->id == CMD_FLUSHALL) {
        return KEY_ACCESS_WRITE;
    }
    return (command->flags & COMMAND_WRITE) != 0 ? KEY_ACCESS_BOTH : KEY_ACCESS_READ;
}

bool access_has_keys_of(struct bytes rules,
                        const struct command *command,
                        const struct bytes *args,
                        size_t arg_count)
{
    if (!command_is_about_all_keys(command)) {
        struct bytes unused;
        return !access_find_denied_key(rules, command, args, arg_count, &unused);
    }
    if (command->id == CMD_KEYS) {
        /* A bad arity is refused later. */
        return arg_count < 2 || access_has_matches(rules, args[1]);
    }
    if (command->op == OP_SCAN) {
        return access_has_matches(rules, pattern_of_scan(args, arg_count));
    }
    return command->op == OP_EXEC || command->op == OP_DBSIZE || command->op == OP_SLOT_COUNT ||
           command->id == CMD_WAIT || command->id == CMD_WAITAOF ||
           access_allows_all_keys(rules, access_to_all(command));
}

bool command_is_about_all_keys(const struct command *command)
{
    return !key_spec_has_keys(&command->keys) && strcmp(command->group, "pubsub") != 0 &&
           (command->flags & (COMMAND_READONLY | COMMAND_WRITE)) != 0;
}
