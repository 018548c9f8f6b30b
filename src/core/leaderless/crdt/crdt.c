#include "core/leaderless/crdt/crdt.h"

#include "base/check.h"
#include "core/leaderless/crdt/cover.h"
#include "core/leaderless/empty_copy.h"

#define GONE            0x80
#define FOLLOWS_SIBLING 0x40
#define STAMPED         0x20

/* ---- bytes ---- */

void cells_write(struct writer *w, const struct cell *cell)
{
    const bool is_stamped = cell->kind == CELL_TEXT && cell->born.hlc != 0;
    const unsigned flags = (is_stamped ? STAMPED : 0u) | (cell->is_gone ? GONE : 0u) |
                           (cell->follows_sibling ? FOLLOWS_SIBLING : 0u);
    write_u8(w, (uint8_t)((unsigned)cell->kind | flags));
    write_u32(w, cell->dot.origin);
    write_u64(w, cell->dot.hlc);
    switch (cell->kind) {
    case CELL_TEXT:
        write_u64(w, cell->expires);
        write_sized(w, cell->text);
        if (is_stamped) {
            write_u32(w, cell->born.origin);
            write_u64(w, cell->born.hlc);
        }
        return;
    case CELL_COUNT:
        write_u64(w, cell->since);
        write_u64(w, (uint64_t)cell->sum);
        write_u64(w, cell->replaced);
        write_u64(w, (uint64_t)cell->replaced_sum);
        return;
    case CELL_MEMBER: write_sized(w, cell->name); return;
    case CELL_FIELD:
        write_sized(w, cell->name);
        write_sized(w, cell->text);
        return;
    case CELL_SIBLING:
        write_u32(w, cell->born.origin);
        write_u64(w, cell->born.hlc);
        write_u64(w, cell->expires);
        write_sized(w, cell->text);
        return;
    case CELL_HISTORY:
        write_u64(w, cell->replaced);
        write_sized(w, cell->text);
        return;
    case CELL_COVER:
        write_u32(w, cell->born.origin);
        write_u64(w, cell->born.hlc);
        write_u64(w, cell->replaced);
        write_u8(w, cell->spares_siblings);
        return;
    }
    Q_CHECK(false);
}

static void read_cover(struct reader *r, struct cell *cell)
{
    cell->born.origin = read_u32(r);
    cell->born.hlc = read_u64(r);
    cell->replaced = read_u64(r);
    const uint8_t spares = read_u8(r);
    cell->spares_siblings = spares == 1;
    r->failed = r->failed || cell->is_gone || spares > 1;
}

bool cells_next(struct reader *r, struct cell *out_cell)
{
    if (r->failed || reader_left(r) == 0) {
        return false;
    }
    const unsigned kind = read_u8(r);
    *out_cell = (struct cell){.kind = kind & ~(unsigned)GONE, .is_gone = (kind & GONE) != 0};
    if (kind == (CELL_COUNT | FOLLOWS_SIBLING)) {
        *out_cell = (struct cell){.kind = CELL_COUNT, .follows_sibling = true};
    }
    const bool is_stamped = (kind & ~(unsigned)GONE) == (CELL_TEXT | STAMPED);
    if (is_stamped) {
        out_cell->kind = CELL_TEXT;
    }
    out_cell->dot.origin = read_u32(r);
    out_cell->dot.hlc = read_u64(r);
    switch (out_cell->kind) {
    case CELL_TEXT:
        out_cell->expires = read_u64(r);
        out_cell->text = read_sized(r);
        if (is_stamped) {
            out_cell->born.origin = read_u32(r);
            out_cell->born.hlc = read_u64(r);
            r->failed = r->failed || out_cell->born.hlc == 0;
        }
        break;
    case CELL_COUNT:
        out_cell->since = read_u64(r);
        out_cell->sum = (int64_t)read_u64(r);
        out_cell->replaced = read_u64(r);
        out_cell->replaced_sum = (int64_t)read_u64(r);
        r->failed = r->failed || out_cell->is_gone;
        break;
    case CELL_MEMBER: out_cell->name = read_sized(r); break;
    case CELL_FIELD:
        out_cell->name = read_sized(r);
        out_cell->text = read_sized(r);
        break;
    case CELL_SIBLING:
        out_cell->born.origin = read_u32(r);
        out_cell->born.hlc = read_u64(r);
        out_cell->expires = read_u64(r);
        out_cell->text = read_sized(r);
        break;
    case CELL_HISTORY:
        out_cell->replaced = read_u64(r);
        out_cell->text = read_sized(r);
        r->failed =
            r->failed || out_cell->is_gone || out_cell->text.size % COVER_CHECKPOINT_SIZE != 0;
        break;
    case CELL_COVER: read_cover(r, out_cell); break;
    default: r->failed = true;
    }
    return !r->failed;
}

