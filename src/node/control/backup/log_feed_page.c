#include "node/control/backup/log_feed_page.h"

#include "base/mark.h"
#include "base/min_max.h"
#include "db/map_buf.h"
#include "node/context/context.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/raft/checksum/checksum_compare.h"
#include "node/raft/log/kept_log.h"
#include "node/raft/retention/log_tails.h"

/* If a page already has more than this many bytes of entries from disk, no entries from memory are
 * added. One more entry could have 36 MiB, and archivers refuse an answer above 64 MiB. */
#define SHARED_SIZE_MAX ((size_t)20 * 1024 * 1024)

/* What this node has of a group's log: a replica, or the tail left by a deleted replica. Besides
 * either, it may have kept entries of earlier logs. */
struct holding {
    const struct replica *replica;
    const struct log_tail *tail;
    bool is_removed;
    raft_index last;      /* The last entry that may be served. */
    raft_index disk_last; /* The last servable entry that is not in memory. */
    /* The first kept entry (kept_log.h) that the item lacks. It is 0 if there is none, or if the
     * item's next entry is in memory. */
    raft_index kept_first;
    bool is_diverged;
};

/* Whether the log on disk holds the last entry that the deleted replica acknowledged. It may not: a
 * replica that was deleted and added again starts with an empty log, but inherits the
 * acknowledgements of the earlier replica. */
static bool has_last_entry(struct wal *wal, const struct log_tail *tail)
{
    return wal_history_term(wal, tail->group, tail->state.promised_index) ==
           tail->state.promised_term;
}

static struct holding holding_of(const struct control *control, const struct feed_item *item)
{
    const struct archive_position *position = &item->position;
    struct wal *wal = control->ctx->wal;
    struct holding holding = {.replica = groups_replica(control->groups, position->group),
                              .tail = log_tails_find(control->groups, position->group)};
    raft_index known = 0;
    if (holding.replica != NULL) {
        holding.last =
            max_u64(holding.replica->raft.commit_index, replica_durable_commit(holding.replica));
        holding.disk_last = holding.replica->raft.log.start_index;
        known = holding.last;
    } else if (holding.tail != NULL) {
        const struct group_state *state = &holding.tail->state;
        holding.is_removed =
            cluster_map_is_gone(control->ctx->view.map, CLUSTER_GONE_SHARD, position->group);
        known = holding.is_removed && has_last_entry(wal, holding.tail) ? state->promised_index
                                                                        : state->committed;
        holding.last = position->is_final ? known : state->committed;
        holding.disk_last = holding.last;
    }
    raft_term term = 0;
    if (position->index <= known &&
        (holding.replica == NULL ||
         !raft_log_term(&holding.replica->raft.log, position->index, &term))) {
        term = wal_history_term(wal, position->group, position->index);
    }
    struct wal_kept_run run;
    if (term == 0 && kept_log_from(control->groups, position->group, position->index, &run) &&
        run.first <= position->index) {
        term = run.term;
    }
    const bool is_in_memory = holding.disk_last <= item->disk_end && item->disk_end < holding.last;
    if (!is_in_memory && position->index != LOG_INDEX_NOW &&
        kept_log_from(control->groups, position->group, item->disk_end + 1, &run)) {
        holding.kept_first = max_u64(run.first, item->disk_end + 1);
    }
    holding.is_diverged = position->index > 0 && term != 0 && term != position->term;
    return holding;
}

static bool seek_cursor(const struct control *control, struct feed_item *item, raft_index last)
{
    return !item->has_failed && control->ctx->env->log_read_start != NULL &&
           wal_cursor_seek(control->ctx->wal, &item->cursor, item->position.group,
                           item->disk_end + 1, last);
}

static bool needs_disk(const struct feed_item *item, const struct holding *holding)
{
    return holding->kept_first > 0 || item->disk_end < holding->disk_last;
}

