/* Implements sequence_check: a best-first search for an interleaving of the chains of chains.h.
 *
 * A node of the search is a position in each chain, and the model's state. As in Lowe's form of the
 * Wing and Gong search, no node is visited twice. Four rules keep it short:
 * - A read that fits is placed at once, without alternatives.
 * - No command removes a token that a command still to come has seen.
 * - A write in doubt that nobody has seen is a guess, and costs as much as going back by many
 *   commands. Otherwise each dead end would try all subsets of such writes.
 * - A guess is made as late as possible: right before a command with which it shares a key.
 * None of them rules out a sequence.
 */
#include "base/hash.h"
#include "base/os/heap_array.h"
#include "sim/check/history/seen.h"
#include "sim/check/sequence/chains.h"
#include "sim/check/sequence/model.h"

/* The search gives up after so many runs of the model. */
#define RUNS_MAX 1000000
/* A guess is late once so many commands and replies have followed its command. */
#define LATE_STAMPS 160
/* The score of the first node. It leaves room for the costs of guesses. */
#define FIRST_SCORE     4096
#define SHOWN_SIZE_MAX  70
#define SHOWN_LINKS_MAX 4

/* A node is expanded once for each stage, each time with a lower score. */
enum stage { STAGE_SURE, STAGE_GUESS, STAGE_LATE_GUESS, STAGES };
static const uint32_t STAGE_COSTS[STAGES] = {0, 16, 28};

struct search_node {
    struct search_node *next_queued;
    struct search_node *next_made;
    enum stage stage;
    uint32_t placed_count; /* Commands placed that are no guesses. */
    /* The rest identifies the node. */
    struct redis_state state;
    uint32_t guessed_chain; /* The chain of the last command if that was a guess, plus one. */
    uint16_t positions[];   /* By chain: the index of its next command. */
};

struct candidate {
    uint32_t chain;
    uint32_t index;
    uint32_t deadline;
};

struct search {
    struct chains chains;
    struct redis_model model;
    struct seen seen;
    size_t node_size;
    struct search_node *made;    /* Owned list. */
    struct search_node *trial;   /* Owned: where a successor is worked out. */
    struct search_node **queues; /* Owned; a stack for each score. */
    uint32_t top_score;          /* No queue above it has a node. */
    const struct search_node *furthest;
    struct candidate *candidates; /* Owned; the latest deadline first. */
    size_t candidate_count;
    uint64_t run_count;
};

static void enqueue(struct search *search, struct search_node *node, uint32_t score)
{
    node->next_queued = search->queues[score];
    search->queues[score] = node;
    search->top_score = score > search->top_score ? score : search->top_score;
}

/* Takes a node with the highest score, which is then `top_score`. NULL if there is none. */
static struct search_node *dequeue(struct search *search)
{
    while (search->top_score > 0 && search->queues[search->top_score] == NULL) {
        search->top_score--;
    }
    struct search_node *node = search->queues[search->top_score];
    if (node != NULL) {
        search->queues[search->top_score] = node->next_queued;
    }
    return node;
}

/* Queues a copy of `trial`, unless that node is known. */
static void keep_trial(struct search *search, uint32_t score)
{
    const struct bytes identity =
        bytes_of(&search->trial->state, search->node_size - offsetof(struct search_node, state));
    if (!seen_add(&search->seen, hash_bytes_seeded(identity, 1), hash_bytes_seeded(identity, 2))) {
        return;
    }
    struct search_node *node = heap_alloc_raw(search->node_size);
    memcpy(node, search->trial, search->node_size);
    node->stage = STAGE_SURE;
    node->next_made = search->made;
    search->made = node;
    if (search->furthest == NULL || node->placed_count > search->furthest->placed_count) {
        search->furthest = node;
    }
    enqueue(search, node, score);
}

/* ---- successors ---- */

static const struct chain_link *link_of(const struct search *search, struct candidate candidate)
{
    return &search->chains.all[candidate.chain].links[candidate.index];
}

static bool is_guess(const struct chain_link *link)
{
    return !chain_link_is_required(link) && !link->is_likely;
}

