/* Runs a cross-shard request at its coordinator, on the rows that the workspace has gathered from
 * the shards. */
#include "base/check.h"
#include "base/err.h"
#include "db/command.h"
#include "db/cross_shard/shard_commands.h"
#include "db/cross_shard/workspace_group.h"
#include "db/cross_shard/workspace_private.h"
#include "db/machine/notify.h"
#include "db/out_of_memory.h"
#include "db/parse.h"
#include "db/pubsub/logged_messages.h"
#include "db/transaction.h"
#include "db/types/key/transfer.h"

/* Stands in for counts that the workspace does not know, so that they never reach 0. */
#define MANY ((uint64_t)1 << 40)
/* A script may name new keys for as long as they seem absent, so the keys and pages that one run
 * may miss are limited: WANTS_FIRST, plus WANTS_PER_KEY for each key of the workspace, plus one per
 * BYTES_PER_NAME bytes of request and rows, which could name a key. */
#define WANTS_FIRST    256
#define WANTS_PER_KEY  8
#define BYTES_PER_NAME 2
/* After this many runs with missing keys, the trial stops assuming that such keys are absent. */
#define ABSENT_RUNS_MAX 3

bool request_reaches_all_keys(const struct request *command)
{
    const struct op_info *info = &op_infos[command->op];
    if ((info->flags & COMMAND_IN_MULTI) != 0) {
        return (info->flags & COMMAND_WRITE) != 0;
    }
    return command->a == SORT_READS_ANY_KEY && (command->op == command_rows[CMD_SORT].op ||
                                                command->op == command_rows[CMD_SORT_RO].op);
}

bool request_may_reach_all_keys(const struct request *request, struct bytes *spare)
{
    for (size_t i = 0; request->op == OP_EXEC && i < transaction_command_count(request); i++) {
        struct request command;
        if (request_decode_inner(transaction_command(request, i), &command, spare,
                                 REQUEST_ARGS_MAX) == Q_OK &&
            request_reaches_all_keys(&command)) {
            return true;
        }
    }
    return request_reaches_all_keys(request);
}

static struct request decode_request(const struct workspace *workspace)
{
    struct request request;
    const int err = request_decode(workspace->request, &request, workspace->args);
    Q_CHECK(err == Q_OK);
    return request;
}

struct bytes workspace_destination_name(const struct workspace *workspace)
{
    const struct request request = decode_request(workspace);
    return request.args[request.op == command_rows[CMD_MOVE].op ? 0 : 1];
}

struct request workspace_request(const struct workspace *workspace)
{
    const struct request request = decode_request(workspace);
    if (workspace->destination.keyspace != KEYSPACE_NONE) {
        /* The alias need only differ from the source's name. */
        workspace->args[1] = bytes_of_text(request.args[0].size == 1 ? "to" : ">");
    }
    return request;
}

static struct request command_at(const struct workspace *workspace,
                                 const struct request *exec,
                                 size_t i)
{
    struct request command;
    const int err =
        request_decode_inner(transaction_command(exec, i), &command,
                             workspace->args + exec->arg_count, REQUEST_ARGS_MAX - exec->arg_count);
    Q_CHECK(err == Q_OK); /* request_decode has validated it. */
    return command;
}

/* ---- what a request needs ---- */

static bool add_key(void *workspace, struct bytes key)
{
    (void)workspace_key_of(workspace, key);
    return true;
}

static void note_command(struct workspace *workspace, const struct request *command)
{
    const enum op op = command->op;
    workspace->is_read_only &= !op_writes(op);
    workspace->adds_data |= op_adds_data(op);
    if (op == OP_MGET && workspace->detail == ROWS_WITHOUT_VALUES) {
        workspace->detail = ROWS_WITH_STRINGS;
    } else if (op != OP_MGET && op != OP_MSET && op != OP_DEL && op != OP_EXISTS) {
        workspace->detail = ROWS_WHOLE;
    }
}

static void add_request(struct workspace *workspace)
{
    const struct request request = workspace_request(workspace);
    (void)add_key(workspace, request_first_key(&request));
    (void)request_all_keys(&request, workspace->args + request.arg_count,
                           REQUEST_ARGS_MAX - request.arg_count, add_key, workspace);
    workspace->has_script |= request_has_script(&request);
    workspace->is_read_only &= request.request_id.size == 0 &&
                               !request_watches_absent_keys(&request) &&
                               !request_may_publish(&request);
    if (request.op != OP_EXEC) {
        note_command(workspace, &request);
    }
    for (size_t i = 0; request.op == OP_EXEC && i < transaction_command_count(&request); i++) {
        const struct request command = command_at(workspace, &request, i);
        note_command(workspace, &command);
    }
}

