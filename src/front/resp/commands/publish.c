#include "front/resp/commands/publish.h"

#include "base/hash.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "db/pubsub/logged_messages.h"
#include "front/pubsub/inbox.h"
#include "front/resp/cluster/sentinel.h"
#include "front/resp/handlers.h"
#include "front/resp/observe.h"
#include "front/resp/session.h"
#include "node/links/broadcast.h"

/* One publication under way. */
struct delivery {
    struct broadcast broadcast;
    struct publishing *publishing;
    uint64_t receivers;
    size_t node_count; /* Nodes that have it, including this one. */
    bool is_open;
};

struct publishing {
    struct resp_task base;
    struct front *front;
    struct buf text; /* Owned: the publication, or the reply that contains the publications. */
    void (*finish)(struct publishing *publishing);
    size_t open_count; /* Pending broadcasts, plus one while they are being sent. */
    size_t count;
    bool pauses_pipeline;
    struct delivery deliveries[];
};

static void close_one(struct publishing *publishing)
{
    if (--publishing->open_count == 0) {
        publishing->finish(publishing);
        buf_deinit(&publishing->text);
        heap_free(publishing);
    }
}

static void on_answer(struct broadcast *broadcast, struct bytes answer)
{
    struct reader r = reader_of(answer);
    struct delivery *delivery = LIST_ITEM(broadcast, struct delivery, broadcast);
    delivery->receivers += read_u64(&r);
    delivery->node_count++;
}

static bool is_unconfirmed(const struct broadcast *broadcast)
{
    return broadcast_missing_node(broadcast) != NODE_NONE;
}

static void on_done(struct broadcast *broadcast)
{
    struct delivery *delivery = LIST_ITEM(broadcast, struct delivery, broadcast);
    delivery->is_open = false;
    delivery->publishing->front->unconfirmed_messages += is_unconfirmed(broadcast);
    delivery->publishing->base.slot->resp->has_unconfirmed = is_unconfirmed(broadcast);
    close_one(delivery->publishing);
}

static void send(struct publishing *publishing, size_t place, struct bytes publication)
{
    struct delivery *delivery = &publishing->deliveries[place];
    *delivery = (struct delivery){.broadcast = {.answered = on_answer, .done = on_done},
                                  .publishing = publishing,
                                  .is_open = true};
    publishing->open_count++;
    links_broadcast(publishing->front->node->links, &delivery->broadcast, publication);
}

static void abandon(struct resp_task *base)
{
    struct publishing *publishing = LIST_ITEM(base, struct publishing, base);
    for (size_t i = 0; i < publishing->count; i++) {
        if (publishing->deliveries[i].is_open) {
            links_broadcast_cancel(publishing->front->node->links,
                                   &publishing->deliveries[i].broadcast);
        }
    }
    buf_deinit(&publishing->text);
    heap_free(publishing);
}

static struct publishing *publishing_new(const struct resp_session *resp, size_t count)
{
    struct publishing *publishing =
        heap_alloc(sizeof *publishing + count * sizeof publishing->deliveries[0]);
    publishing->base.abandon = abandon;
    publishing->front = resp->session->front;
    publishing->open_count = 1;
    publishing->count = count;
    return publishing;
}

/* ---- numbering ---- */

static struct message_sender next_sender(const struct resp_session *resp)
{
    struct front *front = resp->session->front;
    const uint64_t process = hash_bytes_seeded(
        bytes_of_text(front->run_id), front->started_at_ms << 16 ^ node_self(front->node->ctx));
    return (struct message_sender){.process = (uint32_t)process | 1,
                                   .connection = (uint32_t)resp->session->id,
                                   .sequence = ++front->message_sequence & INT64_MAX};
}

Q_NOINLINE void resp_publish_number(struct slot *slot)
{
    struct request *request = &slot->node_request.request;
    if (op_writes(request->op)) {
        request->sender = next_sender(slot->resp);
        request->sender.follows_unconfirmed = slot->resp->has_unconfirmed;
    }
}

/* ---- outside a transaction ---- */

bool call_can_broadcast(struct call *call, size_t size)
{
    if (!call_has_map(call)) {
        return false;
    }
    if (size > BROADCAST_SIZE_MAX) {
        resp_print_error_format(call->out, "TOOBIG", "the arguments may have at most 17 MiB");
    } else if (!links_broadcast_has_room(call->resp->session->front->node->links, size)) {
        resp_print_error_format(call->out, "BUSY",
                                "too many messages are on their way to other nodes; nothing was "
                                "done");
    } else {
        return true;
    }
    return false;
}

