/* Runs one transaction group: several requests (*members*) that the coordinator commits as a single
 * transaction (grouping.h). This file chooses the members, and decides what the group's outcome
 * means for each. A *follower* is a member that was taken from behind another member in a client's
 * pipeline. */
#include "base/check.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/reply_outcome.h"
#include "node/router/cross_shard/grouping_private.h"

/* A group holds up the next one for at most HOLD_MS_MAX, and at most 1/HOLD_PART of its own
 * remaining time. */
#define HOLD_MS_MAX 500
#define HOLD_PART   8
/* The next group waits for the clients that were just answered, for at most LINGER_MS_MAX and
 * 1/LINGER_PART of the time that their group took. Otherwise the clients would form two groups that
 * take turns. */
#define LINGER_MS_MAX 10
#define LINGER_PART   4
/* A refused group is split into this many parts and tried again, until the member that causes the
 * refusal is alone. */
#define RETRY_PARTS 4

static bool is_follower(const struct member *member)
{
    return member->queue == NULL;
}

static enum member_state state_of(const struct commit_group *group, const struct member *member)
{
    return group->count > 1 ? group->shared.members[member->index].state : MEMBER_INCLUDED;
}

/* ---- completion ---- */

static void group_free(struct commit_group *group)
{
    Q_CHECK(list_is_empty(&group->members));
    if (group->queue->newest == group) {
        group->queue->newest = NULL;
    }
    queue_wake(group->grouping, group->queue);
    list_remove(&group->link);
    workspace_group_deinit(&group->shared);
    heap_free(group);
}

/* Whether the group's outcome is this member's answer. A timeout is, if the member has too little
 * time left for another try. */
static bool shares_outcome(const struct commit_group *group,
                           const struct member *member,
                           const struct transaction_end *end,
                           uint64_t now_ms)
{
    if (group->count == 1 || end->outcome != TRANSACTION_REFUSED) {
        return state_of(group, member) == MEMBER_INCLUDED;
    }
    return group->retry_max == 0 && !is_follower(member) && now_ms >= group->deadline_ms &&
           reply_outcome_is_transient(reply_outcome_of(end->reply)) &&
           minus_u64(member->order.deadline_ms, now_ms) <= group->grouping->host->patience_ms;
}

static uint32_t next_group_max(const struct commit_group *group, enum transaction_outcome outcome)
{
    if (outcome == TRANSACTION_REFUSED) {
        return group->retry_max != 0 ? group->retry_max
                                     : (uint32_t)(group->count + RETRY_PARTS - 1) / RETRY_PARTS;
    }
    size_t served = 0;
    for (size_t i = 0; i < group->shared.member_count; i++) {
        served += group->shared.members[i].state != MEMBER_DEFERRED;
    }
    return (uint32_t)min_u64(2 * served + 1, GROUP_MEMBERS_MAX);
}

/* Requeues the members that the outcome does not answer. The walk goes backwards, because each is
 * put at the front of its queue. */
static void retry_others(struct commit_group *group,
                         const struct transaction_end *end,
                         uint64_t now_ms)
{
    struct grouping *grouping = group->grouping;
    const uint32_t group_max = next_group_max(group, end->outcome);
    for (struct list *link = group->members.previous; link != &group->members;) {
        struct member *member = member_at(link);
        link = link->previous;
        if (member->order.done == NULL || shares_outcome(group, member, end, now_ms)) {
            continue;
        }
        Q_MARK(GROUP_MEMBER_RETRIED);
        const bool is_expelled = state_of(group, member) == MEMBER_EXPELLED;
        if (is_follower(member)) {
            grouping->pipelines->give_back(grouping->host->context, member->order.owner,
                                           !is_expelled && end->outcome == TRANSACTION_DONE);
            member_free(grouping, member);
        } else {
            member->group_max = is_expelled ? 1 : group_max;
            member_retry(grouping, member);
        }
    }
}

