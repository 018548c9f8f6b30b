/* Cuts of shards over HTTP (node/control/backup/backup_snapshot, docs/reference/http.md): what
 * `quorate backup` reads.
 *
 *   POST   /v1/cluster/shards/ID/cut     of a shard that this node leads
 *   GET    /v1/cluster/cuts/ID           is it still held? It is, for another while
 *   GET    /v1/cluster/cuts/ID/records   ?page=N&from=SLOT&to=SLOT&alive=MS
 *   GET    /v1/cluster/cuts/ID/slots     likewise: the sums of its hash slots
 *   GET    /v1/cluster/cuts/ID/rows      ?page=N: its stored rows, for an archive
 *   POST   /v1/cluster/cuts/ID/digests   ?page=N: of the key ranges in the body of page 0
 *   POST   /v1/cluster/cuts/ID/records   likewise
 *   DELETE /v1/cluster/cuts/ID
 *   POST   /v1/cluster/shards/ID/pauses  holds up the writes to all shards of its keyspace
 *   DELETE /v1/cluster/shards/ID/pauses/N
 *
 * The connection waits for the node, the loop does not.
 */
#ifndef Q_FRONT_HTTP_ADMIN_BACKUP_SNAPSHOT_H
#define Q_FRONT_HTTP_ADMIN_BACKUP_SNAPSHOT_H

#include "base/bytes.h"

struct http_session;
struct http_snapshot;
struct http_words;

/* Answer the request, or will; the caller has looked at the method. `id` is a word of the path, as
 * sent. */
void http_snapshot_open(struct http_session *http, struct bytes id);
void http_snapshot_show(struct http_session *http, struct bytes id);
void http_snapshot_close(struct http_session *http, struct bytes id);
void http_snapshot_read(struct http_session *http, struct bytes id, bool records);
void http_snapshot_read_rows(struct http_session *http, const struct http_words *words);
void http_snapshot_read_digests(struct http_session *http, const struct http_words *words);
void http_snapshot_pause(struct http_session *http, const struct http_words *words);
void http_snapshot_resume(struct http_session *http, const struct http_words *words);

/* The connection is gone: whatever it waits for is cancelled. NULL is fine. */
void http_snapshot_free(struct http_snapshot *cut);

#endif
