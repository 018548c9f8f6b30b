/* Implements sequence_check: a best-first search for an interleaving of the chains of chains.h.
 *
 * A node of the search is a position in each chain, and the model's state. As in Lowe's form of the
 * Wing and Gong search, no node is visited twice. These rules keep it short:
 * - A read that fits is placed at once, without alternatives.
 * - No command removes a token that a command still to come has seen.
 * - A write waits if it would spoil the state that another chain seems to need.
 * - A write in doubt that nobody has seen is a guess, and costs as much as going back by many
 *   commands. Otherwise each dead end would try all subsets of such writes.
 * - A write against which later replies speak costs as much as a guess.
 * - A guess is made as late as possible: right before a command with which it shares a key.
 * None of them rules out a sequence.
 *
 * After an early wrong choice, the search would still try all orders of the commands behind it. So
 * when it stalls, it takes turns with short *dives*. A dive is a fresh search that undoes some
 * writes to a key at which the longest sequence is stuck, and prefers the chains in a random order.
 */
#include "base/hash.h"
#include "base/os/heap_array.h"
#include "base/prng.h"
#include "sim/check/history/seen.h"
#include "sim/check/sequence/chains.h"
#include "sim/check/sequence/model.h"

/* The search gives up after so many runs of the model. */
#define RUNS_MAX 12000000
/* The patience of the exhaustive search, and the least of a dive. */
#define PATIENCE_RUNS      3000
#define DIVE_PATIENCE_RUNS 100
/* One turn in so many is that of the exhaustive search. */
#define TURNS_IN_ROUND 8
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
    const struct search_node *parent;
    enum stage stage;
    uint32_t placed_count; /* Commands placed that are no guesses. */
    uint32_t last_chain;   /* That of the last command. */
    /* The rest identifies the node. */
    struct redis_state state;
    /* In a dive: a chain, plus one, that waits until another has written its next keys. */
    uint32_t barred_chain;
    uint32_t guessed_chain; /* The chain of the last command if that was a guess, plus one. */
    uint16_t positions[];   /* By chain: the index of its next command. */
};

struct candidate {
    uint32_t chain;
    uint32_t index;
    uint64_t rank; /* The lowest is tried first. */
};

/* The nodes of the exhaustive search, or of a dive. */
struct frontier {
    struct seen seen;
    struct search_node **queues; /* Owned; a stack for each score. */
    uint32_t top_score;          /* No queue above it has a node. */
    uint32_t longest;            /* The highest placed_count. */
    uint64_t patience;           /* Its turn ends after so many runs without a longer sequence. */
    uint64_t dive;               /* Random; 0 for the exhaustive search. */
};

struct search {
    struct chains chains;
    struct redis_model model;
    struct frontier *frontier; /* The one whose turn it is. */
    size_t node_size;
    struct search_node *made;  /* Owned list. */
    struct search_node *trial; /* Owned: where a successor is worked out. */
    const struct search_node *furthest;
    struct candidate *candidates; /* Owned; the highest rank first. */
    size_t candidate_count;
    uint64_t run_count;
    uint64_t stalls_at; /* The run_count at which the turn ends. */
};

enum result { RESULT_OPEN, RESULT_FOUND, RESULT_EXHAUSTED };

static void enqueue(struct frontier *frontier, struct search_node *node, uint32_t score)
{
    node->next_queued = frontier->queues[score];
    frontier->queues[score] = node;
    frontier->top_score = score > frontier->top_score ? score : frontier->top_score;
}

/* Takes a node with the highest score, which is then `top_score`. NULL if there is none. */
static struct search_node *dequeue(struct frontier *frontier)
{
    while (frontier->top_score > 0 && frontier->queues[frontier->top_score] == NULL) {
        frontier->top_score--;
    }
    struct search_node *node = frontier->queues[frontier->top_score];
    if (node != NULL) {
        frontier->queues[frontier->top_score] = node->next_queued;
    }
    return node;
}

