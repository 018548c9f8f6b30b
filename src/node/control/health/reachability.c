#include "node/control/health/reachability.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/control/health/link_graph.h"
#include "node/control/health/local_status.h"
#include "node/control/health/private.h"
#include "node/control/health/replica_health.h"
#include "node/control/state.h"
#include "node/leaderless/rounds/replica_choice.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/raft/inspect/group_status.h"
#include "node/raft/liveness.h"

#define TICK_MS 250
/* Of questions to a silent peer, and of reports. */
#define REPEAT_MS 1000
/* Faults are counted in ticks and questions, so that a pause of this node does not make any. */
#define CONNECT_TICKS  (REACHABILITY_CONNECT_MS / TICK_MS)
#define UNANSWERED_MAX (REACHABILITY_SILENT_MS / REPEAT_MS)
/* A peer that is heard after so long was away: even one that hears nobody asks more often. */
#define AWAY_MS 3000
/* After so long without a report of a fault, another member's link is taken to work. */
#define WITNESS_TICKS ((REACHABILITY_SILENT_MS + 2 * REPEAT_MS) / TICK_MS)
/* The pause between two new connections to a silent peer doubles so often: a paused process accepts
 * none, and they pile up in its backlog. */
#define REDIAL_DOUBLINGS_MAX 3

struct member {
    node_id id;
    uint64_t incarnation; /* These two as of the last tick. */
    uint64_t heard_at_ms;
    uint64_t asked_at_ms;
    uint32_t unanswered;
    uint32_t unconnected_ticks;
    uint32_t witnessed_ticks; /* Its link with this node is broken, and that with another is not. */
    /* It has just started or come back: until then connections to and from it are being made. */
    uint64_t settles_at_ms;
    uint64_t redial_at_ms; /* Not before, while it stays silent. */
    uint32_t redials;      /* Since it was last in contact. */
    uint64_t report_until_ms;
    struct link_report report; /* Its last one; of this node, what it sends. */
    bool is_cut_off;
};

struct reachability {
    send_back_fn send_back;
    reset_link_fn reset_link;
    uint64_t tick_at_ms;
    uint64_t report_at_ms;
    uint64_t peers_version; /* That `members` follows. */
    struct member *members; /* Owned. The peers and this node, in order of id. */
    size_t member_count;
    struct broken_link broken[BROKEN_LINKS_MAX];
    size_t broken_count;
};

/* ---- members ---- */

static struct member *find_member(const struct reachability *watch, node_id id)
{
    for (size_t i = 0; watch != NULL && watch->members != NULL && i < watch->member_count; i++) {
        if (watch->members[i].id == id) {
            return &watch->members[i];
        }
    }
    return NULL;
}

static void follow_peers(struct control *control)
{
    struct reachability *watch = control->health->reachability;
    if (watch->members != NULL && watch->peers_version == links_peers_version(control->links)) {
        return;
    }
    /* A node that has left the map has all members as peers, and is not one itself. */
    const bool has_self = links_peer_count(control->links) < CLUSTER_NODES_MAX;
    const size_t count = links_peer_count(control->links) + has_self;
    struct member *members = heap_alloc(count * sizeof *members);
    size_t place = 0;
    for (size_t i = 0; i < count; i++) {
        const bool is_self = has_self && i == place &&
                             (place == links_peer_count(control->links) ||
                              links_peer_at(control->links, place)->id > control->ctx->self);
        const node_id id =
            is_self ? control->ctx->self : links_peer_at(control->links, place++)->id;
        const struct member *known = find_member(watch, id);
        members[i] = known != NULL ? *known : (struct member){.id = id};
    }
    heap_free(watch->members);
    watch->members = members;
    watch->member_count = count;
    watch->peers_version = links_peers_version(control->links);
}

/* All that its current report says of that node. */
static uint8_t reported_of(const struct node_context *ctx, const struct member *member, node_id id)
{
    return ctx->now_ms < member->report_until_ms ? link_report_faults(&member->report, id) : 0;
}

