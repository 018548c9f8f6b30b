/* The C client of Quorate: libquorate.
 *
 * A handle knows the cluster, not a server: it is given some addresses, finds the nodes by itself,
 * sends each request to the node that leads its key, and goes on with others when one dies. What is
 * safe to send again is sent again; what might happen twice is not, and ends as QUORATE_UNKNOWN.
 *
 *     struct quorate *db = NULL;
 *     char *value = NULL;
 *     if (quorate_open("db1:7480,db2:7480", &db) == QUORATE_OK &&
 *         quorate_get(db, quorate_text("color"), NULL, &value, NULL) == QUORATE_OK) {
 *         puts(value);
 *     }
 *     quorate_free(value);
 *     quorate_close(db);
 *
 * RULES FOR ALL OF IT
 *
 * - A handle belongs to one thread at a time; several handles are independent. The library has no
 *   global state and no threads, touches no signals, prints nothing and never ends the process.
 * - Times are in milliseconds. Keys and values are bytes, not C strings; a key has at most 16 KiB,
 *   a value what its keyspace allows (2 MiB unless changed, at most 16 MiB), one command 65,536
 *   words and 32 MiB.
 * - What is passed in is copied, or not needed after the call. What is handed out in `char **` or
 *   `struct quorate_reply **` belongs to the caller. On failure outputs are not written.
 * - Host names are looked up as getaddrinfo(3) does it, which may block; numeric addresses never
 *   do.
 *
 * docs/guide/c-client.md is an introduction, docs/reference/c-client.md has the details.
 */
#ifndef QUORATE_QUORATE_H
#define QUORATE_QUORATE_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Semantic versions: while MAJOR is 0, another MINOR may change the interface. */
#define QUORATE_VERSION_MAJOR 0
#define QUORATE_VERSION_MINOR 2
#define QUORATE_VERSION_PATCH 0

#define QUORATE_API __attribute__((visibility("default")))

/* What became of a call. Zero and above: the cluster has answered. Below: it has not done what was
 * asked, or nobody knows; quorate_error says why and what to do. */
enum quorate_result {
    QUORATE_OK = 0,
    QUORATE_NOT_FOUND = 1, /* There is no such key. */
    QUORATE_NOT_MET = 2,   /* The condition does not hold: nothing was written. */
    QUORATE_END = 3,       /* quorate_scan_next: that was all. */

    QUORATE_UNKNOWN = -1,     /* A write that may have happened, and may still: read before you
                               * repeat it. */
    QUORATE_UNAVAILABLE = -2, /* Not within the time. Nothing was written, and nothing will be: it
                               * is safe to ask again. */
    QUORATE_REFUSED = -3,     /* The cluster says no, and nothing was written. */
    QUORATE_MISUSE = -4,      /* The arguments make no sense; nothing was sent. */
    QUORATE_BUSY = -5,        /* Too much is in flight on this handle; nothing was sent. */
    QUORATE_NO_MEMORY = -6,   /* Out of memory; nothing was written. */
    QUORATE_CLOSED = -7       /* The handle was closed before the request was sent. */
};

/* How fresh a read is, and how safe a write (docs/guide/levels.md). A level that the keyspace does
 * not have is refused, never replaced by a weaker one. */
enum quorate_level {
    QUORATE_LEVEL_DEFAULT = 0, /* The handle's; else the keyspace's. */
    QUORATE_LINEARIZABLE = 1,  /* The newest committed value. Raft keyspaces. */
    QUORATE_CAUSAL = 2,        /* Nothing older than what this handle has seen. */
    QUORATE_ALL = 3,           /* All replicas take part. Leaderless keyspaces, as the next two. */
    QUORATE_QUORUM = 4,
    QUORATE_ONE = 5,
    QUORATE_LOCAL = 6 /* Reads: what a replica has. Raft keyspaces; see max_stale_ms. */
};

/* Borrowed bytes, passed by value. */
struct quorate_bytes {
    const void *data; /* May be NULL when size is 0. */
    size_t size;
};

/* A command: its name and arguments. Borrowed. */
struct quorate_words {
    const struct quorate_bytes *words;
    size_t count;
};

/* The bytes of a C string, without its end. */
static inline struct quorate_bytes quorate_text(const char *text)
{
    struct quorate_bytes bytes;
    bytes.data = text;
    bytes.size = strlen(text);
    return bytes;
}

