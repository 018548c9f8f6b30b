#include "node/raft/apply/reply_cache.h"

#include "base/min_max.h"
#include "base/os/heap.h"
#include "core/cluster/slot.h"
#include "db/cross_shard/shard_commands.h"
#include "db/reply_outcome.h"
#include "node/context/context.h"
#include "node/raft/private.h"

#include <stdlib.h>

#define BLOCK_SIZE_MIN ((size_t)256)
#define BLOCK_SIZE_MAX ((size_t)32 * 1024)

/* The header of one cached reply; the reply's bytes follow it. */
struct record {
    struct request_origin origin;
    hlc_time version;
    uint32_t reply_size; /* 0 = the reply was too large. */
} __attribute__((packed));

struct reply_block {
    struct list link;
    hlc_time newest;        /* Timestamp of the block's last record. */
    uint64_t written_at_ms; /* When the last record was added. */
    size_t size;
    size_t capacity;
    uint8_t data[];
};

/* The replies of a replica that has left this node. */
struct kept_reply_cache {
    struct list link;
    struct reply_cache outcomes;
    hlc_time applied_to;
    uint64_t until_ms;
    group_id group;
};

static struct kept_reply_cache *kept_at(struct list *link)
{
    return LIST_ITEM(link, struct kept_reply_cache, link);
}

static struct reply_block *block_at(struct list *link)
{
    return LIST_ITEM(link, struct reply_block, link);
}

void reply_cache_init(struct reply_cache *outcomes)
{
    *outcomes = (struct reply_cache){0};
    list_init(&outcomes->blocks);
}

static uint64_t keep_ms(const struct node_context *ctx)
{
    return (uint64_t)2 * ctx->options.request_timeout_ms;
}

static void drop_oldest(struct groups *groups, struct reply_cache *outcomes)
{
    struct reply_block *block = block_at(outcomes->blocks.next);
    outcomes->complete_after = block->newest;
    outcomes->bytes -= block->capacity;
    groups->outcome_bytes -= block->capacity;
    list_remove(&block->link);
    heap_free(block);
}

void reply_cache_clear(struct replica *replica)
{
    while (!list_is_empty(&replica->reply_cache.blocks)) {
        drop_oldest(replica->groups, &replica->reply_cache);
    }
    replica->reply_cache.last = 0;
}

/* Only a replica that is written to drops replies, so busy shards cannot displace the replies of a
 * shard that is electing a leader. */
static void make_room(struct replica *replica, size_t size)
{
    const struct groups *groups = replica->groups;
    struct reply_cache *outcomes = &replica->reply_cache;
    const size_t replica_count = groups->replica_count;
    const size_t share = REPLY_CACHE_BYTES_MAX / (replica_count > 0 ? replica_count : 1);
    while (!list_is_empty(&outcomes->blocks)) {
        const bool is_old = block_at(outcomes->blocks.next)->written_at_ms + keep_ms(groups->ctx) <
                            groups->ctx->now_ms;
        const bool is_full =
            groups->outcome_bytes + size > REPLY_CACHE_BYTES_MAX && outcomes->bytes + size > share;
        if (!is_old && !is_full) {
            return;
        }
        drop_oldest(replica->groups, outcomes);
    }
}

/* The last block, with room for `size` more bytes. Blocks grow with the rate of writes. */
static struct reply_block *block_for(struct replica *replica, size_t size)
{
    struct reply_cache *outcomes = &replica->reply_cache;
    if (!list_is_empty(&outcomes->blocks)) {
        struct reply_block *last = block_at(outcomes->blocks.previous);
        if (last->capacity - last->size >= size) {
            return last;
        }
    }
    size_t capacity = BLOCK_SIZE_MIN + outcomes->bytes / 4;
    capacity = capacity < BLOCK_SIZE_MAX ? capacity : BLOCK_SIZE_MAX;
    capacity = capacity > size ? capacity : size;
    make_room(replica, capacity);
    struct reply_block *block = heap_alloc_raw(sizeof *block + capacity);
    *block = (struct reply_block){.capacity = capacity};
    list_append(&outcomes->blocks, &block->link);
    outcomes->bytes += capacity;
    replica->groups->outcome_bytes += capacity;
    return block;
}

/* The replies of a group's commands are kept under its attempt, whoever has delivered them. No
 * write's own sequence number has the top bit. */
static struct request_origin origin_of_attempt(struct attempt_id attempt)
{
    return (struct request_origin){attempt.process, attempt.number | UINT64_C(1) << 63};
}