/* The faults among them that it has found itself. */
static uint8_t said_of(const struct node_context *ctx, const struct member *member, node_id id)
{
    return reported_of(ctx, member, id) & (LINK_NO_CONNECTION | LINK_SILENT);
}

/* One that cannot reach this node is not heard, and shows that it runs by a report that says
 * so, or that answers this node's. Other reports do not count: they outlast their sender. */
static bool is_running(const struct control *control, const struct member *member)
{
    const bool has_answered =
        member->unanswered == UNANSWERED_MAX && control->ctx->now_ms < member->report_until_ms;
    return peer_is_heard(control->links, member->id) ||
           said_of(control->ctx, member, control->ctx->self) != 0 || has_answered;
}

/* ---- this node's links ---- */

static void note_return(const struct node_context *ctx,
                        struct member *member,
                        const struct peer *peer)
{
    if (peer->incarnation != member->incarnation ||
        peer->heard_at_ms >= member->heard_at_ms + AWAY_MS) {
        member->settles_at_ms = ctx->now_ms + REACHABILITY_CONNECT_MS;
        member->unconnected_ticks = 0;
    }
    if (peer->heard_at_ms != member->heard_at_ms) {
        member->unanswered = 0;
    }
    member->incarnation = peer->incarnation;
    member->heard_at_ms = peer->heard_at_ms;
}

static void redial_if_stuck(struct control *control, struct member *member, struct peer *peer)
{
    const bool is_stuck = link_channels_check_stuck(control->links, peer) ||
                          member->unanswered == UNANSWERED_MAX ||
                          (said_of(control->ctx, member, control->ctx->self) & LINK_SILENT) != 0;
    if (!is_stuck) {
        member->redials = 0;
        member->redial_at_ms = 0;
    } else if (peer->connected && control->ctx->now_ms >= member->redial_at_ms) {
        Q_MARK(LINK_REDIALLED);
        member->redial_at_ms =
            control->ctx->now_ms + ((uint64_t)REACHABILITY_SILENT_MS << member->redials);
        member->redials += member->redials < REDIAL_DOUBLINGS_MAX;
        control->health->reachability->reset_link(control->ctx->env->context, peer->id);
    }
}

/* Returns the faults of the links with that peer. */
static uint8_t check_link(struct control *control, struct member *member, struct peer *peer)
{
    note_return(control->ctx, member, peer);
    if (peer->connected) {
        member->unconnected_ticks = 0;
    } else if (member->unconnected_ticks < CONNECT_TICKS) {
        member->unconnected_ticks++;
    }
    /* Before it takes part nobody may hear of this node's start (docs/decisions/0013). */
    if (links_silent_ms(control->links, peer->id) >= REPEAT_MS &&
        control->ctx->now_ms >= member->asked_at_ms + REPEAT_MS &&
        node_is_active(control->groups)) {
        member->asked_at_ms = control->ctx->now_ms;
        member->unanswered += member->unanswered < UNANSWERED_MAX;
        liveness_probe(control->groups, peer->id);
    }
    redial_if_stuck(control, member, peer);
    const bool is_unheard =
        (said_of(control->ctx, member, control->ctx->self) & LINK_SILENT) != 0 &&
        node_has_version(control->ctx, CLUSTER_VERSION_3);
    return (uint8_t)((is_unheard ? LINK_UNHEARD : 0) |
                     (member->unconnected_ticks == CONNECT_TICKS ? LINK_NO_CONNECTION : 0) |
                     (member->unanswered == UNANSWERED_MAX ? LINK_SILENT : 0));
}

/* Makes this node's report anew. True: it has changed. */
static bool check_links(struct control *control, struct member *self)
{
    struct reachability *watch = control->health->reachability;
    struct link_report report = {0};
    bool has_changed = false;
    for (size_t i = 0; i < watch->member_count; i++) {
        struct member *member = &watch->members[i];
        const uint8_t faults =
            member != self ? check_link(control, member, links_peer(control->links, member->id))
                           : 0;
        has_changed = has_changed || faults != link_report_faults(&self->report, member->id);
        if (faults != 0) {
            report.rows[report.count++] = (struct link_fault){member->id, faults};
        }
    }
    self->report = report;
    self->report_until_ms = UINT64_MAX;
    return has_changed;
}

