#include "db/cross_shard/shard_commands.h"

#include "base/err.h"
#include "base/mark.h"
#include "db/command.h"
#include "db/cross_shard/participant.h"
#include "db/cross_shard/workspace_group.h"
#include "db/cross_shard/workspace_private.h"
#include "db/fingerprint.h"
#include "db/transaction.h"

/* The arguments of the enclosing DECIDE_COMMANDS. */
#define OUTER_ARGS 3

bool request_has_short_reply(const struct request *request)
{
    static const enum op OPS[] = {OP_SET,         OP_HSET,        OP_RPUSH,   OP_LPUSH, OP_INCRBY,
                                  OP_EXPIRE,      OP_DEL,         OP_SADD,    OP_SREM,  OP_HDEL,
                                  OP_HINCRBY,     OP_MSET,        OP_PERSIST, OP_LTRIM, OP_APPEND,
                                  OP_INCRBYFLOAT, OP_HINCRBYFLOAT};
    static const enum command_id COMMANDS[] = {CMD_ZADD,  CMD_ZINCRBY, CMD_ZREM,   CMD_XADD,
                                               CMD_PFADD, CMD_XACK,    CMD_SETBIT, CMD_GEOADD};
    for (size_t i = 0; i < sizeof OPS / sizeof *OPS; i++) {
        if (request->op == OPS[i]) {
            return (request->flags & REQUEST_RETURN_OLD) == 0;
        }
    }
    for (size_t i = 0; i < sizeof COMMANDS / sizeof *COMMANDS; i++) {
        if (request->op == command_rows[COMMANDS[i]].op) {
            return true;
        }
    }
    return false;
}

/* ---- in a shard ---- */

/* Returns false for anything but a write of named keys. */
static bool read_command(struct machine *machine, struct reader *r, struct request *out)
{
    const struct bytes encoded = command_list_next(r);
    /* An argument takes a byte at least, so this size bounds their number. */
    return encoded.size <= REQUEST_ARGS_MAX - OUTER_ARGS &&
           request_decode(encoded, out, machine->args + OUTER_ARGS) == Q_OK && op_writes(out->op) &&
           transaction_takes(out->op) &&
           !op_has(out->op, COMMAND_IN_MULTI | COMMAND_MAY_HAVE_SCRIPT);
}

bool shard_commands_are_admitted(struct machine *machine, struct bytes commands)
{
    if (machine->ownership.tables == NULL && !machine->has_locks) {
        return true;
    }
    struct buf refusal = {0};
    bool are_admitted = true;
    for (struct reader r = reader_of(commands); are_admitted && reader_left(&r) > 0;) {
        struct request command;
        are_admitted =
            read_command(machine, &r, &command) && machine_admits(machine, &command, &refusal);
    }
    buf_deinit(&refusal);
    return are_admitted;
}

/* The answer has the entry's timestamp u64, and then each reply with a size u32. */
int shard_commands_apply(struct machine *machine, struct bytes commands, struct buf *reply)
{
    Q_MARK(GROUP_OF_COMMANDS);
    const size_t start = answer_begin(reply, ANSWER_OK);
    buf_append_uint(reply, machine->entry_hlc, 8);
    const size_t first = machine->overlay.operation_count;
    machine->shares_version = true;
    int err = Q_OK;
    for (struct reader r = reader_of(commands); err == Q_OK && reader_left(&r) > 0;) {
        const size_t own = sized_begin(reply);
        struct request command;
        if (read_command(machine, &r, &command)) {
            machine->follows_version_4 = command.follows_version_4;
            command.fingerprint =
                command.request_id.size > 0 ? request_fingerprint(&command, NULL) : 0;
            err = command.request_id.size == 0 ? machine_operate(machine, &command, reply)
                                               : ids_apply_once(machine, &command, reply);
        } else {
            reply_error(reply, "ERR", "this request is malformed; nothing was done");
        }
        sized_end(reply, own);
        overlay_recycle(&machine->overlay, first);
    }
    machine->shares_version = false;
    answer_end(reply, start);
    return err;
}

bool request_has_commands(const struct request *request, struct attempt_id *out_attempt)
{
    if ((request->op != OP_DECIDE_COMMANDS && request->op != OP_COMMIT) ||
        request->args[1].size == 0 || request->args[1].data[0] != WRITES_COMMANDS) {
        return false;
    }
    struct reader r = reader_of(request->args[0]);
    *out_attempt = attempt_id_read(&r);
    return true;
}

bool answer_has_replies(struct bytes reply)
{
    struct reader r = reader_of(reply);
    struct reply_item item;
    return reply_read(&r, &item) && item.kind == REPLY_BULK && item.bytes.size > 1 &&
           item.bytes.data[0] == ANSWER_OK;
}

/* ---- at the coordinator ---- */

struct member_keys {
    struct workspace *workspace;
    const struct request *request;
    struct workspace_key *first;
    bool is_hindered;
};

/* Whether the write may remove a stream's entries. */
static bool may_remove_entries(const struct request *write)
{
    if (write->op == OP_EXPIRE) {
        return write->a <= 0 || (write->flags & REQUEST_ABSOLUTE) != 0;
    }
    if (write->op != command_rows[CMD_XADD].op) {
        return write->op == OP_DEL || write->op == OP_SET || write->op == OP_MSET;
    }
    const struct bytes word = write->args[bytes_equal_word(write->args[1], "NOMKSTREAM") ? 2 : 1];
    return bytes_equal_word(word, "MAXLEN") || bytes_equal_word(word, "MINID");
}

