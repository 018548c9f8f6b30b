#include "node/links/join_message.h"

#include "base/check.h"
#include "base/err.h"
#include "core/cluster/map_codec.h"

#include <string.h>

#define IS_MEMBER 1u
#define LOST_DISK 2u
#define HAS_ALIAS 4u

void join_request_write(struct writer *w, const struct join_request *wish)
{
    const struct cluster_command command = {.kind = CLUSTER_COMMAND_JOIN, .node = wish->node};
    const bool has_alias = wish->alias.text[0] != '\0';
    write_u8(w, (uint8_t)((wish->is_member ? IS_MEMBER : 0) | (wish->lost_disk ? LOST_DISK : 0) |
                          (has_alias ? HAS_ALIAS : 0)));
    if (has_alias) {
        map_write_address(w, &wish->alias);
    }
    cluster_command_write(w, &command);
}

void join_request_read(struct reader *r, struct join_request *out_wish)
{
    const uint8_t flags = read_u8(r);
    struct cluster_address alias = {0};
    if ((flags & HAS_ALIAS) != 0) {
        map_read_address(r, &alias);
    }
    const struct bytes body = read_bytes(r, reader_left(r));
    struct cluster_command command;
    if (r->failed || (flags & ~(IS_MEMBER | LOST_DISK | HAS_ALIAS)) != 0 ||
        body.size > JOIN_COMMAND_MAX || cluster_command_read(body, &command) != Q_OK ||
        command.kind != CLUSTER_COMMAND_JOIN) {
        r->failed = true;
        return;
    }
    *out_wish = (struct join_request){.is_member = (flags & IS_MEMBER) != 0,
                                      .lost_disk = (flags & LOST_DISK) != 0,
                                      .node = command.node,
                                      .alias = alias};
}

void join_invitation_write(struct writer *w, const struct join_invitation *invitation)
{
    write_u32(w, invitation->id);
    write_u64(w, invitation->nonce);
    write_bytes(w, invitation->map);
}

void join_invitation_read(struct reader *r, struct join_invitation *out_invitation)
{
    out_invitation->id = read_u32(r);
    out_invitation->nonce = read_u64(r);
    out_invitation->map = read_bytes(r, reader_left(r));
    r->failed = r->failed || out_invitation->id == NODE_NONE || out_invitation->nonce == 0;
}

void join_answer_write(struct writer *w, const struct join_answer *answer)
{
    const struct bytes text = bytes_of_text(answer->text);
    Q_CHECK(text.size > 0 && text.size < JOIN_TEXT_MAX);
    write_u64(w, answer->nonce);
    write_u16(w, (uint16_t)text.size);
    write_bytes(w, text);
}

/* The text is shown in logs and on a status page, so it must be printable ASCII. */
static bool is_printable(struct bytes text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < ' ' || text.data[i] > '~') {
            return false;
        }
    }
    return text.size > 0;
}

void join_answer_read(struct reader *r, struct join_answer *out_answer)
{
    out_answer->nonce = read_u64(r);
    const struct bytes text = read_bytes(r, read_u16(r));
    if (r->failed || reader_left(r) > 0 || text.size >= sizeof out_answer->text ||
        !is_printable(text)) {
        r->failed = true;
        return;
    }
    bytes_to_text(text, out_answer->text, sizeof out_answer->text);
}

void join_who_read(struct reader *r, struct cluster_address *out_address)
{
    map_read_address(r, out_address);
    r->failed = r->failed || reader_left(r) > 0;
}

void join_who_read_with_alias(struct reader *r,
                              struct cluster_address *out_address,
                              struct cluster_address *out_alias)
{
    *out_alias = (struct cluster_address){0};
    map_read_address(r, out_address);
    if (!r->failed && reader_left(r) > 0) {
        join_who_read(r, out_alias);
    }
}
