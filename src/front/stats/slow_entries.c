#include "front/stats/slow_entries.h"

#include "base/inline.h"
#include "db/command.h"
#include "db/transaction.h"
#include "front/acl/directory.h"
#include "front/acl/selectors.h"
#include "front/session/session_private.h"

bool slow_command_keep_key(void *context, struct bytes key)
{
    struct slow_command *out = context;
    slow_word_keep(&out->words[out->word_count++], key);
    return out->word_count - out->first_key < SLOW_KEYS_MAX;
}

void slow_command_keep_transaction(struct slow_command *out, const struct request *exec)
{
    for (size_t i = 0; i < transaction_command_count(exec) && i < SLOW_KEYS_MAX; i++) {
        const struct bytes key = request_peek_key(transaction_command(exec, i));
        if (key.size > 0) {
            (void)slow_command_keep_key(out, key);
        }
    }
    if (out->word_count == 0 && request_first_key(exec).size > 0) {
        (void)slow_command_keep_key(out, request_first_key(exec));
    }
}

void slow_command_of_request(struct slow_command *out, const struct request *request)
{
    *out = (struct slow_command){.op = (uint16_t)request->op,
                                 .arg_count = (uint32_t)request->arg_count + 1};
    if (request->op == OP_EXEC) {
        slow_command_keep_transaction(out, request);
    } else if (op_infos[request->op].keys.first != 0) {
        /* Stops after the first keys. */
        (void)request_all_keys(request, NULL, 0, slow_command_keep_key, out);
    }
}

/* Avoids snprintf, which would cost another 10% under overload, when every request is slow. */
static void copy_name(char out[SLOW_NAME_SIZE], const char *name)
{
    const size_t whole = strlen(name);
    const size_t size = whole < SLOW_NAME_SIZE ? whole : SLOW_NAME_SIZE - 1;
    memcpy(out, name, size);
    out[size] = '\0';
}

void slow_command_name(const struct slow_command *command, char out[SLOW_NAME_SIZE])
{
    const struct command *named = command->parent != NULL ? command->parent : command->command;
    copy_name(out, named != NULL ? named->name : op_infos[command->op].name);
    for (char *at = out; *at != '\0'; at++) {
        *at = (char)(*at >= 'A' && *at <= 'Z' ? *at - 'A' + 'a' : *at);
    }
}

Q_NOINLINE void slow_entry_add(const struct session *session,
                               const struct slow_command *command,
                               const struct node_request *request,
                               uint64_t took_us,
                               const char *client_name)
{
    struct front *front = session->front;
    const struct user *user = session->login.user;
    const struct cluster_keyspace *keyspace =
        node_keyspace(front->node->ctx, request->request.keyspace);
    struct slow_entry *entry = slow_log_add(&front->slow_log, &request->times);
    entry->command = *command;
    entry->took_us = took_us;
    entry->wall_ms = front_wall_ms(front);
    entry->keyspace = keyspace != NULL ? keyspace->id : request->request.keyspace;
    copy_name(entry->user, user != NULL ? user->record.name : USER_DEFAULT);
    copy_name(entry->peer, session->peer);
    copy_name(entry->client, client_name);
}

/* ---- readers ---- */

/* A dropped keyspace is visible only to users who may access all keyspaces. */
static bool has_keyspace(const struct session *reader, keyspace_id id)
{
    const struct cluster_keyspace *keyspace = node_keyspace(reader->front->node->ctx, id);
    const struct user *user = session_user(reader);
    return keyspace != NULL ? session_has_keyspace(reader, keyspace)
                            : user != NULL && user->has_all_keyspaces;
}

bool slow_may_show_key(const struct session *reader, keyspace_id keyspace, struct bytes key)
{
    return !reader->front->checks_access ||
           (has_keyspace(reader, keyspace) &&
            selectors_allow_key(session_user(reader), "get", key, KEY_ACCESS_READ));
}

/* Only the start of a long key is stored, so the user must be allowed to read every key with that
 * prefix. */
static bool may_show_word(const struct session *reader,
                          keyspace_id keyspace,
                          const struct slow_word *word)
{
    if (word->size <= SLOW_WORD_SIZE_MAX || !reader->front->checks_access) {
        return slow_may_show_key(reader, keyspace, slow_word_start(word));
    }
    return has_keyspace(reader, keyspace) &&
           selectors_allow_prefix(session_user(reader), "get", slow_word_start(word));
}

struct slow_command slow_entry_shown(const struct session *reader, const struct slow_entry *entry)
{
    struct slow_command shown = entry->command;
    const bool has_pattern =
        shown.command != NULL && (shown.command->id == CMD_KEYS || shown.command->id == CMD_SCAN);
    for (size_t i = has_pattern ? 0 : shown.first_key; i < shown.word_count; i++) {
        if (!may_show_word(reader, entry->keyspace, &shown.words[i])) {
            slow_word_keep(&shown.words[i], bytes_of_text(SLOW_KEY_HIDDEN));
        }
    }
    return shown;
}
