/* Detects a forked log history for an archiver. A request *overlaps* when it asks again for the
 * archiver's last entry, so that the node's copy can be compared with it. */
#include "db/archive/fork_check.h"

#include "base/hash.h"
#include "core/hlc/hlc.h"

/* A group is idle after eight overlaps without a new entry, or fewer if the entry is large. */
#define IDLE_SIZE    ((size_t)64 * 1024)
#define OVERLAP_COST (IDLE_SIZE / 8)
/* A node that has not answered for this long may have been reverted to a disk snapshot
 * meanwhile. */
#define PAUSE_MS 3000

static uint64_t hash_entry(const struct raft_entry *entry)
{
    return hash_bytes_seeded(entry->payload, entry->hlc * 8 + (uint64_t)entry->kind);
}

static bool has_paused(const struct fork_check *check, uint64_t now_ms)
{
    return now_ms > check->answered_ms + PAUSE_MS || now_ms + PAUSE_MS < check->answered_ms;
}

/* A backlog is always accepted right after its overlap, so that a slow archiver advances. */
static bool needs_overlap(const struct fork_check *check,
                          const struct log_section *section,
                          uint64_t now_ms)
{
    if (check->has_backlog) {
        return check->has_delivered && has_paused(check, now_ms);
    }
    return section->count > 0 || section->has_more || has_paused(check, now_ms);
}

/* Whether `entry` is later than `latest_ms`, and so cannot be the archiver's last entry. Only a
 * leader knows the current offset of shard time, and only commands have a reliable time. */
static bool is_too_late(const struct fork_check *check,
                        const struct log_section *section,
                        const struct raft_entry *entry)
{
    return check->latest_ms > 0 && section->source == LOG_SOURCE_LEADER &&
           entry->kind == RAFT_ENTRY_COMMAND &&
           hlc_to_ms(entry->hlc) > check->latest_ms + section->offset_ms;
}

/* Handles an answer without entries to an overlapping request. */
static enum fork_verdict check_empty_answer(struct fork_check *check,
                                            size_t place,
                                            struct log_section *section)
{
    if (section->problem == LOG_PROBLEM_GONE ||
        (section->problem == LOG_PROBLEM_DIVERGED && check->term_before == 0)) {
        check->lacks_last[place] = true;
        return FORK_ASK_AGAIN;
    }
    if (section->source == LOG_SOURCE_LEADER && section->has_more) {
        section->source = LOG_SOURCE_REPLICA; /* The page was full: ignore the commit index. */
    }
    return FORK_NONE;
}

static void note_answer(struct fork_check *check,
                        const struct log_page_head *head,
                        const struct log_section *section)
{
    check->node = head->node;
    check->answered_ms = head->time_ms;
    check->has_backlog = section->has_more;
    check->has_delivered = section->count > 0;
}

static enum fork_verdict check_overlap(struct fork_check *check,
                                       const struct archive_position *position,
                                       const struct log_page_head *head,
                                       struct log_section *section)
{
    struct raft_entry entry;
    (void)log_entry_take(&section->data, &entry); /* log_section_read has validated it. */
    section->count--;
    if (entry.term != position->term) {
        section->problem = LOG_PROBLEM_DIVERGED;
        section->count = 0;
        section->has_more = false;
        return FORK_NONE;
    }
    const uint64_t hash = hash_entry(&entry);
    if (check->term != 0 ? hash != check->hash : is_too_late(check, section, &entry)) {
        return FORK_FOUND;
    }
    if (check->latest_ms == 0 || section->source == LOG_SOURCE_LEADER) {
        check->term = entry.term;
        check->hash = hash;
    }
    check->idle_size += OVERLAP_COST + entry.payload.size;
    note_answer(check, head, section);
    return FORK_NONE;
}

void fork_check_note(struct fork_check *check, const struct raft_entry *entry)
{
    check->term_before = check->term;
    check->term = entry->term;
    check->hash = hash_entry(entry);
    check->idle_size = 0;
    memset(check->lacks_last, 0, sizeof check->lacks_last);
}

struct archive_position fork_check_ask(struct fork_check *check,
                                       struct archive_position position,
                                       node_id node,
                                       size_t place)
{
    const bool is_trusted =
        check->node == node && (check->has_backlog || check->idle_size >= IDLE_SIZE);
    check->overlaps = position.index > 0 && position.index != LOG_INDEX_NOW &&
                      !check->lacks_last[place] && !is_trusted;
    if (check->overlaps) {
        position.index--;
        position.term = check->term_before != 0 ? check->term_before : position.term;
    }
    return position;
}

enum fork_verdict fork_check_verify(struct fork_check *check,
                                    const struct archive_position *position,
                                    const struct log_page_head *head,
                                    size_t place,
                                    struct log_section *section)
{
    if (position->index != LOG_INDEX_NOW && section->source == LOG_SOURCE_LEADER &&
        section->end_index < position->index) {
        return FORK_FOUND;
    }
    if (check->overlaps) {
        return section->count > 0 ? check_overlap(check, position, head, section)
                                  : check_empty_answer(check, place, section);
    }
    const bool can_overlap =
        position->index > 0 && position->index != LOG_INDEX_NOW && !check->lacks_last[place];
    if (can_overlap && needs_overlap(check, section, head->time_ms)) {
        check->node = NODE_NONE;
        return FORK_ASK_AGAIN;
    }
    note_answer(check, head, section);
    return FORK_NONE;
}

void fork_check_forget(struct fork_check *check, node_id node, size_t place)
{
    check->node = check->node == node ? NODE_NONE : check->node;
    check->lacks_last[place] = false;
}