static void answer_member(struct commit_group *group,
                          struct member *member,
                          struct transaction_end end)
{
    struct cross_shard_stats *stats = &group->grouping->stats;
    const struct transaction_order order = member->order;
    if (group->count > 1 && end.outcome == TRANSACTION_DONE) {
        struct workspace_member *result = &group->shared.members[member->index];
        if (buf_size(&result->reply) == 0) {
            reply_error(&result->reply, "OUTCOMEUNKNOWN",
                        "- the write takes effect, but its shard has not given its reply");
            end.outcome = TRANSACTION_IN_DOUBT;
            end.attempt = (struct attempt_id){0};
        }
        end.reply = buf_bytes(&result->reply);
        end.home = result->shard;
        end.version = result->version;
        ++*(result->version != 0 ? &stats->committed : &stats->read);
        stats->grouped++;
    } else if (group->count > 1) {
        stats->failed++;
    }
    end.times.slowest = group->count > 1 ? 0 : end.times.slowest; /* It may be another member's. */
    end.times.ms[TIME_LOCK] += (uint32_t)minus_u64(group->started_ms, member->queued_ms);
    if (is_follower(member) || group->queue->awaited_count == 0) {
        member_free(group->grouping, member);
    } else {
        member->order.done = NULL;
        member->group = NULL;
        list_remove(&member->link);
        list_append(&group->queue->answered, &member->link);
    }
    order.done(order.owner, &end);
}

static void await_clients(const struct commit_group *group, uint64_t now_ms)
{
    struct member_queue *queue = group->queue;
    size_t count = 0;
    for (struct list *link = group->members.next; link != &group->members; link = link->next) {
        count += !is_follower(member_at(link));
    }
    if (queue->newest == group && (count > 1 || !list_is_empty(&queue->waiting))) {
        queue->awaited_count = count;
        queue->start_by_ms =
            now_ms + min_u64((now_ms - group->started_ms) / LINGER_PART + 1, LINGER_MS_MAX);
    }
}

/* A member's callback may cancel other members, or submit new ones. */
static void group_done(void *owner, const struct transaction_end *end)
{
    struct commit_group *group = owner;
    struct grouping *grouping = group->grouping;
    const uint64_t now_ms = grouping_now_ms(grouping);
    if (!grouping->is_stopping) {
        retry_others(group, end, now_ms);
    }
    if (end->outcome == TRANSACTION_DONE) {
        Q_MARK_IF(GROUP_COMMITTED, group->count > 1);
        Q_MARK_IF(GROUP_OF_PIPELINE, group->has_followers);
        grouping->stats.groups += group->count > 1;
        group->queue->committed_ms = now_ms;
        await_clients(group, now_ms);
    }
    while (!list_is_empty(&group->members)) {
        struct member *member = member_at(group->members.next);
        if (member->order.done == NULL) {
            member_free(grouping, member);
        } else if (shares_outcome(group, member, end, now_ms)) {
            answer_member(group, member, *end);
        } else {
            member_refuse_stopping(grouping, member);
        }
    }
    group_free(group);
}

void commit_group_cancel(struct commit_group *group, struct member *member)
{
    if (group->count > 1) {
        member->order.done = NULL;
        group->shared.members[member->index].is_withdrawn = true;
        return;
    }
    coordinator_cancel(group->grouping->coordinator, group);
    member_free(group->grouping, member);
    group_free(group);
}

/* ---- while the group runs ---- */

/* The members have one outcome. So if one of them waits on for it, as a blocking pop does, all do.
 */
static void share_wait_for_outcome(void *context, struct commit_group *group)
{
    uint64_t until_ms = 0;
    for (struct list *link = group->members.next; link != &group->members; link = link->next) {
        const struct transaction_order *order = &member_at(link)->order;
        const uint32_t added_ms =
            order->done != NULL ? order->delayed(context, order->owner, DELAY_IN_DOUBT) : 0;
        until_ms = max_u64(until_ms, added_ms > 0 ? order->deadline_ms + added_ms : 0);
    }
    for (struct list *link = group->members.next; link != &group->members; link = link->next) {
        member_at(link)->order.deadline_ms = max_u64(member_at(link)->order.deadline_ms, until_ms);
    }
}

static uint32_t group_delayed(void *context, void *owner, enum transaction_delay delay)
{
    struct commit_group *group = owner;
    if (delay == DELAY_IN_DOUBT) {
        share_wait_for_outcome(context, group);
    }
    const uint64_t now_ms = grouping_now_ms(group->grouping);
    uint64_t deadline_ms = UINT64_MAX;
    group->moved_ms = delay == DELAY_BUSY ? group->moved_ms : now_ms;
    for (struct list *link = group->members.next; link != &group->members; link = link->next) {
        struct transaction_order *order = &member_at(link)->order;
        if (order->done != NULL) {
            const bool has_time =
                delay == DELAY_IN_DOUBT ||
                (delay == DELAY_BUSY && order->deadline_ms >= now_ms + BUSY_MARGIN_MS);
            order->deadline_ms += has_time ? 0 : order->delayed(context, order->owner, delay);
            deadline_ms = min_u64(deadline_ms, order->deadline_ms);
        }
    }
    const uint64_t added_ms = deadline_ms != UINT64_MAX ? deadline_ms - group->deadline_ms : 0;
    group->deadline_ms += added_ms;
    return (uint32_t)added_ms;
}

