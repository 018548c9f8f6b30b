/* The checker `layout`: verifies that the stored rows of a shard are consistent with each other
 * (see layout.c). */
#ifndef Q_SIM_AUDIT_LAYOUT_H
#define Q_SIM_AUDIT_LAYOUT_H

struct host;
struct machine;

/* Applies extra maintenance entries to the machine, so call it only at the end of a run. */
void layout_audit(struct host *host, struct machine *machine);

#endif
