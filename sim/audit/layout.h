/* The checker `layout`: the rows of a shard fit together (layout.c). */
#ifndef Q_SIM_AUDIT_LAYOUT_H
#define Q_SIM_AUDIT_LAYOUT_H

struct host;
struct machine;

/* Applies entries of its own to the machine, so only for the end of a run. */
void layout_audit(struct host *host, struct machine *machine);

#endif
