/* The connections of the mixed clients: when they send, how bytes arrive, and how they end. */
#include "base/err.h"
#include "base/hash.h"
#include "base/os/heap.h"
#include "sim/fault/budget.h"
#include "sim/workload/mixed/private.h"
#include "sim/world/draw.h"

#define POLL_US      (100 * MILLISECOND)
#define QUICK_GAP_US (10 * MILLISECOND)
/* Both times are added to the request timeout. After PATIENCE_US, odd-numbered clients disconnect.
 * After REPLY_LIMIT_US, a node without faults must have replied. */
#define PATIENCE_US    (2 * SECOND)
#define REPLY_LIMIT_US (15 * SECOND)

static void wake_after(struct mixed_client *client, uint64_t delay_us)
{
    struct world *world = client->mixed->world;
    events_push(&world->events, (struct event){.at_us = world->now_us + delay_us,
                                               .kind = EVENT_MIXED,
                                               .a = client->number,
                                               .b = ++client->wake_number});
}

static void disconnect(struct mixed_client *client)
{
    if (client->connection.host != NODE_NONE) {
        world_trace(client->mixed->world, "mixed client %u is disconnected, with %u pending",
                    client->number, client->talk.pending_count);
    }
    mixed_abandon_pending(client);
    connection_hang_up(&client->connection);
    client->repeatable = client->talk.has_sent_login ? 0 : client->repeatable;
    client->talk = (struct mixed_conversation){0};
}

/* Clients often share a node, because only transactions of one node commit as a group. */
static bool reconnect(struct mixed_client *client)
{
    struct mixed *mixed = client->mixed;
    disconnect(client);
    node_id id = mixed->clients[0].connection.host;
    if (id == NODE_NONE || prng_chance(&client->prng, 1, 2)) {
        id = budget_choose_host(mixed->world, &client->prng);
    }
    const struct host *host = &mixed->world->hosts[id];
    if (id == NODE_NONE || !host_has_booted(host) || host->front.directory == NULL) {
        return false;
    }
    client->connection.host = id;
    client->talk.number = ++mixed->connection_count;
    client->connection.listener = client->talk.number % 3 == 0 ? &mixed->standalone : NULL;
    return true;
}

/* ---- sending ---- */

static void schedule_delivery(struct mixed_client *client)
{
    struct mixed_conversation *talk = &client->talk;
    const bool must_end = talk->ending != MIXED_OPEN && !talk->has_ended;
    if (!talk->is_delivering && (must_end || buf_size(&client->connection.request) > 0)) {
        talk->is_delivering = true;
        connection_post(&client->connection, EVENT_MIXED, client->number, &client->prng);
    }
}

static void deliver_end(struct mixed_client *client)
{
    struct session *session = client->connection.session;
    world_trace(client->mixed->world, "mixed client %u closes its side", client->number);
    if (session == NULL || client->talk.ending == MIXED_ABORT) {
        disconnect(client);
        return;
    }
    if (client->talk.ending == MIXED_VANISH) {
        mixed_abandon_pending(client);
        session_note_gone(session);
    }
    client->talk.has_ended = true;
    client->connection.has_output = true;
    session_probe(session);
}

/* Delivers the pending input, or a random prefix of it, to the node. */
static void deliver_input(struct mixed_client *client, struct host *host)
{
    const size_t size = buf_size(&client->connection.request);
    client->talk.is_delivering = false;
    if (size == 0) {
        deliver_end(client);
    } else {
        const size_t piece =
            prng_chance(&client->prng, 1, 3) ? prng_between(&client->prng, 1, size) : size;
        client->talk.delivered_size += piece;
        connection_feed(&client->connection, piece);
        schedule_delivery(client);
    }
    host_touch(host);
}

static void draw_ending(struct mixed_client *client)
{
    static const enum mixed_ending ENDINGS[] = {MIXED_HALF_CLOSE, MIXED_HALF_CLOSE, MIXED_VANISH,
                                                MIXED_ABORT};
    struct buf *request = &client->connection.request;
    client->talk.ending = ENDINGS[prng_below(&client->prng, sizeof ENDINGS / sizeof ENDINGS[0])];
    if (prng_chance(&client->prng, 1, 2)) {
        buf_chop_to(request, prng_below(&client->prng, buf_size(request) + 1));
    }
}

