/* Follows the logs of all Raft groups for an archiver. In each *round* it asks the nodes in turn
 * for the entries after each group's position. */
#include "db/archive/log_tracker.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap_array.h"
#include "core/cluster/change/change.h"
#include "core/cluster/epoch.h"
#include "core/hlc/hlc.h"
#include "db/archive/fork_check.h"
#include "db/map_buf.h"
#include "db/request.h"

#include <stdio.h>

/* Entries count as lost when no node has had them for LOST_MS, in at least LOST_ROUNDS rounds. A
 * node that does not answer may have them, so it gets LOST_SILENT_MS to restart. */
#define LOST_MS        5000
#define LOST_SILENT_MS 120000
#define LOST_ROUNDS    3

/* What a node has said about a removed shard. */
enum vote {
    VOTE_PENDING, /* No answer, or the node has not learned of the removal. */
    VOTE_NO_LOG,  /* The node has no log, but may have discarded one. */
    VOTE_EMPTY,   /* The node never had an entry, and does not know the members. */
    VOTE_LOG
};

/* What one round has found out about a group. */
struct search {
    size_t answer_count; /* Answers from nodes whose map is not older than the tracker's. */
    bool has_advanced;
    bool has_leader;
    bool leader_lacks_next;
    /* For a removed shard: an enum vote for each node of the round, and the most up-to-date log. */
    uint8_t votes[CLUSTER_NODES_MAX];
    node_id best_node;
    struct log_section best;
};

struct tracked {
    struct archive_position position;
    /* First replicas; may be empty for a removed shard with entries. */
    struct cluster_members founders;
    node_id source; /* The node to ask; NODE_NONE = all of them. */
    bool is_asked;  /* The pending request includes this group. */
    bool is_finished;
    uint64_t complete_ms;
    /* Once this index is delivered, complete_ms becomes mark_ms; 0 = none. */
    raft_index mark_index;
    uint64_t mark_ms;
    uint64_t missing_since_ms;
    uint64_t silent_at_ms; /* When a node last failed to answer while entries were missing. */
    uint32_t missing_rounds;
    struct search search;
    struct fork_check fork;
    raft_index checksum_index; /* Index of the last checksum delivered, or the first position. */
};

struct log_tracker {
    struct log_sink sink;
    struct cluster_map *map; /* Owned: as of group 0's position. */
    struct tracked *groups;  /* Owned; ascending, from group 0. */
    size_t count;
    size_t capacity;
    node_id nodes[CLUSTER_NODES_MAX];
    size_t node_count;
    size_t node_place;
    struct log_page_head head; /* Header of the last page received. */
    bool has_more;
    bool is_outdated;
    char gap[160];
    group_id gap_group;
};

/* ---- groups and the map ---- */

static void add_group(struct log_tracker *tracker,
                      struct archive_position position,
                      uint64_t complete_ms)
{
    ARRAY_RESERVE(tracker->groups, tracker->count, tracker->capacity, 1);
    const struct cluster_shard *shard = cluster_map_shard(tracker->map, position.group);
    tracker->groups[tracker->count++] =
        (struct tracked){.position = position,
                         .founders = shard != NULL ? shard->first : (struct cluster_members){0},
                         .complete_ms = complete_ms};
}

static void note_gap(struct log_tracker *tracker, const struct tracked *tracked, const char *why)
{
    tracker->gap_group = tracked->position.group;
    (void)snprintf(tracker->gap, sizeof tracker->gap, "the log of shard %u after entry %llu %s",
                   tracked->position.group, (unsigned long long)tracked->position.index, why);
}

static void note_fork(struct log_tracker *tracker, const struct tracked *tracked)
{
    tracker->gap_group = tracked->position.group;
    (void)snprintf(tracker->gap, sizeof tracker->gap,
                   "the history forked: shard %u no longer has the archived entry %llu, as after "
                   "a return to disk snapshots",
                   tracked->position.group, (unsigned long long)tracked->position.index);
}

