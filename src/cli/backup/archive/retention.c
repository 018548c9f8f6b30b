#include "cli/backup/archive/retention.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/min_max.h"

#define MAGIC         "QRTR"
#define FORMAT        1
#define CHECKSUM_SIZE 8

/* ---- ages ---- */

static void remove_mark(struct retention *retention, size_t index)
{
    retention->mark_count--;
    memmove(&retention->marks[index], &retention->marks[index + 1],
            (retention->mark_count - index) * sizeof *retention->marks);
}

/* Makes room by removing the mark whose neighbours are closest in age. Its bases get the next
 * mark's age, which is lower, so they never expire early. */
static void remove_densest_mark(struct retention *retention)
{
    const struct retention_mark *marks = retention->marks;
    size_t best = 1;
    for (size_t i = 2; i + 1 < retention->mark_count; i++) {
        if (minus_u64(marks[i - 1].age_ms, marks[i + 1].age_ms) <
            minus_u64(marks[best - 1].age_ms, marks[best + 1].age_ms)) {
            best = i;
        }
    }
    remove_mark(retention, best);
}

static void add_mark(struct retention *retention, uint64_t base, uint64_t age_ms)
{
    if (retention->mark_count == RETENTION_MARKS_MAX) {
        remove_densest_mark(retention);
    }
    retention->marks[retention->mark_count++] = (struct retention_mark){base, age_ms};
}

/* Returns the highest base number that is known to be at least `age_ms` old, or 0. */
static uint64_t last_base_of_age(const struct retention *retention, uint64_t age_ms)
{
    uint64_t base = 0;
    for (size_t i = 0; i < retention->mark_count && retention->marks[i].age_ms >= age_ms; i++) {
        base = retention->marks[i].base;
    }
    return base;
}

/* Drops obsolete marks, and adds one for the newest full base if it has none. Returns whether a
 * mark was added. */
static bool update_marks(struct retention *retention, const struct catalog *catalog)
{
    /* A rebuilt catalog may give the numbers of lost bases to new ones. */
    while (retention->mark_count > 0 &&
           retention->marks[retention->mark_count - 1].base >= catalog->next_base) {
        retention->mark_count--;
    }
    while (retention->mark_count > 0 && catalog->base_count > 0 &&
           retention->marks[0].base < catalog->bases[0].number) {
        remove_mark(retention, 0);
    }
    const uint64_t marked = last_base_of_age(retention, 0);
    for (size_t i = catalog->base_count; i > 0 && catalog->bases[i - 1].number > marked; i--) {
        if (catalog->bases[i - 1].is_full) {
            add_mark(retention, catalog->bases[i - 1].number, 0);
            return true;
        }
    }
    return false;
}

/* Adds the time since retention->clock to all ages, and returns that time. */
static uint64_t add_elapsed_time(struct retention *retention, struct retention_clock clock)
{
    const bool is_comparable = clock.boot != 0 && clock.boot == retention->clock.boot;
    const uint64_t elapsed_ms =
        is_comparable ? minus_u64(clock.now_ms, retention->clock.now_ms) : 0;
    retention->clock = clock;
    for (size_t i = 0; i < retention->mark_count; i++) {
        retention->marks[i].age_ms += elapsed_ms;
    }
    return elapsed_ms;
}

void retention_init(struct retention *retention,
                    const struct catalog *catalog,
                    struct retention_clock clock)
{
    /* Without a base there is no history to protect, so any retention is a longer one. */
    *retention = (struct retention){.retain_ms = catalog->base_count > 0 ? RETENTION_UNKNOWN : 0,
                                    .clock = clock};
    const uint64_t latest_ms = catalog_latest_ms(catalog);
    uint64_t age_ms = UINT64_MAX;
    for (size_t i = 0; i < catalog->base_count; i++) {
        const struct catalog_base *base = &catalog->bases[i];
        if (base->is_full) {
            const uint64_t by_clock_ms = minus_u64(latest_ms, base->time_ms);
            age_ms = by_clock_ms < age_ms ? by_clock_ms : age_ms;
            add_mark(retention, base->number, age_ms);
        }
    }
}

void retention_resume(struct retention *retention,
                      const struct catalog *catalog,
                      struct retention_clock clock)
{
    (void)add_elapsed_time(retention, clock); /* The grace period does not advance. */
    /* The archiver stores the retention at startup anyway. */
    (void)update_marks(retention, catalog);
}

void retention_request(struct retention *retention, uint64_t wanted_ms, bool is_confirmed)
{
    if (wanted_ms == 0 && retention->retain_ms == RETENTION_UNKNOWN) {
        wanted_ms = retention->pending_ms > RETENTION_DEFAULT_MS ? retention->pending_ms
                                                                 : RETENTION_DEFAULT_MS;
    } else if (wanted_ms == 0) {
        wanted_ms = retention->retain_ms != 0 ? retention->retain_ms : RETENTION_DEFAULT_MS;
    }
    if (is_confirmed || wanted_ms >= retention->retain_ms) {
        retention->retain_ms = wanted_ms;
        retention->pending_ms = 0;
        retention->grace_left_ms = 0;
    } else if (wanted_ms != retention->pending_ms) {
        /* The grace period need not exceed the old retention, after which everything archived so
         * far has expired anyway. */
        retention->pending_ms = wanted_ms;
        retention->grace_left_ms =
            retention->retain_ms < RETENTION_GRACE_MS ? retention->retain_ms : RETENTION_GRACE_MS;
    }
}