void workspace_init(struct workspace *workspace)
{
    workspace->detail = ROWS_WITHOUT_VALUES;
    workspace->is_read_only = true;
    for (size_t at = 0; workspace_next_request(workspace, &at);) {
        add_request(workspace);
    }
    if (workspace->key_count == 0) {
        add_request(workspace); /* A group without members still needs a home shard. */
    }
    if (workspace->group != NULL) {
        workspace_group_begin(workspace);
    }
}

static void add_watches(struct workspace *workspace,
                        const struct workspace_shard *shard,
                        struct buf *out)
{
    const struct request exec = workspace_request(workspace);
    for (size_t i = 0; exec.op == OP_EXEC && i < (size_t)exec.a; i++) {
        const struct watched watched = transaction_watched(&exec, i);
        uint64_t since = 0;
        if (version_is_absent_since(watched.version) &&
            workspace_key_of(workspace, watched.key)->shard == shard) {
            workspace->has_watch_failed |=
                !absent_since_read(watched.version, shard->group, &since);
            buf_append_uint(out, since, 8);
            buf_append_sized(out, watched.key);
        }
    }
}

void workspace_ask_watches(struct workspace *workspace,
                           const struct workspace_shard *shard,
                           struct buf *out)
{
    for (size_t at = 0; workspace_next_request(workspace, &at);) {
        add_watches(workspace, shard, out);
    }
    workspace->has_checked_watches = true;
}

/* ---- running ---- */

/* Advances the reader past one reply. */
static void skip_reply(struct reader *r)
{
    struct reply_item item;
    for (uint64_t left = 1; left > 0 && reply_read(r, &item); left--) {
        left += reply_child_count(&item);
    }
}

/* Replaces provisional versions in the reply. A reply to a command with REQUEST_SAY_VERSION ends
 * with a version, and each key gets its version from its own shard. */
static void fill_in_versions(struct workspace *workspace,
                             const struct request *exec,
                             hlc_time provisional)
{
    struct buf *reply = &workspace->reply;
    struct reader r = reader_of(buf_bytes(reply));
    struct reply_item item = {0};
    bool has_replies = reply_read(&r, &item) && item.kind == REPLY_ARRAY;
    if ((exec->flags & REQUEST_ALL_OR_NONE) != 0) {
        has_replies = has_replies && item.integer == 1 && reply_read(&r, &item);
    }
    for (size_t i = 0; has_replies && i < transaction_command_count(exec); i++) {
        const struct request command = command_at(workspace, exec, i);
        skip_reply(&r);
        if ((command.flags & REQUEST_SAY_VERSION) == 0) {
            continue;
        }
        uint8_t *version = reply->data + reply->end - reader_left(&r) - sizeof(hlc_time);
        struct reader told = reader_of(bytes_of(version, sizeof(hlc_time)));
        if (read_u64(&told) == provisional) {
            struct writer w = writer_of(version, sizeof(hlc_time));
            write_u64(&w, workspace_key_of(workspace, command.args[0])->shard->state.stamp);
        }
    }
}

/* Replaces each watched "absent since" version by one that matches or never matches, now that the
 * shards have said whether those keys have existed since. */
static void resolve_watches(const struct workspace *workspace, const struct request *exec)
{
    static const uint8_t ABSENT[VERSION_SIZE] = {0};
    static const uint8_t NEVER[VERSION_SIZE] = {1};
    for (size_t i = 0; i < (size_t)exec->a; i++) {
        if (version_is_absent_since(transaction_watched(exec, i).version)) {
            workspace->args[2 + 2 * i] =
                bytes_of(workspace->has_watch_failed ? NEVER : ABSENT, VERSION_SIZE);
        }
    }
}

/* Lets the request give way until slice_end, if it may. */
static void begin_slices(struct workspace *workspace,
                         struct evaluation *evaluation,
                         const struct request *request,
                         struct slice_plan *plan)
{
    /* Renewing the locks during a long run changes its version, so the reply must not show that. */
    if (workspace->group != NULL ||
        request_hides_version(request, workspace->args + request->arg_count,
                              REQUEST_ARGS_MAX - request->arg_count)) {
        evaluation_begin_slices(evaluation, plan);
    }
}

