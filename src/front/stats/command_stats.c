#include "front/stats/command_stats.h"

#include "base/inline.h"
#include "db/command.h"
#include "db/reply.h"

#include <inttypes.h>

_Static_assert(CMD_LIMIT <= COMMAND_STATS_ROWS, "each command has a row");

static bool is_prefix_byte(uint8_t byte)
{
    return byte > ' ' && byte <= '~' && byte != ':' && byte != ',' && byte != '#';
}

Q_NOINLINE static void count_error(struct command_stats *stats, struct bytes error)
{
    stats->error_total++;
    size_t size = 0;
    while (size < error.size && size < ERROR_PREFIX_SIZE - 1 && is_prefix_byte(error.data[size])) {
        size++;
    }
    const struct bytes prefix = size > 0 ? bytes_of(error.data, size) : bytes_of_text("ERR");
    size_t i = 0;
    while (i < stats->error_count && !bytes_equal(prefix, bytes_of_text(stats->errors[i].prefix))) {
        i++;
    }
    if (i == ERROR_STATS_ROWS) {
        return;
    }
    if (i == stats->error_count) {
        memcpy(stats->errors[stats->error_count++].prefix, prefix.data, prefix.size);
    }
    stats->errors[i].count++;
}

void command_stats_add(struct command_stats *stats,
                       const struct command *command,
                       uint64_t took_us,
                       struct bytes error)
{
    if (command != NULL) {
        struct command_counts *counts = &stats->commands[command->id];
        counts->calls++;
        counts->total_us += took_us;
        counts->failed += error.size > 0;
    }
    if (error.size > 0) {
        count_error(stats, error);
    }
}

void command_stats_reject(struct command_stats *stats,
                          const struct command *command,
                          struct bytes error)
{
    if (command != NULL) {
        stats->commands[command->id].rejected++;
    }
    count_error(stats, error);
}

static void print_counts(const struct command_stats *stats,
                         const struct command *parent,
                         const struct command *command,
                         struct buf *out)
{
    const struct command_counts *counts = &stats->commands[command->id];
    if (counts->calls == 0 && counts->rejected == 0) {
        return;
    }
    buf_append_format(out,
                      "cmdstat_%s%s%s:calls=%" PRIu64 ",usec=%" PRIu64 ",usec_per_call=%.2f,"
                      "rejected_calls=%" PRIu64 ",failed_calls=%" PRIu64 "\r\n",
                      parent != NULL ? parent->name : "", parent != NULL ? "|" : "", command->name,
                      counts->calls, counts->total_us,
                      counts->calls > 0 ? (double)counts->total_us / (double)counts->calls : 0.0,
                      counts->rejected, counts->failed);
}

void command_stats_print(const struct command_stats *stats, struct buf *out)
{
    size_t count = 0;
    const struct command *all = commands_all(&count);
    for (size_t i = 0; i < count; i++) {
        print_counts(stats, NULL, &all[i], out);
        for (size_t j = 0; j < all[i].subcommand_count; j++) {
            print_counts(stats, &all[i], &all[i].subcommands[j], out);
        }
    }
}

void command_stats_print_errors(const struct command_stats *stats, struct buf *out)
{
    for (size_t i = 0; i < stats->error_count; i++) {
        buf_append_format(out, "errorstat_%s:count=%" PRIu64 "\r\n", stats->errors[i].prefix,
                          stats->errors[i].count);
    }
}

struct hit_count command_hits_of(const struct command *command, struct bytes reply)
{
    if (reply.size > 0 && reply.data[0] == REPLY_BULK) {
        return (struct hit_count){.hits = 1};
    }
    struct hit_count count = {0};
    struct reader r = reader_of(reply);
    struct reply_item item;
    bool is_read = reply_read(&r, &item);
    if (is_read && command->id == CMD_GET && item.kind == REPLY_ARRAY) {
        is_read = reply_read(&r, &item); /* The version follows (REQUEST_SAY_VERSION). */
    }
    if (!is_read || item.kind == REPLY_ERROR) {
        return count;
    }
    if (command->id == CMD_MGET) {
        while (reply_read(&r, &item)) {
            *(item.kind == REPLY_NIL ? &count.misses : &count.hits) += 1;
        }
        return count;
    }
    const bool is_collection =
        item.kind == REPLY_ARRAY || item.kind == REPLY_MAP || item.kind == REPLY_SET;
    const bool is_miss = item.kind == REPLY_NIL || item.kind == REPLY_NIL_ARRAY ||
                         ((is_collection || command->id == CMD_EXISTS) && item.integer == 0);
    return (struct hit_count){.hits = !is_miss, .misses = is_miss};
}

void command_rate_sample(struct command_rate *rate, uint64_t total, uint64_t now_ms)
{
    if (now_ms >= rate->sampled_at_ms + 1000) {
        const uint64_t count = total - rate->sampled_total;
        *rate = (struct command_rate){now_ms, total, count * 1000 / (now_ms - rate->sampled_at_ms)};
    }
}