/* Whether a node that is cut off is alone with the message. If it dies, the other nodes cannot tell
 * that their subscribers have missed one. Only a stand-alone listener promises that. */
static bool may_vanish(const struct publishing *publishing)
{
    const struct delivery *delivery = &publishing->deliveries[0];
    return delivery->node_count == 1 && is_unconfirmed(&delivery->broadcast) &&
           publishing->base.slot->resp->session->listener->mode == LISTENER_STANDALONE &&
           cluster_map_shard(node_map(publishing->front->node->ctx), CLUSTER_GROUP_ROOT)
                   ->replicas.count > 1;
}

static void finish_alone(struct publishing *publishing)
{
    struct buf out = {0};
    if (may_vanish(publishing)) {
        resp_print_error_format(&out, "OUTCOMEUNKNOWN",
                                "- this node reaches no other; their subscribers may or may not "
                                "get the message");
    } else {
        resp_print_integer(&out, (int64_t)publishing->deliveries[0].receivers);
    }
    resp_task_ended(&publishing->base, buf_bytes(&out));
    buf_deinit(&out);
}

static void run_alone(struct resp_task *base)
{
    struct publishing *publishing = LIST_ITEM(base, struct publishing, base);
    send(publishing, 0, buf_bytes(&publishing->text));
    buf_deinit(&publishing->text);
    close_one(publishing);
}

struct resp_task *start_publish(struct call *call)
{
    const struct publication publication = {.channel = call->args[1],
                                            .message = call->args[2],
                                            .sender = next_sender(call->resp),
                                            .is_sharded = call->command->id == CMD_SPUBLISH};
    const uint64_t message_max = call->resp->session->front->value_size_max;
    if (publication.channel.size > KEY_SIZE_MAX || publication.message.size > message_max) {
        resp_print_error_format(call->out, "TOOBIG",
                                "a channel may have at most %zu bytes, and a message %llu",
                                KEY_SIZE_MAX, (unsigned long long)message_max);
        return NULL;
    }
    if (sentinel_reserves(publication.channel)) {
        resp_print_error_format(call->out, "ERR", "this channel is reserved for Sentinel events");
        return NULL;
    }
    const size_t size = publication.channel.size + publication.message.size;
    if (!call_has_no_options(call) || !call_can_broadcast(call, size)) {
        return NULL;
    }
    struct publishing *publishing = publishing_new(call->resp, 1);
    publishing->base.run = run_alone;
    publishing->base.weight = size + sizeof *publishing;
    publishing->finish = finish_alone;
    publication_encode(&publication, &publishing->text);
    return &publishing->base;
}

/* ---- after a commit ---- */

Q_NOINLINE static size_t count_publications(struct bytes reply)
{
    struct reader r = reader_of(reply);
    struct reply_item item;
    size_t count = 0;
    while (reply_read(&r, &item)) {
        count += item.kind == REPLY_PUBLICATION;
    }
    return count;
}

static void pause_pipeline(struct publishing *publishing, group_id group)
{
    struct pipeline *pipeline = &publishing->base.slot->resp->session->pipeline;
    const bool is_only = pipeline->announcing_count == 0 || pipeline->announcing_group == group;
    pipeline->announcing_group = is_only ? group : CLUSTER_GROUP_ROOT;
    pipeline->announcing_count += !publishing->pauses_pipeline;
    publishing->pauses_pipeline = true;
}

/* Broadcasts the log position of a committed message. Other nodes read the message itself from the
 * log; this tells them to deliver it, and they count its receivers. */
static void announce(struct publishing *publishing, size_t place, struct publication publication)
{
    const struct node_request *request = &publishing->base.slot->node_request;
    const struct log_position position =
        request->decided_at != 0 ? (struct log_position){request->decided_in, request->decided_at}
                                 : (struct log_position){request->group, request->version.hlc};
    struct buf text = {0};
    buf_append_uint(&text, ANNOUNCEMENT_TAG, 1);
    log_position_write(&text, position);
    publication.message = bytes_of(NULL, 0);
    publication_encode(&publication, &text);
    pause_pipeline(publishing, position.group);
    send(publishing, place, buf_bytes(&text));
    buf_deinit(&text);
}

