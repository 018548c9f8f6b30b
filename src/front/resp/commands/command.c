/* COMMAND and its subcommands, which describe the command table to clients. */
#include "base/check.h"
#include "base/text/glob.h"
#include "db/keys/key_access.h"
#include "front/acl/category.h"
#include "front/resp/handlers.h"
#include "front/resp/options.h"
#include "front/resp/session.h"

#include <stdio.h>

/* Name of a subcommand as Redis writes it: "client|list". */
static void print_name(struct buf *out, const struct command *parent, const struct command *command)
{
    if (parent == NULL) {
        resp_print_text(out, command->name);
        return;
    }
    char name[2 * COMMAND_NAME_MAX];
    const int size = snprintf(name, sizeof name, "%s|%s", parent->name, command->name);
    Q_CHECK(size > 0 && (size_t)size < sizeof name);
    resp_print_text(out, name);
}

/* For such commands, cluster clients find the keys with COMMAND GETKEYS. */
static bool has_movable_keys(const struct command *command)
{
    return command->id == CMD_Q_WITH || command->keys.search != KEY_SEARCH_NONE;
}

static void print_flags(struct buf *out, int protocol, const struct command *command)
{
    const uint64_t flags = command->flags;
    static const struct {
        unsigned flag;
        const char *name;
    } names[] = {
        {COMMAND_WRITE, "write"}, {COMMAND_READONLY, "readonly"}, {COMMAND_FAST, "fast"},
        {COMMAND_ADMIN, "admin"}, {COMMAND_BLOCKING, "blocking"}, {COMMAND_NO_SCRIPT, "noscript"},
    };
    const bool is_pubsub = strcmp(command->group, "pubsub") == 0;
    size_t count = (size_t)has_movable_keys(command) + is_pubsub;
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        count += (flags & names[i].flag) != 0 ? 1 : 0;
    }
    resp_print_set(out, protocol, count);
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if ((flags & names[i].flag) != 0) {
            resp_print_status(out, bytes_of_text(names[i].name));
        }
    }
    if (is_pubsub) {
        resp_print_status(out, bytes_of_text("pubsub"));
    }
    if (has_movable_keys(command)) {
        resp_print_status(out, bytes_of_text("movablekeys"));
    }
}

/* Trailing options make a command's arity variable. Only listeners in cluster mode report that;
 * others report Redis's arity. */
static int64_t arity_of(const struct call *call, const struct command *command)
{
    const bool counts_options = call->resp->session->listener->mode == LISTENER_CLUSTER;
    return counts_options && command_takes_options(command) && command->arity > 0 ? -command->arity
                                                                                  : command->arity;
}

/* Prints the start of one step of a key specification. The caller then prints the `field_count`
 * fields of its "spec". */
static void print_search_step(struct call *call,
                              const char *step,
                              const char *type,
                              size_t field_count)
{
    resp_print_text(call->out, step);
    resp_print_map(call->out, call->protocol, 2);
    resp_print_text_field(call->out, "type", type);
    resp_print_text(call->out, "spec");
    resp_print_map(call->out, call->protocol, field_count);
}

static void print_access(const struct call *call, enum key_access access)
{
    const bool reads = (access & KEY_ACCESS_READ) != 0;
    const bool writes = (access & KEY_ACCESS_WRITE) != 0;
    resp_print_set(call->out, call->protocol, 1U + reads + writes);
    resp_print_status(call->out, bytes_of_text(writes ? "RW" : "RO"));
    if (reads) {
        resp_print_status(call->out, bytes_of_text("access"));
    }
    if (writes) {
        resp_print_status(call->out, bytes_of_text("update"));
    }
}

/* Starts a key specification with its flags, which are the same for all keys of a command. */
static void print_key_flags(struct call *call, const struct command *c)
{
    resp_print_map(call->out, call->protocol, 3);
    resp_print_text(call->out, "flags");
    const bool writes = (c->flags & COMMAND_WRITE) != 0;
    resp_print_set(call->out, call->protocol, 2);
    resp_print_status(call->out, bytes_of_text(writes ? "RW" : "RO"));
    resp_print_status(call->out, bytes_of_text(writes ? "update" : "access"));
}

