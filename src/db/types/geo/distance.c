#include "db/types/geo/distance.h"

#include <math.h>

#define EARTH_RADIUS_M     6372797.560856
#define RADIANS_PER_DEGREE (M_PI / 180.0)
/* The rounding error of M_PI_2: half of pi minus M_PI_2. */
#define HALF_PI_REST 6.123233995736766e-17
#define TAYLOR_TERMS 9

/* The Taylor series of the sine (`first` = 2) or the cosine (`first` = 1) without its first term,
 * divided by that term. Precise for x up to a quarter of pi. */
static inline double taylor_tail(double x, int first)
{
    double tail = 0;
#pragma GCC unroll 9
    for (int n = first + 2 * (TAYLOR_TERMS - 1); n >= first; n -= 2) {
        tail = -(x * x) / (n * (n + 1)) * (1 + tail);
    }
    return tail;
}

/* The sine of |x| + quarters * pi / 2, for |x| up to 2 pi. */
static double shifted_sine(double x, int quarters)
{
    const int turns = (int)(fabs(x) / M_PI_2 + 0.5);
    const double rest = (fabs(x) - turns * M_PI_2) - turns * HALF_PI_REST;
    const int quadrant = (turns + quarters) % 4;
    const double value =
        quadrant % 2 == 0 ? rest + rest * taylor_tail(rest, 2) : 1 + taylor_tail(rest, 1);
    return quadrant < 2 ? value : -value;
}

static double sine_of_magnitude(double x)
{
    return shifted_sine(x, 0);
}

static double cosine(double x)
{
    return shifted_sine(x, 1);
}

/* For x from 0 to 0.5, where each term is at most a quarter of the one before. */
static double small_arcsine(double x)
{
    double tail = 0;
    double term = x;
    for (int n = 1; term > x * 0x1p-60; n += 2) {
        term *= x * x * n / (n + 1);
        tail += term / (n + 2);
    }
    return x + tail;
}

/* For x >= 0; an x above 1 is taken as 1. */
static double arcsine(double x)
{
    if (x <= 0.5) {
        return small_arcsine(x);
    }
    return M_PI_2 - (2 * small_arcsine(x < 1 ? sqrt((1 - x) / 2) : 0) - HALF_PI_REST);
}

static double sine(double x)
{
    return x < 0 ? -sine_of_magnitude(x) : sine_of_magnitude(x);
}

/* As atan2, in degrees. The arcsine is taken of the shorter side, where it is precise. */
static double angle_of(double y, double x)
{
    const double length = sqrt(x * x + y * y);
    const double least = length > 0 ? arcsine(fmin(fabs(x), fabs(y)) / length) : 0;
    const double acute = fabs(y) <= fabs(x) ? least : M_PI_2 - least;
    const double degrees = (x < 0 ? M_PI - acute : acute) / RADIANS_PER_DEGREE;
    return y < 0 ? -degrees : degrees;
}

double geo_latitude_distance(double from, double to)
{
    return EARTH_RADIUS_M * fabs(to * RADIANS_PER_DEGREE - from * RADIANS_PER_DEGREE);
}

/* The haversine formula. */
double geo_distance(struct geo_point from, struct geo_point to)
{
    const double across = sine_of_magnitude(
        (to.longitude * RADIANS_PER_DEGREE - from.longitude * RADIANS_PER_DEGREE) / 2);
    if (across == 0) {
        return geo_latitude_distance(from.latitude, to.latitude);
    }
    const double first = from.latitude * RADIANS_PER_DEGREE;
    const double second = to.latitude * RADIANS_PER_DEGREE;
    const double along = sine_of_magnitude((second - first) / 2);
    const double haversine = along * along + cosine(first) * cosine(second) * across * across;
    return 2.0 * EARTH_RADIUS_M * arcsine(sqrt(haversine));
}

double geo_latitude_span(double meters)
{
    return meters / EARTH_RADIUS_M / RADIANS_PER_DEGREE;
}

double geo_longitude_span(double meters, double latitude)
{
    if (fabs(latitude) + geo_latitude_span(meters) >= 90) {
        return 180;
    }
    const double ratio =
        sine_of_magnitude(meters / EARTH_RADIUS_M) / cosine(latitude * RADIANS_PER_DEGREE);
    return arcsine(ratio) / RADIANS_PER_DEGREE;
}

struct geo_point geo_centroid(const struct geo_point *points, size_t count)
{
    double x = 0;
    double y = 0;
    double z = 0;
    for (size_t i = 0; i < count; i++) {
        const double longitude = points[i].longitude * RADIANS_PER_DEGREE;
        const double latitude = points[i].latitude * RADIANS_PER_DEGREE;
        x += cosine(latitude) * cosine(longitude);
        y += cosine(latitude) * sine(longitude);
        z += sine(latitude);
    }
    return (struct geo_point){angle_of(y, x), angle_of(z, sqrt(x * x + y * y))};
}