/* NULL if the group is not followed. */
static struct tracked *find_group(struct log_tracker *tracker, group_id group)
{
    const size_t at = LOWER_BOUND(i, tracker->count, tracker->groups[i].position.group < group);
    const bool is_found = at < tracker->count && tracker->groups[at].position.group == group;
    return is_found ? &tracker->groups[at] : NULL;
}

/* Starts tracking the Raft shards with ids from `first` on, after log index `index`. A shard takes
 * no write before it is created, so each starts with the complete_ms that group 0 had before the
 * creation. */
static void follow_map(struct log_tracker *tracker,
                       group_id first,
                       raft_index index,
                       uint64_t time_ms)
{
    const struct cluster_map *map = tracker->map;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (shard->group >= first && !cluster_shard_is_leaderless(map, shard)) {
            const struct archive_position position = {
                .group = shard->group, .keyspace = shard->keyspace, .index = index};
            add_group(tracker, position, tracker->groups[0].complete_ms);
            tracker->has_more = true;
        }
    }
    if (tracker->sink.on_map != NULL) {
        tracker->sink.on_map(tracker->sink.context, map, time_ms);
    }
}

static bool read_command(struct bytes payload, struct cluster_command *out_command)
{
    struct bytes *args = heap_alloc_raw(REQUEST_ARGS_MAX * sizeof *args);
    struct request request;
    const bool is_known = request_decode(payload, &request, args) == Q_OK &&
                          request.arg_count == 1 &&
                          cluster_command_read(args[0], out_command) == Q_OK;
    heap_free(args);
    return is_known;
}

static void apply_to_map(struct log_tracker *tracker,
                         const struct raft_entry *entry,
                         uint64_t offset_ms)
{
    if (entry->kind != RAFT_ENTRY_COMMAND || request_peek_op(entry->payload) != OP_MAP_CHANGE) {
        return;
    }
    struct cluster_command command;
    struct cluster_answer answer;
    const group_id first = tracker->map->next_group;
    const uint64_t stamp_ms = hlc_to_ms(entry->hlc);
    if (!read_command(entry->payload, &command)) {
        tracker->is_outdated = true;
        note_gap(tracker, &tracker->groups[0], "needs a newer release of this program");
    } else if (cluster_map_apply(tracker->map, &command, &answer) == Q_OK && answer.changed) {
        follow_map(tracker, first, 0, stamp_ms > offset_ms ? stamp_ms - offset_ms : 0);
    }
}

/* The saved map lacks the first replicas (founders) of removed shards, so they are saved after the
 * positions. */
static void save_founders(const struct log_tracker *tracker,
                          const struct tracked *tracked,
                          struct buf *out)
{
    const group_id group = tracked->position.group;
    if (tracked->position.index > 0 || cluster_map_shard(tracker->map, group) != NULL) {
        return;
    }
    for (size_t i = 0; i < tracked->founders.count; i++) {
        buf_append_uint(out, group, 4);
        buf_append_uint(out, tracked->founders.nodes[i], 4);
    }
}

/* Takes the group's founders off the front of `saved`. */
static void load_founders(struct tracked *tracked, struct reader *saved)
{
    struct cluster_members *founders = &tracked->founders;
    struct reader r = *saved;
    while (reader_left(&r) > 0 && read_u32(&r) == tracked->position.group &&
           founders->count < CLUSTER_REPLICAS_MAX) {
        founders->nodes[founders->count++] = read_u32(&r);
        *saved = r;
    }
}

/* ---- answers ---- */

/* Passes a section's entries to the sink. May add groups, which invalidates pointers into
 * tracker->groups. */
