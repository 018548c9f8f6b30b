/* libFuzzer target: a whole RESP or HTTP conversation over a node that answers in any order.
 *
 * The input is served once in one piece by a node that answers at once, and once in random pieces
 * by a node that answers late and in random order: the client must read the same bytes. (Except
 * where a command tells sizes of buffers or what is in flight.)
 *
 * The front takes its turns as in the server. The clock advances only while the client waits and
 * nothing else can happen, so both conversations see the same times.
 *
 * The first byte chooses the protocol and the cluster version, and the second is the seed.
 * An input that begins with SWAP_TAG is instead a question of SWAPDB, to a node that has a hold.
 */
#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "base/prng.h"
#include "db/reply.h"
#include "db/transaction.h"
#include "front/resp/commands/swap_gate.h"
#include "front/session/session_private.h"
#include "front/session/turn.h"
#include "fuzz/session_output.h"
#include "fuzz/session_replies.h"
#include "harness/cluster_maps.h"
#include "harness/fake_claims.h"
#include "harness/fake_constants.h"
#include "harness/fake_parts.h"
#include "harness/fake_peers.h"
#include "harness/fake_probe.h"
#include "harness/session_waits.h"
#include "node/control/backup/backup_snapshot.h"
#include "node/control/health/local_status.h"
#include "node/control/health/readiness.h"
#include "node/control/map/events.h"
#include "node/control/membership/join/joining.h"
#include "node/control/rebalance/resharding.h"
#include "node/groups/changes.h"
#include "node/leaderless/inspect/replica_status.h"
#include "node/links/broadcast.h"
#include "node/router/blocking/unblock.h"
#include "node/router/map/map_change.h"
#include "unit/front/fake_assembly.h"
#include "unit/front/fake_checkpoint.h"
#include "unit/front/fake_health.h"
#include "unit/front/fake_masters.h"
#include "unit/front/fake_replica_view.h"
#include "unit/front/fake_scan_snapshot.h"
#include "unit/front/fake_upgrade.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The front has requests of its own: the reads of feeds, and the renewals of caches. */
#define OPEN_MAX (SESSION_PIPELINE_MAX + 64)
#define START_MS UINT64_C(1700000000000)
#define TICK_MS  100
/* A conversation hangs if it takes longer than this for each byte of its input. */
#define BYTE_MS_MAX 5000

struct open_change {
    struct map_change *change;
    enum cluster_command_kind kind;
};

struct fake_node {
    struct node parts;
    struct prng prng;
    bool answers_at_once;
    struct node_request *open[OPEN_MAX];
    struct buf replies[OPEN_MAX];
    size_t open_count;
    struct node_request *polls[OPEN_MAX]; /* No shard changes, so they wait for the next tick. */
    size_t poll_count;
    struct broadcast *broadcasts[OPEN_MAX]; /* Delivered, but not done. Oldest first. */
    size_t broadcast_count;
    uint64_t now_ms;
    struct cluster_map *map; /* The same at the start of each conversation. */
    struct open_change changes[OPEN_MAX];
    size_t change_count;
    struct node_invitation *invitation; /* Waits for its answer, as do the next two. */
    struct backup_opening *opening;
    struct backup_page *page;
    broadcast_receiver_fn receive;
    void *receiver;
};

static void answer(struct fake_node *node, size_t index)
{
    struct node_request *request = node->open[index];
    struct buf reply = node->replies[index];
    node->open_count--;
    node->open[index] = node->open[node->open_count];
    node->replies[index] = node->replies[node->open_count];
    request_answer(request, reply_error_code(buf_bytes(&reply)), buf_bytes(&reply));
    buf_deinit(&reply);
}

static void open_request(struct fake_node *node, struct node_request *request)
{
    Q_CHECK(node->open_count < OPEN_MAX);
    const size_t index = node->open_count++;
    node->open[index] = request;
    node->replies[index] = (struct buf){0};
    make_reply(&request->request, &node->replies[index]);
}

/* A feed repeats its poll as soon as that is answered, so an immediate answer would never end. */
void router_submit(struct router *router, struct node_request *request)
{
    struct fake_node *node = fake_of(router);
    if (request->request.op == OP_CHANGES && request->request.b == CHANGES_WAIT) {
        Q_CHECK(node->poll_count < OPEN_MAX);
        node->polls[node->poll_count++] = request;
        return;
    }
    open_request(node, request);
    if (node->answers_at_once) {
        answer(node, node->open_count - 1);
    }
}