static bool names_key(const struct member *member, uint64_t hash)
{
    for (size_t i = 0; i < member->named_count; i++) {
        if (member->keys[i].hash == hash) {
            return true;
        }
    }
    return false;
}

/* Whether all members but the followers name a common key. */
static bool has_common_key(const struct commit_group *group)
{
    const struct member *first = member_at(group->members.next);
    for (size_t i = 0; i < first->named_count; i++) {
        struct list *link = first->link.next;
        while (link != &group->members &&
               (is_follower(member_at(link)) || names_key(member_at(link), first->keys[i].hash))) {
            link = link->next;
        }
        if (link == &group->members) {
            return true;
        }
    }
    return false;
}

/* A group is stalled when it has made no progress for half its remaining time, or for longer than
 * the locks of a dead coordinator last. A slow lock queue is not a stall: splitting the group would
 * make that queue longer. */
static bool is_stalled(const struct commit_group *group, uint64_t now_ms)
{
    return now_ms > group->moved_ms + min_u64(minus_u64(group->deadline_ms, group->moved_ms) / 2,
                                              2 * (uint64_t)group->grouping->host->patience_ms);
}

/* Decides whether to dissolve a group that is held up. Members must not fail because of a shard or
 * a lock that only others need. Members with a common key stay together, because they would wait
 * for each other anyway. */
static bool group_gives_up(void *owner, group_id unreached)
{
    struct commit_group *group = owner;
    struct grouping *grouping = group->grouping;
    const uint64_t now_ms = grouping_now_ms(grouping);
    if (group->has_followers && now_ms > (group->started_ms + group->deadline_ms) / 2) {
        group->retry_max = GROUP_MEMBERS_MAX;
    }
    if (unreached == 0 && group->count > 1 && is_stalled(group, now_ms)) {
        group->moved_ms = now_ms;
        group->retry_max = has_common_key(group) ? group->retry_max : 1;
    }
    if (unreached != 0) {
        size_t count = 0;
        for (struct list *link = group->members.next; link != &group->members; link = link->next) {
            count += (member_at(link)->shards & shard_set_of(unreached)) != 0;
        }
        grouping->unreached |= shard_set_of(unreached);
        grouping->unreached_until_ms = now_ms + 2 * (uint64_t)grouping->host->patience_ms;
        if (group->count > 1 && count < group->count) {
            group->retry_max = count > 0 ? GROUP_MEMBERS_MAX : 1;
        }
    }
    Q_MARK_IF(GROUP_DISSOLVED, group->retry_max != 0);
    return group->retry_max != 0;
}

/* ---- the start ---- */

static bool has_room(const struct commit_group *group, size_t reserved)
{
    return group->count + reserved < group->count_max && group->bytes < GROUP_BYTES_MAX;
}

static void add_member(struct commit_group *group, struct member *member, struct list *before)
{
    struct transaction_order *order = &member->order;
    const uint64_t committed_ms = group->queue->committed_ms;
    if (committed_ms > member->queued_ms + member->renewal_ms / 4 && member->renewal_ms != 0) {
        order->deadline_ms += minus_u64(committed_ms + member->renewal_ms, order->deadline_ms);
    }
    list_remove(&member->link);
    list_append(before, &member->link);
    member->group = group;
    group->count++;
    group->bytes += order->request.size;
    group->count_max = (uint32_t)min_u64(group->count_max, member->group_max);
    group->deadline_ms = min_u64(group->deadline_ms, order->deadline_ms);
}

/* Adds the requests behind the member in its pipeline, and leaves `reserved` places free. */
static void add_followers(struct commit_group *group, struct member *member, size_t reserved)
{
    struct grouping *grouping = group->grouping;
    void *context = grouping->host->context;
    const shard_set avoided = grouping->unreached & ~member->shards;
    struct member_order next;
    while (has_room(group, reserved) &&
           grouping->pipelines->peek(context, member->order.owner, &next)) {
        next.order.deadline_ms += minus_u64(member->order.deadline_ms, next.order.deadline_ms);
        struct member *follower = member_new(grouping, &next);
        if (follower == NULL) {
            return;
        }
        if ((follower->shards & avoided) != 0) {
            member_free(grouping, follower);
            return;
        }
        grouping->pipelines->take(context, next.order.owner, follower);
        add_member(group, follower, member->link.next);
        group->has_followers = true;
        member = follower;
    }
}

