#include "sim/scenario/access/guarded_net.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "front/acl/directory.h"
#include "front/session/turn.h"
#include "node/links/peer_message.h"
#include "server/threads/password_worker.h"
#include "sim/workload/resp_reader.h"
#include "sim/world/clock.h"

#include <stdio.h>

#define TURN_EVERY_MS 50
#define ASK_EVERY_MS  400
#define PATIENCE_MS   30000
#define CLIENT_COUNT  (sizeof((struct guarded_host *)NULL)->clients / sizeof(struct guarded_client))

static struct testnet_place *place_of(const struct guarded_host *host)
{
    return &host->net->testnet.places[host->place];
}

static bool is_awake(const struct guarded_host *host)
{
    return host->gate != NULL && host->net->testnet.now_ms >= place_of(host)->paused_until_ms;
}

static node_id id_of(const struct guarded_host *host)
{
    const struct node_context *ctx = host->front.node->ctx;
    return node_cluster_id(ctx) != 0 ? node_self(ctx) : NODE_NONE;
}

/* ---- passwords ---- */

static struct password_salt new_salt(void *context)
{
    const struct guarded_host *host = context;
    return (struct password_salt){.bytes = {(uint8_t)prng_next(&host->net->prng)},
                                  .iterations = PASSWORD_ITERATIONS};
}

static struct password_hash hash_password(void *context, const struct password_job *job)
{
    (void)context;
    struct password_hash hash = {{0}};
    struct writer w = writer_of(hash.bytes, sizeof hash.bytes);
    write_u64(&w, hash_bytes_seeded(job->password, job->salt.bytes[0]));
    return hash;
}

static void start_hash(void *context, struct password_job *job)
{
    list_append(&((struct guarded_host *)context)->hash_jobs, &job->link);
}

static bool withdraw_hash(void *context, struct password_job *job)
{
    (void)context;
    list_remove(&job->link);
    return true;
}

static void finish_hash(struct guarded_host *host)
{
    struct password_job *job = LIST_ITEM(host->hash_jobs.next, struct password_job, link);
    list_remove(&job->link);
    job->hash = hash_password(host, job);
    job->done(job);
    testnet_touch(&host->net->testnet, host->place);
}

/* ---- connections ---- */

static struct guarded_line *find_line(struct guarded_host *host, node_id link)
{
    for (size_t i = 0; i < GUARDED_LINES_MAX; i++) {
        if (host->lines[i].link == link) {
            return &host->lines[i];
        }
    }
    return NULL;
}

static void close_line(struct guarded_line *line)
{
    buf_deinit(&line->out);
    buf_deinit(&line->back);
    *line = (struct guarded_line){0};
}

static void greet(void *context, node_id link)
{
    struct guarded_host *host = context;
    struct guarded_line *line = find_line(host, link);
    const struct peer_guard *guard = gate_guard(host->gate);
    guard->greet(guard->context, link, &line->dialler, &line->out);
}

/* Returns the place that the address can be dialled at, or NODE_NONE. */
static node_id reach(const struct guarded_host *host, const char *address)
{
    for (node_id id = 1; id <= GUARDED_HOSTS_MAX; id++) {
        if (host->net->hosts[id].gate != NULL && !place_of(host)->is_cut[id] &&
            strcmp(host->net->testnet.places[id].address, address) == 0) {
            return id;
        }
    }
    return NODE_NONE;
}

/* Gives each of the node's links a connection if it can have one, and closes all others. */
static void follow_links(struct guarded_host *host)
{
    const struct links *links = host->front.node->links;
    bool is_wanted[GUARDED_LINES_MAX] = {false};
    for (size_t i = 0; i < node_link_count(links); i++) {
        struct node_link link;
        node_link_at(links, i, &link);
        const node_id place = reach(host, link.address);
        struct guarded_line *line = find_line(host, link.id);
        if (line == NULL && place != NODE_NONE) {
            line = find_line(host, NODE_NONE);
            Q_CHECK(line != NULL);
            *line = (struct guarded_line){
                .link = link.id, .place = place, .is_up = !gate_guard(host->gate)->has_secret};
            if (line->is_up) {
                node_peer_changed(host->front.node, link.id, true);
            } else {
                greet(host, link.id);
            }
        }
        if (line != NULL) {
            is_wanted[line - host->lines] = line->place == place;
        }
    }
    for (size_t i = 0; i < GUARDED_LINES_MAX; i++) {
        if (!is_wanted[i]) {
            close_line(&host->lines[i]);
        }
    }
}

