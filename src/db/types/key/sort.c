/* SORT and SORT_RO.
 *
 * The elements are copied into memory, and sorted in a total order, so that replicas agree. ALPHA
 * compares bytes, where Redis uses the server's locale.
 */
#include "db/types/key/sort.h"

#include "base/err.h"
#include "base/prefetch.h"
#include "db/text/double.h"
#include "db/types/encodings.h"
#include "db/types/fields/fields.h"
#include "db/types/list/list_store.h"
#include "db/types/work.h"
#include "db/types/zset/zset.h"

/* Steps of the work limit for each of copying, comparing and printing an element. */
#define WORK_SORT 8
/* Bytes that the memory meter counts for the header of a copied element, and for a struct item. */
#define COPY_COST 5
#define ITEM_COST 40
/* Sorted elements are scattered, so they are prefetched this many items ahead. */
#define PREFETCH_DISTANCE 16

struct options {
    const struct bytes *by; /* The BY pattern; NULL = sort by the elements themselves. */
    const struct bytes *store;
    int64_t offset;
    int64_t count; /* Negative = all. */
    size_t get_count;
    const char *pattern_option; /* The first option whose pattern names other keys; NULL = none. */
    bool keeps_order;
    bool is_alpha;
    bool is_descending;
};

struct item {
    uint64_t prefix; /* The encoded score; with ALPHA, from the weight (prefix_weights). */
    struct bytes element;
    struct bytes weight; /* For ALPHA. */
};

struct sort {
    struct work work;
    struct options options;
    struct buf elements; /* Owned: reply items. */
    struct buf weights;  /* Owned: reply items, one for each element. */
    struct buf items;    /* Owned: struct item, borrowing from the two buffers above. */
    struct buf gets;     /* Owned: struct bytes, the patterns of GET. */
    struct buf key;      /* Owned: scratch. */
    struct buf found;    /* Owned: scratch. */
    size_t element_count;
    const char *refusal;
    int err;
};

static const uint8_t *find_star(struct bytes pattern)
{
    return pattern.size > 0 ? memchr(pattern.data, '*', pattern.size) : NULL;
}

/* Reads a BY or GET option. */
static void read_pattern(const struct bytes *words, struct options *options, struct buf *gets)
{
    const bool is_by = bytes_equal_word(words[0], "BY");
    const bool names_keys = find_star(words[1]) != NULL;
    if (is_by) {
        options->by = &words[1];
        options->keeps_order = options->keeps_order || !names_keys;
    } else {
        buf_append(gets, bytes_of(&words[1], sizeof words[1]));
        options->get_count++;
    }
    if (names_keys && options->pattern_option == NULL) {
        options->pattern_option = is_by ? "BY" : "GET";
    }
}

static bool read_options(const struct request *request,
                         struct options *options,
                         struct buf *gets,
                         struct buf *error)
{
    *options = (struct options){.count = -1};
    for (size_t i = 1; i < request->arg_count; i++) {
        const struct bytes *words = &request->args[i];
        const size_t left = request->arg_count - i - 1;
        if (bytes_equal_word(words[0], "ASC") || bytes_equal_word(words[0], "DESC")) {
            options->is_descending = bytes_equal_word(words[0], "DESC");
        } else if (bytes_equal_word(words[0], "ALPHA")) {
            options->is_alpha = true;
        } else if (left >= 2 && bytes_equal_word(words[0], "LIMIT")) {
            if (!parse_integer(words[1], &options->offset, error) ||
                !parse_integer(words[2], &options->count, error)) {
                return false;
            }
            i += 2;
        } else if (left >= 1 && request->op == command_rows[CMD_SORT].op &&
                   bytes_equal_word(words[0], "STORE")) {
            options->store = &request->args[++i];
        } else if (left >= 1 &&
                   (bytes_equal_word(words[0], "BY") || bytes_equal_word(words[0], "GET"))) {
            read_pattern(words, options, gets);
            i++;
        } else {
            return parse_syntax_error(error);
        }
    }
    return true;
}

static bool goes_on(const struct sort *sort)
{
    return sort->err == Q_OK && sort->refusal == NULL && !work_is_spent(&sort->work) &&
           meter_fits(sort->work.machine, 0);
}

/* What LIMIT keeps of `total` positions. */
struct window {
    uint64_t from;
    uint64_t end;
};

static struct window window_of(const struct options *options, uint64_t total)
{
    const uint64_t offset = options->offset < 0 ? 0 : (uint64_t)options->offset;
    const uint64_t from = offset < total ? offset : total;
    const bool is_cut = options->count >= 0 && (uint64_t)options->count < total - from;
    return (struct window){from, is_cut ? from + (uint64_t)options->count : total};
}