static bool is_named(const struct cell *cell)
{
    return cell->kind == CELL_MEMBER || cell->kind == CELL_FIELD;
}

/* The order in which cells stand; 0 = of two with the same name one stays. */
static int compare_names(const struct cell *a, const struct cell *b)
{
    if (a->kind != b->kind) {
        return a->kind < b->kind ? -1 : 1;
    }
    if ((a->kind == CELL_COUNT || a->kind == CELL_HISTORY) && a->dot.origin != b->dot.origin) {
        return a->dot.origin < b->dot.origin ? -1 : 1;
    }
    if (a->kind == CELL_COVER) {
        const int order = dot_compare(a->born, b->born);
        return order != 0 ? order : a->spares_siblings - b->spares_siblings;
    }
    return is_named(a)               ? bytes_compare(a->name, b->name)
           : a->kind == CELL_SIBLING ? dot_compare(a->born, b->born)
                                     : 0;
}

static void write_seen(struct writer *w, const struct vector *seen)
{
    write_u64(w, seen->floor);
    write_u8(w, (uint8_t)seen->count);
    for (size_t i = 0; i < seen->count; i++) {
        write_u32(w, seen->entries[i].origin);
        write_u64(w, seen->entries[i].hlc);
    }
}

bool cells_read(struct bytes in, struct cells *out_cells)
{
    struct reader r = reader_of(in);
    *out_cells = (struct cells){0};
    if (in.size == 0) {
        return true;
    }
    out_cells->seen.floor = read_u64(&r);
    const size_t count = read_u8(&r);
    for (size_t i = 0; i < count && !r.failed; i++) {
        const origin_id origin = read_u32(&r);
        const struct dot dot = {read_u64(&r), origin};
        r.failed = r.failed || vector_place(&out_cells->seen, origin) < out_cells->seen.count ||
                   !vector_add(&out_cells->seen, dot);
    }
    out_cells->bytes = read_bytes(&r, reader_left(&r));
    out_cells->covers = out_cells->bytes;
    struct reader cells = reader_of(out_cells->bytes);
    struct cell last;
    struct cell cell;
    bool is_first = true;
    while (!r.failed && cells_next(&cells, &cell)) {
        r.failed = cell.dot.hlc == 0 || (!is_first && compare_names(&last, &cell) >= 0);
        last = cell;
        is_first = false;
        if (cell.kind != CELL_COVER) {
            out_cells->covers = bytes_of(cells.at, reader_left(&cells));
        }
    }
    return !r.failed && reader_is_done(&cells);
}

/* ---- reading ---- */

static struct cell text_of(const struct cells *cells)
{
    struct reader r = reader_of(cells->bytes);
    struct cell cell;
    return cells_next(&r, &cell) && cell.kind == CELL_TEXT ? cell : (struct cell){.is_gone = true};
}

struct dot cells_text_dot(const struct cells *cells)
{
    return text_of(cells).dot;
}

static struct version version_of(const struct cell *cell)
{
    return (struct version){.dot = cell->dot,
                            .stamp = cell->kind == CELL_TEXT ? cell->born : (struct dot){0}};
}

struct version cells_text_version(const struct cells *cells)
{
    const struct cell text = text_of(cells);
    return version_of(&text);
}

static bool has_expired(const struct cell *text, hlc_time now)
{
    return text->expires != 0 && text->expires <= now;
}

struct dot cells_shown_dot(const struct cells *cells, hlc_time now)
{
    const struct cell text = text_of(cells);
    return text.is_gone || has_expired(&text, now) ? (struct dot){0} : text.dot;
}

static int64_t add_up_to_limit(int64_t a, int64_t b)
{
    int64_t sum = 0;
    return !__builtin_add_overflow(a, b, &sum) ? sum : b > 0 ? INT64_MAX : INT64_MIN;
}

