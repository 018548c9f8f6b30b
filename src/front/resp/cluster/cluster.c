/* CLUSTER and its subcommands, READONLY, READWRITE, ASKING. */
#include "front/resp/cluster/cluster.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/os/heap.h"
#include "front/resp/cluster/topology.h"
#include "front/resp/handlers.h"

#include <stdio.h>

void cluster_node_id(uint64_t cluster_id, node_id id, char out[CLUSTER_NODE_ID_SIZE])
{
    /* The number comes first, because tools truncate ids to eight digits. */
    const struct bytes cluster = bytes_of(&cluster_id, sizeof cluster_id);
    const int size = snprintf(out, CLUSTER_NODE_ID_SIZE, "%08x%016llx%016llx", id,
                              (unsigned long long)cluster_id,
                              (unsigned long long)hash_bytes_seeded(cluster, id));
    Q_CHECK(size == CLUSTER_NODE_ID_SIZE - 1);
}

/* --- The cluster as shown to this client. A "run" is a range of hash slots in one shard --- */

struct shown_node {
    node_id id;
    bool is_shown; /* An address is known. */
    bool is_up;
    unsigned peer_port;
    node_id follows; /* If it leads nothing: the leader of the first run that it replicates. */
    uint64_t term;   /* Highest term of the runs that it leads; 0 = it leads nothing. */
    struct client_address address;
};

struct picture {
    const struct front *front;
    const struct topology *topology; /* With mode=redis-cluster it decides the roles; else NULL. */
    keyspace_id keyspace;            /* The connection's selected keyspace. */
    uint64_t cluster_id;
    node_id self;
    node_id borrower; /* Shown as the master of CLUSTER_LENT_SLOT; NODE_NONE = nobody is. */
    size_t view_count;
    size_t node_count;
    /* Sorted by id. An extra last element stands for any non-member, such as a leader that has
     * left, and is never shown. */
    struct shown_node nodes[];
};

static void view_at(const struct picture *picture, size_t place, struct node_shard_view *out_view)
{
    node_shard_view_at(picture->front->node->control, picture->keyspace, place, out_view);
    if (picture->topology != NULL) {
        out_view->leader = topology_master_at(picture->topology, place);
        out_view->term = topology_epoch(picture->topology);
    }
}

static struct shown_node *node_of(struct picture *picture, node_id id)
{
    size_t place = 0;
    while (place < picture->node_count && picture->nodes[place].id != id) {
        place++;
    }
    return &picture->nodes[place];
}

/* Returns the node that a client should ask for a run of slots: the leader if it can be shown, else
 * a live replica, preferably this node, else this node, which forwards. */
static node_id shown_leader(struct picture *picture, const struct node_shard_view *view)
{
    if (view->leader != NODE_NONE && node_of(picture, view->leader)->is_shown) {
        return view->leader;
    }
    for (size_t i = 0; i < view->replica_count && !node_shard_view_has(view, picture->self); i++) {
        const struct shown_node *replica = node_of(picture, view->replicas[i]);
        if (replica->is_shown && replica->is_up) {
            return replica->id;
        }
    }
    return picture->self;
}

static void show_node(struct picture *picture,
                      const struct call *call,
                      size_t place,
                      const struct node_peer_status *peer)
{
    struct shown_node *node = &picture->nodes[place];
    node->id = peer->id;
    node->is_up = peer->connected || peer->id == picture->self;
    node->is_shown =
        cluster_address(picture->front, call->resp->session->listener, peer->id, &node->address);
    if (picture->topology != NULL) {
        node->follows = topology_master_of(picture->topology, peer->id);
        node->is_shown &= node->follows != NODE_NONE;
        node->is_up = topology_is_up(picture->topology, peer->id) || peer->id == picture->self;
    }
    const char *colon = strrchr(peer->address, ':');
    int64_t port = 0;
    if (colon != NULL && bytes_to_int64(bytes_of_text(colon + 1), &port)) {
        node->peer_port = (unsigned)port;
    }
}

