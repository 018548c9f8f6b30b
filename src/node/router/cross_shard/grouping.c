/* The queues of transaction groups: which transactions wait together, and when they start. */
#include "base/check.h"
#include "base/hash.h"
#include "base/os/heap.h"
#include "db/transaction.h"
#include "node/router/cross_shard/grouping_private.h"

#define MEMBER_KEYS_MAX 256

/* A key that members of one queue name. Keys with the same hash count as one. */
struct queue_key {
    struct hash_entry link;
    struct member_queue *queue;
    size_t use_count;
};

/* ---- members ---- */

struct key_survey {
    const struct cross_shard_host *host;
    const struct member_order *order;
    uint64_t seed;
    shard_set shards;
    uint64_t *hashes; /* Room for MEMBER_KEYS_MAX hashes. */
    uint32_t count;
    bool writes;
};

static bool add_hash(struct key_survey *survey, struct bytes name)
{
    if (survey->count == MEMBER_KEYS_MAX) {
        return false;
    }
    survey->hashes[survey->count++] = hash_bytes_seeded(name, survey->seed);
    return true;
}

static bool survey_key(void *context, struct bytes key)
{
    struct key_survey *survey = context;
    const struct cross_shard_host *host = survey->host;
    survey->shards |= shard_set_of(host->locate(host->context, survey->order->order.keyspace, key));
    return survey->order->kind != PIPELINE_NO_GROUP || add_hash(survey, key);
}

static bool survey_command(void *context, const struct request *command)
{
    struct key_survey *survey = context;
    survey->writes |= op_writes(command->op);
    return command->op != OP_SCRIPT || !survey->order->has_undeclared_keys ||
           add_hash(survey, command->args[SCRIPT_ARG_SHA]);
}

struct member *member_new(struct grouping *grouping, const struct member_order *order)
{
    const struct cross_shard_host *host = grouping->host;
    const struct bytes request = order->order.request;
    const struct bytes id = order->order.request_id;
    uint64_t hashes[MEMBER_KEYS_MAX];
    struct key_survey survey = {.host = host,
                                .order = order,
                                .seed = host->process(host->context) + order->order.keyspace,
                                .hashes = hashes};
    if (request.size > MEMBER_SIZE_MAX || order->order.stamped != NULL ||
        (order->kind != PIPELINE_COMMANDS && !request_may_join_group(order->decoded, host->args)) ||
        !request_all_keys(order->decoded, host->args, REQUEST_ARGS_MAX, survey_key, &survey)) {
        return NULL;
    }
    const uint32_t named_count = survey.count;
    if (order->kind != PIPELINE_NO_GROUP) {
        /* The keys of its followers are unknown, so pipelines meet under the name of their kind. */
        survey.writes = add_hash(&survey, bytes_of(&order->kind, sizeof order->kind));
    } else if (!request_all_commands(order->decoded, host->args, REQUEST_ARGS_MAX, survey_command,
                                     &survey)) {
        return NULL;
    }
    const uint32_t key_count = survey.writes ? survey.count : 0;
    const size_t size =
        sizeof(struct member) + key_count * sizeof(struct member_key) + request.size + id.size;
    struct member *member = heap_alloc_raw(size);
    *member = (struct member){.order = order->order,
                              .queued_ms = grouping_now_ms(grouping),
                              .shards = survey.shards,
                              .size = size,
                              .renewal_ms = order->renewal_ms,
                              .kind = order->kind,
                              .shows_version = order->shows_version,
                              .halts = order->halts,
                              .group_max = GROUP_MEMBERS_MAX,
                              .key_count = key_count,
                              .named_count = survey.writes ? named_count : 0};
    list_init(&member->link);
    for (size_t i = 0; i < key_count; i++) {
        member->keys[i] = (struct member_key){.hash = hashes[i]};
    }
    uint8_t *copy = (uint8_t *)&member->keys[key_count];
    struct writer w = writer_of(copy, request.size + id.size);
    write_bytes(&w, request);
    write_bytes(&w, id);
    member->order.request = bytes_of(copy, request.size);
    member->order.request_id = bytes_of(copy + request.size, id.size);
    grouping->bytes += size;
    return member;
}

void member_refuse_stopping(struct grouping *grouping, struct member *member)
{
    const struct transaction_order order = member->order;
    struct buf error = {0};
    reply_error(&error, "CLUSTERDOWN", "this node is stopping; nothing was done");
    member_free(grouping, member);
    order.done(order.owner, &(struct transaction_end){.context = grouping->host->context,
                                                      .outcome = TRANSACTION_REFUSED,
                                                      .reply = buf_bytes(&error),
                                                      .token = &(struct token){0}});
    buf_deinit(&error);
}

/* ---- queues ---- */

