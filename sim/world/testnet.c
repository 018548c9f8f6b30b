#include "sim/world/testnet.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "compat/common/node/policy.h"
#include "node/control/health/reachability.h"
#include "node/control/rebalance/slow_disk.h"

#include <stdio.h>
#include <string.h>

/* A run that exceeds these limits is a livelock. It fails a Q_CHECK, which is reported with the
 * seed. */
#define LIVELOCK_LOG_JOBS 100000  /* Per node and millisecond. */
#define LIVELOCK_LETTERS  1000000 /* Messages in flight. */

struct letter {
    struct list link;
    node_id from;    /* Place. */
    node_id from_id; /* As in a frame header; NODE_NONE = the sender has no id yet. */
    node_id to;      /* Place. */
    node_id to_id;
    uint64_t cluster_id;
    uint64_t at_ms;
    size_t size;
    uint8_t body[];
};

static uint64_t monotonic_ms(void *context)
{
    return ((struct testnet_place *)context)->testnet->now_ms;
}

static uint64_t wall_ms(void *context)
{
    const struct testnet_place *place = context;
    return place->testnet->wall_ms + place->testnet->now_ms + place->wall_ahead_ms;
}

void testnet_address(const struct testnet *testnet,
                     node_id place_id,
                     char out[NODE_ADDRESS_SIZE_MAX])
{
    (void)snprintf(out, NODE_ADDRESS_SIZE_MAX, "10.0.%u.%u:%u", testnet->places[place_id].network,
                   place_id, testnet->peer_port);
}

void testnet_list_addresses(struct testnet *testnet)
{
    for (node_id id = 1; id <= testnet->options.address_count; id++) {
        testnet_address(testnet, id, testnet->options.addresses[id - 1]);
    }
}

/* Returns the place that the node's link `link_id` leads to, or NULL if no node runs there. */
static struct testnet_place *find_listener(const struct testnet_place *from, node_id link_id)
{
    for (size_t i = 0; from->node != NULL && i < node_link_count(from->node->links); i++) {
        struct node_link link;
        node_link_at(from->node->links, i, &link);
        for (node_id id = 1; link.id == link_id && id <= SIM_NODES_MAX; id++) {
            struct testnet_place *place = &from->testnet->places[id];
            if (place->node != NULL && strcmp(place->address, link.address) == 0) {
                return place;
            }
        }
    }
    return NULL;
}

/* As find_listener, but also NULL if the link is not connected. */
static struct testnet_place *find_place(const struct testnet_place *from, node_id link_id)
{
    struct testnet_place *place = find_listener(from, link_id);
    return place == NULL || from->is_cut[place->id] || from->dials_at_ms[place->id] != 0 ? NULL
                                                                                         : place;
}

static struct buf *peer_begin(void *context, node_id to)
{
    struct testnet_place *place = context;
    if (find_place(place, to) == NULL) {
        return NULL;
    }
    buf_clear(&place->out);
    return &place->out;
}

static node_id number_of(const struct node *node)
{
    return node_cluster_id(node->ctx) != 0 ? node_self(node->ctx) : NODE_NONE;
}

static void post_message(struct testnet_place *place, node_id to, struct bytes body)
{
    struct testnet *testnet = place->testnet;
    if (testnet->loss_percent > 0 && prng_chance(&testnet->prng, testnet->loss_percent, 100)) {
        return;
    }
    const struct testnet_place *receiver = find_listener(place, to);
    if (place->is_isolated || receiver->is_isolated) {
        return;
    }
    struct letter *letter = heap_alloc_raw(sizeof *letter + body.size);
    const node_id from_id = number_of(place->node);
    *letter = (struct letter){
        .from = place->id,
        .from_id = from_id,
        .to = receiver->id,
        .to_id = from_id == NODE_NONE || to >= LINK_NONMEMBER_FIRST ? NODE_NONE : to,
        .cluster_id = node_cluster_id(place->node->ctx),
        .at_ms = place->testnet->now_ms + 1 + place->latency_ms,
        .size = body.size};
    if (place->delayed_until_ms[letter->to] > letter->at_ms) {
        letter->at_ms = place->delayed_until_ms[letter->to];
    }
    memcpy(letter->body, body.data, body.size);
    list_init(&letter->link);
    list_append(&place->testnet->mail, &letter->link);
}

static void peer_end(void *context, node_id to)
{
    struct testnet_place *place = context;
    post_message(place, to, buf_bytes(&place->out));
}

/* Does nothing, because the testnet does not buffer outgoing messages. */
static void flush(void *context)
{
    (void)context;
}

static void log_start(void *context)
{
    struct testnet_place *place = context;
    place->has_job = true;
    place->job_began_ms = place->testnet->now_ms;
}

static bool is_job_due(const struct testnet_place *place)
{
    return place->has_job && place->testnet->now_ms >= place->job_began_ms + place->sync_ms;
}