static void time_out_polls(struct fake_node *node)
{
    while (node->poll_count > 0) {
        open_request(node, node->polls[--node->poll_count]);
    }
}

bool router_unblock(struct router *router, struct node_request *request, struct bytes reply)
{
    struct fake_node *node = fake_of(router);
    router_cancel(node->parts.router, request);
    request_answer(request, reply_error_code(reply), reply);
    return true;
}

void router_cancel(struct router *router, struct node_request *request)
{
    struct fake_node *node = fake_of(router);
    for (size_t i = 0; i < node->open_count; i++) {
        if (node->open[i] == request) {
            node->open_count--;
            buf_deinit(&node->replies[i]);
            node->open[i] = node->open[node->open_count];
            node->replies[i] = node->replies[node->open_count];
            return;
        }
    }
    for (size_t i = 0; i < node->poll_count; i++) {
        if (node->polls[i] == request) {
            node->polls[i] = node->polls[--node->poll_count];
            return;
        }
    }
    Q_CHECK(false);
}

void node_status(const struct node *node, struct node_status *out_status)
{
    (void)node;
    *out_status = (struct node_status){.self = 1, .booted = true, .leader = 1, .peer_count = 2};
    out_status->peers[0].id = 1;
    out_status->peers[1].id = 2;
}

void node_clock_status(const struct node *node, struct node_clock_status *out_status)
{
    (void)node;
    *out_status = (struct node_clock_status){.now_ms = START_MS};
}

/* Two keyspaces: one in slots, one that is not, where the first letter says where a key is. */
static const struct cluster_keyspace keyspaces[] = {
    {.id = 1,
     .number = 0,
     .name = {"default"},
     .engine = CLUSTER_ENGINE_RAFT,
     .placement = CLUSTER_PLACEMENT_SLOTS,
     .level = CLUSTER_LEVEL_LINEARIZABLE,
     .floor = CLUSTER_LEVEL_LOCAL,
     .replication = 3,
     .shard_count = 2,
     .value_size_max = 1000},
    {.id = 2,
     .number = 1,
     .name = {"other"},
     .engine = CLUSTER_ENGINE_RAFT,
     .placement = CLUSTER_PLACEMENT_RANGES,
     .level = CLUSTER_LEVEL_LINEARIZABLE,
     .floor = CLUSTER_LEVEL_LINEARIZABLE,
     .replication = CLUSTER_RF_ALL,
     .shard_count = 2,
     .value_size_max = 100},
};

const struct cluster_keyspace *node_keyspace(const struct node_context *ctx, keyspace_id id)
{
    (void)ctx;
    return id <= 1 ? &keyspaces[0] : id == 2 ? &keyspaces[1] : NULL;
}

const struct cluster_keyspace *node_keyspace_by_number(const struct node_context *ctx,
                                                       uint16_t number)
{
    const struct fake_node *node = fake_of(ctx);
    return node_keyspace(node->parts.ctx, number + 1U);
}

const struct cluster_keyspace *node_keyspace_by_name(const struct node_context *ctx,
                                                     struct bytes name)
{
    const struct fake_node *node = fake_of(ctx);
    return bytes_equal(name, bytes_of_text("other")) ? node_keyspace(node->parts.ctx, 2) : NULL;
}

size_t node_keyspace_count(const struct node_context *ctx)
{
    (void)ctx;
    return 2;
}

const struct cluster_keyspace *node_keyspace_at(const struct node_context *ctx, size_t place)
{
    const struct fake_node *node = fake_of(ctx);
    return node_keyspace(node->parts.ctx, (keyspace_id)(place + 1));
}

const char *node_keyspace_missing(const struct node_context *ctx,
                                  keyspace_id id,
                                  enum error_code *out_error)
{
    (void)ctx;
    (void)id;
    *out_error = ERROR_ERR;
    return "the keyspace was dropped";
}

void links_set_receiver(struct links *links, broadcast_receiver_fn receive, void *context)
{
    struct fake_node *node = fake_of(links);
    node->receive = receive;
    node->receiver = context;
}

bool links_broadcast_has_room(struct links *links, size_t size)
{
    (void)links;
    return size == 0 || size % 7 != 0; /* CLIENT PAUSE and SWAPDB ask with size 0. */
}

