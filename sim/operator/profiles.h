/* The node options of a plain `quorate serve` and of each dialect's profile, as far as they affect
 * membership.
 *
 * The simulator may not include the server, so these repeat the settings of src/compat/NAME/server.
 */
#ifndef Q_SIM_OPERATOR_PROFILES_H
#define Q_SIM_OPERATOR_PROFILES_H

#include "base/prng.h"
#include "node/node.h"

/* Draws a profile and fills in the options of a cluster of that many founders, except for their
 * addresses. Returns the profile's name, which is static. */
const char *profiles_draw(struct prng *prng, size_t founders, struct node_options *out_options);
/* Applies the settings of the profile with that name. Any other name changes nothing. */
void profiles_tune(const char *name, struct node_options *options);
/* Draws the options of a cluster without a profile. */
void profiles_draw_none(struct prng *prng, struct node_options *out_options);

#endif
