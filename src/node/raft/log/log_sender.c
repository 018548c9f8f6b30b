#include "node/raft/log/log_sender.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/os/heap_array.h"
#include "base/os/log.h"
#include "core/raft/history.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/raft/log/archive_holds.h"
#include "node/raft/private.h"
#include "node/raft/raft_channel.h"
#include "store/wal/history.h"

/* A read delivers 1/READ_PART of a replication window, so that the link has work while the next
 * read runs. */
#define READ_PART 4
/* A failed read is repeated, because its cause may pass and a snapshot costs far more. */
#define READ_RETRY_MS 250
#define READ_RETRIES  8

/* A follower of one shard that is being served from disk. */
struct follower {
    node_id id;
    struct replica *leader; /* Borrowed. */
    raft_term term;         /* The term in which `leader` leads. */
    struct wal_cursor cursor;
    bool is_reading;        /* The running scan has this follower's cursor. */
    uint32_t read_failures; /* Consecutive failed reads. */
    uint64_t read_after_ms;
    uint64_t sent_at_ms;
};

struct log_sender {
    struct follower *followers; /* Owned. Sorted by node, then by group. */
    size_t count;
    bool has_news;        /* A read may have become due. */
    struct wal_scan scan; /* Running if it has cursors, which are owned. */
    node_id scan_peer;    /* Peer of the running scan, or of the last one. */
    uint64_t sent_bytes;
    log_scan_done_fn *lent_done; /* Not NULL while the reader is lent to an archiver. */
    void *lent_context;
    bool was_lent; /* Followers have had no turn since the reader was lent. */
};

/* ---- the table of followers ---- */

static size_t place_of(const struct log_sender *all, node_id id, group_id group)
{
    return LOWER_BOUND(i, all->count,
                       all->followers[i].id < id ||
                           (all->followers[i].id == id && all->followers[i].leader->group < group));
}

static struct follower *find_follower(const struct log_sender *all, node_id id, group_id group)
{
    const size_t place = place_of(all, id, group);
    struct follower *found = place < all->count ? &all->followers[place] : NULL;
    return found != NULL && found->id == id && found->leader->group == group ? found : NULL;
}

static struct follower *find_or_add(struct replica *leader, node_id id)
{
    struct log_sender *all = leader->groups->log_sender;
    const size_t place = place_of(all, id, leader->group);
    if (find_follower(all, id, leader->group) == NULL) {
        ARRAY_RESIZE(all->followers, all->count + 1);
        ARRAY_INSERT(all->followers, all->count, place,
                     (struct follower){.id = id, .leader = leader, .term = leader->raft.hard.term});
    }
    return &all->followers[place];
}

static const struct raft_progress *progress_of(const struct follower *follower)
{
    return raft_progress_of(&follower->leader->raft, follower->id);
}

static bool still_lags(const struct follower *follower)
{
    const struct raft *raft = &follower->leader->raft;
    const struct raft_progress *progress = progress_of(follower);
    return raft->role == RAFT_LEADER && raft->hard.term == follower->term && progress != NULL &&
           raft_needs_history(raft, progress);
}

/* Removes the followers that need nothing more from disk, and all those of `leaving`. */
static void prune_followers(struct log_sender *all, const struct replica *leaving)
{
    size_t kept = 0;
    for (size_t i = 0; i < all->count; i++) {
        if (all->followers[i].leader != leaving && still_lags(&all->followers[i])) {
            all->followers[kept++] = all->followers[i];
        } else {
            buf_deinit(&all->followers[i].cursor.records);
        }
    }
    all->count = kept;
}

/* ---- sending ---- */

static struct raft_entry take_entry(struct bytes *records)
{
    const struct wal_entry entry = wal_take_entry(records);
    return (struct raft_entry){.term = entry.term,
                               .hlc = entry.hlc,
                               .kind = (enum raft_entry_kind)entry.kind,
                               .payload = entry.payload};
}

/* Sends one append with as many of the records as fit. Returns the bytes of `records` that it
 * used. */
static size_t send_append(struct follower *follower, struct bytes records)
{
    struct replica *leader = follower->leader;
    struct bytes rest = records;
    uint32_t count = 0;
    size_t size = 0;
    while (rest.size > 0) {
        struct bytes after = rest;
        const struct raft_entry entry = take_entry(&after);
        if (count > 0 && size + raft_entry_size(&entry) > leader->raft.config.append_bytes_max) {
            break;
        }
        size += raft_entry_size(&entry);
        count++;
        rest = after;
    }
    const raft_index prev_index = progress_of(follower)->next_index - 1;
    const raft_term prev_term = wal_history_term(leader->ctx->wal, leader->group, prev_index);
    const struct raft_message append =
        raft_history_append(&leader->raft, follower->id, prev_term, count, size);
    struct buf *out = links_send_begin_on(leader->groups->links, follower->id, PEER_RAFT,
                                          raft_channel_of(leader, &append));
    if (out != NULL) {
        replica_write_message(leader, &append, out);
        for (struct bytes left = records; left.size > rest.size;) {
            const struct raft_entry entry = take_entry(&left);
            replica_write_entry(&entry, out);
        }
        links_send_end(leader->groups->links, follower->id);
        leader->groups->log_sender->sent_bytes += size;
    }
    return records.size - rest.size;
}

