/* Draws the sequencers' pipelines. Each has a style, because a node treats a run of alike commands
 * differently from a mixture. */
#include "base/check.h"
#include "sim/workload/sequence/private.h"
#include "sim/world/world.h"

#include <stdio.h>

/* The first strings are registers, which are replaced and deleted. The other strings, and the
 * lists, are logs, which mostly grow. If logs often began anew, the length that an append returns
 * would fit at many places, and the search would lose its way. */
#define REGISTERS 3
/* Only the first registers are copied, because the search knows less about their tokens. */
#define COPIED_NAMES 2

enum style {
    STYLE_WRITES,   /* Plain writes whose replies are small. */
    STYLE_SETS,     /* SET and APPEND of strings. */
    STYLE_CROSSING, /* Appends to two keys in turn, which other clients take the other way round. */
    STYLE_READS,
    STYLE_PLAIN, /* Plain reads and writes. */
    STYLE_ANY,
    STYLE_RARE /* Like STYLE_ANY, but mostly the commands that are not plain. */
};

struct drawing {
    struct sequencer *client;
    struct prng *prng;
    uint32_t uses;
    enum style style;
    uint32_t base;           /* The first key of the current database. */
    uint32_t hot_percent;    /* How often a key is the first of its kind. */
    uint32_t switch_percent; /* How often a command changes the database. */
    uint32_t id_percent;
};

/* ---- steps ---- */

static uint32_t draw_among(struct drawing *drawing, uint32_t first, uint32_t count)
{
    const bool is_hot = prng_chance(drawing->prng, drawing->hot_percent, 100);
    return drawing->base + first + (is_hot ? 0 : (uint32_t)prng_below(drawing->prng, count));
}

static uint32_t draw_register(struct drawing *drawing)
{
    return draw_among(drawing, 0, REGISTERS);
}

static uint32_t draw_growing_string(struct drawing *drawing)
{
    return draw_among(drawing, REGISTERS, SEQUENCE_STRINGS - REGISTERS);
}

static uint32_t draw_list(struct drawing *drawing)
{
    return draw_among(drawing, SEQUENCE_STRINGS, SEQUENCE_LISTS);
}

static uint32_t draw_log(struct drawing *drawing)
{
    return prng_chance(drawing->prng, 2, 5) ? draw_growing_string(drawing) : draw_list(drawing);
}

/* A key to delete or move. */
static uint32_t draw_victim(struct drawing *drawing)
{
    return prng_chance(drawing->prng, 1, 12) ? draw_log(drawing) : draw_register(drawing);
}

static struct sequence_step *add_step(struct sequencer *client, enum step_verb verb, uint32_t key)
{
    struct sequence_command *command = &client->calls[client->call_count - 1].command;
    const bool stores = verb == STEP_SET || verb == STEP_SWAP || verb == STEP_APPEND;
    Q_CHECK(command->step_count < SEQUENCE_STEPS_MAX);
    struct sequence_step *step = &command->steps[command->step_count++];
    *step =
        (struct sequence_step){.verb = verb,
                               .key = key,
                               .other = key,
                               .token = stores ? sequence_new_token(&client->shared->history) : 0};
    return step;
}

static struct sequence_call *begin_call(struct sequencer *client, enum call_form form)
{
    Q_CHECK(client->call_count < SEQUENCER_DEPTH_MAX);
    client->calls[client->call_count] = (struct sequence_call){.form = form};
    return &client->calls[client->call_count++];
}

static void add_read(struct drawing *drawing)
{
    const enum step_verb verb = prng_chance(drawing->prng, 2, 3) ? STEP_READ : STEP_LENGTH;
    add_step(drawing->client, verb,
             prng_chance(drawing->prng, 1, 3) ? draw_register(drawing) : draw_log(drawing));
}

static void add_small_write(struct drawing *drawing)
{
    const uint64_t choice = prng_below(drawing->prng, 16);
    if (choice == 0) {
        add_step(drawing->client, STEP_DELETE, draw_victim(drawing));
    } else if (choice < 5) {
        add_step(drawing->client, STEP_SET, draw_register(drawing));
    } else {
        add_step(drawing->client, STEP_APPEND, draw_log(drawing));
    }
}

static void add_write(struct drawing *drawing)
{
    const uint64_t choice = prng_below(drawing->prng, (drawing->uses & USES_POPS) != 0 ? 10 : 6);
    if (choice < 6) {
        add_small_write(drawing);
    } else if (choice < 8) {
        add_step(drawing->client, STEP_POP, draw_list(drawing));
    } else {
        add_step(drawing->client, choice == 8 ? STEP_SWAP : STEP_TAKE, draw_register(drawing));
    }
}

