/* Operations on lists.
 *
 * A list is one value {count, head, tail} under its key and one row per element, numbered by a
 * sequence from the middle of 64 bits; [head, tail) are the numbers in use.
 */
#include "base/check.h"
#include "base/err.h"
#include "db/types/elements.h"
#include "db/types/encodings.h"

#define SEQ_MIDDLE ((uint64_t)1 << 63)
/* Tag and size of an element in a reply. */
#define REPLY_BULK_OVERHEAD 5

struct list_value {
    uint64_t count;
    uint64_t count_read; /* As it was stored. */
    uint64_t head;       /* Number of the first element. */
    uint64_t tail;       /* One past the number of the last. */
    uint64_t expires_ms;
    bool exists; /* There is a key: a list, or what the request takes for an empty one. */
};

static bool list_size(struct bytes contents, struct extent *out_extent)
{
    struct reader r = reader_of(contents);
    out_extent->count = read_u64(&r);
    out_extent->from = read_u64(&r);
    out_extent->end = read_u64(&r);
    return reader_is_done(&r) && out_extent->end - out_extent->from == out_extent->count;
}

static struct bytes list_dump(struct reader *row)
{
    return read_bytes(row, reader_left(row));
}

const struct type type_list = {.tag = VALUE_LIST,
                               .name = "list",
                               .encoding = "quicklist",
                               .scan_flag = REQUEST_SCAN_LIST,
                               .record = RECORD_LIST,
                               .size = list_size,
                               .dump = list_dump,
                               .dump_width = 1,
                               .restore = "RPUSH"};

/* A list without elements is removed. */
static void list_write(struct machine *machine, struct bytes key, const struct list_value *list)
{
    uint8_t contents[24];
    struct writer w = writer_of(contents, sizeof contents);
    write_u64(&w, list->count);
    write_u64(&w, list->head);
    write_u64(&w, list->tail);
    const struct value value = {.type = VALUE_LIST,
                                .contents = bytes_of(contents, sizeof contents),
                                .expires_ms = list->expires_ms};
    collection_write(machine, key, &value, list->count_read);
}

/* Reads a key that should hold a list. `out_usable` false: the reply was given (wrong type). An
 * absent key gives an empty list starting at the middle. */
static int list_open(struct machine *machine,
                     const struct request *request,
                     struct buf *reply,
                     struct list_value *out_list,
                     bool *out_usable)
{
    struct value value;
    int err = value_read(machine, request->args[0], &value);
    if (err != Q_OK) {
        return err;
    }
    *out_list = (struct list_value){.head = SEQ_MIDDLE, .tail = SEQ_MIDDLE};
    const bool is_list = value.exists && value.type == VALUE_LIST;
    const bool is_empty = value.exists && !is_list && value.contents.size == 0 &&
                          (request->flags & REQUEST_EMPTY_LIST) != 0;
    *out_usable = !value.exists || is_list || is_empty;
    if (!*out_usable) {
        reply_wrong_type(reply);
    } else if (is_list) {
        struct extent extent;
        err = list_size(value.contents, &extent) ? Q_OK : Q_ECORRUPT;
        *out_list = (struct list_value){.count = extent.count,
                                        .count_read = extent.count,
                                        .head = extent.from,
                                        .tail = extent.end};
    }
    out_list->exists = value.exists;
    out_list->expires_ms = value.expires_ms;
    value_release(machine, &value);
    return err;
}

int list_push(struct machine *machine, const struct request *request, struct buf *reply)
{
    const struct bytes key = request->args[0];
    struct list_value list;
    bool usable = false;
    const int err = list_open(machine, request, reply, &list, &usable);
    if (err != Q_OK || !usable) {
        return err;
    }
    if (list.count == 0 && (request->flags & REQUEST_XX) != 0) {
        reply_integer(reply, 0);
        return Q_OK;
    }
    for (size_t i = 1; i < request->arg_count; i++) {
        const bool at_tail = request->op == OP_RPUSH;
        const uint64_t seq = at_tail ? list.tail++ : --list.head;
        element_put(machine, key, seq, request->args[i]);
        list.count++;
    }
    list_write(machine, key, &list);
    reply_integer(reply, (int64_t)list.count);
    return Q_OK;
}

