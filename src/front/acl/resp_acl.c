/* Handlers of the RESP command ACL and its subcommands. */
#include "base/err.h"
#include "base/os/binary_text.h"
#include "base/os/heap.h"
#include "front/acl/resp_access.h"
#include "front/acl/rules.h"
#include "front/acl/selectors.h"
#include "front/acl/user_change.h"
#include "front/resp/handlers.h"
#include "front/resp/options.h"
#include "front/resp/session.h"

/* NULL after printing an error. */
static const struct directory *directory_of(const struct call *call)
{
    const struct directory *directory = call->resp->session->front->directory;
    if (directory == NULL) {
        resp_print_error_format(call->out, "ERR", "this server has no users");
    }
    return directory;
}

/* Prints `text` as a bulk string, and frees it. */
static void print_buf(struct buf *out, struct buf *text)
{
    resp_print_bulk(out, buf_bytes(text));
    buf_deinit(text);
}

/* ---- showing ---- */

/* The hash tells a user's passwords apart. Without the salt, which is not shown, it reveals nothing
 * about them. */
static void append_hash(struct buf *out, const struct password_hash *hash)
{
    char text[2 * sizeof hash->bytes + 1];
    buf_append_text(out, hex_write(bytes_of(hash->bytes, sizeof hash->bytes), text));
}

static void append_permissions(struct buf *text, const struct cluster_user *user)
{
    char patterns[USER_RULES_SIZE];
    rules_print_patterns(user, '~', patterns);
    buf_append_format(text, "%s%s", patterns, patterns[0] != '\0' ? " " : "");
    rules_print_patterns(user, '&', patterns);
    buf_append_format(text, "%s%s%s", rules_limit_channels(user) ? "resetchannels " : "", patterns,
                      patterns[0] != '\0' ? " " : "");
    buf_append_text(text, user->commands);
}

static void print_rules(struct buf *out, const struct cluster_user *user)
{
    struct buf text = {0};
    buf_append_format(&text, "user %s %s%s", user->name, user->is_enabled ? "on" : "off",
                      user->takes_any_password ? " nopass" : "");
    for (size_t i = 0; i < user->password_count; i++) {
        buf_append_text(&text, " #");
        append_hash(&text, &user->passwords[i]);
    }
    const char *rest = user->keys;
    struct bytes name;
    while (rules_take_certificate(&rest, &name)) {
        buf_append_text(&text, " cert=");
        buf_append(&text, name);
    }
    buf_append_text(&text, " ");
    append_permissions(&text, user);
    const char *selectors = user->keys;
    struct cluster_user selector;
    while (rules_take_selector(user, &selectors, &selector)) {
        buf_append_text(&text, " (");
        append_permissions(&text, &selector);
        buf_append_text(&text, ")");
    }
    buf_append_text(&text, rules_limit_keyspaces(user) ? " resetkeyspaces" : "");
    rest = user->keys;
    while (rules_take_pattern(&rest, '=', &name)) {
        buf_append_text(&text, name.size > 0 ? " keyspace=" : "");
        buf_append(&text, name);
    }
    buf_append_text(&text, rules_keep_cluster_commands(user) ? " clustercommands" : "");
    if (user->level != 0) {
        buf_append_format(&text, " level=%s", cluster_level_text(user->level));
    }
    for (enum maximum i = 0; i < MAXIMUM_COUNT; i++) {
        if (rules_maximum(user, i) > 0) {
            buf_append_format(&text, " %s=%u", rules_maximum_name(i), rules_maximum(user, i));
        }
    }
    print_buf(out, &text);
}

static void print_name(struct buf *out, const struct cluster_user *user)
{
    resp_print_text(out, user->name);
}

static void print_each(struct call *call,
                       void (*print)(struct buf *out, const struct cluster_user *user))
{
    const struct directory *directory = directory_of(call);
    if (directory == NULL) {
        return;
    }
    resp_print_array(call->out, directory->user_count);
    for (size_t i = 0; i < directory->user_count; i++) {
        print(call->out, &directory->users[i]->record);
    }
}

void answer_acl_list(struct call *call)
{
    print_each(call, print_rules);
}

void answer_acl_users(struct call *call)
{
    print_each(call, print_name);
}

void answer_acl_whoami(struct call *call)
{
    resp_print_text(call->out, client_user_name(call->resp));
}

/* Prints the names of the user's rules with that sign (rules.h). */
static void print_names(struct buf *out, const struct cluster_user *user, char sign)
{
    struct buf names = {0};
    size_t count = 0;
    const char *rest = user->keys;
    struct bytes name;
    while (rules_take_pattern(&rest, sign, &name)) {
        if (name.size > 0) {
            resp_print_bulk(&names, name);
            count++;
        }
    }
    resp_print_array(out, count);
    buf_append(out, buf_bytes(&names));
    buf_deinit(&names);
}

