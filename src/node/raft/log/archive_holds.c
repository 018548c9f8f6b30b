#include "node/raft/log/archive_holds.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/context/whole_file.h"
#include "node/links/cluster_clock.h"
#include "node/links/peers.h"
#include "node/raft/private.h"
#include "store/wal/history.h"

#include <stdio.h>

/* Retired archives are remembered too, or a node that was down would bring them back. */
#define HOLDS_MAX ((size_t)4 * ARCHIVES_MAX)
#define TICK_MS   2000
/* Storing blocks the event loop, so progress is stored only rarely, and when the archiver falls
 * silent. */
#define STORE_EVERY_MS  ((uint64_t)10 * 60 * 1000)
#define STORE_SILENT_MS 30000
/* A hold lasts at least this long after a start or a report, whatever the wall clock says, unless
 * its `hold_ms` is shorter. */
#define GRACE_MS ((uint64_t)10 * 60 * 1000)
/* A new member that has missed reports asks all peers at so many ticks. */
#define CATCH_UP_TICKS 3

enum kind { KIND_HOLDS, KIND_VERSIONS, KIND_VERSIONS_BACK };

static const struct whole_file FILE_KIND = {.path = "archives",
                                            .path_new = "archives.new",
                                            .magic = "QUORARCH",
                                            .version = 1,
                                            .body_max = (size_t)16 * 1024 * 1024};

struct hold {
    struct cluster_name name;
    uint64_t version;     /* Cluster time of the report, or the previous version + 1. */
    uint64_t reported_ms; /* In cluster time, as is `archived_ms`. */
    uint64_t archived_ms;
    uint64_t hold_ms;               /* 0 = retired. */
    struct buf encoded;             /* Owned; empty = the whole log is held. */
    struct log_positions positions; /* Borrows from `encoded`. */
    uint64_t learnt_at_ms;
    uint64_t unstored_since_ms; /* 0 = the hold is stored. */
    bool has_expired;
};

struct archive_holds {
    uint64_t change_count; /* Reports that were taken into the table. */
    struct hold *holds;    /* Owned. */
    size_t count;
    bool must_store;
    uint32_t catch_up_ticks; /* While there are any left, the whole log is held. */
    uint64_t tick_at_ms;
    size_t next_peer;
};

static uint64_t elapsed_since(uint64_t since_ms, uint64_t now_ms)
{
    return now_ms > since_ms ? now_ms - since_ms : 0;
}

static bool is_held(const struct groups *groups, const struct hold *hold)
{
    return hold->hold_ms > 0 && !hold->has_expired &&
           (buf_size(&hold->encoded) == 0 ||
            hold->positions.cluster_id == groups->ctx->identity.cluster_id);
}

static struct hold *find_hold(const struct archive_holds *all, const struct cluster_name *name)
{
    for (size_t i = 0; i < all->count; i++) {
        if (strcmp(all->holds[i].name.text, name->text) == 0) {
            return &all->holds[i];
        }
    }
    return NULL;
}

/* Whether `a` is evicted from a full table before `b`: retired archives first, then the oldest. */
static bool leaves_before(const struct hold *a, const struct hold *b)
{
    return (a->hold_ms == 0) != (b->hold_ms == 0) ? a->hold_ms == 0 : a->version < b->version;
}

/* The row that `news` replaces, or NULL. */
static struct hold *place_for(struct archive_holds *all, const struct hold *news)
{
    struct hold *place = find_hold(all, &news->name);
    if (place != NULL) {
        return place->version < news->version ? place : NULL;
    }
    if (all->count < HOLDS_MAX) {
        all->holds = heap_realloc(all->holds, (all->count + 1) * sizeof *all->holds);
        all->holds[all->count] = (struct hold){0};
        return &all->holds[all->count++];
    }
    for (size_t i = 0; i < all->count; i++) {
        place =
            leaves_before(&all->holds[i], place != NULL ? place : news) ? &all->holds[i] : place;
    }
    return place;
}

