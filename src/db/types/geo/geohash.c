#include "db/types/geo/geohash.h"

#include <math.h>
#include <stdint.h>

#define BITS_MAX 26
/* Half of the equator on the Web Mercator map. */
#define HALF_EQUATOR_M 20037726.37

/* A cell in a grid of 2^bits by 2^bits cells. A point on the eastern or northern bound has the
 * index 2^bits, as in Redis. */
struct square {
    int64_t column;
    int64_t row;
};

static int64_t index_of(double degrees, double bound, int bits)
{
    return (int64_t)((degrees + bound) / (2 * bound) * (double)(INT64_C(1) << bits));
}

static double edge_of(int64_t index, double bound, int bits)
{
    return -bound + (double)index / (double)(INT64_C(1) << bits) * (2 * bound);
}

static double center_of(int64_t index, double bound)
{
    const double center =
        (edge_of(index, bound, BITS_MAX) + edge_of(index + 1, bound, BITS_MAX)) / 2;
    return center < bound ? center : bound;
}

static struct square square_of(struct geo_point point, double latitude_bound, int bits)
{
    return (struct square){index_of(point.longitude, GEO_LONGITUDE_MAX, bits),
                           index_of(point.latitude, latitude_bound, bits)};
}

/* Groups of 1, 2, 4 ... bits, with as many zeros between them. */
static const uint64_t GROUPS[] = {0x5555555555555555, 0x3333333333333333, 0x0f0f0f0f0f0f0f0f,
                                  0x00ff00ff00ff00ff, 0x0000ffff0000ffff, 0x00000000ffffffff};
#define GROUP_STEPS 5

/* Moves the bits of an index to the places 0, 2, 4 ... */
static uint64_t spread_bits(int64_t index)
{
    uint64_t code = (uint64_t)index & ((UINT64_C(2) << BITS_MAX) - 1);
#pragma GCC unroll 5
    for (int i = GROUP_STEPS - 1; i >= 0; i--) {
        code = (code | code << (1U << i)) & GROUPS[i];
    }
    return code;
}

static uint64_t interleave_bits(struct square square)
{
    return spread_bits(square.column) << 1 | spread_bits(square.row);
}

/* Packs the bits 0, 2, 4 ... together. */
static int64_t even_bits(uint64_t code)
{
    code &= GROUPS[0];
#pragma GCC unroll 5
    for (int i = 0; i < GROUP_STEPS; i++) {
        code = (code | code >> (1U << i)) & GROUPS[i + 1];
    }
    return (int64_t)code;
}

double geohash_score(struct geo_point point)
{
    return (double)interleave_bits(square_of(point, GEO_LATITUDE_MAX, BITS_MAX));
}

struct geo_point geohash_point(double score)
{
    const uint64_t code = fabs(score) < 0x1p63 ? (uint64_t)(int64_t)score : 0;
    return (struct geo_point){center_of(even_bits(code >> 1), GEO_LONGITUDE_MAX),
                              center_of(even_bits(code), GEO_LATITUDE_MAX)};
}

void geohash_text(struct geo_point point, char out_text[GEOHASH_TEXT_SIZE])
{
    static const char digits[] = "0123456789bcdefghjkmnpqrstuvwxyz";
    const uint64_t code = interleave_bits(square_of(point, 90, BITS_MAX));
    for (int i = 0; i < GEOHASH_TEXT_SIZE - 1; i++) {
        out_text[i] = digits[code >> (2 * BITS_MAX - 5 * (i + 1)) & 31];
    }
    out_text[GEOHASH_TEXT_SIZE - 1] = '0'; /* The 52 bits do not fill an eleventh digit. */
}

/* ---- shapes ---- */

struct geo_shape geo_polygon(const struct geo_point *vertices, size_t count)
{
    struct geo_point low = vertices[0];
    struct geo_point high = vertices[0];
    for (size_t i = 1; i < count; i++) {
        low.longitude = fmin(low.longitude, vertices[i].longitude);
        low.latitude = fmin(low.latitude, vertices[i].latitude);
        high.longitude = fmax(high.longitude, vertices[i].longitude);
        high.latitude = fmax(high.latitude, vertices[i].latitude);
    }
    const struct geo_point center = geo_centroid(vertices, count);
    const struct geo_point corners[] = {
        low, high, {low.longitude, high.latitude}, {high.longitude, low.latitude}};
    double radius = 0;
    for (size_t i = 0; i < sizeof corners / sizeof corners[0]; i++) {
        radius = fmax(radius, geo_distance(center, corners[i]));
    }
    return (struct geo_shape){center, radius, radius, false, vertices, count, low, high};
}

/* The even-odd rule: a point is inside if an odd number of edges cross its parallel east of it. */
static bool polygon_contains(const struct geo_shape *shape, struct geo_point point)
{
    size_t crossings = 0;
    struct geo_point before = shape->vertices[shape->vertex_count - 1];
    for (size_t i = 0; i < shape->vertex_count; i++) {
        const struct geo_point vertex = shape->vertices[i];
        if ((vertex.latitude > point.latitude) != (before.latitude > point.latitude)) {
            const double eastward = (before.longitude - vertex.longitude) *
                                    (point.latitude - vertex.latitude) /
                                    (before.latitude - vertex.latitude);
            crossings += point.longitude < vertex.longitude + eastward;
        }
        before = vertex;
    }
    return crossings % 2 == 1;
}