static int reply_element(struct machine *machine, struct bytes key, uint64_t seq, struct buf *reply)
{
    struct value row;
    const int err = element_read(machine, key, seq, &row);
    if (err != Q_OK || !row.exists) {
        return err == Q_OK ? Q_ECORRUPT : err;
    }
    reply_bulk(reply, row.contents);
    value_release(machine, &row);
    return Q_OK;
}

/* Takes one element off either end into the reply. */
static int pop_one(struct machine *machine,
                   const struct request *request,
                   struct list_value *list,
                   struct buf *reply)
{
    Q_CHECK(list->count > 0);
    const uint64_t seq = request->op == OP_LPOP ? list->head++ : --list->tail;
    list->count--;
    const int err = reply_element(machine, request->args[0], seq, reply);
    if (err == Q_OK) {
        element_delete(machine, request->args[0], seq);
    }
    return err;
}

/* Whether the reply to a pop of `wanted` elements stays within WRITE_REPLY_SIZE_MAX. Looked at
 * before anything is taken: what does not fit must change nothing. */
static int pop_fits(struct machine *machine,
                    const struct request *request,
                    const struct list_value *list,
                    uint64_t wanted,
                    bool *out_fits)
{
    size_t size = 0;
    for (uint64_t i = 0; i < wanted && size <= WRITE_REPLY_SIZE_MAX; i++) {
        const uint64_t seq = request->op == OP_LPOP ? list->head + i : list->tail - 1 - i;
        struct value row;
        const int err = element_read(machine, request->args[0], seq, &row);
        if (err != Q_OK) {
            return err;
        }
        size += REPLY_BULK_OVERHEAD + row.contents.size;
        value_release(machine, &row);
    }
    *out_fits = size <= WRITE_REPLY_SIZE_MAX;
    return Q_OK;
}

int list_pop(struct machine *machine, const struct request *request, struct buf *reply)
{
    const struct bytes key = request->args[0];
    struct list_value list;
    bool usable = false;
    int err = list_open(machine, request, reply, &list, &usable);
    if (err != Q_OK || !usable) {
        return err;
    }
    if (list.count == 0) {
        reply_nil(reply);
        return Q_OK;
    }
    const bool single = request->a < 0;
    uint64_t wanted = single ? 1 : (uint64_t)request->a;
    wanted = wanted > list.count ? list.count : wanted;
    if (!single) {
        bool fits = false;
        err = pop_fits(machine, request, &list, wanted, &fits);
        if (err != Q_OK) {
            return err;
        }
        if (!fits) {
            reply_error(reply, "TOOBIG", "the reply would exceed 32 MiB; ask for fewer elements");
            return Q_OK;
        }
        reply_array(reply, wanted);
    }
    for (uint64_t i = 0; i < wanted; i++) {
        err = pop_one(machine, request, &list, reply);
        if (err != Q_OK) {
            return err;
        }
    }
    list_write(machine, key, &list);
    return Q_OK;
}

/* Turns Redis' inclusive, maybe negative bounds into [first, end) of [0, count). */
static bool range_clamp(const struct request *request,
                        uint64_t count,
                        uint64_t *out_first,
                        uint64_t *out_end)
{
    const int64_t size = (int64_t)count;
    int64_t start = request->a < 0 ? request->a + size : request->a;
    int64_t stop = request->b < 0 ? request->b + size : request->b;
    start = start < 0 ? 0 : start;
    stop = stop >= size ? size - 1 : stop;
    if (start > stop || start >= size) {
        return false;
    }
    *out_first = (uint64_t)start;
    *out_end = (uint64_t)stop + 1;
    return true;
}

/* Elements [from, end), as far as a reply may go: whoever called replaces what is larger by an
 * error. */
