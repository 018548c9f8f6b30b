#include "db/parse.h"
#include "front/commands.h"

#include <string.h>

static const char *const groups[] = {
    "string", "list",        "hash",       "set",       "sortedset", "stream",
    "bitmap", "hyperloglog", "geo",        "scripting", "generic",   "transactions",
    "pubsub", "server",      "connection", "cluster",   "causality"};

static const char *const introduction =
    "# Commands\n\n"
    "Made from the command table by a test; do not edit (`src/db/commands.def`). Every command\n"
    "works against every node: a node that does not lead sends it on.\n\n"
    "## Options\n\n"
    "Commands on keys take options, in any order and each at most once, in one of two forms:\n\n"
    "| form | example | use |\n|---|---|---|\n"
    "| prefix | `Q.WITH LEVEL quorum SADD key a b` | always safe: every argument of the command is "
    "data, also when no option is given |\n"
    "| trailing | `SADD key a b LEVEL quorum` | where the tables below list options |\n\n"
    "A command that takes any number of keys, elements or pairs reads its last words as an option\n"
    "only when the name is in capitals and the value is valid there: a level that the keyspace's\n"
    "engine has for such a command, a well-formed request id on a write, a token of this cluster,\n"
    "`MAXSTALE` on a local read, `WITHMETA` where it is supported. Anything else is data, so a\n"
    "mistyped trailing option is stored, and data that ends in a valid option is not.\n\n"
    "To rule out both, use `Q.WITH`, or turn trailing options off: for a connection with\n"
    "`CLIENT TRAILING-OPTIONS OFF`, for all connections of a listener with\n"
    "`--listener name=client,trailing-options=off`. Arguments then mean what they mean to Redis.\n"
    "The tools and libquorate of 0.1.0 send trailing options, and must not use such a listener.\n"
    "Nodes of 0.1.0 answer `Q.WITH` and `CLIENT TRAILING-OPTIONS` with an error.\n\n"
    "Permissions, `MULTI`, `MOVED`, `COMMAND GETKEYS`, `Q.EXPLAIN` and the slow log go by the\n"
    "command inside `Q.WITH`.\n\n"
    "- `LEVEL linearizable` (default, unless the keyspace has another for reads): a read returns\n"
    "  the newest committed value; a write is acknowledged when a majority has it on disk.\n"
    "- `LEVEL local`: what this node has applied, unless that is below the keyspace's floor.\n"
    "  `MAXSTALE ms` refuses to answer when it is older. In a shard to which nothing has happened\n"
    "  for a while nobody says how old it is: then the leader is asked, and the answer may be "
    "newer\n"
    "  than what this node has applied.\n"
    "- `REQID id`: makes a write safe to repeat. `id` is `<unix ms>-<1 to 40 of A-Z a-z 0-9 _ "
    "->`;\n"
    "  the same id again returns the first reply and changes nothing. With another operation\n"
    "  or other keys it is refused with `REQIDREUSED`; values and conditions are not compared.\n"
    "  Ids are remembered per hash slot: with a key of another slot it is a new request.\n"
    "- `LEVEL causal`: nothing older than what this connection has seen, or what that rests on, "
    "from\n"
    "  any replica that has it.\n"
    "- `LEVEL one|quorum|all`: in leaderless keyspaces, how many replicas take part\n"
    "  ([levels](../guide/levels.md)).\n"
    "- `AFTER token`: what `Q.TOKEN` returned elsewhere: a read at `causal` returns nothing older "
    "than\n"
    "  what that connection had seen.\n"
    "- `WITHMETA`: GET, SET and DEL return value, version, token, level and the age of the "
    "version\n"
    "  in ms.\n\n"
    "The tables name the levels of each command: before the semicolon those of raft keyspaces, "
    "behind "
    "it those of\n"
    "leaderless ones, if they have it. `atomic`: nobody sees it half done; commands on keys of "
    "several "
    "shards are so in\n"
    "each shard for itself, unless they are in a transaction.\n\n"
    "Errors are listed in [errors.md](errors.md).\n";

