/* XGROUP. In its requests args[0] is the subcommand, args[1] the key and args[2] the group. */
#include "base/err.h"
#include "db/machine/machine_private.h"
#include "db/machine/notify.h"
#include "db/parse.h"
#include "db/types/stream/group.h"

/* The parsed arguments of a subcommand. */
struct order {
    struct stream_group group;
    struct stream_name consumer;
    bool is_at_end; /* The id was "$". */
    bool makes_stream;
};

typedef void (*order_fn)(struct stream *stream, struct order *order, struct buf *reply);

static int carry_out(struct machine *machine,
                     const struct request *request,
                     struct order *order,
                     order_fn work,
                     struct buf *reply)
{
    if (!parse_stream_name(request->args[2], &order->group.name, reply)) {
        return Q_OK;
    }
    struct stream stream;
    const bool is_open = stream_open(&stream, machine, request->args[1], reply);
    if (is_open && !stream.collection.exists && !order->makes_stream) {
        reply_error(reply, "ERR",
                    "The XGROUP subcommand requires the key to exist. Note that for CREATE you may "
                    "want to use the MKSTREAM option to create an empty stream automatically.");
    } else if (is_open) {
        work(&stream, order, reply);
    }
    return stream_close(&stream);
}

/* id | $ [MKSTREAM] [ENTRIESREAD count] */
static bool parse_position(const struct request *request,
                           bool is_creating,
                           struct order *order,
                           struct buf *error)
{
    struct stream_group *group = &order->group;
    group->entries_read = ENTRIES_READ_UNKNOWN;
    for (size_t at = 4; at < request->arg_count; at++) {
        const struct bytes word = request->args[at];
        if (is_creating && bytes_equal_word(word, "MKSTREAM")) {
            order->makes_stream = true;
        } else if (!bytes_equal_word(word, "ENTRIESREAD") || at + 1 == request->arg_count) {
            reply_error(
                error, "ERR",
                "unknown subcommand or wrong number of arguments for '%.*s'. Try XGROUP HELP.",
                (int)request->args[0].size, (const char *)request->args[0].data);
            return false;
        } else if (!parse_integer(request->args[++at], &group->entries_read, error)) {
            return false;
        } else if (group->entries_read < ENTRIES_READ_UNKNOWN) {
            return parse_refuse(error, "value for ENTRIESREAD must be positive or -1");
        }
    }
    const struct bytes id = request->args[3];
    order->is_at_end = bytes_equal_word(id, "$");
    return order->is_at_end || (is_creating ? parse_stream_id(id, &group->last_id, error)
                                            : parse_stream_position(id, &group->last_id, error));
}

static void put_group(struct stream *stream,
                      struct order *order,
                      const char *event,
                      struct buf *reply)
{
    if (order->is_at_end) {
        order->group.last_id = stream->state.last_id;
    }
    stream_group_put(stream, &order->group);
    notify_event(stream->machine, event, stream->key);
    reply_status(reply, "OK");
}

static void create_group(struct stream *stream, struct order *order, struct buf *reply)
{
    if (stream_group_find(stream, &order->group)) {
        reply_error(reply, "BUSYGROUP", "Consumer Group name already exists");
    } else {
        put_group(stream, order, "xgroup-create", reply);
    }
}

int stream_create_group(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct order order = {0};
    return parse_position(request, true, &order, reply)
               ? carry_out(machine, request, &order, create_group, reply)
               : Q_OK;
}

static void move_group(struct stream *stream, struct order *order, struct buf *reply)
{
    struct stream_group old = order->group;
    if (stream_group_require(stream, &old, NO_GROUP_FOR_KEY, reply)) {
        put_group(stream, order, "xgroup-setid", reply);
    }
}

int stream_move_group(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct order order = {0};
    return parse_position(request, false, &order, reply)
               ? carry_out(machine, request, &order, move_group, reply)
               : Q_OK;
}

static void destroy_group(struct stream *stream, struct order *order, struct buf *reply)
{
    const bool exists = stream_group_find(stream, &order->group);
    if (exists) {
        stream_group_remove(stream, &order->group);
        notify_event(stream->machine, "xgroup-destroy", stream->key);
    }
    reply_integer(reply, exists);
}

int stream_destroy_group(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct order order = {0};
    return carry_out(machine, request, &order, destroy_group, reply);
}

static void create_consumer(struct stream *stream, struct order *order, struct buf *reply)
{
    if (!stream_group_require(stream, &order->group, NO_GROUP_FOR_KEY, reply)) {
        return;
    }
    const bool is_new = !stream_consumer_exists(stream, &order->group, &order->consumer);
    if (is_new) {
        stream_consumer_create(stream, &order->group, &order->consumer);
    }
    reply_integer(reply, is_new);
}

int stream_create_consumer(struct machine *machine,
                           const struct request *request,
                           struct buf *reply)
{
    struct order order = {0};
    return parse_stream_name(request->args[3], &order.consumer, reply)
               ? carry_out(machine, request, &order, create_consumer, reply)
               : Q_OK;
}

static void delete_consumer(struct stream *stream, struct order *order, struct buf *reply)
{
    uint64_t count = 0;
    if (!stream_group_require(stream, &order->group, NO_GROUP_FOR_KEY, reply)) {
        return;
    }
    if (!stream_consumer_remove(stream, &order->group, &order->consumer, &count)) {
        reply_error(
            reply, "TOOBIG",
            "the consumer has more than %d pending entries; acknowledge or claim them first",
            STREAM_ITEMS_MAX);
        return;
    }
    if (stream->is_changed) {
        notify_event(stream->machine, "xgroup-delconsumer", stream->key);
    }
    reply_integer(reply, (int64_t)count);
}

int stream_delete_consumer(struct machine *machine,
                           const struct request *request,
                           struct buf *reply)
{
    struct order order = {0};
    return parse_stream_name(request->args[3], &order.consumer, reply)
               ? carry_out(machine, request, &order, delete_consumer, reply)
               : Q_OK;
}
