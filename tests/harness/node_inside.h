/* All of a node's subsystems with their private state, for tests that look inside. */
#ifndef Q_S_HARNESS_NODE_INSIDE_H
#define Q_S_HARNESS_NODE_INSIDE_H

#include "compat/common/node/seating.h"
#include "node/context/context.h"
#include "node/control/disaster/rescued.h"
#include "node/control/health/private.h"
#include "node/control/health/readiness.h"
#include "node/control/lifecycle/private.h"
#include "node/control/map/private.h"
#include "node/control/membership/about.h"
#include "node/control/membership/hosting.h"
#include "node/control/membership/joining.h"
#include "node/control/membership/membership.h"
#include "node/control/membership/private.h"
#include "node/control/rebalance/placing.h"
#include "node/control/rebalance/planning.h"
#include "node/control/rebalance/private.h"
#include "node/control/state.h"
#include "node/leaderless/clock_driver.h"
#include "node/leaderless/private.h"
#include "node/links/private.h"
#include "node/links/upgrade.h"
#include "node/node.h"
#include "node/raft/private.h"
#include "node/router/private.h"

#endif