/* When a count expires; 0 = never. It expires with the string that it was added to: the text, or
 * the newest sibling if it follows one, that had not expired when the count began. */
static hlc_time count_expiry(const struct cells *cells, const struct cell *count)
{
    struct reader r = reader_of(cells->bytes);
    struct cell cell;
    hlc_time expires = 0;
    while (cells_next(&r, &cell)) {
        const bool is_string =
            cell.kind == CELL_TEXT || (cell.kind == CELL_SIBLING && count->follows_sibling);
        if (is_string && !cell.is_gone && (cell.expires == 0 || count->since <= cell.expires)) {
            expires = cell.expires;
        }
    }
    return expires;
}

/* Something of the count is left at `now`. */
static bool is_counted(const struct cells *cells, const struct cell *count, hlc_time now)
{
    if (count->replaced >= count->dot.hlc) {
        return false;
    }
    const hlc_time expires = count_expiry(cells, count);
    return expires == 0 || now < expires;
}

static int64_t counted(const struct cell *count)
{
    return count->replaced < count->since
               ? count->sum
               : add_up_to_limit(count->sum, count->replaced_sum == INT64_MIN
                                                 ? INT64_MAX
                                                 : -count->replaced_sum);
}

static bool is_sibling(const struct cell *cell, hlc_time now)
{
    return cell->kind == CELL_SIBLING && !cell->is_gone && !has_expired(cell, now);
}

/* The newest one, or a cell that is gone. */
static struct cell newest_sibling(const struct cells *cells, hlc_time now, size_t *out_count)
{
    struct reader r = reader_of(cells->bytes);
    struct cell newest = {.is_gone = true};
    struct cell cell;
    *out_count = 0;
    while (cells_next(&r, &cell)) {
        if (is_sibling(&cell, now)) {
            newest = cell;
            (*out_count)++;
        }
    }
    return newest;
}

const char *cells_kind_name(enum cells_kind kind)
{
    switch (kind) {
    case CELLS_STRING: return "string";
    case CELLS_SET: return "set";
    case CELLS_HASH: return "hash";
    case CELLS_NOTHING: break;
    }
    return "none";
}

void cells_view(const struct cells *cells, hlc_time now, struct cells_view *out_view)
{
    size_t siblings = 0;
    struct cell text = newest_sibling(cells, now, &siblings);
    text = siblings > 0 ? text : text_of(cells);
    const bool has_text = !text.is_gone && !has_expired(&text, now);
    struct reader r = reader_of(cells->bytes);
    struct cell cell;
    bool has_counts = false;
    int64_t sum = 0;
    size_t members = 0;
    size_t fields = 0;
    while (cells_next(&r, &cell)) {
        if (cell.kind == CELL_COUNT && is_counted(cells, &cell, now)) {
            has_counts = true;
            sum = add_up_to_limit(sum, counted(&cell));
        }
        members += cell.kind == CELL_MEMBER && !cell.is_gone;
        fields += cell.kind == CELL_FIELD && !cell.is_gone;
    }
    *out_view = (struct cells_view){.kind = CELLS_STRING,
                                    .member_count = members,
                                    .field_count = fields,
                                    .sibling_count = siblings};
    if (!has_text && !has_counts) {
        out_view->kind = fields > 0 ? CELLS_HASH : members > 0 ? CELLS_SET : CELLS_NOTHING;
        return;
    }
    int64_t number = 0;
    out_view->is_number = !has_text || bytes_to_int64(text.text, &number);
    out_view->number = add_up_to_limit(number, sum);
    out_view->text = text.text;
    out_view->expires = has_text ? text.expires : 0;
}

struct bytes cells_text(const struct cells_view *view, char number[24])
{
    if (view->kind != CELLS_STRING) {
        return bytes_of(NULL, 0);
    }
    return view->is_number ? bytes_of(number, bytes_from_int64(view->number, (uint8_t *)number))
                           : view->text;
}

bool cells_is_element(const struct cell *cell, hlc_time now)
{
    return is_sibling(cell, now) || (is_named(cell) && !cell->is_gone);
}

bool cells_have_parts(const struct cells *cells)
{
    struct reader r = reader_of(cells->bytes);
    struct cell cell;
    while (cells_next(&r, &cell)) {
        if (cell.kind == CELL_COUNT ? cell.replaced < cell.dot.hlc
                                    : is_named(&cell) && !cell.is_gone) {
            return true;
        }
    }
    return false;
}