/* Aims the cursor at the item's next entries, which must need the disk. */
static bool seek_next(const struct control *control,
                      struct feed_item *item,
                      const struct holding *holding)
{
    if (holding->kept_first != item->disk_end + 1) {
        return item->disk_end < holding->disk_last &&
               seek_cursor(control, item, holding->disk_last);
    }
    return !item->has_failed && control->ctx->env->log_read_start != NULL &&
           wal_kept_seek(control->ctx->wal, &item->cursor, item->position.group,
                         item->disk_end + 1);
}

bool feed_item_aim(const struct control *control, struct feed_item *item)
{
    const struct holding holding = holding_of(control, item);
    const bool is_aimed =
        !holding.is_diverged && needs_disk(item, &holding) && seek_next(control, item, &holding);
    Q_MARK_IF(FEED_KEPT_LOG, is_aimed && holding.kept_first == item->disk_end + 1);
    return is_aimed;
}

/* Returns the index of the group that is served first. Large entries can fill a page before the
 * last groups are reached, so each read starts at another group. Multiplying the read's id by the
 * golden ratio spreads the starts evenly, even if several archivers alternate. */
static size_t first_place(const struct feed_page *page)
{
    const uint64_t fraction = (page->check.id * UINT64_C(0x9e3779b97f4a7c15)) >> 32;
    return (size_t)((fraction * page->count) >> 32);
}

/* Gives each group up to `share` more bytes from memory, or one entry. */
static void share_room(const struct control *control, struct feed_page *page, size_t share)
{
    const size_t first = first_place(page);
    for (size_t i = 0; i < page->count; i++) {
        struct feed_item *item = &page->items[(first + i) % page->count];
        const struct holding holding = holding_of(control, item);
        if (holding.replica == NULL || holding.is_diverged || needs_disk(item, &holding)) {
            continue;
        }
        const size_t end =
            page->size + share < page->size_max ? page->size + share : page->size_max;
        while (item->memory_end < holding.last && page->size < end) {
            page->size +=
                raft_entry_size(raft_log_at(&holding.replica->raft.log, ++item->memory_end));
        }
    }
}

static void write_entries(struct feed_item *item, const struct holding *holding, struct buf *out)
{
    for (struct bytes left = buf_bytes(&item->cursor.records); left.size > 0;) {
        const struct wal_entry entry = wal_take_entry(&left);
        Q_MARK(FEED_FROM_DISK);
        Q_MARK_IF(FEED_MOVED_TAIL, holding->tail != NULL && !holding->is_removed);
        Q_MARK_IF(FEED_REMOVED_TAIL, holding->is_removed);
        log_entry_write(out, &(struct raft_entry){.term = entry.term,
                                                  .hlc = entry.hlc,
                                                  .kind = (enum raft_entry_kind)entry.kind,
                                                  .payload = entry.payload});
    }
    buf_deinit(&item->cursor.records);
    for (raft_index at = item->disk_end; at < item->memory_end && holding->replica != NULL; at++) {
        log_entry_write(out, raft_log_at(&holding->replica->raft.log, at + 1));
    }
}

static bool has_current_map(const struct replica *root)
{
    return root->raft.applied_index == root->raft.commit_index && !root->quarantine.is_up &&
           replica_is_running(root) && root->machine.map->version > 0 &&
           root->machine.map->cluster_id == root->ctx->view.map->cluster_id;
}

static void describe_leader(const struct replica *replica,
                            const struct archive_position *position,
                            struct log_section *section,
                            struct buf *data)
{
    if (position->index == LOG_INDEX_NOW && position->group == CLUSTER_GROUP_ROOT) {
        if (!has_current_map(replica)) {
            return;
        }
        map_append(data, replica->machine.map, 0);
    }
    section->source = LOG_SOURCE_LEADER;
    section->end_term = replica->raft.hard.term;
    if (position->index != LOG_INDEX_NOW && position->index > section->end_index) {
        section->problem = LOG_PROBLEM_DIVERGED;
    }
}