static struct request_origin origin_of_entry(const struct replica *replica,
                                             struct bytes payload,
                                             struct bytes reply)
{
    const enum op op = request_peek_op(payload);
    struct request request;
    struct attempt_id attempt;
    const bool has_commands = (op == OP_COMMIT || op == OP_DECIDE_COMMANDS) &&
                              answer_has_replies(reply) &&
                              request_decode(payload, &request, replica->ctx->args) == Q_OK &&
                              request_has_commands(&request, &attempt);
    return has_commands ? origin_of_attempt(attempt) : request_origin_of(payload);
}

void reply_cache_note(struct replica *replica,
                      raft_index index,
                      const struct raft_entry *entry,
                      hlc_time time_before,
                      struct bytes reply)
{
    struct reply_cache *outcomes = &replica->reply_cache;
    if (outcomes->last == 0 || index != outcomes->last + 1) {
        reply_cache_clear(replica);
        outcomes->complete_after = time_before;
    }
    outcomes->last = index;
    if (entry->kind != RAFT_ENTRY_COMMAND) {
        return;
    }
    const struct record record = {
        .origin = origin_of_entry(replica, entry->payload, reply),
        .version = entry->hlc,
        .reply_size = reply.size <= OUTCOME_REPLY_MAX ? (uint32_t)reply.size : 0,
    };
    if (record.origin.process == 0) {
        return;
    }
    struct reply_block *block = block_for(replica, sizeof record + record.reply_size);
    memcpy(block->data + block->size, &record, sizeof record);
    if (record.reply_size > 0) {
        memcpy(block->data + block->size + sizeof record, reply.data, record.reply_size);
    }
    block->size += sizeof record + record.reply_size;
    block->newest = entry->hlc;
    block->written_at_ms = replica->ctx->now_ms;
}

static int compare_sequence(const void *key, const void *element)
{
    const uint64_t sequence = *(const uint64_t *)key;
    const struct reply_lookup *question = element;
    return (sequence > question->sequence) - (sequence < question->sequence);
}

struct reply_lookup *reply_lookup_of(uint64_t sequence, struct reply_lookup *lookups, size_t count)
{
    return bsearch(&sequence, lookups, count, sizeof *lookups, compare_sequence);
}

/* A write can have several entries, of which only the last one had an effect. */
static void search_block(const struct reply_block *block,
                         uint64_t process,
                         struct reply_lookup *questions,
                         size_t count)
{
    struct record record;
    for (size_t at = 0; at < block->size; at += sizeof record + record.reply_size) {
        memcpy(&record, block->data + at, sizeof record);
        struct reply_lookup *question =
            record.origin.process == process
                ? reply_lookup_of(record.origin.sequence, questions, count)
                : NULL;
        if (question != NULL && record.version > question->after) {
            question->kind = record.reply_size > 0 ? OUTCOME_APPLIED : OUTCOME_FORGOTTEN;
            question->version = record.version;
            question->reply = bytes_of(block->data + at + sizeof record, record.reply_size);
        }
    }
}

/* `is_current`: `outcomes` ends with the last entry that its replica has applied. */
static void search_cache(const struct reply_cache *outcomes,
                         bool is_current,
                         uint64_t process,
                         struct reply_lookup *questions,
                         size_t count)
{
    hlc_time earliest = UINT64_MAX;
    for (size_t i = 0; i < count; i++) {
        const bool is_covered = is_current && questions[i].after >= outcomes->complete_after;
        questions[i].kind = is_covered ? OUTCOME_ABSENT : OUTCOME_FORGOTTEN;
        earliest = questions[i].after < earliest ? questions[i].after : earliest;
    }
    for (struct list *link = outcomes->blocks.next; is_current && link != &outcomes->blocks;
         link = link->next) {
        if (block_at(link)->newest > earliest) {
            search_block(block_at(link), process, questions, count);
        }
    }
}

static bool is_current(const struct replica *replica)
{
    return replica->reply_cache.last != 0 &&
           replica->reply_cache.last == replica->machine.meta.applied_index;
}

void reply_cache_find(const struct replica *replica,
                      uint64_t process,
                      struct reply_lookup *questions,
                      size_t count)
{
    search_cache(&replica->reply_cache, is_current(replica), process, questions, count);
}

struct bytes reply_cache_complete(const struct replica *replica,
                                  const struct request *request,
                                  struct bytes reply)
{
    struct attempt_id attempt;
    if (!request_has_commands(request, &attempt) || answer_has_replies(reply)) {
        return reply;
    }
    const struct request_origin origin = origin_of_attempt(attempt);
    struct reply_lookup first = {.sequence = origin.sequence};
    reply_cache_find(replica, origin.process, &first, 1);
    return first.kind == OUTCOME_APPLIED ? first.reply : reply;
}

