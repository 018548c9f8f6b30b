/* FLUSHDB and FLUSHALL outside a transaction.
 *
 * One transaction across shards empties all Raft keyspaces concerned. A leaderless keyspace has no
 * total order of writes, so afterwards its keys are scanned and deleted on all replicas.
 */
#include "db/types/key/flush.h"

#include "base/os/heap.h"
#include "front/resp/causal.h"
#include "front/resp/cluster/topology.h"
#include "front/resp/handlers.h"
#include "front/resp/session.h"
#include "node/router/request/keyspaces.h"

#define PAGE_COUNT 128

struct flushing {
    struct resp_task base;
    struct node *node;
    struct token *token;          /* Borrowed: the session's. */
    const struct slot_set *slots; /* Borrowed; NULL = all. */
    struct node_request request;
    struct buf answer;
    int64_t cursor;  /* SCAN cursor in a leaderless keyspace. */
    bool has_erased; /* Some keys have already been deleted. */
    bool is_asking;  /* A reply that comes during the submit call is handled after it. */
    bool is_of_restore;
    bool is_of_all; /* FLUSHALL. */
    size_t done;
    size_t count;
    keyspace_id keyspaces[]; /* At most one Raft keyspace, and then the leaderless ones. */
};

static void free_flushing(struct flushing *flushing)
{
    buf_deinit(&flushing->answer);
    heap_free(flushing);
}

static void abandon(struct resp_task *base)
{
    struct flushing *flushing = LIST_ITEM(base, struct flushing, base);
    router_cancel(flushing->node->router, &flushing->request);
    free_flushing(flushing);
}

static void end_flush(struct flushing *flushing, struct bytes error)
{
    struct buf out = {0};
    if (error.size == 0) {
        resp_print_ok(&out);
    } else if (flushing->has_erased) {
        resp_print_error_format(&out, "OUTCOMEUNKNOWN",
                                "- only some keys were removed; repeat the command (%.*s)",
                                (int)error.size, (const char *)error.data);
    } else {
        resp_print_error(&out, error);
    }
    resp_task_ended(&flushing->base, buf_bytes(&out));
    buf_deinit(&out);
    free_flushing(flushing);
}

static void on_answer(struct node_request *request, struct bytes reply);

static void submit_request(struct flushing *flushing, struct request request)
{
    request.keyspace = flushing->keyspaces[flushing->done];
    flushing->request =
        (struct node_request){.request = request,
                              .flushes_all = flushing->is_of_all && request.op == flush_op(),
                              .slots = flushing->slots,
                              .token = flushing->token,
                              .is_of_restore = flushing->is_of_restore,
                              .done = on_answer,
                              .owner = flushing};
    if (request.op == flush_op()) {
        flushing->request.pipeline = &flushing->base.slot->resp->session->pipeline;
    }
    flushing->is_asking = true;
    router_submit(flushing->node->router, &flushing->request);
    flushing->is_asking = false;
}

/* Takes the cursor from a SCAN page, and deletes its keys. Returns false if the page has no
 * keys. */
static bool delete_page(struct flushing *flushing, struct bytes page)
{
    struct reader r = reader_of(page);
    struct reply_item item = {0};
    (void)reply_read(&r, &item);
    if (!reply_read(&r, &item) || !bytes_to_int64(item.bytes, &flushing->cursor)) {
        flushing->cursor = 0;
    }
    if (!reply_read(&r, &item) || item.integer <= 0) {
        return false;
    }
    const size_t count_max = (size_t)item.integer;
    struct bytes *keys = heap_alloc_raw(count_max * sizeof *keys);
    size_t count = 0;
    while (count < count_max && reply_read(&r, &item)) {
        keys[count++] = item.bytes;
    }
    flushing->base.writes_leaderless = true;
    submit_request(
        flushing,
        (struct request){.op = OP_DEL, .level = LEVEL_ALL, .args = keys, .arg_count = count});
    heap_free(keys);
    return true;
}

/* Takes the next step after `answer`, which is empty at first. Returns false if the flush has
 * ended. */
