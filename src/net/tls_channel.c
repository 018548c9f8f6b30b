#include "net/tls_channel.h"

#include "base/check.h"
#include "base/os/heap.h"

#define RECORD_SIZE     ((size_t)16 * 1024)
#define RECORD_OVERHEAD ((size_t)32)

static ssize_t take_input(void *context, uint8_t *memory, size_t size)
{
    struct tls_channel *channel = context;
    const size_t count = size < channel->in.size ? size : channel->in.size;
    if (count > 0) {
        memcpy(memory, channel->in.data, count);
        channel->in = bytes_of(channel->in.data + count, channel->in.size - count);
    }
    return (ssize_t)count;
}

static ssize_t add_output(void *context, struct bytes bytes)
{
    struct tls_channel *channel = context;
    buf_append(&channel->out, bytes);
    return (ssize_t)bytes.size;
}

struct tls_channel *tls_channel_new(const struct tls_policy *policy,
                                    enum tls_role role,
                                    const char *host)
{
    struct tls_channel *channel = heap_alloc(sizeof *channel);
    const struct tls_io io = {.context = channel, .read = take_input, .write = add_output};
    channel->stream = tls_stream_new(policy->context, role, host, &io);
    Q_CHECK(channel->stream != NULL); /* Out of memory, as in heap_alloc. */
    channel->generation = policy->generation;
    return channel;
}

void tls_channel_free(struct tls_channel *channel)
{
    if (channel != NULL) {
        tls_stream_free(channel->stream);
        buf_deinit(&channel->out);
        heap_free(channel);
    }
}

bool tls_channel_feed(struct tls_channel *channel, struct bytes ciphertext)
{
    channel->in = ciphertext;
    if (channel->is_established) {
        return true;
    }
    const enum tls_step step = tls_stream_handshake(channel->stream);
    channel->is_established = step == TLS_DONE;
    return step != TLS_FAILED;
}

bool tls_channel_seal(struct tls_channel *channel, struct buf *plaintext, size_t size_max)
{
    const size_t size = buf_size(plaintext) < size_max ? buf_size(plaintext) : size_max;
    if (!channel->is_established || size == 0) {
        return true;
    }
    (void)buf_reserve(&channel->out, size + (size / RECORD_SIZE + 1) * RECORD_OVERHEAD);
    if (tls_stream_write(channel->stream, bytes_of(buf_bytes(plaintext).data, size)) !=
        (ssize_t)size) {
        return false;
    }
    buf_trim(plaintext, size);
    return true;
}

bool tls_channel_revalidate(struct tls_channel *channel, const struct tls_policy *policy)
{
    if (!channel->is_established || channel->generation == policy->generation) {
        return true;
    }
    channel->generation = policy->generation;
    return tls_stream_is_trusted(channel->stream, policy->context);
}
