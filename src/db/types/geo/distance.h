/* Points and distances on a sphere of the size that Redis gives the Earth.
 *
 * Searches can store what they find, so every replica must compute the same bits. The trigonometric
 * functions of the C library differ between versions and processors; these use only operations that
 * IEEE 754 defines exactly, and the build turns fused multiply-add off for the geo files.
 */
#ifndef Q_DB_TYPES_GEO_DISTANCE_H
#define Q_DB_TYPES_GEO_DISTANCE_H

#include <stddef.h>

/* In degrees. */
struct geo_point {
    double longitude;
    double latitude;
};

/* Along a great circle, in meters. */
double geo_distance(struct geo_point from, struct geo_point to);
/* The distance in meters between two latitudes. */
double geo_latitude_distance(double from, double to);
/* Returns the degrees of latitude that span `meters`. */
double geo_latitude_span(double meters);
/* Returns the difference in longitude of two points on one parallel that are `meters` apart. That
 * also bounds the difference to a point at this distance in any direction. 180 if the distance
 * reaches a pole. */
double geo_longitude_span(double meters, double latitude);
/* Returns the point of the surface above the mean of the points in space. */
struct geo_point geo_centroid(const struct geo_point *points, size_t count);

#endif
