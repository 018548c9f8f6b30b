/* FLUSHDB outside a transaction, and FLUSHALL, which empties one keyspace after the other.
 *
 * Each Raft shard is emptied by one log entry. A leaderless keyspace has no total order of writes
 * for such an entry, so its keys are scanned and deleted on all replicas.
 */
#include "db/types/key/flush.h"

#include "base/os/heap.h"
#include "front/resp/causal.h"
#include "front/resp/handlers.h"
#include "front/resp/session.h"
#include "node/router/request/keyspaces.h"

#define PAGE_COUNT 128

struct flushing {
    struct resp_task base;
    struct node *node;
    struct token *token; /* Borrowed: the session's. */
    struct node_request request;
    struct buf answer;
    int64_t cursor;  /* SCAN cursor in a leaderless keyspace. */
    bool has_erased; /* Some keys have already been deleted. */
    bool is_asking;  /* A reply that comes during the submit call is handled after it. */
    bool is_of_restore;
    size_t done;
    size_t count;
    keyspace_id keyspaces[];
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
    flushing->request = (struct node_request){.request = request,
                                              .token = flushing->token,
                                              .is_of_restore = flushing->is_of_restore,
                                              .done = on_answer,
                                              .owner = flushing};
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

/* FLUSHALL covers the keyspaces that SELECT can reach. That includes provisional ones, which seem
 * unwritten: this node's map may predate their first write. A keyspace that is being restored has
 * no keys yet, as far as clients can tell. */
static bool is_wanted(const struct call *call,
                      const struct cluster_keyspace *keyspace,
                      bool is_rest)
{
    if (keyspace->id == call->keyspace->id) {
        return !is_rest;
    }
    return call->command->id == CMD_FLUSHALL && keyspace->number != CLUSTER_NUMBER_NONE &&
           restore_mark_find(node_map(call->resp->session->front->node->ctx), keyspace) == NULL;
}

/* `is_rest`: the selected keyspace has been emptied already. */
static struct resp_task *new_flush_task(struct call *call, bool is_rest)
{
    if (!call_has_no_options(call) || !call_may_use(call, call->keyspace)) {
        return NULL;
    }
    if (!flush_takes_arguments(call->args + 1, call->arg_count - 1)) {
        (void)call_syntax_error(call);
        return NULL;
    }
    struct node *node = call->resp->session->front->node;
    const size_t count = node_keyspace_count(node->ctx);
    struct flushing *flushing = heap_alloc(sizeof *flushing + count * sizeof(keyspace_id));
    for (size_t i = 0; i < count; i++) {
        const struct cluster_keyspace *keyspace = node_keyspace_at(node->ctx, i);
        if (!is_wanted(call, keyspace, is_rest)) {
            continue;
        }
        if (keyspace->next_count > 0) {
            resp_print_error_format(call->out, is_rest ? "ERR" : "TRYAGAIN",
                                    "keyspace '%s' is being resharded; %s", keyspace->name.text,
                                    is_rest ? "only the selected database was emptied"
                                            : "nothing was done");
            free_flushing(flushing);
            return NULL;
        }
        flushing->keyspaces[flushing->count++] = keyspace->id;
    }
    flushing->base =
        (struct resp_task){.run = run, .abandon = abandon, .runs_alone = true, .writes_keys = true};
    flushing->node = node;
    flushing->has_erased = is_rest;
    flushing->is_of_restore = call_is_of_restore(call);
    flushing->token = resp_causal_token(call->resp);
    return &flushing->base;
}

struct resp_task *start_flush(struct call *call)
{
    return new_flush_task(call, false);
}

struct resp_task *start_flush_others(struct call *call)
{
    return new_flush_task(call, true);
}
