/* The classes of faults that a simulated run can have. */
#ifndef Q_SIM_RUN_FAULT_CLASSES_H
#define Q_SIM_RUN_FAULT_CLASSES_H

/* Each row is a class of fault, whose mean interval is the option <name>_every_us. */
#define FAULT_MAP(X)                                                                               \
    X(PARTITION, "partition")       /* A group of nodes is cut off from the rest. */               \
    X(LINK, "link")                 /* Single links are cut, one way or both. */                   \
    X(ONE_WAY, "one_way")           /* A group hears the rest and is not heard, or the reverse. */ \
    X(BRIDGE, "bridge")             /* Groups that one node connects, chains and rings. */         \
    X(FLAP, "flap")                 /* Links go up and down repeatedly. */                         \
    X(HALF_OPEN, "half_open")       /* A connection is gone and one end does not know. */          \
    X(CUT, "cut")                   /* A connection breaks in the middle of a frame. */            \
    X(FOREIGN, "foreign")           /* A frame has the wrong cluster, receiver or sender. */       \
    X(BANDWIDTH, "bandwidth")       /* Links carry few bytes a second for a while. */              \
    X(CLOG, "clog")                 /* All links of a node hold everything back for a while. */    \
    X(RESET, "reset")               /* A connection between two nodes breaks and comes back. */    \
    X(KILL, "kill")                 /* A process dies; the page cache stays. */                    \
    X(POWER, "power")               /* A machine loses power, and with it what was not synced. */  \
    X(POWER_ALL, "power_all")       /* All machines lose power at once. */                         \
    X(KILL_ALL, "kill_all")         /* All processes die at once; machines keep power. */          \
    X(CRASH_LOOP, "crash_loop")     /* A process dies during or soon after each start. */          \
    X(STOP, "stop")                 /* A process is stopped gracefully. */                         \
    X(ROLLING, "rolling")           /* All processes restart, one after the other. */              \
    X(PAUSE, "pause")               /* A process is paused and resumed. */                         \
    X(SUSPEND, "suspend")           /* A machine is paused, with its monotonic clock. */           \
    X(STARVED, "starved")           /* A process gets almost no CPU time. */                       \
    X(DISK_SLOW, "disk_slow")       /* The syncs of a machine take long for a while. */            \
    X(DISK_ERROR, "disk_error")     /* A write or sync fails. */                                   \
    X(DISK_FULL, "disk_full")       /* No space for a while. */                                    \
    X(CLOCK, "clock")               /* A wall clock jumps, up to an hour. */                       \
    X(CLOCK_FREEZE, "clock_freeze") /* A wall clock stands still. */                               \
    X(CLOCK_JITTER, "clock_jitter") /* Readings of a wall clock go back and forth. */              \
    X(CLOCK_DRIFT, "clock_drift")   /* A monotonic clock changes its rate. */                      \
    X(RESIGN, "resign")             /* A leader is asked to transfer its leadership. */            \
    X(STALE_LEADER, "stale_leader") /* Replies reach a leader after it was deposed. */             \
    X(REDELIVER, "redeliver")       /* Forwarded requests arrive again after a restart. */         \
    X(DISK_HUNG, "disk_hung")       /* A sync hangs for up to two minutes. */                      \
    X(DISK_READ, "disk_read")       /* Reads fail at a start. */                                   \
    X(ROT, "rot")                   /* A bit of a file flips while its machine is off. */          \
    X(LOST, "lost")                 /* A synced write never reached the disk. */                   \
    X(MISDIRECT, "misdirect")       /* A synced write reached the wrong place. */                  \
    X(FILES, "files")               /* A file or directory is gone, short, or old. */              \
    X(ENGINE_ROT, "engine_rot")     /* A part of the state fails its checksum when it is read. */  \
    X(WIPE, "wipe")                 /* A machine comes back with an empty disk. */                 \
    X(BACKUP, "backup")             /* A machine comes back with an old copy of its disk. */       \
    X(LAST_BATCH, "last_batch")     /* The last batch of a log rots while all nodes are down. */   \
    X(SWAP, "swap")                 /* A machine comes back with another's disk. */                \
    X(SILENT, "silent")             /* A stored value changes without any error. */

enum fault_class {
#define X(name, text) FAULT_##name,
    FAULT_MAP(X)
#undef X
        FAULT_CLASSES
};

#endif
