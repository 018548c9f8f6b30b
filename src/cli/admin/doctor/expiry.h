/* The check of `quorate doctor` for keyspaces in which an import has suspended ("holds") key expiry
 * (docs/formats/import.md). */
#ifndef Q_CLI_ADMIN_DOCTOR_EXPIRY_H
#define Q_CLI_ADMIN_DOCTOR_EXPIRY_H

#include "cli/admin/doctor/findings.h"

/* Adds the name of each keyspace whose expiry is held, according to the /metrics text `page`, as a
 * key of the object `held`. */
void doctor_expiry_collect(const char *page, json_t *held);
/* Reports each keyspace in doctor->held, as an error if no importer is running. Finding that out
 * can take 4 s. */
void doctor_expiry_check(struct doctor *doctor, const json_t *status);

#endif
