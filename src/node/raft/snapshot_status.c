#include "node/raft/snapshot_status.h"

const char *snapshot_failure_text(enum snapshot_failure failure)
{
    switch (failure) {
    case SNAPSHOT_FAILURE_NONE: break;
    case SNAPSHOT_FAILURE_REFUSED:
        return "the receiver refused the snapshot; its log has the cause";
    case SNAPSHOT_FAILURE_NO_SPACE: return "the receiver's disk has no space for the snapshot";
    case SNAPSHOT_FAILURE_WRITE: return "the receiver could not write the snapshot to its disk";
    case SNAPSHOT_FAILURE_READ: return "the sender could not read its data";
    case SNAPSHOT_FAILURE_CORRUPT: return "the snapshot was damaged in transit";
    case SNAPSHOT_FAILURE_SILENCE: return "the other node stopped answering";
    case SNAPSHOT_FAILURE_LOG_SPACE: return "no disk space was left for the log after the snapshot";
    }
    return "";
}
