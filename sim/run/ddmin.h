/* Delta debugging: finds which of many items are needed to reproduce a failure.
 *
 * This follows Zeller and Hildebrandt, "Simplifying and Isolating Failure-Inducing Input" (2002),
 * using only complements: ever smaller pieces are left out, and stay out if the failure remains. It
 * makes about n log n tests for n items of which few matter.
 */
#ifndef Q_SIM_RUN_DDMIN_H
#define Q_SIM_RUN_DDMIN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Returns true if the failure still occurs with only these items. */
typedef bool (*ddmin_fn)(void *context, const uint32_t *kept, size_t count);

/* Reduces `items` in place to those that the failure needs, in their order, and returns their
 * number. The failure must occur with all items. If the test depends only on the items, no single
 * remaining item can be left out. */
size_t ddmin(uint32_t *items, size_t count, ddmin_fn still_fails, void *context);

#endif
