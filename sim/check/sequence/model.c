#include "sim/check/sequence/model.h"

#include "base/hash.h"
#include "base/os/heap_array.h"

struct stored_text {
    struct hash_entry entry; /* First, so that an entry is its text. */
    uint32_t number;
    size_t size;
    uint8_t data[];
};

void redis_model_deinit(struct redis_model *model)
{
    for (size_t i = 0; i < model->text_count; i++) {
        heap_free(model->texts[i]);
    }
    heap_free(model->texts);
    hash_table_deinit(&model->table);
    buf_deinit(&model->reply);
    buf_deinit(&model->removed);
    buf_deinit(&model->scratch);
}

/* ---- values ---- */

static struct bytes text_of(const struct redis_model *model, uint32_t number)
{
    return number == 0 ? bytes_of("", 0)
                       : bytes_of(model->texts[number - 1]->data, model->texts[number - 1]->size);
}

/* The empty text has the number 0. */
static uint32_t number_of(struct redis_model *model, struct bytes text)
{
    if (text.size == 0) {
        return 0;
    }
    const uint64_t hash = hash_bytes(text);
    for (const struct hash_entry *entry = hash_table_chain(&model->table, hash); entry != NULL;
         entry = entry->next) {
        const struct stored_text *known = (const struct stored_text *)entry;
        if (entry->hash == hash && bytes_equal(bytes_of(known->data, known->size), text)) {
            return known->number;
        }
    }
    struct stored_text *stored = heap_alloc(sizeof *stored + text.size);
    stored->size = text.size;
    memcpy(stored->data, text.data, text.size);
    hash_table_add(&model->table, &stored->entry, hash);
    ARRAY_RESERVE(model->texts, model->text_count, model->text_capacity, 256);
    model->texts[model->text_count++] = stored;
    stored->number = (uint32_t)model->text_count;
    return stored->number;
}

static bool has_copy(const struct redis_model *model,
                     const struct redis_state *state,
                     uint32_t key,
                     struct bytes token)
{
    for (uint32_t other = 0; other < SEQUENCE_KEYS; other++) {
        const struct bytes text = text_of(model, other != key ? state->values[other] : 0);
        if (memmem(text.data, text.size, token.data, token.size) != NULL) {
            return true;
        }
    }
    return false;
}

static void note_removed(struct redis_model *model,
                         const struct redis_state *state,
                         uint32_t key,
                         struct bytes tokens)
{
    const bool is_copied = (model->copied_names >> key % SEQUENCE_NAMES & 1) != 0;
    for (size_t at = 0; at < tokens.size; at += SEQUENCE_TOKEN_SIZE) {
        const struct bytes token = bytes_of(tokens.data + at, SEQUENCE_TOKEN_SIZE);
        if (!is_copied || !has_copy(model, state, key, token)) {
            buf_append(&model->removed, token);
        }
    }
}

static uint32_t count_keys(const struct redis_model *model,
                           const struct redis_state *state,
                           uint32_t key)
{
    return state->values[key] == 0 ? 0 : key % SEQUENCE_NAMES == SEQUENCE_WIDE ? model->width : 1;
}

/* Returns how many keys it has deleted. */
static uint32_t delete_key(struct redis_model *model, struct redis_state *state, uint32_t key)
{
    const uint32_t count = count_keys(model, state, key);
    note_removed(model, state, key, text_of(model, state->values[key]));
    state->values[key] = 0;
    return count;
}

static void append_text(struct redis_model *model, uint32_t *value, struct bytes text)
{
    buf_clear(&model->scratch);
    buf_append(&model->scratch, text_of(model, *value));
    buf_append(&model->scratch, text);
    *value = number_of(model, buf_bytes(&model->scratch));
}

static struct bytes print_token(uint32_t token, uint8_t text[SEQUENCE_TOKEN_SIZE])
{
    text[SEQUENCE_TOKEN_SIZE - 1] = ';';
    for (size_t i = SEQUENCE_TOKEN_SIZE - 1; i > 0; i--, token /= 10) {
        text[i - 1] = (uint8_t)('0' + token % 10);
    }
    return bytes_of(text, SEQUENCE_TOKEN_SIZE);
}

static void append_token(struct redis_model *model, uint32_t *value, uint32_t token)
{
    uint8_t text[SEQUENCE_TOKEN_SIZE];
    append_text(model, value, print_token(token, text));
}

bool redis_model_ends_with(const struct redis_model *model,
                           const struct redis_state *state,
                           uint32_t key,
                           uint32_t token)
{
    uint8_t text[SEQUENCE_TOKEN_SIZE];
    const struct bytes value = text_of(model, state->values[key]);
    return value.size >= sizeof text &&
           bytes_equal(bytes_of(value.data + value.size - sizeof text, sizeof text),
                       print_token(token, text));
}

/* Returns the element, which lasts as long as the model; it is empty if the list is. */
static struct bytes take_first(struct redis_model *model, uint32_t *list)
{
    const struct bytes text = text_of(model, *list);
    if (text.size == 0) {
        return text;
    }
    *list = number_of(model,
                      bytes_of(text.data + SEQUENCE_TOKEN_SIZE, text.size - SEQUENCE_TOKEN_SIZE));
    return bytes_of(text.data, SEQUENCE_TOKEN_SIZE);
}

/* ---- replies ---- */

