/* Statistics of the RESP commands that a node has served, for INFO commandstats, INFO errorstats
 * and LATENCY LATEST. CONFIG RESETSTAT zeroes them. */
#ifndef Q_FRONT_STATS_COMMAND_STATS_H
#define Q_FRONT_STATS_COMMAND_STATS_H

#include "base/bytes.h"
#include "base/os/buf.h"
#include "node/router/key_stats/hit_counts.h"

struct command;

#define COMMAND_STATS_ROWS 512
/* Scripts can invent error prefixes, so the table is bounded. Further prefixes count only in the
 * total. */
#define ERROR_STATS_ROWS  128
#define ERROR_PREFIX_SIZE 32

struct command_counts {
    uint64_t calls;
    uint64_t total_us; /* Time until the reply, including waiting. */
    uint64_t rejected; /* Refused before they ran; not in `calls`. */
    uint64_t failed;
};

struct error_count {
    char prefix[ERROR_PREFIX_SIZE];
    uint64_t count;
};

/* The traffic of the RESP listeners since startup, and the turns of the loop that serves it. */
struct client_traffic {
    uint64_t input_bytes;
    uint64_t output_bytes;
    uint64_t reads;
    uint64_t writes;
    /* Connections that were refused, or closed for client-memory-max, for replies that they did not
     * read, or for a pipeline that did not fit. */
    uint64_t refused;
    uint64_t evicted;
    uint64_t slow_readers;
    uint64_t overruns;
    uint64_t turns;
    uint64_t turns_us;
    uint64_t applies_us;
};

/* Commands or bytes a second, between the last two samples. */
struct command_rate {
    uint64_t sampled_at_ms;
    uint64_t sampled_total;
    uint64_t per_second;
};

struct command_stats {
    struct command_counts commands[COMMAND_STATS_ROWS]; /* Indexed by command id. */
    struct error_count errors[ERROR_STATS_ROWS];
    size_t error_count;
    uint64_t error_total;
    uint64_t hits; /* Hits and misses of reads, judged by their replies. */
    uint64_t misses;
    struct command_rate rate;
    struct command_rate input_rate;
    struct command_rate output_rate;
    struct command_rate turn_rate;
    struct command_rate turn_us_rate;
    /* Access control refusals, by the reason that ACL LOG shows. */
    uint64_t denied_logins;
    uint64_t denied_commands;
    uint64_t denied_keys;
    uint64_t denied_channels;
    /* The values, at the last reset, of counters that are kept elsewhere. */
    uint64_t connections_before;
    uint64_t expired_before;
    uint64_t expired_fields_before;
    uint64_t evicted_before;
    uint64_t snapshots_before;
    struct client_traffic traffic_before;
};

/* As many as Redis keeps. */
#define LATENCY_SAMPLES_MAX 160

/* The longest command of one second. */
struct latency_sample {
    uint64_t at_s;
    uint64_t took_ms;
};

/* Commands that took at least latency-monitor-threshold. Zero-initialise. */
struct latency_spikes {
    struct latency_sample samples[LATENCY_SAMPLES_MAX]; /* A ring buffer. */
    uint64_t count;                                     /* Samples ever added. */
    uint64_t longest_ms;
};

/* Counts a command that has run. `error` is the text of its error reply, or empty. `command` may be
 * NULL. */
void command_stats_add(struct command_stats *stats,
                       const struct command *command,
                       uint64_t took_us,
                       struct bytes error);
void command_stats_reject(struct command_stats *stats,
                          const struct command *command,
                          struct bytes error);
/* Judges a read of keys by its reply (db/reply.h): a miss if that is nil or empty, else a hit. MGET
 * counts once for each key. */
struct hit_count command_hits_of(const struct command *command, struct bytes reply);
/* Takes a sample if the last one is a second old. */
void command_rate_sample(struct command_rate *rate, uint64_t total, uint64_t now_ms);
/* These print the lines of INFO commandstats and INFO errorstats. */
void command_stats_print(const struct command_stats *stats, struct buf *out);
void command_stats_print_errors(const struct command_stats *stats, struct buf *out);

#endif