struct node_options testnet_default_options(void)
{
    return (struct node_options){.heartbeat_ms = 50,
                                 .election_min_ms = 300,
                                 .election_max_ms = 600,
                                 .request_timeout_ms = 1000,
                                 .founding_wait_ms = 250,
                                 .value_size_max = VALUE_SIZE_DEFAULT,
                                 .log_keep_bytes = UINT64_C(64) * 1024,
                                 .wal_segment_size = UINT64_C(256) * 1024,
                                 .parked_max = 1000};
}

void testnet_init(struct testnet *testnet,
                  const struct node_options *options,
                  uint64_t begins_at_ms)
{
    *testnet = (struct testnet){
        .options = *options, .now_ms = 1000, .wall_ms = begins_at_ms, .peer_port = 7482};
    list_init(&testnet->mail);
    prng_init(&testnet->prng, options->seed);
    for (node_id id = 1; id <= SIM_NODES_MAX; id++) {
        testnet->places[id].testnet = testnet;
        testnet->places[id].id = id;
    }
}

void testnet_deinit(struct testnet *testnet)
{
    for (node_id id = 1; id <= SIM_NODES_MAX; id++) {
        struct node *node = testnet->places[id].node;
        testnet->places[id].node = NULL; /* Drops messages sent during node_free. */
        node_free(node);
        buf_deinit(&testnet->places[id].out);
    }
    struct list *link = list_first(&testnet->mail);
    while (link != NULL) {
        list_remove(link);
        heap_free(LIST_ITEM(link, struct letter, link));
        link = list_first(&testnet->mail);
    }
}

/* Makes the node learn at its next turn which of its links are up. */
static void renew_links_of(struct testnet_place *place)
{
    place->links_version = 0;
    testnet_touch(place->testnet, place->id);
}

static void renew_links(struct testnet *testnet)
{
    for (node_id id = 1; id <= SIM_NODES_MAX; id++) {
        renew_links_of(&testnet->places[id]);
    }
}

static void plan_redial(struct testnet_place *place, node_id to)
{
    struct testnet *testnet = place->testnet;
    const uint64_t at_ms = testnet->now_ms + prng_between(&testnet->prng, 1, testnet->redial_ms);
    place->dials_at_ms[to] = at_ms;
    place->last_dial_ms = at_ms > place->last_dial_ms ? at_ms : place->last_dial_ms;
}

void testnet_stop(struct testnet *testnet, node_id place_id)
{
    struct testnet_place *place = &testnet->places[place_id];
    struct node *node = place->node;
    place->node = NULL; /* Drops messages sent during node_free. */
    node_free(node);
    renew_links(testnet);
}

int testnet_start(struct testnet *testnet,
                  node_id place_id,
                  struct files *files,
                  struct engine *engine,
                  char *error,
                  size_t error_size)
{
    struct testnet_place *place = &testnet->places[place_id];
    Q_CHECK(place->node == NULL);
    struct node_options options = testnet->options;
    testnet_address(testnet, place_id, options.self);
    testnet_address(testnet, place_id, place->address);
    options.seed = testnet->options.seed + place_id;
    renew_links(testnet);
    for (node_id id = 1; id <= SIM_NODES_MAX && testnet->redial_ms > 0; id++) {
        plan_redial(&testnet->places[id], place_id);
    }
    place->files = files;
    place->engine = engine;
    place->ledger = (struct memory_ledger){0};
    place->env = (struct env){.context = place,
                              .files = files,
                              .engine = engine,
                              .ledger = &place->ledger,
                              .monotonic_ms = monotonic_ms,
                              .wall_ms = wall_ms,
                              .peer_begin = peer_begin,
                              .peer_end = peer_end,
                              .log_start = log_start,
                              .flush = flush};
    options.policy = &DIALECT_POLICY; /* Has no effect unless a profile's options are set. */
    return node_start(&options, &place->env, &place->node, error, error_size);
}

static bool is_paused(const struct testnet_place *place)
{
    return place->testnet->now_ms < place->paused_until_ms;
}

static void deliver_messages(struct testnet *testnet)
{
    struct list *link = testnet->mail.next;
    for (size_t letters = 0; link != &testnet->mail; letters++) {
        Q_CHECK(letters < LIVELOCK_LETTERS);
        struct letter *letter = LIST_ITEM(link, struct letter, link);
        struct node *to = testnet->places[letter->to].node;
        link = link->next;
        if (letter->at_ms > testnet->now_ms || is_paused(&testnet->places[letter->to])) {
            continue;
        }
        list_remove(&letter->link);
        const node_id self = to != NULL ? number_of(to) : NODE_NONE;
        if (to != NULL &&
            (self == NODE_NONE || letter->to_id == self || letter->to_id == NODE_NONE ||
             letter->cluster_id != node_cluster_id(to->ctx))) {
            const struct bytes body = bytes_of(letter->body, letter->size);
            if (testnet->hooks.context != NULL) {
                testnet->hooks.before_message(testnet->hooks.context, letter->from, letter->to,
                                              body);
            }
            node_receive(to, letter->from_id, letter->cluster_id, body);
            testnet_touch(testnet, letter->to);
        }
        heap_free(letter);
    }
}

