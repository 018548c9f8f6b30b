/* CONFIG SET of notify-keyspace-events. Its reply waits until the subscriptions that it has turned
 * on have their positions, so that they get the events of every later write. */
#ifndef Q_FRONT_RESP_COMMANDS_CONFIG_CHANGE_H
#define Q_FRONT_RESP_COMMANDS_CONFIG_CHANGE_H

#include "front/commands.h"

struct front;

bool config_sets_notifications(const struct call *call);
struct resp_task *start_config_change(struct call *call);
void config_changes_turn(struct front *front);

#endif