static void deliver_section(struct log_tracker *tracker,
                            size_t place,
                            const struct log_section *section)
{
    const struct archive_position position = tracker->groups[place].position;
    const struct log_batch batch = {.group = position.group,
                                    .keyspace = position.keyspace,
                                    .first = position.index + 1,
                                    .count = section->count,
                                    .entries = section->data,
                                    .offset_ms = section->offset_ms,
                                    .read_at_ms = tracker->head.time_ms};
    tracker->sink.on_entries(tracker->sink.context, &batch);
    struct raft_entry entry;
    for (struct bytes left = section->data; log_entry_take(&left, &entry);) {
        if (position.group == CLUSTER_GROUP_ROOT) {
            apply_to_map(tracker, &entry, section->offset_ms);
        }
        tracker->groups[place].position.index++;
        tracker->groups[place].position.term = entry.term;
        if (tracker->groups[place].position.index + 1 >= position.index + section->count) {
            /* It needs the last two entries. */
            fork_check_note(&tracker->groups[place].fork, &entry);
        }
    }
    tracker->groups[place].search.has_advanced = true;
}

/* Takes the leader's commit index as the first position. May add groups. */
static void start_at_end(struct log_tracker *tracker,
                         size_t place,
                         const struct log_section *section)
{
    if (place == 0 && map_merge(tracker->map, section->data) != Q_OK) {
        tracker->is_outdated = true;
        (void)snprintf(tracker->gap, sizeof tracker->gap,
                       "the cluster map needs a newer release of this program");
        return;
    }
    tracker->groups[place].position.index = section->end_index;
    tracker->groups[place].position.term = section->end_term;
    tracker->groups[place].checksum_index = section->end_index;
    if (place == 0) {
        follow_map(tracker, CLUSTER_GROUP_FIRST, LOG_INDEX_NOW, tracker->head.time_ms);
    }
}

static void pass_mark(struct tracked *tracked)
{
    if (tracked->mark_index > 0 && tracked->position.index >= tracked->mark_index) {
        tracked->complete_ms = tracked->mark_ms;
        tracked->mark_index = 0;
    }
}

static void hear_leader(struct log_tracker *tracker,
                        struct tracked *tracked,
                        const struct log_section *section)
{
    tracked->search.has_leader = true;
    tracked->search.leader_lacks_next = section->problem == LOG_PROBLEM_GONE;
    if (section->problem == LOG_PROBLEM_DIVERGED) {
        note_fork(tracker, tracked);
    } else if (tracked->mark_index == 0) {
        /* Keep an older mark, or an archiver that is always behind would never reach one. */
        tracked->mark_index = section->end_index;
        tracked->mark_ms = tracker->head.time_ms;
        pass_mark(tracked);
    }
}

static void hear_vote(const struct log_tracker *tracker,
                      struct search *search,
                      const struct log_section *section)
{
    const struct log_section *best = &search->best;
    const bool is_better = section->end_term != best->end_term ? section->end_term > best->end_term
                           : section->end_index != best->end_index
                               ? section->end_index > best->end_index
                               : best->problem == LOG_PROBLEM_GONE;
    const bool is_empty = section->members.voter_count == 0 && section->end_index == 0;
    search->votes[tracker->node_place] = is_empty ? VOTE_EMPTY : VOTE_LOG;
    if (!is_empty && (search->best_node == NODE_NONE || is_better)) {
        search->best_node = tracker->head.node;
        search->best = *section;
    }
}

static void set_source(struct log_tracker *tracker, struct tracked *tracked, node_id node)
{
    if (tracked->source != NODE_NONE && node == NODE_NONE) {
        tracker->has_more |= !tracked->position.is_final;
        tracked->position.is_final = false;
    }
    tracked->source = node;
}

/* Whether the section's entries can follow `position`. Terms never decrease within a log, but
 * entries left from before a disaster recovery (an earlier epoch) of group 0 may have lower
 * ones. */
static bool section_continues(const struct archive_position *position,
                              const struct log_section *section)
{
    struct bytes entries = section->data;
    struct raft_entry first;
    return position->index != LOG_INDEX_NOW && section->count > 0 &&
           log_entry_take(&entries, &first) && first.term >= position->term;
}

