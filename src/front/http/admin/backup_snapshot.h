/* HTTP routes through which `quorate backup` reads snapshots of shards
 * (node/control/backup/backup_snapshot.h, docs/reference/http.md). The routes call a snapshot a
 * "cut".
 *
 *   POST   /v1/cluster/shards/ID/cut     opens a snapshot of a shard that this node leads
 *   POST   /v1/cluster/cuts              opens those of several shards at once
 *   GET    /v1/cluster/cuts/ID           checks that it still exists, and renews it
 *   GET    /v1/cluster/cuts/ID/records   ?page=N&from=SLOT&to=SLOT&alive=MS
 *   GET    /v1/cluster/cuts/ID/slots     same parameters: checksums of its hash slots
 *   GET    /v1/cluster/cuts/ID/rows      ?page=N: its stored rows, for an archive
 *   POST   /v1/cluster/cuts/ID/digests   ?page=N: digests of the key ranges sent with page 0
 *   POST   /v1/cluster/cuts/ID/records   ?page=N: records of the key ranges sent with page 0
 *   DELETE /v1/cluster/cuts/ID           closes the snapshot
 *   POST   /v1/cluster/shards/ID/pauses  pauses writes to all shards of the keyspace
 *   DELETE /v1/cluster/shards/ID/pauses/N
 *   POST   /v1/cluster/pauses            pauses writes to all Raft keyspaces
 *   DELETE /v1/cluster/pauses/N
 *
 * All are asynchronous: the connection waits for the node, but the event loop does not.
 */
#ifndef Q_FRONT_HTTP_ADMIN_BACKUP_SNAPSHOT_H
#define Q_FRONT_HTTP_ADMIN_BACKUP_SNAPSHOT_H

struct http_session;
struct http_words;

/* Each of these answers the request, now or later. The caller has checked the method. */
void http_snapshot_open(struct http_session *http, const struct http_words *words);
void http_snapshot_open_many(struct http_session *http, const struct http_words *words);
void http_snapshot_show(struct http_session *http, const struct http_words *words);
void http_snapshot_close(struct http_session *http, const struct http_words *words);
void http_snapshot_read_records(struct http_session *http, const struct http_words *words);
void http_snapshot_read_slots(struct http_session *http, const struct http_words *words);
void http_snapshot_read_rows(struct http_session *http, const struct http_words *words);
void http_snapshot_read_digests(struct http_session *http, const struct http_words *words);
void http_snapshot_pause(struct http_session *http, const struct http_words *words);
void http_snapshot_resume(struct http_session *http, const struct http_words *words);

#endif