/* Queues a copy of `trial`, unless that node is known. */
static void keep_trial(struct search *search, uint32_t score)
{
    const struct bytes identity =
        bytes_of(&search->trial->state, search->node_size - offsetof(struct search_node, state));
    if (!seen_add(&search->frontier->seen, hash_bytes_seeded(identity, 1),
                  hash_bytes_seeded(identity, 2))) {
        return;
    }
    struct search_node *node = heap_alloc_raw(search->node_size);
    memcpy(node, search->trial, search->node_size);
    node->stage = STAGE_SURE;
    node->next_made = search->made;
    search->made = node;
    if (search->furthest == NULL || node->placed_count >= search->furthest->placed_count) {
        search->furthest = node;
    }
    if (node->placed_count > search->frontier->longest) {
        search->frontier->longest = node->placed_count;
        search->stalls_at = search->run_count + search->frontier->patience;
    }
    enqueue(search->frontier, node, score);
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

/* Commands are tried in the order of their deadlines, which a dive shifts for each chain. */
static void add_candidate(struct search *search, struct candidate candidate)
{
    const uint64_t dive = search->frontier->dive;
    candidate.rank = link_of(search, candidate)->deadline;
    if (dive != 0) {
        const struct bytes chain = bytes_of(&candidate.chain, sizeof candidate.chain);
        candidate.rank += hash_bytes_seeded(chain, dive) % (UINT64_C(16) << dive % 8);
    }
    size_t at = search->candidate_count++;
    for (; at > 0 && search->candidates[at - 1].rank <= candidate.rank; at--) {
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
    /* After a long outage all guesses are late, also the right ones. */
    const bool heeds_age = search->frontier->dive % 5 != 1;
    bool skips_likely = false;
    for (uint32_t i = node->positions[number];
         i < chain->count && chain->links[i].record.sent_stamp < horizon; i++) {
        const struct chain_link *link = &chain->links[i];
        const bool continues = node->guessed_chain == number + 1 && i == node->positions[number];
        const bool is_late = heeds_age && link->deadline == DEADLINE_NONE &&
                             horizon - link->record.sent_stamp > LATE_STAMPS;
        const bool is_sure = !skips_likely && (!is_guess(link) || continues);
        if (wanted == (is_sure   ? STAGE_SURE
                       : is_late ? STAGE_LATE_GUESS
                                 : STAGE_GUESS) &&
            (is_guess(link) || (link->keys & wanted_keys) != 0)) {
            add_candidate(search, (struct candidate){.chain = number, .index = i});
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
        if (node->barred_chain != i + 1) {
            find_in_chain(search, node, stage, i, horizon);
        }
    }
}

/* Makes `trial` the successor of `node` by that command. Returns whether the command fits there. */
static bool try_next(struct search *search, const struct search_node *node, struct candidate next)
{
    const struct chain_link *link = link_of(search, next);
    struct search_node *trial = search->trial;
    memcpy(trial, node, search->node_size);
    trial->parent = node;
    trial->last_chain = next.chain;
    if (node->barred_chain != 0 && link->writes) {
        const uint32_t barred = node->barred_chain - 1;
        const uint32_t keys = search->chains.all[barred].links[node->positions[barred]].keys;
        trial->barred_chain = (link->keys & keys) != 0 ? 0 : node->barred_chain;
    }
    trial->positions[next.chain] = (uint16_t)(next.index + 1);
    trial->placed_count += !is_guess(link);
    trial->guessed_chain = is_guess(link) ? next.chain + 1 : 0;
    search->run_count++;
    redis_model_run(&search->model, &trial->state, &link->record.command, link->record.id_slot);
    return ((link->record.outcome != SEQUENCE_ANSWERED && !link->has_repeats_reply) ||
            bytes_equal(buf_bytes(&search->model.reply), link->reply)) &&
           !chains_await_any(&search->chains, trial->positions, buf_bytes(&search->model.removed));
}

/* Whether the chain has a command that should probably precede `write`: its next one on the same
 * keys fits now, or one would remove the write's tokens before they are seen. */
static bool has_prior_claim(struct search *search,
                            const struct search_node *node,
                            uint32_t number,
                            const struct chain_link *write)
{
    const struct chain *chain = &search->chains.all[number];
    bool is_first = true;
    for (uint32_t i = node->positions[number];
         i < chain->count &&
         (chain_link_is_required(&chain->links[i]) || chain->links[i].has_repeats_reply) &&
         chain->links[i].record.sent_stamp < write->deadline;
         i++) {
        const struct chain_link *link = &chain->links[i];
        if ((link->cleared_keys & write->keys) != 0 && link->deadline < write->seen_until) {
            return true;
        }
        if (is_first && (link->keys & write->keys) != 0 && !link->is_blind) {
            struct redis_state state = node->state;
            search->run_count++;
            redis_model_run(&search->model, &state, &link->record.command, link->record.id_slot);
            if (bytes_equal(buf_bytes(&search->model.reply), link->reply)) {
                return true;
            }
        }
        is_first &= (link->keys & write->keys) == 0;
    }
    return false;
}

static bool seems_early(struct search *search,
                        const struct search_node *node,
                        struct candidate next)
{
    const bool ignores_claims = search->frontier->dive % 3 != 0; /* They can mislead. */
    for (uint32_t i = 0; i < search->chains.count && !ignores_claims; i++) {
        if (i != next.chain && has_prior_claim(search, node, i, link_of(search, next))) {
            return true;
        }
    }
    return false;
}

/* Whether later replies speak against placing the write now: it would not follow the token that was
 * seen before its own, or another chain clears its key and then sees it. Only a move of a token
 * could explain that. */
static bool is_contradicted(const struct search *search,
                            const struct search_node *node,
                            struct candidate next)
{
    const struct chain_link *write = link_of(search, next);
    for (uint32_t number = 0; number < search->chains.count && write->seen_until != 0; number++) {
        const struct chain *chain = &search->chains.all[number];
        for (uint32_t i = node->positions[number];
             number != next.chain && i < chain->count && chain_link_is_required(&chain->links[i]) &&
             chain->links[i].record.sent_stamp < write->deadline;
             i++) {
            if ((chain->links[i].cleared_keys & write->keys) == write->keys &&
                chains_see_later(&search->chains, number, i, write)) {
                return true;
            }
        }
    }
    return write->preceding_token != 0 &&
           !redis_model_ends_with(&search->model, &node->state, write->record.command.steps[0].key,
                                  write->preceding_token);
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
            const bool is_good =
                !is_guess(link_of(search, next)) && !seems_early(search, node, next);
            const uint32_t cost =
                is_contradicted(search, node, next) ? STAGE_COSTS[STAGE_GUESS] : 0;
            keep_trial(search, score > cost ? score + is_good - cost : 0);
        }
    }
    if (++node->stage < STAGES) {
        const uint32_t cost = STAGE_COSTS[node->stage];
        enqueue(search->frontier, node, score > cost ? score - cost : 0);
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
    /* A guess or a bar would hide the commands that are stuck. */
    while (search->furthest->guessed_chain != 0) {
        search->furthest = search->furthest->parent;
    }
    struct search_node *end = heap_alloc_raw(search->node_size);
    memcpy(end, search->furthest, search->node_size);
    end->barred_chain = 0;
    search->furthest = end;
    find_candidates(search, search->furthest, STAGE_SURE);
    for (size_t i = 1; i <= search->candidate_count && i <= SHOWN_LINKS_MAX; i++) {
        explain(search, search->candidates[search->candidate_count - i], &text);
    }
    violation_report(violation, "sequence", "%.*s", (int)buf_size(&text),
                     (const char *)buf_bytes(&text).data);
    buf_deinit(&text);
    search->furthest = NULL;
    heap_free(end);
}

/* ---- the search ---- */

/* Gives `frontier` the turn, with a copy of `trial` as its only node. */
static void frontier_init(struct search *search,
                          struct frontier *frontier,
                          uint64_t dive,
                          uint64_t patience)
{
    const size_t score_count = FIRST_SCORE + (size_t)search->chains.link_count + 1;
    *frontier = (struct frontier){.queues = heap_alloc(score_count * sizeof(struct search_node *)),
                                  .patience = patience,
                                  .dive = dive};
    search->frontier = frontier;
    keep_trial(search, FIRST_SCORE);
}

static void frontier_deinit(struct frontier *frontier)
{
    heap_free(frontier->queues);
    seen_deinit(&frontier->seen);
}

static enum result take_turn(struct search *search)
{
    search->stalls_at = search->run_count + search->frontier->patience;
    while (search->run_count < search->stalls_at) {
        struct search_node *node = dequeue(search->frontier);
        if (node == NULL || find_horizon(search, node) == DEADLINE_NONE) {
            return node == NULL ? RESULT_EXHAUSTED : RESULT_FOUND;
        }
        expand(search, node, search->frontier->top_score);
    }
    return RESULT_OPEN;
}

/* Returns mostly the keys of a command at which the longest sequence is stuck. That command may
 * have waited for long, so `*start` sometimes goes back to where its chain last moved. */
static uint32_t draw_suspect_keys(struct search *search,
                                  struct prng *prng,
                                  const struct search_node **start)
{
    find_candidates(search, search->furthest, STAGE_SURE);
    if (search->candidate_count == 0 || prng_chance(prng, 1, 8)) {
        return UINT32_MAX;
    }
    const struct candidate stuck = search->candidates[prng_below(prng, search->candidate_count)];
    const bool goes_far = prng_chance(prng, 1, 3);
    while (goes_far && (*start)->parent != NULL && (*start)->last_chain != stuck.chain) {
        *start = (*start)->parent;
    }
    return link_of(search, stuck)->keys;
}

/* Makes `trial` the node before a recent write to suspect keys, which it mostly bars. */
static void draw_start(struct search *search, struct prng *prng)
{
    const struct search_node *start = search->furthest;
    const uint32_t keys = draw_suspect_keys(search, prng, &start);
    const uint64_t writes_max = UINT64_C(4) << prng_below(prng, 5);
    uint64_t writes_left = prng_between(prng, 1, writes_max);
    uint32_t chain = 0;
    for (; writes_left > 0 && start->parent != NULL; start = start->parent) {
        chain = start->last_chain;
        const struct chain_link *link =
            &search->chains.all[chain].links[start->positions[chain] - 1];
        writes_left -= link->writes && (link->keys & keys) != 0 ? 1 : 0;
    }
    memcpy(search->trial, start, search->node_size);
    search->trial->barred_chain = writes_left == 0 && prng_chance(prng, 3, 4) ? chain + 1 : 0;
}

/* Each doubling of the patience is half as likely. */
static enum result dive(struct search *search, struct prng *prng)
{
    draw_start(search, prng);
    const uint64_t patience = (uint64_t)DIVE_PATIENCE_RUNS
                              << __builtin_ctzll(prng_next(prng) | 128);
    struct frontier *exhaustive = search->frontier;
    struct frontier frontier;
    frontier_init(search, &frontier, prng_between(prng, 1, UINT32_MAX), patience);
    const enum result result = take_turn(search);
    frontier_deinit(&frontier);
    search->frontier = exhaustive;
    return result == RESULT_FOUND ? RESULT_FOUND : RESULT_OPEN;
}

static void search_init(struct search *search, const struct sequence *sequence)
{
    *search = (struct search){.model = {.width = sequence->width}};
    chains_init(&search->chains, sequence);
    search->model.copied_names = search->chains.copied_names;
    search->node_size = sizeof(struct search_node) + search->chains.count * sizeof(uint16_t);
    search->trial = heap_alloc(search->node_size);
    search->candidates =
        heap_alloc(((size_t)search->chains.link_count + 1) * sizeof *search->candidates);
}

static void search_deinit(struct search *search)
{
    while (search->made != NULL) {
        struct search_node *node = search->made;
        search->made = node->next_made;
        heap_free(node);
    }
    heap_free(search->trial);
    heap_free(search->candidates);
    redis_model_deinit(&search->model);
    chains_deinit(&search->chains);
}

uint64_t sequence_check(const struct sequence *sequence, struct violation *violation)
{
    struct search search;
    struct frontier exhaustive;
    struct prng prng;
    search_init(&search, sequence);
    frontier_init(&search, &exhaustive, 0, PATIENCE_RUNS);
    prng_init(&prng, sequence->count);
    enum result result = RESULT_OPEN;
    for (uint32_t turn = 0; result == RESULT_OPEN && search.run_count < RUNS_MAX; turn++) {
        result = turn % TURNS_IN_ROUND == 0 ? take_turn(&search) : dive(&search, &prng);
    }
    if (result != RESULT_FOUND) {
        report(&search, result == RESULT_EXHAUSTED, violation);
    }
    const uint64_t run_count = search.run_count;
    frontier_deinit(&exhaustive);
    search_deinit(&search);
    return run_count;
}
