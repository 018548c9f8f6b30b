/* The table of reachability marks (base/mark.h). Each row has a name and describes the situation
 * that the mark stands for. Each mark is used in exactly one place in src/ or sim/, which
 * scripts/tidy.py checks. A mark that the simulator cannot reach does not belong here. */
#ifndef Q_BASE_MARK_ROWS_H
#define Q_BASE_MARK_ROWS_H

#include "base/mark_rows_clock.h"
#include "base/mark_rows_failover.h"
#include "base/mark_rows_front.h"
#include "base/mark_rows_leaderless.h"
#include "base/mark_rows_raft.h"

#define Q_MARK_MAP(X)                                                                              \
    Q_MARK_LEADERLESS_MAP(X)                                                                       \
    Q_MARK_RAFT_MAP(X)                                                                             \
    /* core/cluster, core/hlc */                                                                   \
    X(BOOT_FORMED, "all listed nodes agree and the map is made here")                              \
    X(BOOT_ADOPTED, "the map of a node that has it is taken over")                                 \
    X(BOOT_NOT_YET_AGREED, "all nonces are known here and not yet known to be known everywhere")   \
    X(BOOT_MAP_UNASKED, "a map is not believed because it answers no question of this process")    \
    X(BOOT_HELLO_BEFORE_MAP, "a hello arrives after the map was stored by a node that has none")   \
    X(BOOT_CLUSTER_FORGOTTEN, "all nodes of a known cluster are found empty")                      \
    X(BOOT_REMEMBERED, "a node starts with the map it had stored")                                 \
    X(HLC_COUNTS, "the hybrid clock counts on because the wall clock is behind")                   \
    /* node: lifecycle, startup, replica */                                                        \
    X(RESUME_GRACE_ENDS, "a node takes part though not all the others have answered")              \
    X(ROLLBACK_START_LOST, "a directory is refused: a later start of it is remembered")            \
    X(ROLLBACK_TERM_LOST, "a directory is refused: a later term of it is remembered")              \
    X(ROLLBACK_ENTRIES_LOST, "a directory is refused: more entries of it are remembered")          \
    X(NODE_MESSAGE_UNBOOTED, "a message arrives before the cluster has formed here")               \
    X(NODE_QUIET_LEADER, "a leader goes quiet")                                                    \
    X(NODE_QUIET_FOLLOWER, "a follower goes quiet")                                                \
    X(NODE_WOKEN_BY_REQUEST, "something is asked of a quiet replica")                              \
    X(NODE_WOKEN_BY_RESTART, "a node on which a quiet group rests is a new process")               \
    X(NODE_LEADER_WOKEN_BY_SILENCE, "a quiet leader's follower falls silent")                      \
    X(NODE_FOLLOWER_WOKEN_BY_SILENCE, "a quiet follower's leader falls silent")                    \
    X(REQUEST_LOCAL_IN_QUIET, "a local read in a quiet group must know how old it is")             \
    X(NODE_PEER_RESTARTED, "a peer is heard from under a new incarnation")                         \
    X(NODE_ABOUT_HEARD, "a peer says at which addresses clients reach it")                         \
    X(MAP_CHANGE_AGAIN, "a change of the map that was not answered is tried again")                \
    X(MAP_CHANGE_IN_DOUBT, "a change of the map is in doubt when its time is up")                  \
    X(PLACING_LEARNERS, "a move begins: nodes become learners, or cease to be")                    \
    X(LEADER_FOLLOWS_OPERATOR, "a leader hands over because of a pin or an eviction")              \
    X(MASTER_RECORDED, "a node that has taken over as master has that recorded in the map")        \
    X(MASTER_SPARED, "another shard moves for balance, so that Sentinel's master stays")           \
    X(MASTER_CLEARED, "the record of a master is cleared, to give its shard back")                 \
    X(PLACING_JOINT, "a move goes on: the newcomers have caught up and are to vote")               \
    X(PLACING_WAITS_FOR_MAP, "a new leader waits for a map as new as its predecessor's")           \
    X(PLACING_REPORTED, "group 0 is told that a group is where it should be")                      \
    X(ROOT_FOUNDED, "the first leader of group 0 proposes the first cluster map")                  \
    X(MAP_PULLED, "a newer cluster map comes from another node")                                   \
    X(GROUP_GONE, "a group leaves the cluster with its keyspace")                                  \
    X(EVICTION_DELAYS_WRITE, "a write waits until keys have been evicted")                         \
    X(EVICTION_OUT_OF_MEMORY, "a write gets OOM because no key may be evicted")                    \
    X(EVICTION_LEFT_TO_OTHERS, "a node evicts nothing because another has colder keys")            \
    X(EVICTION_PURGES_FIRST, "a leader removes expired keys instead of evicting")                  \
    X(EVICTION_MAP_IS_STALE, "a leader leaves a shard's policy alone because its map is old")      \
    X(NODE_LOG_NO_SPACE, "a batch of the log meets a full disk")                                   \
    X(NODE_LOG_IO_ERROR, "a batch of the log meets an I/O error")                                  \
    X(NODE_NOBODY_TO_RESIGN_TO, "a leader asked to hand over finds nobody")                        \
    X(IDENTITY_LEFTOVER, "a start removes a half written identity file")                           \
    X(IDENTITY_FIRST, "a start finds no identity file")                                            \
    X(RECOVERY_EMPTY, "a start finds a map and an empty log")                                      \
    X(RECOVERY_TAIL_REPLACED, "the log holds entries that later ones replace")                     \
    X(RECOVERY_RESET, "the log holds the mark after which it began anew")                          \
    X(RECOVERY_BEFORE_START, "the log holds entries from before its start")                        \
    X(RECOVERY_SNAPSHOT_ONLY, "the state is known from a snapshot only")                           \
    X(RECOVERY_LOG_DISCARDED, "the state came from a snapshot that the log does not know yet")     \
    X(RECOVERY_APPLIES, "a start finds entries that the state lacks")                              \
    X(REPLICA_RING_GROWS, "the ring of entries grows")                                             \
    X(REPLICA_ENTRIES_DROPPED, "entries of an append are not kept")                                \
    X(REPLICA_INSTALLING_DEAF, "a message of Raft is ignored while a snapshot is installed")       \
    X(REPLICA_GATE_WAITS, "a message waits for another save than the one just done")               \
    X(REPLICA_COMPACT_BELOW_FOLLOWER, "a leader compacts what a follower has not got")             \
    X(REPLICA_COMPACT_HELD_BY_FLUSH, "compaction waits for the engine's flush")                    \
    X(REPLICA_NEVER_FRESH, "a local read finds that nothing is known of the data's age")           \
    X(REPLICA_FRESH_BY_APPLYING,                                                                   \
      "the state becomes as fresh as the leader's word of some time ago")                          \
    /* node: requests, forwarding */                                                               \
    X(CAUSALITY_ON_FOLLOWER, "a follower answers a causal read")                                   \
    X(CAUSALITY_BEHIND, "a replica lacks what the client of a causal read has seen")               \
    X(CAUSALITY_UNCONFIRMED, "a replica may have slept through a reshard, and a leader is asked")  \
    X(CAUSALITY_UNSATISFIED, "a causal read finds neither what its client has seen nor a leader")  \
    X(CAUSALITY_PAST_SHOWN, "a client of a raft shard is told what its values rest on elsewhere")  \
    X(PAST_KEPT, "a value of a raft shard keeps what its writer had seen elsewhere")               \
    X(REQUEST_PARKED, "a request waits because no leader is known")                                \
    X(REQUEST_PARKED_IN_TRANSFER, "a write waits for the end of a transfer")                       \
    X(REQUEST_QUEUE_FULL, "a request is refused because too many wait")                            \
    X(REQUEST_SECOND_TRY, "a write in doubt is tried again by its id")                             \
    X(REQUEST_IN_DOUBT, "a write is answered with OUTCOMEUNKNOWN")                                 \
    X(REQUEST_REFUSED_AFTER_DOUBT, "a refusal after an attempt in doubt is no promise")            \
    X(REQUEST_FORGOTTEN_AFTER_DOUBT, "the second try is too late for its id")                      \
    X(REQUEST_OVERWRITTEN, "another entry commits where a request was proposed")                   \
    X(REQUEST_JUMPED, "a snapshot passes over the entry of a request")                             \
    X(REQUEST_READ_WAITS_FOR_APPLY, "a confirmed read waits for entries to be applied")            \
    X(REQUEST_READ_REROUTED, "a read is sent on its way again because the leader changed")         \
    X(POP_OUTLASTS_DEADLINE, "a blocking pop in doubt waits on for its outcome")                   \
    X(REQUEST_EXPIRED_IN_DOUBT, "a proposed or forwarded write meets its deadline")                \
    X(REQUEST_EXPIRED_WAITING, "a request that waited meets its deadline")                         \
    X(REQUEST_EXPIRED_UNBOOTED, "a request meets its deadline before the cluster has formed")      \
    X(REQUEST_STOPPED_IN_DOUBT, "a node goes down with a write that may take effect")              \
    X(REQUEST_LOCAL_ON_FOLLOWER, "a follower serves a LEVEL local read")                           \
    X(REQUEST_LOCAL_TOO_OLD, "a local read is refused by MAXSTALE")                                \
    X(REQUEST_LOCAL_INSTALLING, "a local read is refused while a snapshot is installed")           \
    X(REQUEST_COUNTED, "DBSIZE has counted all keys")                                              \
    X(FEED_FROM_DISK, "an archiver is served from the log on disk")                                \
    X(FEED_KEPT_LOG, "an archiver is served from a log that its replica has replaced")             \
    X(KEPT_LOG_LOADED, "a node starts with a replaced log that it has kept for an archiver")       \
    X(FEED_MOVED_TAIL, "an archiver is served from the log of a replica that has moved away")      \
    X(FEED_REMOVED_TAIL, "an archiver is served from the log of a removed shard")                  \
    X(FEED_NOT_CONFIRMED, "a leader gives an archiver no watermark, for lack of a quorum")         \
    X(CUT_EXPIRED, "a cut is dropped because nobody has asked for it lately")                      \
    X(CUT_NOT_CONFIRMED, "a cut is refused because no majority has confirmed its leader")          \
    X(EXPIRING_TICK, "a leader proposes a tick because a key is due")                              \
    X(FETCH_FOR_SCAN, "a scan misses the cache and waits for the disk")                            \
    X(FETCH_FOLLOWED, "a read waits behind one of its pipeline that waits for the disk")           \
    X(SCRIPT_SUSPENDED, "a long script is suspended")                                              \
    X(SCRIPT_DISCARDED, "the run of a suspended script is discarded")                              \
    X(SCRIPT_KILLED, "SCRIPT KILL has ended a script")                                             \
    X(EXPIRING_READ_WAITS, "a read meets a key due by the clock and waits for shard time")         \
    X(FORWARD_NOT_SENT, "a request is not forwarded to a peer that may have restarted")            \
    X(FORWARD_HOP_REFUSED, "a forwarded request is not forwarded again")                           \
    X(FORWARD_RETRIED, "the asked node was not the leader and the request is parked")              \
    X(FORWARD_REFUSED, "the leader's refusal is passed on")                                        \
    X(FORWARD_REPLY_LATE, "a reply arrives for a request that was given up")                       \
    X(FORWARD_COPY, "a copy of a forwarded request is dropped")                                    \
    X(FORWARD_ORIGIN_GONE, "the asking node restarted and gets no reply")                          \
    X(FORWARD_LOST_WRITE, "the connection to the leader breaks under a forwarded write")           \
    X(FORWARD_LOST_READ, "the connection to the leader breaks under a forwarded read")             \
    X(FORWARD_MOVED_READ, "a forwarded read is asked of a new leader")                             \
    X(FORWARD_MOVED_ID, "a forwarded write with an id is asked of a new leader")                   \
    X(FORWARD_MOVED_WRITE, "a forwarded write without an id is resolved by a new leader")          \
    X(WAITER_WOKEN, "a write wakes a blocked command")                                             \
    X(WAITER_REGISTERED_AGAIN, "a blocked command is registered with a leader again")              \
    X(ATTACHED_READ_AT_FOLLOWER, "a follower serves a read before the write that it forwarded")    \
    X(ATTACHED_READ_RELEASED, "the write that a read was attached to is not taken")                \
    X(READ_OVERLAPPED, "a read's reply has waited for the reads of other shards before it")        \
    X(READ_BEHIND_LATE_ONE, "reads run again, because the keys of an earlier one have changed")    \
    X(FORWARD_FOUND_LOST, "a peer's list of pending forwards shows that one was lost")             \
    X(MESSAGE_RELAYED, "a node passes a forward or its answer on")                                 \
    X(LEADER_NAMED_BY_PEER, "a replica that hears no leader is told who leads")                    \
    X(LINK_REDIALLED, "a connection whose peer does not answer is replaced")                       \
    X(WAITER_CUT_OFF, "a blocked command ends because no leader answers")                          \
    X(WAITER_MISSED_ENTRIES, "a stream reader is given entries that were deleted at once")         \
    X(RESOLVED_BY_REPLICA, "a replica tells the outcome of a write that no leader can tell")       \
    X(RESOLVED_ABSENT, "a write in doubt was never applied, and is sent again")                    \
    X(RESOLVED_APPLIED, "a write in doubt gets its original reply")                                \
    /* node: snapshots */                                                                          \
    X(SNAPSHOT_SEND_BUSY, "a snapshot must wait for another one to the same node")                 \
    X(COMPACT_OLDEST_SEGMENT, "a group is cut off because it holds the oldest segment")            \
    X(COMPACT_REWRITTEN, "uncommitted entries are written again to free the oldest segment")       \
    X(RAFT_BATCH_SENT, "messages of several groups leave in one frame")                            \
    X(FORWARD_HINTED, "the node asked names another leader, which is asked")                       \
    X(PAGES_PREFETCHED, "a transaction asks for several missed pages at once")                     \
    X(REPLY_GUESSED, "a script goes on with a guessed reply after a miss")                         \
    X(SHARD_LAGS_DEADLINE, "a shard has not reached a deadline that a transaction has passed")     \
    X(COLLECTION_TRANSFERRED, "a transaction has staged a large collection in a shard")            \
    X(STAGED_PAGES_DISCARDED, "a shard discards the staged pages of an aborted transaction")       \
    X(GROUP_COMMITTED, "several transactions commit as one")                                       \
    X(GROUP_OF_PIPELINE, "requests of one pipeline commit as one")                                 \
    X(GROUP_OF_COMMANDS, "a shard runs the commands of a group")                                   \
    X(GROUP_HOME_LOCKED, "a group finds its home's keys locked, and must lock them too")           \
    X(GROUP_MEMBER_EXPELLED, "a transaction cannot run in its group")                              \
    X(GROUP_MEMBER_RETRIED, "a transaction is tried again after its group has ended")              \
    X(GROUP_DISSOLVED, "a group gives up because some of its members are held up")                 \
    X(LOCK_QUEUED, "a transaction waits for a lock")                                               \
    X(LOCK_GRANTED_AT_RELEASE, "the entry that releases a lock grants it to a waiter")             \
    X(LOCK_SHARED, "two transactions hold one key")                                                \
    X(LOCK_UPGRADED, "a transaction writes a key that it has locked as shared")                    \
    X(LOCK_YIELDED, "a waiting transaction passes its keys to an older one")                       \
    X(LOCK_RESERVED, "waiting commands get their turn between two transactions")                   \
    X(LOCK_ABORTED, "a home aborts a transaction whose coordinator is silent")                     \
    X(SCATTERED, "a request goes to several groups")                                               \
    X(SCATTER_REFUSED, "no group did its part of a request")                                       \
    X(SCATTER_TOO_MANY, "there is no room for the parts of a request")                             \
    X(SCAN_WALKS_ON, "a SCAN finds nothing in a group and asks the next")                          \
    X(SNAPSHOT_SEND_QUEUED, "another group asked first for the stream")                            \
    X(SNAPSHOT_RECEIVE_BUSY, "another group's snapshot is being received")                         \
    X(SNAPSHOT_SEND_BESIDE, "snapshots go to two nodes at the same time")                          \
    X(SNAPSHOT_SEND_LONG, "a snapshot is longer than the window of chunks")                        \
    X(SNAPSHOT_SEND_RESENT, "chunks are sent again")                                               \
    X(SNAPSHOT_SEND_ASKED_ON, "all chunks are acknowledged and the sender asks again")             \
    X(SNAPSHOT_SEND_DEPOSED, "a leader is deposed while it sends a snapshot")                      \
    X(SNAPSHOT_SEND_RESUMED, "a stream goes back to where its restarted receiver is")              \
    X(SNAPSHOT_SENT_BY_FOLLOWER, "a former leader completes its snapshot")                         \
    X(SNAPSHOT_SEND_REFUSED, "a follower refuses a stream")                                        \
    X(SNAPSHOT_ACK_STALE, "an acknowledgement is of another stream")                               \
    X(SNAPSHOT_ACK_REPEATED, "an acknowledgement tells nothing new")                               \
    X(SNAPSHOT_CHUNK_OF_OLD_TERM, "a chunk of an earlier term, or to a leader, is refused")        \
    X(SNAPSHOT_CHUNK_INSTALLING, "a chunk arrives while its snapshot is installed")                \
    X(SNAPSHOT_CHUNK_NOT_NEEDED, "a chunk of a snapshot older than the commit index arrives")      \
    X(SNAPSHOT_CHUNK_NO_START, "a chunk arrives whose stream is not known here")                   \
    X(SNAPSHOT_CHUNK_REPEATED, "a chunk arrives again")                                            \
    X(SNAPSHOT_CHUNK_AHEAD, "a chunk arrives before the one it follows")                           \
    X(SNAPSHOT_STREAM_REPLACED, "a new stream replaces one that is not complete")                  \
    X(SNAPSHOT_STAGING_FAILED, "a snapshot cannot be staged because of the disk")                  \
    X(SNAPSHOT_INSTALLED, "a snapshot is installed")                                               \
    X(SNAPSHOT_PERSIST_WAITS, "an installed snapshot waits for the engine's flush")                \
    X(SNAPSHOT_INCOMING_LEFT, "a start removes a snapshot that was not complete")                  \
    X(SNAPSHOT_INSTALLED_AGAIN, "a start installs a staged snapshot")                              \
    X(SNAPSHOT_STAGED_IS_OLD, "a start finds a staged snapshot that is in the state already")      \
    X(CHECKSUM_SKIPPED, "a replica leaves a checksum out because others are under way")            \
    X(CHECKSUM_STEP_ENDS, "a checksum ends before the end of the group")                           \
    X(CHECKSUM_ROUND_ENDS, "a checksum reaches the end of the group")                              \
    X(CHECKSUM_ROUND_AGAIN, "a round of checksums is made again for one who took no part")         \
    X(CHECKSUM_DIVERGES, "a majority shows one replica to be different")                           \
    X(CHECKSUM_REPORT_LATE, "a checksum arrives whose entry is not compared any more")             \
    X(CHECKSUM_REPORT_AGAIN, "a checksum without an answer is sent again")                         \
    X(CHECKSUM_VERDICT_LATE, "an answer to a checksum is of another one")                          \
    X(FENCE_RAISED, "a replica is fenced because its state differs")                               \
    X(FENCE_RAISED_LEADER, "a leader is fenced because its state differs")                         \
    X(FENCE_RECOVERED, "a start finds a replica fenced")                                           \
    X(FENCE_LIFTED, "a fenced replica has been rebuilt")                                           \
    X(FENCE_KEEPS_LOG, "a state is replaced below the end of the log, which stays")                \
    X(FENCE_REQUEST_NEEDS_ENTRY, "a leader makes an entry so that a state can be replaced")        \
    X(FENCE_READ_REFUSED, "a fenced replica refuses a local read")                                 \
    /* db/machine */                                                                               \
    X(EXEC_WATCH_FAILED, "a transaction finds a watched key changed")                              \
    X(MACHINE_VERSION_DIFFERS, "a write finds its key at another version than it asks for")        \
    X(ID_ANSWERED, "a request id that is known gets its first answer")                             \
    X(ID_REUSED, "a request id is used again for another operation")                               \
    X(ID_TOO_OLD, "a request id is older than what is kept")                                       \
    X(ID_WITHDRAWN, "a request that has not come is told to never happen")                         \
    X(ID_AHEAD, "a request id is from the future")                                                 \
    X(ID_PAGE_UNPACKED, "a page of request ids becomes rows for a reshard")                        \
    X(ID_EVICTED, "an old request id is forgotten")                                                \
    X(MACHINE_COMMIT_BETWEEN, "entries with ids in one batch are committed one by one")            \
    X(MACHINE_WRONG_TYPE, "an operation meets a key of another type")                              \
    X(MACHINE_NOT_A_NUMBER, "an increment meets a string that is no number")                       \
    X(MACHINE_CONDITION_FAILED, "a conditional SET does not write")                                \
    X(MACHINE_COMMIT_TO_PURGE, "a batch is cut because keys are to be removed at their time")      \
    X(METER_UNDOES, "a command passes its memory limit and is undone")                             \
    X(COLLECTION_SHARES_PAGE, "an entry uses a page that its batch has loaded before")             \
    X(COLLECTION_SPILLS, "a new collection writes its pages before its entry ends")                \
    X(LEDGER_CLAIM_WAITS, "a large command has to wait for memory")                                \
    X(ENTRY_AWAITS_MEMORY, "an entry is undone until there is memory for it")                      \
    X(ENTRY_SUSPENDED, "a long entry is suspended")                                                \
    X(ENTRY_INTERRUPTED, "an entry is undone because its time slice has ended")                    \
    X(ENTRY_WOULD_SPILL, "an entry's first try ends because its result is large")                  \
    X(ENTRY_CANCELLED, "the replica of a suspended entry is stopped or replaced")                  \
    X(READ_SUSPENDED, "a long read is suspended")                                                  \
    X(READ_DISCARDED, "the run of a suspended read is discarded")                                  \
    X(WAITING_READ_REROUTED, "a reshard or a rewind sends back a long read that has no snapshot")  \
    X(ATTACHING_AWAITS_SNAPSHOTS, "a read is not attached, because snapshots fill the memory")     \
    X(ATTACHED_READ_IS_LONG, "a read between two writes of a pipeline continues on a snapshot")    \
    X(ROW_SCAN_CONTINUES, "a scan opens a new iterator within a run of deleted rows")              \
    X(MACHINE_EXPIRED_MET, "an operation meets a key whose time has come")                         \
    X(LAYOUT_SWEEPS, "pages are deleted by an entry of their own")                                 \
    X(LIVE_BYTES_COUNTED_LATER, "an entry leaves keys whose bytes are yet to be counted")          \
    X(LIVE_BYTES_MEASURED, "the pages of a collection are measured for the live bytes")            \
    X(EVICTION_TAKES_KEY, "a key is evicted")                                                      \
    X(EVICTION_SKIPS_CHANGED, "a key to be evicted has changed since it was chosen")               \
    X(EVICTION_MEETS_EXPIRED, "a key to be evicted has expired")                                   \
    X(EVICTION_SKIPS_BUSY, "a key to be evicted is locked or moving")                              \
    X(MACHINE_FIELDS_PURGED, "expired fields are removed from a hash")                             \
    X(MACHINE_PURGED, "keys whose time has come are removed by an entry")                          \
    X(MACHINE_PURGE_STOPS, "an entry leaves keys whose time has come to the next")                 \
    X(MACHINE_EXPIRE_REMOVES, "EXPIRE or GETEX names a time that has passed")                      \
    X(MACHINE_SET_EXPIRED, "a SET would be over at once")                                          \
    X(MACHINE_LIST_OVERWRITTEN, "a SET replaces a list")                                           \
    X(MACHINE_FIELDS_PAGE, "HSCAN or SSCAN stops before the last field")                           \
    X(MESSAGE_UNANNOUNCED, "a logged message is read before its writer announces it")              \
    X(MESSAGE_AWAITS_SHARD, "logged messages wait for those of another shard")                     \
    X(MESSAGE_QUEUED, "a plain message waits behind logged ones")                                  \
    X(MESSAGE_DEFERRED, "a logged message waits for its writer's earlier broadcasts")              \
    X(MESSAGE_OVERTAKEN, "a message arrives after a later one of its connection")                  \
    X(MESSAGE_GAP, "a replica lacks logged messages that a node asks for")                         \
    X(MESSAGE_LOSS_REPEATED, "a node passes on that another may have missed a message")            \
    X(MESSAGE_MISSED, "a subscriber that may have missed a message is disconnected")               \
    X(CHANGES_FORGOTTEN, "the oldest changes are forgotten, for want of room")                     \
    X(CHANGES_TOO_OLD, "a watcher comes for changes that are forgotten")                           \
    X(CHANGES_SOURCE_ASKED, "changes are asked of the copy on another node that a position names") \
    X(CHANGES_SOURCE_GONE, "another copy answers a watcher than its position names")               \
    X(ACKNOWLEDGED_WAITS, "WAIT waits for more replicas than a write needs")                       \
    X(SCAN_STOPS, "SCAN ends before all keys were visited")                                        \
    X(RECOVER_WHOLE, "a group keeps its majority when most disks are lost for ever")               \
    X(RECOVER_FORCED, "a group goes on from one disk without a majority")                          \
    X(RECOVER_EMPTY, "no disk of a group is left")                                                 \
    X(RESCUE_COPIES, "a leaderless shard goes on with the copies that are left")                   \
    X(RESCUE_AGAIN, "a recovery of a directory goes on where it was interrupted")                  \
    /* store */                                                                                    \
    X(WAL_BATCH_LARGE, "a batch holds 64 records or more")                                         \
    X(WAL_ROLLED, "a new segment is begun because the old one is full")                            \
    X(WAL_STATE_CARRIED, "a new segment begins with the latest STATE")                             \
    X(WAL_FIRST_BATCH_FREES_NONE,                                                                  \
      "segments are not needed and the first batch does not free them")                            \
    X(WAL_SEGMENT_RECYCLED, "a segment is made of a spare file")                                   \
    X(WAL_SEGMENT_SPARED, "a segment becomes a spare")                                             \
    X(WAL_SEGMENT_REMOVED, "a segment that cannot become a spare is removed")                      \
    X(WAL_ENTRIES_VOIDED, "a conflict voids entries of earlier segments")                          \
    X(WAL_TORN_BATCH, "a start finds a header without its whole batch")                            \
    X(WAL_TORN_CUT, "a start writes zeros over the remains of a torn batch")                       \
    X(WAL_LAST_EMPTY, "a start finds a last segment without a batch")                              \
    X(WAL_DAMAGE_FOUND, "a start finds a durable batch damaged")                                   \
    X(WAL_SPARE_ADOPTED, "a start finds a spare")                                                  \
    Q_MARK_FAILOVER_MAP(X)                                                                         \
    Q_MARK_CLOCK_MAP(X)                                                                            \
    Q_MARK_FRONT_MAP(X)

#endif
