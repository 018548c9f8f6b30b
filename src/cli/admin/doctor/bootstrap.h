/* Checks of `quorate doctor` for bootstrap errors: other clusters that have the same nodes, and a
 * --cluster list that is ignored. Every finding is an error, never a mere note. */
#ifndef Q_CLI_ADMIN_DOCTOR_BOOTSTRAP_H
#define Q_CLI_ADMIN_DOCTOR_BOOTSTRAP_H

#include <jansson.h>
#include <stdbool.h>

typedef void (*doctor_bootstrap_fn)(void *context, const char *check, const char *text);

/* Whether a node's /metrics show that its /status has something for doctor_bootstrap_check. */
bool doctor_bootstrap_is_suspect(const char *metrics);
/* Calls `found` for each finding in a node's status document. */
void doctor_bootstrap_check(const json_t *status, doctor_bootstrap_fn found, void *context);

#endif