/* It reaches this node alone, at once. A node that answers late ends it in a later turn. */
void links_broadcast(struct links *links, struct broadcast *broadcast, struct bytes message)
{
    struct fake_node *node = fake_of(links);
    struct buf answer = {0};
    broadcast->silent = NODE_NONE;
    broadcast->disconnected = NODE_NONE;
    if (node->receive != NULL) {
        node->receive(node->receiver, message, BROADCAST_ANSWERS_MAX, &answer);
    }
    broadcast->answered(broadcast, buf_bytes(&answer));
    buf_deinit(&answer);
    if (node->answers_at_once) {
        broadcast->done(broadcast);
        return;
    }
    Q_CHECK(node->broadcast_count < OPEN_MAX);
    node->broadcasts[node->broadcast_count++] = broadcast;
}

void links_broadcast_cancel(struct links *links, struct broadcast *broadcast)
{
    struct fake_node *node = fake_of(links);
    size_t at = 0;
    while (at < node->broadcast_count && node->broadcasts[at] != broadcast) {
        at++;
    }
    Q_CHECK(at < node->broadcast_count);
    for (node->broadcast_count--; at < node->broadcast_count; at++) {
        node->broadcasts[at] = node->broadcasts[at + 1];
    }
}

static void end_broadcast(struct fake_node *node)
{
    struct broadcast *broadcast = node->broadcasts[0];
    links_broadcast_cancel(node->parts.links, broadcast);
    broadcast->done(broadcast);
}

uint64_t node_point_of_key(const struct node_context *ctx, keyspace_id keyspace, struct bytes key)
{
    const struct fake_node *node = fake_of(ctx);
    const bool has_slots =
        node_keyspace(node->parts.ctx, keyspace)->placement == CLUSTER_PLACEMENT_SLOTS;
    return has_slots ? slot_of_key(key) : key.size > 0 ? key.data[0] : 0;
}

/* Two nodes; the other one leads the upper half of the slots, so that there is something to say. */
size_t node_shard_view_count(const struct node_context *ctx, keyspace_id keyspace)
{
    (void)ctx;
    (void)keyspace;
    return 2;
}

void node_shard_view_at(const struct control *control,
                        keyspace_id keyspace,
                        size_t place,
                        struct node_shard_view *out_view)
{
    const struct fake_node *node = fake_of(control);
    Q_CHECK(place < node_shard_view_count(node->parts.ctx, keyspace));
    *out_view =
        (struct node_shard_view){.group = (group_id)(1 + place),
                                 .first_slot = place == 0 ? 0 : SLOT_COUNT / 2,
                                 .last_slot = place == 0 ? SLOT_COUNT / 2 - 1 : SLOT_COUNT - 1,
                                 .leader = (node_id)(1 + place),
                                 .term = 3,
                                 .replicas = {1, 2},
                                 .replica_count = 2};
}

bool node_shard_view_of(const struct control *control,
                        keyspace_id keyspace,
                        uint16_t slot,
                        struct node_shard_view *out_view)
{
    const struct fake_node *node = fake_of(control);
    node_shard_view_at(node->parts.control, keyspace, slot < SLOT_COUNT / 2 ? 0 : 1, out_view);
    return true;
}

bool node_shard_view_has(const struct node_shard_view *view, node_id id)
{
    return id <= view->replica_count;
}

node_id node_self(const struct node_context *ctx)
{
    (void)ctx;
    return 1;
}

const struct cluster_map *node_map(const struct node_context *ctx)
{
    const struct fake_node *node = fake_of(ctx);
    return node->map;
}

const char *node_address(const struct links *links, node_id id)
{
    const struct fake_node *node = fake_of(links);
    const struct cluster_node *found = cluster_map_node(node->map, id);
    return found != NULL ? found->peer.text : NULL;
}

group_id node_group_of_key(const struct node_context *ctx, keyspace_id keyspace, struct bytes key)
{
    (void)ctx;
    (void)keyspace;
    return (group_id)(1 + slot_of_key(key) % 4);
}

node_id node_group_leader(const struct control *control, group_id group)
{
    (void)control;
    return group % 3;
}

bool node_is_alive(const struct control *control, node_id id)
{
    (void)control;
    return id < 3;
}

bool node_is_ready(struct control *control, bool is_local, char out_reason[READINESS_TEXT_SIZE])
{
    (void)control;
    out_reason[0] = '\0';
    return is_local;
}

