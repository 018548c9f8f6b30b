/* Serves the reads that are attached to a write (request/attached_reads.h), right before the
 * replica applies that write's entry. */
#include "base/mark.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/raft/apply/apply.h"
#include "node/router/engine/raft_engine.h"
#include "node/router/long_reads/long_read.h"
#include "node/router/request/attached_reads.h"
#include "node/router/request/origin.h"
#include "node/router/request/router_state.h"
#include "node/router/request/timing.h"

static struct node_request *find_attached(struct router *router,
                                          struct replica *replica,
                                          raft_term term,
                                          raft_index index)
{
    for (struct hash_entry *link = hash_table_chain(&router->attached.by_entry, index);
         link != NULL; link = link->next) {
        struct node_request *read = LIST_ITEM(link, struct node_request, id_link);
        if (read->index == index && read->term == term && read->group == replica->group) {
            return read;
        }
    }
    return NULL;
}

static struct node_request *next_read(struct router *router,
                                      struct replica *replica,
                                      raft_index index,
                                      const struct raft_entry *entry)
{
    if (list_is_empty(&router->attached.all) || entry->kind != RAFT_ENTRY_COMMAND) {
        return NULL;
    }
    struct node_request *read = find_attached(router, replica, entry->term, index);
    if (read != NULL) {
        return read;
    }
    const struct request_origin origin = request_origin_of(entry->payload);
    return origin.process == origin_process(router->ctx)
               ? find_attached(router, replica, TERM_OF_FORWARD, origin.sequence)
               : NULL;
}

bool attached_reads_serve(struct router *router,
                          struct replica *replica,
                          raft_index index,
                          const struct raft_entry *entry,
                          struct buf *replies)
{
    struct node_request *read = next_read(router, replica, index, entry);
    if (read == NULL) {
        return false;
    }
    Q_MARK_IF(ATTACHED_READ_AT_FOLLOWER, read->term == TERM_OF_FORWARD);
    const struct request *asked = &read->request;
    const size_t start = buf_size(replies);
    const int err = replica_read_before(replica, entry, asked, replies);
    if (err == SLICE_INTERRUPTED) {
        Q_MARK(ATTACHED_READ_IS_LONG);
        timing_end_long_command(router, read);
        hash_link_remove(&read->id_link);
        long_read_start(router, replica, read, entry->hlc);
    }
    if (err != Q_OK) {
        return err == SLICE_INTERRUPTED;
    }
    struct reply_redirect elsewhere;
    const struct bytes all = buf_bytes(replies);
    if (reply_is_redirect(bytes_of(all.data + start, all.size - start), &elsewhere)) {
        buf_chop_to(replies, start); /* A rerouted read would run after its write. */
        reply_error(replies, "TRYAGAIN", "%s", ATTACHED_READ_LOST_TEXT);
    }
    timing_end_command(router, &replica->machine, read, buf_size(replies) - start);
    hash_link_remove(&read->id_link);
    request_wait(read, REQUEST_COMPLETING, &replica->requests->completing);
    read->version = (struct dot){replica->machine.met_hlc, ORIGIN_RAFT};
    read->completing.reply_start = start;
    read->completing.reply_size = buf_size(replies) - start;
    return router->ctx->failure == Q_OK;
}