/* The earliest deadline of the commands to come. What was sent after it cannot be next. */
static uint32_t find_horizon(const struct search *search, const struct search_node *node)
{
    uint32_t horizon = DEADLINE_NONE;
    for (uint32_t i = 0; i < search->chains.count; i++) {
        const struct chain *chain = &search->chains.all[i];
        if (node->positions[i] < chain->count &&
            chain->links[node->positions[i]].deadline < horizon) {
            horizon = chain->links[node->positions[i]].deadline;
        }
    }
    return horizon;
}

static void add_candidate(struct search *search, struct candidate candidate)
{
    size_t at = search->candidate_count++;
    for (; at > 0 && search->candidates[at - 1].deadline <= candidate.deadline; at--) {
        search->candidates[at] = search->candidates[at - 1];
    }
    search->candidates[at] = candidate;
}

/* The keys of the last command if that was a guess; else all keys. */
static uint32_t guessed_keys(const struct search *search, const struct search_node *node)
{
    const uint32_t chain = node->guessed_chain - 1;
    return node->guessed_chain == 0
               ? UINT32_MAX
               : search->chains.all[chain].links[node->positions[chain] - 1].keys;
}

/* Adds the chain's commands that can be next at that stage, after any that may be skipped. A guess
 * is free right behind another, since a pipeline in doubt mostly leaves a prefix. */
static void find_in_chain(struct search *search,
                          const struct search_node *node,
                          enum stage wanted,
                          uint32_t number,
                          uint32_t horizon)
{
    const struct chain *chain = &search->chains.all[number];
    const uint32_t wanted_keys =
        node->guessed_chain == number + 1 ? UINT32_MAX : guessed_keys(search, node);
    bool skips_likely = false;
    for (uint32_t i = node->positions[number];
         i < chain->count && chain->links[i].record.sent_stamp < horizon; i++) {
        const struct chain_link *link = &chain->links[i];
        const bool continues = node->guessed_chain == number + 1 && i == node->positions[number];
        const bool is_late =
            link->deadline == DEADLINE_NONE && horizon - link->record.sent_stamp > LATE_STAMPS;
        const bool is_sure = !skips_likely && (!is_guess(link) || continues);
        if (wanted == (is_sure   ? STAGE_SURE
                       : is_late ? STAGE_LATE_GUESS
                                 : STAGE_GUESS) &&
            (is_guess(link) || (link->keys & wanted_keys) != 0)) {
            add_candidate(search, (struct candidate){number, i, link->deadline});
        }
        if (!link->may_skip) {
            return;
        }
        skips_likely |= link->is_likely;
    }
}

static void find_candidates(struct search *search, const struct search_node *node, enum stage stage)
{
    const uint32_t horizon = find_horizon(search, node);
    search->candidate_count = 0;
    for (uint32_t i = 0; i < search->chains.count; i++) {
        find_in_chain(search, node, stage, i, horizon);
    }
}

/* Makes `trial` the successor of `node` by that command. Returns whether the command fits there. */
static bool try_next(struct search *search, const struct search_node *node, struct candidate next)
{
    const struct chain_link *link = link_of(search, next);
    struct search_node *trial = search->trial;
    memcpy(trial, node, search->node_size);
    trial->positions[next.chain] = (uint16_t)(next.index + 1);
    trial->placed_count += !is_guess(link);
    trial->guessed_chain = is_guess(link) ? next.chain + 1 : 0;
    search->run_count++;
    redis_model_run(&search->model, &trial->state, &link->record.command, link->record.id_slot);
    return (link->record.outcome != SEQUENCE_ANSWERED ||
            bytes_equal(buf_bytes(&search->model.reply), link->reply)) &&
           !chains_await_any(&search->chains, trial->positions, buf_bytes(&search->model.removed));
}

static bool is_next_read(const struct search *search,
                         const struct search_node *node,
                         struct candidate candidate)
{
    return !link_of(search, candidate)->writes &&
           candidate.index == node->positions[candidate.chain];
}

static void expand(struct search *search, struct search_node *node, uint32_t score)
{
    find_candidates(search, node, node->stage);
    for (size_t i = 0; i < search->candidate_count; i++) {
        const struct candidate next = search->candidates[i];
        if (is_next_read(search, node, next) && try_next(search, node, next)) {
            keep_trial(search, score + 1);
            return;
        }
    }
    for (size_t i = 0; i < search->candidate_count; i++) {
        const struct candidate next = search->candidates[i];
        if (!is_next_read(search, node, next) && try_next(search, node, next)) {
            keep_trial(search, score + !is_guess(link_of(search, next)));
        }
    }
    if (++node->stage < STAGES) {
        const uint32_t cost = STAGE_COSTS[node->stage];
        enqueue(search, node, score > cost ? score - cost : 0);
    }
}

