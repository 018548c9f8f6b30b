/* Commands that search a list for an element: LPOS, LINSERT and LREM. */
#include "base/err.h"
#include "db/parse.h"
#include "db/types/list/list_store.h"
#include "db/types/work.h"

/* A removal rewrites its page, which is charged as the bytes skipped since the last match, up to
 * this size. */
#define REWRITTEN_SIZE_MAX 1024

/* A walk from one end of a list, which stops at each element that equals `wanted`. */
struct search {
    struct list_store list;
    struct work work;
    struct bytes wanted;
    bool is_backwards;
    uint64_t passed; /* Elements between that end and the next one to compare. */
    uint64_t passed_max;
    size_t passed_size; /* Bytes passed since the previous match. */
};

static bool search_open(struct search *search,
                        struct machine *machine,
                        struct bytes key,
                        struct bytes wanted,
                        struct buf *reply)
{
    *search =
        (struct search){.work = {.machine = machine}, .wanted = wanted, .passed_max = UINT64_MAX};
    return list_store_open(&search->list, machine, key, 0, reply);
}

/* Finds the next match. Returns false at the end, and when the work limit is exceeded. */
static bool search_next(struct search *search, uint64_t *out_index)
{
    const uint64_t count = list_store_count(&search->list);
    const uint64_t steps = search->list.has_rows ? WORK_ROW : WORK_READ;
    search->passed_size = 0;
    while (search->passed < count && search->passed < search->passed_max) {
        const uint64_t index = search->is_backwards ? count - 1 - search->passed : search->passed;
        struct bytes element;
        if (!list_store_at(&search->list, index, &element) ||
            !work_read(&search->work, steps, element.size)) {
            return false;
        }
        search->passed++;
        search->passed_size += element.size;
        if (bytes_equal(element, search->wanted)) {
            *out_index = index;
            return true;
        }
    }
    return false;
}

static uint64_t magnitude(int64_t number)
{
    return number < 0 ? -(uint64_t)number : (uint64_t)number;
}

/* ---- LPOS ---- */

struct position_options {
    int64_t rank;
    int64_t count; /* 0 = all; -1 = one, and no array. */
    int64_t length_max;
};

static bool read_position_option(struct bytes name,
                                 struct bytes value,
                                 struct position_options *options,
                                 struct buf *reply)
{
    if (bytes_equal_word(name, "COUNT")) {
        return parse_count(value, "COUNT can't be negative", &options->count, reply);
    }
    if (bytes_equal_word(name, "MAXLEN")) {
        return parse_count(value, "MAXLEN can't be negative", &options->length_max, reply);
    }
    if (!bytes_equal_word(name, "RANK")) {
        return parse_syntax_error(reply);
    }
    return parse_integer(value, &options->rank, reply) &&
           (options->rank != 0 ||
            parse_refuse(reply,
                         "RANK can't be zero: use 1 to start from the first match, 2 from the "
                         "second ... or use negative to start from the end of the list"));
}

static void reply_positions(struct search *search,
                            const struct position_options *options,
                            struct buf *reply)
{
    const uint64_t wanted = options->count == 0 ? UINT64_MAX : magnitude(options->count);
    struct buf indexes = {0};
    uint64_t matches = 0;
    uint64_t found = 0;
    uint64_t index = 0;
    while (found < wanted && buf_size(&indexes) <= REPLY_SIZE_MAX &&
           meter_fits_reply(search->work.machine, buf_size(&indexes)) &&
           search_next(search, &index)) {
        if (++matches >= magnitude(options->rank)) {
            reply_integer(&indexes, (int64_t)index);
            found++;
        }
    }
    if (work_is_spent(&search->work)) {
        work_refuse(&search->work, reply);
        buf_clear(&indexes);
    } else if (options->count >= 0) {
        reply_array(reply, found);
    } else if (found == 0) {
        reply_nil(reply);
    }
    buf_append(reply, buf_bytes(&indexes));
    buf_deinit(&indexes);
}

int list_position(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct position_options options = {.rank = 1, .count = -1};
    for (size_t i = 2; i < request->arg_count; i += 2) {
        const bool is_good =
            i + 1 < request->arg_count
                ? read_position_option(request->args[i], request->args[i + 1], &options, reply)
                : parse_syntax_error(reply);
        if (!is_good) {
            return Q_OK;
        }
    }
    struct search search;
    if (search_open(&search, machine, request->args[0], request->args[1], reply)) {
        search.is_backwards = options.rank < 0;
        search.passed_max = options.length_max > 0 ? (uint64_t)options.length_max : UINT64_MAX;
        reply_positions(&search, &options, reply);
    }
    return list_store_close(&search.list);
}

/* ---- changes ---- */

int list_insert_at_pivot(struct machine *machine, const struct request *request, struct buf *reply)
{
    const bool is_after = bytes_equal_word(request->args[1], "AFTER");
    if (!is_after && !bytes_equal_word(request->args[1], "BEFORE")) {
        (void)parse_syntax_error(reply);
        return Q_OK;
    }
    struct search search;
    if (!search_open(&search, machine, request->args[0], request->args[2], reply)) {
        return list_store_close(&search.list);
    }
    uint64_t index = 0;
    struct tree *tree =
        search_next(&search, &index) ? list_store_tree(&search.list, &search.work) : NULL;
    if (work_is_spent(&search.work)) {
        work_refuse(&search.work, reply);
    } else if (tree == NULL) {
        reply_integer(reply, search.list.exists ? -1 : 0);
    } else {
        tree_insert_at(tree, index + (is_after ? 1 : 0), request->args[3]);
        reply_integer(reply, (int64_t)tree_count(tree));
        list_store_save(&search.list);
    }
    return list_store_close(&search.list);
}

int list_remove_matches(struct machine *machine, const struct request *request, struct buf *reply)
{
    int64_t count = 0;
    if (!parse_integer(request->args[1], &count, reply)) {
        return Q_OK;
    }
    struct search search;
    if (!search_open(&search, machine, request->args[0], request->args[2], reply)) {
        return list_store_close(&search.list);
    }
    search.is_backwards = count < 0;
    uint64_t removed = 0;
    uint64_t index = 0;
    while ((count == 0 || removed < magnitude(count)) && search_next(&search, &index)) {
        struct tree *tree = list_store_tree(&search.list, &search.work);
        const size_t size = search.passed_size;
        if (!work_write(&search.work, size < REWRITTEN_SIZE_MAX ? size : REWRITTEN_SIZE_MAX)) {
            break;
        }
        tree_remove_range(tree, index, index + 1);
        search.passed--;
        removed++;
    }
    if (work_is_spent(&search.work)) {
        work_refuse(&search.work, reply);
        return list_store_close(&search.list);
    }
    if (removed > 0) {
        list_store_save(&search.list);
    }
    reply_integer(reply, (int64_t)removed);
    return list_store_close(&search.list);
}
