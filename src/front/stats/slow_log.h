/* The most recent slow commands, for SLOWLOG. Commands that were slow to execute are stored apart
 * from commands that only waited, so that the many commands waiting behind a slow one cannot push
 * it out of the log. */
#ifndef Q_FRONT_STATS_SLOW_LOG_H
#define Q_FRONT_STATS_SLOW_LOG_H

#include "base/bytes.h"
#include "db/request.h"
#include "node/router/request/request_times.h"

#define SLOW_LOG_MAX       128
#define SLOW_EXECUTED_MAX  96 /* Entries for commands that were slow to execute. */
#define SLOW_KEYS_MAX      3
#define SLOW_WORD_SIZE_MAX 48
#define SLOW_NAME_SIZE     65 /* Including the terminator. */

struct command;

struct slow_word {
    uint16_t size; /* The full size, which may exceed what is stored. */
    uint8_t start[SLOW_WORD_SIZE_MAX];
};

/* What is recorded of a command while it is in flight. This must be cheap, because it is done for
 * every command. */
struct slow_command {
    const struct command *command; /* NULL = an HTTP request, which `op` names. */
    const struct command *parent;  /* Set for a subcommand; else NULL. */
    uint32_t arg_count;
    uint16_t op;
    bool is_upper_case; /* The client's spelling of the name began in upper case. */
    /* `words` holds the first argument, unless it is a key, followed by the first keys. */
    uint8_t word_count;
    uint8_t first_key; /* 0 or 1. */
    struct slow_word words[1 + SLOW_KEYS_MAX];
};

struct slow_entry {
    struct slow_command command;
    uint64_t id;
    uint64_t wall_ms;
    uint64_t took_us;
    struct request_times times;
    keyspace_id keyspace;
    char user[SLOW_NAME_SIZE];
    char peer[SLOW_NAME_SIZE];
    char client[SLOW_NAME_SIZE];
};

/* All zero is an empty log. */
struct slow_log {
    uint64_t least_us; /* Faster commands are not logged; 0 = the log is off. */
    uint64_t next_id;
    /* Two ring buffers, and the number of entries added to each since the last reset. */
    uint64_t executed_count;
    uint64_t waited_count;
    struct slow_entry executed[SLOW_EXECUTED_MAX];
    struct slow_entry waited[SLOW_LOG_MAX];
};

static inline struct bytes slow_word_start(const struct slow_word *word)
{
    return bytes_of(word->start, word->size < SLOW_WORD_SIZE_MAX ? word->size : SLOW_WORD_SIZE_MAX);
}

static inline bool slow_log_takes(const struct slow_log *log, uint64_t took_us)
{
    return log->least_us != 0 && took_us >= log->least_us;
}

/* Lists the entries, newest first, and returns their number. */
size_t slow_log_list(const struct slow_log *log, const struct slow_entry *out[SLOW_LOG_MAX]);
/* Adds an entry with a new id and `times`. The caller fills in the other fields. */
struct slow_entry *slow_log_add(struct slow_log *log, const struct request_times *times);
void slow_log_reset(struct slow_log *log);

#endif
