/* Watches this node's links in both directions, exchanges reports of link faults with the other
 * members, and decides which members count as cut off (reachability.h). */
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
#include "node/groups/groups.h"
#include "node/leaderless/rounds/replica_choice.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/raft/liveness.h"

#define TICK_MS 250
/* Interval between pings to a silent peer, and between reports. */
#define REPEAT_MS 1000
/* Faults are counted in ticks and pings, not in time, so that a pause of this node causes none. */
#define CONNECT_TICKS  (REACHABILITY_CONNECT_MS / TICK_MS)
#define UNANSWERED_MAX (REACHABILITY_SILENT_MS / REPEAT_MS)
/* A peer that is heard again after this long was away, because even a peer that hears nobody pings
 * more often. */
#define AWAY_MS 3000
/* After this many ticks without a reported fault, another member's link is assumed to work. */
#define WITNESS_TICKS ((REACHABILITY_SILENT_MS + 2 * REPEAT_MS) / TICK_MS)
/* The pause between reconnections to a silent peer doubles up to this many times. A paused process
 * accepts no connections, and they pile up in its backlog. */
#define REDIAL_DOUBLINGS_MAX 3

struct member {
    node_id id;
    uint64_t incarnation; /* This and heard_at_ms are as of the last tick. */
    uint64_t heard_at_ms;
    uint64_t asked_at_ms;
    uint32_t unanswered;
    uint32_t unconnected_ticks;
    uint32_t witnessed_ticks; /* Ticks in which only other nodes could reach the member. */
    /* The member has just started or returned. Its link faults are ignored until then, while
     * connections are being made. */
    uint64_t settles_at_ms;
    uint64_t redial_at_ms; /* Earliest next reconnection while the member stays silent. */
    uint32_t redials;      /* Reconnections since the last contact. */
    uint64_t report_until_ms;
    struct link_report report; /* The member's last report; for this node, the one it sends. */
    bool is_cut_off;
};

struct reachability {
    send_back_fn send_back;
    reset_link_fn reset_link;
    uint64_t tick_at_ms;
    uint64_t report_at_ms;
    uint64_t peers_version; /* The links_peers_version that `members` reflects. */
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

/* Returns the flags for node `id` in the member's report, or 0 if that has expired. */
static uint8_t reported_of(const struct node_context *ctx, const struct member *member, node_id id)
{
    return ctx->now_ms < member->report_until_ms ? link_report_faults(&member->report, id) : 0;
}

/* Like reported_of, but only the faults that the member has found itself. */
static uint8_t said_of(const struct node_context *ctx, const struct member *member, node_id id)
{
    return reported_of(ctx, member, id) & (LINK_NO_CONNECTION | LINK_SILENT);
}

/* A member that cannot reach this node is not heard. It still counts as running if its report names
 * a fault with this node, or answers this node's report. Other reports do not count, because they
 * stay valid after their sender has stopped. */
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
    /* Peers must not learn of this node's start before it has passed the rollback check
     * (docs/decisions/0013). */
    if (links_silent_ms(control->links, peer->id) >= REPEAT_MS &&
        control->ctx->now_ms >= member->asked_at_ms + REPEAT_MS &&
        node_is_active(control->groups)) {
        member->asked_at_ms = control->ctx->now_ms;
        member->unanswered += member->unanswered < UNANSWERED_MAX;
        liveness_probe(control->groups, peer->id);
    }
    redial_if_stuck(control, member, peer);
    const bool is_unheard = (said_of(control->ctx, member, control->ctx->self) & LINK_SILENT) != 0;
    return (uint8_t)((is_unheard ? LINK_UNHEARD : 0) |
                     (member->unconnected_ticks == CONNECT_TICKS ? LINK_NO_CONNECTION : 0) |
                     (member->unanswered == UNANSWERED_MAX ? LINK_SILENT : 0));
}

/* Rebuilds this node's report, and returns whether it has changed. */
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
    links_send(control->links, to->id, PEER_LINKS, report);
    /* Also use the peer's own connection, since ours may lead to another node or nowhere. */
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

/* A node without faults sends no periodic reports, except to members that report a fault with
 * it. */
static void send_reports(struct control *control, const struct member *self, bool has_changed)
{
    struct reachability *watch = control->health->reachability;
    if ((!has_changed && control->ctx->now_ms < watch->report_at_ms) ||
        !node_is_active(control->groups)) {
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

/* Counts the ticks in which each member is reached only by other nodes. A node without a map
 * gets no reports, so there the lack of one proves nothing. */
static void count_witnesses(struct control *control, const struct member *self)
{
    struct reachability *watch = control->health->reachability;
    for (size_t i = 0; i < watch->member_count; i++) {
        struct member *member = &watch->members[i];
        if (are_linked(control->ctx, self, member) || !control->ctx->has_real_map ||
            !has_witness(control, self, member)) {
            member->witnessed_ticks = 0;
        } else if (member->witnessed_ticks < WITNESS_TICKS) {
            member->witnessed_ticks++;
        }
    }
}

/* ---- interface ---- */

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
    /* Without peers, ticks are needed only until the last former peer has left `members`. */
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
