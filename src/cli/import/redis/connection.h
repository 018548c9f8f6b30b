/* A connection to a Redis server, for the files of import, follow and export. */
#ifndef Q_CLI_IMPORT_REDIS_CONNECTION_H
#define Q_CLI_IMPORT_REDIS_CONNECTION_H

#include "base/text/address.h"
#include "cli/connect/resp_connection.h"
#include "cli/import/redis/source.h"

struct redis_key {
    struct bytes key;
    enum record_kind kind; /* 0: it is gone, or stays behind. */
    uint64_t expires_ms;
    uint64_t size; /* About, with what the source needs for itself. */
};

/* The slots of one master of a Redis Cluster. */
struct redis_slots {
    uint64_t digest; /* 0 = they are not known. */
    size_t count;
    bool are_moving;
};

struct redis {
    struct import_source source; /* First: the two are one object. */
    struct import_redis_options options;
    struct resp_connection *connection; /* Owned. */
    bool has_expiretime;                /* PEXPIRETIME, since Redis 7. */
    bool has_usage;                     /* MEMORY USAGE, where it is allowed. */
    bool has_expiring_fields;           /* INFO counts hashes with such fields. */
    bool is_surveyed;                   /* It has told which databases have keys. */
    char address[IMPORT_NAME_SIZE];     /* options.address points here. */
    uint64_t total;                     /* Keys, when it began. */
    char cursor[24];
    uint64_t database;   /* That the connection has selected. */
    uint64_t used_at_ms; /* Of the last command. */
    uint64_t run_digest; /* Of the server's run_id; 0 = it is not known. */
    bool is_in_cluster;
    struct redis_slots slots;
    json_t *all_databases;  /* Owned. With --all, the numbers of those that are read; else NULL. */
    uint64_t change_digest; /* Of the server's count of changes when the scan began. */
    struct buf commands;
    /* The page that is being read. */
    struct buf names;
    struct redis_key *keys; /* Owned. */
    struct import_key *choices;
    size_t count;
    size_t room;
    /* The collection that is being read: its last element is held back until it is known to be the
     * last one. */
    struct buf held;
    bool has_begun;
};

/* Connects and logs in. NULL: `error` says why. The caller owns the result. */
struct redis *redis_connect(const struct import_redis_options *options,
                            char error[IMPORT_ERROR_SIZE]);
/* NULL is fine. */
void redis_free(struct redis *redis);

/* request.c. Each returns Q_OK, or another result with source.error. */

/* Adds a command of one key to those that are sent together. */
void redis_add(struct redis *redis, const char *command, struct bytes key);
/* Sends what was added. If the server has closed the idle connection, it connects again first. */
int redis_send(struct redis *redis);
/* The next reply, which may be an error. */
int redis_next(struct redis *redis);
/* The next reply, which must be none; `command` is for people. */
int redis_next_good(struct redis *redis, const char *command);
/* One command and its reply. */
int redis_ask(struct redis *redis, const struct bytes *words, size_t count, const char *command);
/* A command that the server may lack or the user may not run: then the reply is an error.
 * `argument` may be empty. */
int redis_try(struct redis *redis, const char *name, const char *argument);
/* Sends nothing if the database is selected: a read-only user may not run SELECT. */
int redis_select(struct redis *redis, uint64_t database);
int redis_log_in(struct redis *redis);
/* The last reply is a refusal, or Q_EPROTO: it makes no sense. */
int redis_fail(struct redis *redis, int result, const char *command);
static inline const struct resp_reply_item *redis_reply(const struct redis *redis)
{
    return &redis->connection->items[0];
}

/* survey.c; results as above. */

/* Refuses a source whose data may be incomplete, and fills in source.note, .not_imported and
 * .cluster_id. */
int redis_survey(struct redis *redis);
int redis_begin_scan(struct redis *redis);
/* Fails if the scan, which has listed `seen` keys, may have missed some. */
int redis_end_scan(struct redis *redis, uint64_t seen);
/* Takes the next line such as "db3:keys=1,expires=0" from the text of INFO. False: there is none.
 */
bool redis_next_database(struct bytes *info, int64_t *out_number, struct bytes *out_statistics);
/* A number in "keys=3,expires=0,subexpiry=1"; -1 when it is absent. */
int64_t redis_statistic(struct bytes list, const char *name);

/* A line of CLUSTER NODES. */
struct cluster_line {
    struct bytes id;
    struct bytes address;
    struct bytes hostname; /* Empty unless it announces one. */
    bool is_myself;
    bool has_failed;
    struct bytes master; /* Its id; "-" for a master. */
    struct bytes slots;
};

struct cluster_line redis_take_cluster_line(struct bytes *nodes);
/* The line of the server that has answered, or of its master if it is a replica. */
struct cluster_line redis_own_master(struct bytes nodes);
/* Takes the next range, such as "0-5460" or "7", from a line's slots. False: there is none. */
bool redis_next_slots(struct bytes *ranges, int64_t *out_first, int64_t *out_last);
struct redis_slots redis_slots_of(const struct cluster_line *line);
/* Whether masters with so many slots are a whole cluster. False with `error`. */
bool redis_has_all_slots(size_t count, char error[IMPORT_ERROR_SIZE]);
/* Where to connect to that node. With TLS an announced name wins, because certificates have it. */
void redis_node_address(const struct cluster_line *line,
                        const struct import_redis_options *options,
                        char out[IMPORT_NAME_SIZE]);
/* Redis's "host:port", in which an IPv6 address has no brackets. */
struct address redis_split_address(struct bytes text);

/* contents.c */

/* The kind of record for a type as TYPE names it; 0: there is none. */
enum record_kind redis_kind_of(struct bytes type);
/* How large each of redis->keys is, about. */
int redis_measure(struct redis *redis);
/* Sends the contents of redis->keys to the sink. */
int redis_read_contents(struct redis *redis, const struct import_sink *sink);

#endif