/* ---- other keys ---- */

/* Reads a string, or with `field` a field of a hash, into sort->found. */
static void read_key(struct sort *sort, struct bytes key, const struct bytes *field)
{
    struct machine *machine = sort->work.machine;
    const struct bytes args[] = {key, field != NULL ? *field : key};
    const struct request get = {
        .op = field != NULL ? OP_HMGET : OP_GET, .args = args, .arg_count = field != NULL ? 2 : 1};
    if (!machine_admits(machine, &get, &sort->found)) {
        sort->refusal = "the patterns of SORT need a keyspace of one shard";
        return;
    }
    sort->err = (field != NULL ? hash_get_many : string_get)(machine, &get, &sort->found);
    if (reply_is_error(buf_bytes(&sort->found), "TOOBIG") && field == NULL) {
        sort->refusal = "a pattern of SORT names a bitmap that is too large to be read whole";
    }
}

/* What a pattern gives for an element: a bulk, borrowed until the next call, or nil. */
static struct reply_item look_up(struct sort *sort, struct bytes pattern, struct bytes element)
{
    const struct reply_item nil = {.kind = REPLY_NIL};
    if (bytes_equal(pattern, bytes_of_text("#"))) {
        return (struct reply_item){.kind = REPLY_BULK, .bytes = element};
    }
    const uint8_t *star = work_read(&sort->work, 0, pattern.size) ? find_star(pattern) : NULL;
    if (star == NULL) {
        return nil;
    }
    const uint8_t *end = pattern.data + pattern.size;
    const uint8_t *arrow = memmem(star + 1, (size_t)(end - star - 1), "->", 2);
    const bool has_field = arrow != NULL && arrow + 2 < end;
    const struct bytes field = has_field ? bytes_of(arrow + 2, (size_t)(end - arrow - 2)) : element;
    buf_clear(&sort->key);
    buf_append(&sort->key, bytes_of(pattern.data, (size_t)(star - pattern.data)));
    buf_append(&sort->key, element);
    buf_append(&sort->key, bytes_of(star + 1, (size_t)((has_field ? arrow : end) - star - 1)));
    buf_clear(&sort->found);
    if (buf_size(&sort->key) <= KEY_SIZE_MAX) {
        read_key(sort, buf_bytes(&sort->key), has_field ? &field : NULL);
    }
    (void)work_read(&sort->work, WORK_ROW, buf_size(&sort->key) + buf_size(&sort->found));
    struct reader r = reader_of(buf_bytes(&sort->found));
    struct reply_item item = nil;
    while (item.kind != REPLY_BULK) {
        if (!reply_read(&r, &item)) {
            return nil;
        }
    }
    return item;
}

/* ---- reading the elements ---- */

static bool take_element(void *context, struct bytes element, struct bytes value)
{
    struct sort *sort = context;
    (void)value;
    reply_bulk(&sort->elements, element);
    sort->element_count++;
    return work_read(&sort->work, WORK_SORT + element.size / 4, 0) &&
           meter_take(sort->work.machine, COPY_COST + ITEM_COST + element.size);
}

static bool take_from_list(struct sort *sort, void *source, uint64_t index)
{
    struct list_store *list = source;
    struct bytes element;
    return list_store_at(list, index, &element) &&
           work_read(&sort->work, list->has_rows ? WORK_ROW : 0, 0) &&
           take_element(sort, element, element);
}

static bool take_from_zset(struct sort *sort, void *zset, uint64_t rank)
{
    struct zset_member member;
    return zset_at(zset, rank, &member) && take_element(sort, member.name, member.name);
}

/* Without sorting, only the window is read, and it comes in its order. */
static void take_in_order(struct sort *sort,
                          uint64_t total,
                          bool (*take)(struct sort *, void *, uint64_t),
                          void *source)
{
    struct options *options = &sort->options;
    const struct window window =
        options->keeps_order ? window_of(options, total) : (struct window){0, total};
    const bool is_backwards = options->keeps_order && options->is_descending;
    for (uint64_t i = window.from; i < window.end; i++) {
        if (!take(sort, source, is_backwards ? total - 1 - i : i)) {
            break;
        }
    }
    if (options->keeps_order) {
        options->offset = 0;
        options->is_descending = false;
    }
}