/* Adds one of a member's keys. Returns false if it is in another shard than the first. */
static bool add_key(void *context, struct bytes name)
{
    struct member_keys *keys = context;
    struct workspace_key *key = workspace_key_of(keys->workspace, name);
    keys->first = keys->first != NULL ? keys->first : key;
    keys->is_hindered |=
        key->has_shown_version || (key->has_new_entry && may_remove_entries(keys->request));
    return key->shard == keys->first->shard;
}

/* Returns false if the shard's entry has no room for the request's id. The ids of one millisecond
 * share a row, except those of writes to several keys. */
static bool admit_id(struct workspace_shard *shard, const struct request *write)
{
    const struct bytes id = write->request_id;
    const uint64_t ms = id_key_of(0, id).ms;
    if (shard->id_rows == 0 || ms < id_key_of(0, shard->oldest_id).ms) {
        shard->oldest_id = id;
    }
    shard->id_rows += shard->id_rows == 0 || ms != shard->last_id_ms || ids_are_many(write);
    shard->last_id_ms = ids_are_many(write) ? 0 : ms;
    return shard->id_rows <= IDS_PER_ENTRY;
}

/* All writes of an entry share a version, and blocked readers see only its final rows. So a member
 * waits for the next group if an earlier one shows the version of its key, or has added a stream
 * entry that it may remove. Returns the member's first key, or NULL if it is left out. */
static struct workspace_key *add_member(struct workspace *workspace,
                                        struct workspace_member *member)
{
    const struct request request = workspace_request(workspace);
    struct member_keys keys = {.workspace = workspace, .request = &request};
    if (!request_all_keys(&request, NULL, 0, add_key, &keys)) {
        member->state = MEMBER_EXPELLED; /* A reshard has separated its keys. */
        return NULL;
    }
    struct workspace_key *key = keys.first;
    if (keys.is_hindered || (request.request_id.size > 0 && !admit_id(key->shard, &request))) {
        member->state = MEMBER_DEFERRED;
        return NULL;
    }
    member->shard = key->shard->group;
    workspace->adds_data |= op_adds_data(request.op);
    key->has_shown_version = member->shows_version;
    key->has_new_entry |= request.op == command_rows[CMD_XADD].op;
    key->command_count++;
    return key;
}

/* Defers the member if it is withdrawn, or if the one that it follows is left out. */
static bool stays_in(struct workspace_member *member)
{
    if (member->is_withdrawn || (member->follows && member[-1].state != MEMBER_INCLUDED)) {
        member->state = MEMBER_DEFERRED;
    }
    return member->state == MEMBER_INCLUDED;
}

void workspace_init_commands(struct workspace *workspace, bool locks_home)
{
    workspace->detail = ROWS_NONE;
    struct workspace_key *busiest = NULL;
    for (size_t at = 0; workspace_next_request(workspace, &at);) {
        struct workspace_member *member = &workspace->group->members[at - 1];
        struct workspace_key *key = stays_in(member) ? add_member(workspace, member) : NULL;
        if (key != NULL && (busiest == NULL || key->command_count > busiest->command_count)) {
            busiest = key;
        }
    }
    if (busiest == NULL) {
        /* A group without members still needs a home shard. */
        const struct request request = workspace_request(workspace);
        busiest = workspace_key_of(workspace, request_first_key(&request));
    }
    struct workspace_shard *home = busiest->shard;
    workspace_make_home(workspace, home);
    home->skips_lock = !locks_home;
    home->is_loaded = !locks_home;
    home->first_missing = locks_home ? home->keys : NULL;
}

/* Most commands are logged twice, so they leave out what the shard does not need or can compute. */
static void append_command(struct buf *out, struct request request)
{
    request.origin = (struct request_origin){0};
    request.token = bytes_of(NULL, 0);
    request.fingerprint = 0;
    command_list_add(out, &request);
}

enum run_result workspace_deal_commands(struct workspace *workspace)
{
    for (size_t i = 0; i < workspace->shard_count; i++) {
        buf_clear(&workspace->shards[i]->changes);
        buf_clear(&workspace->shards[i]->writes);
    }
    for (size_t at = 0; workspace_next_request(workspace, &at);) {
        struct workspace_member *member = &workspace->group->members[at - 1];
        if (stays_in(member)) {
            append_command(&workspace_shard_of(workspace, member->shard)->changes,
                           workspace_request(workspace));
        }
    }
    /* Without a lock, only its commands show that a reshard is not about to remove the home. */
    if (workspace->shards[0]->skips_lock && buf_size(&workspace->shards[0]->changes) == 0) {
        return RUN_IS_STALE;
    }
    size_t size = 0;
    for (size_t i = 0; i < workspace->shard_count; i++) {
        struct workspace_shard *shard = workspace->shards[i];
        write_set_write(&shard->writes, &(struct write_set){.flags = WRITES_COMMANDS,
                                                            .changes = buf_bytes(&shard->changes)});
        size += buf_size(&shard->writes);
    }
    /* A group that is refused falls apart, and each member gets its own answer, such as OOM. */
    const bool is_refused = workspace->is_out_of_memory && workspace->adds_data;
    return is_refused || size > workspace_writes_max(workspace) ? RUN_TOO_BIG : RUN_COMPLETE;
}

void workspace_take_replies(const struct workspace *workspace,
                            const struct workspace_shard *shard,
                            struct bytes answer)
{
    struct reader r = reader_of(answer);
    const hlc_time version = read_u64(&r);
    for (size_t i = 0; i < workspace->group->member_count && reader_left(&r) > 0; i++) {
        struct workspace_member *member = &workspace->group->members[i];
        if (member->state == MEMBER_INCLUDED && member->shard == shard->group) {
            member->version = version;
            buf_append(&member->reply, read_sized(&r));
        }
    }
}