/* What an HTTP batch of operations can do. */
static void add_operation(struct drawing *drawing)
{
    static const enum step_verb VERBS[] = {STEP_READ,   STEP_READ,   STEP_SET,
                                           STEP_APPEND, STEP_APPEND, STEP_DELETE};
    const enum step_verb verb = VERBS[prng_below(drawing->prng, sizeof VERBS / sizeof VERBS[0])];
    const bool grows =
        verb == STEP_APPEND || (verb == STEP_READ && prng_chance(drawing->prng, 1, 2));
    add_step(drawing->client, verb, grows ? draw_growing_string(drawing) : draw_register(drawing));
}

/* ---- commands that are not plain ---- */

static void read_strings(struct sequencer *client, uint32_t base)
{
    for (uint32_t i = 0; i < SEQUENCE_STRINGS; i++) {
        add_step(client, STEP_READ, base + i);
    }
}

static void draw_transaction(struct drawing *drawing)
{
    struct sequencer *client = drawing->client;
    const bool is_script = prng_chance(drawing->prng, 1, 2);
    begin_call(client, is_script ? CALL_SCRIPT : CALL_MULTI);
    for (uint64_t left = prng_between(drawing->prng, 2, 4); left > 0; left--) {
        if (client->is_http && !is_script) {
            add_operation(drawing);
        } else if (drawing->style == STYLE_READS || prng_chance(drawing->prng, 1, 3)) {
            add_read(drawing);
        } else {
            add_write(drawing);
        }
    }
}

static void draw_several(struct drawing *drawing)
{
    struct sequencer *client = drawing->client;
    const uint64_t choice = drawing->style == STYLE_READS ? 0 : prng_below(drawing->prng, 5);
    begin_call(client, choice < 3 ? CALL_SEVERAL : CALL_PLAIN);
    if (choice < 2) {
        read_strings(client, drawing->base);
    } else if (choice == 2) {
        add_step(client, STEP_SET, draw_register(drawing));
        add_step(client, STEP_SET, draw_register(drawing))->is_silent = true;
    } else {
        const uint32_t other = choice == 3 ? draw_victim(drawing) : draw_list(drawing);
        const uint32_t key = choice == 3 ? draw_register(drawing) : draw_list(drawing);
        add_step(client, choice == 3 ? STEP_DELETE : STEP_SHIFT, key)->other = other;
    }
}

static void draw_blocking(struct drawing *drawing)
{
    const uint64_t choice = prng_below(drawing->prng, 4);
    const uint32_t key = draw_list(drawing);
    const uint32_t other = choice < 2 ? draw_list(drawing) : key;
    begin_call(drawing->client, CALL_BLOCKING);
    add_step(drawing->client, choice == 0 ? STEP_SHIFT : STEP_POP, key)->other = other;
}

static void draw_transfer(struct drawing *drawing)
{
    const uint32_t target = SEQUENCE_NAMES - drawing->base;
    begin_call(drawing->client, CALL_PLAIN);
    if (prng_chance(drawing->prng, 1, 4)) {
        const uint32_t other = target + (uint32_t)prng_below(drawing->prng, COPIED_NAMES);
        add_step(drawing->client, STEP_COPY, draw_among(drawing, 0, COPIED_NAMES))->other = other;
    } else {
        const uint32_t key = draw_victim(drawing);
        add_step(drawing->client, STEP_MOVE, key)->other = target + key - drawing->base;
    }
}

/* Whether the current database has only the sequencers' keys. */
static bool owns_database(const struct drawing *drawing)
{
    return drawing->base != 0 || drawing->client->shared->world->options.sequence_focus;
}

static void draw_listing(struct drawing *drawing)
{
    struct sequencer *client = drawing->client;
    if (client->is_http && prng_chance(drawing->prng, 1, 2)) {
        begin_call(client, CALL_SNAPSHOT);
        add_step(client, STEP_KEYS, drawing->base);
        read_strings(client, drawing->base);
        return;
    }
    const bool counts = owns_database(drawing) && prng_chance(drawing->prng, 1, 2);
    begin_call(client, CALL_PLAIN);
    add_step(client, counts ? STEP_SIZE : STEP_KEYS, drawing->base);
}

static void draw_flush(struct drawing *drawing)
{
    struct sequencer *client = drawing->client;
    const bool is_all =
        client->shared->world->options.sequence_focus && prng_chance(drawing->prng, 2, 3);
    begin_call(client, is_all ? CALL_SEVERAL : CALL_PLAIN);
    add_step(client, STEP_FLUSH, drawing->base);
    if (is_all) {
        add_step(client, STEP_FLUSH, SEQUENCE_NAMES - drawing->base)->is_silent = true;
    }
}