/* Describes keys at every `step`th word up to `last`, which counts from the first key, or from the
 * end if negative. A `limit` of 2 means only the first half of those words. */
static void print_key_range(struct call *call, int last, int step, int limit)
{
    print_search_step(call, "find_keys", "range", 3);
    resp_print_integer_field(call->out, "lastkey", last);
    resp_print_integer_field(call->out, "keystep", step);
    resp_print_integer_field(call->out, "limit", limit);
}

/* Where the keys are, in the form of Redis 7. */
static void print_key_specifications(struct call *call, const struct command *c)
{
    const struct key_spec *keys = &c->keys;
    const size_t fixed_count = keys->first > 0 ? 1 : 0;
    resp_print_set(call->out, call->protocol,
                   fixed_count + (keys->search != KEY_SEARCH_NONE ? 1 : 0));
    if (keys->first > 0) {
        print_key_flags(call, c);
        print_search_step(call, "begin_search", "index", 1);
        resp_print_integer_field(call->out, "index", keys->first);
        print_key_range(call, keys->last < 0 ? keys->last : keys->last - keys->first, keys->step,
                        0);
    }
    if (keys->search != KEY_SEARCH_NONE) {
        print_key_flags(call, c);
    }
    switch (keys->search) {
    case KEY_SEARCH_NONE: break;
    case KEY_SEARCH_COUNTED:
    case KEY_SEARCH_PAIRS:
        print_search_step(call, "begin_search", "index", 1);
        resp_print_integer_field(call->out, "index", keys->count_at);
        print_search_step(call, "find_keys", "keynum", 3);
        resp_print_integer_field(call->out, "keynumidx", 0);
        resp_print_integer_field(call->out, "firstkey", 1);
        resp_print_integer_field(call->out, "keystep", keys->search == KEY_SEARCH_PAIRS ? 2 : 1);
        break;
    case KEY_SEARCH_STREAMS:
        print_search_step(call, "begin_search", "keyword", 2);
        resp_print_text_field(call->out, "keyword", "STREAMS");
        resp_print_integer_field(call->out, "startfrom",
                                 -c->arity - 3); /* After the required words. */
        print_key_range(call, -1, 1, 2);
        break;
    case KEY_SEARCH_STORE:
    case KEY_SEARCH_GEO_STORE:
        print_search_step(call, "begin_search", "unknown", 0);
        print_search_step(call, "find_keys", "unknown", 0);
        break;
    }
}

static void print_info(struct call *call, const struct command *parent, const struct command *c)
{
    struct buf *out = call->out;
    resp_print_array(out, 10);
    print_name(out, parent, c);
    resp_print_integer(out, arity_of(call, c));
    print_flags(out, call->protocol, c);
    resp_print_integer(out, c->keys.first);
    resp_print_integer(out, c->keys.last);
    resp_print_integer(out, c->keys.step);
    resp_print_set(out, call->protocol, 0); /* ACL categories. */
    resp_print_set(out, call->protocol, 0); /* Tips. */
    print_key_specifications(call, c);
    resp_print_array(out, parent == NULL ? c->subcommand_count : 0);
}

/* Prints a command, with its subcommands as the elements of its last array. */
static void print_whole_info(struct call *call, const struct command *command)
{
    print_info(call, NULL, command);
    for (size_t i = 0; i < command->subcommand_count; i++) {
        print_info(call, command, &command->subcommands[i]);
    }
}

void answer_command(struct call *call)
{
    size_t count = 0;
    const struct command *all = commands_all(&count);
    resp_print_array(call->out, count);
    for (size_t i = 0; i < count; i++) {
        print_whole_info(call, &all[i]);
    }
}

void answer_command_count(struct call *call)
{
    size_t count = 0;
    (void)commands_all(&count);
    resp_print_integer(call->out, (int64_t)count);
}