static const char *const transactions =
    "\nA transaction is one entry of the log: every node applies all of its commands, with "
    "nothing\n"
    "between them, or none. Reads in it are linearizable, also when it only reads.\n\n"
    "- Its keys may be in [several shards](../guide/growing.md). It then takes two entries in\n"
    "  each of them.\n"
    "- WATCH notes the version of each key, which every write changes, as the leader has it. EXEC\n"
    "  compares and does nothing when one differs: nil. A key that was created and removed\n"
    "  counts as changed, and so may an absent key after a restart, a reshard or very many "
    "writes.\n"
    "  A WATCH that was answered by an error makes\n"
    "  the next EXEC answer `EXECABORT`, unless UNWATCH, or the same WATCH with success, comes "
    "first.\n"
    "- Commands that name keys, scripts, SCRIPT, PUBLISH, PING, ECHO, TIME and UNWATCH can be\n"
    "  queued, without LEVEL, MAXSTALE and REQID; SELECT, SCAN and the like are refused.\n"
    "  What is refused when it is queued (unknown command, wrong\n"
    "  arguments or syntax, a limit) makes EXEC answer `EXECABORT`.\n"
    "- A command that fails when it is applied (`WRONGTYPE` ...) does not undo the others, as in\n"
    "  Redis. Replies of more than 32 MiB in sum undo all: `TOOBIG`, and nothing was done.\n"
    "- After EXEC nothing is watched or queued, whatever it answered. `OUTCOMEUNKNOWN`: all of it\n"
    "  happened, or nothing. `EXEC REQID id` makes it safe to send the transaction again (with "
    "its\n"
    "  WATCH, if there was one): what happened is answered as the first time. Nil is remembered "
    "like\n"
    "  any reply: for another attempt after nil take a new id.\n";

static void write_upper(struct buf *out, const char *text)
{
    for (size_t i = 0; text[i] != '\0'; i++) {
        const char c = text[i];
        const char upper = (char)(c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c);
        buf_append(out, bytes_of(&upper, 1));
    }
}

/* A bar would end the table's cell. */
static void write_cell(struct buf *out, struct bytes text)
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

/* Which levels a command has, in keyspaces of either engine. */
static const char *levels_of(const struct command *command)
{
    const struct request plain = plain_request(command);
    if (!command_takes_options(command)) {
        return "";
    }
    if (command->op == OP_EXEC || command->op == OP_VERSIONS) {
        return "linearizable";
    }
    if (request_is_about_siblings(command->op)) {
        return "one causal quorum all";
    }
    const bool is_everywhere = request_needs_order(&plain) == NULL;
    if (op_writes(command->op)) {
        return is_everywhere ? "linearizable; one causal quorum all" : "linearizable";
    }
    return is_everywhere ? "linearizable causal local; one causal quorum all"
                         : "linearizable causal local";
}

/* Whether somebody else can see it half done. */
static const char *atomicity_of(const struct command *command)
{
    if (!command_takes_options(command) ||
        (!key_spec_has_keys(&command->keys) && command->op != OP_EXEC)) {
        return "";
    }
    return "yes";
}

static void write_command(struct buf *out, const char *parent, const struct command *command)
{
    struct buf syntax = {0};
    command_print_syntax(command, &syntax);
    buf_append_text(out, "| `");
    write_upper(out, parent);
    buf_append_text(out, parent[0] == '\0' ? "" : " ");
    write_upper(out, command->name);
    buf_append_text(out, buf_size(&syntax) == 0 ? "" : " ");
    write_cell(out, buf_bytes(&syntax));
    buf_append_format(out, "` | %s | %s | %s |\n", command->summary, levels_of(command),
                      atomicity_of(command));
    buf_deinit(&syntax);
}

static bool is_in_group(const struct command *command, const char *group)
{
    return bytes_equal(bytes_of_text(command->group), bytes_of_text(group));
}

static void write_group(struct buf *out, const char *group)
{
    buf_append_format(out, "\n## Group %s\n\n", group);
    buf_append_text(out, "| command | what it does | levels | atomic |\n|---|---|---|---|\n");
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
            write_command(out, all[i].name, &all[i].subcommands[j]);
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