/* Stores a report if it is newer than the table's. `positions` are valid or empty. */
static void take_positions(struct groups *groups, struct hold news, struct bytes positions)
{
    struct archive_holds *all = groups->archive_holds;
    struct hold *hold = place_for(all, &news);
    if (hold == NULL) {
        return;
    }
    buf_append(&news.encoded, positions);
    (void)log_positions_read(buf_bytes(&news.encoded), &news.positions); /* Left zero if empty. */
    news.learnt_at_ms = groups->ctx->now_ms;
    news.unstored_since_ms =
        hold->unstored_since_ms > 0 ? hold->unstored_since_ms : groups->ctx->now_ms + 1;
    if (hold->hold_ms != news.hold_ms || is_held(groups, hold) != is_held(groups, &news)) {
        all->must_store = true;
        all->tick_at_ms = 0;
    }
    buf_deinit(&hold->encoded);
    *hold = news;
    all->change_count++;
}

/* ---- the file and the messages ---- */

static void write_version(struct buf *out, const struct hold *hold)
{
    buf_append_sized(out, cluster_name_bytes(&hold->name));
    buf_append_uint(out, hold->version, 8);
}

static void write_hold(struct buf *out, const struct hold *hold)
{
    write_version(out, hold);
    buf_append_uint(out, hold->reported_ms, 8);
    buf_append_uint(out, hold->archived_ms, 8);
    buf_append_uint(out, hold->hold_ms, 8);
    buf_append_sized(out, buf_bytes(&hold->encoded));
}

static bool read_version(struct reader *r, struct hold *hold)
{
    const struct bytes name = read_bytes(r, read_u32(r));
    hold->version = read_u64(r);
    return !r->failed && name.size > 0 && cluster_name_set(&hold->name, name) == Q_OK;
}

static void read_holds(struct groups *groups, struct reader *r)
{
    struct hold hold = {0};
    while (read_version(r, &hold)) {
        hold.reported_ms = read_u64(r);
        hold.archived_ms = read_u64(r);
        hold.hold_ms = read_u64(r);
        const struct bytes encoded = read_bytes(r, read_u32(r));
        struct log_positions positions;
        if (!r->failed && (encoded.size == 0 || log_positions_read(encoded, &positions))) {
            take_positions(groups, hold, encoded);
        }
    }
}

static void note_stored(struct archive_holds *all)
{
    all->must_store = false;
    for (size_t i = 0; i < all->count; i++) {
        all->holds[i].unstored_since_ms = 0;
    }
}

static void store_holds(struct groups *groups)
{
    struct archive_holds *all = groups->archive_holds;
    struct buf body = {0};
    for (size_t i = 0; i < all->count; i++) {
        write_hold(&body, &all->holds[i]);
    }
    const int err = whole_file_store(&FILE_KIND, groups->ctx->files, buf_bytes(&body));
    buf_deinit(&body);
    if (err == Q_OK) {
        note_stored(all);
    } else {
        log_event(LOG_WARN, "archives_file_failed", "reason=\"%s\"", err_text(err));
    }
}

/* Sends one hold, or with NULL the versions of all. */
static void send_holds(struct groups *groups, node_id to, enum kind kind, const struct hold *hold)
{
    const struct archive_holds *all = groups->archive_holds;
    struct buf *out =
        groups->ctx->has_real_map ? links_send_begin(groups->links, to, PEER_ARCHIVES) : NULL;
    if (out == NULL) {
        return;
    }
    buf_append_uint(out, kind, 1);
    if (hold != NULL) {
        write_hold(out, hold);
    }
    for (size_t i = 0; i < all->count && hold == NULL; i++) {
        write_version(out, &all->holds[i]);
    }
    links_send_end(groups->links, to);
}

static void receive_versions(struct groups *groups, node_id from, struct reader *r, bool may_ask)
{
    const struct archive_holds *all = groups->archive_holds;
    bool peer_has[HOLDS_MAX] = {false};
    bool lacks = false;
    struct hold theirs = {0};
    while (read_version(r, &theirs)) {
        const struct hold *own = find_hold(all, &theirs.name);
        lacks |= own == NULL || own->version < theirs.version;
        if (own != NULL) {
            peer_has[own - all->holds] = theirs.version >= own->version;
        }
    }
    for (size_t i = 0; i < all->count; i++) {
        if (!peer_has[i]) {
            send_holds(groups, from, KIND_HOLDS, &all->holds[i]);
        }
    }
    if (lacks && may_ask) {
        send_holds(groups, from, KIND_VERSIONS_BACK, NULL);
    }
}

