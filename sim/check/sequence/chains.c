#include "sim/check/sequence/chains.h"

#include "base/min_max.h"
#include "base/os/heap_array.h"

/* The replies that have one token. Zeroed = none. */
struct sightings {
    uint32_t first_ended_stamp;
    uint32_t last_sent_stamp;
    uint32_t preceding_token; /* In one of them, within the same value. */
};

/* Returns the next token of `text` from `*at` on, and moves `*at` past it; 0 at the end. Skips the
 * token 0. */
static uint32_t next_token(struct bytes text, size_t *at)
{
    for (uint32_t number = 0; *at < text.size;) {
        const uint8_t byte = text.data[(*at)++];
        if (byte == ';' && number > 0) {
            return number;
        }
        const bool is_digit = byte >= '0' && byte <= '9' && number <= SEQUENCE_TOKENS_MAX;
        number = is_digit ? number * 10 + (uint32_t)(byte - '0') : 0;
    }
    return 0;
}

static void add_step(struct chains *chains,
                     struct chain_link *link,
                     const struct sequence_step *step)
{
    const enum step_verb verb = step->verb;
    uint32_t keys = 1U << step->key | 1U << step->other;
    if (verb == STEP_KEYS || verb == STEP_SIZE || verb == STEP_FLUSH) {
        keys = ((1U << SEQUENCE_NAMES) - 1) << (step->key - step->key % SEQUENCE_NAMES);
    }
    const bool clears = verb == STEP_SET || verb == STEP_DELETE || verb == STEP_FLUSH;
    link->keys |= keys;
    link->cleared_keys |= clears ? keys : 0;
    link->is_blind &= clears || verb == STEP_MOVE || verb == STEP_COPY;
    if (verb == STEP_COPY) {
        chains->copied_names |=
            1U << step->key % SEQUENCE_NAMES | 1U << step->other % SEQUENCE_NAMES;
    }
}

/* Whether it is a removal, pop or move that has found nothing to do. */
static bool is_idle_write(const struct chain_link *link)
{
    const struct sequence_command *command = &link->record.command;
    return command->step_count == 1 && command->steps[0].verb >= STEP_TAKE &&
           link->record.id_slot == 0 &&
           (bytes_equal(link->reply, bytes_of_text("0")) ||
            bytes_equal(link->reply, bytes_of_text("(nil)")));
}

/* Returns the answered repeat of a command without an answer; otherwise the command itself. */
static const struct sequence_record *answer_to(const struct sequence *sequence,
                                               const struct sequence_record *record)
{
    const struct sequence_record *end = sequence->records + sequence->count;
    for (const struct sequence_record *later = record + 1;
         record->id_slot != 0 && record->outcome != SEQUENCE_ANSWERED && later < end; later++) {
        if (later->id_slot == record->id_slot && later->outcome == SEQUENCE_ANSWERED) {
            return later;
        }
    }
    return record;
}

static void add_link(struct chains *chains,
                     const struct sequence *sequence,
                     const struct sequence_record *record)
{
    const bool is_answered = record->outcome == SEQUENCE_ANSWERED;
    struct chain_link link = {.record = *record,
                              .reply = bytes_of("", 0),
                              .deadline = is_answered ? record->ended_stamp : DEADLINE_NONE,
                              .writes = sequence_command_writes(&record->command),
                              .is_blind = true,
                              .may_skip = record->outcome == SEQUENCE_UNKNOWN};
    if (record->outcome == SEQUENCE_REFUSED || (!is_answered && !link.writes)) {
        return;
    }
    const struct sequence_record *answer = answer_to(sequence, record);
    if (answer->reply_size > 0) {
        link.reply =
            bytes_of(buf_bytes(&sequence->replies).data + answer->reply_from, answer->reply_size);
    }
    for (uint32_t i = 0; i < record->command.step_count; i++) {
        add_step(chains, &link, &record->command.steps[i]);
    }
    link.has_repeats_reply = answer != record;
    link.is_likely = link.has_repeats_reply && !link.is_blind;
    link.is_blind |= !is_answered && !link.has_repeats_reply;
    if (is_idle_write(&link)) {
        link.writes = false;
        link.is_blind = false;
        link.cleared_keys = 0;
    }
    struct chain *chain = &chains->all[record->command.connection];
    ARRAY_RESERVE(chain->links, chain->count, chain->capacity, 8);
    chain->links[chain->count++] = link;
    chains->link_count++;
}