/* False: WRONGTYPE was replied. */
static bool take_elements(struct sort *sort, struct bytes key, struct buf *reply)
{
    struct machine *machine = sort->work.machine;
    struct value value;
    sort->err = value_read(machine, key, &value);
    if (sort->err != Q_OK) {
        return true;
    }
    const struct type *type = value.exists ? type_of(value.type) : &type_list;
    value_release(machine, &value);
    bool is_open = false;
    if (type == &type_set) {
        struct fields set;
        is_open = fields_open(&set, machine, key, type, reply);
        (void)fields_walk(&set, 0, take_element, sort);
        sort->err = fields_close(&set);
        if (sort->options.keeps_order) { /* A set has no order to keep. */
            sort->options.keeps_order = false;
            sort->options.is_alpha = true;
            sort->options.by = NULL;
        }
    } else if (type == &type_zset) {
        struct zset zset;
        is_open = zset_open(&zset, machine, key, reply);
        take_in_order(sort, zset_count(&zset), take_from_zset, &zset);
        sort->err = zset_close(&zset);
    } else {
        struct list_store list;
        is_open = list_store_open(&list, machine, key, 0, reply);
        take_in_order(sort, list_store_count(&list), take_from_list, &list);
        sort->err = list_store_close(&list);
    }
    return is_open;
}

/* ---- sorting ---- */

/* Compares items whose prefixes are equal. */
static int compare_items(const void *a, const void *b)
{
    const struct item *left = a;
    const struct item *right = b;
    const int order = bytes_compare(left->weight, right->weight);
    return order != 0 ? order : bytes_compare(left->element, right->element);
}

/* Computes the sort prefixes for ALPHA. An item with a weight arrives with the prefix 1, and gets 1
 * + the first seven bytes of its weight after the bytes that all weights share. An item without a
 * weight keeps 0. */
static void prefix_weights(struct time_slice *slice, struct item *items, size_t count)
{
    const struct item *first = NULL;
    size_t shared = SIZE_MAX;
    for (const struct item *item = items; item < items + count && slice_spend(slice, 1); item++) {
        if (item->prefix != 0) {
            first = first != NULL ? first : item;
            const size_t most = shared < item->weight.size ? shared : item->weight.size;
            for (shared = 0;
                 shared < most && item->weight.data[shared] == first->weight.data[shared];) {
                shared++;
            }
        }
    }
    for (struct item *item = items; item < items + count && slice_spend(slice, 1); item++) {
        for (size_t i = 0; i < 7 && item->prefix != 0 && shared + i < item->weight.size; i++) {
            item->prefix += (uint64_t)item->weight.data[shared + i] << (8 * (6 - i));
        }
    }
}

static void take_weights(struct sort *sort)
{
    struct reader r = reader_of(buf_bytes(&sort->elements));
    struct reply_item element;
    while (goes_on(sort) && reply_read(&r, &element)) {
        const struct reply_item weight = look_up(sort, *sort->options.by, element.bytes);
        reply_write(&sort->weights, weight);
        (void)meter_take(sort->work.machine, COPY_COST + weight.bytes.size); /* goes_on checks. */
        (void)work_read(&sort->work, weight.bytes.size / 4, 0);
    }
}

static void make_items(struct sort *sort)
{
    const struct options *options = &sort->options;
    const bool has_weights = options->by != NULL && !options->keeps_order;
    if (has_weights) {
        take_weights(sort);
    }
    struct reader elements = reader_of(buf_bytes(&sort->elements));
    struct reader weights = reader_of(buf_bytes(has_weights ? &sort->weights : &sort->elements));
    struct reply_item element;
    struct reply_item weight;
    if (goes_on(sort) && sort->element_count > 0) {
        /* Growing the buffer would copy it, and could not give way. */
        (void)buf_reserve(&sort->items, sort->element_count * sizeof(struct item));
    }
    while (goes_on(sort) && reply_read(&elements, &element) && reply_read(&weights, &weight)) {
        struct item item = {.element = element.bytes};
        double score = 0;
        if (options->is_alpha) {
            item.weight = weight.kind == REPLY_NIL ? item.weight : weight.bytes;
        } else if (!options->keeps_order && weight.kind == REPLY_BULK &&
                   !double_read_bound(weight.bytes, &score)) {
            sort->refusal = "One or more scores can't be converted into double";
        }
        item.prefix = options->is_alpha ? weight.kind != REPLY_NIL : double_encode_ordered(score);
        buf_append(&sort->items, bytes_of(&item, sizeof item));
        (void)work_read(&sort->work, WORK_SORT, 0);
    }
}

static struct bytes element_at(const struct sort *sort, uint64_t position, size_t total)
{
    const struct item *items = (const void *)sort->items.data;
    return items[sort->options.is_descending ? total - 1 - position : position].element;
}

