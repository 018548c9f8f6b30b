/* A fake node's checkpoints, which always begin. Include it in one file of an executable. */
#ifndef Q_TESTS_UNIT_FRONT_FAKE_CHECKPOINT_H
#define Q_TESTS_UNIT_FRONT_FAKE_CHECKPOINT_H

#include "base/err.h"
#include "node/control/lifecycle/checkpoint.h"

int node_checkpoint(struct control *control)
{
    (void)control;
    return Q_OK;
}

#endif
