#include "cli/backup/archive/retention.h"

#include "base/check.h"

static const struct catalog_span *find_span(const struct catalog *catalog, uint64_t number)
{
    for (size_t i = 0; i < catalog->span_count; i++) {
        if (catalog->spans[i].number == number) {
            return &catalog->spans[i];
        }
    }
    return NULL;
}

/* The last full base that can restore a time up to `oldest_ms`. If that time is in a gap, the span
 * before it stays: after a long outage it has the only earlier state. */
static size_t first_needed_base(const struct catalog *catalog, uint64_t oldest_ms)
{
    size_t first = 0;
    for (size_t i = 0; i < catalog->base_count; i++) {
        const struct catalog_base *base = &catalog->bases[i];
        const struct catalog_span *span = find_span(catalog, base->span);
        Q_CHECK(span != NULL);
        if (base->is_full && base->time_ms <= oldest_ms && base->time_ms <= span->complete_ms) {
            first = i;
        }
    }
    return first;
}

bool catalog_expire(struct catalog *catalog, uint64_t retain_ms)
{
    const uint64_t latest_ms = catalog_latest_ms(catalog);
    const size_t first =
        latest_ms > retain_ms ? first_needed_base(catalog, latest_ms - retain_ms) : 0;
    if (first == 0) {
        return false;
    }
    catalog->base_count -= first;
    memmove(catalog->bases, catalog->bases + first, catalog->base_count * sizeof *catalog->bases);
    size_t kept = 0;
    for (size_t i = 0; i < catalog->span_count; i++) {
        if (catalog->spans[i].number >= catalog->bases[0].span) {
            catalog->spans[kept++] = catalog->spans[i];
        }
    }
    catalog->span_count = kept;
    return true;
}