bool retention_advance(struct retention *retention,
                       const struct catalog *catalog,
                       struct retention_clock clock)
{
    const uint64_t elapsed_ms = add_elapsed_time(retention, clock);
    retention->grace_left_ms = minus_u64(retention->grace_left_ms, elapsed_ms);
    const bool ends_grace = retention->pending_ms != 0 && retention->grace_left_ms == 0;
    if (ends_grace) {
        retention->retain_ms = retention->pending_ms;
        retention->pending_ms = 0;
    }
    return update_marks(retention, catalog) || ends_grace;
}

/* ---- expiry ---- */

static bool restores_its_time(const struct catalog *catalog, const struct catalog_base *base)
{
    const struct catalog_span *span = catalog_find_span(catalog, base->span);
    Q_CHECK(span != NULL);
    return base->time_ms <= span->complete_ms;
}

/* Returns the index of the next base after `index` that makes the bases before it expire, or 0. If
 * the oldest retained time is in a gap, the span before the gap is kept: after a long outage it has
 * the only earlier state. */
static size_t next_sufficient_base(const struct retention *retention,
                                   const struct catalog *catalog,
                                   size_t index)
{
    const uint64_t retain_ms = retention->retain_ms;
    const uint64_t latest_ms = catalog_latest_ms(catalog);
    const uint64_t last_old = last_base_of_age(retention, retain_ms);
    for (size_t i = index + 1; i < catalog->base_count && catalog->bases[i].number <= last_old;
         i++) {
        const struct catalog_base *base = &catalog->bases[i];
        if (base->is_full && base->number != retention->damaged_base &&
            minus_u64(latest_ms, base->time_ms) >= retain_ms && restores_its_time(catalog, base)) {
            return i;
        }
    }
    return 0;
}

size_t retention_expired_count(const struct retention *retention, const struct catalog *catalog)
{
    size_t count = 0;
    for (;;) {
        const size_t next = next_sufficient_base(retention, catalog, count);
        if (next == 0) {
            return count;
        }
        count = next;
    }
}

size_t retention_spare_count(const struct retention *retention, const struct catalog *catalog)
{
    return next_sufficient_base(retention, catalog, 0);
}

uint64_t retention_base_interval_ms(const struct retention *retention)
{
    if (retention->retain_ms != RETENTION_UNKNOWN) {
        return retention->retain_ms;
    }
    /* Nothing expires yet, so a mistaken retention of seconds would fill the store with bases. */
    return retention->pending_ms > RETENTION_GRACE_MS / 4 ? retention->pending_ms
                                                          : RETENTION_GRACE_MS / 4;
}

void catalog_drop_bases(struct catalog *catalog, size_t count)
{
    if (count == 0) {
        return;
    }
    Q_CHECK(count < catalog->base_count && catalog->bases[count].is_full);
    catalog->base_count -= count;
    memmove(catalog->bases, catalog->bases + count, catalog->base_count * sizeof *catalog->bases);
    size_t kept = 0;
    for (size_t i = 0; i < catalog->span_count; i++) {
        if (catalog->spans[i].number >= catalog->bases[0].span) {
            catalog->spans[kept++] = catalog->spans[i];
        }
    }
    catalog->span_count = kept;
}

/* ---- encoding ---- */

void retention_write(struct buf *out, const struct retention *retention, uint64_t archive_id)
{
    Q_CHECK(buf_size(out) == 0);
    buf_append(out, bytes_of_text(MAGIC));
    buf_append_uint(out, FORMAT, 2);
    buf_append_uint(out, retention->retain_ms, 8);
    buf_append_uint(out, retention->pending_ms, 8);
    buf_append_uint(out, retention->grace_left_ms, 8);
    buf_append_uint(out, retention->damaged_base, 8);
    buf_append_uint(out, retention->clock.boot, 8);
    buf_append_uint(out, retention->clock.now_ms, 8);
    buf_append_uint(out, retention->mark_count, 4);
    for (size_t i = 0; i < retention->mark_count; i++) {
        buf_append_uint(out, retention->marks[i].base, 8);
        buf_append_uint(out, retention->marks[i].age_ms, 8);
    }
    buf_append_uint(out, hash_bytes_seeded(buf_bytes(out), archive_id), CHECKSUM_SIZE);
}

int retention_read(struct bytes in, uint64_t archive_id, struct retention *out_retention)
{
    struct reader whole = reader_of(in);
    const struct bytes body = read_bytes(&whole, (size_t)minus_u64(in.size, CHECKSUM_SIZE));
    const uint64_t checksum = read_u64(&whole);
    struct reader r = reader_of(body);
    if (whole.failed || checksum != hash_bytes_seeded(body, archive_id) ||
        !bytes_equal(read_bytes(&r, strlen(MAGIC)), bytes_of_text(MAGIC))) {
        return Q_ECORRUPT;
    }
    if (read_u16(&r) > FORMAT) {
        return Q_EPROTO;
    }
    struct retention retention = {.retain_ms = read_u64(&r)};
    retention.pending_ms = read_u64(&r);
    retention.grace_left_ms = read_u64(&r);
    retention.damaged_base = read_u64(&r);
    retention.clock.boot = read_u64(&r);
    retention.clock.now_ms = read_u64(&r);
    retention.mark_count = read_u32(&r);
    if (retention.mark_count > RETENTION_MARKS_MAX || retention.pending_ms >= retention.retain_ms) {
        return Q_ECORRUPT;
    }
    for (size_t i = 0; i < retention.mark_count; i++) {
        retention.marks[i].base = read_u64(&r);
        retention.marks[i].age_ms = read_u64(&r);
    }
    if (!reader_is_done(&r)) {
        return Q_ECORRUPT;
    }
    *out_retention = retention;
    return Q_OK;
}
