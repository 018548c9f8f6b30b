/* Edge-case requests that no history records: refused, rare or too large commands.
 *
 * They change only their own keys (o0, {o}h and so on), which are checked only by comparing the
 * replicas' states. Some of the requests must get an error, and the others any well-formed reply.
 */
#ifndef Q_SIM_WORKLOAD_EDGE_CASES_H
#define Q_SIM_WORKLOAD_EDGE_CASES_H

#include "base/os/buf.h"
#include "base/prng.h"
#include "sim/workload/resp_reader.h"

/* Draws the number of an edge case, from 1; 0 stands for none. With `more`, the second part of the
 * table in edge_cases.c can be drawn too. */
uint8_t edge_case_draw(struct prng *prng, bool more);
/* The command as a client would send it. */
void edge_case_encode(uint8_t edge_case, struct buf *out);
/* Whether the edge case may get this reply. */
bool edge_case_accepts(uint8_t edge_case, const struct resp_reply *reply);
/* The command as text, for traces and reports. */
const char *edge_case_text(uint8_t edge_case);

#endif