void queue_wake(struct grouping *grouping, struct member_queue *queue)
{
    if (list_is_empty(&queue->due_link)) {
        list_append(&grouping->due, &queue->due_link);
    }
    grouping->due_ms = 0;
}

static uint64_t hash_of_key(const struct grouping *grouping, const struct member *member, size_t i)
{
    return member->keys[i].hash ^ (member->shards & grouping->unreached);
}

static struct queue_key *find_key(const struct grouping *grouping, uint64_t hash)
{
    struct hash_entry *link = hash_table_chain(&grouping->keys, hash);
    while (link != NULL && link->hash != hash) {
        link = link->next;
    }
    return (struct queue_key *)link;
}

/* The queue of the member's most used key, or a new one. */
static struct member_queue *queue_for(struct grouping *grouping, const struct member *member)
{
    const struct queue_key *best = NULL;
    for (size_t i = 0; i < member->key_count; i++) {
        const struct queue_key *key = find_key(grouping, hash_of_key(grouping, member, i));
        if (key != NULL && key->queue->keyspace == member->order.keyspace &&
            (best == NULL || key->use_count > best->use_count)) {
            best = key;
        }
    }
    if (best != NULL) {
        return best->queue;
    }
    struct member_queue *queue = heap_alloc(sizeof *queue);
    queue->keyspace = member->order.keyspace;
    list_init(&queue->due_link);
    list_init(&queue->waiting);
    list_init(&queue->answered);
    list_append(&grouping->queues, &queue->link);
    return queue;
}

static void join_queue(struct grouping *grouping, struct member *member)
{
    struct member_queue *queue = queue_for(grouping, member);
    for (size_t i = 0; i < member->key_count; i++) {
        const uint64_t hash = hash_of_key(grouping, member, i);
        struct queue_key *key = find_key(grouping, hash);
        if (key == NULL) {
            key = heap_alloc(sizeof *key);
            key->queue = queue;
            hash_table_add(&grouping->keys, &key->link, hash);
        }
        if (key->queue == queue) {
            key->use_count++;
            member->keys[i].entry = key;
        }
    }
    member->queue = queue;
    queue->member_count++;
    queue_wake(grouping, queue);
}

static void leave_queue(struct grouping *grouping, struct member *member)
{
    for (size_t i = 0; i < member->key_count; i++) {
        struct queue_key *key = member->keys[i].entry;
        member->keys[i].entry = NULL;
        if (key != NULL && --key->use_count == 0) {
            hash_table_remove(&grouping->keys, &key->link);
            heap_free(key);
        }
    }
    list_remove(&member->link);
    if (member->queue != NULL && --member->queue->member_count == 0) {
        queue_wake(grouping, member->queue);
    }
}

void member_free(struct grouping *grouping, struct member *member)
{
    leave_queue(grouping, member);
    grouping->bytes -= member->size;
    heap_free(member);
}

void member_retry(struct grouping *grouping, struct member *member)
{
    leave_queue(grouping, member);
    member->group = NULL;
    member->key_count = member->group_max > 1 ? member->key_count : 0;
    join_queue(grouping, member);
    list_append(member->queue->waiting.next, &member->link);
    /* Members that end up in different queues also start in their old order. */
    list_remove(&member->queue->due_link);
    list_append(grouping->due.next, &member->queue->due_link);
}

static void forget_answered(struct grouping *grouping, struct member_queue *queue)
{
    for (struct list *link = queue->answered.next; link != &queue->answered;) {
        struct member *member = member_at(link);
        link = link->next;
        member_free(grouping, member);
    }
    queue->awaited_count = 0;
}

static void queue_free(struct member_queue *queue)
{
    Q_CHECK(queue->member_count == 0 && queue->newest == NULL);
    list_remove(&queue->link);
    list_remove(&queue->due_link);
    heap_free(queue);
}

/* Starts the queue's next group if it is due. Behind a stalled group all waiting members start, so
 * that the coordinator watches their deadlines. Returns when the queue is due again. */
static uint64_t queue_turn(struct grouping *grouping, struct member_queue *queue, uint64_t now_ms)
{
    const bool is_running = queue->newest != NULL;
    if (now_ms >= queue->start_by_ms || (!is_running && queue->awaited_count == 0)) {
        forget_answered(grouping, queue);
        while (!list_is_empty(&queue->waiting) && (is_running || queue->newest == NULL)) {
            commit_group_start(grouping, queue);
        }
    }
    if (!list_is_empty(&queue->waiting) || !list_is_empty(&queue->answered)) {
        return queue->start_by_ms;
    }
    list_remove(&queue->due_link);
    if (queue->member_count == 0) {
        queue_free(queue);
    }
    return UINT64_MAX;
}

/* ---- for the node ---- */

