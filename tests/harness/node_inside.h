/* All of a node's subsystems with their private state, for tests that look inside. */
#ifndef Q_S_HARNESS_NODE_INSIDE_H
#define Q_S_HARNESS_NODE_INSIDE_H

#include "node/context/context.h"
#include "node/disaster/rescued.h"
#include "node/health/private.h"
#include "node/health/readiness.h"
#include "node/leaderless/copy_clock.h"
#include "node/leaderless/private.h"
#include "node/lifecycle/private.h"
#include "node/map/private.h"
#include "node/membership/about.h"
#include "node/membership/hosting.h"
#include "node/membership/joining.h"
#include "node/membership/membership.h"
#include "node/membership/private.h"
#include "node/peer/private.h"
#include "node/peer/upgrade.h"
#include "node/rebalance/placing.h"
#include "node/rebalance/planning.h"
#include "node/rebalance/private.h"
#include "node/rebalance/seating.h"
#include "node/replica/private.h"
#include "node/request/private.h"

#endif
