/* Adds the requests of RESP and HTTP sessions to the slow log, and hides keys from readers who may
 * not see them. */
#ifndef Q_FRONT_STATS_SLOW_ENTRIES_H
#define Q_FRONT_STATS_SLOW_ENTRIES_H

#include "base/short_bytes.h"
#include "front/stats/slow_log.h"

/* Replaces the name of a key that the reader may not read. */
#define SLOW_KEY_HIDDEN "(hidden)"

struct node_request;
struct session;

static inline void slow_word_keep(struct slow_word *out, struct bytes word)
{
    out->size = (uint16_t)(word.size < UINT16_MAX ? word.size : UINT16_MAX);
    word.size = word.size < SLOW_WORD_SIZE_MAX ? word.size : SLOW_WORD_SIZE_MAX;
    (void)short_bytes_copy(out->start, word);
}

/* A key_visit_fn whose context is a struct slow_command. */
bool slow_command_keep_key(void *context, struct bytes key);
/* Records the keys of the transaction's first commands or, failing that, the key by which the
 * transaction is routed. */
void slow_command_keep_transaction(struct slow_command *out, const struct request *exec);
/* Describes a request that does not come from a Redis command. Call before submitting it. */
void slow_command_of_request(struct slow_command *out, const struct request *request);
/* Writes the command's name in lower case. */
void slow_command_name(const struct slow_command *command, char out[SLOW_NAME_SIZE]);

/* Logs an answered request. Call only if slow_log_takes is true for it. */
void slow_entry_add(const struct session *session,
                    const struct slow_command *command,
                    const struct node_request *request,
                    uint64_t took_us,
                    const char *client_name);

/* Whether the session's user may GET that key. */
bool slow_may_show_key(const struct session *reader, keyspace_id keyspace, struct bytes key);
/* Returns the entry's command, with the keys hidden that `reader` may not see. */
struct slow_command slow_entry_shown(const struct session *reader, const struct slow_entry *entry);

#endif