/* When a write is to happen. */
enum quorate_condition {
    QUORATE_ALWAYS = 0,
    QUORATE_IF_NEW = 1, /* There is no such key. */
    QUORATE_IF_THERE = 2,
    QUORATE_IF_EQUAL = 3 /* It has the value `expected`. */
};

/* What one request wants besides; NULL in its place: nothing. Begin with QUORATE_OPTIONS_INIT, so
 * that programs go on working when fields are added. All zero is the default. */
struct quorate_options {
    size_t size;            /* Set by QUORATE_OPTIONS_INIT. */
    int level;              /* enum quorate_level. */
    uint32_t max_stale_ms;  /* QUORATE_LOCAL: refuse what is older; 0 = any age. */
    uint32_t timeout_ms;    /* Of the whole request, all tries; 0 = the handle's. */
    const char *request_id; /* Of a write in a raft keyspace; NULL: the library makes one. The same
                             * id again, also from another process, is answered as the first time
                             * and changes nothing, for ten minutes. <unix ms>-<1 to 40 of A-Z a-z
                             * 0-9 _ -> */

    /* quorate_set only. Conditions need a raft keyspace. */
    int condition; /* enum quorate_condition. */
    int keep_ttl;  /* Not 0: the key expires when it would have. Not with expire_ms. */
    struct quorate_bytes expected;
    uint64_t expire_ms; /* From now; 0 = never. */
};

/* clang-format off */
#define QUORATE_OPTIONS_INIT {sizeof(struct quorate_options), 0, 0, 0, NULL, 0, 0, {NULL, 0}, 0}
/* clang-format on */

struct quorate;       /* A handle. */
struct quorate_reply; /* An answer (quorate/reply.h has what to do with it). */
struct quorate_scan;  /* Keys being listed. */

/* ---- handles ---- */

/* Makes a handle for the cluster that has one of these addresses: HOST:PORT of its listeners for
 * Redis clients, separated by commas, at most 64. Nothing is sent yet: the first request finds the
 * cluster. QUORATE_OK: the caller closes *out_db. QUORATE_MISUSE: not such a list;
 * QUORATE_NO_MEMORY. */
QUORATE_API int quorate_open(const char *addresses, struct quorate **out_db);
/* Gives everything back; NULL is fine. Each callback that is due is called first, where there is no
 * answer with QUORATE_UNKNOWN for writes that were sent, else with QUORATE_CLOSED. Not from a
 * callback: there it does nothing. */
QUORATE_API void quorate_close(struct quorate *db);
/* Why the last call that returned less than 0 did so, and what to do; inside a callback, why that
 * request failed. Never NULL; borrowed until the next call. */
QUORATE_API const char *quorate_error(const struct quorate *db);

/* Settings hold for requests that are begun later. QUORATE_OK or QUORATE_MISUSE. */

/* Which keyspace, by its name or its number; "0" to begin with. Before the first request only. */
QUORATE_API int quorate_set_keyspace(struct quorate *db, const char *name_or_number);
/* Who the handle is to the cluster; `user` NULL = default. Both are copied. Before the first
 * request only. While the cluster does not accept them, requests end with QUORATE_REFUSED. */
QUORATE_API int quorate_set_credentials(struct quorate *db, const char *user, const char *password);
/* Makes all connections TLS. Each node must show a certificate for the host that it is dialled by,
 * from a CA of `ca_file` (NULL: of the system). `cert_file` and `key_file` are a client
 * certificate, or both NULL. Without credentials, the handle is the user that is tied to that
 * certificate, if any. The PEM files are read during the call. The first call comes before the
 * first request; later ones replace the files for new connections. If the first fails, the handle
 * sends nothing until one succeeds. Programs that call it and link statically need -lssl
 * -lcrypto. */
QUORATE_API int quorate_set_tls(struct quorate *db,
                                const char *ca_file,
                                const char *cert_file,
                                const char *key_file);
/* enum quorate_level; max_stale_ms is for QUORATE_LOCAL. Writes to raft keyspaces are linearizable
 * whatever the handle says. */
QUORATE_API int quorate_set_level(struct quorate *db, int level, uint32_t max_stale_ms);
/* Of a whole request with all its tries: 1 to 3,600,000; 10,000 to begin with. */
QUORATE_API int quorate_set_timeout(struct quorate *db, uint32_t timeout_ms);

