/* What a request remembers of its latest attempt, in case that ends in doubt (resolver.h). */
#ifndef Q_NODE_REQUEST_ATTEMPT_H
#define Q_NODE_REQUEST_ATTEMPT_H

#include "core/raft/log.h"

struct request_attempt {
    uint64_t sent_ms;
    hlc_time after;    /* Its entry, if it has one, is stamped later than this, ... */
    hlc_time resolved; /* ... and earlier than this; 0 = not known yet. */
};

#endif