bool cells_are_text(const struct cells *cells)
{
    struct reader r = reader_of(cells->bytes);
    struct cell cell;
    return cells_next(&r, &cell) && cell.kind == CELL_TEXT && reader_left(&r) == 0;
}

bool cells_show_only(const struct cells *cells, struct dot write, hlc_time now)
{
    size_t siblings = 0;
    const struct cell sibling = newest_sibling(cells, now, &siblings);
    const struct dot shown = siblings > 0 ? sibling.dot : cells_shown_dot(cells, now);
    return siblings <= 1 && dot_compare(shown, write) == 0 && !cells_have_parts(cells);
}

struct cells_size cells_size_of(const struct cells *cells)
{
    struct reader r = reader_of(cells->bytes);
    struct cells_size size = {0};
    struct cell cell;
    for (size_t left = reader_left(&r); cells_next(&r, &cell); left = reader_left(&r)) {
        if (cell.is_gone) {
            size.tombstones += left - reader_left(&r);
        } else if (cell.kind < CELL_HISTORY) {
            size.living += left - reader_left(&r);
        }
    }
    return size;
}

struct cells_parts cells_parts_of(const struct cells *cells,
                                  const struct cells_view *view,
                                  hlc_time now)
{
    struct cells_parts parts = {.count = view->sibling_count,
                                .cells = reader_of(cells->bytes),
                                .kind = CELL_SIBLING,
                                .now = now};
    if (view->kind == CELLS_SET) {
        parts.kind = CELL_MEMBER;
        parts.count = view->member_count;
    } else if (view->kind == CELLS_HASH) {
        parts.kind = CELL_FIELD;
        parts.count = 2 * view->field_count;
    }
    return parts;
}

bool cells_parts_next(struct cells_parts *parts, struct bytes *out_part)
{
    if (parts->is_at_value) {
        parts->is_at_value = false;
        *out_part = parts->value;
        return true;
    }
    struct cell cell;
    while (cells_next(&parts->cells, &cell)) {
        if (cell.kind == parts->kind && cells_is_element(&cell, parts->now)) {
            parts->is_at_value = cell.kind == CELL_FIELD;
            parts->value = cell.text;
            *out_part = is_named(&cell) ? cell.name : cell.text;
            return true;
        }
    }
    return false;
}

/* The latest expiry of the text and all siblings: an older sibling may outlive the newest one. */
static hlc_time latest_expiry(const struct cells *cells)
{
    struct reader r = reader_of(cells->bytes);
    struct cell cell;
    hlc_time latest = 0;
    while (cells_next(&r, &cell)) {
        latest = !cell.is_gone && cell.expires > latest ? cell.expires : latest;
    }
    return latest;
}

void cells_describe(const struct cells *cells, struct version *version)
{
    struct cells_view view;
    cells_view(cells, UINT64_MAX, &view);
    const bool lasts = view.kind != CELLS_NOTHING;
    cells_view(cells, 0, &view);
    version->is_tombstone = view.kind == CELLS_NOTHING;
    version->expires = lasts ? 0 : latest_expiry(cells);
}

/* ---- merging ---- */

/* When there is no room, what is stable needs no name: every replica has it. Beyond that the vector
 * says more than is true, which makes others send and ask more. */
static void add_seen(struct vector *seen, struct dot dot, hlc_time stable)
{
    while (!vector_raise(seen, dot)) {
        hlc_time least = UINT64_MAX;
        for (size_t i = 0; i < seen->count; i++) {
            least = seen->entries[i].hlc < least ? seen->entries[i].hlc : least;
        }
        vector_raise_floor(seen, least > stable ? least : stable);
        vector_compact(seen);
    }
}

static int compare_ages(const struct cell *a, const struct cell *b)
{
    const struct version of_a = version_of(a);
    const struct version of_b = version_of(b);
    return version_compare(&of_a, &of_b);
}

static struct cell newer_of(const struct cell *a, const struct cell *b)
{
    const int order = compare_ages(a, b);
    struct cell cell = order > 0 || (order == 0 && !b->is_gone) ? *a : *b;
    const struct cell *replaced = a->replaced >= b->replaced ? a : b;
    cell.replaced = replaced->replaced;
    cell.replaced_sum = replaced->replaced_sum;
    return cell;
}

