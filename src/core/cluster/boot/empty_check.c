/* Asks all known nodes of a former cluster whether their data directories are empty, so that a new
 * cluster may be founded (empty_check.h). All must answer within one round. */
#include "core/cluster/boot/empty_check.h"

static size_t slot_count(const struct empty_check *check)
{
    return check->list->count + check->known.addresses.count;
}

/* The address that must answer for a slot of `answers`; NULL for this node and for duplicates. */
static const struct cluster_address *address_at(const struct empty_check *check, size_t slot)
{
    const struct cluster_list *list = check->list;
    const bool is_listed = slot < list->count;
    const struct cluster_address *address =
        is_listed ? &list->addresses[slot] : &check->known.addresses.addresses[slot - list->count];
    if (!is_listed && cluster_list_find(list, cluster_address_bytes(address)) != NODE_NONE) {
        return NULL;
    }
    return cluster_address_compare(address, &check->self) != 0 ? address : NULL;
}

/* NULL when the address need not answer. */
static struct empty_answer *answer_of(struct empty_check *check, struct bytes address)
{
    const node_id listed = cluster_list_find(check->list, address);
    if (listed != NODE_NONE) {
        return &check->answers[listed - 1];
    }
    const node_id member = cluster_list_find(&check->known.addresses, address);
    return member != NODE_NONE ? &check->answers[check->list->count + member - 1] : NULL;
}

static bool is_awaited(const struct empty_check *check, size_t slot)
{
    return check->answers[slot].round != check->round && address_at(check, slot) != NULL;
}

static void begin_round(struct empty_check *check, uint64_t now_ms)
{
    check->round++;
    check->round_ends_at_ms = now_ms + EMPTY_CHECK_ROUND_MS;
}

static void note_change(struct empty_check *check, uint64_t now_ms)
{
    memset(check->answers, 0, sizeof check->answers);
    check->is_unstored = true;
    check->has_passed = false;
    begin_round(check, now_ms);
}

static void note_member(struct empty_check *check, uint64_t now_ms)
{
    check->quiet_at_ms = now_ms + EMPTY_CHECK_QUIET_MS;
    check->has_passed = false;
    begin_round(check, now_ms);
}

static void note_answer(struct empty_check *check,
                        uint64_t now_ms,
                        const struct members_report *report)
{
    struct empty_answer *answer = answer_of(check, cluster_address_bytes(&report->sender));
    if (answer == NULL) {
        return;
    }
    answer->at_ms = now_ms;
    if (answer->nonce != report->nonce) {
        answer->nonce = report->nonce;
        begin_round(check, now_ms);
    } else if (report->round == check->round && answer->round != check->round) {
        answer->round = check->round;
        check->round_ends_at_ms = now_ms + EMPTY_CHECK_ROUND_MS;
    }
}

void empty_check_init(struct empty_check *check,
                      const struct cluster_address *self,
                      const struct cluster_list *list,
                      uint64_t run,
                      uint64_t now_ms)
{
    memset(check, 0, sizeof *check);
    check->self = *self;
    check->list = list;
    check->round = run >> 1;    /* Halved, so that the round cannot wrap around to 0. */
    note_member(check, now_ms); /* Members need time to connect after a start. */
}

void empty_check_note_cluster(struct empty_check *check,
                              uint64_t now_ms,
                              const struct known_cluster *cluster,
                              bool is_from_member)
{
    const struct known_map map = {.cluster_id = cluster->cluster_id};
    const bool is_new_cluster = known_members_add_map(&check->known, map);
    if (known_members_pin_address(&check->known, &cluster->member) || is_new_cluster) {
        note_change(check, now_ms);
    }
    if (is_from_member) {
        note_member(check, now_ms);
    }
}

void empty_check_receive(struct empty_check *check,
                         uint64_t now_ms,
                         const struct members_report *report,
                         const struct known_members *known)
{
    if (known_members_merge(&check->known, known)) {
        note_change(check, now_ms);
    }
    switch (report->kind) {
    case MEMBERS_OF_MEMBER: note_member(check, now_ms); break;
    case MEMBERS_EMPTY: note_answer(check, now_ms, report); break;
    case MEMBERS_QUESTION: break;
    }
}

bool empty_check_tick(struct empty_check *check, uint64_t now_ms)
{
    if (now_ms >= check->round_ends_at_ms) {
        begin_round(check, now_ms);
    }
    bool passes = empty_check_is_quiet(check, now_ms) && known_members_are_complete(&check->known);
    for (size_t slot = 0; slot < slot_count(check) && passes; slot++) {
        passes = !is_awaited(check, slot);
    }
    check->has_passed = passes;
    return passes;
}

size_t empty_check_next_unlisted(struct empty_check *check,
                                 const struct cluster_address **out_addresses,
                                 size_t max)
{
    const size_t members = check->known.addresses.count;
    size_t count = 0;
    for (size_t i = 0; i < members && count < max; i++) {
        const size_t slot = check->list->count + check->next_unlisted++ % members;
        if (is_awaited(check, slot)) {
            out_addresses[count++] = address_at(check, slot);
        }
    }
    return count;
}

bool empty_check_is_quiet(const struct empty_check *check, uint64_t now_ms)
{
    return now_ms >= check->quiet_at_ms;
}

void empty_check_explain(const struct empty_check *check, uint64_t now_ms, struct text *text)
{
    if (!empty_check_is_quiet(check, now_ms)) {
        return;
    }
    if (!known_members_are_complete(&check->known)) {
        text_word(text, "; its members are unknown, so it is not discarded automatically");
        return;
    }
    const char *joint = "; it is discarded automatically if all its nodes are empty. Start these, "
                        "with or without their data: ";
    for (size_t slot = 0; slot < slot_count(check); slot++) {
        const struct empty_answer *answer = &check->answers[slot];
        if (is_awaited(check, slot) &&
            (answer->nonce == 0 || now_ms >= answer->at_ms + 2 * (uint64_t)EMPTY_CHECK_ROUND_MS)) {
            text_word(text, joint);
            text_bytes(text, cluster_address_bytes(address_at(check, slot)));
            joint = ", ";
        }
    }
}
