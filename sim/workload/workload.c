#include "sim/workload/workload.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "core/cluster/slot.h"
#include "db/machine/machine.h"
#include "sim/workload/expiring.h"
#include "sim/workload/no_ops.h"
#include "sim/workload/versions.h"

#include <stdio.h>

/* Used only to spread keys over the shards. The node decides where a key really belongs. */
static uint32_t shard_of(const char *key, uint32_t shards)
{
    return slot_of_key(bytes_of_text(key)) * shards / SLOT_COUNT;
}

/* Appends a hash tag that puts the key into that shard. */
static void add_tag(char key[WORKLOAD_KEY_SIZE], uint32_t shard, uint32_t shards)
{
    const size_t size = strlen(key);
    for (unsigned tag = 0; tag < 26 * 26; tag++) {
        (void)snprintf(key + size, WORKLOAD_KEY_SIZE - size, "{%c%c}", (char)('a' + tag / 26),
                       (char)('a' + tag % 26));
        if (shard_of(key, shards) == shard) {
            return;
        }
    }
}

static void name_keys(struct workload *workload, uint32_t shards)
{
    const uint32_t count = workload->keys_per_class;
    for (uint32_t class = 0; class < workload->class_count; class ++) {
        for (uint32_t number = 0; number < count; number++) {
            char *key = workload->keys[class][number];
            (void)snprintf(key, WORKLOAD_KEY_SIZE, "%c%u", "ralct"[class], number % 10);
            if (shards > 1) {
                add_tag(key, (class * count + number) % shards, shards);
            }
        }
    }
}

void workload_init(struct workload *workload, uint64_t seed, const struct sim_options *options)
{
    Q_CHECK(options->keys_per_class > 0 && options->keys_per_class <= WORKLOAD_KEYS_MAX);
    memset(workload, 0, sizeof *workload);
    prng_init(&workload->prng, seed);
    workload->keys_per_class = options->keys_per_class;
    workload->padding_max = options->value_padding_max;
    workload->filler_size = options->filler_size;
    workload->filler_ttl_ms = options->purge_max > 0 ? options->ttl_max_ms : 0;
    workload->odd_percent = options->odd_percent;
    workload->odd_more = options->odd_more;
    workload->many_percent = options->many_percent;
    workload->ids_lag = options->ids_lag;
    workload->no_ops = options->no_ops;
    workload->has_wrappers = options->no_ops;
    workload->ttl_max_ms = options->ttl_max_ms;
    workload->class_count = options->ttl_max_ms > 0 ? WORKLOAD_CLASSES : WORKLOAD_CLASSES - 1;
    name_keys(workload, options->shard_count);
    workload->id_percent = (uint32_t)(prng_below(&workload->prng, 4) * 30);
    if (options->id_percent > 0) {
        workload->id_percent = options->id_percent;
    }
    workload->local_percent = (uint32_t)(prng_below(&workload->prng, 3) * 15);
    for (size_t i = 0; i < workload->class_count; i++) {
        workload->class_weight[i] = (uint32_t)prng_between(&workload->prng, 1, 4);
    }
    workload->class_weight[KEY_REGISTER] += options->no_ops ? 2 : 0;
    workload->ttl_read_percent = 40;
    if (options->fading) {
        workload->class_weight[KEY_EXPIRING] = 60;
        workload->ttl_read_percent = 90;
    }
}

void workload_deinit(struct workload *workload)
{
    heap_free(workload->owners);
}

/* Returns the next unique number, and records the register that it belongs to (255 = none). */
static uint64_t next_unique(struct workload *workload, uint8_t owner)
{
    if (workload->unique == workload->owner_capacity) {
        workload->owner_capacity =
            workload->owner_capacity == 0 ? 256 : workload->owner_capacity * 2;
        workload->owners = heap_realloc(workload->owners, workload->owner_capacity);
    }
    workload->owners[workload->unique] = owner;
    return workload->unique++;
}