static void show_roles(struct picture *picture)
{
    struct node_shard_view view;
    for (size_t i = 0; i < picture->view_count; i++) {
        view_at(picture, i, &view);
        struct shown_node *leader = node_of(picture, shown_leader(picture, &view));
        const uint64_t term = view.term > 0 ? view.term : 1;
        leader->term = term > leader->term ? term : leader->term;
        for (size_t j = 0; j < view.replica_count; j++) {
            struct shown_node *replica = node_of(picture, view.replicas[j]);
            replica->follows = replica->follows == NODE_NONE ? leader->id : replica->follows;
        }
    }
}

/* The caller frees the result with heap_free. */
static struct picture *picture_new(const struct call *call)
{
    const struct front *front = call->resp->session->front;
    struct node_status *status = heap_alloc(sizeof *status);
    node_status(front->node, status);
    struct picture *picture =
        heap_alloc(sizeof *picture + (status->peer_count + 1) * sizeof picture->nodes[0]);
    picture->front = front;
    picture->topology = topology_of(call->resp);
    picture->keyspace = call->resp->keyspace;
    picture->cluster_id = status->cluster_id;
    picture->self = status->self;
    picture->node_count = status->peer_count;
    picture->view_count = node_shard_view_count(front->node->ctx, picture->keyspace);
    for (size_t i = 0; i < status->peer_count; i++) {
        show_node(picture, call, i, &status->peers[i]);
    }
    heap_free(status);
    show_roles(picture);
    return picture;
}

static bool is_leading(const struct shown_node *node)
{
    return node->term > 0;
}

static void print_id(struct buf *out, const struct picture *picture, node_id id)
{
    char text[CLUSTER_NODE_ID_SIZE];
    cluster_node_id(picture->cluster_id, id, text);
    resp_print_text(out, text);
}

static void learnt_of_cluster(struct call *call)
{
    call->resp->knows_cluster = true;
}

/* --- SLOTS --- */

/* A node that leads any slots is never listed as a replica, because clients assume one role per
 * node. valkey-glide would otherwise send all of that node's slots to the master that it
 * follows. */
static bool is_shown_replica(struct picture *picture, node_id id)
{
    const struct shown_node *node = node_of(picture, id);
    return node->is_shown && node->is_up && !is_leading(node);
}

/* Writes the replicas that CLUSTER SLOTS lists for a run, and returns their number. */
static size_t list_replicas(struct picture *picture,
                            const struct node_shard_view *view,
                            node_id out[CLUSTER_NODES_MAX])
{
    const bool has_topology = picture->topology != NULL;
    const size_t candidates = has_topology ? picture->node_count : view->replica_count;
    size_t count = 0;
    for (size_t i = 0; i < candidates && count < CLUSTER_NODES_MAX; i++) {
        const node_id id = has_topology ? picture->nodes[i].id : view->replicas[i];
        if ((!has_topology || picture->nodes[i].follows == view->leader) &&
            is_shown_replica(picture, id)) {
            out[count++] = id;
        }
    }
    return count;
}

static void print_slots_node(struct call *call, struct picture *picture, node_id id)
{
    const struct shown_node *node = node_of(picture, id);
    resp_print_array(call->out, 4);
    resp_print_text(call->out, node->address.host);
    resp_print_integer(call->out, node->address.port);
    print_id(call->out, picture, id);
    resp_print_map(call->out, call->protocol, 0); /* Metadata: there is none. */
}

void answer_cluster_slots(struct call *call)
{
    learnt_of_cluster(call);
    struct picture *picture = picture_new(call);
    /* If this node advertises no address of its own, no slots are listed. */
    const bool is_blind = picture->view_count == 0 || !node_of(picture, picture->self)->is_shown;
    resp_print_array(call->out, is_blind ? 0 : picture->view_count);
    for (size_t i = 0; i < picture->view_count && !is_blind; i++) {
        struct node_shard_view view;
        view_at(picture, i, &view);
        const node_id leader = shown_leader(picture, &view);
        node_id replicas[CLUSTER_NODES_MAX];
        const size_t replica_count = list_replicas(picture, &view, replicas);
        resp_print_array(call->out, 3 + replica_count);
        resp_print_integer(call->out, view.first_slot);
        resp_print_integer(call->out, view.last_slot);
        print_slots_node(call, picture, leader);
        for (size_t j = 0; j < replica_count; j++) {
            print_slots_node(call, picture, replicas[j]);
        }
    }
    heap_free(picture);
}