static int apply_with_many_ids(struct workspace *workspace,
                               struct evaluation *evaluation,
                               const struct request *request)
{
    struct slice_plan plan;
    begin_slices(workspace, evaluation, request, &plan);
    const int err = ids_apply_many(evaluation->machine, request, &workspace->reply);
    (void)slice_end(&evaluation->machine->slice); /* The evaluation knows of an interruption. */
    return err;
}

static int operate_without_script(struct workspace *workspace,
                                  struct evaluation *evaluation,
                                  const struct request *request)
{
    struct machine *machine = evaluation->machine;
    struct slice_plan plan;
    begin_slices(workspace, evaluation, request, &plan);
    machine->meter.claim = workspace->claim;
    const uint64_t limit = workspace->destination.value_size_max;
    const size_t start = buf_size(&workspace->reply);
    int err =
        limit != 0 ? key_check_values(machine, request->args[0], limit, &workspace->reply) : Q_OK;
    if (err == Q_OK && buf_size(&workspace->reply) == start) {
        err = machine_operate(machine, request, &workspace->reply);
    }
    (void)slice_end(&machine->slice); /* The evaluation knows of an interruption. */
    machine->meter.claim = 0;
    if (err == Q_OK && request->op == OP_EXEC) {
        fill_in_versions(workspace, request, machine->entry_hlc);
    }
    return err;
}

static int run_request(struct workspace *workspace,
                       struct evaluation *evaluation,
                       const struct request *request)
{
    struct machine *machine = evaluation->machine;
    if (request->op == OP_EXEC) {
        machine->entry_hlc |= WORKSPACE_PROVISIONAL;
        resolve_watches(workspace, request);
    }
    const int err = request_has_script(request)
                        ? evaluate_in_place(evaluation, request, &workspace->reply)
                        : operate_without_script(workspace, evaluation, request);
    workspace->slowest = slowest_command_number(&machine->slowest);
    return err;
}

/* Returns true after replying OOM. */
static bool refuses_out_of_memory(struct workspace *workspace, const struct request *request)
{
    if (!workspace->is_out_of_memory ||
        !request_is_denied_out_of_memory(request, workspace->args + request->arg_count,
                                         REQUEST_ARGS_MAX - request->arg_count)) {
        return false;
    }
    reply_error(&workspace->reply, "OOM", OUT_OF_MEMORY_TEXT);
    return true;
}

int workspace_execute(struct workspace *workspace,
                      struct evaluation *evaluation,
                      const struct request *request)
{
    struct machine *machine = evaluation->machine;
    struct buf *reply = &workspace->reply;
    machine->is_applying = op_writes(request->op);
    if (request->request_id.size == 0) {
        return refuses_out_of_memory(workspace, request)
                   ? Q_OK
                   : run_request(workspace, evaluation, request);
    }
    if (ids_are_many(request)) {
        return refuses_out_of_memory(workspace, request)
                   ? Q_OK
                   : apply_with_many_ids(workspace, evaluation, request);
    }
    bool is_answered = false;
    int err = ids_look_up(machine, request, reply, &is_answered);
    if (err != Q_OK || is_answered || refuses_out_of_memory(workspace, request)) {
        return err;
    }
    err = run_request(workspace, evaluation, request);
    return err == Q_OK ? ids_remember_reply(machine, request, buf_bytes(reply)) : err;
}

/* A flush of no keys would leave no trace, so a foreign shard counts as one hidden key. */
static uint64_t key_count_of(const struct workspace_shard *shard)
{
    return shard->is_foreign ? 1 : shard->state.key_count;
}

static void count_keys(const struct workspace *workspace, struct layout *layout)
{
    layout->key_count = 0;
    for (size_t i = 0; i < workspace->shard_count; i++) {
        const uint64_t count = key_count_of(workspace->shards[i]);
        layout->key_count += count != KEY_COUNT_UNKNOWN ? count : 0;
        layout->counted_to = count != KEY_COUNT_UNKNOWN ? layout->counted_to : 0;
    }
}

static uint64_t sum_hidden_keys(const struct workspace *workspace)
{
    uint64_t sum = 0;
    for (size_t i = 0; workspace->has_all_shards && i < workspace->shard_count; i++) {
        const struct workspace_shard *shard = workspace->shards[i];
        sum += shard->is_hidden || shard->is_foreign ? key_count_of(shard) : 0;
    }
    return sum;
}

