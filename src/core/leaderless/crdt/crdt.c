/* Reads, merges and changes CRDT values (crdt.h). A value is a sorted list of entries: a text, a
 * count for each origin (writing replica), set members, hash fields, and siblings (concurrent
 * texts). Each entry has a dot, the id of its write; `seen` is the vector of the writes in the
 * value. */
#include "core/leaderless/crdt/crdt.h"

#include "base/check.h"
#include "base/min_max.h"
#include "core/leaderless/crdt/cover.h"
#include "core/leaderless/empty_copy.h"

/* ---- bytes ---- */

static bool is_named(const struct crdt_entry *entry)
{
    return entry->kind == CRDT_ENTRY_MEMBER || entry->kind == CRDT_ENTRY_FIELD;
}

/* The order of entries in a value. 0 means the same kind and name, of which a merge keeps one. */
static int compare_names(const struct crdt_entry *a, const struct crdt_entry *b)
{
    if (a->kind != b->kind) {
        return a->kind < b->kind ? -1 : 1;
    }
    if ((a->kind == CRDT_ENTRY_COUNTER || a->kind == CRDT_ENTRY_HISTORY) &&
        a->dot.origin != b->dot.origin) {
        return a->dot.origin < b->dot.origin ? -1 : 1;
    }
    if (a->kind == CRDT_ENTRY_COVER) {
        const int order = dot_compare(a->born, b->born);
        return order != 0 ? order : a->spares_siblings - b->spares_siblings;
    }
    return is_named(a)                     ? bytes_compare(a->name, b->name)
           : a->kind == CRDT_ENTRY_SIBLING ? dot_compare(a->born, b->born)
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

bool crdt_read(struct bytes in, struct crdt *out_crdt)
{
    struct reader r = reader_of(in);
    *out_crdt = (struct crdt){0};
    if (in.size == 0) {
        return true;
    }
    out_crdt->seen.floor = read_u64(&r);
    const size_t count = read_u8(&r);
    for (size_t i = 0; i < count && !r.failed; i++) {
        const origin_id origin = read_u32(&r);
        const struct dot dot = {read_u64(&r), origin};
        r.failed = r.failed || vector_place(&out_crdt->seen, origin) < out_crdt->seen.count ||
                   !vector_add(&out_crdt->seen, dot);
    }
    out_crdt->bytes = read_bytes(&r, reader_left(&r));
    out_crdt->covers = out_crdt->bytes;
    struct reader crdt = reader_of(out_crdt->bytes);
    struct crdt_entry last;
    struct crdt_entry entry;
    bool is_first = true;
    while (!r.failed && crdt_next(&crdt, &entry)) {
        r.failed = entry.dot.hlc == 0 || (!is_first && compare_names(&last, &entry) >= 0);
        last = entry;
        is_first = false;
        if (entry.kind != CRDT_ENTRY_COVER) {
            out_crdt->covers = bytes_of(crdt.at, reader_left(&crdt));
        }
    }
    return !r.failed && reader_is_done(&crdt);
}

/* ---- reading ---- */

static struct crdt_entry text_of(const struct crdt *crdt)
{
    struct reader r = reader_of(crdt->bytes);
    struct crdt_entry entry;
    return crdt_next(&r, &entry) && entry.kind == CRDT_ENTRY_TEXT
               ? entry
               : (struct crdt_entry){.is_gone = true};
}

struct dot crdt_text_dot(const struct crdt *crdt)
{
    return text_of(crdt).dot;
}

static struct version version_of(const struct crdt_entry *entry)
{
    return (struct version){
        .dot = entry->dot, .stamp = entry->kind == CRDT_ENTRY_TEXT ? entry->born : (struct dot){0}};
}

struct version crdt_text_version(const struct crdt *crdt)
{
    const struct crdt_entry text = text_of(crdt);
    return version_of(&text);
}

static bool has_expired(const struct crdt_entry *text, hlc_time now)
{
    return text->expires != 0 && text->expires <= now;
}

struct dot crdt_shown_dot(const struct crdt *crdt, hlc_time now)
{
    const struct crdt_entry text = text_of(crdt);
    return text.is_gone || has_expired(&text, now) ? (struct dot){0} : text.dot;
}

static int64_t add_up_to_limit(int64_t a, int64_t b)
{
    int64_t sum = 0;
    return !__builtin_add_overflow(a, b, &sum) ? sum : b > 0 ? INT64_MAX : INT64_MIN;
}

/* When a count expires; 0 = never. It expires with the string that it was added to: the text, or
 * the newest sibling if it follows one, that had not expired when the count began. */
static hlc_time count_expiry(const struct crdt *crdt, const struct crdt_entry *count)
{
    struct reader r = reader_of(crdt->bytes);
    struct crdt_entry entry;
    const hlc_time began = count->began != 0 ? count->began : count->since;
    hlc_time expires = 0;
    while (crdt_next(&r, &entry)) {
        const bool is_string = entry.kind == CRDT_ENTRY_TEXT ||
                               (entry.kind == CRDT_ENTRY_SIBLING && count->follows_sibling);
        if (is_string && !entry.is_gone && (entry.expires == 0 || began <= entry.expires)) {
            expires = entry.expires;
        }
    }
    return expires;
}

/* Whether part of the count is still in effect at `now`. */
static bool is_counted(const struct crdt *crdt, const struct crdt_entry *count, hlc_time now)
{
    if (count->replaced >= count->dot.hlc) {
        return false;
    }
    const hlc_time expires = count_expiry(crdt, count);
    return expires == 0 || now < expires;
}

static int64_t effective_count(const struct crdt_entry *count)
{
    return count->replaced < count->since
               ? count->sum
               : add_up_to_limit(count->sum, count->replaced_sum == INT64_MIN
                                                 ? INT64_MAX
                                                 : -count->replaced_sum);
}

static bool is_sibling(const struct crdt_entry *entry, hlc_time now)
{
    return entry->kind == CRDT_ENTRY_SIBLING && !entry->is_gone && !has_expired(entry, now);
}

/* Returns the newest live sibling, or an entry with is_gone if there is none. Also counts the live
 * siblings. */
static struct crdt_entry newest_sibling(const struct crdt *crdt, hlc_time now, size_t *out_count)
{
    struct reader r = reader_of(crdt->bytes);
    struct crdt_entry newest = {.is_gone = true};
    struct crdt_entry entry;
    *out_count = 0;
    while (crdt_next(&r, &entry)) {
        if (is_sibling(&entry, now)) {
            newest = entry;
            (*out_count)++;
        }
    }
    return newest;
}

const char *crdt_kind_name(enum crdt_kind kind)
{
    switch (kind) {
    case CRDT_STRING: return "string";
    case CRDT_SET: return "set";
    case CRDT_HASH: return "hash";
    case CRDT_NOTHING: break;
    }
    return "none";
}

void crdt_view(const struct crdt *crdt, hlc_time now, struct crdt_view *out_view)
{
    size_t siblings = 0;
    struct crdt_entry text = newest_sibling(crdt, now, &siblings);
    text = siblings > 0 ? text : text_of(crdt);
    const bool has_text = !text.is_gone && !has_expired(&text, now);
    struct reader r = reader_of(crdt->bytes);
    struct crdt_entry entry;
    bool has_counts = false;
    int64_t sum = 0;
    size_t members = 0;
    size_t fields = 0;
    while (crdt_next(&r, &entry)) {
        if (entry.kind == CRDT_ENTRY_COUNTER && is_counted(crdt, &entry, now)) {
            has_counts = true;
            sum = add_up_to_limit(sum, effective_count(&entry));
        }
        members += entry.kind == CRDT_ENTRY_MEMBER && !entry.is_gone;
        fields += entry.kind == CRDT_ENTRY_FIELD && !entry.is_gone;
    }
    *out_view = (struct crdt_view){.kind = CRDT_STRING,
                                   .member_count = members,
                                   .field_count = fields,
                                   .sibling_count = siblings};
    if (!has_text && !has_counts) {
        out_view->kind = fields > 0 ? CRDT_HASH : members > 0 ? CRDT_SET : CRDT_NOTHING;
        return;
    }
    int64_t number = 0;
    out_view->is_number = !has_text || bytes_to_int64(text.text, &number);
    out_view->number = add_up_to_limit(number, sum);
    out_view->text = text.text;
    out_view->expires = has_text ? text.expires : 0;
}

struct bytes crdt_text(const struct crdt_view *view, char number[24])
{
    if (view->kind != CRDT_STRING) {
        return bytes_of(NULL, 0);
    }
    return view->is_number ? bytes_of(number, bytes_from_int64(view->number, (uint8_t *)number))
                           : view->text;
}

bool crdt_is_element(const struct crdt_entry *entry, hlc_time now)
{
    return is_sibling(entry, now) || (is_named(entry) && !entry->is_gone);
}

/* Whether the value has a live count, member or field, which a newer text does not replace by
 * itself. */
static bool has_parts(const struct crdt *crdt)
{
    struct reader r = reader_of(crdt->bytes);
    struct crdt_entry entry;
    while (crdt_next(&r, &entry)) {
        if (entry.kind == CRDT_ENTRY_COUNTER ? entry.replaced < entry.dot.hlc
                                             : is_named(&entry) && !entry.is_gone) {
            return true;
        }
    }
    return false;
}

bool crdt_is_text(const struct crdt *crdt)
{
    struct reader r = reader_of(crdt->bytes);
    struct crdt_entry entry;
    return crdt_next(&r, &entry) && entry.kind == CRDT_ENTRY_TEXT && reader_left(&r) == 0;
}

bool crdt_show_only(const struct crdt *crdt, struct dot write, hlc_time now)
{
    size_t siblings = 0;
    const struct crdt_entry sibling = newest_sibling(crdt, now, &siblings);
    const struct dot shown = siblings > 0 ? sibling.dot : crdt_shown_dot(crdt, now);
    return siblings <= 1 && dot_compare(shown, write) == 0 && !has_parts(crdt);
}

struct crdt_size crdt_size_of(const struct crdt *crdt)
{
    struct reader r = reader_of(crdt->bytes);
    struct crdt_size size = {0};
    struct crdt_entry entry;
    for (size_t left = reader_left(&r); crdt_next(&r, &entry); left = reader_left(&r)) {
        if (entry.is_gone) {
            size.tombstones += left - reader_left(&r);
        } else if (entry.kind < CRDT_ENTRY_HISTORY) {
            size.living += left - reader_left(&r);
        }
    }
    return size;
}

struct crdt_parts crdt_parts_of(const struct crdt *crdt, const struct crdt_view *view, hlc_time now)
{
    struct crdt_parts parts = {.count = view->sibling_count,
                               .crdt = reader_of(crdt->bytes),
                               .kind = CRDT_ENTRY_SIBLING,
                               .now = now};
    if (view->kind == CRDT_SET) {
        parts.kind = CRDT_ENTRY_MEMBER;
        parts.count = view->member_count;
    } else if (view->kind == CRDT_HASH) {
        parts.kind = CRDT_ENTRY_FIELD;
        parts.count = 2 * view->field_count;
    }
    return parts;
}

bool crdt_parts_next(struct crdt_parts *parts, struct bytes *out_part)
{
    if (parts->is_at_value) {
        parts->is_at_value = false;
        *out_part = parts->value;
        return true;
    }
    struct crdt_entry entry;
    while (crdt_next(&parts->crdt, &entry)) {
        if (entry.kind == parts->kind && crdt_is_element(&entry, parts->now)) {
            parts->is_at_value = entry.kind == CRDT_ENTRY_FIELD;
            parts->value = entry.text;
            *out_part = is_named(&entry) ? entry.name : entry.text;
            return true;
        }
    }
    return false;
}

/* The latest expiry of the text and all siblings: an older sibling may outlive the newest one. */
static hlc_time latest_expiry(const struct crdt *crdt)
{
    struct reader r = reader_of(crdt->bytes);
    struct crdt_entry entry;
    hlc_time latest = 0;
    while (crdt_next(&r, &entry)) {
        latest = !entry.is_gone && entry.expires > latest ? entry.expires : latest;
    }
    return latest;
}

hlc_time crdt_next_expiry(const struct crdt *crdt, hlc_time after, hlc_time end)
{
    struct reader r = reader_of(crdt->bytes);
    struct crdt_entry entry;
    hlc_time next = end;
    while (crdt_next(&r, &entry)) {
        next = !entry.is_gone && entry.expires > after ? min_nonzero(next, entry.expires) : next;
    }
    return next != end ? next : 0;
}

void crdt_describe(const struct crdt *crdt, struct version *version)
{
    struct crdt_view view;
    crdt_view(crdt, UINT64_MAX, &view);
    const bool lasts = view.kind != CRDT_NOTHING;
    crdt_view(crdt, 0, &view);
    version->is_tombstone = view.kind == CRDT_NOTHING;
    version->expires = lasts ? 0 : latest_expiry(crdt);
}

/* ---- merging ---- */

/* Adds the dot to `seen`. If the vector is full, raises its floor to the stable time, which every
 * replica has reached, or further if necessary. It then overstates, which only makes replicas send
 * and ask more. */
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

static int compare_ages(const struct crdt_entry *a, const struct crdt_entry *b)
{
    const struct version of_a = version_of(a);
    const struct version of_b = version_of(b);
    return version_compare(&of_a, &of_b);
}

static struct crdt_entry newer_of(const struct crdt_entry *a, const struct crdt_entry *b)
{
    const int order = compare_ages(a, b);
    struct crdt_entry entry = order > 0 || (order == 0 && !b->is_gone) ? *a : *b;
    const struct crdt_entry *replaced = a->replaced >= b->replaced ? a : b;
    entry.replaced = replaced->replaced;
    entry.replaced_sum = replaced->replaced_sum;
    if (order == 0) {
        entry.adopted = dot_compare(a->adopted, b->adopted) > 0 ? a->adopted : b->adopted;
    }
    return entry;
}

static void keep_entry(const struct crdt *held,
                       const struct crdt *news,
                       struct crdt_entry *entry,
                       hlc_time stable,
                       struct writer *w)
{
    const bool has_covers = held->covers.size > 0 || news->covers.size > 0;
    if (has_covers && !cover_apply(held, news, stable, entry)) {
        return;
    }
    if (!entry->is_gone || crdt_arrival(entry).hlc > stable) {
        crdt_write(w, entry);
    }
}

/* Whether an entry whose name the replica does not hold was applied before, and so has been
 * removed. */
static bool was_applied(const struct crdt_entry *entry, const struct vector *applied)
{
    struct version version = version_of(entry);
    version.expires = entry->expires;
    return entry->adopted.hlc != 0 ? vector_covers(applied, entry->adopted)
                                   : version_was_applied(&version, applied);
}

void crdt_merge(const struct crdt *held,
                const struct crdt *news,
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
    struct crdt_entry a;
    struct crdt_entry b;
    bool has_a = crdt_next(&old, &a);
    bool has_b = crdt_next(&new, &b);
    while (has_a || has_b) {
        const int order = !has_a ? 1 : !has_b ? -1 : compare_names(&a, &b);
        if (order == 0) {
            struct crdt_entry newer = newer_of(&a, &b);
            keep_entry(held, news, &newer, stable, w);
        } else if (order < 0) {
            keep_entry(held, news, &a, stable, w);
        } else if (!was_applied(&b, had)) {
            keep_entry(held, news, &b, stable, w);
        }
        has_a = order <= 0 ? crdt_next(&old, &a) : has_a;
        has_b = order >= 0 ? crdt_next(&new, &b) : has_b;
    }
}

/* ---- deltas ---- */

void crdt_write_head(struct writer *w, struct dot dot)
{
    const struct vector seen = {.count = 1, .entries = {dot}};
    write_seen(w, &seen);
}

void crdt_of_version(const struct version *version, struct bytes text, struct writer *w)
{
    const struct crdt_entry entry = {.kind = CRDT_ENTRY_TEXT,
                                     .is_gone = version->is_tombstone,
                                     .dot = version->dot,
                                     .born = version->stamp,
                                     .expires = version->expires,
                                     .text = text};
    crdt_write_head(w, version->dot);
    crdt_write(w, &entry);
}

static void write_gone(struct writer *w, struct crdt_entry entry, struct dot dot)
{
    entry.is_gone = true;
    entry.text = bytes_of(NULL, 0);
    entry.expires = 0;
    entry.dot = dot;
    entry.adopted = (struct dot){0};
    crdt_write(w, &entry);
}

/* Writes entries that void or remove all held entries of that kind. */
static void replace_all(const struct crdt *held,
                        enum crdt_entry_kind kind,
                        const struct version *version,
                        struct writer *w)
{
    struct reader r = reader_of(held->bytes);
    struct crdt_entry entry;
    while (crdt_next(&r, &entry)) {
        if (entry.kind != kind) {
            continue;
        }
        if (kind == CRDT_ENTRY_COUNTER) {
            entry.replaced = entry.dot.hlc;
            entry.replaced_sum = entry.sum;
            crdt_write(w, &entry);
        } else if (!entry.is_gone) {
            write_gone(w, entry, version->dot);
        }
    }
}

void crdt_replace(const struct crdt *held,
                  const struct version *version,
                  struct bytes text,
                  struct writer *w)
{
    crdt_of_version(version, text, w);
    replace_all(held, CRDT_ENTRY_COUNTER, version, w);
    replace_all(held, CRDT_ENTRY_MEMBER, version, w);
    replace_all(held, CRDT_ENTRY_FIELD, version, w);
}

/* Writes tombstones for the sibling that reads show, and for the expired ones. */
static void replace_newest(const struct crdt *held, struct dot dot, hlc_time now, struct writer *w)
{
    size_t count = 0;
    const struct crdt_entry newest = newest_sibling(held, now, &count);
    struct reader r = reader_of(held->bytes);
    struct crdt_entry entry;
    while (crdt_next(&r, &entry)) {
        if (is_sibling(&entry, 0) &&
            (has_expired(&entry, now) || dot_compare(entry.born, newest.born) == 0)) {
            write_gone(w, entry, dot);
        }
    }
}

static void replace_some(const struct crdt *held,
                         const struct version *version,
                         hlc_time now,
                         const struct crdt_context *context,
                         struct writer *w)
{
    if (context == NULL && version->is_tombstone) {
        replace_all(held, CRDT_ENTRY_SIBLING, version, w);
        return;
    }
    if (context == NULL) {
        replace_newest(held, version->dot, now, w);
        return;
    }
    for (size_t i = 0; i < context->count; i++) {
        write_gone(w, (struct crdt_entry){.kind = CRDT_ENTRY_SIBLING, .born = context->dots[i]},
                   version->dot);
    }
}

void crdt_replace_siblings(const struct crdt *held,
                           const struct version *version,
                           hlc_time now,
                           struct bytes text,
                           const struct crdt_context *context,
                           struct writer *w)
{
    crdt_write_head(w, version->dot);
    replace_all(held, CRDT_ENTRY_COUNTER, version, w);
    replace_all(held, CRDT_ENTRY_MEMBER, version, w);
    replace_some(held, version, now, context, w);
    if (!version->is_tombstone) {
        const struct crdt_entry entry = {.kind = CRDT_ENTRY_SIBLING,
                                         .dot = version->dot,
                                         .born = version->dot,
                                         .expires = version->expires,
                                         .text = text};
        crdt_write(w, &entry);
    }
    replace_all(held, CRDT_ENTRY_FIELD, version, w);
}

/* ---- contexts ---- */

void crdt_context_of(const struct crdt *crdt, hlc_time now, struct crdt_context *out_context)
{
    struct reader r = reader_of(crdt->bytes);
    struct crdt_entry entry;
    size_t left = 0;
    (void)newest_sibling(crdt, now, &left);
    out_context->count = 0;
    while (crdt_next(&r, &entry)) {
        if (is_sibling(&entry, now) && left-- <= CRDT_SIBLINGS_MAX) {
            out_context->dots[out_context->count++] = entry.born;
        }
    }
}

/* ---- additions ---- */

static struct crdt_entry own_count(const struct crdt *held, origin_id origin)
{
    struct reader r = reader_of(held->bytes);
    struct crdt_entry entry;
    while (crdt_next(&r, &entry)) {
        if (entry.kind == CRDT_ENTRY_COUNTER && entry.dot.origin == origin) {
            return entry;
        }
    }
    return (struct crdt_entry){.kind = CRDT_ENTRY_COUNTER};
}

bool crdt_add(const struct crdt *held,
              struct dot dot,
              hlc_time now,
              int64_t by,
              bool follows_sibling,
              struct writer *w)
{
    struct crdt_entry entry = own_count(held, dot.origin);
    if (!is_counted(held, &entry, now)) {
        entry.since = dot.hlc;
        entry.began = now < dot.hlc ? now : 0;
        entry.sum = 0;
    }
    entry.dot = dot;
    entry.adopted = (struct dot){0};
    if (follows_sibling && !entry.follows_sibling) {
        /* A count that has already outlived its sibling does not get the flag, so that it keeps its
         * value. */
        struct crdt_entry following = entry;
        following.follows_sibling = true;
        entry.follows_sibling = is_counted(held, &following, now);
    }
    if (__builtin_add_overflow(entry.sum, by, &entry.sum)) {
        return false;
    }
    crdt_write_head(w, dot);
    crdt_write(w, &entry);
    return true;
}

static size_t write_change(const struct crdt *held,
                           struct dot dot,
                           const struct crdt_change *change,
                           bool removes_absent,
                           struct writer *w)
{
    struct reader r = reader_of(held->bytes);
    struct crdt_entry at = {0};
    bool has_at = crdt_next(&r, &at);
    size_t changed = 0;
    crdt_write_head(w, dot);
    for (size_t i = 0; i < change->count; i++) {
        const struct crdt_entry entry = {.kind = change->kind,
                                         .is_gone = change->is_removal,
                                         .dot = dot,
                                         .name = change->elements[i].name,
                                         .text = change->elements[i].value};
        while (has_at && compare_names(&at, &entry) < 0) {
            has_at = crdt_next(&r, &at);
        }
        const bool is_there = has_at && compare_names(&at, &entry) == 0 && !at.is_gone;
        changed += is_there == entry.is_gone;
        if (is_there || !entry.is_gone || removes_absent) {
            crdt_write(w, &entry);
        }
    }
    return changed;
}

size_t crdt_change(const struct crdt *held,
                   struct dot dot,
                   const struct crdt_change *change,
                   struct writer *w)
{
    return write_change(held, dot, change, change->kind == CRDT_ENTRY_FIELD, w);
}

size_t crdt_change_unseen(const struct crdt *held,
                          struct dot dot,
                          const struct crdt_change *change,
                          struct writer *w)
{
    return write_change(held, dot, change, true, w);
}
