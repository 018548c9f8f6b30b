/* The subcommands of FUNCTION. Each is one request to group 0 (db/script/function_store.h), and the
 * reply to a change is delayed until the nodes' cached copies of the old functions have expired
 * (function_cache.h). FCALL is in scripts.h. */
#ifndef Q_FRONT_RESP_SCRIPTS_FUNCTIONS_H
#define Q_FRONT_RESP_SCRIPTS_FUNCTIONS_H

#include <stdint.h>

struct buf;
struct front;

/* The broadcast by which FUNCTION STATS asks for running functions. */
#define RUNNING_FUNCTION_TAG 'R'

/* Appends this node's answer to that broadcast (docs/formats/peer-messages.md). */
void resp_functions_report_running(const struct front *front, struct buf *answer);

/* Acknowledges the changes whose wait is over. */
void resp_functions_turn(struct front *front, uint64_t now_ms);
/* When the next wait ends; UINT64_MAX = there is none. */
uint64_t resp_functions_deadline(const struct front *front);

#endif