/* Reports a conflict under the key's real shard, not under the workspace's group. */
static void note_conflict(void *context, group_id group, struct bytes key, bool is_in_entry)
{
    (void)group;
    const struct workspace *workspace = context;
    workspace->history->note_conflict(workspace->history->context,
                                      workspace->locate(workspace->context, key), key, is_in_entry);
}

static void machine_begin(struct machine *machine,
                          const struct workspace *workspace,
                          struct engine *engine)
{
    *machine =
        (struct machine){.engine = engine,
                         .group = WORKSPACE_GROUP,
                         .args = workspace->args,
                         .caches = workspace->caches,
                         .is_speculative = true,
                         .meter = {.node = workspace->memory, .held = workspace_bytes(workspace)},
                         .follows_version_3 = true,
                         .follows_version_4 = true,
                         .entry_hlc = workspace->shards[0]->state.stamp,
                         .ids = {.is_loaded = true, .rows_end_ms = UINT64_MAX},
                         .meta = {.expiring_count = MANY,
                                  .layout = {.is_on = true,
                                             .key_count = MANY,
                                             .field_expiry_rows = MANY / 2,
                                             .counted_to = KEY_PLACE_END,
                                             .last_id = WORKSPACE_NEW_IDS}}};
    for (size_t i = 0; i < workspace->shard_count; i++) {
        if (workspace->shards[i]->is_foreign) {
            continue;
        }
        if (!workspace->shards[i]->state.admits_id) {
            machine->meta.id_evicted_ms = UINT64_MAX;
        }
        /* With a policy, the rows of collections keep their sizes. */
        if (workspace->shards[i]->state.eviction_policy != 0) {
            machine->meta.layout.eviction_policy = workspace->shards[i]->state.eviction_policy;
        }
    }
    if (workspace->has_all_shards) {
        count_keys(workspace, &machine->meta.layout);
    }
}

static void machine_end(struct machine *machine, struct workspace_scratch *scratch)
{
    (void)notifications_take(machine); /* Empties the notifications for the next run. */
    overlay_clear(&machine->overlay);
    machine_give_back(machine, &scratch->memory);
    machine_deinit(machine);
}

static void begin_trial(struct workspace *workspace)
{
    const struct trial last = workspace->trial;
    workspace->key_run_count += workspace->missed_count > 0;
    workspace->trial = (struct trial){
        .want_count_max = WANTS_FIRST + WANTS_PER_KEY * workspace->key_count +
                          (workspace->request.size + workspace_bytes(workspace)) / BYTES_PER_NAME,
        .looks_ahead = true,
        .is_rerun = workspace->run_count > 0,
        .guesses_keys = last.guesses_keys || last.has_script_failed ||
                        workspace->key_run_count >= ABSENT_RUNS_MAX,
        .note_lookup = workspace_note_lookup,
        .clone = workspace_clone};
    workspace->run_count++;
    workspace->clone_count = 0;
    workspace->missed_count = 0;
    workspace->missed_place = KEY_PLACE_END;
    workspace_forget_wants(workspace);
}

/* A flush that is limited to slots empties whole shards, although the run has seen all keys go.
 * Returns true after replying why that would be wrong. */
static bool refuses_flush(struct workspace *workspace)
{
    const char *why =
        workspace->splits_slots
            ? "with prefix rules one master cannot be flushed alone: use the stand-alone port"
            : NULL;
    for (size_t i = 0; why == NULL && i < workspace->key_count; i++) {
        /* A request without keys has the empty one. */
        if (workspace->keys[i]->shard->is_hidden && workspace->keys[i]->name.size > 0) {
            why = "a transaction or script that flushes one master cannot use another's keys";
        }
    }
    if (why != NULL) {
        buf_clear(&workspace->reply);
        reply_error(&workspace->reply, "CROSSSLOT", "%s; nothing was done", why);
    }
    return why != NULL;
}