static void keep(const struct cells *held,
                 const struct cells *news,
                 struct cell *cell,
                 hlc_time stable,
                 struct writer *w)
{
    const bool has_covers = held->covers.size > 0 || news->covers.size > 0;
    if (has_covers && !cover_apply(held, news, stable, cell)) {
        return;
    }
    if (!cell->is_gone || cell->dot.hlc > stable) {
        cells_write(w, cell);
    }
}

/* For a cell of a name that the replica does not hold. */
static bool was_applied(const struct cell *cell, const struct vector *applied)
{
    struct version version = version_of(cell);
    version.expires = cell->expires;
    return version_was_applied(&version, applied);
}

void cells_merge(const struct cells *held,
                 const struct cells *news,
                 const struct vector *had,
                 hlc_time stable,
                 struct writer *w)
{
    struct vector seen = held->seen;
    vector_raise_floor(&seen, news->seen.floor);
    for (size_t i = 0; i < news->seen.count; i++) {
        add_seen(&seen, news->seen.entries[i], stable);
    }
    write_seen(w, &seen);
    struct reader old = reader_of(held->bytes);
    struct reader new = reader_of(news->bytes);
    struct cell a;
    struct cell b;
    bool has_a = cells_next(&old, &a);
    bool has_b = cells_next(&new, &b);
    while (has_a || has_b) {
        const int order = !has_a ? 1 : !has_b ? -1 : compare_names(&a, &b);
        if (order == 0) {
            struct cell newer = newer_of(&a, &b);
            keep(held, news, &newer, stable, w);
        } else if (order < 0) {
            keep(held, news, &a, stable, w);
        } else if (!was_applied(&b, had)) {
            keep(held, news, &b, stable, w);
        }
        has_a = order <= 0 ? cells_next(&old, &a) : has_a;
        has_b = order >= 0 ? cells_next(&new, &b) : has_b;
    }
}

/* ---- deltas ---- */

static void write_head(struct writer *w, struct dot dot)
{
    const struct vector seen = {.count = 1, .entries = {dot}};
    write_seen(w, &seen);
}

void cells_of_version(const struct version *version, struct bytes text, struct writer *w)
{
    const struct cell cell = {.kind = CELL_TEXT,
                              .is_gone = version->is_tombstone,
                              .dot = version->dot,
                              .born = version->stamp,
                              .expires = version->expires,
                              .text = text};
    write_head(w, version->dot);
    cells_write(w, &cell);
}

static void write_gone(struct writer *w, struct cell cell, struct dot dot)
{
    cell.is_gone = true;
    cell.text = bytes_of(NULL, 0);
    cell.expires = 0;
    cell.dot = dot;
    cells_write(w, &cell);
}

/* The counts, members, siblings or fields that the key held. */
static void replace_all(const struct cells *held,
                        enum cell_kind kind,
                        const struct version *version,
                        struct writer *w)
{
    struct reader r = reader_of(held->bytes);
    struct cell cell;
    while (cells_next(&r, &cell)) {
        if (cell.kind != kind) {
            continue;
        }
        if (kind == CELL_COUNT) {
            cell.replaced = cell.dot.hlc;
            cell.replaced_sum = cell.sum;
            cells_write(w, &cell);
        } else if (!cell.is_gone) {
            write_gone(w, cell, version->dot);
        }
    }
}

void cells_replace(const struct cells *held,
                   const struct version *version,
                   struct bytes text,
                   struct writer *w)
{
    cells_of_version(version, text, w);
    replace_all(held, CELL_COUNT, version, w);
    replace_all(held, CELL_MEMBER, version, w);
    replace_all(held, CELL_FIELD, version, w);
}

/* The sibling that reads show, and those that have expired. */
static void replace_newest(const struct cells *held, struct dot dot, struct writer *w)
{
    size_t count = 0;
    const struct cell newest = newest_sibling(held, dot.hlc, &count);
    struct reader r = reader_of(held->bytes);
    struct cell cell;
    while (cells_next(&r, &cell)) {
        if (is_sibling(&cell, 0) &&
            (has_expired(&cell, dot.hlc) || dot_compare(cell.born, newest.born) == 0)) {
            write_gone(w, cell, dot);
        }
    }
}

