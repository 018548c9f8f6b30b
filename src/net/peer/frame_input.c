#include "net/peer/frame_input.h"

#define LARGE_FRAME_SIZE ((size_t)256 * 1024)
#define KEEP_SIZE        ((size_t)2 * 1024 * 1024)

uint8_t *frame_input_reserve(struct buf *input, size_t size)
{
    const size_t announced = frame_announced_size(buf_bytes(input));
    const size_t missing = announced > buf_size(input) ? announced - buf_size(input) : 0;
    return buf_reserve(input, missing > size ? missing : size);
}

void frame_input_report(const struct buf *input,
                        uint8_t flags,
                        data_arrived_fn data_arrived,
                        void *context)
{
    const struct bytes in = buf_bytes(input);
    struct frame header;
    if (data_arrived != NULL && frame_peek(in, &header) &&
        (header.flags & (FRAME_CONTROL | flags)) == flags) {
        data_arrived(context, &header,
                     in.size > LARGE_FRAME_SIZE && frame_announced_size(in) > in.size);
    }
}

void frame_input_recycle(struct buf *input)
{
    if (buf_size(input) == 0) {
        buf_recycle(input, KEEP_SIZE);
    }
}