struct grouping *grouping_new(struct coordinator *coordinator,
                              const struct cross_shard_host *host,
                              const struct pipeline_source *pipelines)
{
    struct grouping *grouping = heap_alloc(sizeof *grouping);
    *grouping = (struct grouping){
        .coordinator = coordinator, .host = host, .pipelines = pipelines, .due_ms = UINT64_MAX};
    list_init(&grouping->queues);
    list_init(&grouping->due);
    list_init(&grouping->groups);
    return grouping;
}

void grouping_stop(struct grouping *grouping)
{
    grouping->is_stopping = true;
    for (struct list *link = grouping->queues.next; link != &grouping->queues; link = link->next) {
        struct member_queue *queue = LIST_ITEM(link, struct member_queue, link);
        while (!list_is_empty(&queue->waiting)) {
            member_refuse_stopping(grouping, member_at(queue->waiting.next));
        }
    }
}

void grouping_free(struct grouping *grouping)
{
    for (struct list *link = grouping->queues.next; link != &grouping->queues;) {
        struct member_queue *queue = LIST_ITEM(link, struct member_queue, link);
        link = link->next;
        forget_answered(grouping, queue);
        queue_free(queue);
    }
    Q_CHECK(grouping->bytes == 0);
    hash_table_deinit(&grouping->keys);
    heap_free(grouping);
}

void grouping_turn(struct grouping *grouping)
{
    const uint64_t now_ms = grouping_now_ms(grouping);
    if (now_ms < grouping->due_ms) {
        return;
    }
    if (now_ms >= grouping->unreached_until_ms) {
        grouping->unreached = 0;
    }
    uint64_t due_ms = UINT64_MAX;
    for (struct list *link = grouping->due.next; link != &grouping->due;) {
        struct member_queue *queue = LIST_ITEM(link, struct member_queue, due_link);
        link = link->next;
        const uint64_t again_ms = queue_turn(grouping, queue, now_ms);
        due_ms = again_ms < due_ms ? again_ms : due_ms;
    }
    grouping->due_ms = due_ms;
}

uint64_t grouping_deadline(const struct grouping *grouping)
{
    return grouping->due_ms;
}

size_t grouping_bytes(const struct grouping *grouping)
{
    return grouping->bytes;
}

void grouping_add_stats(const struct grouping *grouping, struct cross_shard_stats *stats)
{
    stats->committed += grouping->stats.committed;
    stats->read += grouping->stats.read;
    stats->failed += grouping->stats.failed;
    stats->groups += grouping->stats.groups;
    stats->grouped += grouping->stats.grouped;
}

/* Returns the bytes of the members in one of the queue's lists. */
static size_t check_members(const struct member_queue *queue, const struct list *members)
{
    size_t bytes = 0;
    for (struct list *link = members->next; link != members; link = link->next) {
        const struct member *member = member_at(link);
        Q_CHECK(member->queue == queue && member->group == NULL);
        Q_CHECK((member->order.done != NULL) == (members == &queue->waiting));
        for (size_t i = 0; i < member->key_count; i++) {
            Q_CHECK(member->keys[i].entry == NULL || member->keys[i].entry->queue == queue);
        }
        bytes += member->size;
    }
    return bytes;
}

void grouping_check(const struct grouping *grouping)
{
    size_t bytes = 0;
    for (struct list *link = grouping->queues.next; link != &grouping->queues; link = link->next) {
        const struct member_queue *queue = LIST_ITEM(link, struct member_queue, link);
        const size_t held =
            check_members(queue, &queue->waiting) + check_members(queue, &queue->answered);
        const bool has_timer =
            !list_is_empty(&queue->due_link) && grouping->due_ms <= queue->start_by_ms;
        Q_CHECK(has_timer || (held == 0 && queue->member_count > 0));
        Q_CHECK(queue->newest == NULL || queue->newest->queue == queue);
        bytes += held;
    }
    for (struct list *link = grouping->groups.next; link != &grouping->groups; link = link->next) {
        bytes += commit_group_check(LIST_ITEM(link, struct commit_group, link));
    }
    Q_CHECK(bytes == grouping->bytes && (bytes > 0 || grouping->keys.count == 0));
}

struct member *grouping_begin(struct grouping *grouping, const struct member_order *order)
{
    struct member *member = member_new(grouping, order);
    if (member != NULL) {
        join_queue(grouping, member);
        list_append(&member->queue->waiting, &member->link);
        member->queue->awaited_count -= member->queue->awaited_count > 0;
    }
    return member;
}

void grouping_cancel(struct grouping *grouping, struct member *member)
{
    if (member->group != NULL) {
        commit_group_cancel(member->group, member);
    } else {
        member_free(grouping, member);
    }
}