bool geo_shape_contains(const struct geo_shape *shape, struct geo_point point, double *out_distance)
{
    if (shape->vertex_count > 0 && !polygon_contains(shape, point)) {
        return false;
    }
    const struct geo_point abreast = {shape->center.longitude, point.latitude};
    if (shape->is_box &&
        (geo_latitude_distance(point.latitude, shape->center.latitude) > shape->half_height ||
         geo_distance(point, abreast) > shape->half_width)) {
        return false;
    }
    *out_distance = geo_distance(shape->center, point);
    return shape->is_box || shape->vertex_count > 0 || *out_distance <= shape->half_width;
}

/* The cells [first, last] that the bounding box of a shape touches. Columns wrap around. */
struct extent {
    struct square center;
    struct square first;
    struct square last;
    int bits;
};

static struct extent extent_of(const struct geo_shape *shape, int bits)
{
    struct geo_point center = shape->center;
    if (shape->vertex_count > 0) {
        /* The center of a polygon around a pole can be off the map. */
        center.latitude = fmax(fmin(center.latitude, GEO_LATITUDE_MAX), -GEO_LATITUDE_MAX);
        return (struct extent){square_of(center, GEO_LATITUDE_MAX, bits),
                               square_of(shape->southwest, GEO_LATITUDE_MAX, bits),
                               square_of(shape->northeast, GEO_LATITUDE_MAX, bits), bits};
    }
    const double height = geo_latitude_span(shape->half_height);
    const double width =
        geo_longitude_span(shape->half_width, fabs(center.latitude) + (shape->is_box ? height : 0));
    /* 360 degrees are added so that the index is rounded down, not toward zero. */
    const struct geo_point first = {center.longitude - width + 360,
                                    fmax(center.latitude - height, -GEO_LATITUDE_MAX)};
    const struct geo_point last = {center.longitude + width,
                                   fmin(center.latitude + height, GEO_LATITUDE_MAX)};
    struct extent extent = {square_of(center, GEO_LATITUDE_MAX, bits),
                            square_of(first, GEO_LATITUDE_MAX, bits),
                            square_of(last, GEO_LATITUDE_MAX, bits), bits};
    extent.first.column -= INT64_C(1) << bits;
    if (extent.first.column > extent.center.column) {
        extent.first.column = extent.center.column;
    }
    return extent;
}

static bool is_within_neighbors(const struct extent *extent)
{
    return extent->center.column - extent->first.column <= 1 &&
           extent->last.column - extent->center.column <= 1 &&
           extent->center.row - extent->first.row <= 1 &&
           extent->last.row - extent->center.row <= 1;
}

/* Returns the bits of the grid that Redis tries first. Unsorted results are in the order of its
 * cells. */
static int first_bits(const struct geo_shape *shape)
{
    const double width = shape->half_width;
    const double height = shape->half_height;
    const double latitude = fabs(shape->center.latitude);
    double reach = shape->is_box ? sqrt(width * width + height * height) : width;
    int bits = -1 - (latitude > 66) - (latitude > 80);
    for (; reach < HALF_EQUATOR_M && bits < BITS_MAX; bits++) {
        reach *= 2;
    }
    return bits > 1 ? bits : 1;
}

struct cover {
    struct geo_range *ranges;
    size_t count;
    int bits;
};

static void add_range(struct cover *cover, struct square square)
{
    const int shift = 2 * (BITS_MAX - cover->bits);
    const uint64_t code = interleave_bits(square);
    const struct geo_range range = {(double)(code << shift), (double)((code + 1) << shift)};
    for (size_t i = 0; i < cover->count; i++) {
        if (cover->ranges[i].from == range.from) {
            return;
        }
    }
    cover->ranges[cover->count++] = range;
}

/* Adds a cell. A cell at the edge also adds the cells beyond it, which hold the points that lie
 * exactly on the bound. */
static void add_square(struct cover *cover, struct square square)
{
    const int64_t size = INT64_C(1) << cover->bits;
    square.column = (square.column + size) % size;
    const bool is_at_date_line = square.column == 0 || square.column == size - 1;
    for (int64_t row = square.row; row <= (square.row == size - 1 ? size : square.row); row++) {
        add_range(cover, (struct square){square.column, row});
        if (is_at_date_line) {
            add_range(cover, (struct square){size, row});
        }
    }
}

size_t geo_shape_cover(const struct geo_shape *shape, struct geo_range out_ranges[GEO_RANGES_MAX])
{
    static const struct square steps[] = {{0, 0}, {0, 1},  {0, -1}, {1, 0},  {-1, 0},
                                          {1, 1}, {-1, 1}, {1, -1}, {-1, -1}};
    struct extent extent = extent_of(shape, first_bits(shape));
    while (extent.bits > 1 && !is_within_neighbors(&extent)) {
        extent = extent_of(shape, extent.bits - 1);
    }
    /* In the coarsest grid, the row beyond the northern bound is not a neighbor of row 0, so center
     * on row 1. */
    if (extent.bits == 1 && extent.center.row == 2) {
        extent.center.row = 1;
    }
    struct cover cover = {.ranges = out_ranges, .bits = extent.bits};
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        const struct square square = {extent.center.column + steps[i].column,
                                      extent.center.row + steps[i].row};
        if (square.column >= extent.first.column && square.column <= extent.last.column &&
            square.row >= extent.first.row && square.row <= extent.last.row) {
            add_square(&cover, square);
        }
    }
    return cover.count;
}
