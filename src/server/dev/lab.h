/* The lab: an HTTP port of the `quorate dev` supervisor that kills, pauses, restarts and partitions
 * its nodes (docs/reference/http.md).
 *
 * The lab belongs to the supervisor because it must outlive any node, and so that `quorate serve`
 * has no fault routes. Every request needs a token, which the nodes give to administrators.
 */
#ifndef Q_SERVER_DEV_LAB_H
#define Q_SERVER_DEV_LAB_H

#include "server/dev/lab_board.h"
#include "server/dev/layout.h"

struct lab;

/* Listens on a free port of 127.0.0.1, or with launch->is_open at DEV_LAB_OFFSET on all interfaces.
 * Call it before the children are started; it borrows them. NULL: `error` says why. The caller owns
 * the result. */
struct lab *lab_new(struct dev_layout *layout,
                    const struct dev_launch *launch,
                    char *error,
                    size_t error_size);
/* Resumes paused nodes and heals the partition, so that the nodes can stop. NULL is fine. */
void lab_free(struct lab *lab);
/* Returns the board, which has the lab's port and token. Borrowed until lab_free. */
const struct lab_board *lab_board_of(const struct lab *lab);
/* Serves the requests that come within `wait_ms`; may return sooner. Also ends an expired lease
 * (lab_faults.h). */
void lab_serve(struct lab *lab, uint32_t wait_ms);

#endif