static bool take_step(struct flushing *flushing, struct bytes answer)
{
    if (reply_error_text(answer).size > 0) {
        end_flush(flushing, reply_error_text(answer));
        return false;
    }
    if (answer.size > 0) {
        const bool is_page = flushing->request.request.op == OP_SCAN;
        if (is_page && delete_page(flushing, answer)) {
            return true;
        }
        if (flushing->request.request.op == flush_op()) {
            written_note(&flushing->base.slot->resp->written, flushing->node->ctx,
                         &flushing->request, CLUSTER_LEVEL_LINEARIZABLE);
        }
        flushing->has_erased |= !is_page;
        flushing->done += flushing->cursor == 0;
    }
    for (; flushing->done < flushing->count; flushing->done++) {
        const struct cluster_keyspace *keyspace =
            node_keyspace(flushing->node->ctx, flushing->keyspaces[flushing->done]);
        if (keyspace != NULL && keyspace->engine == CLUSTER_ENGINE_RAFT) {
            submit_request(flushing, (struct request){.op = flush_op()});
            return true;
        }
        if (keyspace != NULL) {
            submit_request(flushing, (struct request){.op = OP_SCAN,
                                                      .level = LEVEL_ALL,
                                                      .a = flushing->cursor,
                                                      .b = PAGE_COUNT});
            return true;
        }
        flushing->cursor = 0; /* The keyspace was dropped. */
    }
    end_flush(flushing, (struct bytes){0});
    return false;
}

/* Takes steps for as long as replies come at once. */
static void advance_flush(struct flushing *flushing)
{
    bool is_answered = true;
    while (is_answered) {
        struct buf answer = buf_take_spare(&flushing->answer);
        is_answered = take_step(flushing, buf_bytes(&answer)) && buf_size(&flushing->answer) > 0;
        buf_deinit(&answer);
    }
}

static void on_answer(struct node_request *request, struct bytes reply)
{
    struct flushing *flushing = request->owner;
    buf_append(&flushing->answer, reply);
    if (!flushing->is_asking) {
        advance_flush(flushing);
    }
}

static void run(struct resp_task *base)
{
    advance_flush(LIST_ITEM(base, struct flushing, base));
}

/* FLUSHALL covers the keyspaces that SELECT can reach. One that is being restored has no keys yet,
 * as far as clients can tell. */
static const struct cluster_keyspace *next_database(const struct call *call, size_t *at)
{
    const struct node_context *ctx = call->resp->session->front->node->ctx;
    while (*at < node_keyspace_count(ctx)) {
        const struct cluster_keyspace *keyspace = node_keyspace_at(ctx, (*at)++);
        if (keyspace->id == call->keyspace->id ||
            (keyspace->number != CLUSTER_NUMBER_NONE &&
             restore_mark_find(node_map(ctx), keyspace) == NULL)) {
            return keyspace;
        }
    }
    return NULL;
}

bool flushall_meets_leaderless(const struct call *call)
{
    size_t at = 0;
    const struct cluster_keyspace *keyspace = next_database(call, &at);
    while (keyspace != NULL && keyspace->engine == CLUSTER_ENGINE_RAFT) {
        keyspace = next_database(call, &at);
    }
    return keyspace != NULL;
}

/* Returns false after printing an error. */
static bool add_keyspace(struct flushing *flushing,
                         struct call *call,
                         const struct cluster_keyspace *keyspace)
{
    if (keyspace->engine != CLUSTER_ENGINE_RAFT && keyspace->next_count > 0) {
        resp_print_error_format(call->out, "TRYAGAIN",
                                "keyspace '%s' is being resharded; nothing was done",
                                keyspace->name.text);
        return false;
    }
    if (keyspace->engine != CLUSTER_ENGINE_RAFT) {
        flushing->keyspaces[flushing->count++] = keyspace->id;
    } else if (flushing->done > 0 || keyspace->id == call->keyspace->id) {
        flushing->keyspaces[0] = keyspace->id;
        flushing->done = 0;
    }
    return true;
}

struct resp_task *start_flush(struct call *call)
{
    if (!call_has_no_options(call) || !call_may_use(call, call->keyspace)) {
        return NULL;
    }
    if (!flush_takes_arguments(call->args + 1, call->arg_count - 1)) {
        (void)call_syntax_error(call);
        return NULL;
    }
    struct node *node = call->resp->session->front->node;
    const size_t room = 1 + node_keyspace_count(node->ctx);
    struct flushing *flushing = heap_alloc(sizeof *flushing + room * sizeof(keyspace_id));
    /* The first place stays unused unless there is a Raft keyspace. */
    flushing->done = 1;
    flushing->count = 1;
    flushing->is_of_all = call->command->id == CMD_FLUSHALL;
    size_t at = 0;
    for (const struct cluster_keyspace *keyspace = next_database(call, &at); keyspace != NULL;
         keyspace = next_database(call, &at)) {
        if ((flushing->is_of_all || keyspace->id == call->keyspace->id) &&
            !add_keyspace(flushing, call, keyspace)) {
            free_flushing(flushing);
            return NULL;
        }
    }
    flushing->base =
        (struct resp_task){.run = run, .abandon = abandon, .runs_alone = true, .writes_keys = true};
    flushing->node = node;
    flushing->slots = topology_slots(call->resp);
    flushing->is_of_restore = call_is_of_restore(call);
    flushing->token = resp_causal_token(call->resp);
    return &flushing->base;
}