static void finish_committed(struct publishing *publishing)
{
    struct pipeline *pipeline = &publishing->base.slot->resp->session->pipeline;
    if (publishing->pauses_pipeline && --pipeline->announcing_count == 0) {
        router_resume_pipeline(publishing->front->node->router, pipeline);
    }
    struct buf reply = {0};
    struct reader r = reader_of(buf_bytes(&publishing->text));
    struct reply_item item;
    size_t place = 0;
    int64_t unseen = 0; /* A script's remaining publications; they add nothing to the reply. */
    while (reply_read(&r, &item)) {
        if (item.kind == REPLY_PUBLISHING) {
            unseen = item.integer;
        } else if (item.kind != REPLY_PUBLICATION) {
            reply_write(&reply, item);
        } else if (unseen > 0) {
            unseen--;
            place++;
        } else {
            reply_integer(&reply, (int64_t)publishing->deliveries[place++].receivers);
        }
    }
    struct slot *slot = publishing->base.slot;
    slot->task = NULL;
    slot->node_request.done(&slot->node_request, buf_bytes(&reply));
    buf_deinit(&reply);
}

static void abandon_committed(struct resp_task *base)
{
    fair_share_end(&base->slot->resp->session->front->share, base->slot->bulk);
    abandon(base);
}

/* Publishes one message of a committed reply. If the request was a retry, its first attempt has
 * already published the message, unless that attempt was this node's own and its reply was lost. */
static void send_committed(struct publishing *publishing, size_t place, struct bytes encoded)
{
    struct slot *slot = publishing->base.slot;
    struct publication publication;
    if (!publication_decode(encoded, &publication)) {
        return;
    }
    if (publication.is_trace) {
        monitors_show_trace(slot, publication.message);
    } else if (!publication.is_repeat || slot->node_request.maybe_executed) {
        announce(publishing, place, publication);
    }
}

static void run_committed(struct resp_task *base)
{
    struct publishing *publishing = LIST_ITEM(base, struct publishing, base);
    base->run = NULL;
    base->slot->resp->unpublished_count--;
    struct reader r = reader_of(buf_bytes(&publishing->text));
    struct reply_item item;
    for (size_t place = 0; reply_read(&r, &item); place += item.kind == REPLY_PUBLICATION) {
        if (item.kind == REPLY_PUBLICATION) {
            send_committed(publishing, place, item.bytes);
        }
    }
    close_one(publishing);
}

/* Returns the first reply whose messages wait to be published, or NULL if an earlier request has no
 * reply yet. */
static struct resp_task *next_to_publish(const struct slot *answered)
{
    const struct resp_session *resp = answered->resp;
    for (size_t i = 0; i < resp->slot_count && resp->unpublished_count > 0; i++) {
        const struct slot *slot = slot_at(resp, i);
        if (slot->is_done) {
            continue;
        }
        if (slot->task == NULL ? slot != answered : slot->task->run == run_committed) {
            return slot->task;
        }
    }
    return NULL;
}

/* Publishes in the order of the commands. Replies may arrive in any order, from several shards or
 * after a failover. */
Q_NOINLINE static void publish_in_order(const struct slot *answered)
{
    struct resp_session *resp = answered->resp;
    if (resp->is_publishing) {
        return; /* Re-entered from the loop below. */
    }
    resp->is_publishing = true;
    for (struct resp_task *next = next_to_publish(answered); next != NULL;
         next = next_to_publish(answered)) {
        run_committed(next);
    }
    resp->is_publishing = false;
}

Q_NOINLINE static void hold_publications(struct slot *slot, struct bytes reply, size_t count)
{
    struct publishing *publishing = publishing_new(slot->resp, count);
    publishing->base.run = run_committed;
    publishing->base.abandon = abandon_committed;
    publishing->base.slot = slot;
    publishing->finish = finish_committed;
    buf_append(&publishing->text, reply);
    slot->task = &publishing->base;
    slot->resp->unpublished_count++;
}

bool resp_publish_committed(struct slot *slot, struct bytes reply)
{
    const bool may_hold_some = slot->node_request.request.op == OP_EXEC ||
                               (reply.size > 0 && reply.data[0] == REPLY_PUBLISHING);
    const size_t count = may_hold_some ? count_publications(reply) : 0;
    if (count > 0) {
        hold_publications(slot, reply, count);
    }
    if (slot->resp->unpublished_count > 0) {
        publish_in_order(slot);
    }
    return count > 0;
}