void testnet_release(struct testnet *testnet, node_id place_id)
{
    for (struct list *link = testnet->mail.next; link != &testnet->mail; link = link->next) {
        struct letter *letter = LIST_ITEM(link, struct letter, link);
        if (letter->to == place_id && letter->at_ms == TESTNET_PARKED) {
            letter->at_ms = testnet->now_ms;
        }
    }
}

void testnet_cut(struct testnet *testnet, node_id a, node_id b, bool is_cut)
{
    testnet->places[a].is_cut[b] = is_cut;
    testnet->places[b].is_cut[a] = is_cut;
    renew_links_of(&testnet->places[a]);
    renew_links_of(&testnet->places[b]);
}

void testnet_drop_mail(struct testnet *testnet, node_id from, node_id to)
{
    struct list *link = testnet->mail.next;
    while (link != &testnet->mail) {
        struct letter *letter = LIST_ITEM(link, struct letter, link);
        link = link->next;
        if (letter->from == from && letter->to == to) {
            list_remove(&letter->link);
            heap_free(letter);
        }
    }
}

static void send_back(void *context, node_id to, struct bytes body)
{
    struct testnet_place *place = context;
    const struct testnet_place *peer = find_listener(place, to);
    if (peer != NULL && !peer->is_cut[place->id] && peer->dials_at_ms[place->id] == 0) {
        post_message(place, to, body);
    }
}

static void reset_link(void *context, node_id to)
{
    struct testnet_place *place = context;
    const struct testnet_place *peer = find_place(place, to);
    if (peer != NULL) {
        plan_redial(place, peer->id);
        renew_links_of(place);
    }
}

void testnet_watch_links(struct testnet *testnet, node_id place_id)
{
    Q_CHECK(testnet->redial_ms > 0);
    node_watch_links(testnet_node(testnet, place_id)->control, send_back, reset_link);
}

static void redial(struct testnet_place *place)
{
    for (node_id id = 1; place->testnet->now_ms <= place->last_dial_ms && id <= SIM_NODES_MAX;
         id++) {
        if (place->dials_at_ms[id] != 0 && place->dials_at_ms[id] <= place->testnet->now_ms) {
            place->dials_at_ms[id] = 0;
            renew_links_of(place);
        }
    }
}

static void notify_links(struct testnet_place *place)
{
    const uint64_t version = links_peers_version(place->node->links);
    if (version == place->links_version) {
        return;
    }
    place->links_version = version;
    for (size_t i = 0; i < node_link_count(place->node->links); i++) {
        struct node_link link;
        node_link_at(place->node->links, i, &link);
        const bool is_up = find_place(place, link.id) != NULL;
        node_peer_changed(place->node, link.id, is_up);
        if (!is_up && place->testnet->is_event_driven &&
            (!place->testnet->has_silent_cuts || find_listener(place, link.id) == NULL)) {
            node_peer_refused(place->node->groups, link.id);
        }
    }
}

static void take_turn(struct testnet_place *place)
{
    node_turn(place->node);
    for (size_t jobs = 0; is_job_due(place); jobs++) {
        Q_CHECK(jobs < LIVELOCK_LOG_JOBS);
        place->has_job = false;
        int err = wal_job_write(node_wal(place->node->ctx));
        err = err == Q_OK ? wal_job_sync(node_wal(place->node->ctx)) : err;
        node_log_done(place->node, err);
        slow_disk_note_write(place->node->control, place->sync_ms * 1000);
        node_turn(place->node);
    }
    const struct testnet_hooks *hooks = &place->testnet->hooks;
    const uint64_t owner_ms =
        hooks->context != NULL ? hooks->after_turn(hooks->context, place->id) : UINT64_MAX;
    notify_links(place);
    if (place->testnet->is_event_driven) {
        const uint64_t node_ms = node_next_deadline(place->node);
        place->turn_at_ms = node_ms < owner_ms ? node_ms : owner_ms;
    }
}

void testnet_step(struct testnet *testnet)
{
    testnet->now_ms++;
    deliver_messages(testnet);
    for (node_id id = 1; id <= SIM_NODES_MAX; id++) {
        struct testnet_place *place = &testnet->places[id];
        redial(place);
        if (place->node != NULL && !is_paused(place) &&
            (testnet->now_ms >= place->turn_at_ms || (place->sync_ms > 0 && is_job_due(place)))) {
            take_turn(place);
        }
    }
}
