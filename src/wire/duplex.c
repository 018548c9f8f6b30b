#include "wire/duplex.h"

#include "base/check.h"

/* Returned frames (duplex.h) count as stalled after this many gaps in the frame numbers without one
 * arriving. */
#define GAPS_MAX 2

static uint16_t number_after(uint16_t number)
{
    return (uint16_t)(number % UINT16_MAX + 1);
}

static bool all_have_arrived(const struct duplex *duplex)
{
    return duplex->written != 0 && duplex->acknowledged == duplex->written;
}

void duplex_stamp(struct duplex *duplex, struct frame *frame)
{
    Q_CHECK(frame->from != NODE_NONE && frame->to != NODE_NONE);
    uint16_t number = duplex->received;
    if (frame->from > frame->to) {
        const uint16_t next = number_after(duplex->stamped);
        /* A number that is still in use would make an old acknowledgement look like a new one. */
        duplex->is_unnumbered = next == duplex->acknowledged;
        duplex->stamped = duplex->is_unnumbered ? duplex->stamped : next;
        number = duplex->is_unnumbered ? 0 : next;
    }
    frame->flags |= FRAME_SHARES;
    frame->number = duplex->peer_shares ? number : 0;
}

void duplex_note(struct duplex *duplex, const struct frame *frame, uint64_t now_ms)
{
    if ((frame->flags & FRAME_SHARES) == 0) {
        return;
    }
    duplex->peer_shares = true;
    if (frame->from > frame->to) {
        duplex->received = frame->number != 0 ? frame->number : duplex->received;
        return;
    }
    duplex->answer_by_ms = now_ms + DUPLEX_ANSWER_MS;
    if (frame->number != duplex->acknowledged) {
        duplex->acknowledged = frame->number;
        duplex->waits_since_ms = now_ms;
    }
}

static bool is_out_of_sequence(const struct duplex *duplex, const struct frame *frame)
{
    return duplex->received != 0 && frame->number != 0 &&
           frame->number != number_after(duplex->received);
}

bool duplex_accept_returned(struct duplex *duplex,
                            bool is_control,
                            const struct frame *frame,
                            uint64_t now_ms)
{
    duplex->gaps = 0;
    /* Only control frames may switch connections before all earlier frames have arrived. */
    if (is_control && is_out_of_sequence(duplex, frame)) {
        return false;
    }
    if (frame->from > frame->to) {
        duplex_note(duplex, frame, now_ms);
    }
    return true;
}

/* A gap in the frame numbers on a connection that the peer dialled means that the peer returned the
 * missing frames on this node's connection. */
bool duplex_detect_stall(struct duplex *duplex, const struct frame *frame, uint64_t connection)
{
    duplex->gaps =
        connection == duplex->connection ? duplex->gaps + is_out_of_sequence(duplex, frame) : 0;
    duplex->connection = connection;
    return duplex->gaps >= GAPS_MAX;
}

bool duplex_choose(struct duplex *duplex, bool is_control, size_t size, uint64_t now_ms)
{
    if (all_have_arrived(duplex)) {
        duplex->is_returning = now_ms < duplex->answer_by_ms && now_ms < duplex->prove_at_ms &&
                               now_ms >= duplex->avoid_until_ms && size <= DUPLEX_SIZE_MAX;
        duplex->waits_since_ms = now_ms;
    } else if (is_control && duplex->is_returning &&
               now_ms >= duplex->waits_since_ms + DUPLEX_CONTROL_WAIT_MS) {
        duplex->is_returning = false;
        duplex->avoid_until_ms = now_ms + DUPLEX_AVOID_MS;
    }
    duplex->written = duplex->is_unnumbered ? 0 : duplex->stamped;
    if (!duplex->is_returning) {
        duplex->prove_at_ms = now_ms + DUPLEX_PROOF_MS;
    }
    return duplex->is_returning;
}

bool duplex_has_returned_frames(const struct duplex *duplex)
{
    return duplex->is_returning && !all_have_arrived(duplex);
}

void duplex_reset(struct duplex *duplex)
{
    /* Keep counting frame numbers, so that a late acknowledgement matches no new frame. */
    *duplex = (struct duplex){.stamped = duplex->stamped};
}
