#include "compat/ring/front/ring.h"

#include "base/check.h"
#include "base/err.h"
#include "compat/common/front/view.h"
#include "compat/ring/front/ring_record.h"
#include "compat/ring/front/ring_session.h"
#include "front/acl/directory.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/split_brain.h"
#include "node/node_status.h"

#include <stdio.h>

#define NAME "ring"

#define TIME_UNITS_PER_MS INT64_C(100)
#define TIME_AHEAD_MAX    (1000 * TIME_UNITS_PER_MS)

#define BAD_REQUEST "Bad request format"
#define NOT_ENOUGH  "Not enough replicas alive"
#define TOO_LARGE   "Value is too large"

/* Largest value. It is below the keyspace's limit, which leaves room for a record's header. */
#define VALUE_MAX VALUE_SIZE_DEFAULT

/* --- Where keys are --------------------------------------------------------------------------- */

void ring_describe(struct own_keyspace *out_own)
{
    *out_own = (struct own_keyspace){.keyspace = {.number = CLUSTER_NUMBER_NONE,
                                                  .engine = CLUSTER_ENGINE_LEADERLESS,
                                                  .placement = CLUSTER_PLACEMENT_RANGES,
                                                  .level = CLUSTER_LEVEL_QUORUM,
                                                  .floor = CLUSTER_LEVEL_ONE,
                                                  .shard_count = RING_SERVERS,
                                                  .value_size_max = VALUE_SIZE_MAX}};
    const int err = cluster_name_set(&out_own->keyspace.name, bytes_of_text(NAME));
    Q_CHECK(err == Q_OK);
    for (uint8_t i = 0; i < RING_SERVERS; i++) {
        struct own_shard *shard = &out_own->shards[i];
        shard->first_key = (struct cluster_split){.size = i > 0, .bytes = {i}};
        shard->count = RING_REPLICAS;
        for (uint8_t j = 0; j < RING_REPLICAS; j++) {
            shard->places[j] = (uint8_t)((i + j) % RING_SERVERS);
        }
    }
}

const struct cluster_keyspace *ring_keyspace(const struct node_context *ctx)
{
    return node_keyspace_by_name(ctx, bytes_of_text(NAME));
}

/* The run of keys just below 0 belongs to the last server. */
unsigned ring_first_server(int32_t key)
{
    const int64_t above = (int64_t)key - INT32_MIN; /* 2^31 is a whole number of rounds. */
    return (unsigned)(above / RING_STRETCH % RING_SERVERS);
}

void ring_key_write(int32_t key, uint8_t out[RING_KEY_SIZE])
{
    const uint32_t ordered = (uint32_t)((int64_t)key - INT32_MIN);
    out[0] = (uint8_t)ring_first_server(key);
    for (size_t i = 0; i < 4; i++) {
        out[1 + i] = (uint8_t)(ordered >> (24 - 8 * i));
    }
}

int32_t ring_key_read(const uint8_t *bytes)
{
    uint32_t ordered = 0;
    for (size_t i = 0; i < 4; i++) {
        ordered = ordered << 8 | bytes[1 + i];
    }
    return (int32_t)((int64_t)ordered + INT32_MIN);
}

bool ring_has_replica(int32_t key, unsigned server)
{
    return (server + RING_SERVERS - ring_first_server(key)) % RING_SERVERS < RING_REPLICAS;
}

void ring_own_key_write(int32_t key, unsigned server, uint8_t out[RING_OWN_KEY_SIZE])
{
    ring_key_write(key, out);
    out[0] = ring_has_replica(key, server) ? out[0] : (uint8_t)server;
    out[RING_KEY_SIZE] = (uint8_t)server;
}

/* --- Replies ---------------------------------------------------------------------------------- */

static void reply_failure(struct ring_session *ring, const char *message)
{
    ring_reply(ring,
               &(struct thrift_reply){.kind = THRIFT_EXCEPTION, .text = bytes_of_text(message)});
}

/* Clients compare the text, so a cause is added only where the operator has to act. */
static void fail_for_replicas(struct ring_session *ring)
{
    const struct node *node = ring->session->front->node;
    struct node_status status;
    const char *cause = "";
    if (ring->call.method == THRIFT_CLIENT_PUT && node_refuses_writes(node->ctx)) {
        cause = VIEW_SPLIT_BRAIN;
    } else if (membership_is_blocked(node->control)) {
        node_status(node, &status);
        cause = status.waiting_for;
    }
    char text[VIEW_REASON_SIZE_MAX];
    (void)snprintf(text, sizeof text, NOT_ENOUGH "%s%s", cause[0] != '\0' ? ": " : "", cause);
    reply_failure(ring, text);
}

static void reply_result(struct ring_session *ring, const char *status)
{
    ring_reply(ring,
               &(struct thrift_reply){.kind = THRIFT_RESPONSE, .text = bytes_of_text(status)});
}