/* Notes the tokens in one reply. */
static void add_witnesses(struct chains *chains,
                          struct witness witness,
                          uint32_t token_count,
                          struct sightings *by_token)
{
    const struct chain_link *link = &chains->all[witness.chain].links[witness.index];
    size_t at = link->has_repeats_reply ? link->reply.size : 0;
    uint32_t previous = 0;
    for (uint32_t token = next_token(link->reply, &at); token != 0 && token <= token_count;
         token = next_token(link->reply, &at)) {
        struct sightings *seen = &by_token[token];
        const bool is_adjacent =
            previous != 0 && (link->record.command.step_count == 1 ||
                              link->reply.data[at - SEQUENCE_TOKEN_SIZE - 1] == ';');
        if (is_adjacent && seen->preceding_token == 0) {
            seen->preceding_token = previous;
        }
        previous = token;
        seen->first_ended_stamp =
            (uint32_t)min_nonzero(seen->first_ended_stamp, link->record.ended_stamp);
        seen->last_sent_stamp = (uint32_t)max_u64(seen->last_sent_stamp, link->record.sent_stamp);
        /* A repeat's reply may be a stored one, whose tokens are long gone. */
        if (link->record.command.repeats != 0) {
            continue;
        }
        witness.next = chains->first_witnesses[token];
        ARRAY_RESERVE(chains->witnesses, chains->witness_count, chains->witness_capacity, 256);
        chains->witnesses[chains->witness_count++] = witness;
        chains->first_witnesses[token] = (uint32_t)chains->witness_count;
    }
}

/* Once a repeat was sent, a token does not tell which of the two attempts has stored it. */
static void apply_sightings(struct chain_link *link, const struct sightings *by_token)
{
    struct sequence_record *record = &link->record;
    for (uint32_t i = 0; i < record->command.step_count; i++) {
        struct sequence_step *step = &record->command.steps[i];
        const uint32_t stamp = by_token[step->token].first_ended_stamp;
        link->seen_until =
            (uint32_t)max_u64(link->seen_until, by_token[step->token].last_sent_stamp);
        if (step->verb == STEP_APPEND && record->outcome != SEQUENCE_ANSWERED &&
            record->command.step_count == 1) {
            link->preceding_token = by_token[step->token].preceding_token;
        }
        if (stamp == 0) {
            step->token = 0;
        } else if (record->id_slot == 0 || stamp < record->repeated_stamp) {
            link->may_skip = false;
            link->deadline = stamp < link->deadline ? stamp : link->deadline;
        }
    }
}

static void pass_deadlines_back(struct chain *chain)
{
    for (size_t i = chain->count; i > 1; i--) {
        const struct chain_link *next = &chain->links[i - 1];
        struct chain_link *link = &chain->links[i - 2];
        link->deadline = next->deadline < link->deadline ? next->deadline : link->deadline;
        /* Whoever saw the next write would probably have seen an append to the same key. */
        const bool is_missed = link->record.command.steps[0].verb == STEP_APPEND &&
                               link->seen_until == 0 && link->keys == next->keys;
        link->is_likely |= link->may_skip && !is_missed &&
                           next->record.outcome != SEQUENCE_ANSWERED &&
                           (chain_link_is_required(next) || next->is_likely);
    }
}

void chains_init(struct chains *chains, const struct sequence *sequence)
{
    const size_t token_end = (size_t)sequence->token_count + 1;
    *chains = (struct chains){.count = sequence->connection_count};
    chains->all = heap_alloc(((size_t)chains->count + 1) * sizeof *chains->all);
    chains->first_witnesses = heap_alloc(token_end * sizeof *chains->first_witnesses);
    for (size_t i = 0; i < sequence->count; i++) {
        add_link(chains, sequence, &sequence->records[i]);
    }
    struct sightings *by_token = heap_alloc(token_end * sizeof *by_token);
    for (uint32_t chain = 0; chain < chains->count; chain++) {
        for (uint32_t i = 0; i < chains->all[chain].count; i++) {
            add_witnesses(chains, (struct witness){.chain = chain, .index = i},
                          sequence->token_count, by_token);
        }
    }
    for (uint32_t chain = 0; chain < chains->count; chain++) {
        for (uint32_t i = 0; i < chains->all[chain].count; i++) {
            apply_sightings(&chains->all[chain].links[i], by_token);
        }
        pass_deadlines_back(&chains->all[chain]);
    }
    heap_free(by_token);
}

void chains_deinit(struct chains *chains)
{
    for (uint32_t i = 0; i < chains->count; i++) {
        heap_free(chains->all[i].links);
    }
    heap_free(chains->all);
    heap_free(chains->first_witnesses);
    heap_free(chains->witnesses);
}

bool chains_see_later(const struct chains *chains,
                      uint32_t chain,
                      uint32_t index,
                      const struct chain_link *write)
{
    const struct sequence_command *command = &write->record.command;
    for (uint32_t i = 0; i < command->step_count; i++) {
        for (uint32_t number = chains->first_witnesses[command->steps[i].token]; number != 0;
             number = chains->witnesses[number - 1].next) {
            const struct witness *witness = &chains->witnesses[number - 1];
            if (witness->chain == chain && witness->index > index) {
                return true;
            }
        }
    }
    return false;
}

bool chains_await_any(const struct chains *chains, const uint16_t *positions, struct bytes tokens)
{
    size_t at = 0;
    for (uint32_t token = next_token(tokens, &at); token != 0; token = next_token(tokens, &at)) {
        for (uint32_t number = chains->first_witnesses[token]; number != 0;
             number = chains->witnesses[number - 1].next) {
            const struct witness *witness = &chains->witnesses[number - 1];
            if (witness->index >= positions[witness->chain]) {
                return true;
            }
        }
    }
    return false;
}