static void take_section(struct log_tracker *tracker,
                         size_t place,
                         const struct log_section *section)
{
    const struct archive_position before = tracker->groups[place].position;
    if (before.index == LOG_INDEX_NOW && section->source == LOG_SOURCE_LEADER) {
        start_at_end(tracker, place, section);
    } else if (section_continues(&before, section)) {
        deliver_section(tracker, place, section);
    }
    if (tracker->gap[0] != '\0') {
        return;
    }
    struct tracked *tracked = &tracker->groups[place];
    tracked->search.answer_count += tracker->head.map_version >= tracker->map->version;
    pass_mark(tracked);
    if (section->source == LOG_SOURCE_NONE) {
        tracked->search.votes[tracker->node_place] = VOTE_NO_LOG;
    } else if (section->source == LOG_SOURCE_LEADER) {
        hear_leader(tracker, tracked, section);
    } else if (section->source == LOG_SOURCE_REMOVED && place > 0) {
        hear_vote(tracker, &tracked->search, section);
        tracked->is_finished = before.is_final && tracked->position.index >= section->end_index;
    }
    /* A node whose page was full has entries to come, although it has sent none. */
    const bool has_more =
        section->has_more && (section->count == 0 || section_continues(&before, section));
    const bool leads = section->source == LOG_SOURCE_LEADER && section->problem == LOG_PROBLEM_NONE;
    tracker->has_more |= has_more;
    set_source(tracker, tracked, leads || has_more ? tracker->head.node : NODE_NONE);
}

static void check_section(struct log_tracker *tracker, size_t place, struct log_section *section)
{
    struct tracked *tracked = &tracker->groups[place];
    switch (fork_check_verify(&tracked->fork, &tracked->position, &tracker->head,
                              tracker->node_place, section)) {
    case FORK_NONE: take_section(tracker, place, section); break;
    case FORK_ASK_AGAIN:
        tracker->has_more = true;
        tracked->search.has_leader |= section->source == LOG_SOURCE_LEADER;
        break;
    case FORK_FOUND: note_fork(tracker, tracked); break;
    }
}

static void take_checksums(struct log_tracker *tracker, struct reader *r)
{
    for (struct log_checksum checksum; log_checksum_read(r, &checksum);) {
        struct tracked *tracked = find_group(tracker, checksum.group);
        if (tracked != NULL && tracked->position.index != LOG_INDEX_NOW &&
            tracked->checksum_index < checksum.index && checksum.index <= tracked->position.index &&
            tracked->fork.node == tracker->head.node) {
            tracked->checksum_index = checksum.index;
            tracker->sink.on_checksum(tracker->sink.context, &checksum);
        }
    }
}

static bool read_head(struct log_tracker *tracker, struct reader *r)
{
    const struct cluster_map *map = tracker->map;
    struct log_page_head head;
    if (!log_page_head_read(r, &head) || head.node != tracker->nodes[tracker->node_place]) {
        return false;
    }
    const uint64_t epoch = cluster_epoch_of(head.map_version);
    if (map->version > 0 &&
        (head.cluster_id != map->cluster_id || epoch > cluster_epoch_of(map->version))) {
        (void)snprintf(tracker->gap, sizeof tracker->gap,
                       "the cluster was recovered or rebuilt, which has replaced its history");
    }
    tracker->head = head;
    return epoch >= cluster_epoch_of(map->version);
}

/* ---- the end of a round ---- */

/* Returns the last configuration of a removed shard. If the shard never had an entry, its first
 * replicas are still the voters. */
static struct raft_configuration last_members(const struct tracked *tracked)
{
    struct raft_configuration founders = {.voter_count = tracked->founders.count};
    memcpy(founders.voters, tracked->founders.nodes, founders.voter_count * sizeof(node_id));
    return tracked->search.best_node != NODE_NONE ? tracked->search.best.members : founders;
}