/* ---- reports ---- */

/* Appends the text from shortly before the byte `from`. */
static void append_excerpt(struct buf *out, struct bytes text, size_t from)
{
    const size_t skipped = from > SHOWN_SIZE_MAX / 2 ? from - SHOWN_SIZE_MAX / 2 : 0;
    const size_t size = text.size - skipped < SHOWN_SIZE_MAX ? text.size - skipped : SHOWN_SIZE_MAX;
    buf_append_format(out, "'%s%.*s'", skipped > 0 ? "..." : "", (int)size,
                      size > 0 ? (const char *)text.data + skipped : "");
}

static void explain(struct search *search, struct candidate next, struct buf *out)
{
    const struct chain_link *link = link_of(search, next);
    const bool fits = try_next(search, search->furthest, next);
    const struct bytes reply = buf_bytes(&search->model.reply);
    buf_append_format(out, "; [%s] ", link->record.command.label);
    if (fits) {
        buf_append_text(out, "fits, but leads no further");
    } else if (link->record.outcome != SEQUENCE_ANSWERED || bytes_equal(reply, link->reply)) {
        buf_append_text(out, "would remove a token that is still to be seen, of ");
        append_excerpt(out, buf_bytes(&search->model.removed), 0);
    } else {
        size_t same = 0;
        while (same < reply.size && same < link->reply.size &&
               reply.data[same] == link->reply.data[same]) {
            same++;
        }
        buf_append_text(out, "got ");
        append_excerpt(out, link->reply, same);
        buf_append_text(out, ", and would get ");
        append_excerpt(out, reply, same);
    }
}

static void report(struct search *search, bool is_proven, struct violation *violation)
{
    struct buf text = {0};
    buf_append_format(&text, "%s; the longest has %u commands, and then",
                      is_proven ? "no sequence explains the replies"
                                : "the search has found no sequence within its limit",
                      search->furthest->placed_count);
    find_candidates(search, search->furthest, STAGE_SURE);
    for (size_t i = 1; i <= search->candidate_count && i <= SHOWN_LINKS_MAX; i++) {
        explain(search, search->candidates[search->candidate_count - i], &text);
    }
    violation_report(violation, "sequence", "%.*s", (int)buf_size(&text),
                     (const char *)buf_bytes(&text).data);
    buf_deinit(&text);
}

/* ---- the search ---- */

static void search_init(struct search *search, const struct sequence *sequence)
{
    *search = (struct search){.model = {.width = sequence->width}};
    chains_init(&search->chains, sequence);
    const size_t link_count = search->chains.link_count;
    search->model.copied_names = search->chains.copied_names;
    search->node_size = sizeof(struct search_node) + search->chains.count * sizeof(uint16_t);
    search->trial = heap_alloc(search->node_size);
    search->queues = heap_alloc((FIRST_SCORE + link_count + 1) * sizeof(struct search_node *));
    search->candidates = heap_alloc((link_count + 1) * sizeof *search->candidates);
    keep_trial(search, FIRST_SCORE);
}

static void search_deinit(struct search *search)
{
    while (search->made != NULL) {
        struct search_node *node = search->made;
        search->made = node->next_made;
        heap_free(node);
    }
    heap_free(search->trial);
    heap_free(search->queues);
    heap_free(search->candidates);
    seen_deinit(&search->seen);
    redis_model_deinit(&search->model);
    chains_deinit(&search->chains);
}

uint64_t sequence_check(const struct sequence *sequence, struct violation *violation)
{
    struct search search;
    search_init(&search, sequence);
    struct search_node *node = dequeue(&search);
    while (node != NULL && find_horizon(&search, node) != DEADLINE_NONE) {
        if (search.run_count >= RUNS_MAX) {
            report(&search, false, violation);
            break;
        }
        expand(&search, node, search.top_score);
        node = dequeue(&search);
    }
    if (node == NULL) {
        report(&search, true, violation);
    }
    const uint64_t run_count = search.run_count;
    search_deinit(&search);
    return run_count;
}
