/* Fuzz: the header of messages between nodes. A header that is accepted has exactly one encoding,
 * and a finalized sender never writes one that release 0.1.0 would accept. */
#include "base/check.h"
#include "node/links/peer_message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader r = reader_of(bytes_of(data, size));
    struct peer_header header;
    peer_header_read(&r, &header);
    if (r.failed) {
        return 0;
    }
    uint8_t back[PEER_HEADER_SIZE];
    struct writer w = writer_of(back, sizeof back);
    peer_header_write(&w, &header);
    Q_CHECK(!w.failed && bytes_equal(bytes_of(back, sizeof back), bytes_of(data, sizeof back)));
    Q_CHECK(header.cluster_version == 0 || header.type == PEER_JOIN || back[0] > PEER_LEADERLESS);
    struct drop_message drop;
    drop_message_read(&r, &drop);
    if (header.type == PEER_DROP && reader_is_done(&r)) {
        uint8_t body[DROP_MESSAGE_SIZE];
        w = writer_of(body, sizeof body);
        drop_message_write(&w, &drop);
        Q_CHECK(bytes_equal(bytes_of(body, writer_size(&w)),
                            bytes_of(data + sizeof back, size - sizeof back)));
    }
    return 0;
}