/* Appends the result as reply items, and returns their number. */
static uint64_t print_items(struct sort *sort, struct buf *out)
{
    const struct options *options = &sort->options;
    const size_t total = buf_size(&sort->items) / sizeof(struct item);
    struct item *items = (void *)sort->items.data;
    const struct bytes *gets = (void *)sort->gets.data;
    if (!options->keeps_order && total > 1 && goes_on(sort) &&
        meter_fits(sort->work.machine, ITEM_COST * total)) {
        if (options->is_alpha) {
            prefix_weights(&sort->work.machine->slice, items, total);
        }
        slice_sort(&sort->work.machine->slice, items, total, sizeof *items, compare_items);
    }
    const struct window window = window_of(options, total);
    const size_t each = options->get_count > 0 ? options->get_count : 1;
    for (uint64_t i = window.from; i < window.end && goes_on(sort); i++) {
        const struct bytes element = element_at(sort, i, total);
        if (i + PREFETCH_DISTANCE < window.end) {
            prefetch_memory(element_at(sort, i + PREFETCH_DISTANCE, total).data, 1);
        }
        for (size_t k = 0; k < each && goes_on(sort); k++) {
            const struct reply_item item =
                look_up(sort, options->get_count > 0 ? gets[k] : bytes_of_text("#"), element);
            reply_write(out, item);
            (void)meter_take(sort->work.machine, COPY_COST + item.bytes.size); /* goes_on checks. */
            (void)work_read(&sort->work, WORK_SORT + item.bytes.size / 4, 0);
        }
    }
    return (window.end - window.from) * each;
}

static int store_items(struct machine *machine, struct bytes key, struct bytes items)
{
    struct collection list;
    collection_open_new(&list, machine, key, VALUE_LIST_TREE);
    struct reader r = reader_of(items);
    struct reply_item item;
    for (uint64_t i = 0; reply_read(&r, &item); i++) {
        tree_insert_at(&list.trees[0], i, item.kind == REPLY_BULK ? item.bytes : bytes_of_text(""));
        collection_spill(&list);
    }
    collection_save(&list);
    return collection_close(&list);
}

static void finish_sort(struct sort *sort, struct buf *reply)
{
    struct machine *machine = sort->work.machine;
    struct buf result = {0};
    make_items(sort);
    const uint64_t count = print_items(sort, &result);
    if (sort->refusal != NULL) {
        reply_error(reply, "ERR", "%s", sort->refusal);
    } else if (!goes_on(sort)) {
        work_refuse(&sort->work, reply); /* Unused after an engine error. */
    } else if (sort->options.store != NULL) {
        sort->err = store_items(machine, *sort->options.store, buf_bytes(&result));
        reply_integer(reply, (int64_t)count);
    } else if (machine->is_applying && buf_size(&result) > WRITE_REPLY_SIZE_MAX) {
        reply_error(reply, "TOOBIG", "the reply would exceed 32 MiB; use LIMIT or SORT_RO");
    } else if (meter_fits(machine, buf_size(&result))) {
        reply_array(reply, count);
        buf_append(reply, buf_bytes(&result));
    }
    buf_deinit(&result);
}

int key_sort(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct sort sort = {.work = {.machine = machine}};
    if (read_options(request, &sort.options, &sort.gets, reply) &&
        take_elements(&sort, request->args[0], reply) && sort.err == Q_OK) {
        finish_sort(&sort, reply);
    }
    struct buf *const owned[] = {&sort.elements, &sort.weights, &sort.items,
                                 &sort.gets,     &sort.key,     &sort.found};
    for (size_t i = 0; i < sizeof owned / sizeof owned[0]; i++) {
        buf_deinit(owned[i]);
    }
    return sort.err;
}

bool sort_has_patterns(const struct request *request)
{
    struct options options;
    struct buf gets = {0};
    struct buf error = {0};
    const bool is_good = read_options(request, &options, &gets, &error);
    buf_deinit(&gets);
    buf_deinit(&error);
    return !is_good || options.pattern_option != NULL;
}

/* ---- parsers (encodings.h) ---- */

bool parse_sort(struct parse *parse)
{
    struct options options;
    struct buf gets = {0};
    const bool is_good = read_options(parse->request, &options, &gets, parse->error);
    buf_deinit(&gets);
    if (!is_good || options.pattern_option == NULL) {
        return is_good;
    }
    const struct cluster_keyspace *keyspace = parse->keyspace;
    const bool has_one_shard =
        keyspace != NULL && keyspace->shard_count == 1 && keyspace->next_count == 0;
    parse->reads_any_key = (has_one_shard || parse->may_cross_shards) && parse->may_read_any_key;
    parse->request->a = parse->may_cross_shards ? SORT_READS_ANY_KEY : 0;
    if (!parse->reads_any_key) {
        reply_error(parse->error, "ERR", "%s option of SORT denied %s", options.pattern_option,
                    parse->may_read_any_key ? "in a keyspace of several shards."
                                            : "due to insufficient ACL permissions.");
    }
    return parse->reads_any_key;
}
