/* Tells which keys a SORT may read besides those that it names. */
#ifndef Q_DB_TYPES_KEY_SORT_H
#define Q_DB_TYPES_KEY_SORT_H

#include "db/request.h"

/* Whether a pattern of BY or GET names other keys. Also true if the options are malformed. */
bool sort_has_patterns(const struct request *request);

#endif