/* Finds "get" as well as "client|list". */
static const struct command *find_any(struct bytes name, const struct command **out_parent)
{
    *out_parent = NULL;
    const uint8_t *bar = name.size > 0 ? memchr(name.data, '|', name.size) : NULL;
    if (bar == NULL) {
        return commands_find(name);
    }
    const size_t first = (size_t)(bar - name.data);
    *out_parent = commands_find(bytes_of(name.data, first));
    if (*out_parent == NULL) {
        return NULL;
    }
    return commands_find_sub(*out_parent, bytes_of(bar + 1, name.size - first - 1));
}

void answer_command_info(struct call *call)
{
    if (call->arg_count == 2) {
        answer_command(call);
        return;
    }
    resp_print_array(call->out, call->arg_count - 2);
    for (size_t i = 2; i < call->arg_count; i++) {
        const struct command *parent = NULL;
        const struct command *command = find_any(call->args[i], &parent);
        if (command == NULL) {
            resp_print_nil_array(call->out, call->protocol);
        } else if (parent != NULL) {
            print_info(call, parent, command);
        } else {
            print_whole_info(call, command);
        }
    }
}

/* redis-cli shows argument names as hints, so print a single argument whose name is the whole
 * syntax. */
static void print_arguments(struct call *call, const struct buf *syntax)
{
    struct buf *out = call->out;
    resp_print_text(out, "arguments");
    resp_print_array(out, 1);
    resp_print_map(out, call->protocol, 3);
    resp_print_bulk_field(out, "name", buf_bytes(syntax));
    resp_print_text_field(out, "type", "string");
    resp_print_bulk_field(out, "display_text", buf_bytes(syntax));
}

static const char *release_of(const struct command *command)
{
    static const char *const RELEASES[] = {"0.1.0", "0.2.0", "0.3.0", "0.4.0",
                                           "0.5.0", "0.6.0", "0.7.0", "0.8.0"};
    _Static_assert(sizeof RELEASES / sizeof *RELEASES == CLUSTER_VERSION_MAX, "one per version");
    return RELEASES[command_flags_version(command->flags) - 1];
}

static void print_docs(struct call *call, const struct command *parent, const struct command *c)
{
    struct buf *out = call->out;
    struct buf syntax = {0};
    command_print_syntax(c, &syntax);
    const bool has_arguments = buf_size(&syntax) > 0;
    const size_t pairs = 3U + (has_arguments ? 1U : 0U) + (c->subcommand_count > 0 ? 1U : 0U);
    print_name(out, parent, c);
    resp_print_map(out, call->protocol, pairs);
    resp_print_text_field(out, "summary", c->summary);
    resp_print_text_field(out, "since", release_of(c));
    resp_print_text_field(out, "group", c->group);
    if (has_arguments) {
        print_arguments(call, &syntax);
    }
    if (c->subcommand_count > 0) {
        resp_print_text(out, "subcommands");
        resp_print_map(out, call->protocol, c->subcommand_count);
    }
    buf_deinit(&syntax);
}

static void print_whole_docs(struct call *call, const struct command *command)
{
    print_docs(call, NULL, command);
    for (size_t i = 0; i < command->subcommand_count; i++) {
        print_docs(call, command, &command->subcommands[i]);
    }
}

void answer_command_docs(struct call *call)
{
    size_t count = 0;
    const struct command *all = commands_all(&count);
    if (call->arg_count == 2) {
        resp_print_map(call->out, call->protocol, count);
        for (size_t i = 0; i < count; i++) {
            print_whole_docs(call, &all[i]);
        }
        return;
    }
    const struct command *parent = NULL;
    size_t found = 0;
    for (size_t i = 2; i < call->arg_count; i++) {
        found += find_any(call->args[i], &parent) != NULL ? 1 : 0;
    }
    resp_print_map(call->out, call->protocol, found); /* Unknown names are left out, as in Redis. */
    for (size_t i = 2; i < call->arg_count; i++) {
        const struct command *command = find_any(call->args[i], &parent);
        if (command != NULL && parent != NULL) {
            print_docs(call, parent, command);
        } else if (command != NULL) {
            print_whole_docs(call, command);
        }
    }
}