static void end_message(void *context, node_id to)
{
    const struct testnet_place *place = context;
    struct guarded_net *net = LIST_ITEM(place->testnet, struct guarded_net, testnet);
    struct guarded_host *host = &net->hosts[place->id];
    struct guarded_line *line = find_line(host, to);
    const struct bytes body = buf_bytes(&place->out);
    if (line == NULL || !line->is_up) {
        return;
    }
    const struct peer_guard *guard = gate_guard(host->gate);
    if (greeting_is_lacking(&line->dialler, guard) && !guard->is_public(body, false)) {
        line->dialler.has_withheld = true;
        return;
    }
    const node_id from = id_of(host);
    const struct frame header = {.cluster_id = node_cluster_id(host->front.node->ctx),
                                 .from = from,
                                 .to = from != NODE_NONE && to < LINK_NONMEMBER_FIRST ? to
                                                                                      : NODE_NONE};
    uint8_t *room = buf_reserve(&line->out, FRAME_HEADER_SIZE + body.size);
    memcpy(room + FRAME_HEADER_SIZE, body.data, body.size);
    Q_CHECK(frame_seal(room, FRAME_HEADER_SIZE + body.size, &header) == Q_OK);
    buf_added(&line->out, FRAME_HEADER_SIZE + body.size);
}

static bool is_lost(const struct guarded_host *host, struct bytes body)
{
    if (!host->misses_maps && host->deaf_from == 0) {
        return false;
    }
    const struct raft *root = node_raft(host->front.node->groups, CLUSTER_GROUP_ROOT);
    const bool is_deaf = host->deaf_from != 0 && root->log.last_index >= host->deaf_from;
    struct reader r = reader_of(body);
    struct peer_header header;
    peer_header_read(&r, &header);
    group_id group = 0;
    struct bytes message;
    while ((header.type == PEER_RAFT || header.type == PEER_RAFT_BATCH) &&
           peer_raft_next(&r, header.type, &group, &message)) {
        if (group == CLUSTER_GROUP_ROOT &&
            (is_deaf || (host->misses_maps && raft_message_entry_count(message) > 0))) {
            return true;
        }
    }
    return header.type == PEER_MAP || header.type == PEER_SNAPSHOT_CHUNK;
}

static void take_as_acceptor(struct guarded_host *host,
                             struct guarded_line *line,
                             const struct frame *frame)
{
    const struct peer_guard *guard = gate_guard(host->gate);
    const uint64_t now_ms = host->net->testnet.now_ms;
    if ((frame->flags & FRAME_GREETING) != 0) {
        guard->receive(guard->context, NODE_NONE, &line->acceptor, frame, &line->back);
        return;
    }
    const bool is_trusted = greeting_trusts(&line->acceptor, guard, frame);
    if (!is_trusted && now_ms >= line->acceptor.ask_at_ms) {
        line->acceptor.ask_at_ms = now_ms + ASK_EVERY_MS;
        greeting_ask(&line->back);
    }
    if ((is_trusted || (frame->cluster_id == 0 && guard->is_public(frame->body, true))) &&
        frame_is_for(frame, id_of(host)) && !is_lost(host, frame->body)) {
        node_receive(host->front.node, frame->from, frame->cluster_id, frame->body);
    }
}

