/* Observes each RESP command: sends its line to MONITOR clients, and counts it for INFO. */
#ifndef Q_FRONT_RESP_OBSERVE_H
#define Q_FRONT_RESP_OBSERVE_H

#include "front/commands.h"

struct front;
struct slot;

/* Shows a command that is about to be served to the node's monitors. */
void monitors_show(const struct call *call);
bool monitors_are_there(const struct front *front);
/* Shows the calls that a request's script has made (db/pubsub/publication.h). */
void monitors_show_trace(const struct slot *slot, struct bytes trace);
/* Ends MONITOR on the connection, if it is on. */
void monitor_end(struct resp_session *resp);
bool monitor_is_on(const struct resp_session *resp);

/* Counts a command by its printed reply. `began_us` is from metrics_begin, or 0 if it was answered
 * without being run: an error is then a rejection. */
void resp_count_printed(const struct resp_session *resp,
                        const struct command *command,
                        uint64_t began_us,
                        struct bytes printed);
/* Counts and times a command that the node has answered. `reply` is encoded as in db/reply.h. */
void resp_count_answered(const struct slot *slot, struct bytes reply);
/* Whether the command is a read that no statistic may count. `command` may be NULL. */
bool resp_is_uncounted(const struct resp_session *resp, const struct command *command);

#endif
