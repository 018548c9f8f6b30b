/* Reachability marks of src/front: a part of the table in base/mark_rows.h. */
#ifndef Q_BASE_MARK_ROWS_FRONT_H
#define Q_BASE_MARK_ROWS_FRONT_H

#define Q_MARK_FRONT_MAP(X)                                                                        \
    X(FRONT_PART_OF_COMMAND, "input ends inside a command")                                        \
    X(FRONT_ARGS_GROW, "a command has more arguments than there was room for")                     \
    X(FRONT_SLOTS_GROW, "more commands are in flight than there was room for")                     \
    X(FRONT_HELD, "a command waits for the run of reads or writes before it")                      \
    X(CENSUS_PAUSES, "KEYS or DBSIZE meets writes, and pauses them")                               \
    X(SWAP_ABANDONED, "a node ends the hold of a SWAPDB whose coordinator is lost")                \
    X(FRONT_HELD_MOVED, "a command that waits moves with its input")                               \
    X(FRONT_REPLY_EARLY, "a reply waits for those before it")                                      \
    X(FRONT_OUTPUT_FULL, "a session takes no command because its output is full")                  \
    X(FRONT_CANCELLED, "a session ends with requests in flight")                                   \
    X(FRONT_UNKNOWN_COMMAND, "a command does not exist")                                           \
    X(MIGRATION_REDIRECTS, "a shard is asked for keys that it has handed over")                    \
    X(MIGRATION_TAKEN_ALREADY, "a part of keys comes to a shard that has them")                    \
    X(MIGRATION_CLEANS_LATER, "more keys have gone than one entry deletes")                        \
    X(PRELOAD_AFTER_EVICTION, "evicted rows are loaded again when there is room")                  \
    X(SNAPSHOT_RELEASES_LAYER, "a snapshot reads the data files in place of a flushed layer")      \
    X(ITERATOR_SEEKS_AGAIN, "an iterator goes on after its snapshot has released a layer")         \
    X(PRELOAD_FULL, "loading pauses because the cache is full")                                    \
    X(PRELOAD_OVER_FLUSH, "loaded rows arrive after a flush that followed their snapshot")         \
    X(MIGRATION_AWAITS_SCAN, "a follower delays a deletion until it has read the moved keys")      \
    X(ELSEWHERE_FOLLOWED, "a request follows its key to another shard")                            \
    X(SLOT_COPY_PAGE_RESENT, "a page is written while its slot is being copied")                   \
    X(SLOT_COPY_GOES_BACK, "a target cannot apply a part of a slot copy yet")                      \
    X(STAGED_COPY_DISCARDED, "a target discards an unfinished slot copy")                          \
    X(RESHARDING_AGAIN, "a step of handing over is tried again")                                   \
    X(FRONT_WRONG_ARITY, "a command has too few arguments")                                        \
    X(FRONT_VALUE_TOO_BIG, "a value is too large")                                                 \
    X(FRONT_KEY_TOO_BIG, "a key is too large")                                                     \
    X(FRONT_NOT_QUEUED, "a command is refused between MULTI and EXEC")                             \
    X(FRONT_WATCH_FAILED, "a WATCH is answered by an error")                                       \
    X(FRONT_EXEC_ABORTED, "EXEC finds that something before it was refused")                       \
    X(FRONT_LEVEL_REFUSED, "a write asks for LEVEL local")                                         \
    X(FRONT_ID_REFUSED, "a request id is malformed")                                               \
    X(FRONT_PROTOCOL_ERROR, "malformed input ends a session")

#endif