/* --- SHARDS --- */

static void print_shards_node(struct call *call, struct picture *picture, node_id id, bool leads)
{
    const struct shown_node *node = node_of(picture, id);
    struct buf *out = call->out;
    resp_print_map(out, call->protocol, 7);
    resp_print_text(out, "id");
    print_id(out, picture, id);
    resp_print_integer_field(out, "port", node->address.port);
    resp_print_text_field(out, "ip", node->address.host);
    resp_print_text_field(out, "endpoint", node->address.host);
    resp_print_text_field(out, "role", leads ? "master" : "replica");
    resp_print_integer_field(out, "replication-offset", 0);
    resp_print_text_field(out, "health", node->is_up ? "online" : "fail");
}

static void print_shards_slots(struct call *call, struct picture *picture, node_id leader)
{
    struct node_shard_view view;
    struct buf slots = {0};
    size_t count = 0;
    for (size_t i = 0; i < picture->view_count; i++) {
        view_at(picture, i, &view);
        if (shown_leader(picture, &view) == leader) {
            resp_print_integer(&slots, view.first_slot);
            resp_print_integer(&slots, view.last_slot);
            count += 2;
        }
    }
    resp_print_array(call->out, count);
    buf_append(call->out, buf_bytes(&slots));
    buf_deinit(&slots);
}

static bool is_in_shard_of(const struct shown_node *node, node_id leader)
{
    return node->is_shown && !is_leading(node) && node->follows == leader;
}

/* Prints a shard in Redis's sense: a leader, all its slots, and the nodes that only follow it. */
static void print_shard(struct call *call, struct picture *picture, node_id leader)
{
    resp_print_map(call->out, call->protocol, 2);
    resp_print_text(call->out, "slots");
    print_shards_slots(call, picture, leader);
    resp_print_text(call->out, "nodes");
    size_t count = 1;
    for (size_t i = 0; i < picture->node_count; i++) {
        count += is_in_shard_of(&picture->nodes[i], leader) ? 1 : 0;
    }
    resp_print_array(call->out, count);
    print_shards_node(call, picture, leader, true);
    for (size_t i = 0; i < picture->node_count; i++) {
        if (is_in_shard_of(&picture->nodes[i], leader)) {
            print_shards_node(call, picture, picture->nodes[i].id, false);
        }
    }
}

void answer_cluster_shards(struct call *call)
{
    learnt_of_cluster(call);
    struct picture *picture = picture_new(call);
    const bool is_blind = picture->view_count == 0 || !node_of(picture, picture->self)->is_shown;
    size_t count = 0;
    for (size_t i = 0; i < picture->node_count && !is_blind; i++) {
        count += is_leading(&picture->nodes[i]) ? 1 : 0;
    }
    resp_print_array(call->out, count);
    for (size_t i = 0; i < picture->node_count && !is_blind; i++) {
        if (is_leading(&picture->nodes[i])) {
            print_shard(call, picture, picture->nodes[i].id);
        }
    }
    heap_free(picture);
}

/* --- NODES, REPLICAS --- */

static bool is_master(const struct shown_node *node)
{
    /* Redis shows a node that leads nothing and follows nobody as a master without slots. */
    return is_leading(node) || node->follows == NODE_NONE;
}

static void append_run(struct buf *out, unsigned first, unsigned last)
{
    if (first == last) {
        buf_append_format(out, " %u", first);
    } else {
        buf_append_format(out, " %u-%u", first, last);
    }
}