static int append_elements(
    struct machine *machine, struct bytes key, uint64_t from, uint64_t end, struct buf *reply)
{
    const size_t limit = machine->is_applying ? WRITE_REPLY_SIZE_MAX : REPLY_SIZE_MAX;
    const size_t start = buf_size(reply);
    struct element_walk walk;
    struct bytes value;
    uint64_t seq = from;
    uint64_t found = 0;
    element_walk_begin(&walk, machine, key, from, end);
    while (buf_size(reply) - start <= limit && element_walk_next(&walk, &seq, &value)) {
        reply_bulk(reply, value);
        found++;
    }
    const int err = element_walk_end(&walk);
    const bool is_whole = found == end - from || buf_size(reply) - start > limit;
    return err == Q_OK && !is_whole ? Q_ECORRUPT : err;
}

int list_range(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct list_value list;
    bool usable = false;
    const int err = list_open(machine, request, reply, &list, &usable);
    if (err != Q_OK || !usable) {
        return err;
    }
    if (!list.exists && (request->flags & REQUEST_EMPTY_LIST) != 0) {
        reply_nil(reply);
        return Q_OK;
    }
    uint64_t first = 0;
    uint64_t end = 0;
    if (!range_clamp(request, list.count, &first, &end)) {
        reply_array(reply, 0);
        return Q_OK;
    }
    reply_array(reply, (size_t)(end - first));
    return append_elements(machine, request->args[0], list.head + first, list.head + end, reply);
}

int list_length(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct list_value list;
    bool usable = false;
    const int err = list_open(machine, request, reply, &list, &usable);
    if (err == Q_OK && usable) {
        reply_integer(reply, (int64_t)list.count);
    }
    return err;
}

/* The number of the element that `a` means, counted from the end when negative; false: there is
 * none. */
static bool list_at(const struct list_value *list, int64_t index, uint64_t *out_seq)
{
    const int64_t count = (int64_t)list->count;
    const int64_t place = index < 0 ? index + count : index;
    *out_seq = list->head + (uint64_t)place;
    return place >= 0 && place < count;
}

int list_index(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct list_value list;
    uint64_t seq = 0;
    bool usable = false;
    const int err = list_open(machine, request, reply, &list, &usable);
    if (err != Q_OK || !usable) {
        return err;
    }
    if (!list_at(&list, request->a, &seq)) {
        reply_nil(reply);
        return Q_OK;
    }
    return reply_element(machine, request->args[0], seq, reply);
}

int list_set(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct list_value list;
    uint64_t seq = 0;
    bool usable = false;
    const int err = list_open(machine, request, reply, &list, &usable);
    if (err != Q_OK || !usable) {
        return err;
    }
    if (list.count == 0) {
        reply_error(reply, "ERR", "no such key");
    } else if (!list_at(&list, request->a, &seq)) {
        reply_error(reply, "ERR", "index out of range");
    } else {
        element_put(machine, request->args[0], seq, request->args[1]);
        list_write(machine, request->args[0], &list);
        reply_status(reply, "OK");
    }
    return Q_OK;
}

int list_trim(struct machine *machine, const struct request *request, struct buf *reply)
{
    const struct bytes key = request->args[0];
    struct list_value list;
    bool usable = false;
    int err = list_open(machine, request, reply, &list, &usable);
    if (err != Q_OK || !usable) {
        return err;
    }
    reply_status(reply, "OK");
    uint64_t first = 0;
    uint64_t end = 0;
    if (!range_clamp(request, list.count, &first, &end)) {
        int64_t removed = 0;
        return list.count > 0 ? key_delete_one(machine, key, &removed) : Q_OK;
    }
    const uint64_t head = list.head + first;
    const uint64_t tail = list.head + end;
    if (head == list.head && tail == list.tail) {
        return Q_OK;
    }
    elements_delete_part(machine, key, list.head, head);
    elements_delete_part(machine, key, tail, list.tail);
    list.head = head;
    list.tail = tail;
    list.count = tail - head;
    list_write(machine, key, &list);
    return Q_OK;
}

/* ---- LPOS ---- */

/* Rows are walked forwards only, so a search reads windows of elements, which grow to this size. */
#define WINDOW_FIRST 8
#define WINDOW_MAX   1024

struct search {
    int64_t rank;
    int64_t count; /* 0 = all; -1 = one, and no array. */
    int64_t length_max;
    uint64_t matches;   /* So far, with those that the rank skips. */
    uint64_t found;     /* Of them, those in ... */
    struct buf indexes; /* ... these reply items. */
};