static void reply_text(struct redis_model *model, struct bytes text)
{
    buf_append_text(&model->reply, buf_size(&model->reply) > 0 ? "," : "");
    buf_append(&model->reply, text.size > 0 ? text : bytes_of_text("(nil)"));
}

static void reply_number(struct redis_model *model, size_t number)
{
    uint8_t digits[20];
    reply_text(model, bytes_of(digits, bytes_from_int64((int64_t)number, digits)));
}

static void reply_value(struct redis_model *model, const struct redis_state *state, uint32_t key)
{
    const struct bytes text = text_of(model, state->values[key]);
    if (!sequence_is_list(key)) {
        reply_text(model, text);
        return;
    }
    for (size_t at = 0; at < text.size; at += SEQUENCE_TOKEN_SIZE) {
        reply_text(model, bytes_of(text.data + at, SEQUENCE_TOKEN_SIZE));
    }
}

static void reply_length(struct redis_model *model, const struct redis_state *state, uint32_t key)
{
    const size_t size = text_of(model, state->values[key]).size;
    reply_number(model, sequence_is_list(key) ? size / SEQUENCE_TOKEN_SIZE : size);
}

/* ---- steps ---- */

static void run_on_database(struct redis_model *model,
                            struct redis_state *state,
                            const struct sequence_step *step)
{
    const uint32_t first = step->key - step->key % SEQUENCE_NAMES;
    size_t sum = 0;
    for (uint32_t key = first; key < first + SEQUENCE_NAMES; key++) {
        sum += count_keys(model, state, key);
        if (step->verb == STEP_KEYS) {
            reply_number(model, count_keys(model, state, key));
        } else if (step->verb == STEP_FLUSH) {
            (void)delete_key(model, state, key); /* FLUSHDB does not count. */
        }
    }
    if (step->verb == STEP_SIZE) {
        reply_number(model, sum);
    } else if (step->verb == STEP_FLUSH) {
        reply_text(model, bytes_of_text("OK"));
    }
}

/* SET, GETSET and GETDEL. */
static void run_replace(struct redis_model *model,
                        struct redis_state *state,
                        const struct sequence_step *step)
{
    reply_text(model, step->verb == STEP_SET ? bytes_of_text("OK")
                                             : text_of(model, state->values[step->key]));
    (void)delete_key(model, state, step->key); /* These commands do not count. */
    if (step->verb != STEP_TAKE) {
        append_token(model, &state->values[step->key], step->token);
    }
}

static void run_pop(struct redis_model *model,
                    struct redis_state *state,
                    const struct sequence_step *step)
{
    const bool shifts = step->verb == STEP_SHIFT;
    const uint32_t key = shifts || state->values[step->key] != 0 ? step->key : step->other;
    const struct bytes element = take_first(model, &state->values[key]);
    reply_text(model, element);
    if (shifts) {
        append_text(model, &state->values[step->other], element);
    } else {
        note_removed(model, state, key, element);
    }
}

static void run_transfer(struct redis_model *model,
                         struct redis_state *state,
                         const struct sequence_step *step)
{
    const bool moves = step->verb == STEP_MOVE;
    const bool is_done =
        state->values[step->key] != 0 && (!moves || state->values[step->other] == 0);
    reply_number(model, is_done);
    if (is_done) {
        note_removed(model, state, step->other, text_of(model, state->values[step->other]));
        state->values[step->other] = state->values[step->key];
        state->values[step->key] = moves ? 0 : state->values[step->key];
    }
}

static void run_step(struct redis_model *model,
                     struct redis_state *state,
                     const struct sequence_step *step)
{
    switch (step->verb) {
    case STEP_READ: reply_value(model, state, step->key); return;
    case STEP_LENGTH: reply_length(model, state, step->key); return;
    case STEP_KEYS:
    case STEP_SIZE:
    case STEP_FLUSH: run_on_database(model, state, step); return;
    case STEP_SET:
    case STEP_SWAP:
    case STEP_TAKE: run_replace(model, state, step); return;
    case STEP_APPEND:
        append_token(model, &state->values[step->key], step->token);
        reply_length(model, state, step->key);
        return;
    case STEP_POP:
    case STEP_SHIFT: run_pop(model, state, step); return;
    case STEP_DELETE: {
        const uint32_t count = delete_key(model, state, step->key);
        reply_number(model, count + delete_key(model, state, step->other));
        return;
    }
    case STEP_MOVE:
    case STEP_COPY: run_transfer(model, state, step); return;
    }
}

void redis_model_run(struct redis_model *model,
                     struct redis_state *state,
                     const struct sequence_command *command,
                     uint32_t id_slot)
{
    buf_clear(&model->reply);
    buf_clear(&model->removed);
    if (id_slot != 0 && state->first_replies[id_slot - 1] != 0) {
        buf_append(&model->reply, text_of(model, state->first_replies[id_slot - 1]));
        return;
    }
    for (uint32_t i = 0; i < command->step_count; i++) {
        const size_t size = buf_size(&model->reply);
        run_step(model, state, &command->steps[i]);
        if (command->steps[i].is_silent) {
            buf_chop_to(&model->reply, size);
        }
    }
    if (id_slot != 0) { /* The reply to a write is never empty. */
        state->first_replies[id_slot - 1] = number_of(model, buf_bytes(&model->reply));
    }
}
