#include "cli/load/zipf.h"

#include <math.h>

static double weight(double rank)
{
    return pow(rank, -ZIPF_EXPONENT);
}

/* An antiderivative of the weight. */
static double area(double rank)
{
    return pow(rank, 1 - ZIPF_EXPONENT) / (1 - ZIPF_EXPONENT);
}

static double area_inverse(double value)
{
    return pow(value * (1 - ZIPF_EXPONENT), 1 / (1 - ZIPF_EXPONENT));
}

void zipf_init(struct zipf *zipf, uint64_t count)
{
    *zipf = (struct zipf){.count = count,
                          .area_from = area(1.5) - weight(1),
                          .area_to = area((double)count + 0.5),
                          .squeeze = 2 - area_inverse(area(2.5) - weight(2))};
}

uint64_t zipf_next(const struct zipf *zipf, struct prng *prng)
{
    for (;;) {
        const double uniform = (double)(prng_next(prng) >> 11) * 0x1p-53;
        const double drawn = zipf->area_from + uniform * (zipf->area_to - zipf->area_from);
        const double place = area_inverse(drawn);
        const double rank = fmin(fmax(round(place), 1), (double)zipf->count);
        if (rank - place <= zipf->squeeze || drawn >= area(rank + 0.5) - weight(rank)) {
            return (uint64_t)rank - 1;
        }
    }
}