static void set_key(const struct workload *workload, struct operation *operation)
{
    memcpy(operation->key, workload->keys[operation->class][operation->key_number],
           sizeof operation->key);
}

static enum key_class draw_class(struct workload *workload)
{
    uint32_t sum = 0;
    for (size_t i = 0; i < workload->class_count; i++) {
        sum += workload->class_weight[i];
    }
    uint32_t at = (uint32_t)prng_below(&workload->prng, sum);
    for (size_t i = 0; i < workload->class_count; i++) {
        if (at < workload->class_weight[i]) {
            return (enum key_class)i;
        }
        at -= workload->class_weight[i];
    }
    return KEY_REGISTER;
}

/* Draws a unique value: "v<number>." and padding. It contains no ',' and is no prefix of another
 * value. */
static void draw_value(struct workload *workload, struct operation *operation)
{
    const bool is_register = operation->class == KEY_REGISTER;
    const bool is_owned = is_register || operation->class == KEY_EXPIRING;
    const uint32_t key = operation->class * workload->keys_per_class + operation->key_number;
    const uint64_t number = next_unique(workload, is_owned ? (uint8_t)key : 255);
    const int size = snprintf(operation->argument, sizeof operation->argument, "v%llu.",
                              (unsigned long long)number);
    size_t padding = 0;
    if (is_register && workload->padding_max > 0) {
        padding = (size_t)prng_below(&workload->prng, (uint64_t)workload->padding_max + 1);
    }
    Q_CHECK((size_t)size + padding < sizeof operation->argument);
    memset(operation->argument + size, 'x', padding);
    operation->argument_size = (size_t)size + padding;
}

/* Fills in the value that a SET of a register writes and, for SET IFEQ, the value that it
 * expects. */
static void draw_set(struct workload *workload, struct operation *out)
{
    const uint32_t number = out->key_number + (out->class == KEY_EXPIRING ? WORKLOAD_KEYS_MAX : 0);
    if (out->kind == HISTORY_CAS) {
        out->expected_size = workload->recent_size[number];
        memcpy(out->expected, workload->recent[number], out->expected_size);
        if (out->expected_size == 0) {
            out->kind = HISTORY_WRITE;
        }
    }
    if (out->kind == HISTORY_WRITE || out->kind == HISTORY_CAS || out->kind == HISTORY_ADD) {
        draw_value(workload, out);
        workload->recent_size[number] = out->argument_size;
        memcpy(workload->recent[number], out->argument, out->argument_size);
    }
}

static void draw_register(struct workload *workload, struct operation *out)
{
    const uint64_t at = prng_below(&workload->prng, 10);
    out->kind = at < 4 ? HISTORY_READ : at < 7 ? HISTORY_WRITE : HISTORY_CAS;
    if (at == 9) {
        out->kind = HISTORY_DELETE;
    }
    if (workload->no_ops) {
        out->kind = no_ops_draw_kind(&workload->prng);
    }
    draw_set(workload, out);
    versions_draw(workload, out);
}

static void draw_expiring(struct workload *workload, struct operation *out)
{
    expiring_draw(&workload->prng, workload->ttl_max_ms, workload->ttl_read_percent, out);
    if (operation_is_checked(out)) {
        draw_set(workload, out);
    }
}

static void draw_other(struct workload *workload, struct operation *out)
{
    const bool reads = prng_chance(&workload->prng, 1, 3);
    if (out->class == KEY_STRING) {
        out->kind = reads ? HISTORY_READ : HISTORY_APPEND;
    } else if (out->class == KEY_LIST) {
        out->kind = reads ? HISTORY_RANGE : HISTORY_PUSH;
    } else {
        out->kind = reads ? HISTORY_READ : HISTORY_INCR;
    }
    if (out->kind == HISTORY_APPEND || out->kind == HISTORY_PUSH) {
        draw_value(workload, out);
    }
    if (out->kind == HISTORY_INCR) {
        out->argument_size = bytes_from_int64((int64_t)prng_between(&workload->prng, 1, 9),
                                              (uint8_t *)out->argument);
    }
}