static struct mixed_client *next_client(const struct mixed_client *client, uint32_t distance)
{
    return &client->mixed->clients[(client->number + distance) % client->mixed->client_count];
}

static void send_load(struct mixed_client *client)
{
    struct mixed_conversation *talk = &client->talk;
    if (talk->ending != MIXED_OPEN || !mixed_has_room(client)) {
        return;
    }
    if (client->connection.host == NODE_NONE ||
        (talk->pending_count == 0 && prng_chance(&client->prng, 1, 6))) {
        if (!reconnect(client)) {
            return;
        }
        mixed_send_greeting(client);
    }
    for (uint32_t i = 1; i < client->mixed->client_count; i++) {
        struct mixed_stream_wait *wait = &next_client(client, i)->wait;
        if (wait->needs_writer && mixed_has_room(client)) {
            wait->needs_writer = false;
            mixed_send_stream_writes(client, wait->stream);
        }
    }
    mixed_send_burst(client);
    if ((talk->wanted & feature_if(FEATURE_CLOSING, true)) != 0 &&
        prng_chance(&client->prng, 1, 4)) {
        draw_ending(client);
    }
}

static bool are_all_disconnected(const struct mixed *mixed)
{
    for (uint32_t i = 0; i < mixed->client_count; i++) {
        if (mixed->clients[i].connection.host != NODE_NONE) {
            return false;
        }
    }
    return true;
}

/* After the faults, a client waits for all its replies. The last client to finish reads the final
 * state. */
static void drain_client(struct mixed_client *client, uint64_t timeout_us)
{
    const struct world *world = client->mixed->world;
    if (client->talk.pending_count == 0 || !budget_is_in_core(world, client->connection.host)) {
        disconnect(client);
    } else if (world->phase != PHASE_CLOSING) {
        client->talk.progress_us = world->now_us;
    } else {
        mixed_require(client,
                      world->now_us < client->talk.progress_us + timeout_us + REPLY_LIMIT_US,
                      "replies", "the command gets no reply, although the faults are over");
    }
    if (world->phase == PHASE_CLOSING && are_all_disconnected(client->mixed) &&
        !mixed_is_done(client->mixed) && reconnect(client)) {
        mixed_send_final_read(client);
    }
}

/* Returns the delay before the next burst. A third of the bursts follow almost at once, and so
 * overlap with commands that are still in flight. */
static uint64_t draw_gap(struct mixed_client *client)
{
    const struct world *world = client->mixed->world;
    if (world->phase != PHASE_FIRE || world->now_us >= world->phase_until_us) {
        return POLL_US;
    }
    const uint64_t mean_us = world->options.duration_us * 3 / 2 / world->options.mixed_bursts;
    const uint64_t gap_us = prng_chance(&client->prng, 1, 3)
                                ? prng_below(&client->prng, QUICK_GAP_US)
                                : draw_exponential(&client->prng, mean_us);
    const uint64_t left_us = world->phase_until_us - world->now_us;
    return 1 + (gap_us < left_us ? gap_us : left_us);
}

/* Even-numbered clients never give up waiting, so that a lost reply is detected after the
 * faults. */
static void wake_client(struct mixed_client *client)
{
    const struct world *world = client->mixed->world;
    const uint64_t timeout_us = MILLISECOND * world->options.request_timeout_ms;
    if (world->phase != PHASE_FIRE) {
        drain_client(client, timeout_us);
    } else if (client->number % 2 == 1 && client->talk.pending_count > 0 &&
               world->now_us > client->talk.progress_us + timeout_us + PATIENCE_US) {
        disconnect(client);
    } else if (world->now_us < world->phase_until_us) {
        send_load(client);
    }
    schedule_delivery(client);
    if (world->phase == PHASE_FIRE || !mixed_is_done(client->mixed)) {
        wake_after(client, draw_gap(client));
    }
}

/* ---- receiving ---- */

static void read_frames(struct mixed_client *client, struct buf *output)
{
    struct world *world = client->mixed->world;
    struct strict_frame *frame = &client->mixed->frame;
    while (buf_size(output) > 0 && !world->violation.found) {
        const int err = strict_frame_read(frame, buf_bytes(output));
        world_trace(world, "mixed client %u <- node %u: %.200s", client->number,
                    client->connection.host, frame->text);
        world_note(world, hash_bytes(buf_bytes(&frame->line)), client->number);
        mixed_require(client, err == Q_OK, "replies", "the frame is malformed");
        if (err == Q_OK) {
            mixed_take_frame(client, frame);
            buf_trim(output, frame->size);
        }
    }
}

