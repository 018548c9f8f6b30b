/* Equals: a cluster of leaderless replicas as values in one process, its clients, and who judges
 * them.
 *
 * Each node has a clock that is wrong, a log whose records are lost in a crash unless they were
 * synced, a state, and replicas of some shards. What nodes say to each other are packets that a
 * test delivers, drops, doubles and reorders. All protocol is core/leaderless; what is here is what
 * the node will do with it.
 *
 * The judge knows of every write what its client had seen before (its true causal past), which no
 * node knows. equals_judge.c says what is demanded.
 */
#ifndef Q_TESTS_HARNESS_EQUALS_H
#define Q_TESTS_HARNESS_EQUALS_H

#include "base/prng.h"
#include "core/leaderless/leaderless.h"
#include "core/leaderless/message.h"
#include "core/leaderless/rounds/query_phase.h"
#include "core/leaderless/rounds/read_round.h"
#include "core/leaderless/rounds/write_round.h"
#include "core/leaderless/stable_time.h"

#define EQUALS_NODES_MAX   5
#define EQUALS_COPIES      3
#define EQUALS_SHARDS      12 /* So that tokens overflow: 36 pairs of shard and origin. */
#define EQUALS_KEYS        16 /* Key k is in shard k % EQUALS_SHARDS. */
#define EQUALS_CLIENTS     6
#define EQUALS_WRITES_MAX  1024
#define EQUALS_PACKETS_MAX 2048
#define EQUALS_RING        256
#define EQUALS_RECORDS_MAX 512
#define EQUALS_RECORD_SIZE (LEADERLESS_RECORD_HEAD_MAX + 16)
#define EQUALS_PACKET_SIZE 2048

/* A stamped operation, by its place among all; 0 = none. */
typedef uint16_t write_id;

struct equals_past {
    uint64_t words[EQUALS_WRITES_MAX / 64];
};

struct equals_write {
    size_t key;
    struct version version;
    struct token deps;
    struct equals_past past; /* What its client had seen or written. */
    bool is_lost;            /* Never durable anywhere. */
    size_t record_size;
    uint8_t record[EQUALS_RECORD_SIZE]; /* As logged and sent; the value is the write's place. */
};

enum equals_record_kind { EQUALS_RECORD_WRITE, EQUALS_RECORD_REPAIR, EQUALS_RECORD_CLOCK };

/* To whom an answer goes. */
struct equals_return {
    node_id node;
    uint64_t request;
    uint32_t number;
};

struct equals_record {
    enum equals_record_kind kind;
    write_id write;
    struct equals_return answer_to; /* REPAIR. */
    hlc_time ceiling;               /* CLOCK. */
    hlc_time stable;
};

struct equals_node {
    node_id id;
    bool is_up;
    int64_t skew_ms;
    struct origin_clock clock;
    struct stable stable;
    struct leaderless shards[EQUALS_SHARDS];
    uint64_t beat_at_ms;
    uint64_t report_at_ms;
    size_t record_count; /* Written and not synced. */
    struct equals_record records[EQUALS_RECORDS_MAX];
    /* The disk. */
    hlc_time ceiling;
    hlc_time stable_saved;
    hlc_time durable[EQUALS_SHARDS][EQUALS_NODES_MAX + 1]; /* Last operation of each origin. */
    write_id keys[EQUALS_KEYS];
};

struct equals_packet {
    node_id from;
    node_id to;
    uint64_t due_at_ms;
    size_t shard;
    size_t size;
    uint8_t bytes[EQUALS_PACKET_SIZE];
};

struct equals_client {
    struct token token;
    struct equals_past past;
    bool is_busy;
    uint32_t operation;
    node_id at; /* Who coordinates. */
    bool is_write;
    bool is_tombstone;
    hlc_time expires;
    size_t key;
    write_id known;            /* As of the start: what quorums had shown of the key ... */
    write_id purged;           /* ... and its newest purged deletion. */
    struct query_phase before; /* Of a write, until it is stamped. */
    struct write_round write;
    struct read_round read;
};

struct equals_tally {
    uint64_t writes;
    uint64_t reads;
    uint64_t unsatisfied;
    uint64_t unknown;
    uint64_t purges;
    uint64_t crashes;
    uint64_t folded; /* Tokens with more than exact entries. */
};

