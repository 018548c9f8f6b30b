/* Fuzz: what nodes say to each other around joining. The first byte picks the message. Whatever is
 * read is within its limits and can be written and read again. */
#include "base/check.h"
#include "core/cluster/map_codec.h"
#include "node/links/join_message.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_wish(struct reader r)
{
    struct join_request wish;
    join_request_read(&r, &wish);
    if (r.failed) {
        return;
    }
    Q_CHECK(wish.node.nonce != 0 && wish.node.peer.text[0] != '\0');
    uint8_t back[JOIN_SIZE_MAX];
    struct writer w = writer_of(back, sizeof back);
    join_request_write(&w, &wish);
    Q_CHECK(!w.failed);
    struct join_request again;
    r = reader_of(bytes_of(back, writer_size(&w)));
    join_request_read(&r, &again);
    Q_CHECK(!r.failed && again.is_member == wish.is_member && again.lost_disk == wish.lost_disk &&
            again.node.nonce == wish.node.nonce && strcmp(again.alias.text, wish.alias.text) == 0 &&
            strcmp(again.node.peer.text, wish.node.peer.text) == 0);
}

static void try_answer(struct reader r, struct bytes in)
{
    struct join_answer answer;
    join_answer_read(&r, &answer);
    if (r.failed) {
        return;
    }
    uint8_t back[JOIN_ANSWER_MAX];
    struct writer w = writer_of(back, sizeof back);
    join_answer_write(&w, &answer);
    Q_CHECK(!w.failed && bytes_equal(bytes_of(back, writer_size(&w)), in));
}

static void try_who(struct reader r, struct bytes in)
{
    struct cluster_address address;
    struct cluster_address alias;
    join_who_read_with_alias(&r, &address, &alias);
    if (r.failed) {
        return;
    }
    uint8_t back[2 * WHO_SIZE_MAX];
    struct writer w = writer_of(back, sizeof back);
    map_write_address(&w, &address);
    if (alias.text[0] != '\0') {
        map_write_address(&w, &alias);
    }
    Q_CHECK(!w.failed && bytes_equal(bytes_of(back, writer_size(&w)), in));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    const struct bytes in = bytes_of(data + 1, size - 1);
    struct reader r = reader_of(in);
    if (data[0] % 4 == 0) {
        try_wish(r);
    } else if (data[0] % 4 == 1) {
        try_answer(r, in);
    } else if (data[0] % 4 == 2) {
        try_who(r, in);
    } else {
        struct join_invitation invitation;
        join_invitation_read(&r, &invitation);
        Q_CHECK(r.failed || (invitation.id != NODE_NONE && invitation.nonce != 0 &&
                             invitation.map.size + INVITE_HEADER_SIZE == in.size));
    }
    return 0;
}