static void publish_report(struct groups *groups,
                           const struct cluster_name *name,
                           const struct log_report *report)
{
    groups->ctx->now_ms = groups->ctx->env->monotonic_ms(groups->ctx->env->context);
    const struct hold *hold = find_hold(groups->archive_holds, name);
    const uint64_t now_ms = cluster_clock_now(groups->links);
    const uint64_t before_ms = hold != NULL && hold->hold_ms > 0 ? hold->archived_ms : now_ms;
    const uint64_t archived_ms = report->archived_ms > 0 ? report->archived_ms : before_ms;
    const struct hold news = {.name = *name,
                              .version = hold != NULL && hold->version >= now_ms ? hold->version + 1
                                                                                 : now_ms,
                              .reported_ms = now_ms,
                              .archived_ms = archived_ms < now_ms ? archived_ms : now_ms,
                              .hold_ms = report->hold_ms};
    take_positions(groups, news, report->positions);
    hold = find_hold(groups->archive_holds, name);
    for (size_t i = 0; i < links_peer_count(groups->links) && hold != NULL; i++) {
        const struct peer *peer = links_peer_at(groups->links, i);
        if (peer->connected) {
            send_holds(groups, peer->id, KIND_HOLDS, hold);
        }
    }
}

/* ---- the interface ---- */

int archive_holds_report(struct groups *groups,
                         const struct cluster_name *name,
                         const struct log_report *report)
{
    struct log_positions positions;
    if (report->positions.size > 0 && (!log_positions_read(report->positions, &positions) ||
                                       positions.cluster_id != groups->ctx->identity.cluster_id)) {
        return Q_EINVAL;
    }
    const struct hold *hold = find_hold(groups->archive_holds, name);
    struct archive_status last;
    if (hold == NULL || hold->hold_ms == 0) {
        if (node_archive_status(groups, ARCHIVES_MAX - 1, &last)) {
            return Q_ETOOBIG;
        }
        log_event(LOG_INFO, "archive_registered", "archive=%s", name->text);
    }
    publish_report(groups, name, report);
    return Q_OK;
}

bool archive_holds_retire(struct groups *groups, const struct cluster_name *name)
{
    const struct hold *hold = find_hold(groups->archive_holds, name);
    if (hold == NULL || hold->hold_ms == 0) {
        return false;
    }
    publish_report(groups, name, &(struct log_report){0});
    return true;
}

bool node_archive_status(const struct groups *groups,
                         size_t place,
                         struct archive_status *out_status)
{
    const struct archive_holds *all = groups->archive_holds;
    for (size_t i = 0, seen = 0; i < all->count; i++) {
        const struct hold *hold = &all->holds[i];
        if (hold->hold_ms == 0 || seen++ < place) {
            continue;
        }
        /* The monotonic clock keeps a clock that was set back from hiding a dead archiver. */
        const struct env *env = groups->ctx->env;
        const uint64_t least_ms =
            elapsed_since(hold->learnt_at_ms, env->monotonic_ms(env->context));
        const uint64_t age_ms = elapsed_since(hold->reported_ms, cluster_clock_peek(groups->links));
        const uint64_t silent_ms = age_ms > least_ms ? age_ms : least_ms;
        *out_status = (struct archive_status){
            .name = hold->name,
            .lag_ms = elapsed_since(hold->archived_ms, hold->reported_ms) + silent_ms,
            .silent_ms = silent_ms,
            .is_held = is_held(groups, hold)};
        return true;
    }
    return false;
}

raft_index archive_holds_index(const struct groups *groups, group_id group)
{
    return groups->archive_holds->catch_up_ticks > 0
               ? 0
               : archive_holds_recent_index(groups, group, UINT64_MAX);
}

raft_index archive_holds_recent_index(const struct groups *groups,
                                      group_id group,
                                      uint64_t within_ms)
{
    raft_index least = WAL_INDEX_NONE;
    for (size_t i = 0; i < groups->archive_holds->count; i++) {
        const struct hold *hold = &groups->archive_holds->holds[i];
        struct archive_position position = {.index = 0};
        if (elapsed_since(hold->learnt_at_ms, groups->ctx->now_ms) < within_ms &&
            is_held(groups, hold) &&
            (group >= hold->positions.next_group ||
             log_positions_find(&hold->positions, group, &position))) {
            const raft_index index = position.index == LOG_INDEX_NOW ? 0 : position.index;
            least = index < least ? index : least;
        }
    }
    return least;
}