/* Adds the name to the list if it is in `set` and matches the pattern. Returns how many it added.
 */
static size_t list_name(struct buf *list,
                        const struct command_set *set,
                        struct bytes pattern,
                        const struct command *parent,
                        const struct command *command)
{
    char name[2 * COMMAND_NAME_MAX];
    (void)snprintf(name, sizeof name, "%s%s%s", parent != NULL ? parent->name : "",
                   parent != NULL ? "|" : "", command->name);
    if (!command_set_has(set, parent, command) ||
        !glob_matches(pattern, bytes_of_text(name), GLOB_IGNORE_CASE)) {
        return 0;
    }
    resp_print_text(list, name);
    return 1;
}

static bool is_filtered_by(const struct call *call, const char *kind)
{
    return call->arg_count == 5 && bytes_equal_word(call->args[2], "FILTERBY") &&
           bytes_equal_word(call->args[3], kind);
}

void answer_command_list(struct call *call)
{
    const bool by_pattern = is_filtered_by(call, "PATTERN");
    struct command_set set = {0}; /* Stays empty for MODULE or an unknown category. */
    if (call->arg_count == 2 || by_pattern) {
        (void)command_set_of_category(bytes_of_text("all"), &set);
    } else if (is_filtered_by(call, "ACLCAT")) {
        (void)command_set_of_category(call->args[4], &set);
    } else if (!is_filtered_by(call, "MODULE")) {
        (void)call_syntax_error(call);
        return;
    }
    const struct bytes pattern = by_pattern ? call->args[4] : bytes_of_text("*");
    size_t count = 0;
    size_t listed = 0;
    struct buf list = {0};
    const struct command *all = commands_all(&count);
    for (size_t i = 0; i < count; i++) {
        listed += list_name(&list, &set, pattern, NULL, &all[i]);
        for (size_t k = 0; k < all[i].subcommand_count; k++) {
            listed += list_name(&list, &set, pattern, &all[i], &all[i].subcommands[k]);
        }
    }
    resp_print_array(call->out, listed);
    buf_append(call->out, buf_bytes(&list));
    buf_deinit(&list);
}

/* COMMAND GETKEYS or GETKEYSANDFLAGS, and the command that it asks about. */
struct key_question {
    const struct call *call;
    struct key_accesses accesses; /* `first` is the access of the next key to print. */
};

static bool print_key(void *context, struct bytes key)
{
    struct key_question *question = context;
    const struct call *call = question->call;
    const bool has_flags = call->command->id == CMD_COMMAND_GETKEYSANDFLAGS;
    if (has_flags) {
        resp_print_array(call->out, 2);
    }
    resp_print_bulk(call->out, key);
    if (has_flags) {
        print_access(call, question->accesses.first);
        question->accesses.first = question->accesses.others;
    }
    return true;
}

void answer_command_getkeys(struct call *call)
{
    struct call asked = {
        .resp = call->resp,
        .args = call->args + 2,
        .arg_count = call->arg_count - 2,
        .keyspace = node_keyspace(call->resp->session->front->node->ctx, call->resp->keyspace)};
    resp_options_resolve(&asked);
    const struct command *command = asked.command;
    if (command == NULL) {
        resp_print_error_format(call->out, "ERR", "Invalid command specified");
        return;
    }
    if (!key_spec_has_keys(&command->keys)) {
        resp_print_error_format(call->out, "ERR", "The command has no key arguments");
        return;
    }
    const size_t needed = (size_t)(command->arity < 0 ? -command->arity : command->arity);
    if (asked.arg_count < needed) {
        resp_print_error_format(call->out, "ERR",
                                "Invalid number of arguments specified for command");
        return;
    }
    const size_t own = resp_options_begin(&asked);
    resp_print_array(call->out, command_key_count(command, asked.args, own));
    (void)command_each_key(
        command, asked.args, own, print_key,
        &(struct key_question){call, command_key_accesses(command, asked.args, own)});
}
