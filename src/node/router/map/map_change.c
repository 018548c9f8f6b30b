#include "node/router/map/map_change.h"

#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/router/map/private.h"
#include "node/router/request/requests.h"
#include "node/router/request/router_state.h"

#include <stdio.h>

/* The delay between attempts, about the length of an election. */
#define AGAIN_MS 100

static void request_done(struct node_request *request, struct bytes reply);

/* ---- completion ---- */

/* The caller has set change->text. */
static void finish_change(struct map_change *change, int result)
{
    change->result = result;
    change->router = NULL;
    list_remove(&change->link);
    buf_deinit(&change->command);
    change->done(change);
}

/* Writes the ids of group 0's voters, e.g. "1, 2, 3". */
static void name_voters(const struct node_context *ctx, char *out, size_t size)
{
    const struct cluster_members *voters = &ctx->view.map->root.replicas;
    size_t used = 0;
    out[0] = '\0';
    for (size_t i = 0; i < voters->count && used < size; i++) {
        const int added =
            snprintf(out + used, size - used, "%s%u", i > 0 ? ", " : "", voters->nodes[i]);
        used += added > 0 ? (size_t)added : 0;
    }
}

/* Fails the change because its time is up, or the node stops. */
static void abandon_change(struct map_change *change)
{
    char voters[128];
    name_voters(change->router->ctx, voters, sizeof voters);
    if (change->in_doubt) {
        Q_MARK(MAP_CHANGE_IN_DOUBT);
        (void)snprintf(change->text, sizeof change->text,
                       "a change of the map needs a majority of nodes %s, and none confirmed this "
                       "one within %u ms: it may or may not take effect; look at the cluster map "
                       "before you try again",
                       voters, change->timeout_ms);
        finish_change(change, Q_EUNKNOWN);
        return;
    }
    (void)snprintf(change->text, sizeof change->text,
                   "a change of the map needs a majority of nodes %s, and no leader of theirs was "
                   "found within %u ms: nothing was done; start those that are down, or mend the "
                   "network between them, and try again",
                   voters, change->timeout_ms);
    finish_change(change, Q_EUNAVAILABLE);
}

static void refuse_change(struct map_change *change, int result, struct bytes text)
{
    /* A retry may be refused because the attempt in doubt has taken effect. */
    static const char DOUBT[] = "an earlier try of this change may or may not have taken effect; "
                                "look at the cluster map (the last try was answered: ";
    (void)snprintf(change->text, sizeof change->text, "%s%.*s%s", change->in_doubt ? DOUBT : "",
                   (int)text.size, (const char *)text.data, change->in_doubt ? ")" : "");
    finish_change(change, change->in_doubt ? Q_EUNKNOWN : result);
}

/* ---- attempts ---- */

static void submit_change(struct map_change *change)
{
    struct router *router = change->router;
    const struct bytes args[] = {buf_bytes(&change->command)};
    change->request.request = (struct request){.op = OP_MAP_CHANGE, .args = args, .arg_count = 1};
    change->request.timeout_ms = (uint32_t)(change->deadline_ms - router->ctx->now_ms);
    change->request.done = request_done;
    change->request.is_part = false;
    request_submit_queued(router, &change->request, CLUSTER_GROUP_ROOT);
}

static void retry_change(struct map_change *change)
{
    struct router *router = change->router;
    Q_MARK(MAP_CHANGE_AGAIN);
    if (list_is_empty(&router->map_changes->retries)) {
        router->map_changes->retry_at_ms = router->ctx->now_ms + AGAIN_MS;
    }
    list_append(&router->map_changes->retries, &change->link);
}

static void take_answer(struct map_change *change, struct reader *r)
{
    struct reply_item id = {.kind = REPLY_NIL};
    struct reply_item version = {.kind = REPLY_NIL};
    if (!reply_read(r, &id) || !reply_read(r, &version) || id.kind != REPLY_INTEGER ||
        version.kind != REPLY_INTEGER) {
        (void)snprintf(change->text, sizeof change->text,
                       "the leader answered in a way this version does not understand; look at "
                       "the cluster map");
        finish_change(change, Q_EUNKNOWN);
        return;
    }
    change->id = (uint32_t)id.integer;
    change->version = (uint64_t)version.integer;
    change->text[0] = '\0';
    finish_change(change, Q_OK);
}

/* If `text` begins with the word `prefix`, removes that word and returns true. */
static bool takes_prefix(struct bytes *text, const char *prefix)
{
    const struct bytes wanted = bytes_of_text(prefix);
    if (text->size <= wanted.size || memcmp(text->data, wanted.data, wanted.size) != 0 ||
        text->data[wanted.size] != ' ') {
        return false;
    }
    *text = bytes_of(text->data + wanted.size + 1, text->size - wanted.size - 1);
    return true;
}