static void read_wide(struct sequencer *client, uint32_t base)
{
    for (int i = 0; i < 4; i++) {
        add_step(client, STEP_READ, base + SEQUENCE_WIDE);
    }
}

static void draw_wide(struct drawing *drawing)
{
    const uint64_t choice = drawing->style == STYLE_READS ? 2 : prng_below(drawing->prng, 4);
    begin_call(drawing->client, choice == 0 ? CALL_PLAIN : CALL_SEVERAL);
    if (choice < 2) {
        add_step(drawing->client, choice == 0 ? STEP_DELETE : STEP_SET,
                 drawing->base + SEQUENCE_WIDE);
    } else {
        read_wide(drawing->client, drawing->base);
    }
}

/* Returns false if it has drawn a kind of command that the run or the pipeline does not use. */
static bool draw_rare(struct drawing *drawing)
{
    static const struct {
        void (*draw)(struct drawing *drawing);
        uint32_t needs;
        bool may_read;
    } KINDS[] = {{draw_transaction, USES_TRANSACTIONS, true},
                 {draw_transaction, USES_TRANSACTIONS, false},
                 {draw_several, USES_TRANSACTIONS, true},
                 {draw_several, USES_TRANSACTIONS, true},
                 {draw_blocking, USES_BLOCKING, false},
                 {draw_transfer, USES_TRANSFERS | USES_DATABASES, false},
                 {draw_transfer, USES_TRANSFERS | USES_DATABASES, false},
                 {draw_listing, USES_LISTINGS, true},
                 {draw_listing, USES_LISTINGS, true},
                 {draw_flush, USES_FLUSH, false},
                 {draw_wide, USES_WIDE, true}};
    const size_t kind = (size_t)prng_below(drawing->prng, sizeof KINDS / sizeof KINDS[0]);
    if ((drawing->uses & KINDS[kind].needs) != KINDS[kind].needs ||
        (drawing->style == STYLE_READS && !KINDS[kind].may_read) ||
        (KINDS[kind].needs == USES_FLUSH &&
         (!owns_database(drawing) || prng_chance(drawing->prng, 1, 2)))) {
        return false;
    }
    KINDS[kind].draw(drawing);
    return true;
}

/* ---- pipelines ---- */

static void draw_call(struct drawing *drawing)
{
    struct sequencer *client = drawing->client;
    const enum style style = drawing->style;
    const uint64_t rare_of_8 = style == STYLE_RARE ? 7 : style == STYLE_ANY ? 3 : 1;
    if ((style >= STYLE_ANY || style == STYLE_READS) && prng_chance(drawing->prng, rare_of_8, 8) &&
        draw_rare(drawing)) {
        return;
    }
    begin_call(client, CALL_PLAIN);
    if (style == STYLE_WRITES) {
        add_small_write(drawing);
    } else if (style == STYLE_SETS) {
        const bool sets = prng_chance(drawing->prng, 1, 2);
        add_step(client, sets ? STEP_SET : STEP_APPEND,
                 sets ? draw_register(drawing) : draw_growing_string(drawing));
    } else if (style == STYLE_CROSSING) {
        const bool is_first = (client->call_count + client->actor->number) % 2 == 0;
        add_step(client, STEP_APPEND,
                 drawing->base + (is_first ? REGISTERS + 1 : SEQUENCE_STRINGS + 1));
    } else if (style == STYLE_PLAIN && client->is_http) {
        add_operation(drawing);
    } else if (style == STYLE_READS || prng_chance(drawing->prng, 2, 5)) {
        add_read(drawing);
    } else {
        add_write(drawing);
    }
}

static void draw_request_id(struct drawing *drawing, struct sequence_call *call)
{
    struct sequencers *shared = drawing->client->shared;
    if (call->form != CALL_BLOCKING && sequence_command_writes(&call->command) &&
        call->command.steps[0].verb < STEP_MOVE &&
        prng_chance(drawing->prng, drawing->id_percent, 100)) {
        (void)snprintf(call->request_id, sizeof call->request_id, "%llu-s%u",
                       (unsigned long long)(SIM_WALL_BASE_MS + shared->world->now_us / MILLISECOND),
                       ++shared->id_count);
    }
}

static uint32_t draw_percent(struct prng *prng, uint32_t low, uint32_t high)
{
    const uint64_t choice = prng_below(prng, 4);
    return choice < 2 ? 0 : choice == 2 ? low : high;
}

static const struct node_context *node_of(const struct sequencer *client)
{
    return client->shared->world->hosts[client->actor->connection.host].node->ctx;
}