static void print_permissions(struct buf *out, const struct cluster_user *user)
{
    resp_print_text_field(out, "commands", user->commands);
    char patterns[USER_RULES_SIZE];
    rules_print_patterns(user, '~', patterns);
    resp_print_text_field(out, "keys", patterns);
    rules_print_patterns(user, '&', patterns);
    resp_print_text_field(out, "channels", patterns);
}

static void print_fields(struct buf *out, int protocol, const struct cluster_user *user)
{
    resp_print_map(out, protocol,
                   (user->level != 0 ? 7U : 6U) + (rules_limit_keyspaces(user) ? 1U : 0U) +
                       (rules_have_certificates(user) ? 1U : 0U) +
                       (rules_have_maximum(user) ? (size_t)MAXIMUM_COUNT : 0U));
    resp_print_text(out, "flags");
    resp_print_set(out, protocol,
                   (user->takes_any_password ? 2U : 1U) +
                       (rules_keep_cluster_commands(user) ? 1U : 0U));
    resp_print_text(out, user->is_enabled ? "on" : "off");
    if (user->takes_any_password) {
        resp_print_text(out, "nopass");
    }
    if (rules_keep_cluster_commands(user)) {
        resp_print_text(out, "clustercommands");
    }
    resp_print_text(out, "passwords");
    resp_print_array(out, user->password_count);
    for (size_t i = 0; i < user->password_count; i++) {
        struct buf text = {0};
        append_hash(&text, &user->passwords[i]);
        print_buf(out, &text);
    }
    print_permissions(out, user);
    resp_print_text(out, "selectors");
    resp_print_array(out, selectors_count(user));
    const char *rest = user->keys;
    struct cluster_user selector;
    while (rules_take_selector(user, &rest, &selector)) {
        resp_print_map(out, protocol, 3);
        print_permissions(out, &selector);
    }
    if (user->level != 0) {
        resp_print_text_field(out, "level", cluster_level_text(user->level));
    }
    if (rules_limit_keyspaces(user)) {
        resp_print_text(out, "keyspaces");
        print_names(out, user, '=');
    }
    if (rules_have_certificates(user)) {
        resp_print_text(out, "certificates");
        print_names(out, user, '@');
    }
    for (enum maximum i = 0; i < MAXIMUM_COUNT && rules_have_maximum(user); i++) {
        resp_print_text(out, rules_maximum_name(i));
        resp_print_integer(out, rules_maximum(user, i));
    }
}

void answer_acl_getuser(struct call *call)
{
    const struct directory *directory = directory_of(call);
    if (directory == NULL) {
        return;
    }
    const struct user *user = directory_find(directory, call->args[2]);
    if (user != NULL) {
        print_fields(call->out, call->protocol, &user->record);
    } else {
        resp_print_nil(call->out, call->protocol);
    }
}

static void print_commands(struct buf *out, const struct command_set *set)
{
    struct buf names = {0};
    size_t count = 0;
    for (size_t i = 0; i < CMD_FIRST_SUBCOMMAND; i++) {
        const struct command *row = &command_rows[i];
        if ((row->subcommands == NULL || command_arity_fits(row, 1)) &&
            command_set_has(set, NULL, row)) {
            resp_print_text(&names, row->name);
            count++;
        }
        for (size_t j = 0; row->subcommands != NULL && j < row->subcommand_count; j++) {
            if (command_set_has(set, row, &row->subcommands[j])) {
                struct buf name = {0};
                buf_append_format(&name, "%s|%s", row->name, row->subcommands[j].name);
                print_buf(&names, &name);
                count++;
            }
        }
    }
    resp_print_array(out, count);
    buf_append(out, buf_bytes(&names));
    buf_deinit(&names);
}

void answer_acl_cat(struct call *call)
{
    struct command_set set;
    if (call->arg_count == 2) {
        resp_print_array(call->out, category_count());
        for (size_t i = 0; i < category_count(); i++) {
            resp_print_text(call->out, category_name(i));
        }
    } else if (call->arg_count > 3) {
        resp_print_error_format(
            call->out, "ERR",
            "unknown subcommand or wrong number of arguments for 'CAT'. Try ACL HELP.");
    } else if (command_set_of_category(call->args[2], &set)) {
        print_commands(call->out, &set);
    } else {
        const struct bytes name = call->args[2];
        resp_print_error_format(call->out, "ERR", "Unknown category '%.*s'",
                                (int)(name.size < 128 ? name.size : 128), (const char *)name.data);
    }
}

