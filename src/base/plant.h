/* Planted bugs: real bugs of other systems that our tests must catch.
 *
 * `if (Q_PLANT(B01)) { wrong thing }`. In ordinary builds Q_PLANT is the constant false. A build
 * with QUORATE_PLANTS chooses one at run time (`quorate-sim --plant B01`, or QUORATE_PLANT=B01).
 * A row is: name (Bnn: from the catalogue of real bugs), what catches it, what it is. What catches
 * it is `sim`, the same seeds run `twice`, crashing everywhere (`crash`), or the program test_<that
 * name>; scripts/sim_plants.py runs it; docs/internals/sim-plants.md says how long it takes. */
#ifndef Q_BASE_PLANT_H
#define Q_BASE_PLANT_H

#include <stdbool.h>

#define Q_PLANT_MAP(X)                                                                             \
    X(NONE, sim, "no plant")                                                                       \
    X(B01, sim, "commit counts replicas of an old-term entry")                                     \
    X(B02, sim, "term and vote are not persisted")                                                 \
    X(B03, sim, "term is persisted before vote, not with it")                                      \
    X(B04, sim, "pre-vote resets the vote of the current term")                                    \
    X(B05, sim, "the vote is set when a leader is discovered")                                     \
    X(B06, sim, "a candidate with the same term does not step down for its leader")                \
    X(B07, sim, "vote and append responses of an earlier term are counted")                        \
    X(B08, sim, "a follower truncates its log on any append, conflict or not")                     \
    X(B09, sim, "entries whose write failed are kept as if they were in the log")                  \
    X(B10, sim, "a deposed leader keeps naming itself as leader")                                  \
    X(B11, sim, "a new leader serves reads before its no-op commits")                              \
    X(B12, sim, "half of an even number of nodes is a quorum")                                     \
    X(B13, sim, "a forwarded proposal is proposed twice")                                          \
    X(B14, sim, "entries behind the log's start are acknowledged with the wrong index")            \
    X(B15, unit_core_raft_membership_random, "a joint configuration asks only its new half")       \
    X(B16, unit_core_raft_membership, "members change before the leader's term has committed")     \
    X(B17, unit_core_raft_membership_random,                                                       \
      "an installed snapshot leaves the configuration as it was")                                  \
    X(B18, unit_core_raft_membership_random,                                                       \
      "quorums are those of the committed configuration, not of the newest")                       \
    X(B19, unit_core_raft_membership_random,                                                       \
      "a configuration that is not applied is forgotten at a restart")                             \
    X(B20, unit_core_raft_membership_random,                                                       \
      "a joint configuration is left only by the leader that proposed it")                         \
    X(B21, unit_core_raft_membership_random, "learners are counted")                               \
    X(B22, unit_core_raft_membership_random,                                                       \
      "the configuration of the log's start stays behind when the log is compacted")               \
    X(B23, sim, "a stale snapshot truncates the valid tail of the log")                            \
    X(B24, sim, "the term of a compacted entry reads as 0")                                        \
    X(B25, sim, "a second snapshot to send takes the place of the first")                          \
    X(B26, sim, "the log is compacted before the state that replaces it is persistent")            \
    X(B27, sim, "entries are stored and committed while a snapshot is installed")                  \
    X(B28, sim, "no heartbeats while a snapshot is installed")                                     \
    X(B29, sim, "a snapshot whose installation a crash ended is forgotten")                        \
    X(B30, sim, "a truncation that the log records is replayed off by one")                        \
    X(B31, sim, "after a restart the applied index falls back to the log's start")                 \
    X(B32, sim, "a partly received snapshot is installed")                                         \
    X(B33, sim, "a retried ReadIndex reuses its context")                                          \
    X(B34, sim, "a leader answers reads without confirming its leadership")                        \
    X(B35, unit_core_raft_lease, "a lease is judged by the time of the last turn")                 \
    X(B36, sim, "a deposed leader answers the reads it had queued")                                \
    X(B37, sim, "no CheckQuorum: a leader without a majority stays leader")                        \
    X(B38, sim, "no PreVote: a rejoining node deposes a healthy leader")                           \
    X(B39, sim, "a pre-vote of a lower term is not answered")                                      \
    X(B39L, sim, "a leader of a lower term is not told of ours")                                   \
    X(B40, sim, "a leader whose disk hangs stays leader")                                          \
    X(B41, sim, "the in-flight byte counter leaks on rejection")                                   \
    X(B42, sim, "what a follower lost is not sent again")                                          \
    X(B43, sim, "all election timeouts are equal")                                                 \
    X(THAWED, sim, "keys can be written while they are handed over")                               \
    X(PASSEDBEFORE, unit_node_view,                                                                \
      "how far a shard was in the last reshard is taken for this one")                             \
    X(TAKESTWICE, unit_node_machine_handover, "keys that have come already are taken once more")   \
    X(IDSLEFT, sim, "request ids stay behind when their keys are handed over")                     \
    X(B44, sim, "a retried request id is executed again")                                          \
    X(B44S, sim, "the request id table is not in the snapshot")                                    \
    X(B45, sim, "failed is answered when leadership is lost, though the entry may commit")         \
    X(OUTCOMELIE, sim, "what Q.OUTCOME says of a request on its way does not bind it")             \
    X(B46, sim, "a retried request id is told to wait for ever")                                   \
    X(B48, sim, "a torn log record stops recovery with an error")                                  \
    X(B49, sim, "the log is acknowledged without fdatasync")                                       \
    X(B50, sim, "recovery drops records below the durable offset")                                 \
    X(B51, sim, "a full disk while the log is written is ignored")                                 \
    X(B53, unit_core_leaderless_random,                                                            \
      "a version that a replica has had and purged is taken again")                                \
    X(B55, unit_core_leaderless_random, "a tombstone is purged before all replicas have it")       \
    X(B56, unit_core_leaderless_random,                                                            \
      "a write that is older than what a replica holds is acknowledged, and lost")                 \
    X(B57, unit_core_leaderless_random, "a quorum read does not write back what it returns")       \
    X(B58, sim, "a write replaces none of the siblings that its client has read")                  \
    X(B60, sim, "a deleted sibling is read as an empty one")                                       \
    X(B61, unit_node_leaderless_scrub,                                                             \
      "replicas are compared by the keys that they hold, and not by what is in them")              \
    X(B62, sim,                                                                                    \
      "equal values are compared as bytes, of which some replicas have forgotten a part")          \
    X(B63, unit_core_leaderless_random,                                                            \
      "a stretch of a stream is taken though operations before it are missing")                    \
    X(B65, unit_core_leaderless_random, "a write may be stamped below what its client has seen")   \
    X(B66, unit_core_leaderless_vector, "a vector that has a part of another one dominates it")    \
    X(B68, unit_node_requests, "uncommitted entries are not limited")                              \
    X(B68T, sim, "the count of uncommitted bytes begins anew at a term's start")                   \
    X(B69, unit_core_raft_paper_replication, "one message takes a follower's whole backlog")       \
    X(B70, unit_front_resp_session, "replies nobody reads pile up")                                \
    X(B72, wire_http, "Content-Length beside Transfer-Encoding is accepted")                       \
    X(B72T, wire_http, "HTTP/1.0 may have a Transfer-Encoding")                                    \
    X(B74, sim, "sizes of values in a snapshot have 16 bits")                                      \
    X(B75, wire_resp, "a parser reads two bytes behind its input")                                 \
    X(ABA, sim, "a storage completion of an earlier term marks a newer tail durable")              \
    X(ACKEARLY, sim, "a follower acknowledges entries before they are durable")                    \
    X(APPENDCOMMIT, unit_core_raft_paper_replication,                                              \
      "a follower commits beyond what the append has compared")                                    \
    X(APPLYEARLY, sim, "entries are applied before they are durable here")                         \
    X(APPLYTWICE, sim, "applied index is not in the same batch as the data")                       \
    X(BOOTTWICE, unit_core_cluster_boot,                                                           \
      "a map is formed when all nonces are known, agreed or not")                                  \
    X(CAUGHTUP, unit_node_placing, "a learner votes before it holds what was committed")           \
    X(CAUSALBLIND, unit_core_leaderless_random,                                                    \
      "a causal read does not look at the client's token")                                         \
    X(CEILING, unit_core_leaderless_random,                                                        \
      "after a start the clock of an origin does not begin above its ceiling")                     \
    X(CHECKSUMLATE, sim, "a checksum is taken of what the state has become meanwhile")             \
    X(CLUSTERID, sim, "messages of another cluster are taken")                                     \
    X(CUTBLIND, sim, "a cut is taken by a leader that no majority has confirmed")                  \
    X(CUTNEWEST, sim, "the pages of a cut show what the state has become meanwhile")               \
    X(COMPACTVOTE, sim, "compaction writes the term without the vote")                             \
    X(COPYOLDMAP, unit_node_leaderless,                                                            \
      "a copy is given to a new replica under an older map than it is new by")                     \
    X(COUNTAPPLIED, sim, "an increment starts from what is applied, not from what is logged")      \
    X(FIELDARRIVAL, sim, "of two values of a field the one that arrives last stays")               \
    X(CELLSREPLAY, unit_node_leaderless_merging,                                                   \
      "replaying the log forgets deletions inside merged values")                                  \
    X(CELLSFIRST, sim, "a quorum read of a merged value returns one replica's part of it")         \
    X(COUNTOUTLIVES, sim, "a count outlives the sibling that it was added to")                     \
    X(SIBLINGUNREAD, sim, "a write replaces siblings that its client has not read")                \
    X(COPYOWNPAST, unit_node_leaderless,                                                           \
      "a replica that comes back is not given what it wrote before it left")                       \
    X(COPYSTALEREPORT, unit_node_leaderless,                                                       \
      "what replicas had before a change of replicas counts for where it leads to")                \
    X(COPYUNDRAINED, unit_node_leaderless,                                                         \
      "a leaderless replica goes before it has passed on what it wrote")                           \
    X(COPYUNFROZEN, unit_node_leaderless,                                                          \
      "writes of a replica are taken after it was declared gone")                                  \
    X(COVEREARLY, unit_core_leaderless_random,                                                     \
      "a replica reports operations that are not durable")                                         \
    X(DIVERGE, sim, "a node applies an operation otherwise than the others")                       \
    X(DROPSLEARNER, unit_node_placing, "a move takes a voter out that the target keeps")           \
    X(EMPTYDISK, sim, "an empty disk resumes the identity of the lost one")                        \
    X(FOUNDEARLY, sim, "empty nodes found a cluster before a reachable survivor has answered")     \
    X(SEATTWICE, sim, "an empty directory takes a seat that was taken before")                     \
    X(REFOUND, sim, "nodes that have heard of an existing cluster found another")                  \
    X(FILLINGREAD, unit_node_readiness, "a replica that is still filling answers local reads")     \
    X(READYEARLY, unit_node_readiness, "a replacement is ready before it holds its replicas")      \
    X(EXECBLIND, sim, "a transaction is applied though a watched key has changed")                 \
    X(EXECSPLIT, sim, "the commands of a transaction reach the engine in two batches")             \
    X(EXPIRYBATCH, sim, "keys are removed at their time where a batch ends, and batches differ")   \
    X(OWNCLOCK, sim, "a node uses its own wall clock although a majority disagrees")               \
    X(NOREWIND, sim, "a shard stays ahead after the clocks were corrected")                        \
    X(REWINDREVIVES, unit_node_machine_shard_time,                                                 \
      "a rewind brings back expired keys that are still stored")                                   \
    X(REWINDIDS, unit_node_machine_shard_time, "a rewind forgets which request ids were evicted")  \
    X(NOSTEP, sim, "leaderless time stays behind after the clocks were corrected")                 \
    X(NOLEAD, sim, "leaderless deadlines ignore that the clocks were set back")                    \
    X(EXPIRYCLOCK, sim, "the leader's wall clock expires keys")                                    \
    X(FAILTIMEOUT, sim, "failed is answered at the deadline of a write that is in the log")        \
    X(FENCEOPEN, sim, "a replica that was found to be wrong goes on serving reads")                \
    X(FORGETSPROMISE, unit_core_raft_membership_random,                                            \
      "a replica that is added again votes as if it had never held anything")                      \
    X(FORWARDLOOP, unit_node_forwarding, "a forwarded request is forwarded again")                 \
    X(FRAMESUM, sim, "the checksum of a frame is not looked at")                                   \
    X(FSYNCRETRY, sim, "a failed fdatasync is tried again")                                        \
    X(GATE, sim, "vote responses leave before the vote is durable")                                \
    X(GATEALL, sim, "one completed save releases the messages that wait for later ones")           \
    X(HBCOMMIT, sim, "a heartbeat tells the commit index beyond what the follower holds")          \
    X(HLC, sim, "entries are stamped by the wall clock alone")                                     \
    X(IDSTALE, unit_node_machine_machine,                                                          \
      "an id that is older than those read ahead is passed over")                                  \
    X(IDBATCH, sim, "request ids are forgotten where a batch ends, and batches differ")            \
    X(IDSYNC, sim, "the identity file is renamed before it is synced")                             \
    X(INCARNATION, sim, "a restarted process keeps its incarnation")                               \
    X(INSTALLWAIT, sim, "the log is reset before an installed snapshot is persistent")             \
    X(LATEACK, unit_core_raft_promise,                                                             \
      "what a replica acknowledged before it was removed counts when it is added again")           \
    X(LEASEACKS, unit_core_raft_lease, "the wait for a lease holds back replies, not commits")     \
    X(LEASEANYINDEX, unit_core_raft_lease, "a release counts for leases from later entries")       \
    X(LEASEANYTERM, unit_core_raft_lease, "a release counts in later elections")                   \
    X(LEASEAPPLIED, unit_core_raft_lease, "a lease read does not wait for what is committed")      \
    X(LEASEBOOT, unit_core_raft_lease, "a restart forgets when the last entry came")               \
    X(LEASECACHED, unit_core_raft_lease, "entries count as received at the last turn")             \
    X(LEASECOMMITTED, unit_core_raft_lease, "the wait for a lease begins at the last commit")      \
    X(LEASEDRIFT, unit_core_raft_lease, "a lease has no margin for the drift of clocks")           \
    X(LEASEDURABLE, unit_core_raft_lease, "a lease begins when its entry is durable")              \
    X(LEASEEARLY, unit_core_raft_lease, "an entry gives a lease before it is committed")           \
    X(LEASEHASTY, unit_core_raft_lease, "a leader releases before its own wait is over")           \
    X(LEASEINHERITED, unit_core_raft_lease, "a new leader reads by its predecessor's lease")       \
    X(LEASEKEPT, unit_core_raft_lease, "a leader reads by a lease that it has released")           \
    X(LEASELATE, unit_core_raft_lease, "a lease begins when its entry is committed")               \
    X(LEASENOWAIT, sim, "a new leader does not wait for the old one's lease")                      \
    X(LEASEOVERWRITE, unit_core_raft_lease, "entries that replace others keep their time")         \
    X(LEASEOWNWAIT, unit_core_raft_lease, "a new leader waits as long as its own setting says")    \
    X(LEASESNAPSHOT, unit_core_raft_lease, "a snapshot does not count as entries received")        \
    X(LEASEUNTOLD, unit_core_raft_lease, "a leader takes leases that it has not announced")        \
    X(LOYAL, sim, "a node votes for others while it hears its leader")                             \
    X(MAPCELLS, sim, "two cells of one process may be replicas of one group")                      \
    X(MAPABANDON, unit_core_cluster_change,                                                        \
      "nodes of a target that was given up may leave before the next placement")                   \
    X(MAPBACK, sim, "a node goes back to an older cluster map that its replica of group 0 has")    \
    X(MAPUSERS, unit_core_cluster_change_user, "a delta of the map does not tell of users")        \
    X(MAPGONE, unit_core_cluster_random_life, "a delta of the map does not tell what went")        \
    X(MAPLATE, unit_core_cluster_change, "a placement counts whatever epoch it was made for")      \
    X(MAPLOST, sim, "a newer cluster map is lived by before it is stored")                         \
    X(MAPREUSE, unit_core_cluster_change, "the id of the newest node is free when it leaves")      \
    X(MATCHKEPT, unit_core_raft_paper_replication,                                                 \
      "match indices of an earlier leadership are kept")                                           \
    X(MOVEBLIND, unit_node_placing, "a leader moves its group by a map that may be older")         \
    X(NODIRSYNC, sim, "the name of a new segment is not synced")                                   \
    X(NOREWRITE, sim, "after a start the last batch is not written again before it counts")        \
    X(OTHERDISK, sim, "another node's disk is accepted")                                           \
    X(PIPELINE, unit_front_resp_session,                                                           \
      "a read does not wait for the writes before it in the pipeline")                             \
    X(PLACEDEARLY, unit_node_placing, "a placement is reported before its members are committed")  \
    X(QUIETBLIND, unit_core_raft_quiet, "a follower goes quiet though it lacks entries")           \
    X(QUIETDEAF, sim, "a quiet group is not woken when the node it rests on falls silent")         \
    X(QUIETLAG, unit_core_raft_quiet, "a leader goes quiet though a follower lacks entries")       \
    X(QUIETREAD, unit_node_liveness,                                                               \
      "a quiet leader answers reads without confirming its leadership")                            \
    X(QUIETVOUCH, unit_core_raft_quiet, "a quiet follower elects somebody else at once")           \
    X(QUORUMBLIND, unit_core_leaderless_random,                                                    \
      "a quorum read does not look at the client's token")                                         \
    X(QUORUMMAP, unit_core_leaderless_write_round,                                                 \
      "a quorum is counted by an older map than one of its replicas has")                          \
    X(READAPPLY, sim, "a read is served before the state has reached its index")                   \
    X(REBUILDLOG, sim, "when a wrong state is replaced the log is thrown away, too")               \
    X(RECYCLED, sim, "a batch does not know its place: those of a recycled segment come back")     \
    X(RETIREEARLY, crash, "the rows of a retired replica go before the log says so")               \
    X(RETIREFORGETS, unit_node_retire,                                                             \
      "a replica that is retired leaves no term, vote and promise")                                \
    X(RESCUELENGTH, unit_node_rescue, "the longest log is the best one, of whatever term")         \
    X(RESCUEWORST, sim, "a group without a majority goes on from its worst survivor")              \
    X(RESP, sim, "a reply goes to the wrong one of two pipelined requests")                        \
    X(REVIVED, unit_core_leaderless_read_round,                                                    \
      "a quorum read returns what one replica still has and another has purged")                   \
    X(SCRUBHASTE, sim, "what is under way between copies is taken for damage")                     \
    X(SCRUBREVIVES, sim, "a comparison brings back what others have deleted and forgotten")        \
    X(SEALBROKEN, unit_node_successor, "writes are taken while a keyspace is handed over")         \
    X(SELFMATCH, sim, "a leader counts its own entries before they are durable")                   \
    X(SNAPSYNC, sim, "a staged snapshot is renamed before it is synced")                           \
    X(STABLEOLD, unit_core_leaderless_stable,                                                      \
      "reports from before a change of replicas raise the stable time")                            \
    X(STATEHEAD, sim, "a new segment begins without term and vote")                                \
    X(UNSEALEDFLIP, unit_node_successor, "new shards take over while the old ones take writes")    \
    X(STALE, sim, "an old copy of a data directory is not noticed")                                \
    X(TABLECACHED, unit_store_table, "a cached row outlives the deletion of its range")            \
    X(TABLEHELD, sim, "a row is overwritten in place while a snapshot reads it")                   \
    X(TABLEORDER, sim, "the newest sealed layer of the table is flushed, not the oldest")          \
    X(TAILACK, unit_core_raft_paper_leader,                                                        \
      "after a snapshot the log behind it is acknowledged unseen")                                 \
    X(NONDET, twice, "an election timeout follows an address")                                     \
    X(NONDETCLOCK, twice, "the node reads the machine's clock past env")                           \
    X(RAFTBLIND, sim, "a causal read of a raft shard does not look at the client's token")         \
    X(PASTDROPPED, sim, "a removal ignores the part of its client's past that is out of reach")    \
    X(PASTUNREAD, sim, "a leaderless write is made from what its own replica has")                 \
    X(PIECELESS, sim, "a leaderless message that exceeds a frame is sent whole")                   \
    X(PASTLOST, sim, "a value of a raft shard forgets what its writer had seen elsewhere")         \
    X(TOKENDEPS, unit_core_leaderless_random,                                                      \
      "a token takes up what its client has read, but not what that rests on")                     \
    X(TOKENFLOOR, unit_core_leaderless_token, "the floor of a token is not looked at")             \
    X(TOKENFOLD, unit_core_leaderless_random, "what does not fit into a token is forgotten")       \
    X(CHANGELOST, sim, "changes of some entries are not remembered for watchers")                  \
    X(FEEDREPAIR, sim, "what comes to a copy by read repair or transfer is not told to watchers")  \
    X(FEEDSWITCH, sim, "a feed goes on at another copy without saying that it has missed changes") \
    X(TOKENMAP, unit_core_leaderless_read_round,                                                   \
      "a token from a newer map is judged by an older one")                                        \
    X(VERSIONBLIND, sim, "a write is done though its key has another version than it asks for")    \
    X(WATCHLATE, unit_front_resp_transaction,                                                      \
      "a read behind WATCH is not held until its version is known")                                \
    X(FINALIZEEARLY, sim, "an upgrade is finalized though a member has announced no version")      \
    X(WATCHLOCAL, sim, "WATCH takes the version that this replica has applied")                    \
    X(READLATEACK, sim, "a late answer to an old ReadIndex round confirms the newest one")         \
    X(SCATTERPARTIAL, sim, "a partly done write to several shards is reported as refused")         \
    X(REFUSEDINDOUBT, sim,                                                                         \
      "the leader's refusal is passed on though an earlier attempt is in doubt")                   \
    X(TAKECLOCK, sim, "a shard that takes keys over does not advance its clock to their time")     \
    X(FORWARDREPLAY, sim, "a request forwarded to an earlier process of this node is taken")       \
    X(WATCHDELETE, sim, "WATCH overlooks that a key was deleted")                                  \
    X(ORDER_OVERTAKE, sim, "a request overtakes an earlier one of its connection")                 \
    X(ORDER_GAP, sim, "a forwarded write is taken although its predecessor was not")               \
    X(VOTELOG, sim, "a vote is granted to a candidate with a shorter log")

enum plant {
#define X(name, tool, text) PLANT_##name,
    Q_PLANT_MAP(X)
#undef X
        PLANT_COUNT
};

#if defined(QUORATE_PLANTS)
extern enum plant plant_active; /* Defined in plant.c; set once before anything runs. */
#define Q_PLANT(name) (plant_active == PLANT_##name)
/* For NONDETCLOCK: a clock that no simulator knows of. Lives in base/os/clock.c. */
unsigned long long plant_clock_ns(void);
#else
#define Q_PLANT(name)    false
#define plant_clock_ns() 0ULL
#endif

#endif
