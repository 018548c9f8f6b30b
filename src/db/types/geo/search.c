/* GEOSEARCH, GEORADIUS and their variants: the members within a shape, replied or stored. */
#include "base/err.h"
#include "db/machine/notify.h"
#include "db/parse.h"
#include "db/text/double.h"
#include "db/types/geo/geo.h"
#include "db/types/geo/query.h"

/* Steps of work for computing one distance. */
#define WORK_DISTANCE 32
/* What the memory meter counts for a hit and the room to sort it. */
#define HIT_COST 32

struct hit {
    uint64_t order; /* The encoded distance, inverted if the farthest come first. */
    uint64_t rank;
};

struct search {
    struct geo_query query;
    struct zset source;
    struct work work;
    struct buf hits; /* Owned: struct hit. */
    size_t count;
};

static struct hit *hits_of(const struct search *search)
{
    return (struct hit *)(void *)search->hits.data;
}

static uint64_t order_mask(const struct search *search)
{
    const unsigned options = search->query.options & (GEO_ASCENDING | GEO_DESCENDING);
    return options == GEO_DESCENDING ? UINT64_MAX : 0;
}

/* In meters. */
static double distance_at(const struct search *search, size_t index)
{
    return double_decode_ordered(hits_of(search)[index].order ^ order_mask(search));
}

static void search_range(struct search *search, struct geo_range range)
{
    const uint64_t most = (search->query.options & GEO_ANY) != 0 ? search->query.count : UINT64_MAX;
    const uint64_t steps = WORK_DISTANCE + search->query.shape.vertex_count;
    struct zset_member member;
    for (uint64_t rank = zset_count_below(&search->source, range.from, false);
         search->count < most && zset_at(&search->source, rank, &member) &&
         member.score < range.end && work_read(&search->work, steps, member.name.size);
         rank++) {
        double distance = 0;
        if (geo_shape_contains(&search->query.shape, geohash_point(member.score), &distance)) {
            const struct hit hit = {double_encode_ordered(distance) ^ order_mask(search), rank};
            buf_append(&search->hits, bytes_of(&hit, sizeof hit));
            search->count++;
            (void)meter_take(search->work.machine, HIT_COST); /* Checked by the next read. */
        }
    }
}

/* Ranks break ties, so that the order does not depend on the algorithm. */
static int compare_ranks(const void *a, const void *b)
{
    const struct hit *left = a;
    const struct hit *right = b;
    return (left->rank > right->rank) - (left->rank < right->rank);
}

static void find_hits(struct search *search)
{
    const struct geo_query *query = &search->query;
    struct geo_range ranges[GEO_RANGES_MAX];
    const size_t range_count = geo_shape_cover(&query->shape, ranges);
    for (size_t i = 0; i < range_count; i++) {
        search_range(search, ranges[i]);
    }
    if ((query->options & (GEO_ASCENDING | GEO_DESCENDING)) != 0 && search->count > 1 &&
        work_read(&search->work, search->count * ZSET_WORK_MEMBER, 0)) {
        slice_sort(&search->work.machine->slice, hits_of(search), search->count, sizeof(struct hit),
                   compare_ranks);
    }
    search->count = search->count < query->count ? search->count : query->count;
}

static void reply_hit(const struct geo_query *query,
                      struct zset_member member,
                      double distance,
                      struct buf *reply)
{
    const unsigned extras = query->options & GEO_WITH_ANYTHING;
    if (extras != 0) {
        reply_array(reply, 1 + (size_t)__builtin_popcount(extras));
    }
    reply_bulk(reply, member.name);
    if ((extras & GEO_WITH_DISTANCE) != 0) {
        reply_geo_distance(reply, distance / query->unit);
    }
    if ((extras & GEO_WITH_HASH) != 0) {
        reply_integer(reply, (int64_t)member.score);
    }
    if ((extras & GEO_WITH_POINT) != 0) {
        reply_geo_point(reply, geohash_point(member.score));
    }
}

static void reply_hits(struct search *search, size_t size_max, struct buf *reply)
{
    const size_t start = buf_size(reply);
    struct zset_member member;
    reply_array(reply, search->count);
    for (size_t i = 0; i < search->count && buf_size(reply) - start <= size_max &&
                       zset_at(&search->source, hits_of(search)[i].rank, &member);
         i++) {
        reply_hit(&search->query, member, distance_at(search, i), reply);
    }
    if (buf_size(reply) - start > size_max) {
        buf_chop_to(reply, start);
        reply_error(reply, "TOOBIG", "the reply would exceed %zu MiB; use COUNT", size_max >> 20);
    }
}

static int store_hits(struct search *search, const char *event, struct buf *reply)
{
    const struct geo_query *query = &search->query;
    struct machine *machine = search->work.machine;
    struct zset target;
    struct zset_member member;
    zset_open_new(&target, machine, *query->destination);
    for (size_t i = 0;
         i < search->count && zset_at(&search->source, hits_of(search)[i].rank, &member) &&
         zset_work_store(&search->work, member.name);
         i++) {
        if ((query->options & GEO_STORES_DISTANCE) != 0) {
            member.score = distance_at(search, i) / query->unit;
        }
        zset_add(&target, member);
        collection_spill(&target.collection);
    }
    if (work_is_spent(&search->work)) {
        work_refuse(&search->work, reply);
    } else if (search->source.collection.err == Q_OK) {
        if (search->count > 0) {
            notify_event(machine, event, *query->destination);
        }
        zset_save(&target);
        reply_integer(reply, (int64_t)search->count);
    }
    return zset_close(&target);
}

/* Runs the search in the source key, which the caller has opened. */
static int search_source(struct search *search,
                         const struct request *request,
                         enum geo_syntax syntax,
                         struct buf *reply)
{
    struct geo_query *query = &search->query;
    if (query->member != NULL && zset_count(&search->source) > 0 &&
        !geo_locate(&search->source, *query->member, &query->shape.center)) {
        reply_error(reply, "ERR", "could not decode requested zset member");
        return Q_OK;
    }
    find_hits(search);
    if (work_is_spent(&search->work)) {
        work_refuse(&search->work, reply);
    } else if (query->destination != NULL) {
        return store_hits(search, syntax == GEO_SEARCH ? "geosearchstore" : "georadiusstore",
                          reply);
    } else {
        reply_hits(search, op_writes(request->op) ? WRITE_REPLY_SIZE_MAX : REPLY_SIZE_MAX, reply);
    }
    return Q_OK;
}

static int run_search(struct machine *machine,
                      const struct request *request,
                      enum geo_syntax syntax,
                      struct buf *reply)
{
    struct search search = {.work = {.machine = machine}};
    if (!parse_geo_query(request, syntax, &search.query, reply)) {
        return Q_OK;
    }
    work_add(machine, WORK_DISTANCE * search.query.shape.vertex_count, 0);
    const int err = zset_open(&search.source, machine, search.query.source, reply)
                        ? search_source(&search, request, syntax, reply)
                        : Q_OK;
    buf_deinit(&search.query.vertices);
    buf_deinit(&search.hits);
    const int source_err = zset_close(&search.source);
    return source_err != Q_OK ? source_err : err;
}

int geo_radius(struct machine *machine, const struct request *request, struct buf *reply)
{
    return run_search(machine, request, GEO_RADIUS, reply);
}

int geo_radius_by_member(struct machine *machine, const struct request *request, struct buf *reply)
{
    return run_search(machine, request, GEO_RADIUS_BY_MEMBER, reply);
}

int geo_search(struct machine *machine, const struct request *request, struct buf *reply)
{
    return run_search(machine, request, GEO_SEARCH, reply);
}