static void draw_filler(struct workload *workload, struct operation *out)
{
    out->kind = HISTORY_WRITE;
    out->filler_size = workload->filler_size;
    if (workload->filler_ttl_ms > 0) {
        out->form = FORM_PX;
        out->ttl_ms = workload->filler_ttl_ms;
    }
    (void)snprintf(out->key, sizeof out->key, "f%u",
                   (unsigned)prng_below(&workload->prng, WORKLOAD_FILLER_KEYS));
    draw_value(workload, out);
}

/* ---- several keys at once ---- */

struct place {
    enum key_class class;
    uint32_t number;
};

/* Lists the keys that a reading or writing command may use, in random order, and returns their
 * number. */
static size_t draw_places(struct workload *workload, bool writes, struct place *out)
{
    size_t count = 0;
    for (uint32_t class = 0; class < workload->class_count; class ++) {
        const bool fits = writes ? class == KEY_REGISTER : class != KEY_LIST;
        for (uint32_t number = 0; fits && number < workload->keys_per_class; number++) {
            out[count++] = (struct place){.class = (enum key_class) class, .number = number};
        }
    }
    for (size_t i = count; i > 1; i--) {
        const size_t other = (size_t)prng_below(&workload->prng, i);
        const struct place moved = out[i - 1];
        out[i - 1] = out[other];
        out[other] = moved;
    }
    return count;
}

static void draw_part_value(struct workload *workload, uint32_t number, struct multi_key_part *part)
{
    const int size = snprintf(part->value, sizeof part->value, "v%llu.",
                              (unsigned long long)next_unique(workload, (uint8_t)number));
    workload->recent_size[number] = (size_t)size;
    memcpy(workload->recent[number], part->value, (size_t)size);
}

static void draw_many(struct workload *workload, struct operation *out)
{
    static const enum multi_key_kind KINDS[] = {MULTI_KEY_GET, MULTI_KEY_GET,   MULTI_KEY_GET,
                                                MULTI_KEY_SET, MULTI_KEY_SET,   MULTI_KEY_SET,
                                                MULTI_KEY_DEL, MULTI_KEY_EXISTS};
    struct place places[WORKLOAD_CLASSES * WORKLOAD_KEYS_MAX] = {{0}};
    struct multi_key *many = &out->many;
    many->kind = KINDS[prng_below(&workload->prng, sizeof KINDS / sizeof KINDS[0])];
    const size_t there = draw_places(workload, multi_key_writes(many), places);
    const size_t most = there < MULTI_KEY_KEYS_MAX ? there : MULTI_KEY_KEYS_MAX;
    many->count = most < 2 ? most : (size_t)prng_between(&workload->prng, 2, most);
    for (size_t i = 0; i < many->count; i++) {
        struct multi_key_part *part = &many->parts[i];
        memcpy(part->key, workload->keys[places[i].class][places[i].number], sizeof part->key);
        if (many->kind == MULTI_KEY_SET) {
            draw_part_value(workload, places[i].number, part);
        }
    }
    out->kind = multi_key_part_kind(many);
}

/* Draws the time in a request id: correct, or wrong by about as much as the state machine
 * tolerates. */
static uint64_t draw_id_time(struct workload *workload, uint64_t wall_ms)
{
    if (!workload->ids_lag || prng_chance(&workload->prng, 7, 8)) {
        return wall_ms;
    }
    return prng_chance(&workload->prng, 1, 2)
               ? wall_ms + prng_between(&workload->prng, ID_AHEAD_MS / 2, ID_AHEAD_MS * 2)
               : wall_ms - ID_KEEP_MS + prng_below(&workload->prng, 20000) - 2000;
}

static void draw_id(struct workload *workload,
                    struct operation *out,
                    uint32_t client,
                    uint64_t wall_ms)
{
    (void)snprintf(out->request_id, sizeof out->request_id, "%llu-c%u-%llu",
                   (unsigned long long)draw_id_time(workload, wall_ms), client,
                   (unsigned long long)next_unique(workload, 255));
}