static void take_as_dialler(struct guarded_host *host,
                            struct guarded_line *line,
                            const struct frame *frame)
{
    const struct peer_guard *guard = gate_guard(host->gate);
    const bool was_waiting = line->dialler.is_waiting;
    guard->receive(guard->context, line->link, &line->dialler, frame, &line->out);
    if (line->dialler.is_proven && line->dialler.has_withheld) {
        line->dialler.has_withheld = false;
        line->is_up = false;
        node_peer_changed(host->front.node, line->link, false);
    }
    if (!line->is_up && was_waiting) {
        line->is_up = true;
        node_peer_changed(host->front.node, line->link, true);
    }
}

/* Delivers, at a random time, the frames that are on their way in one direction. */
static void deliver(struct guarded_host *receiver, struct guarded_line *line, struct buf *frames)
{
    struct guarded_net *net = receiver->net;
    if (buf_size(frames) == 0 || !is_awake(receiver) ||
        !prng_chance(&net->prng, 1, net->delay_ms)) {
        return;
    }
    struct buf arrived = *frames;
    *frames = (struct buf){0};
    struct frame frame;
    size_t size = 0;
    while (frame_parse(buf_bytes(&arrived), &frame, &size) == Q_OK) {
        (frames == &line->out ? take_as_acceptor : take_as_dialler)(receiver, line, &frame);
        buf_trim(&arrived, size);
    }
    buf_deinit(&arrived);
    testnet_touch(&net->testnet, receiver->place);
}

void guarded_reset_lines(struct guarded_host *host)
{
    for (size_t i = 0; i < GUARDED_LINES_MAX; i++) {
        const node_id link = host->lines[i].link;
        close_line(&host->lines[i]);
        if (link != NODE_NONE) {
            node_peer_changed(host->front.node, link, false);
        }
    }
}

/* ---- the gate's host ---- */

struct secret guarded_draw(struct guarded_net *net)
{
    struct secret secret;
    for (size_t i = 0; i < sizeof secret.bytes; i++) {
        secret.bytes[i] = (uint8_t)prng_next(&net->prng);
    }
    return secret;
}

static struct secret draw(void *context)
{
    return guarded_draw(((struct guarded_host *)context)->net);
}

static struct gate_link find_link(void *context, node_id link)
{
    struct guarded_host *host = context;
    const struct guarded_line *line = find_line(host, link);
    return line != NULL
               ? (struct gate_link){.address = host->net->testnet.places[line->place].address,
                                    .greeting = &line->dialler}
               : (struct gate_link){.address = ""};
}

static void greet_all(void *context)
{
    struct guarded_host *host = context;
    for (size_t i = 0; i < GUARDED_LINES_MAX; i++) {
        if (host->lines[i].link != NODE_NONE) {
            greet(host, host->lines[i].link);
        }
        for (node_id id = 1; id <= GUARDED_HOSTS_MAX; id++) {
            struct guarded_line *line = &host->net->hosts[id].lines[i];
            if (line->place == host->place) {
                greeting_ask(&line->back);
            }
        }
    }
}

/* A simulated process has one cell. */
static void share(void *context, const struct frame *frame)
{
    (void)context;
    (void)frame;
}

/* ---- clients ---- */

static void wake(void *context, struct session *session)
{
    (void)context;
    (void)session;
}

void guarded_hang_up(struct guarded_client *client)
{
    session_free(client->session);
    client->session = NULL;
    client->is_waiting = false;
}

static void collect(struct guarded_client *client)
{
    if (client->session == NULL) {
        return;
    }
    session_resume(client->session);
    struct buf *output = session_output(client->session);
    struct buf joined = {0};
    struct resp_reply reply;
    size_t size = 0;
    if (resp_read(buf_bytes(output), &joined, &reply, &size) == Q_OK) {
        client->is_waiting = false;
        client->is_good = reply.kind != RESP_ERROR;
        (void)snprintf(client->reply, sizeof client->reply, "%.*s", (int)reply.text.size,
                       reply.text.size > 0 ? (const char *)reply.text.data : "");
        buf_trim(output, size);
    } else if (session_wants_close(client->session)) {
        guarded_hang_up(client);
    }
    buf_deinit(&joined);
}

