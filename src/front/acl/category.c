#include "front/acl/category.h"

#include "base/check.h"
#include "base/text/glob.h"

/* All categories of Redis 7, including any that are empty here, so that rules which name them stay
 * valid. */
static const char *const categories[] = {
    "keyspace", "read",   "write",       "set",       "sortedset",  "list",        "hash",
    "string",   "bitmap", "hyperloglog", "geo",       "stream",     "pubsub",      "admin",
    "fast",     "slow",   "blocking",    "dangerous", "connection", "transaction", "scripting"};

static bool equals_text(const char *a, const char *b)
{
    return strcmp(a, b) == 0;
}

/* Returns the command's subject category: its group in the command table, except where Redis
 * differs. */
static const char *subject_of(const struct command *row, const struct command *command)
{
    static const char *const of_connection[] = {"asking",    "command", "q.after",
                                                "q.token",   "q.with",  "readonly",
                                                "readwrite", "wait",    "waitaof"};
    for (size_t i = 0; i < sizeof of_connection / sizeof of_connection[0]; i++) {
        if (equals_text(row->name, of_connection[i])) {
            return "connection";
        }
    }
    if (equals_text(row->name, "sort") || equals_text(row->name, "sort_ro")) {
        return "collections";
    }
    if (equals_text(row->name, "pubsub") && equals_text(command->name, "help")) {
        return "help";
    }
    if (equals_text(command->group, "generic") || equals_text(row->name, "dbsize") ||
        equals_text(row->name, "flushdb") || equals_text(row->name, "flushall") ||
        equals_text(row->name, "swapdb")) {
        return "keyspace";
    }
    return equals_text(command->group, "transactions") ? "transaction" : command->group;
}

static bool is_in(const char *category, const struct command *row, const struct command *command)
{
    const char *subject = subject_of(row, command);
    const bool is_admin = (command->flags & COMMAND_ADMIN) != 0;
    if (equals_text(subject, "collections") &&
        (equals_text(category, "list") || equals_text(category, "set") ||
         equals_text(category, "sortedset"))) {
        return true;
    }
    if (equals_text(category, "write") && equals_text(row->name, "function")) {
        return (command->flags & COMMAND_WRITE) != 0;
    }
    if (equals_text(category, "read") && equals_text(row->name, "lolwut")) {
        return true;
    }
    if (equals_text(category, "read") || equals_text(category, "write")) {
        const unsigned flag = equals_text(category, "read") ? COMMAND_READONLY : COMMAND_WRITE;
        return (command->flags & flag) != 0 && !equals_text(subject, "connection") &&
               !equals_text(subject, "transaction") && !equals_text(subject, "cluster") &&
               !equals_text(subject, "scripting") && !equals_text(subject, "pubsub");
    }
    if (equals_text(category, "fast") || equals_text(category, "slow")) {
        return ((command->flags & COMMAND_FAST) != 0) == equals_text(category, "fast");
    }
    if (equals_text(category, "backup")) {
        /* INFO gives the HTTP address; user.c grants the routes. */
        return equals_text(row->name, "info");
    }
    if (equals_text(category, "blocking")) {
        return (command->flags & COMMAND_BLOCKING) != 0;
    }
    if (equals_text(category, "dangerous")) {
        return is_admin || (command->flags & COMMAND_DANGEROUS) != 0 ||
               equals_text(row->name, "info") || equals_text(row->name, "keys");
    }
    return equals_text(category, "admin")
               ? is_admin
               : equals_text(category, subject) || equals_text(category, "all");
}

static uint32_t bit_of(const struct command *parent, const struct command *command)
{
    return parent == NULL ? 1 : UINT32_C(2) << (command - parent->subcommands);
}

/* Returns the bits of the row's commands in `category`, which is one of `categories`, "all" or
 * "backup". */
static uint32_t members_of(const char *category, const struct command *row)
{
    Q_CHECK(row->subcommand_count < 32);
    uint32_t bits = is_in(category, row, row) ? 1 : 0;
    for (size_t i = 0; i < row->subcommand_count; i++) {
        const struct command *sub = &row->subcommands[i];
        bits |= is_in(category, row, sub) ? bit_of(row, sub) : 0;
    }
    return bits;
}

bool command_set_has(const struct command_set *set,
                     const struct command *parent,
                     const struct command *command)
{
    const struct command *row = parent != NULL ? parent : command;
    return (set->rows[row - command_rows] & bit_of(parent, command)) != 0;
}

bool command_set_includes(const struct command_set *set, const struct command_set *part)
{
    uint32_t missing = 0;
    for (size_t i = 0; i < COMMAND_SET_ROWS; i++) {
        missing |= part->rows[i] & ~set->rows[i];
    }
    return missing == 0;
}

bool command_set_named(struct bytes name, struct command_set *out_set)
{
    if (name.size == 0) {
        return false;
    }
    if (name.data[0] == '@') {
        return command_set_of_category(bytes_of(name.data + 1, name.size - 1), out_set);
    }
    const uint8_t *bar = memchr(name.data, '|', name.size);
    const size_t size = bar != NULL ? (size_t)(bar - name.data) : name.size;
    const struct command *row = commands_find(bytes_of(name.data, size));
    if (row == NULL) {
        return false;
    }
    Q_CHECK(row->subcommand_count < 32);
    uint32_t bits = UINT32_MAX >> (31 - row->subcommand_count); /* It and its subcommands. */
    if (bar != NULL) {
        const struct command *sub = commands_find_sub(row, bytes_of(bar + 1, name.size - size - 1));
        if (sub == NULL) {
            return false;
        }
        bits = bit_of(row, sub);
    }
    *out_set = (struct command_set){0};
    out_set->rows[row - command_rows] = bits;
    return true;
}

bool command_set_of_category(struct bytes name, struct command_set *out_set)
{
    const char *category = bytes_equal_word(name, "ALL") ? "all" : NULL;
    category = bytes_equal_word(name, "BACKUP") ? "backup" : category;
    for (size_t i = 0; i < category_count(); i++) {
        if (glob_matches(bytes_of_text(categories[i]), name, GLOB_IGNORE_CASE)) {
            category = categories[i];
        }
    }
    if (category == NULL) {
        return false;
    }
    *out_set = (struct command_set){0};
    for (size_t i = 0; i < CMD_FIRST_SUBCOMMAND; i++) {
        out_set->rows[i] = members_of(category, &command_rows[i]);
    }
    return true;
}

size_t category_count(void)
{
    return sizeof categories / sizeof categories[0];
}

const char *category_name(size_t index)
{
    Q_CHECK(index < category_count());
    return categories[index];
}