static void draw_local(struct workload *workload, struct operation *out)
{
    out->is_local = prng_chance(&workload->prng, workload->local_percent, 100);
    if (out->is_local && prng_chance(&workload->prng, 1, 3)) {
        out->max_stale_ms = (uint32_t)prng_between(&workload->prng, 1, 1000);
    }
}

void workload_draw(struct workload *workload,
                   struct operation *out,
                   uint32_t client,
                   uint64_t wall_ms)
{
    memset(out, 0, offsetof(struct operation, argument));
    if (workload->filler_size > 0 && prng_chance(&workload->prng, 1, 8)) {
        draw_filler(workload, out);
        return;
    }
    if (prng_chance(&workload->prng, workload->odd_percent, 100)) {
        out->edge_case = edge_case_draw(&workload->prng, workload->odd_more);
        return;
    }
    if (workload->many_percent > 0 && prng_chance(&workload->prng, workload->many_percent, 100)) {
        draw_many(workload, out);
        if (multi_key_writes(&out->many) &&
            prng_chance(&workload->prng, workload->id_percent, 100)) {
            draw_id(workload, out, client, wall_ms);
        }
        return;
    }
    out->class = draw_class(workload);
    out->key_number = (uint32_t)prng_below(&workload->prng, workload->keys_per_class);
    set_key(workload, out);
    if (out->class == KEY_REGISTER) {
        draw_register(workload, out);
    } else if (out->class == KEY_EXPIRING) {
        draw_expiring(workload, out);
    } else {
        draw_other(workload, out);
    }
    const bool reads = out->kind == HISTORY_READ || out->kind == HISTORY_RANGE;
    /* Increments of unknown outcome are the slowest to check for linearizability, so most get a
     * request id and are retried until their outcome is known. */
    const uint32_t id_percent = out->kind == HISTORY_INCR ? 95 : workload->id_percent;
    if (reads && out->form != FORM_LOOK) {
        draw_local(workload, out);
    } else if (!reads && prng_chance(&workload->prng, id_percent, 100)) {
        draw_id(workload, out, client, wall_ms);
    }
    /* Deletions of unknown outcome can explain many a stale lock, but no stale key that grows. */
    if (workload->has_wrappers &&
        (reads || out->class == KEY_REGISTER || out->class == KEY_EXPIRING)) {
        no_ops_draw_shape(&workload->prng, out);
    }
}

uint32_t workload_key_count(const struct workload *workload)
{
    return workload->keys_per_class * workload->class_count;
}

void workload_closing(const struct workload *workload, struct operation *out, uint32_t key)
{
    memset(out, 0, offsetof(struct operation, argument));
    out->class = (enum key_class)(key / workload->keys_per_class);
    out->key_number = key % workload->keys_per_class;
    out->kind = out->class == KEY_LIST ? HISTORY_RANGE : HISTORY_READ;
    out->is_closing = true;
    set_key(workload, out);
}

uint32_t workload_key(const struct workload *workload, const char *key)
{
    static const char LETTERS[] = "ralct";
    const char *letter = strchr(LETTERS, key[0]);
    Q_CHECK(letter != NULL && key[1] >= '0' && key[1] <= '9');
    return (uint32_t)(letter - LETTERS) * workload->keys_per_class + (uint32_t)(key[1] - '0');
}

bool workload_wrote(const struct workload *workload, const char *key, struct bytes value)
{
    uint64_t number = 0;
    size_t at = 1;
    while (at < value.size && at < 18 && value.data[at] >= '0' && value.data[at] <= '9') {
        number = number * 10 + (uint64_t)(value.data[at] - '0');
        at++;
    }
    return at > 1 && at < value.size && value.data[0] == 'v' && value.data[at] == '.' &&
           number < workload->unique && workload->owners[number] == workload_key(workload, key);
}

/* ---- RESP ---- */

