/* Geohashes, distances, and the ranges that cover a shape. */
#include "base/check.h"
#include "base/hash.h"
#include "base/prng.h"
#include "db/types/geo/geohash.h"
#include "harness/seeds.h"
#include "harness/test.h"

#include <math.h>

static double draw_between(struct prng *prng, double low, double high)
{
    return low + (high - low) * (double)prng_below(prng, 1U << 30) / (1U << 30);
}

/* Often on a bound, or close to one. */
static double draw_degrees(struct prng *prng, double bound)
{
    const double sign = prng_chance(prng, 1, 2) ? 1 : -1;
    const uint64_t kind = prng_below(prng, 6);
    return sign * (kind == 0 ? bound : draw_between(prng, kind == 1 ? bound - 0.1 : 0, bound));
}

static struct geo_point draw_point(struct prng *prng)
{
    const double longitude = draw_degrees(prng, GEO_LONGITUDE_MAX);
    return (struct geo_point){longitude, draw_degrees(prng, GEO_LATITUDE_MAX)};
}

static double draw_meters(struct prng *prng)
{
    return exp(draw_between(prng, 0, 18));
}

TEST(distances_agree_with_the_c_library_and_have_the_same_bits_everywhere)
{
    struct prng prng;
    uint64_t digest = 0;
    prng_init(&prng, 1);
    for (int i = 0; i < 20000; i++) {
        /* Points from scores involve no arithmetic of this file, which a compiler may fuse. */
        const struct geo_point from = geohash_point((double)(prng_next(&prng) >> 12));
        const struct geo_point to = geohash_point((double)(prng_next(&prng) >> 12));
        const double across = sin((to.longitude - from.longitude) * M_PI / 360);
        const double along = sin((to.latitude - from.latitude) * M_PI / 360);
        const double scale = cos(from.latitude * M_PI / 180) * cos(to.latitude * M_PI / 180);
        const double wanted =
            2 * 6372797.560856 * asin(sqrt(along * along + scale * across * across));
        const double distance = geo_distance(from, to);
        EXPECT(fabs(distance - wanted) < 1e-5);
        digest = hash_bytes_seeded(bytes_of(&distance, sizeof distance), digest);
    }
    /* STOREDIST stores distances, so other bits would change what old log entries do. */
    EXPECT(digest == UINT64_C(0xf30804845532a051));
}

static struct geo_point draw_near(struct prng *prng, const struct geo_shape *shape)
{
    const double reach = fmin(geo_latitude_span(fmax(shape->half_width, shape->half_height)), 90);
    const double width = fmin(reach * exp(draw_between(prng, 0, 3)), 180);
    const double longitude = shape->center.longitude + draw_between(prng, -width, width);
    const double latitude = shape->center.latitude + draw_between(prng, -reach, reach);
    const bool wraps = prng_chance(prng, 1, 2);
    return (struct geo_point){wraps ? remainder(longitude, 360) : fmax(-180, fmin(180, longitude)),
                              fmax(-GEO_LATITUDE_MAX, fmin(GEO_LATITUDE_MAX, latitude))};
}

static size_t count_covers(const struct geo_range *ranges, size_t count, double score)
{
    size_t covers = 0;
    for (size_t i = 0; i < count; i++) {
        covers += score >= ranges[i].from && score < ranges[i].end;
    }
    return covers;
}

TEST(every_point_of_a_shape_is_in_exactly_one_of_its_ranges)
{
    const struct seeds seeds = seeds_of("GEO", seeds_count(3000, 300000));
    uint64_t inside = 0;
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        struct prng prng;
        struct geo_range ranges[GEO_RANGES_MAX];
        seeds_announce(seed);
        prng_init(&prng, seed);
        struct geo_shape shape = {.center = draw_point(&prng), .is_box = seed % 2 == 0};
        shape.half_width = seed % 101 == 0 ? INFINITY : draw_meters(&prng);
        shape.half_height = shape.is_box ? draw_meters(&prng) : shape.half_width;
        const size_t count = geo_shape_cover(&shape, ranges);
        for (int i = 0; i < 40; i++) {
            const double score = geohash_score(draw_near(&prng, &shape));
            double distance = 0;
            const size_t covers = count_covers(ranges, count, score);
            const bool is_inside = geo_shape_contains(&shape, geohash_point(score), &distance);
            Q_CHECK(covers <= 1 && covers >= is_inside); /* Which names the seed. */
            inside += is_inside;
        }
    }
    EXPECT(inside > 4 * seeds.count || seeds.count < 100);
}

TEST(the_ranges_of_a_polygon_hold_all_its_points_anywhere_on_the_map)
{
    struct prng prng;
    prng_init(&prng, 7);
    size_t inside = 0;
    for (int round = 0; round < 2000; round++) {
        /* The points lie in a box of any size, which often reaches the map's edges. */
        const double size = 400.0 / (double)(UINT64_C(1) << prng_below(&prng, 16));
        const double west = (double)prng_below(&prng, 400) - 200 - size / 2;
        const double south = (double)prng_below(&prng, 200) - 100 - size / 2;
        struct geo_point points[40];
        for (size_t i = 0; i < 40; i++) {
            const double longitude = west + size * (double)prng_below(&prng, 1000) / 1000;
            const double latitude = south + size * (double)prng_below(&prng, 1000) / 1000;
            points[i].longitude = fmax(fmin(longitude, GEO_LONGITUDE_MAX), -GEO_LONGITUDE_MAX);
            points[i].latitude = fmax(fmin(latitude, GEO_LATITUDE_MAX), -GEO_LATITUDE_MAX);
        }
        const struct geo_shape shape = geo_polygon(points, 3 + (size_t)round % 4);
        struct geo_range ranges[GEO_RANGES_MAX];
        const size_t range_count = geo_shape_cover(&shape, ranges);
        for (size_t i = 0; i < 40; i++) {
            const double score = geohash_score(points[i]);
            double distance = 0;
            size_t found = 0;
            for (size_t k = 0; k < range_count; k++) {
                found += score >= ranges[k].from && score < ranges[k].end;
            }
            const bool is_inside = geo_shape_contains(&shape, geohash_point(score), &distance);
            REQUIRE(found == 1 || !is_inside);
            inside += is_inside;
        }
    }
    EXPECT(inside > 5000);
}