/* Whether enough replicas of a removed shard have answered to choose its final log. Such a shard
 * has no leader that could say where its log ends. But a log that would win an election among
 * replicas that have stopped for good has every committed entry.
 *
 * A node that runs on an old copy of its directory may wrongly say that it never had an entry. So
 * such votes count only once no other voter could still show an entry.
 */
static bool has_final_log(const struct log_tracker *tracker, const struct tracked *tracked)
{
    const struct raft_configuration members = last_members(tracked);
    const uint8_t *votes = tracked->search.votes;
    bool awaits_voter = false;
    for (size_t i = 0; i < tracker->node_count; i++) {
        awaits_voter |=
            votes[i] == VOTE_PENDING && raft_configuration_has_voter(&members, tracker->nodes[i]);
    }
    struct raft_tally tallies[CLUSTER_NODES_MAX];
    for (size_t i = 0; i < tracker->node_count; i++) {
        const bool counts = votes[i] == VOTE_LOG || (votes[i] == VOTE_EMPTY && !awaits_voter);
        tallies[i] = (struct raft_tally){.id = tracker->nodes[i], .value = counts};
    }
    return raft_configuration_agreed(&members, tallies, tracker->node_count) > 0;
}

static void choose_final_log(struct log_tracker *tracker, struct tracked *tracked)
{
    const struct log_section *best = &tracked->search.best;
    /* If an entry delivered from a log chosen earlier is not in this log, nothing after that entry
     * was committed. */
    if (tracked->position.index >= best->end_index || best->problem == LOG_PROBLEM_DIVERGED) {
        tracked->is_finished = true;
    } else if (best->problem == LOG_PROBLEM_NONE) {
        tracked->source = tracked->search.best_node;
        tracked->position.is_final = true;
        tracker->has_more = true;
    }
}

static void note_missing(struct log_tracker *tracker, struct tracked *tracked)
{
    const uint64_t now_ms = tracker->head.time_ms;
    const bool is_first = tracked->missing_rounds++ == 0 || now_ms < tracked->missing_since_ms;
    if (is_first) {
        tracked->missing_since_ms = now_ms;
    }
    if (is_first || tracked->search.answer_count < tracker->node_count) {
        tracked->silent_at_ms = now_ms;
    }
    if (tracked->missing_rounds >= LOST_ROUNDS &&
        (now_ms >= tracked->silent_at_ms + LOST_MS ||
         now_ms >= tracked->missing_since_ms + LOST_SILENT_MS)) {
        note_gap(tracker, tracked, "is no longer on any node that answers");
    }
}

static void check_group_log(struct log_tracker *tracker, struct tracked *tracked)
{
    const struct search *search = &tracked->search;
    const bool is_removed = tracker->map->version > 0 &&
                            cluster_map_shard(tracker->map, tracked->position.group) == NULL;
    if (tracked->source == NODE_NONE && has_final_log(tracker, tracked)) {
        choose_final_log(tracker, tracked);
    }
    tracked->is_finished |= is_removed && tracked->position.index == LOG_INDEX_NOW;
    /* While the cluster is down, nothing can be concluded. */
    const bool is_missing =
        search->leader_lacks_next || (is_removed && tracker->groups[0].search.has_leader);
    if (!is_missing || search->has_advanced || tracked->is_finished) {
        tracked->missing_rounds = 0;
    } else if (tracked->source == NODE_NONE) {
        note_missing(tracker, tracked);
    }
}

static void end_round(struct log_tracker *tracker)
{
    size_t kept = 0;
    for (size_t i = 0; i < tracker->count; i++) {
        check_group_log(tracker, &tracker->groups[i]);
        if (!tracker->groups[i].is_finished) {
            tracker->groups[kept++] = tracker->groups[i];
        }
    }
    tracker->count = kept;
}

/* ---- the interface ---- */