static bool read_search_option(struct bytes name,
                               struct bytes value,
                               struct search *search,
                               struct buf *reply)
{
    if (bytes_equal_word(name, "COUNT")) {
        return parse_count(value, "COUNT can't be negative", &search->count, reply);
    }
    if (bytes_equal_word(name, "MAXLEN")) {
        return parse_count(value, "MAXLEN can't be negative", &search->length_max, reply);
    }
    if (!bytes_equal_word(name, "RANK")) {
        return parse_syntax_error(reply);
    }
    return parse_integer(value, &search->rank, reply) &&
           (search->rank != 0 ||
            parse_refuse(reply,
                         "RANK can't be zero: use 1 to start from the first match, 2 from the "
                         "second ... or use negative to start from the end of the list"));
}

static bool search_is_done(const struct search *search)
{
    const uint64_t wanted = search->count < 0 ? 1 : (uint64_t)search->count;
    return (wanted > 0 && search->found == wanted) || buf_size(&search->indexes) > REPLY_SIZE_MAX;
}

/* Searches the `size` elements from index `first` on, in the direction of the rank. */
static int search_window(struct machine *machine,
                         const struct request *request,
                         const struct list_value *list,
                         uint64_t first,
                         uint64_t size,
                         struct search *search)
{
    bool is_match[WINDOW_MAX] = {0};
    struct element_walk walk;
    struct bytes element;
    uint64_t seq = 0;
    uint64_t read = 0;
    element_walk_begin(&walk, machine, request->args[0], list->head + first,
                       list->head + first + size);
    while (read < size && element_walk_next(&walk, &seq, &element)) {
        is_match[read++] = bytes_equal(element, request->args[1]);
    }
    const int err = element_walk_end(&walk);
    const uint64_t rank = search->rank < 0 ? -(uint64_t)search->rank : (uint64_t)search->rank;
    for (uint64_t i = 0; i < size && !search_is_done(search); i++) {
        const uint64_t place = search->rank < 0 ? size - 1 - i : i;
        if (is_match[place] && ++search->matches >= rank) {
            reply_integer(&search->indexes, (int64_t)(first + place));
            search->found++;
        }
    }
    return err == Q_OK && read < size ? Q_ECORRUPT : err;
}

int list_position(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct search search = {.rank = 1, .count = -1};
    for (size_t i = 2; i < request->arg_count; i += 2) {
        const bool is_good =
            i + 1 < request->arg_count
                ? read_search_option(request->args[i], request->args[i + 1], &search, reply)
                : parse_syntax_error(reply);
        if (!is_good) {
            return Q_OK;
        }
    }
    struct list_value list;
    bool usable = false;
    int err = list_open(machine, request, reply, &list, &usable);
    if (err != Q_OK || !usable) {
        return err;
    }
    const uint64_t most = (uint64_t)search.length_max;
    const uint64_t length = most > 0 && most < list.count ? most : list.count;
    uint64_t window = WINDOW_FIRST;
    for (uint64_t done = 0; done < length && err == Q_OK && !search_is_done(&search);) {
        const uint64_t size = window < length - done ? window : length - done;
        const uint64_t first = search.rank < 0 ? list.count - done - size : done;
        err = search_window(machine, request, &list, first, size, &search);
        done += size;
        window = window < WINDOW_MAX ? 2 * window : window;
    }
    if (search.count >= 0) {
        reply_array(reply, search.found);
    } else if (search.found == 0) {
        reply_nil(reply);
    }
    buf_append(reply, buf_bytes(&search.indexes));
    buf_deinit(&search.indexes);
    return err;
}

/* ---- parsers (encodings.h) ---- */

bool parse_pop(struct parse *parse)
{
    parse->request->arg_count = 1;
    parse->request->a = -1; /* One element, not an array. */
    if (parse->arg_count == 2) {
        return true;
    }
    parse->adapt = adapt_nil_to_nil_array;
    return parse->arg_count > 3
               ? parse_wrong_arity(parse)
               : parse_count(parse->args[2], NOT_POSITIVE, &parse->request->a, parse->error);
}