void guarded_send(struct guarded_host *host, struct guarded_client *client, const char *command)
{
    if (client->session == NULL) {
        client->session = session_new(&host->front, SESSION_RESP, "10.1.0.5:1", wake, NULL);
    }
    client->is_waiting = true;
    client->is_good = false;
    client->reply[0] = '\0';
    struct buf request = {0};
    resp_append_words(&request, command);
    memcpy(session_input_reserve(client->session, buf_size(&request)), buf_bytes(&request).data,
           buf_size(&request));
    session_input_added(client->session, buf_size(&request));
    buf_deinit(&request);
    testnet_touch(&host->net->testnet, host->place);
}

bool guarded_ask(struct guarded_host *host, struct guarded_client *client, const char *command)
{
    struct guarded_net *net = host->net;
    if (net->violation->found) {
        return false;
    }
    guarded_send(host, client, command);
    for (int i = 0; i < PATIENCE_MS && client->is_waiting; i++) {
        guarded_run(net, 1);
    }
    if (client->is_waiting) {
        violation_report(net->violation, net->checker, "node %u does not answer %s", host->place,
                         command);
    }
    return client->is_good;
}

void guarded_insist(struct guarded_host *host, struct guarded_client *client, const char *command)
{
    struct guarded_net *net = host->net;
    const uint64_t until_ms = net->testnet.now_ms + PATIENCE_MS;
    while (!guarded_ask(host, client, command) && !net->violation->found) {
        guarded_run(net, TURN_EVERY_MS);
        if (net->testnet.now_ms >= until_ms) {
            violation_report(net->violation, net->checker, "node %u keeps refusing %s: %s",
                             host->place, command, client->reply);
        }
    }
}

/* ---- hosts ---- */

static uint64_t end_turn(void *context, node_id place)
{
    struct guarded_net *net = context;
    struct guarded_host *host = &net->hosts[place];
    front_turn(&host->front);
    follow_links(host);
    gate_turn(host->gate, net->testnet.now_ms);
    for (size_t i = 0; i < CLIENT_COUNT; i++) {
        collect(&host->clients[i]);
    }
    if (net->after_turn != NULL) {
        net->after_turn(host);
    }
    return min_u64(front_deadline(&host->front), net->testnet.now_ms + TURN_EVERY_MS);
}

static void refuse_letter(void *context, node_id from, node_id to, struct bytes body)
{
    const struct guarded_net *net = context;
    violation_report(net->violation, net->checker,
                     "%zu bytes from node %u have passed the gate of node %u", body.size, from, to);
}

void guarded_power_on(struct guarded_host *host)
{
    struct guarded_net *net = host->net;
    if (host->gate != NULL || net->violation->found) {
        return;
    }
    struct node_options *options = &net->testnet.options;
    options->address_count = host->contact == NODE_NONE ? net->founder_count : 0;
    options->contact_count = host->contact != NODE_NONE;
    testnet_address(&net->testnet, host->contact, options->contacts[0]);
    testnet_list_addresses(&net->testnet);
    host->options = *options;
    testnet_address(&net->testnet, host->place, host->options.self);
    testnet_power_on(&net->testnet, host->place, &host->storage, &net->prng, net->violation,
                     net->checker);
    if (place_of(host)->node == NULL) {
        return;
    }
    place_of(host)->env.peer_end = end_message;
    host->front = (struct front){.node = place_of(host)->node,
                                 .env = &place_of(host)->env,
                                 .value_size_max = VALUE_SIZE_DEFAULT,
                                 .data_directory = "/sim"};
    front_init(&host->front);
    const struct password_hasher hasher = {host, new_salt, start_hash, withdraw_hash,
                                           hash_password};
    (void)directory_new(&host->front, &hasher, false, /* The front end keeps it. */
                        bytes_of_text(host->password != NULL ? host->password : ""));
    const struct gate_host gate_host = {.context = host,
                                        .front = &host->front,
                                        .options = &host->options,
                                        .files = place_of(host)->files,
                                        .demands_tls = net->has_tls,
                                        .draw = draw,
                                        .find_link = find_link,
                                        .greet = greet,
                                        .greet_all = greet_all,
                                        .share = share};
    char error[256];
    Q_CHECK(gate_new(&gate_host, &host->gate, error, sizeof error) == Q_OK);
}