static struct drawing begin_drawing(struct sequencer *client)
{
    static const enum style STYLES[] = {STYLE_WRITES, STYLE_WRITES, STYLE_SETS,  STYLE_CROSSING,
                                        STYLE_READS,  STYLE_READS,  STYLE_PLAIN, STYLE_PLAIN,
                                        STYLE_ANY,    STYLE_ANY,    STYLE_RARE};
    struct prng *prng = &client->actor->prng;
    struct drawing drawing = {.client = client, .prng = prng, .uses = client->shared->uses};
    if (client->is_http) {
        drawing.uses &= ~(uint32_t)(USES_BLOCKING | USES_IDS);
    }
    /* A listing of one moment needs a message that the previous release lacks. */
    if (!node_has_version(node_of(client), CLUSTER_VERSION_8)) {
        drawing.uses &= ~(uint32_t)USES_LISTINGS;
    }
    drawing.style = STYLES[prng_below(prng, sizeof STYLES / sizeof STYLES[0])];
    drawing.hot_percent = draw_percent(prng, 30, 70);
    if ((drawing.uses & USES_DATABASES) != 0) {
        drawing.base = prng_chance(prng, 1, 4) ? SEQUENCE_NAMES : 0;
        drawing.switch_percent = draw_percent(prng, 10, 50);
    }
    if ((drawing.uses & USES_IDS) != 0) {
        drawing.id_percent = draw_percent(prng, 25, 100);
    }
    return drawing;
}

/* Like a real client, it looks at the keys after a doubt. That also spares the search long
 * detours. */
static void draw_survey(struct sequencer *client)
{
    const uint32_t end =
        (client->shared->uses & USES_DATABASES) != 0 ? SEQUENCE_KEYS : SEQUENCE_NAMES;
    for (uint32_t key = 0; key < end;) {
        key = sequencer_draw_reading(client, key);
    }
}

static void draw_for_shard_order(struct drawing *drawing, uint32_t depth)
{
    const uint64_t reads_of_4 = drawing->style == STYLE_READS ? 4 : drawing->style > STYLE_READS;
    for (uint32_t i = 0; i < depth; i++) {
        const enum step_verb verb =
            prng_chance(drawing->prng, reads_of_4, 4) ? STEP_READ : STEP_APPEND;
        begin_call(drawing->client, CALL_PLAIN);
        add_step(drawing->client, verb,
                 SHARD_ORDER_FIRST_KEY + (uint32_t)prng_below(drawing->prng, SHARD_ORDER_KEYS));
    }
}

void sequencer_draw_pipeline(struct sequencer *client)
{
    static const uint32_t DEPTHS[] = {1, 2, 3, 4, 6, 8, 12, 16, 24, SEQUENCER_DEPTH_MAX};
    struct sequencers *shared = client->shared;
    struct drawing drawing = begin_drawing(client);
    const uint32_t depth = DEPTHS[prng_below(drawing.prng, sizeof DEPTHS / sizeof DEPTHS[0])];
    if (client->orders_by_shard) {
        draw_for_shard_order(&drawing, depth);
        return;
    }
    if (shared->has_new_doubt && prng_chance(drawing.prng, 1, 2)) {
        shared->has_new_doubt = false;
        draw_survey(client);
        return;
    }
    const uint32_t repeat_at = (uint32_t)prng_below(drawing.prng, depth);
    for (uint32_t i = 0; i < depth; i++) {
        if (i == repeat_at && client->to_repeat.number != 0 && !client->is_http &&
            shared->history.repeat_count < SEQUENCE_REPEATS_MAX) {
            struct sequence_call *call = begin_call(client, CALL_PLAIN);
            *call = client->to_repeat;
            call->command.repeats = call->number;
            client->to_repeat.number = 0;
            continue;
        }
        draw_call(&drawing);
        draw_request_id(&drawing, &client->calls[i]);
        if (prng_chance(drawing.prng, drawing.switch_percent, 100)) {
            drawing.base = SEQUENCE_NAMES - drawing.base;
        }
    }
}

uint32_t sequencer_draw_reading(struct sequencer *client, uint32_t key)
{
    const uint32_t name = key % SEQUENCE_NAMES;
    begin_call(client, sequence_is_list(key) ? CALL_PLAIN : CALL_SEVERAL);
    if (name < SEQUENCE_STRINGS) {
        read_strings(client, key);
        return key + SEQUENCE_STRINGS;
    }
    if (name == SEQUENCE_WIDE) {
        read_wide(client, key - name);
    } else {
        add_step(client, STEP_READ, key);
    }
    return key + 1;
}