static void request_done(struct node_request *request, struct bytes reply)
{
    struct map_change *change = LIST_ITEM(request, struct map_change, request);
    struct node_context *ctx = change->router->ctx;
    struct reader r = reader_of(reply);
    struct reply_item item = {.kind = REPLY_NIL};
    if (!reply_read(&r, &item) || item.kind != REPLY_ERROR) {
        take_answer(change, &r);
        return;
    }
    struct bytes text = item.bytes;
    if (takes_prefix(&text, "STALE")) {
        refuse_change(change, Q_ESTALE, text);
    } else if (takes_prefix(&text, "REFUSED") || takes_prefix(&text, "ERR")) {
        refuse_change(change, Q_EINVAL, text);
    } else {
        /* OUTCOMEUNKNOWN, or an error after which nothing was done: CLUSTERDOWN, BUSY, TRYAGAIN. */
        change->in_doubt |= request->error == ERROR_OUTCOMEUNKNOWN;
        if (ctx->failure == Q_OK && ctx->now_ms + AGAIN_MS < change->deadline_ms) {
            retry_change(change);
        } else {
            abandon_change(change);
        }
    }
}

void router_change_map(struct router *router,
                       struct map_change *change,
                       const struct cluster_command *command,
                       uint32_t timeout_ms)
{
    Q_CHECK(change->done != NULL && change->router == NULL);
    router->ctx->now_ms = router->ctx->env->monotonic_ms(router->ctx->env->context);
    change->router = router;
    change->result = Q_EUNKNOWN;
    change->id = 0;
    change->version = 0;
    change->text[0] = '\0';
    change->in_doubt = false;
    change->timeout_ms =
        timeout_ms == 0 || timeout_ms > MAP_CHANGE_MS_MAX ? MAP_CHANGE_MS_MAX : timeout_ms;
    change->deadline_ms = router->ctx->now_ms + change->timeout_ms;
    list_init(&change->link);
    change->request = (struct node_request){0};
    if (groups_route(router->groups, CLUSTER_GROUP_ROOT) == NULL || !router->ctx->booted) {
        (void)snprintf(change->text, sizeof change->text,
                       "this node does not know its cluster yet, nothing was done; /status says "
                       "what it waits for");
        finish_change(change, Q_EUNAVAILABLE);
        return;
    }
    const size_t size = CLUSTER_COMMAND_HEAD_MAX + command->splits.size + command->seats.size;
    struct writer w = writer_of(buf_reserve(&change->command, size), size);
    cluster_command_write(&w, command);
    Q_CHECK(!w.failed);
    buf_added(&change->command, writer_size(&w));
    /* Once committed, a command that cannot be decoded would stop every replica of the map. */
    struct cluster_command decoded;
    if (cluster_command_read(buf_bytes(&change->command), &decoded) != Q_OK) {
        refuse_change(change, Q_EINVAL, bytes_of_text("this is no command for the cluster map"));
        return;
    }
    submit_change(change);
}

void router_change_map_cancel(struct router *router, struct map_change *change)
{
    if (change->router == NULL) {
        return;
    }
    Q_CHECK(change->router == router);
    router_cancel(router, &change->request);
    list_remove(&change->link);
    buf_deinit(&change->command);
    change->router = NULL;
}

/* ---- the node's turn ---- */

void map_changes_init(struct router *router)
{
    router->map_changes = heap_alloc(sizeof *router->map_changes);
    list_init(&router->map_changes->retries);
}

void map_changes_deinit(struct router *router)
{
    heap_free(router->map_changes);
}

void map_change_turn(struct router *router)
{
    cross_slot_turn(router);
    if (list_is_empty(&router->map_changes->retries) ||
        router->ctx->now_ms < router->map_changes->retry_at_ms) {
        return;
    }
    /* Detach the list first: changes that fail again wait for a later turn. */
    struct list due;
    list_take_all(&due, &router->map_changes->retries);
    struct list *link = list_first(&due);
    while (link != NULL) {
        struct map_change *change = LIST_ITEM(link, struct map_change, link);
        list_remove(link);
        if (router->ctx->now_ms < change->deadline_ms) {
            submit_change(change);
        } else {
            abandon_change(change);
        }
        link = list_first(&due);
    }
}

uint64_t map_change_deadline(const struct router *router)
{
    return list_is_empty(&router->map_changes->retries) ? UINT64_MAX
                                                        : router->map_changes->retry_at_ms;
}

void map_change_stop(struct router *router)
{
    struct list *link = list_first(&router->map_changes->retries);
    while (link != NULL) {
        abandon_change(LIST_ITEM(link, struct map_change, link));
        link = list_first(&router->map_changes->retries);
    }
}