/* Whether the records that were read are the ones that the follower needs next. */
static bool has_next_entries(const struct follower *follower)
{
    struct bytes records = buf_bytes(&follower->cursor.records);
    return records.size > 0 && progress_of(follower)->state == RAFT_REPLICATE &&
           wal_take_entry(&records).index == progress_of(follower)->next_index;
}

static void serve_follower(struct follower *follower)
{
    struct replica *leader = follower->leader;
    const struct raft_progress *progress = progress_of(follower);
    struct buf *records = &follower->cursor.records;
    while (has_next_entries(follower) && raft_history_has_room(&leader->raft, progress)) {
        Q_MARK(CATCH_UP_FROM_DISK);
        buf_trim(records, send_append(follower, buf_bytes(records)));
        follower->sent_at_ms = leader->ctx->now_ms;
    }
    if (!has_next_entries(follower)) {
        buf_deinit(records);
    }
    if (raft_history_probe_is_due(progress)) {
        (void)send_append(follower, bytes_of_text("")); /* No records are used up. */
    }
}

/* ---- reading ---- */

/* Retries a failed read. If the failure lasts, the follower gets a snapshot instead of the entries
 * up to `index`. */
static void read_failed(struct follower *follower, raft_index index, int err)
{
    struct replica *leader = follower->leader;
    if (err != Q_ECORRUPT && follower->read_failures++ < READ_RETRIES) {
        follower->read_after_ms = leader->ctx->now_ms + READ_RETRY_MS;
        return;
    }
    log_event(LOG_WARN, "log_read_failed", "group=%u to=%u index=%llu reason=\"%s\"", leader->group,
              follower->id, (unsigned long long)index, err_text(err));
    wal_history_discard(leader->ctx->wal, leader->group, index);
    log_sender_refresh(leader);
    replica_touch(leader);
}

/* Positions the follower's cursor at its next entries. Returns false if the follower needs no read
 * now. */
static bool aim_cursor(struct follower *follower)
{
    struct replica *leader = follower->leader;
    const struct raft_progress *progress = progress_of(follower);
    return buf_size(&follower->cursor.records) == 0 && progress->state == RAFT_REPLICATE &&
           leader->ctx->now_ms >= follower->read_after_ms &&
           wal_cursor_seek(leader->ctx->wal, &follower->cursor, leader->group, progress->next_index,
                           leader->raft.log.start_index);
}

/* Starts a read for the peer whose followers are at [first, end), if it has room for one. */
static bool start_read(struct groups *groups, size_t first, size_t end)
{
    struct log_sender *all = groups->log_sender;
    const size_t window = all->followers[first].leader->raft.config.window.bytes_max;
    size_t outstanding = 0;
    uint64_t segment = UINT64_MAX;
    for (size_t i = first; i < end; i++) {
        struct follower *follower = &all->followers[i];
        outstanding += progress_of(follower)->inflight_bytes + buf_size(&follower->cursor.records);
        if (aim_cursor(follower) && follower->cursor.segment < segment) {
            segment = follower->cursor.segment;
        }
    }
    if (all->followers[first].leader->group == CLUSTER_GROUP_ROOT &&
        aim_cursor(&all->followers[first])) {
        /* The cluster map does not wait for the shards. */
        segment = all->followers[first].cursor.segment;
    } else if (segment == UINT64_MAX || outstanding >= window) {
        return false;
    }
    struct wal_scan *scan = &all->scan;
    scan->cursors = heap_alloc_raw((end - first) * sizeof *scan->cursors);
    scan->size_max = window / READ_PART;
    for (size_t i = first; i < end; i++) {
        struct follower *follower = &all->followers[i];
        follower->is_reading = aim_cursor(follower) && follower->cursor.segment == segment;
        if (follower->is_reading) {
            scan->cursors[scan->cursor_count++] = follower->cursor;
            follower->cursor = (struct wal_cursor){0};
        }
    }
    Q_MARK_IF(CATCH_UP_SHARED_READ, scan->cursor_count > 1);
    all->scan_peer = all->followers[first].id;
    wal_scan_begin(groups->ctx->wal, scan);
    groups->ctx->env->log_read_start(groups->ctx->env->context, scan);
    return true;
}

/* ---- public functions ---- */

void log_sender_init(struct groups *groups)
{
    groups->log_sender = heap_alloc(sizeof *groups->log_sender);
}

void log_sender_deinit(struct groups *groups)
{
    Q_CHECK(groups->log_sender->count == 0);
    wal_scan_clear(&groups->log_sender->scan);
    heap_free(groups->log_sender->followers);
    heap_free(groups->log_sender);
}