static bool tells_of_isolation(struct bytes output)
{
    static const char CAUSE[] = "this node cannot reach a majority; ";
    return output.size > 0 && memmem(output.data, output.size, CAUSE, sizeof CAUSE - 1) != NULL;
}

/* The session ends under the same conditions as in net/listener/connection.c. */
static void read_replies(struct mixed_client *client)
{
    struct session *session = client->connection.session;
    struct buf *output = session_output(session);
    client->connection.has_output = false;
    /* A node may have heard its peers again since it has ended the client's waits. */
    client->talk.was_isolated |=
        failover_is_isolated(&client->mixed->world->hosts[client->connection.host].front) ||
        tells_of_isolation(buf_bytes(output));
    if (!client->talk.has_ended || client->talk.ending != MIXED_VANISH) {
        read_frames(client, output);
    }
    buf_clear(output);
    session_resume(session);
    if (buf_size(output) == 0 &&
        (session_wants_close(session) || (client->talk.has_ended && !session_is_busy(session)))) {
        mixed_take_close(client);
        disconnect(client);
    }
}

static void wake_stream_writer(const struct mixed_client *reader)
{
    for (uint32_t i = 1; i < reader->mixed->client_count; i++) {
        if (next_client(reader, i)->talk.pending_count == 0) {
            wake_after(next_client(reader, i), 1);
            return;
        }
    }
}

/* ---- public interface ---- */

struct mixed *mixed_new(struct world *world)
{
    const struct sim_options *options = &world->options;
    if (options->mixed_client_count == 0) {
        return NULL;
    }
    const uint64_t seed = hash_bytes_seeded(bytes_of_text("mixed clients"), options->seed);
    struct mixed *mixed = heap_alloc(sizeof *mixed);
    mixed->world = world;
    mixed->effects.violation = &world->violation;
    mixed->frame.text = "";
    mixed->standalone = (struct front_listener){
        .name = "standalone", .mode = LISTENER_STANDALONE, .moved = MOVED_NEVER};
    mixed->client_count = options->mixed_client_count;
    mixed->has_users = seed % 3 != 0;
    for (uint32_t i = 0; i < mixed->client_count; i++) {
        struct mixed_client *client = &mixed->clients[i];
        client->mixed = mixed;
        client->number = i;
        client->connection.world = world;
        prng_init(&client->prng, seed ^ (uint64_t)options->variation << 40 ^ i);
        wake_after(client, i);
    }
    return mixed;
}

void mixed_free(struct mixed *mixed)
{
    if (mixed == NULL) {
        return;
    }
    for (uint32_t i = 0; i < mixed->client_count; i++) {
        connection_deinit(&mixed->clients[i].connection);
    }
    buf_deinit(&mixed->frame.line);
    heap_free(mixed);
}

bool mixed_is_done(const struct mixed *mixed)
{
    return mixed == NULL ||
           (are_all_disconnected(mixed) && (mixed->is_judged || mixed->command_count == 0));
}

void mixed_collect(struct mixed *mixed, uint32_t host)
{
    /* A command of one client may wake a client whose output has just been read. */
    for (bool has_read = mixed != NULL; has_read;) {
        has_read = false;
        for (uint32_t i = 0; i < mixed->client_count; i++) {
            struct mixed_client *client = &mixed->clients[i];
            if (client->connection.host == host && client->connection.has_output) {
                read_replies(client);
                has_read = true;
            } else if (client->connection.host == host && mixed_stream_has_blocked(client)) {
                wake_stream_writer(client);
            }
        }
    }
}

void mixed_disconnect(struct mixed *mixed, uint32_t host)
{
    for (uint32_t i = 0; mixed != NULL && i < mixed->client_count; i++) {
        if (mixed->clients[i].connection.host == host) {
            disconnect(&mixed->clients[i]);
        }
    }
}

void mixed_happen(struct mixed *mixed, const struct event *event)
{
    struct mixed_client *client = &mixed->clients[event->a];
    if (event->node == NODE_NONE && event->b == client->wake_number) {
        wake_client(client);
    } else if (event->node != NODE_NONE && connection_takes(&client->connection, event)) {
        deliver_input(client, &mixed->world->hosts[event->node]);
    }
}