void archive_holds_init(struct groups *groups)
{
    groups->archive_holds = heap_alloc(sizeof *groups->archive_holds);
}

void archive_holds_deinit(struct groups *groups)
{
    for (size_t i = 0; i < groups->archive_holds->count; i++) {
        buf_deinit(&groups->archive_holds->holds[i].encoded);
    }
    heap_free(groups->archive_holds->holds);
    heap_free(groups->archive_holds);
}

int archive_holds_fail_to_read(const char *path, char *error, size_t error_size)
{
    (void)snprintf(error, error_size, /* A truncated message still names the file. */
                   "cannot read the file '%s' in the data directory: %s. If the error lasts, "
                   "remove the file; an archive that is behind may then get a gap",
                   path, err_text(Q_EIO));
    return Q_EIO;
}

int archive_holds_load(struct groups *groups, char *error, size_t error_size)
{
    struct buf body = {0};
    const int err = whole_file_load(&FILE_KIND, groups->ctx->files, &body);
    if (err == Q_OK) {
        struct reader r = reader_of(buf_bytes(&body));
        read_holds(groups, &r);
        note_stored(groups->archive_holds);
    } else if (err == Q_ECORRUPT) {
        log_event(LOG_WARN, "archives_file_failed", "reason=\"%s\"", err_text(err));
    }
    buf_deinit(&body);
    return err == Q_EIO ? archive_holds_fail_to_read(FILE_KIND.path, error, error_size) : Q_OK;
}

void archive_holds_compare(struct groups *groups, node_id peer)
{
    if (groups->archive_holds->count > 0) {
        send_holds(groups, peer, KIND_VERSIONS, NULL);
    }
}

void archive_holds_note_missed(struct groups *groups)
{
    groups->archive_holds->catch_up_ticks = CATCH_UP_TICKS;
}

bool archive_holds_receive(struct groups *groups, node_id from, struct reader *r)
{
    const uint64_t changes_before = groups->archive_holds->change_count;
    const uint8_t kind = read_u8(r);
    if (kind == KIND_HOLDS) {
        read_holds(groups, r);
    } else if (kind <= KIND_VERSIONS_BACK) {
        receive_versions(groups, from, r, kind == KIND_VERSIONS);
    }
    return groups->archive_holds->change_count != changes_before;
}

static void age_hold(struct groups *groups, struct hold *hold)
{
    const uint64_t now_ms = groups->ctx->now_ms;
    const uint64_t silent_ms = elapsed_since(hold->learnt_at_ms, now_ms);
    const bool is_old =
        elapsed_since(hold->reported_ms, cluster_clock_now(groups->links)) >= hold->hold_ms;
    if (is_held(groups, hold) &&
        (silent_ms >= hold->hold_ms || (is_old && silent_ms >= GRACE_MS))) {
        hold->has_expired = true;
        log_event(LOG_WARN, "archive_hold_expired", "archive=%s", hold->name.text);
    }
    groups->archive_holds->must_store |=
        hold->unstored_since_ms > 0 &&
        (silent_ms >= STORE_SILENT_MS || now_ms >= hold->unstored_since_ms + STORE_EVERY_MS);
}

void archive_holds_tick(struct groups *groups)
{
    struct archive_holds *all = groups->archive_holds;
    if (groups->ctx->now_ms < archive_holds_deadline(groups)) {
        return;
    }
    all->tick_at_ms = groups->ctx->now_ms + TICK_MS;
    for (size_t i = 0; i < all->count; i++) {
        age_hold(groups, &all->holds[i]);
    }
    if (all->must_store) {
        store_holds(groups);
    }
    const size_t peer_count = links_peer_count(groups->links);
    const size_t turn = groups->ctx->self + all->next_peer++;
    for (size_t i = 0; i < peer_count; i++) {
        const struct peer *peer = links_peer_at(groups->links, i);
        if (peer->connected && (all->catch_up_ticks > 0 || i == turn % peer_count)) {
            send_holds(groups, peer->id, KIND_VERSIONS, NULL);
        }
    }
    all->catch_up_ticks -= all->catch_up_ticks > 0;
}

uint64_t archive_holds_deadline(const struct groups *groups)
{
    const struct archive_holds *all = groups->archive_holds;
    return all->count > 0 || all->catch_up_ticks > 0 ? all->tick_at_ms : UINT64_MAX;
}
