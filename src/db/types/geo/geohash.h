/* Geohashes: the scores under which a sorted set holds positions, as in Redis.
 *
 * Longitude and latitude are each cut into 2^26 parts, and the bits of the two indexes alternate.
 * So a cell of any coarser grid is one range of scores.
 */
#ifndef Q_DB_TYPES_GEO_GEOHASH_H
#define Q_DB_TYPES_GEO_GEOHASH_H

#include "db/types/geo/distance.h"

#include <stdbool.h>
#include <stddef.h>

#define GEO_LONGITUDE_MAX 180.0
#define GEO_LATITUDE_MAX  85.05112878 /* Where the Web Mercator map ends. */
#define GEOHASH_TEXT_SIZE 11
#define GEO_RANGES_MAX    36

/* A circle, a box whose sides follow meridians and parallels, or a polygon whose edges are straight
 * on a map of longitudes and latitudes. Sizes are in meters. */
struct geo_shape {
    struct geo_point center;
    double half_width; /* For a circle, both halves are its radius; a polygon fits into it. */
    double half_height;
    bool is_box;
    /* For a polygon only. */
    const struct geo_point *vertices; /* Borrowed. */
    size_t vertex_count;
    struct geo_point southwest; /* The corners of its bounding box. */
    struct geo_point northeast;
};

/* Scores [from, end). */
struct geo_range {
    double from;
    double end;
};

/* The point must be within the bounds above. */
double geohash_score(struct geo_point point);
/* The center of the score's cell. Any score gives a point within the bounds. */
struct geo_point geohash_point(double score);
/* Prints the standard geohash in base 32, whose latitudes reach the poles. */
void geohash_text(struct geo_point point, char out_text[GEOHASH_TEXT_SIZE]);

/* `count` is at least 1. */
struct geo_shape geo_polygon(const struct geo_point *vertices, size_t count);
/* *out_distance is the point's distance from the shape's center. */
bool geo_shape_contains(const struct geo_shape *shape,
                        struct geo_point point,
                        double *out_distance);
/* Disjoint ranges that hold every point of the shape, in the order in which Redis searches them.
 * Returns how many. */
size_t geo_shape_cover(const struct geo_shape *shape, struct geo_range out_ranges[GEO_RANGES_MAX]);

#endif