struct log_tracker *log_tracker_new(const struct log_sink *sink)
{
    struct log_tracker *tracker = heap_alloc(sizeof *tracker);
    tracker->sink = *sink;
    tracker->map = map_new();
    add_group(tracker, (struct archive_position){.index = LOG_INDEX_NOW}, 0);
    return tracker;
}

struct log_tracker *log_tracker_resume(const struct log_sink *sink,
                                       struct bytes map,
                                       struct bytes positions)
{
    struct log_tracker *tracker = log_tracker_new(sink);
    struct log_positions saved;
    if (!log_positions_read(positions, &saved) || map_merge(tracker->map, map) != Q_OK ||
        saved.cluster_id != tracker->map->cluster_id ||
        saved.map_version != tracker->map->version || saved.count == 0 ||
        log_positions_at(&saved, 0).group != CLUSTER_GROUP_ROOT ||
        log_positions_at(&saved, 0).index == LOG_INDEX_NOW ||
        log_positions_at(&saved, saved.count - 1).group >= tracker->map->next_group) {
        log_tracker_free(tracker);
        return NULL;
    }
    tracker->count = 0;
    struct reader founders = reader_of(saved.founders);
    for (size_t i = 0; i < saved.count; i++) {
        add_group(tracker, log_positions_at(&saved, i), saved.complete_ms);
        tracker->groups[i].position.is_final = false;
        load_founders(&tracker->groups[i], &founders);
    }
    if (reader_left(&founders) > 0) {
        log_tracker_free(tracker);
        return NULL;
    }
    return tracker;
}

void log_tracker_recall(struct log_tracker *tracker,
                        group_id group,
                        raft_index index,
                        const struct raft_entry *entry)
{
    struct tracked *tracked = find_group(tracker, group);
    if (tracked != NULL && index + 1 == tracked->position.index) {
        tracked->fork.term_before = entry->term;
    } else if (tracked != NULL && index == tracked->position.index) {
        tracked->fork.term = tracked->fork.term_before;
        fork_check_note(&tracked->fork, entry);
    }
}

void log_tracker_recall_base(struct log_tracker *tracker, uint64_t time_ms)
{
    for (size_t i = 1; i < tracker->count; i++) {
        tracker->groups[i].fork.latest_ms = time_ms;
    }
}

void log_tracker_free(struct log_tracker *tracker)
{
    if (tracker != NULL) {
        heap_free(tracker->map);
        heap_free(tracker->groups);
        heap_free(tracker);
    }
}

const struct cluster_map *log_tracker_map(const struct log_tracker *tracker)
{
    return tracker->map;
}

static const struct tracked *find_slowest_group(const struct log_tracker *tracker)
{
    const struct tracked *found = &tracker->groups[0];
    for (size_t i = 1; i < tracker->count; i++) {
        found = tracker->groups[i].complete_ms < found->complete_ms ? &tracker->groups[i] : found;
    }
    return found;
}

uint64_t log_tracker_complete_ms(const struct log_tracker *tracker)
{
    return find_slowest_group(tracker)->complete_ms;
}

group_id log_tracker_slowest(const struct log_tracker *tracker)
{
    return tracker->gap[0] != '\0' ? tracker->gap_group
                                   : find_slowest_group(tracker)->position.group;
}

const char *log_tracker_gap(const struct log_tracker *tracker)
{
    return tracker->gap[0] != '\0' ? tracker->gap : NULL;
}

bool log_tracker_is_outdated(const struct log_tracker *tracker)
{
    return tracker->is_outdated;
}

void log_tracker_save_map(const struct log_tracker *tracker, struct buf *out)
{
    map_append(out, tracker->map, 0);
}

static void begin_positions(const struct log_tracker *tracker, size_t count, struct buf *out)
{
    const struct log_positions head = {.cluster_id = tracker->map->cluster_id,
                                       .map_version = tracker->map->version,
                                       .complete_ms = log_tracker_complete_ms(tracker),
                                       .next_group = tracker->map->next_group,
                                       .count = count};
    log_positions_begin(out, &head);
}