static void respond_with(struct ring_session *ring, const struct ring_holding *holding)
{
    ring_reply(ring, &(struct thrift_reply){.kind = THRIFT_RESPONSE,
                                            .text = bytes_of_text("SUCCESS"),
                                            .has_kv = true,
                                            .kv = {.key = ring->call.kv.key,
                                                   .value = holding->value,
                                                   .time = holding->time,
                                                   .has_key = true,
                                                   .has_value = true,
                                                   .has_time = true}});
}

/* --- Calls of clients ------------------------------------------------------------------------- */

/* Cluster time in the interface's unit. A server's times increase, unless cluster time steps back
 * by more than a second. */
static int64_t time_now(struct front *front)
{
    struct node_clock_status clock;
    node_clock_status(front->node, &clock);
    const int64_t now = (int64_t)clock.now_ms * TIME_UNITS_PER_MS;
    const int64_t ahead = front->last_ring_time - now;
    front->last_ring_time = ahead < 0 || ahead > TIME_AHEAD_MAX ? now : front->last_ring_time + 1;
    return front->last_ring_time;
}

/* Returns how many replicas the call requires; 0 if its level is neither ONE nor QUORUM. */
static size_t replicas_wanted(const struct ring_session *ring)
{
    const struct bytes level = ring->call.level;
    return bytes_equal(level, bytes_of_text("ONE"))      ? 1
           : bytes_equal(level, bytes_of_text("QUORUM")) ? 2
                                                         : 0;
}

static enum level weakest_of(const struct ring_session *ring)
{
    return replicas_wanted(ring) == 1 ? LEVEL_ONE : LEVEL_QUORUM;
}

static void on_put(struct ring_session *ring, bool has_failed)
{
    if (has_failed) {
        fail_for_replicas(ring);
    } else {
        reply_result(ring, "SUCCESS");
    }
}

static void client_put(struct ring_session *ring)
{
    const struct thrift_kv *kv = &ring->call.kv;
    if (!kv->has_key || !kv->has_value || replicas_wanted(ring) == 0) {
        reply_failure(ring, BAD_REQUEST);
        return;
    }
    if (kv->value.size > VALUE_MAX) {
        reply_failure(ring, TOO_LARGE);
        return;
    }
    const struct ring_holding holding = {
        .time = time_now(ring->session->front), .is_held = true, .value = kv->value};
    buf_clear(&ring->record);
    ring_record_append(&ring->record, &holding);
    ring_key_write(kv->key, ring->key);
    ring->key_size = RING_KEY_SIZE;
    ring_ask(ring, OP_SET, LEVEL_ALL, weakest_of(ring), on_put);
}

/* Finds the newest value among the key's replicas. Returns whether enough of them hold a value. */
static bool find_newest(const struct ring_session *ring, struct ring_holding *out_newest)
{
    size_t count = 0;
    *out_newest = (struct ring_holding){0};
    for (unsigned i = 0; i < RING_SERVERS; i++) {
        if (!ring_has_replica(ring->call.kv.key, i)) {
            continue;
        }
        const struct ring_holding holding = ring_record_held(ring->common, ring->own[i]);
        count += holding.is_held;
        *out_newest = ring_holding_is_newer(&holding, out_newest) ? holding : *out_newest;
    }
    return count >= replicas_wanted(ring);
}

static void on_get(struct ring_session *ring, bool has_failed)
{
    struct ring_holding newest;
    if (has_failed || !find_newest(ring, &newest)) {
        fail_for_replicas(ring);
    } else {
        respond_with(ring, &newest);
    }
}

/* If the nearest replica lacks the key, asks all replicas: it may have just restarted. */
static void on_nearest(struct ring_session *ring, bool has_failed)
{
    struct ring_holding newest;
    if (!has_failed && find_newest(ring, &newest)) {
        respond_with(ring, &newest);
    } else {
        ring_ask(ring, OP_MGET, LEVEL_ALL, LEVEL_ONE, on_get);
    }
}

static void client_get(struct ring_session *ring)
{
    const struct thrift_kv *kv = &ring->call.kv;
    const size_t wanted = replicas_wanted(ring);
    if (!kv->has_key || kv->has_value || wanted == 0) {
        reply_failure(ring, BAD_REQUEST);
    } else if (wanted == 1) {
        ring_ask(ring, OP_MGET, LEVEL_ONE, LEVEL_ONE, on_nearest);
    } else {
        ring_ask(ring, OP_MGET, LEVEL_QUORUM, LEVEL_QUORUM, on_get);
    }
}

/* --- Calls about this server ------------------------------------------------------------------ */

static unsigned own_number(const struct ring_session *ring)
{
    return ring->session->front->place;
}

/* Returns whether this server is not yet a replica of the shard, as after a restart without data. A
 * read would then be forwarded, and show another server's copy. */
