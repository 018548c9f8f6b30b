#include "db/access_rules.h"

#include "base/glob.h"
#include "base/limits.h"

/* Takes the next pattern with that sign off the rules, and the sign off the pattern. */
static bool take_pattern(struct bytes *rules, char sign, struct bytes *out_pattern)
{
    while (rules->size > 0) {
        const uint8_t *word = rules->data;
        const uint8_t *space = memchr(word, ' ', rules->size);
        const size_t size = space != NULL ? (size_t)(space - word) : rules->size;
        const size_t taken = space != NULL ? size + 1 : size;
        *rules = bytes_of(word + taken, rules->size - taken);
        if (word[0] == (uint8_t)sign) {
            *out_pattern = bytes_of(word + 1, size - 1);
            return true;
        }
    }
    return false;
}

/* What stands before its first special character. */
static struct bytes literal_of(struct bytes pattern)
{
    size_t size = 0;
    while (size < pattern.size && memchr("*?[\\", pattern.data[size], 4) == NULL) {
        size++;
    }
    return bytes_of(pattern.data, size);
}

bool access_has_key(struct bytes rules, struct bytes key)
{
    struct bytes pattern;
    /* A key that is too long is nobody's: matching takes the product of both sizes. */
    while (key.size <= KEY_SIZE_MAX && take_pattern(&rules, '~', &pattern)) {
        if (glob_matches(pattern, key, GLOB_EXACT)) {
            return true;
        }
    }
    return false;
}

bool access_has_prefix(struct bytes rules, struct bytes prefix)
{
    struct bytes pattern;
    while (take_pattern(&rules, '~', &pattern)) {
        const struct bytes literal = literal_of(pattern);
        if (pattern.size == literal.size + 1 && pattern.data[literal.size] == '*' &&
            prefix.size >= literal.size &&
            bytes_equal(bytes_of(prefix.data, literal.size), literal)) {
            return true;
        }
    }
    return false;
}

bool access_has_matches(struct bytes rules, struct bytes pattern)
{
    struct bytes rest = rules;
    struct bytes own;
    /* The empty pattern may be taken for none at all. */
    while (pattern.size > 0 && take_pattern(&rest, '~', &own)) {
        if (bytes_equal(own, pattern)) {
            return true;
        }
    }
    return access_has_prefix(rules, literal_of(pattern));
}

bool access_has_channel(struct bytes rules, struct bytes name, bool is_pattern)
{
    struct bytes own;
    /* As for keys, matching takes the product of both sizes. */
    while (name.size <= 2 * KEY_SIZE_MAX && take_pattern(&rules, '&', &own)) {
        if (own.size > 0 &&
            (is_pattern ? bytes_equal(own, name) : glob_matches(own, name, GLOB_EXACT))) {
            return true;
        }
    }
    return false;
}

static bool has_key(void *rules, struct bytes key)
{
    return access_has_key(*(const struct bytes *)rules, key);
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

bool access_has_keys_of(struct bytes rules,
                        const struct command *command,
                        const struct bytes *args,
                        size_t arg_count)
{
    if (!command_is_about_all_keys(command)) {
        return command_each_key(command, args, arg_count, has_key, &rules);
    }
    if (command->id == CMD_KEYS) {
        return arg_count < 2 || access_has_matches(rules, args[1]); /* Its arity is refused. */
    }
    if (command->op == OP_SCAN) {
        return access_has_matches(rules, pattern_of_scan(args, arg_count));
    }
    return command->op == OP_EXEC || command->op == OP_DBSIZE || command->op == OP_SLOT_COUNT ||
           command->id == CMD_WAIT || command->id == CMD_WAITAOF;
}

bool command_is_about_all_keys(const struct command *command)
{
    return !key_spec_has_keys(&command->keys) && strcmp(command->group, "pubsub") != 0 &&
           (command->flags & (COMMAND_READONLY | COMMAND_WRITE)) != 0;
}
