/* Suggests the command or flag that the user probably meant by an unknown name. */
#ifndef Q_SERVER_CONFIG_SUGGESTION_H
#define Q_SERVER_CONFIG_SUGGESTION_H

#include <stddef.h>

struct suggestion {
    const char *typed;  /* Input; borrowed. */
    const char *prefix; /* Input: printed before the name, such as "--"; may be NULL. */
    size_t distance;    /* Edit distance of the best name so far. */
    char text[96];      /* " (did you mean NAME?)", or empty while no name is near. */
};

/* Call it with each valid name. The nearest name wins; of equally near ones, the first. */
void suggestion_offer(struct suggestion *suggestion, const char *name);

#endif