uint64_t links_silent_ms(const struct links *links, node_id id)
{
    (void)links;
    (void)id;
    return 0;
}

bool node_sees_majority(const struct control *control)
{
    (void)control;
    return true;
}

bool node_is_up(const struct control *control, node_id id)
{
    const struct fake_node *node = fake_of(control);
    return node_is_alive(node->parts.control, id);
}

bool node_may_answer(const struct control *control, node_id id)
{
    const struct fake_node *node = fake_of(control);
    return node_is_alive(node->parts.control, id);
}

void node_ask_silent(struct control *control)
{
    (void)control;
}

node_id node_ask_outdated(struct control *control, uint64_t version, uint64_t *asked_at_ms)
{
    (void)control;
    (void)version;
    (void)asked_at_ms;
    return NODE_NONE;
}

size_t node_group_count(const struct groups *groups)
{
    (void)groups;
    return 1;
}

void node_group_status(const struct groups *groups,
                       size_t place,
                       struct node_group_status *out_status)
{
    const struct fake_node *node = fake_of(groups);
    Q_CHECK(place < node_group_count(node->parts.groups));
    *out_status = (struct node_group_status){.group = 1, .leader = 1, .role = RAFT_LEADER};
}

bool node_group_lag(const struct control *control, size_t place, node_id member, uint64_t *out_lag)
{
    const struct fake_node *node = fake_of(control);
    Q_CHECK(place < node_group_count(node->parts.groups));
    *out_lag = member;
    return true;
}

uint64_t node_group_lag_ms(const struct control *control, size_t place, node_id member)
{
    const struct fake_node *node = fake_of(control);
    Q_CHECK(place < node_group_count(node->parts.groups));
    return member;
}

bool node_shard_requests(const struct control *control,
                         size_t place,
                         group_id *out_shard,
                         uint64_t *out_count)
{
    const struct fake_node *node = fake_of(control);
    *out_shard = 1;
    *out_count = 1;
    return place < node_group_count(node->parts.groups);
}

/* Only the steps of SWAPDB show in the map. As in a real node, that happens before the front's
 * turn and never within it. */
static bool edits_map(enum cluster_command_kind kind)
{
    return kind == CLUSTER_COMMAND_HOLD || kind == CLUSTER_COMMAND_SWAP ||
           kind == CLUSTER_COMMAND_RELEASE;
}

/* By what the command is about alone, so that it is the same at each try. */
static void end_change(struct fake_node *node, size_t index)
{
    static const int results[] = {Q_OK, Q_EINVAL, Q_ESTALE, Q_EUNAVAILABLE, Q_EUNKNOWN};
    const struct open_change open = node->changes[index];
    struct map_change *change = open.change;
    node->changes[index] = node->changes[--node->change_count];
    change->result = results[change->id % 5];
    if (change->result == Q_OK && edits_map(open.kind)) {
        change->version = ++node->map->version;
        node->map->keyspaces[0].held = open.kind == CLUSTER_COMMAND_HOLD ? change->version : 0;
    }
    change->done(change);
}

static void end_invitation(struct fake_node *node)
{
    static const int results[] = {Q_OK, Q_EINVAL, Q_EUNAVAILABLE};
    struct node_invitation *invitation = node->invitation;
    node->invitation = NULL;
    invitation->id = 4;
    invitation->result = results[invitation->replaces % 3];
    invitation->done(invitation);
}

void node_invite(struct control *control, struct node_invitation *invitation, const char *address)
{
    struct fake_node *node = fake_of(control);
    Q_CHECK(node->invitation == NULL && address[0] != '\0');
    node->invitation = invitation;
    invitation->address[0] = 'x';
    if (node->answers_at_once) {
        end_invitation(node);
    }
}

/* There is one session at a time, and it is freed only when everything is answered. */
void node_invite_cancel(struct node_invitation *invitation)
{
    Q_CHECK(invitation == NULL);
}

void router_change_map(struct router *router,
                       struct map_change *change,
                       const struct cluster_command *command,
                       uint32_t timeout_ms)
{
    struct fake_node *node = fake_of(router);
    const bool sets_up_database = command->keyspace.is_provisional;
    Q_CHECK(node->change_count < OPEN_MAX && (timeout_ms != 0) == sets_up_database &&
            timeout_ms <= MAP_CHANGE_MS_MAX);
    change->id = command->node.id + (uint32_t)command->node.state + command->keyspace.shard_count;
    node->changes[node->change_count++] = (struct open_change){change, command->kind};
    if (node->answers_at_once && !edits_map(command->kind)) {
        end_change(node, node->change_count - 1);
    }
}