static void replace_some(const struct cells *held,
                         const struct version *version,
                         const struct cells_context *context,
                         struct writer *w)
{
    if (context == NULL && version->is_tombstone) {
        replace_all(held, CELL_SIBLING, version, w);
        return;
    }
    if (context == NULL) {
        replace_newest(held, version->dot, w);
        return;
    }
    for (size_t i = 0; i < context->count; i++) {
        write_gone(w, (struct cell){.kind = CELL_SIBLING, .born = context->dots[i]}, version->dot);
    }
}

void cells_replace_siblings(const struct cells *held,
                            const struct version *version,
                            struct bytes text,
                            const struct cells_context *context,
                            struct writer *w)
{
    write_head(w, version->dot);
    replace_all(held, CELL_COUNT, version, w);
    replace_all(held, CELL_MEMBER, version, w);
    replace_some(held, version, context, w);
    if (!version->is_tombstone) {
        const struct cell cell = {.kind = CELL_SIBLING,
                                  .dot = version->dot,
                                  .born = version->dot,
                                  .expires = version->expires,
                                  .text = text};
        cells_write(w, &cell);
    }
    replace_all(held, CELL_FIELD, version, w);
}

/* ---- contexts ---- */

void cells_context_of(const struct cells *cells, hlc_time now, struct cells_context *out_context)
{
    struct reader r = reader_of(cells->bytes);
    struct cell cell;
    size_t left = 0;
    (void)newest_sibling(cells, now, &left);
    out_context->count = 0;
    while (cells_next(&r, &cell)) {
        if (is_sibling(&cell, now) && left-- <= CELLS_SIBLINGS_MAX) {
            out_context->dots[out_context->count++] = cell.born;
        }
    }
}

/* ---- additions ---- */

static struct cell own_count(const struct cells *held, origin_id origin)
{
    struct reader r = reader_of(held->bytes);
    struct cell cell;
    while (cells_next(&r, &cell)) {
        if (cell.kind == CELL_COUNT && cell.dot.origin == origin) {
            return cell;
        }
    }
    return (struct cell){.kind = CELL_COUNT};
}

bool cells_add(
    const struct cells *held, struct dot dot, int64_t by, bool follows_sibling, struct writer *w)
{
    struct cell cell = own_count(held, dot.origin);
    if (!is_counted(held, &cell, dot.hlc)) {
        cell.since = dot.hlc;
        cell.sum = 0;
    }
    cell.dot = dot;
    if (follows_sibling && !cell.follows_sibling) {
        /* Unless it has outlived its sibling under the old rule: then it keeps its value. */
        struct cell following = cell;
        following.follows_sibling = true;
        cell.follows_sibling = is_counted(held, &following, dot.hlc);
    }
    if (__builtin_add_overflow(cell.sum, by, &cell.sum)) {
        return false;
    }
    write_head(w, dot);
    cells_write(w, &cell);
    return true;
}

static size_t write_change(const struct cells *held,
                           struct dot dot,
                           const struct cells_change *change,
                           bool removes_absent,
                           struct writer *w)
{
    struct reader r = reader_of(held->bytes);
    struct cell at = {0};
    bool has_at = cells_next(&r, &at);
    size_t changed = 0;
    write_head(w, dot);
    for (size_t i = 0; i < change->count; i++) {
        const struct cell cell = {.kind = change->kind,
                                  .is_gone = change->is_removal,
                                  .dot = dot,
                                  .name = change->elements[i].name,
                                  .text = change->elements[i].value};
        while (has_at && compare_names(&at, &cell) < 0) {
            has_at = cells_next(&r, &at);
        }
        const bool is_there = has_at && compare_names(&at, &cell) == 0 && !at.is_gone;
        changed += is_there == cell.is_gone;
        if (is_there || !cell.is_gone || removes_absent) {
            cells_write(w, &cell);
        }
    }
    return changed;
}

size_t cells_change(const struct cells *held,
                    struct dot dot,
                    const struct cells_change *change,
                    struct writer *w)
{
    return write_change(held, dot, change, change->kind == CELL_FIELD, w);
}

size_t cells_change_unseen(const struct cells *held,
                           struct dot dot,
                           const struct cells_change *change,
                           struct writer *w)
{
    return write_change(held, dot, change, true, w);
}