/* Waiting members go first. Their pipelines share the remaining places equally. */
static void fill_group(struct commit_group *group)
{
    struct list *waiting = &group->queue->waiting;
    while (!list_is_empty(waiting) && has_room(group, 0) &&
           member_at(waiting->next)->group_max > group->count &&
           (group->count == 0 ||
            member_at(waiting->next)->kind == member_at(group->members.next)->kind)) {
        add_member(group, member_at(waiting->next), &group->members);
    }
    struct list *link = group->members.next;
    for (size_t left = group->count; left > 0; left--) {
        struct member *member = member_at(link);
        link = link->next;
        add_followers(group, member, (group->count_max - group->count) / left * (left - 1));
    }
}

/* Sets up the members' shared workspace. The group's writes get the causal dependencies of all
 * members. Returns whether an unfinished restore must refuse some member. */
static bool share_workspace(struct commit_group *group, struct token *token)
{
    bool is_guarded = false;
    struct workspace_group *shared = &group->shared;
    shared->members = heap_alloc(group->count * sizeof *shared->members);
    for (struct list *link = group->members.next; link != &group->members; link = link->next) {
        struct member *member = member_at(link);
        const struct token *own = member->order.token;
        member->index = (uint32_t)shared->member_count++;
        shared->sends_commands = member->kind == PIPELINE_COMMANDS;
        shared->members[member->index] =
            (struct workspace_member){.request = member->order.request,
                                      .follows = is_follower(member),
                                      .shows_version = member->shows_version,
                                      .halts = member->halts};
        if (own != NULL && (own->is_bound || own->seen != 0)) {
            token_merge(token, own);
            token->is_bound |= own->is_bound;
        }
        is_guarded |= member->order.is_guarded;
    }
    return is_guarded;
}

void commit_group_start(struct grouping *grouping, struct member_queue *queue)
{
    const uint64_t now_ms = grouping_now_ms(grouping);
    struct commit_group *group = heap_alloc(sizeof *group);
    *group = (struct commit_group){.grouping = grouping,
                                   .queue = queue,
                                   .started_ms = now_ms,
                                   .moved_ms = now_ms,
                                   .deadline_ms = UINT64_MAX,
                                   .count_max = GROUP_MEMBERS_MAX};
    list_init(&group->members);
    list_append(&grouping->groups, &group->link);
    fill_group(group);
    struct member *head = member_at(group->members.next);
    if (group->count == 1 && head->kind != PIPELINE_NO_GROUP) {
        /* Alone, a command is cheaper in its own shard, and free of a transaction's limits. */
        grouping->pipelines->give_back(grouping->host->context, head->order.owner, false);
        member_free(grouping, head);
        group_free(group);
        return;
    }
    queue->newest = group;
    queue->start_by_ms =
        now_ms + min_u64(minus_u64(group->deadline_ms, now_ms) / HOLD_PART, HOLD_MS_MAX);
    const struct transaction_order *first = &head->order;
    struct transaction_order order = {.keyspace = first->keyspace,
                                      .slots = first->slots,
                                      .is_guarded = first->is_guarded,
                                      .request = first->request,
                                      .request_id = first->request_id,
                                      .deadline_ms = group->deadline_ms,
                                      .token = first->token,
                                      .done = group_done,
                                      .delayed = group_delayed,
                                      .gives_up = group_gives_up,
                                      .owner = group};
    struct token token = {0};
    if (group->count > 1) {
        order.is_guarded = share_workspace(group, &token);
        order.group = &group->shared;
        order.request_id = bytes_of(NULL, 0);
        order.token = &token;
    }
    coordinator_begin(grouping->coordinator, &order);
}

size_t commit_group_check(const struct commit_group *group)
{
    size_t count = 0;
    size_t bytes = 0;
    for (struct list *link = group->members.next; link != &group->members; link = link->next) {
        const struct member *member = member_at(link);
        Q_CHECK(member->group == group && (group->count == 1 || member->index == count));
        Q_CHECK(is_follower(member) ? count > 0 : member->queue == group->queue);
        Q_CHECK(member->order.keyspace == group->queue->keyspace);
        Q_CHECK(member->order.done == NULL || member->order.deadline_ms >= group->deadline_ms);
        count++;
        bytes += member->size;
    }
    Q_CHECK(count == group->count && count > 0 && count <= group->count_max);
    return bytes;
}