/* ---- reports ---- */

static void send_report(struct control *control, const struct member *to, struct bytes report)
{
    struct buf *out = links_send_begin(control->links, to->id, PEER_LINKS);
    if (out != NULL) {
        buf_append(out, report);
        links_send_end(control->links, to->id);
    }
    /* A connection may also lead to somebody else, or nowhere. */
    if (!links_peer(control->links, to->id)->connected ||
        (said_of(control->ctx, to, control->ctx->self) & LINK_SILENT) != 0) {
        struct buf body = {0};
        links_write_header(control->links, &body, PEER_LINKS, to->incarnation);
        buf_append(&body, report);
        control->health->reachability->send_back(control->ctx->env->context, to->id,
                                                 buf_bytes(&body));
        buf_deinit(&body);
    }
}

/* A node without faults is silent, except to those that find fault with it. */
static void send_reports(struct control *control, const struct member *self, bool has_changed)
{
    struct reachability *watch = control->health->reachability;
    if ((!has_changed && control->ctx->now_ms < watch->report_at_ms) ||
        !node_has_version(control->ctx, CLUSTER_VERSION_2) || !node_is_active(control->groups)) {
        return;
    }
    watch->report_at_ms = control->ctx->now_ms + REPEAT_MS;
    uint8_t encoded[LINK_REPORT_SIZE_MAX];
    struct writer w = writer_of(encoded, sizeof encoded);
    link_report_write(&w, &self->report);
    Q_CHECK(!w.failed);
    for (size_t i = 0; i < watch->member_count; i++) {
        const struct member *to = &watch->members[i];
        if (to != self && (has_changed || self->report.count > 0 ||
                           said_of(control->ctx, to, control->ctx->self) != 0)) {
            send_report(control, to, bytes_of(encoded, writer_size(&w)));
        }
    }
}

/* ---- the verdict ---- */

static void fill_graph(const struct control *control, struct link_graph *graph)
{
    const struct reachability *watch = control->health->reachability;
    bool counts[CLUSTER_NODES_MAX];
    graph->count = watch->member_count;
    for (size_t i = 0; i < graph->count; i++) {
        const struct member *member = &watch->members[i];
        counts[i] = is_running(control, member) && control->ctx->now_ms >= member->settles_at_ms;
    }
    for (size_t a = 0; a < graph->count; a++) {
        for (size_t b = 0; b < graph->count; b++) {
            graph->faults[a][b] =
                a != b && counts[a] && counts[b]
                    ? said_of(control->ctx, &watch->members[a], watch->members[b].id)
                    : 0;
        }
    }
}

static void update_reachability(struct control *control)
{
    struct reachability *watch = control->health->reachability;
    struct link_graph graph;
    bool is_excluded[CLUSTER_NODES_MAX];
    fill_graph(control, &graph);
    link_graph_exclude(&graph, is_excluded);
    watch->broken_count = 0;
    for (size_t to = 0; to < graph.count; to++) {
        watch->members[to].is_cut_off = is_excluded[to];
        for (size_t from = 0; from < graph.count; from++) {
            if (link_graph_is_broken(&graph, from, to) && watch->broken_count < BROKEN_LINKS_MAX) {
                watch->broken[watch->broken_count++] =
                    (struct broken_link){watch->members[from].id, watch->members[to].id};
            }
        }
    }
}

static bool are_linked(const struct node_context *ctx,
                       const struct member *a,
                       const struct member *b)
{
    return reported_of(ctx, a, b->id) == 0 && reported_of(ctx, b, a->id) == 0;
}

static bool has_witness(const struct control *control,
                        const struct member *self,
                        const struct member *member)
{
    const struct reachability *watch = control->health->reachability;
    for (size_t i = 0; i < watch->member_count; i++) {
        const struct member *other = &watch->members[i];
        if (other != self && other != member &&
            links_silent_ms(control->links, other->id) < AWAY_MS &&
            are_linked(control->ctx, self, other) && are_linked(control->ctx, other, member)) {
            return true;
        }
    }
    return false;
}