static void describe_removed(const struct control *control,
                             struct feed_item *item,
                             const struct log_tail *tail,
                             struct log_section *section)
{
    section->source = LOG_SOURCE_REMOVED;
    section->end_index = tail->state.promised_index;
    section->end_term = tail->state.promised_term;
    section->members = tail->state.members;
    if (section->problem == LOG_PROBLEM_NONE && !section->has_more &&
        item->disk_end < section->end_index &&
        !(has_last_entry(control->ctx->wal, tail) &&
          seek_cursor(control, item, section->end_index))) {
        section->problem = LOG_PROBLEM_GONE;
    }
}

static void write_section(const struct control *control,
                          struct feed_page *page,
                          size_t place,
                          struct buf *data,
                          struct buf *out)
{
    struct feed_item *item = &page->items[place];
    const struct holding holding = holding_of(control, item);
    struct log_section section = {.group = item->position.group,
                                  .end_index = holding.last,
                                  .count = (uint32_t)(item->memory_end - item->position.index)};
    buf_clear(data);
    write_entries(item, &holding, data);
    if (holding.is_diverged) {
        section.problem = LOG_PROBLEM_DIVERGED;
    } else if (needs_disk(item, &holding) && !seek_next(control, item, &holding)) {
        section.problem = LOG_PROBLEM_GONE;
    } else {
        section.has_more = item->memory_end < holding.last || holding.kept_first > 0;
    }
    if (holding.replica != NULL) {
        section.source = LOG_SOURCE_REPLICA;
        section.offset_ms = holding.replica->machine.time.offset_ms;
        if (page->is_time_settled && term_check_confirms(&page->check, control, place)) {
            describe_leader(holding.replica, &item->position, &section, data);
        }
    } else if (holding.tail != NULL) {
        section.source = LOG_SOURCE_REPLICA;
        section.offset_ms = holding.tail->offset_ms;
        if (holding.is_removed) {
            describe_removed(control, item, holding.tail, &section);
        }
    } else if (section.count > 0 || section.has_more) {
        section.source = LOG_SOURCE_REPLICA;
    }
    section.data = buf_bytes(data);
    log_section_write(out, &section);
}

/* Appends the group's last state checksum, but only if a majority shares it: the leader's own state
 * may be the wrong one. */
static void write_checksum(const struct control *control, group_id group, struct buf *out)
{
    const struct replica *replica = groups_replica(control->groups, group);
    if (replica == NULL || replica->checks.comparison.index == 0) {
        return;
    }
    const struct checksum_compare *comparison = &replica->checks.comparison;
    struct log_checksum checksum = {
        .group = group, .index = comparison->index, .term = comparison->term};
    if (checksum_compare_decide(comparison, &replica->raft.configuration, &checksum.hash) ==
        COMPARISON_DECIDED) {
        log_checksum_write(out, &checksum);
    }
}

void feed_page_write(const struct control *control, struct feed_page *page, struct buf *out)
{
    const struct node_context *ctx = control->ctx;
    for (size_t i = 0; i < page->count; i++) {
        page->items[i].memory_end = page->items[i].disk_end;
    }
    /* The last entry from disk may exceed the part of the page that is meant for entries from disk.
     * The excess is not counted, so that entries from memory keep their whole part. */
    if (page->size > feed_page_disk_size(page) && page->size <= SHARED_SIZE_MAX) {
        page->size = feed_page_disk_size(page);
    }
    share_room(control, page, page->size_max / (page->count + 1));
    share_room(control, page, page->size_max);
    const struct log_page_head head = {.cluster_id = ctx->identity.cluster_id,
                                       .node = ctx->self,
                                       .map_version = ctx->view.map->version,
                                       .time_ms = page->time_ms};
    log_page_head_write(out, &head);
    struct buf data = {0};
    for (size_t i = 0; i < page->count; i++) {
        write_section(control, page, i, &data, out);
    }
    buf_deinit(&data);
    for (size_t i = 0; i < page->count; i++) {
        write_checksum(control, page->items[i].position.group, out);
    }
}
