/* Judges the cluster for /status: one sentence that a person can act on, and the findings. */
#ifndef Q_FRONT_HTTP_ADMIN_VERDICT_H
#define Q_FRONT_HTTP_ADMIN_VERDICT_H

#include "front/http/admin/overview.h"

/* Adds `verdict` and `findings` to the answer of /status. */
void verdict_add_json(json_t *status, const struct overview *overview);

#endif
