/* All of a node's subsystems with their private state, for tests that look inside. */
#ifndef Q_S_HARNESS_NODE_INSIDE_H
#define Q_S_HARNESS_NODE_INSIDE_H

#include "compat/common/node/manual_placement.h"
#include "node/context/context.h"
#include "node/control/disaster/excluded_nodes.h"
#include "node/control/health/private.h"
#include "node/control/health/readiness.h"
#include "node/control/lifecycle/private.h"
#include "node/control/map/private.h"
#include "node/control/membership/advertise.h"
#include "node/control/membership/join/join_handler.h"
#include "node/control/membership/join/joining.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/private.h"
#include "node/control/rebalance/planner_driver.h"
#include "node/control/rebalance/private.h"
#include "node/control/rebalance/reconfiguration.h"
#include "node/control/state.h"
#include "node/leaderless/private.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/links/private.h"
#include "node/links/upgrade.h"
#include "node/node.h"
#include "node/raft/private.h"
#include "node/router/request/router_state.h"

#endif