static bool awaits_copy(const struct ring_session *ring)
{
    const struct node_context *ctx = ring->session->front->node->ctx;
    const struct cluster_keyspace *keyspace = ring_keyspace(ctx);
    if (keyspace == NULL || node_map(ctx) == NULL) {
        return false;
    }
    uint8_t key[RING_OWN_KEY_SIZE];
    ring_own_key_write(ring->call.kv.key, own_number(ring), key);
    const struct cluster_shard *shard = cluster_map_shard(
        node_map(ctx), node_group_of_key(ctx, keyspace->id, bytes_of(key, sizeof key)));
    return shard != NULL && !cluster_members_have(&shard->replicas, node_self(ctx));
}

static void on_server_get(struct ring_session *ring, bool has_failed)
{
    if (has_failed) {
        fail_for_replicas(ring);
        return;
    }
    const struct ring_holding holding = ring_record_held(ring->common, ring->own[own_number(ring)]);
    if (!holding.is_held) {
        reply_result(ring, "FAIL");
    } else {
        respond_with(ring, &holding);
    }
}

static void on_changed(struct ring_session *ring, bool has_failed)
{
    if (has_failed) {
        fail_for_replicas(ring);
    } else if (ring->call.method == THRIFT_SERVER_PUT) {
        reply_result(ring, "SUCCESS");
    } else {
        ring_reply(ring, &(struct thrift_reply){.kind = THRIFT_NOTHING});
    }
}

/* Second step of serverPut and serverDelete: writes a per-server record that overrides the common
 * record just read (ring_record.h). */
static void on_found(struct ring_session *ring, bool has_failed)
{
    if (has_failed) {
        fail_for_replicas(ring);
        return;
    }
    const struct thrift_kv *kv = &ring->call.kv;
    const struct ring_holding now = {
        .before = ring_record_read(ring->common).time,
        .time = kv->has_time ? kv->time : time_now(ring->session->front),
        .is_held = ring->call.method == THRIFT_SERVER_PUT,
        .value = kv->value,
    };
    buf_clear(&ring->record);
    ring_record_append(&ring->record, &now);
    ring_own_key_write(kv->key, own_number(ring), ring->key);
    ring->key_size = RING_OWN_KEY_SIZE;
    const bool says_something = now.is_held || now.before != 0;
    ring_ask(ring, says_something ? OP_SET : OP_DEL, LEVEL_ALL, LEVEL_ONE, on_changed);
}

static void serve_server(struct ring_session *ring)
{
    const struct thrift_kv *kv = &ring->call.kv;
    const enum thrift_method method = ring->call.method;
    if (!kv->has_key || (method == THRIFT_SERVER_PUT && !kv->has_value)) {
        reply_failure(ring, BAD_REQUEST);
    } else if (kv->value.size > VALUE_MAX) {
        reply_failure(ring, TOO_LARGE);
    } else if (method == THRIFT_SERVER_GET && awaits_copy(ring)) {
        fail_for_replicas(ring);
    } else if (method == THRIFT_SERVER_GET) {
        ring_ask(ring, OP_MGET, LEVEL_ONE, LEVEL_ONE, on_server_get);
    } else {
        ring_ask(ring, OP_MGET, LEVEL_ONE, LEVEL_ONE, on_found);
    }
}

/* Thrift has no login: every client is the user `default`. */
static bool is_allowed(const struct ring_session *ring)
{
    return !front_guards_dialects(ring->session->front) ||
           session_has_dialect(ring->session, NAME, ring_call_writes(ring));
}

void ring_serve(struct ring_session *ring)
{
    if (!is_allowed(ring)) {
        const char *why = "NOPERM this port acts as the user default, which may not do that";
        ring_reply(ring,
                   &(struct thrift_reply){.kind = THRIFT_REFUSAL, .text = bytes_of_text(why)});
        return;
    }
    const char digit[] = {(char)('0' + own_number(ring))};
    switch (ring->call.method) {
    case THRIFT_CLIENT_GET: client_get(ring); return;
    case THRIFT_CLIENT_PUT: client_put(ring); return;
    case THRIFT_SERVER_GET:
    case THRIFT_SERVER_PUT:
    case THRIFT_SERVER_DELETE: serve_server(ring); return;
    case THRIFT_RESEND_HINTS: ring_serve_hints(ring); return;
    case THRIFT_GET_INFO: ring_serve_info(ring); return;
    case THRIFT_HELLO:
        ring_reply(ring, &(struct thrift_reply){.kind = THRIFT_TEXT, .text = bytes_of(digit, 1)});
        return;
    case THRIFT_GET_SERVER_ID:
        ring_reply(ring, &(struct thrift_reply){.kind = THRIFT_NUMBER,
                                                .number = (int32_t)own_number(ring)});
        return;
    case THRIFT_UNKNOWN_METHOD:
        ring_reply(ring, &(struct thrift_reply){.kind = THRIFT_REFUSAL,
                                                .number = THRIFT_REFUSAL_UNKNOWN_METHOD,
                                                .text = bytes_of_text("Invalid method name")});
        return;
    }
}