/* Before cluster version 2 nobody reports, so the lack of a report shows nothing. */
static void count_witnesses(struct control *control, const struct member *self)
{
    struct reachability *watch = control->health->reachability;
    for (size_t i = 0; i < watch->member_count; i++) {
        struct member *member = &watch->members[i];
        if (are_linked(control->ctx, self, member) ||
            !node_has_version(control->ctx, CLUSTER_VERSION_2) ||
            !has_witness(control, self, member)) {
            member->witnessed_ticks = 0;
        } else if (member->witnessed_ticks < WITNESS_TICKS) {
            member->witnessed_ticks++;
        }
    }
}

/* ---- what others call ---- */

void node_watch_links(struct control *control, send_back_fn send_back, reset_link_fn reset_link)
{
    if (control->health->reachability == NULL) {
        control->health->reachability = heap_alloc(sizeof *control->health->reachability);
    }
    control->health->reachability->send_back = send_back;
    control->health->reachability->reset_link = reset_link;
    leaderless_watch_replicas(control->leaderless, replica_health_is_behind, control);
}

bool node_is_up(const struct control *control, node_id id)
{
    const struct member *member = find_member(control->health->reachability, id);
    if (member == NULL) {
        return node_is_alive(control, id);
    }
    return is_running(control, member) && !member->is_cut_off;
}

bool node_is_cut_off(const struct control *control, node_id id)
{
    const struct member *member = find_member(control->health->reachability, id);
    return member != NULL && member->is_cut_off;
}

bool node_is_reached_by_others_only(const struct control *control, node_id id)
{
    const struct member *member = find_member(control->health->reachability, id);
    return member != NULL && member->witnessed_ticks == WITNESS_TICKS;
}

size_t node_broken_links(const struct control *control, const struct broken_link **out_links)
{
    const struct reachability *watch = control->health->reachability;
    *out_links = watch != NULL ? watch->broken : NULL;
    return watch != NULL ? watch->broken_count : 0;
}

bool reachability_cannot_connect(const struct control *control, node_id id)
{
    const struct peer *peer = links_peer(control->links, id);
    if (peer == NULL || peer->connected) {
        return false;
    }
    const struct member *member = find_member(control->health->reachability, id);
    return member != NULL && member->unconnected_ticks == CONNECT_TICKS;
}

void reachability_receive(struct control *control,
                          node_id from,
                          const struct peer_header *header,
                          struct reader *r)
{
    struct member *member = find_member(control->health->reachability, from);
    struct link_report report;
    link_report_read(r, &report);
    if (member != NULL && !r->failed && header->from_incarnation >= member->incarnation) {
        member->report = report;
        member->report_until_ms = control->ctx->now_ms + REACHABILITY_REPORT_MS;
    }
}

void reachability_tick(struct control *control)
{
    if (control->ctx->now_ms < reachability_deadline(control)) {
        return;
    }
    control->health->reachability->tick_at_ms = control->ctx->now_ms + TICK_MS;
    follow_peers(control);
    struct member *self = find_member(control->health->reachability, control->ctx->self);
    if (self != NULL) {
        send_reports(control, self, check_links(control, self));
        update_reachability(control);
        count_witnesses(control, self);
    }
}

uint64_t reachability_deadline(const struct control *control)
{
    const struct reachability *watch = control->health->reachability;
    /* Without peers there is nothing to do, once the last one is forgotten. */
    const bool is_needed =
        watch != NULL && (links_peer_count(control->links) > 0 || watch->member_count > 1);
    return is_needed ? watch->tick_at_ms : UINT64_MAX;
}

void reachability_stop(struct control *control)
{
    if (control->health->reachability != NULL) {
        heap_free(control->health->reachability->members);
        heap_free(control->health->reachability);
        control->health->reachability = NULL;
    }
}