struct equals {
    uint64_t seed;
    struct prng prng;
    uint64_t now_ms;
    uint64_t delay_max_ms; /* Of a packet; a few are much later. */
    size_t key_count;      /* That clients use. */
    size_t node_count;
    struct equals_node nodes[EQUALS_NODES_MAX + 1]; /* From 1. */
    bool cut[EQUALS_NODES_MAX + 1][EQUALS_NODES_MAX + 1];
    struct equals_client clients[EQUALS_CLIENTS];
    write_id known[EQUALS_KEYS];  /* Newest that a quorum write or read has shown. */
    write_id purged[EQUALS_KEYS]; /* Newest version that anybody forgot: deleted, or expired. */
    struct equals_tally tally;
    size_t write_count; /* Place 0 is taken by nothing. */
    size_t packet_count;
    struct equals_write writes[EQUALS_WRITES_MAX];
    struct equals_packet packets[EQUALS_PACKETS_MAX];
    struct origin_operation rings[EQUALS_NODES_MAX + 1][EQUALS_SHARDS][EQUALS_COPIES][EQUALS_RING];
};

/* Fails the case and names the seed. */
void equals_failed(const struct equals *equals, const char *what, const char *file, int line);
#define EQUALS_CHECK(equals, expr, what)                                                           \
    ((expr) ? (void)0 : equals_failed((equals), (what), __FILE__, __LINE__))

/* ---- equals.c: nodes ---- */

void equals_init(struct equals *equals, size_t nodes, uint64_t seed);
uint64_t equals_wall(const struct equals *equals, const struct equals_node *node);
bool equals_holds(const struct equals *equals, node_id node, size_t shard);
/* The replicas of a shard as a node sees them, itself first. */
struct holders equals_holders(const struct equals *equals, node_id viewer, size_t shard);
/* Loses what is not durable; the disk may hold some more records than it has said. */
void equals_crash(struct equals *equals, node_id id);
void equals_restart(struct equals *equals, node_id id);
/* Syncs the first records of the log and applies them. */
void equals_sync(struct equals *equals, node_id id, size_t count);
void equals_log(struct equals *equals, node_id id, const struct equals_record *record);
/* What a node does in each turn of its loop. */
void equals_turn(struct equals *equals, node_id id);

/* ---- equals_packets.c: what they say to each other ---- */

/* A message as bytes; lost when there is no room. */
void equals_send(struct equals *equals,
                 node_id from,
                 node_id to,
                 size_t shard,
                 const struct leaderless_message *message);
void equals_deliver(struct equals *equals, size_t place);
void equals_drop(struct equals *equals, size_t place);
void equals_duplicate(struct equals *equals, size_t place);
/* What a node has to say to the other replicas of a shard. */
void equals_push(struct equals *equals, node_id id, size_t shard);
void equals_report(struct equals *equals, node_id from, node_id to, size_t shard);
void equals_answer(struct equals *equals,
                   node_id from,
                   size_t key,
                   bool with_value,
                   const struct equals_return *answer_to);

/* ---- equals_clients.c ---- */

/* A client that is idle begins something at any node. */
void equals_client_begin(struct equals *equals);
/* The rounds that a node coordinates go on. */
void equals_client_turn(struct equals *equals, node_id node);
void equals_client_crashed(struct equals *equals, node_id node);
/* A write has been applied where it was made. */
void equals_client_applied(struct equals *equals, node_id node, write_id write);
/* The client whose round at this node has that name, or NULL: it is over. */
struct equals_client *equals_client_of(struct equals *equals, node_id node, uint64_t request);
/* A key as a node sees it: one byte. */
struct bytes equals_key(size_t key);

/* ---- equals_judge.c ---- */

int equals_compare(const struct equals *equals, write_id a, write_id b);
write_id equals_newer(const struct equals *equals, write_id a, write_id b);
void equals_judge_stored(struct equals *equals, node_id node, size_t key);
void equals_judge_purged(struct equals *equals, size_t key, write_id write);
void equals_judge_read(struct equals *equals, struct equals_client *client, write_id found);
/* Just stamped. */
void equals_judge_stamped(struct equals *equals, write_id write);
void equals_judge_written(struct equals *equals, struct equals_client *client, write_id write);
/* After a calm: NULL when all replicas agree on what is right and nothing is left to do, or what is
 * not so yet. */
const char *equals_judge_calm(const struct equals *equals);

#endif
