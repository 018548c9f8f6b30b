/* A connection to a Redis server, and parsers for its replies. Shared by cli/import/redis,
 * cli/follow and cli/export. */
#ifndef Q_CLI_IMPORT_REDIS_CONNECTION_H
#define Q_CLI_IMPORT_REDIS_CONNECTION_H

#include "base/text/address.h"
#include "cli/connect/resp_connection.h"
#include "cli/import/redis/source.h"

struct redis_key {
    struct bytes key;
    enum record_kind kind; /* 0 if the key is gone, or its type cannot be imported. */
    uint64_t expires_ms;
    uint64_t size; /* Approximate bytes, including the source's own overhead. */
};

/* The slots of one master of a Redis Cluster. */
struct redis_slots {
    uint64_t digest; /* 0 = they are not known. */
    size_t count;
    bool are_moving;
};

struct redis {
    struct import_source source; /* Must be first, so that the two can be cast to each other. */
    struct import_redis_options options;
    struct resp_connection *connection; /* Owned. */
    bool has_expiretime;                /* The server has PEXPIRETIME, as Redis 7 does. */
    bool has_usage;                     /* The server allows MEMORY USAGE. */
    bool has_expiring_fields;           /* The server may have hashes whose fields expire. */
    bool is_surveyed;                   /* The server has reported which databases have keys. */
    char address[IMPORT_NAME_SIZE];     /* options.address points here. */
    uint64_t total;                     /* The number of keys when the scan began. */
    char cursor[24];
    uint64_t database;   /* The database that the connection has selected. */
    uint64_t used_at_ms; /* The time of the last command. */
    uint64_t run_digest; /* A hash of the server's run_id; 0 = unknown. */
    bool is_in_cluster;
    struct redis_slots slots;
    /* Owned. With --all, the numbers of all databases that are read; else NULL. */
    json_t *all_databases;
    uint64_t change_digest; /* A hash of the server's count of changes when the scan began. */
    struct buf commands;
    /* The page that is being read. */
    struct buf names;
    struct redis_key *keys; /* Owned. */
    struct import_key *choices;
    size_t count;
    size_t room;
    /* The collection that is being read. Each element is held back until it is known whether it is
     * the last. */
    struct buf held;
    bool has_begun;
};

/* Connects and logs in. Returns NULL on failure, with a message in `error`. The caller owns the
 * result. */
struct redis *redis_connect(const struct import_redis_options *options,
                            char error[IMPORT_ERROR_SIZE]);
/* Accepts NULL. */
void redis_free(struct redis *redis);

/* request.c. Each function returns Q_OK, or an error with a message in source.error. */

/* Queues a command whose only argument is `key`, for redis_send. */
void redis_add(struct redis *redis, const char *command, struct bytes key);
/* Sends the queued commands. If the server has closed the idle connection, reconnects first. */
int redis_send(struct redis *redis);
/* Reads the next reply, which may be an error. */
int redis_next(struct redis *redis);
/* Reads the next reply, and fails if it is an error. `command` names it in the message. */
int redis_next_good(struct redis *redis, const char *command);
/* Sends one command and reads its reply, which may be an error. */
int redis_call(struct redis *redis, const struct bytes *words, size_t count);
/* Like redis_call, but an error reply is a failure. `command` names it in the message. */
int redis_ask(struct redis *redis, const struct bytes *words, size_t count, const char *command);
/* Like redis_call and redis_ask respectively, for a command as resp_command_line takes it. */
int redis_try(struct redis *redis, const char *line);
int redis_query(struct redis *redis, const char *line);
/* Sends nothing if the database is already selected, because a read-only user may not be allowed
 * SELECT. */
int redis_select(struct redis *redis, uint64_t database);
int redis_log_in(struct redis *redis);
/* Sets source.error, and returns an error code. A `result` of Q_OK means that the last reply
 * refuses `command`, and gives Q_EINVAL. Any other `result` is returned unchanged. */
int redis_fail(struct redis *redis, int result, const char *command);
static inline const struct resp_reply_item *redis_reply(const struct redis *redis)
{
    return &redis->connection->items[0];
}

/* survey.c. Results are as for request.c. */

/* Refuses a source whose data may be incomplete, and fills in source.note, .not_imported and
 * .cluster_id. */
int redis_survey(struct redis *redis);
int redis_begin_scan(struct redis *redis);
/* Fails if the scan, which has listed `seen` keys, may have missed some. */
int redis_end_scan(struct redis *redis, uint64_t seen);
/* Consumes the next line such as "db3:keys=1,expires=0" from the text of INFO. Returns false if
 * there is none. */
bool redis_next_database(struct bytes *info, int64_t *out_number, struct bytes *out_statistics);
/* Returns the named number in a list such as "keys=3,expires=0,subexpiry=1", or -1 if it is
 * absent. */
int64_t redis_statistic(struct bytes list, const char *name);

/* A line of CLUSTER NODES. */
struct cluster_line {
    struct bytes id;
    struct bytes address;
    struct bytes hostname; /* Empty unless the node announces one. */
    bool is_myself;
    bool has_failed;
    struct bytes master; /* The id of the node's master; "-" for a master. */
    struct bytes slots;
};

struct cluster_line redis_take_cluster_line(struct bytes *nodes);
/* Returns the line of the server that has answered, or of its master if it is a replica. */
struct cluster_line redis_own_master(struct bytes nodes);
/* Consumes the next range, such as "0-5460" or "7", from a line's slots. Returns false if there is
 * none. */
bool redis_next_slots(struct bytes *ranges, int64_t *out_first, int64_t *out_last);
struct redis_slots redis_slots_of(const struct cluster_line *line);
/* Returns whether `count` slots are all slots of a cluster. If not, sets `error`. */
bool redis_has_all_slots(size_t count, char error[IMPORT_ERROR_SIZE]);
/* Writes the address at which to connect to a node. With TLS, an announced host name is preferred,
 * because certificates have it. */
void redis_node_address(const struct cluster_line *line,
                        const struct import_redis_options *options,
                        char out[IMPORT_NAME_SIZE]);
/* Parses Redis's "host:port", in which an IPv6 address has no brackets. */
struct address redis_split_address(struct bytes text);

/* contents.c */

/* Returns the record kind for a reply of TYPE, or 0 if there is none. */
enum record_kind redis_kind_of(struct bytes type);
/* Estimates the size of each of redis->keys. */
int redis_measure(struct redis *redis);
/* Sends the contents of redis->keys to the sink. */
int redis_read_contents(struct redis *redis, const struct import_sink *sink);

#endif