/* ---- changing ---- */

struct change_task {
    struct resp_task base;
    struct user_change *change;
    bool deletes;
};

static void on_done(void *owner, const struct user_change_outcome *outcome)
{
    struct change_task *task = owner;
    struct buf out = {0};
    if (outcome->result == Q_EINVAL) {
        resp_print_error_format(&out, "ERR", "%s", outcome->text);
    } else if (outcome->result == Q_EUNKNOWN) {
        resp_print_error_format(&out, "OUTCOMEUNKNOWN", "%s", outcome->text);
    } else if (outcome->result != Q_OK) {
        resp_print_error_format(&out, "CLUSTERDOWN", "%s", outcome->text);
    } else if (task->deletes) {
        resp_print_integer(&out, (int64_t)outcome->deleted_count);
    } else {
        resp_print_ok(&out);
    }
    resp_task_ended(&task->base, buf_bytes(&out));
    buf_deinit(&out);
    heap_free(task);
}

static void run(struct resp_task *base)
{
    struct change_task *task = LIST_ITEM(base, struct change_task, base);
    user_change_start(task->change, on_done, task);
}

static void abandon(struct resp_task *base)
{
    struct change_task *task = LIST_ITEM(base, struct change_task, base);
    user_change_cancel(task->change);
    heap_free(task);
}

static struct resp_task *start(struct call *call, bool deletes)
{
    if (directory_of(call) == NULL) {
        return NULL;
    }
    struct session *session = call->resp->session;
    struct change_task *task = heap_alloc(sizeof *task);
    task->base = (struct resp_task){.run = run, .abandon = abandon};
    task->deletes = deletes;
    task->change =
        deletes ? user_change_new_delete(session, call->args + 2, call->arg_count - 2)
                : user_change_new_set(session, call->args[2], call->args + 3, call->arg_count - 3);
    return &task->base;
}

struct resp_task *start_acl_setuser(struct call *call)
{
    return start(call, false);
}

struct resp_task *start_acl_deluser(struct call *call)
{
    return start(call, true);
}

/* ---- tools ---- */

void answer_acl_genpass(struct call *call)
{
    int64_t bits = 256;
    if (call->arg_count > 3) {
        (void)call_syntax_error(call);
        return;
    }
    if (call->arg_count == 3 && !call_integer(call, call->args[2], &bits)) {
        return;
    }
    if (bits <= 0 || bits > 4096) {
        resp_print_error_format(call->out, "ERR",
                                "ACL GENPASS argument must be the number of bits for the output "
                                "password, a positive number up to 4096");
        return;
    }
    const struct directory *directory = directory_of(call);
    if (directory == NULL) {
        return;
    }
    const size_t size = (size_t)(bits + 3) / 4;
    struct buf text = {0};
    while (buf_size(&text) < size) {
        /* Salts come from the system's secure generator. */
        const struct password_salt salt = directory->hasher.new_salt(directory->hasher.context);
        char digits[2 * sizeof salt.bytes + 1];
        buf_append_text(&text, hex_write(bytes_of(salt.bytes, sizeof salt.bytes), digits));
    }
    buf_chop_to(&text, size);
    print_buf(call->out, &text);
}

static void refuse_missing(struct call *call, const char *kind, struct bytes name)
{
    resp_print_error_format(call->out, "ERR", "%s '%.*s' not found", kind,
                            (int)(name.size < 128 ? name.size : 128), (const char *)name.data);
}

void answer_acl_dryrun(struct call *call)
{
    const struct directory *directory = directory_of(call);
    if (directory == NULL) {
        return;
    }
    const struct user *user = directory_find(directory, call->args[2]);
    struct call asked = {.resp = call->resp,
                         .args = call->args + 3,
                         .arg_count = call->arg_count - 3,
                         .out = call->out,
                         .protocol = call->protocol};
    if (!call_find_keyspace(&asked)) {
        return;
    }
    resp_options_resolve(&asked);
    if (user == NULL || asked.command == NULL) {
        refuse_missing(call, user == NULL ? "User" : "Command",
                       user == NULL ? call->args[2] : asked.args[0]);
        return;
    }
    struct call counted = asked;
    counted.arg_count =
        command_takes_options(asked.command) ? resp_options_begin(&asked) : asked.arg_count;
    if (call_arity_fits(&counted)) {
        resp_access_dry_run(&asked, user);
    }
}

void answer_acl_load(struct call *call)
{
    resp_print_error_format(call->out, "ERR",
                            "This Redis instance is not configured to use an ACL file. Users are "
                            "stored in the cluster; `quorate import` reads such a file");
}
