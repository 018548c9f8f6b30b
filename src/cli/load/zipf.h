/* Draws random numbers with Zipf's distribution: the k-th most popular of n things is drawn in
 * proportion to 1 / k^0.99.
 *
 * The exponent is that of YCSB. The method is rejection-inversion (Hoermann and Derflinger 1996):
 * exact, and without a table or a sum over all n.
 */
#ifndef Q_CLI_LOAD_ZIPF_H
#define Q_CLI_LOAD_ZIPF_H

#include "base/prng.h"

#define ZIPF_EXPONENT 0.99

struct zipf {
    uint64_t count;
    /* `area_from` and `area_to` bound the part of the weights' integral that is drawn from. */
    double area_from;
    double area_to;
    double squeeze; /* A draw this close to its rank is accepted without a test. */
};

/* `count` must be positive. */
void zipf_init(struct zipf *zipf, uint64_t count);
/* Returns a number in [0, count); 0 is the most popular. */
uint64_t zipf_next(const struct zipf *zipf, struct prng *prng);

#endif