/* Gives back what the library has handed out as `char **`. NULL is fine. */
QUORATE_API void quorate_free(void *memory);
/* Of the library that runs, as "0.2.0". */
QUORATE_API const char *quorate_version(void);

/* ---- one key ----
 *
 * These wait for the answer, at most for the time-out. Besides what is named here each may return
 * any code below 0. Callbacks of other requests on the handle may be called meanwhile; they
 * themselves are not for callbacks (QUORATE_MISUSE). `options` may be NULL. */

/* QUORATE_OK: *out_value, which quorate_free takes, is followed by a 0 that is not counted in
 * *out_size. out_size may be NULL. QUORATE_NOT_FOUND. */
QUORATE_API int quorate_get(struct quorate *db,
                            struct quorate_bytes key,
                            const struct quorate_options *options,
                            char **out_value,
                            size_t *out_size);
/* QUORATE_OK, QUORATE_NOT_MET. */
QUORATE_API int quorate_set(struct quorate *db,
                            struct quorate_bytes key,
                            struct quorate_bytes value,
                            const struct quorate_options *options);
/* Appends, making the key if there is none. out_size, which may be NULL: of the value afterwards.
 * Raft keyspaces. */
QUORATE_API int quorate_append(struct quorate *db,
                               struct quorate_bytes key,
                               struct quorate_bytes value,
                               const struct quorate_options *options,
                               uint64_t *out_size);
/* Adds to the number at a key, 0 if there is none. out_value, which may be NULL: the new one. In a
 * leaderless keyspace that is one replica's sum, at every level: quorate_get gathers all. */
QUORATE_API int quorate_increment(struct quorate *db,
                                  struct quorate_bytes key,
                                  int64_t by,
                                  const struct quorate_options *options,
                                  int64_t *out_value);

/* ---- many keys ----
 *
 * Each call is atomic in a raft keyspace. In a leaderless one, or without transactions across
 * shards, others may see a part of it. */

/* QUORATE_OK, also when there was none of them. out_deleted, which may be NULL: how many there
 * were. */
QUORATE_API int quorate_delete(struct quorate *db,
                               const struct quorate_bytes *keys,
                               size_t count,
                               const struct quorate_options *options,
                               uint64_t *out_deleted);
/* *out_reply is an array with a value, or nil, for each key; 64 MiB at most. */
QUORATE_API int quorate_get_many(struct quorate *db,
                                 const struct quorate_bytes *keys,
                                 size_t count,
                                 const struct quorate_options *options,
                                 struct quorate_reply **out_reply);
/* `pairs` has key, value, key, value ...; count is that of the pairs. */
QUORATE_API int quorate_set_many(struct quorate *db,
                                 const struct quorate_bytes *pairs,
                                 size_t count,
                                 const struct quorate_options *options);

/* Lists the keys that begin with `prefix`, all when it is empty; in no order. A key that is there
 * all the while is found, perhaps more than once. The caller closes *out_scan, before the handle.
 */
QUORATE_API int quorate_scan_open(struct quorate *db,
                                  struct quorate_bytes prefix,
                                  const struct quorate_options *options,
                                  struct quorate_scan **out_scan);
/* QUORATE_OK: *out_key is borrowed until the next call with this scan. QUORATE_END. After a code
 * below 0 it may be called again, and goes on. */
QUORATE_API int quorate_scan_next(struct quorate_scan *scan, struct quorate_bytes *out_key);
/* NULL is fine. */
QUORATE_API void quorate_scan_close(struct quorate_scan *scan);

/* ---- causality ---- */

/* What this handle depends on: all that it has read and written. *out_token is a C string for
 * quorate_free, to be given to another handle, process or machine; some 40 characters, seldom more
 * than a few hundred. QUORATE_UNAVAILABLE also when a connection broke and what it knew cannot be
 * made up for, which is rare: read again what matters, then ask again. */
QUORATE_API int quorate_token(struct quorate *db, char **out_token);
/* From now on this handle depends on what the token does: reads at QUORATE_CAUSAL return nothing
 * older. QUORATE_REFUSED: it is no token of this cluster. */
QUORATE_API int quorate_after(struct quorate *db, const char *token);

#ifdef __cplusplus
}
#endif

#include <quorate/async.h> /* Callbacks and event loops. */
#include <quorate/reply.h> /* Any command, and what it answers. */

#endif