void guarded_power_off(struct guarded_host *host)
{
    struct guarded_net *net = host->net;
    if (host->gate == NULL) {
        return;
    }
    for (node_id id = 1; id <= GUARDED_HOSTS_MAX; id++) {
        for (size_t i = 0; i < GUARDED_LINES_MAX; i++) {
            if (id == host->place || net->hosts[id].lines[i].place == host->place) {
                close_line(&net->hosts[id].lines[i]);
            }
        }
    }
    for (size_t i = 0; i < CLIENT_COUNT; i++) {
        guarded_hang_up(&host->clients[i]);
    }
    while (!list_is_empty(&host->hash_jobs)) {
        finish_hash(host);
    }
    gate_free(host->gate);
    host->gate = NULL;
    front_stop(&host->front);
    place_of(host)->paused_until_ms = 0;
    testnet_power_off(&net->testnet, host->place, &host->storage);
    directory_free(host->front.directory);
}

void guarded_heal(struct guarded_net *net)
{
    for (node_id a = 1; a <= GUARDED_HOSTS_MAX; a++) {
        net->hosts[a].misses_maps = false;
        net->hosts[a].deaf_from = 0;
        net->testnet.places[a].paused_until_ms = 0;
        for (node_id b = 1; b < a; b++) {
            testnet_cut(&net->testnet, a, b, false);
        }
    }
}

static void step_host(struct guarded_host *host)
{
    struct guarded_net *net = host->net;
    for (size_t i = 0; i < GUARDED_LINES_MAX; i++) {
        struct guarded_line *line = &host->lines[i];
        if (line->link != NODE_NONE && !place_of(host)->is_cut[line->place]) {
            deliver(&net->hosts[line->place], line, &line->out);
            deliver(host, line, &line->back);
        }
    }
    if (is_awake(host) && !list_is_empty(&host->hash_jobs) && prng_chance(&net->prng, 1, 100)) {
        finish_hash(host);
    }
}

void guarded_run(struct guarded_net *net, uint64_t time_ms)
{
    for (uint64_t i = 0; i < time_ms && !net->violation->found; i++) {
        for (node_id id = 1; id <= GUARDED_HOSTS_MAX; id++) {
            step_host(&net->hosts[id]);
        }
        testnet_step(&net->testnet);
    }
}

void guarded_net_init(struct guarded_net *net,
                      uint64_t seed,
                      struct violation *violation,
                      const char *checker)
{
    prng_init(&net->prng, seed);
    net->violation = violation;
    net->checker = checker;
    net->founder_count = (node_id)prng_between(&net->prng, 3, GUARDED_HOSTS_MAX - 1);
    net->delay_ms = prng_between(&net->prng, 1, 12);
    struct node_options options = testnet_default_options();
    options.replication = 3;
    options.quiet_after_ms = prng_chance(&net->prng, 1, 2) ? 1000 : 0;
    testnet_init(&net->testnet, &options, SIM_WALL_BASE_MS);
    net->testnet.is_event_driven = true;
    net->testnet.hooks = (struct testnet_hooks){net, end_turn, refuse_letter};
    for (node_id id = 1; id <= GUARDED_HOSTS_MAX; id++) {
        net->hosts[id].net = net;
        net->hosts[id].place = id;
        list_init(&net->hosts[id].hash_jobs);
    }
}

void guarded_net_deinit(struct guarded_net *net)
{
    for (node_id id = 1; id <= GUARDED_HOSTS_MAX; id++) {
        guarded_power_off(&net->hosts[id]);
        testnet_storage_deinit(&net->hosts[id].storage);
    }
    testnet_deinit(&net->testnet);
}
