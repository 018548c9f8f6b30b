/* ZSCAN and ZRANDMEMBER. */
#include "base/err.h"
#include "base/text/glob.h"
#include "db/parse.h"
#include "db/text/double.h"
#include "db/types/fields/field_cursor.h"
#include "db/types/pick.h"
#include "db/types/zset/zset.h"

#define PAGE_COUNT_DEFAULT 10
/* A set with at most this many members is returned in one page, in rank order, as Redis does for a
 * small sorted set. */
#define SCAN_WHOLE_MAX 128
/* A page ends once the members examined total this many bytes, regardless of COUNT. */
#define SCAN_PAGE_SIZE ((size_t)4 * 1024 * 1024)

struct page {
    const struct machine *machine;
    const struct bytes *pattern; /* NULL: every member. */
    int64_t count;
    struct buf found;
    size_t found_count;
    size_t bytes_seen;
};

static bool parse_page(const struct request *request,
                       int64_t *out_cursor,
                       struct page *page,
                       struct buf *error)
{
    if (!parse_count(request->args[1], "invalid cursor", out_cursor, error)) {
        return false;
    }
    for (size_t i = 2; i < request->arg_count; i += 2) {
        const bool is_count = bytes_equal_word(request->args[i], "COUNT");
        if (i + 1 == request->arg_count ||
            !(is_count || bytes_equal_word(request->args[i], "MATCH"))) {
            return parse_syntax_error(error);
        }
        if (!is_count) {
            page->pattern = &request->args[i + 1];
        } else if (!parse_integer(request->args[i + 1], &page->count, error)) {
            return false;
        } else if (page->count < 1) {
            return parse_syntax_error(error);
        }
    }
    return true;
}

static bool add_to_page(void *context, struct zset_member member)
{
    struct page *page = context;
    if (page->pattern == NULL ||
        glob_matches(*page->pattern, member.name, field_scan_glob(page->machine))) {
        uint8_t room[DOUBLE_TEXT_MAX];
        reply_bulk(&page->found, member.name);
        reply_bulk(&page->found, page->machine->follows_version_4
                                     ? double_print_shortest(member.score, room)
                                     : double_print(member.score, room));
        page->found_count += 2;
    }
    page->bytes_seen += member.name.size;
    return page->bytes_seen < SCAN_PAGE_SIZE;
}

/* Tries to put the whole set in one page. If the set is too large, empties the page and returns
 * false. */
static bool fill_with_all(struct zset *zset, struct page *page)
{
    bool fits = zset_count(zset) <= SCAN_WHOLE_MAX;
    struct zset_member member;
    for (uint64_t rank = 0; fits && zset_at(zset, rank, &member); rank++) {
        fits = add_to_page(page, member);
    }
    if (!fits) {
        buf_clear(&page->found);
        page->found_count = 0;
        page->bytes_seen = 0;
    }
    return fits;
}

int zset_zscan(struct machine *machine, const struct request *request, struct buf *reply)
{
    int64_t cursor = 0;
    struct page page = {.machine = machine, .count = PAGE_COUNT_DEFAULT};
    if (!parse_page(request, &cursor, &page, reply)) {
        return Q_OK;
    }
    struct zset zset;
    if (!zset_open(&zset, machine, request->args[0], reply)) {
        return zset_close(&zset);
    }
    const uint64_t count = (uint64_t)(page.count < SCAN_COUNT_MAX ? page.count : SCAN_COUNT_MAX);
    const uint64_t next = cursor == 0 && fill_with_all(&zset, &page)
                              ? 0
                              : zset_scan(&zset, (uint64_t)cursor, count, add_to_page, &page);
    reply_scan_page(reply, next, page.found_count, &page.found);
    return zset_close(&zset);
}

static bool append_member(void *context, uint64_t rank, bool with_score, struct buf *out)
{
    struct zset *zset = context;
    struct zset_member member;
    const bool is_there = zset_at(zset, rank, &member);
    if (is_there) {
        zset_reply_member(zset->machine, out, member, with_score);
    }
    return is_there;
}

int zset_zrandmember(struct machine *machine, const struct request *request, struct buf *reply)
{
    int64_t wanted = PICK_ONE;
    if (!pick_read_options(request, "WITHSCORES", &wanted, reply)) {
        return Q_OK;
    }
    struct zset zset;
    if (zset_open(&zset, machine, request->args[0], reply)) {
        const struct pick_source source = {.machine = machine,
                                           .total = zset_count(&zset),
                                           .noun = "members",
                                           .append = append_member,
                                           .context = &zset};
        pick_by_rank(&source, (uint64_t)request->b, wanted, request->arg_count > 2, reply);
    }
    return zset_close(&zset);
}