/* Appends a leader's slot ranges, merging adjacent ones. */
static void append_slots(struct buf *out, struct picture *picture, node_id leader)
{
    struct node_shard_view view;
    bool is_open = false;
    unsigned first = 0;
    unsigned last = 0;
    for (size_t i = 0; i < picture->view_count; i++) {
        view_at(picture, i, &view);
        if (shown_leader(picture, &view) != leader) {
            continue;
        }
        if (is_open && view.first_slot == last + 1) {
            last = view.last_slot;
            continue;
        }
        if (is_open) {
            append_run(out, first, last);
        }
        is_open = true;
        first = view.first_slot;
        last = view.last_slot;
    }
    if (is_open) {
        append_run(out, first, picture->borrower != NODE_NONE ? CLUSTER_LENT_SLOT - 1 : last);
    } else if (leader == picture->borrower) {
        append_run(out, CLUSTER_LENT_SLOT, SLOT_COUNT - 1);
    }
}

static void lend_slot(struct picture *picture)
{
    for (size_t i = 0; i < picture->node_count && picture->borrower == NODE_NONE; i++) {
        struct shown_node *node = &picture->nodes[i];
        if (is_shown_replica(picture, node->id) && node->follows != NODE_NONE) {
            picture->borrower = node->id;
            node->term = 1;
        }
    }
}

/* <id> <host:port@peer port> <flags> <master> <ping> <pong> <epoch> <link> <slots> */
static void append_node(struct buf *out, struct picture *picture, const struct shown_node *node)
{
    char id[CLUSTER_NODE_ID_SIZE];
    char follows[CLUSTER_NODE_ID_SIZE] = "-";
    const char *down = picture->topology != NULL ? ",fail" : ",fail?";
    cluster_node_id(picture->cluster_id, node->id, id);
    if (!is_master(node)) {
        cluster_node_id(picture->cluster_id, node->follows, follows);
    }
    buf_append_format(out, "%s %s:%u@%u %s%s%s %s 0 0 %llu %s", id, node->address.host,
                      (unsigned)node->address.port, node->peer_port,
                      node->id == picture->self ? "myself," : "",
                      is_master(node) ? "master" : "slave", node->is_up ? "" : down, follows,
                      (unsigned long long)node->term, node->is_up ? "connected" : "disconnected");
    append_slots(out, picture, node->id);
}

void answer_cluster_nodes(struct call *call)
{
    learnt_of_cluster(call);
    struct picture *picture = picture_new(call);
    if (cluster_lends_slot(call)) {
        lend_slot(picture);
    }
    struct buf text = {0};
    for (size_t i = 0; i < picture->node_count; i++) {
        const struct shown_node *node = &picture->nodes[i];
        if (node->is_shown) {
            append_node(&text, picture, node);
            buf_append_text(&text, "\n");
        }
    }
    resp_print_bulk(call->out, buf_bytes(&text));
    buf_deinit(&text);
    heap_free(picture);
}

/* Returns NODE_NONE if no node has that id. */
static node_id find_id(const struct picture *picture, struct bytes text)
{
    char id[CLUSTER_NODE_ID_SIZE];
    for (size_t i = 0; i < picture->node_count; i++) {
        cluster_node_id(picture->cluster_id, picture->nodes[i].id, id);
        if (bytes_equal(text, bytes_of_text(id))) {
            return picture->nodes[i].id;
        }
    }
    return NODE_NONE;
}

static void print_replicas(struct call *call, struct picture *picture, node_id master)
{
    struct buf lines = {0};
    size_t count = 0;
    for (size_t i = 0; i < picture->node_count; i++) {
        const struct shown_node *node = &picture->nodes[i];
        if (node->is_shown && !is_master(node) && node->follows == master) {
            struct buf line = {0};
            append_node(&line, picture, node);
            resp_print_bulk(&lines, buf_bytes(&line));
            buf_deinit(&line);
            count++;
        }
    }
    resp_print_array(call->out, count);
    buf_append(call->out, buf_bytes(&lines));
    buf_deinit(&lines);
}

void answer_cluster_replicas(struct call *call)
{
    struct picture *picture = picture_new(call);
    const struct bytes wanted = call->args[2];
    const node_id master = find_id(picture, wanted);
    if (master == NODE_NONE) {
        resp_print_error_format(call->out, "ERR", "Unknown node %.*s",
                                (int)(wanted.size < 64 ? wanted.size : 64),
                                (const char *)wanted.data);
    } else if (!is_master(node_of(picture, master))) {
        resp_print_error_format(call->out, "ERR", "The specified node is not a master");
    } else {
        print_replicas(call, picture, master);
    }
    heap_free(picture);
}