void router_change_map_cancel(struct router *router, struct map_change *change)
{
    struct fake_node *node = fake_of(router);
    for (size_t i = 0; i < node->change_count; i++) {
        if (node->changes[i].change == change) {
            node->changes[i] = node->changes[--node->change_count];
            return;
        }
    }
}

size_t node_client_addresses(const struct control *control, node_id id, struct client_address *out)
{
    (void)control;
    *out = (struct client_address){.name = LISTENER_DEFAULT,
                                   .protocol = CLIENT_RESP,
                                   .host = "h",
                                   .port = (uint16_t)(7480 + id)};
    return 1;
}

static uint64_t fixed_ms(void *context)
{
    (void)context;
    return START_MS;
}

static uint64_t ticking_ms(void *context)
{
    return fake_of(context)->now_ms;
}

static void no_wake(void *context, struct session *session)
{
    (void)context;
    (void)session;
}

/* One cut can be had, of group 1; its pages say what they are of. */
#include "session_cuts.h"

uint32_t resharding_pause_ms(size_t place)
{
    Q_CHECK(place < RESHARDING_PAUSES);
    return (uint32_t)place;
}

static const struct node_event events[] = {{.wall_ms = 1700000000000, .version = 2, .text = "one"},
                                           {.wall_ms = 1700000000001, .version = 3, .text = "two"}};

size_t node_event_count(const struct control *control)
{
    (void)control;
    return sizeof events / sizeof events[0];
}

const struct node_event *node_event_at(const struct control *control, size_t place)
{
    const struct fake_node *node = fake_of(control);
    Q_CHECK(place < node_event_count(node->parts.control));
    return &events[place];
}

uint64_t node_reshard_ms(const struct control *control, keyspace_id id)
{
    (void)control;
    return id * (uint64_t)1000;
}

struct node_moves node_moves(const struct control *control)
{
    (void)control;
    return (struct node_moves){.since_ms = 5000, .done = 1};
}

void node_move_status(const struct control *control, struct node_move_status *out_status)
{
    (void)control;
    *out_status = (struct node_move_status){.moving = 2, .misplaced = 1, .planned = 1};
}

void node_leaderless_summary(const struct leaderless_shards *shards,
                             struct leaderless_summary *out_summary)
{
    (void)shards;
    *out_summary = (struct leaderless_summary){.count = 1, .peer_count = 1, .peers = {{.node = 2}}};
}

const struct resharding_stats *node_resharding_stats(const struct control *control)
{
    static const struct resharding_stats stats = {.bytes = 1000, .pieces = 3, .pause_max_ms = 7};
    (void)control;
    return &stats;
}

static bool has_work(const struct fake_node *node, struct session *session)
{
    return buf_size(session_output(session)) > 0 || node->open_count > 0 ||
           node->change_count > 0 || node->broadcast_count > 0 || node->invitation != NULL ||
           node->opening != NULL || node->page != NULL ||
           (session->resp != NULL && session->resp->yielded_count > 0) ||
           front_deadline(session->front) <= node->now_ms;
}

/* The owner's part: take the output, let the session go on, answer something. False when nothing
 * moved any more. */
static bool turn(struct fake_node *node, struct session *session, struct buf *written)
{
    struct buf *output = session_output(session);
    const bool had_work = has_work(node, session);
    const size_t input_size = session_input_size(session);
    buf_append(written, buf_bytes(output));
    buf_clear(output);
    if (node->open_count > 0) {
        answer(node, (size_t)prng_below(&node->prng, node->open_count));
    }
    if (node->change_count > 0) {
        end_change(node, (size_t)prng_below(&node->prng, node->change_count));
    }
    if (node->invitation != NULL) {
        end_invitation(node);
    }
    if (node->opening != NULL) {
        end_opening(node);
    }
    if (node->page != NULL) {
        end_page(node);
    }
    if (node->broadcast_count > 0) {
        end_broadcast(node);
    }
    front_turn(session->front);
    session_resume(session);
    return had_work || has_work(node, session) || session_input_size(session) != input_size;
}