void log_sender_leave(const struct replica *replica)
{
    prune_followers(replica->groups->log_sender, replica);
}

bool log_sender_serves(const struct replica *replica)
{
    /* Group 0 normally sends a snapshot, which is small, but that would discard entries that an
     * archive lacks. */
    return replica->ctx->env->log_read_start != NULL &&
           (replica->group != CLUSTER_GROUP_ROOT ||
            archive_holds_index(replica->groups, replica->group) != WAL_INDEX_NONE);
}

void log_sender_refresh(struct replica *replica)
{
    if (!log_sender_serves(replica)) {
        raft_set_history_start(&replica->raft, 0);
        return;
    }
    struct wal *wal = replica->ctx->wal;
    const struct raft_log *log = &replica->raft.log;
    wal_history_note_term(wal, replica->group, log->start_index, log->start_term);
    const uint64_t start = wal_history_start(wal, replica->group);
    raft_set_history_start(&replica->raft, start != WAL_INDEX_NONE ? start : 0);
}

raft_index log_sender_hint(const struct replica *replica, const struct raft_message *rejection)
{
    if (!log_sender_serves(replica) || rejection->hint_index >= replica->raft.log.start_index) {
        return rejection->hint_index;
    }
    return wal_history_floor(replica->ctx->wal, replica->group, rejection->hint_index,
                             rejection->hint_term);
}

void log_sender_send(struct replica *replica)
{
    const struct raft *raft = &replica->raft;
    struct log_sender *all = replica->groups->log_sender;
    all->has_news = all->count > 0;
    for (size_t i = 0; i < raft->progress_count && raft->role == RAFT_LEADER; i++) {
        const struct raft_progress *progress = &raft->progress[i];
        if (!raft_needs_history(raft, progress)) {
            continue;
        }
        log_sender_refresh(replica); /* Segments may have been dropped since. */
        if (raft_needs_history(raft, progress)) {
            serve_follower(find_or_add(replica, progress->id));
            all->has_news = true;
        }
        if (!raft_needs_history(raft, progress)) {
            replica_touch(replica); /* Raft continues from memory, or with a snapshot. */
        }
    }
}

void log_sender_turn(struct groups *groups)
{
    struct log_sender *all = groups->log_sender;
    all->was_lent = false;
    if (!all->has_news || all->scan.cursor_count > 0 || all->lent_done != NULL) {
        return;
    }
    all->has_news = false;
    prune_followers(all, NULL);
    size_t end = place_of(all, all->scan_peer + 1, 0);
    for (size_t seen = 0; seen < all->count;) {
        const size_t first = end % all->count;
        end = place_of(all, all->followers[first].id + 1, 0);
        if (start_read(groups, first, end)) {
            return;
        }
        seen += end - first;
    }
}

void log_sender_read_done(struct groups *groups, int result)
{
    struct log_sender *all = groups->log_sender;
    if (all->lent_done != NULL) {
        all->lent_done(all->lent_context, result);
        all->lent_done = NULL;
        all->was_lent = true;
        return;
    }
    Q_CHECK(all->scan.cursor_count > 0);
    const bool is_stale = wal_scan_is_stale(groups->ctx->wal, &all->scan);
    for (size_t i = 0; i < all->scan.cursor_count; i++) {
        struct wal_cursor *cursor = &all->scan.cursors[i];
        struct follower *follower = find_follower(all, all->scan_peer, cursor->stream);
        if (follower == NULL || !follower->is_reading) {
            continue;
        }
        follower->is_reading = false;
        replica_touch(follower->leader);
        if (!is_stale && (result == Q_OK || cursor->next > cursor->last)) {
            follower->cursor = *cursor;
            follower->read_failures = 0;
            cursor->records = (struct buf){0};
        } else if (!is_stale) {
            read_failed(follower, cursor->next, result);
        }
    }
    wal_scan_clear(&all->scan);
    all->has_news = true;
}

bool log_sender_may_lend_reader(const struct groups *groups)
{
    const struct log_sender *all = groups->log_sender;
    return all->scan.cursor_count == 0 && all->lent_done == NULL && !all->was_lent;
}

void log_sender_lend_reader(struct groups *groups,
                            struct wal_scan *scan,
                            log_scan_done_fn *done,
                            void *context)
{
    Q_CHECK(log_sender_may_lend_reader(groups));
    groups->log_sender->lent_done = done;
    groups->log_sender->lent_context = context;
    wal_scan_begin(groups->ctx->wal, scan);
    groups->ctx->env->log_read_start(groups->ctx->env->context, scan);
}

uint64_t log_sender_sent_bytes(const struct groups *groups)
{
    return groups->log_sender->sent_bytes;
}

uint64_t log_sender_sent_at_ms(const struct replica *replica, node_id to)
{
    const struct follower *follower =
        find_follower(replica->groups->log_sender, to, replica->group);
    return follower != NULL ? follower->sent_at_ms : 0;
}
