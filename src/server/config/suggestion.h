/* Finds the command or flag that was probably meant by one that does not exist. */
#ifndef Q_SERVER_CONFIG_SUGGESTION_H
#define Q_SERVER_CONFIG_SUGGESTION_H

#include <stddef.h>

struct suggestion {
    const char *typed;  /* In: borrowed. */
    const char *prefix; /* In: printed before the name, as "--"; NULL = nothing. */
    size_t distance;    /* Of the best name so far. */
    char text[96];      /* " (did you mean NAME?)", or empty while no name is near. */
};

/* Call it with each name that exists. The nearest wins, and the first among equals. */
void suggestion_offer(struct suggestion *suggestion, const char *name);

#endif