/* Call it when nothing moves any more. False if the client waits for nothing. */
static bool pass_time(struct fake_node *node, struct session *session, size_t input_size)
{
    if (!client_waits(session)) {
        return false;
    }
    if (!end_chosen_waits(session)) {
        node->now_ms += TICK_MS;
        Q_CHECK(node->now_ms - START_MS <= (uint64_t)input_size * BYTE_MS_MAX);
        time_out_polls(node);
    }
    return true;
}

/* The polls that feeds share outlive the last feed, and must not be repeated then. */
static void stop_front(struct fake_node *node, struct front *front)
{
    front_stop(front);
    time_out_polls(node);
    while (node->open_count > 0) {
        const struct request *request = &node->open[0]->request;
        Q_CHECK(request->op == OP_CHANGES && request->flags == CHANGES_OF_ANY_KIND &&
                request->b == CHANGES_WAIT);
        answer(node, 0);
    }
    Q_CHECK(node->poll_count == 0 && node->broadcast_count == 0 && node->change_count == 0 &&
            front->session_count == 0);
}

static void converse(struct fake_node *node,
                     enum session_kind kind,
                     struct bytes in,
                     struct buf *written)
{
    const struct env env = {.context = node, .monotonic_ms = ticking_ms, .wall_ms = fixed_ms};
    const uint64_t map_version = node->map->version;
    node->now_ms = START_MS;
    struct front front = {
        .node = fake_parts_init(&node->parts), .env = &env, .value_size_max = 1000, .run_id = "0"};
    front_init(&front);
    struct session *session = session_new(&front, kind, "peer", no_wake, NULL);
    size_t given = 0;
    front_turn(&front);
    while (given < in.size && !session_wants_close(session)) {
        if (session_is_full(session)) {
            Q_CHECK(turn(node, session, written) || pass_time(node, session, in.size));
            continue;
        }
        const size_t left = in.size - given;
        const size_t piece = node->answers_at_once ? left : prng_between(&node->prng, 1, left);
        memcpy(session_input_reserve(session, piece), in.data + given, piece);
        given += piece;
        session_input_added(session, piece);
        if (prng_chance(&node->prng, 1, 2)) {
            (void)turn(node, session, written);
        }
    }
    while (turn(node, session, written) || pass_time(node, session, in.size)) {
    }
    session_free(session);
    stop_front(node, &front);
    node->map->version = map_version;
    node->map->keyspaces[0].held = 0;
}

static void ask_during_hold(struct fake_node *node, struct bytes question)
{
    static const struct env env = {.monotonic_ms = fixed_ms, .wall_ms = fixed_ms};
    struct front front = {.node = fake_parts_init(&node->parts), .env = &env};
    front_init(&front);
    struct buf answer = {0};
    node->map->keyspaces[0].held = node->map->version;
    swap_gate_receive(&front, question, &answer);
    node->map->keyspaces[0].held = 0;
    Q_CHECK(buf_size(&answer) <= (question.size == 10 ? 1 : 0));
    buf_deinit(&answer);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2) {
        return 0;
    }
    fake_sentinel_view = (struct sentinel_view){.group = 1, .leader = 1, .master = 1};
    const enum session_kind kind = data[0] % 4 == 3 ? SESSION_HTTP : SESSION_RESP;
    static struct fake_node node;
    const struct bytes in = bytes_of(data + 2, size - 2);
    struct buf at_once = {0};
    struct buf late = {0};
    if (node.map == NULL) {
        node.map = heap_alloc(sizeof *node.map);
        maps_init(node.map, 3, 0, 4, 3);
        (void)maps_add_keyspace(node.map, maps_keyspace(1, CLUSTER_PLACEMENT_SLOTS, 2), NULL);
    }
    node.map->cluster_version = (data[0] & 4) != 0 ? CLUSTER_VERSION_MAX : CLUSTER_VERSION_1;
    if (data[0] == SWAP_TAG) {
        ask_during_hold(&node, bytes_of(data, size));
        return 0;
    }
    prng_init(&node.prng, data[1]);
    node.answers_at_once = true;
    converse(&node, kind, in, &at_once);
    node.answers_at_once = false;
    converse(&node, kind, in, &late);
    check_same_output(&at_once, &late);
    buf_deinit(&at_once);
    buf_deinit(&late);
    return 0;
}