static bool is_sound(const struct replica *replica)
{
    return is_current(replica) && replica_is_usable(replica);
}

/* A reshard removes its shard and has frozen all its keys: no later entry can change one. */
static bool is_closed(const struct replica *replica)
{
    const struct slot_ownership *ownership = &replica->machine.ownership;
    return ownership->tables != NULL && ownership->frozen == SLOT_COUNT &&
           ownership->index >= ownership->tables->after.shard_count;
}

/* Returns the timestamp up to which the replica has applied every write that had an effect. */
static hlc_time applied_to(const struct replica *replica)
{
    return is_closed(replica) ? OUTCOME_SHARD_GONE : replica->machine.meta.shard_time;
}

/* Answers the open questions that `found`, a search of the replies up to timestamp `end`, settles.
 * For a write that had no effect up to there, the next search begins at `end`. */
static void take_found(struct reply_lookup *found,
                       hlc_time end,
                       struct reply_lookup *questions,
                       size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (questions[i].kind != OUTCOME_FORGOTTEN || found[i].kind == OUTCOME_FORGOTTEN) {
            continue;
        }
        /* A write gets a further entry only after a redirect reply. */
        const bool is_last_entry = found[i].kind == OUTCOME_APPLIED &&
                                   reply_outcome_of(found[i].reply) != REPLY_OUTCOME_REDIRECT;
        if (is_last_entry || end >= found[i].resolved) {
            questions[i] = found[i];
        } else {
            found[i].after = max_u64(found[i].after, end);
        }
    }
}

void reply_cache_recall(const struct groups *groups,
                        group_id group,
                        uint64_t process,
                        struct reply_lookup *questions,
                        size_t count)
{
    struct reply_lookup *found = heap_alloc_raw((count + 1) * sizeof *found);
    for (size_t i = 0; i < count; i++) {
        questions[i].kind = OUTCOME_FORGOTTEN;
        found[i] = questions[i];
    }
    const struct list *all = &groups->kept_outcomes;
    for (struct list *link = all->next; link != all; link = link->next) {
        if (kept_at(link)->group == group) {
            search_cache(&kept_at(link)->outcomes, true, process, found, count);
            take_found(found, kept_at(link)->applied_to, questions, count);
        }
    }
    const struct replica *replica = groups_replica(groups, group);
    if (replica != NULL && is_sound(replica)) {
        reply_cache_find(replica, process, found, count);
        take_found(found, applied_to(replica), questions, count);
    }
    for (size_t i = 0; i < count; i++) {
        if (questions[i].kind == OUTCOME_FORGOTTEN && found[i].after > questions[i].after) {
            questions[i].kind = OUTCOME_ABSENT;
            questions[i].resolved = found[i].after;
        }
    }
    heap_free(found);
}

void reply_cache_leave(struct replica *replica)
{
    if (!is_sound(replica)) {
        reply_cache_clear(replica);
        return;
    }
    struct kept_reply_cache *kept = heap_alloc(sizeof *kept);
    kept->outcomes = replica->reply_cache;
    kept->until_ms = replica->ctx->now_ms + keep_ms(replica->ctx);
    kept->applied_to = applied_to(replica);
    kept->group = replica->group;
    list_init(&kept->outcomes.blocks);
    while (!list_is_empty(&replica->reply_cache.blocks)) {
        struct list *link = replica->reply_cache.blocks.next;
        list_remove(link);
        list_append(&kept->outcomes.blocks, link);
    }
    reply_cache_init(&replica->reply_cache);
    list_append(&replica->groups->kept_outcomes, &kept->link);
}

void reply_cache_expire(struct groups *groups, uint64_t now_ms)
{
    struct list *all = &groups->kept_outcomes;
    while (!list_is_empty(all) && kept_at(all->next)->until_ms <= now_ms) {
        struct kept_reply_cache *kept = kept_at(all->next);
        while (!list_is_empty(&kept->outcomes.blocks)) {
            drop_oldest(groups, &kept->outcomes);
        }
        list_remove(&kept->link);
        heap_free(kept);
    }
}

uint64_t reply_cache_deadline(const struct groups *groups)
{
    const struct list *all = &groups->kept_outcomes;
    return list_is_empty(all) ? UINT64_MAX : kept_at(all->next)->until_ms;
}
