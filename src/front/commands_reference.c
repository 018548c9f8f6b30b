/* Generates docs/reference/commands.md from the command table. */
#include "db/command_options.h"
#include "db/parse.h"
#include "front/commands.h"

#include <string.h>

static const char *const groups[] = {
    "string", "list",        "hash",       "set",       "sortedset", "stream",
    "bitmap", "hyperloglog", "geo",        "scripting", "generic",   "transactions",
    "pubsub", "server",      "connection", "cluster",   "causality"};

static const char *const introduction =
    "# Commands\n"
    "\n"
    "Generated from `src/db/commands.def`; do not edit. Every node accepts every command, and one\n"
    "with subcommands lists them on `HELP`. See also [errors](errors.md).\n"
    "\n"
    "## Options\n"
    "\n"
    "| option | for | meaning |\n"
    "|---|---|---|\n"
    "| `LEVEL level` | reads, writes | the [consistency level](../guide/levels.md) |\n"
    "| `MAXSTALE ms` | `local` reads | refuses an older answer. An idle shard may ask its leader "
    "|\n"
    "| `REQID id` | writes | makes it safe to repeat: the same id returns the first reply |\n"
    "| `AFTER token` | reads, writes | adds what `Q.TOKEN` returned on another connection |\n"
    "| `WITHMETA` | GET, SET, DEL; leaderless commands on one key | returns value, version, token, "
    "level and age in ms |\n"
    "| `STAMP stamp` | a plain leaderless SET or DEL, after `Q.WITH` | makes it "
    "[safe to repeat](dialects.md#writes-during-faults) |\n"
    "\n"
    "An id is `<unix ms>-<1 to 40 of A-Z a-z 0-9 _ ->`. With another operation or other keys of "
    "the\n"
    "same hash slot it is `REQIDREUSED`; values and conditions are not compared. With a key of\n"
    "another slot, or from another user, it is a new request.\n"
    "\n"
    "The last column of the tables below says which options a command takes:\n"
    "\n"
    "| word | meaning |\n"
    "|---|---|\n"
    "| read, write | it takes them in a prefix, `Q.WITH LEVEL quorum SADD key a b` |\n"
    "| trailing | they may also follow it: `GET key LEVEL quorum` |\n"
    "| leaderless | it also works in leaderless keyspaces, without conditions, and is atomic only "
    "for each key |\n"
    "\n"
    "A list of keys, elements or pairs is all data. The tools' port (7480) refuses one that ends\n"
    "like an option in capitals, such as `SADD key a LEVEL quorum`. To send that as data, put\n"
    "`Q.WITH` first, or use `CLIENT TRAILING-OPTIONS OFF` or a listener's `trailing-options=off`.\n"
    "\n"
    "In a Raft keyspace, a command on named keys is atomic, also [across "
    "shards](../guide/growing.md).\n"
    "Permissions, `MULTI`, `MOVED`, `COMMAND GETKEYS`, `Q.EXPLAIN` and the slow log go by the\n"
    "command inside `Q.WITH`.\n";

static const char *const transactions =
    "\nEvery replica applies all commands of a transaction, with nothing between them, or none.\n"
    "Its reads are linearizable. It is one log entry, or two in each of\n"
    "[several shards](../guide/growing.md).\n\n"
    "- WATCH reads each key's version, and EXEC returns nil if one has changed. A key that was\n"
    "  created and removed counts as changed, and so may an absent key after a restart, a reshard\n"
    "  or very many writes. After a failed WATCH, EXEC answers `EXECABORT`, unless UNWATCH or a\n"
    "  successful repeat comes first.\n"
    "- [Most commands](compatibility.md) can be queued, without LEVEL, MAXSTALE and REQID. One\n"
    "  that is refused when it is queued makes EXEC answer `EXECABORT`.\n"
    "- A command that fails when it is applied (`WRONGTYPE` ...) does not undo the others, as in\n"
    "  Redis. Replies of more than 32 MiB in sum undo all, with `TOOBIG`.\n"
    "- After `OUTCOMEUNKNOWN`, all of it happened or nothing. With `EXEC REQID id` the "
    "transaction\n"
    "  and its WATCH can be sent again, and get the first reply. Nil is remembered too, so a new\n"
    "  attempt needs a new id.\n";

static void write_upper(struct buf *out, const char *text)
{
    for (size_t i = 0; text[i] != '\0'; i++) {
        const char c = text[i];
        const char upper = (char)(c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c);
        buf_append(out, bytes_of(&upper, 1));
    }
}

/* Escapes '|', which would end the Markdown table's cell. */
static void write_column(struct buf *out, struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        const struct bytes byte = bytes_of(text.data + i, 1);
        if (bytes_equal(byte, bytes_of_text("|"))) {
            buf_append_text(out, "\\");
        }
        buf_append(out, byte);
    }
}

static struct request plain_request(const struct command *command)
{
    return (struct request){.op = command->op, .flags = command_request_flags(command)};
}

/* Writes the "options" column, whose words `introduction` explains. */
static void write_options(struct buf *out, const struct command *command)
{
    if (!command_accepts_options(command)) {
        return;
    }
    const struct request plain = plain_request(command);
    buf_append_text(out, op_writes(command->op) ? "write" : "read");
    buf_append_text(out, command_takes_trailing_options(command) ? ", trailing" : "");
    if (request_is_about_siblings(command->op)) {
        buf_append_text(out, ", only leaderless");
    } else if (command->op == OP_VERSIONS) {
        buf_append_text(out, ", only linearizable");
    } else if (command->op != OP_EXEC && request_needs_order(&plain) == NULL) {
        buf_append_text(out, ", leaderless");
    }
}

static void write_command(struct buf *out, const char *parent, const struct command *command)
{
    buf_append_text(out, "| `");
    write_upper(out, parent);
    buf_append_text(out, parent[0] == '\0' ? "" : " ");
    write_upper(out, command->name);
    buf_append_text(out, command->arguments[0] == '\0' ? "" : " ");
    write_column(out, bytes_of_text(command->arguments));
    buf_append_format(out, "` | %s | ", command->summary);
    write_options(out, command);
    buf_append_text(out, " |\n");
}

static bool is_in_group(const struct command *command, const char *group)
{
    return bytes_equal(bytes_of_text(command->group), bytes_of_text(group));
}

static void write_group(struct buf *out, const char *group)
{
    buf_append_format(out, "\n## Group %s\n\n", group);
    buf_append_text(out, "| command | what it does | options |\n|---|---|---|\n");
    size_t count = 0;
    const struct command *all = commands_all(&count);
    for (size_t i = 0; i < count; i++) {
        if (!is_in_group(&all[i], group)) {
            continue;
        }
        if (all[i].subcommands == NULL || command_arity_fits(&all[i], 1)) {
            write_command(out, "", &all[i]);
        }
        for (size_t j = 0; j < all[i].subcommand_count; j++) {
            if (strcmp(all[i].subcommands[j].name, "help") != 0) {
                write_command(out, all[i].name, &all[i].subcommands[j]);
            }
        }
    }
}

void commands_write_reference(struct buf *out)
{
    buf_append_text(out, introduction);
    for (size_t i = 0; i < sizeof groups / sizeof groups[0]; i++) {
        write_group(out, groups[i]);
        buf_append_text(out, strcmp(groups[i], "transactions") == 0 ? transactions : "");
    }
}