static void add_bulk(struct buf *out, struct bytes bytes)
{
    buf_append_format(out, "$%zu\r\n", bytes.size);
    buf_append(out, bytes);
    buf_append_text(out, "\r\n");
}

static void add_text(struct buf *out, const char *text)
{
    add_bulk(out, bytes_of_text(text));
}

/* The unique value, repeated up to the size wanted. */
static void add_filler(struct buf *out, const struct operation *operation)
{
    const size_t count = operation->filler_size / operation->argument_size + 1;
    buf_append_format(out, "$%zu\r\n", count * operation->argument_size);
    for (size_t i = 0; i < count; i++) {
        buf_append(out, bytes_of(operation->argument, operation->argument_size));
    }
    buf_append_text(out, "\r\n");
}

struct form {
    const char *command;
    size_t words; /* Words after the key that the form always has. */
};

static struct form form_of(const struct operation *operation)
{
    if (operation->is_dropped) {
        return (struct form){"LLEN", 0};
    }
    switch (operation->form) {
    case FORM_EXPIRE_GT:
    case FORM_EXPIRE: return (struct form){"PEXPIRE", 0};
    case FORM_PERSIST: return (struct form){"PERSIST", 0};
    case FORM_PUSH: return (struct form){"RPUSH", 0};
    case FORM_POP: return (struct form){"LPOP", 0};
    case FORM_CROWD: return (struct form){"SET", 0};
    case FORM_LOOK: return (struct form){"GET", 0};
    case FORM_PLAIN:
    case FORM_PX:
    case FORM_PXAT:
    case FORM_KEEP: break;
    }
    switch (operation->kind) {
    case HISTORY_READ: return (struct form){"GET", 0};
    case HISTORY_WRITE: return (struct form){"SET", 1};
    case HISTORY_CAS: return (struct form){"SET", 3};
    case HISTORY_DELETE: return (struct form){"DEL", 0};
    case HISTORY_APPEND: return (struct form){"APPEND", 1};
    case HISTORY_PUSH: return (struct form){"RPUSH", 1};
    case HISTORY_RANGE: return (struct form){"LRANGE", 2};
    case HISTORY_INCR: return (struct form){"INCRBY", 1};
    case HISTORY_ADD: return (struct form){"SET", 1};
    case HISTORY_EXPIRY: break;
    }
    return (struct form){"?", 0};
}

static void add_level(struct buf *out, const struct operation *operation)
{
    add_text(out, "LEVEL");
    add_text(out, "local");
    if (operation->max_stale_ms > 0) {
        uint8_t digits[20];
        add_text(out, "MAXSTALE");
        add_bulk(out, bytes_of(digits, bytes_from_int64(operation->max_stale_ms, digits)));
    }
}

/* A write that no operation uses, and that changes nothing. */
static void encode_reuse(const struct operation *operation, struct buf *out)
{
    buf_append_text(out, "*6\r\n");
    add_text(out, "SETRANGE");
    add_text(out, operation->key);
    add_text(out, "0");
    add_text(out, "");
    add_text(out, "REQID");
    add_text(out, operation->request_id);
}

/* Begins a command that has `words` more words after its key. */
static void add_command_and_key(struct buf *out, const struct operation *operation, size_t words)
{
    const char *command = form_of(operation).command;
    const bool is_script = operation->wrapper == WRAPPER_SCRIPT;
    /* EXEC takes the request id of a transaction. */
    const bool has_id = operation->request_id[0] != '\0' && operation->wrapper != WRAPPER_MULTI;
    buf_append_format(out, "*%zu\r\n", (has_id ? 3U : 0U) + (is_script ? 5U : 2U) + words);
    if (has_id) {
        add_text(out, "Q.WITH");
        add_text(out, "REQID");
        add_text(out, operation->request_id);
    }
    if (!is_script) {
        add_text(out, command);
        add_text(out, operation->key);
        return;
    }
    add_text(out, "EVAL");
    add_text(out, NO_OPS_SCRIPT);
    add_text(out, "1");
    add_text(out, operation->key);
    add_text(out, command);
}