static enum run_result finish_run(struct workspace *workspace,
                                  const struct evaluation *evaluation,
                                  uint64_t held_ms)
{
    struct machine *machine = evaluation->machine;
    int err = machine->failure;
    if (workspace->missed_place < KEY_PLACE_END) {
        workspace->listing_count++;
        return RUN_NEEDS_LISTING;
    }
    if (workspace->trial.miss_count > 0) {
        /* Missing keys are loaded before the next run in either case. */
        return buf_size(&workspace->wants) > 0 ? RUN_NEEDS_PAGES : RUN_NEEDS_KEYS;
    }
    const bool changes_all =
        machine->overlay.hidden[0] > 0 || machine->meta.layout.expiry_held_ms != held_ms;
    if ((changes_all || evaluation->is_turned_away) && !workspace->has_all_shards) {
        return RUN_NEEDS_SHARDS;
    }
    if (machine->overlay.hidden[0] > 0 && refuses_flush(workspace)) {
        return RUN_IS_REFUSED;
    }
    if (err == Q_OK && !workspace->is_read_only) {
        err = workspace_collect(workspace, machine, held_ms);
    }
    if (err == METER_WAITS) {
        return RUN_NEEDS_MEMORY;
    }
    if (buf_size(&workspace->wants) > 0) {
        return RUN_NEEDS_PAGES;
    }
    /* A group is split, so that its other members do not wait for a transfer. */
    const bool splits = workspace->group != NULL && workspace->transfers != NULL;
    if (splits || err == Q_ETOOBIG || buf_size(&workspace->reply) > REPLY_SIZE_MAX) {
        return RUN_TOO_BIG;
    }
    return err == Q_OK ? workspace_check_transfers(workspace) : RUN_IS_STALE;
}

enum run_result workspace_run(struct workspace *workspace,
                              struct evaluation *evaluation,
                              struct workspace_scratch *scratch)
{
    if (workspace->detail == ROWS_NONE) {
        return workspace_deal_commands(workspace);
    }
    if (workspace->has_lost_transfers || workspace_is_transferring(workspace)) {
        return workspace->has_lost_transfers ? RUN_IS_STALE : RUN_NEEDS_TRANSFER;
    }
    struct request request = workspace_request(workspace);
    if (workspace_is_too_big(workspace)) {
        return RUN_TOO_BIG;
    }
    const struct workspace_group *group = workspace->group;
    if (!workspace->has_checked_watches &&
        (group != NULL ? group->needs_checks : request_watches_absent_keys(&request))) {
        return RUN_NEEDS_WATCH;
    }
    struct workspace_engine engine;
    workspace_engine_init(&engine, workspace);
    struct machine machine;
    machine_begin(&machine, workspace, &engine.engine);
    const enum run_result timing = workspace_choose_time(workspace, &machine.meta);
    if (timing != RUN_COMPLETE) {
        return timing;
    }
    /* SPOP seeds its choice with the timestamp, which each LOCK raises, so a script keeps the first
     * one. A script never shows that timestamp as a version. */
    workspace->first_stamp = workspace->run_count == 0 ? machine.entry_hlc : workspace->first_stamp;
    machine.entry_hlc = workspace->has_script ? workspace->first_stamp : machine.entry_hlc;
    const uint64_t held_ms = machine.meta.layout.expiry_held_ms;
    if (scratch->notifications == NULL) {
        scratch->notifications = notifications_new();
    }
    machine.notifications = scratch->notifications;
    const struct key_history history = {.context = workspace, .note_conflict = note_conflict};
    machine.history = workspace->history != NULL ? &history : NULL;
    machine_borrow(&machine, &scratch->memory);
    evaluation->machine = &machine;
    evaluation->has_all_shards = workspace->has_all_shards;
    evaluation->slots = workspace->slots;
    evaluation->uncounted_keys = sum_hidden_keys(workspace);
    request.flags &= ~(uint32_t)REQUEST_PACK_ID;
    buf_clear(&workspace->reply);
    begin_trial(workspace);
    machine_fail(&machine, group != NULL ? workspace_group_execute(workspace, evaluation)
                                         : workspace_execute(workspace, evaluation, &request));
    workspace->version =
        op_writes(request.op) ? workspace->shards[0]->state.stamp : machine.met_hlc;
    const enum run_result result = evaluation->usage.is_interrupted
                                       ? RUN_IS_STALE
                                       : finish_run(workspace, evaluation, held_ms);
    machine_end(&machine, scratch);
    evaluation->machine = NULL;
    return result;
}

void workspace_scratch_deinit(struct workspace_scratch *scratch)
{
    notifications_free(scratch->notifications);
    machine_scratch_deinit(&scratch->memory);
}