void log_tracker_save_positions(const struct log_tracker *tracker, struct buf *out)
{
    begin_positions(tracker, tracker->count, out);
    for (size_t i = 0; i < tracker->count; i++) {
        log_positions_add(out, &tracker->groups[i].position);
    }
    for (size_t i = 0; i < tracker->count; i++) {
        save_founders(tracker, &tracker->groups[i], out);
    }
}

void log_tracker_begin_round(struct log_tracker *tracker, const node_id *nodes, size_t count)
{
    Q_CHECK(count <= CLUSTER_NODES_MAX);
    for (size_t place = 0; place < count; place++) {
        for (size_t i = 0; nodes[place] != tracker->nodes[place] && i < tracker->count; i++) {
            fork_check_forget(&tracker->groups[i].fork, nodes[place], place);
        }
    }
    memcpy(tracker->nodes, nodes, count * sizeof *nodes);
    tracker->node_count = count;
    tracker->node_place = 0;
    tracker->has_more = false;
    for (size_t i = 0; i < tracker->count; i++) {
        struct tracked *tracked = &tracker->groups[i];
        tracked->search = (struct search){0};
        size_t place = 0;
        while (place < count && nodes[place] != tracked->source) {
            place++;
        }
        set_source(tracker, tracked, place < count ? tracked->source : NODE_NONE);
    }
}

static size_t choose_groups(struct log_tracker *tracker, node_id node)
{
    size_t count = 0;
    for (size_t i = 0; i < tracker->count; i++) {
        struct tracked *tracked = &tracker->groups[i];
        tracked->is_asked = !tracked->is_finished && count < LOG_GROUPS_MAX &&
                            (tracked->source == node || tracked->source == NODE_NONE);
        count += tracked->is_asked;
    }
    return count;
}

node_id log_tracker_next_request(struct log_tracker *tracker, struct buf *out)
{
    if (tracker->gap[0] != '\0') {
        return NODE_NONE;
    }
    for (; tracker->node_place < tracker->node_count; tracker->node_place++) {
        const node_id node = tracker->nodes[tracker->node_place];
        const size_t count = choose_groups(tracker, node);
        if (count == 0) {
            continue;
        }
        begin_positions(tracker, count, out);
        for (size_t i = 0; i < tracker->count; i++) {
            struct tracked *tracked = &tracker->groups[i];
            if (tracked->is_asked) {
                const struct archive_position asked =
                    fork_check_ask(&tracked->fork, tracked->position, node, tracker->node_place);
                log_positions_add(out, &asked);
            }
        }
        return node;
    }
    end_round(tracker);
    return NODE_NONE;
}

bool log_tracker_receive(struct log_tracker *tracker, struct bytes page)
{
    Q_CHECK(tracker->node_place < tracker->node_count);
    struct reader r = reader_of(page);
    bool is_valid = page.size > 0 && read_head(tracker, &r);
    for (size_t i = 0; i < tracker->count && tracker->gap[0] == '\0'; i++) {
        if (!tracker->groups[i].is_asked) {
            continue;
        }
        struct log_section section;
        is_valid = is_valid && log_section_read(&r, &section) &&
                   section.group == tracker->groups[i].position.group;
        if (is_valid) {
            check_section(tracker, i, &section);
        } else {
            fork_check_forget(&tracker->groups[i].fork, tracker->nodes[tracker->node_place],
                              tracker->node_place);
            set_source(tracker, &tracker->groups[i], NODE_NONE);
        }
    }
    if (is_valid && tracker->gap[0] == '\0' && tracker->sink.on_checksum != NULL) {
        take_checksums(tracker, &r);
    }
    tracker->node_place++;
    return is_valid;
}

bool log_tracker_has_more(const struct log_tracker *tracker)
{
    return tracker->has_more;
}