void operation_encode(const struct operation *operation, struct buf *out)
{
    if (operation->reuses_id) {
        encode_reuse(operation, out);
        return;
    }
    if (operation->edge_case > 0) {
        edge_case_encode(operation->edge_case, out);
        return;
    }
    if (operation->many.kind != MULTI_KEY_NONE) {
        multi_key_encode(&operation->many, operation->request_id, out);
        return;
    }
    if (operation->tally != KEY_AUDIT_NONE) {
        key_audit_encode(operation, out);
        return;
    }
    if (operation->asks_outcome) {
        buf_append_text(out, "*3\r\n");
        add_text(out, "Q.OUTCOME");
        add_text(out, operation->key);
        add_text(out, operation->request_id);
        return;
    }
    const struct form form = form_of(operation);
    add_command_and_key(out, operation,
                        form.words + expiring_words(operation) + (operation->is_local ? 2 : 0) +
                            (operation->max_stale_ms > 0 ? 2 : 0) +
                            (operation->asks_version ? 1 : 0));
    if (operation->kind == HISTORY_RANGE) {
        add_text(out, "0");
        add_text(out, "-1");
    } else if (operation->filler_size > 0) {
        add_filler(out, operation);
    } else if (form.words > 0) {
        add_bulk(out, bytes_of(operation->argument, operation->argument_size));
    }
    if (operation->version[0] != '\0') {
        add_text(out, "IFVERSION");
        add_text(out, operation->version);
    } else if (operation->kind == HISTORY_CAS) {
        add_text(out, "IFEQ");
        add_bulk(out, bytes_of(operation->expected, operation->expected_size));
    }
    expiring_encode(operation, out);
    if (operation->is_local) {
        add_level(out, operation);
    }
    if (operation->asks_version) {
        add_text(out, "WITHMETA");
    }
}

/* ---- answers ---- */

static bool starts_with(struct bytes text, const char *prefix)
{
    const size_t size = strlen(prefix);
    return text.size >= size && memcmp(text.data, prefix, size) == 0;
}

static bool contains_text(struct bytes text, const char *words)
{
    return memmem(text.data, text.size, words, strlen(words)) != NULL;
}

static bool answer_error(struct bytes text, struct answer *out)
{
    /* Errors that promise the operation has not happened and never will. */
    static const char *const PROMISES[] = {"CLUSTERDOWN ", "BUSY ",    "TRYAGAIN ", "NOREPLICAS ",
                                           "LOADING ",     "STOPPED ", "STALE "};
    if (starts_with(text, "OUTCOMEUNKNOWN")) {
        out->outcome = HISTORY_UNKNOWN;
        out->expired = contains_text(text, "(REQIDEXPIRED ");
        return true;
    }
    out->outcome = HISTORY_FAILED;
    out->expired = starts_with(text, "REQIDEXPIRED");
    /* The Q.OUTCOME reply that withdrew the id was lost. */
    out->is_never = starts_with(text, "WITHDRAWN");
    for (size_t i = 0; i < sizeof PROMISES / sizeof PROMISES[0]; i++) {
        if (starts_with(text, PROMISES[i])) {
            return true;
        }
    }
    return out->expired || out->is_never;
}

/* Interprets replies to the unrecorded commands on expiring lists and on expiry times. */
static bool unchecked_answer(const struct operation *operation,
                             const struct resp_reply *reply,
                             struct answer *out)
{
    const enum resp_kind kind = reply->kind;
    if (operation->form == FORM_POP || operation->form == FORM_LOOK) {
        return kind == RESP_BULK || kind == RESP_NIL;
    }
    if (operation->form == FORM_CROWD) {
        return kind == RESP_STATUS;
    }
    out->result = bytes_of(out->digits, bytes_from_int64(reply->integer, out->digits));
    return kind == RESP_INTEGER;
}