/* --- INFO, MYID, KEYSLOT, LINKS, HELP --- */

/* Whether the run has a known leader. A topology counts leaderless shards as served. */
static bool is_served(const struct picture *picture, size_t place)
{
    const struct node *node = picture->front->node;
    struct node_shard_view view;
    node_shard_view_at(node->control, picture->keyspace, place, &view);
    return view.leader != NODE_NONE ||
           (picture->topology != NULL &&
            node_keyspace(node->ctx, picture->keyspace)->engine == CLUSTER_ENGINE_LEADERLESS);
}

void answer_cluster_info(struct call *call)
{
    struct picture *picture = picture_new(call);
    size_t assigned = 0;
    size_t led = 0;
    struct node_shard_view view;
    uint64_t epoch = 0;
    for (size_t i = 0; i < picture->view_count; i++) {
        view_at(picture, i, &view);
        const size_t slots = (size_t)(view.last_slot - view.first_slot) + 1;
        assigned += slots;
        led += is_served(picture, i) ? slots : 0;
        epoch = view.term > epoch ? view.term : epoch;
    }
    size_t masters = 0;
    for (size_t i = 0; i < picture->node_count; i++) {
        masters += is_leading(&picture->nodes[i]) ? 1 : 0;
    }
    struct buf text = {0};
    buf_append_format(&text,
                      "cluster_state:%s\r\ncluster_slots_assigned:%zu\r\ncluster_slots_ok:%zu\r\n"
                      "cluster_slots_pfail:%zu\r\ncluster_slots_fail:0\r\n",
                      assigned > 0 && led == assigned ? "ok" : "fail", assigned, led,
                      assigned - led);
    buf_append_format(&text,
                      "cluster_known_nodes:%zu\r\ncluster_size:%zu\r\n"
                      "cluster_current_epoch:%llu\r\ncluster_my_epoch:%llu\r\n",
                      picture->node_count, masters, (unsigned long long)epoch,
                      (unsigned long long)node_of(picture, picture->self)->term);
    resp_print_bulk(call->out, buf_bytes(&text));
    buf_deinit(&text);
    heap_free(picture);
}

void answer_cluster_myid(struct call *call)
{
    struct picture *picture = picture_new(call);
    print_id(call->out, picture, picture->self);
    heap_free(picture);
}

void answer_cluster_myshardid(struct call *call)
{
    struct picture *picture = picture_new(call);
    const struct shown_node *self = node_of(picture, picture->self);
    print_id(call->out, picture, is_master(self) ? picture->self : self->follows);
    heap_free(picture);
}

void answer_cluster_keyslot(struct call *call)
{
    resp_print_integer(call->out, slot_of_key(call->args[2]));
}

static bool is_linked(const struct picture *picture, const struct shown_node *node)
{
    return node->id != picture->self && node->is_up;
}

/* A node writes only on peer connections that it dialled, so every link has the direction "to". */
void answer_cluster_links(struct call *call)
{
    struct picture *picture = picture_new(call);
    size_t count = 0;
    for (size_t i = 0; i < picture->node_count; i++) {
        count += is_linked(picture, &picture->nodes[i]) ? 1 : 0;
    }
    resp_print_array(call->out, count);
    for (size_t i = 0; i < picture->node_count; i++) {
        if (!is_linked(picture, &picture->nodes[i])) {
            continue;
        }
        resp_print_map(call->out, call->protocol, 3);
        resp_print_text_field(call->out, "direction", "to");
        resp_print_text(call->out, "node");
        print_id(call->out, picture, picture->nodes[i].id);
        resp_print_text_field(call->out, "events", "w");
    }
    heap_free(picture);
}

/* --- The connection's mode --- */

void answer_readonly(struct call *call)
{
    learnt_of_cluster(call);
    call->resp->reads_here = true;
    resp_print_ok(call->out);
}

void answer_readwrite(struct call *call)
{
    call->resp->reads_here = false;
    resp_print_ok(call->out);
}

void answer_asking(struct call *call)
{
    learnt_of_cluster(call);
    resp_print_ok(call->out);
}