static bool outcome_answer(const struct resp_reply *reply, struct answer *out)
{
    const bool is_done = starts_with(reply->text, "done,");
    out->is_never = starts_with(reply->text, "never,");
    out->expired = starts_with(reply->text, "expired,");
    /* A request that is done stays UNKNOWN here, so that it is repeated to get its reply. */
    out->outcome = out->is_never ? HISTORY_FAILED : HISTORY_UNKNOWN;
    return reply->kind == RESP_ARRAY && (is_done || out->is_never || out->expired);
}

bool operation_answer(const struct operation *operation,
                      const struct resp_reply *reply,
                      struct answer *out)
{
    *out = (struct answer){.outcome = HISTORY_OK, .result = reply->text};
    if (operation->edge_case > 0) {
        return edge_case_accepts(operation->edge_case, reply);
    }
    if (reply->kind == RESP_ERROR) {
        return answer_error(reply->text, out);
    }
    if (operation->asks_outcome) {
        return outcome_answer(reply, out);
    }
    if (operation->many.kind != MULTI_KEY_NONE) {
        return multi_key_accepts(&operation->many, reply);
    }
    if (operation->tally != KEY_AUDIT_NONE) {
        return key_audit_accepts(operation, reply);
    }
    const enum resp_kind kind = reply->kind;
    if (operation->form >= FORM_EXPIRE_GT) {
        return unchecked_answer(operation, reply, out);
    }
    if (operation->asks_version) {
        return versions_take(reply, out);
    }
    switch (operation->kind) {
    case HISTORY_READ:
        out->absent = kind == RESP_NIL;
        out->result = out->absent ? bytes_of(NULL, 0) : reply->text;
        return kind == RESP_NIL || kind == RESP_BULK;
    case HISTORY_WRITE: out->result = bytes_of(NULL, 0); return kind == RESP_STATUS;
    case HISTORY_CAS:
    case HISTORY_ADD:
        out->result = bytes_of_text(kind == RESP_NIL ? "0" : "1");
        return kind == RESP_NIL || kind == RESP_STATUS;
    case HISTORY_DELETE: return kind == RESP_INTEGER;
    case HISTORY_APPEND:
    case HISTORY_PUSH:
    case HISTORY_INCR: {
        const int64_t value = reply->integer + (operation->is_dropped ? 1 : 0);
        out->result = bytes_of(out->digits, bytes_from_int64(value, out->digits));
        return kind == RESP_INTEGER;
    }
    case HISTORY_RANGE: return kind == RESP_ARRAY;
    case HISTORY_EXPIRY: break;
    }
    return false;
}

bool operation_is_checked(const struct operation *operation)
{
    return !operation->is_local && operation->filler_size == 0 && operation->edge_case == 0 &&
           operation->many.kind == MULTI_KEY_NONE && operation->tally == KEY_AUDIT_NONE &&
           operation->form < FORM_EXPIRE_GT;
}

bool operation_writes(const struct operation *operation)
{
    return operation->kind != HISTORY_READ && operation->kind != HISTORY_RANGE &&
           operation->edge_case == 0;
}

bool operation_always_changes(const struct operation *operation)
{
    const enum history_kind kind = operation->kind;
    const enum operation_form form = operation->form;
    const bool is_conditional = kind == HISTORY_CAS || kind == HISTORY_ADD ||
                                kind == HISTORY_DELETE || form == FORM_EXPIRE_GT ||
                                form == FORM_PERSIST || form == FORM_EXPIRE || form == FORM_POP;
    return operation_writes(operation) && !is_conditional;
}

const char *operation_name(const struct operation *operation)
{
    if (operation->edge_case > 0) {
        return edge_case_text(operation->edge_case);
    }
    if (operation->many.kind != MULTI_KEY_NONE) {
        return multi_key_name(&operation->many);
    }
    if (operation->tally != KEY_AUDIT_NONE) {
        return operation->tally == KEY_AUDIT_SIZE ? "DBSIZE" : "SCAN";
    }
    return form_of(operation).command;
}
