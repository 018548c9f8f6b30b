#include "cli/connect/resp_batch.h"

#include "base/check.h"
#include "base/os/heap_array.h"
#include "cli/connect/resp_info.h"

#include <string.h>

void resp_batch_deinit(struct resp_batch *batch)
{
    buf_deinit(&batch->bytes);
    heap_free(batch->ends);
    *batch = (struct resp_batch){0};
}

static void end_command(struct resp_batch *batch)
{
    ARRAY_RESERVE(batch->ends, batch->count, batch->room, 16);
    batch->ends[batch->count++] = buf_size(&batch->bytes);
}

void resp_word(struct buf *out, struct bytes word)
{
    uint8_t *head = buf_reserve(out, 23);
    const size_t digits = bytes_from_int64((int64_t)word.size, head + 1);
    head[0] = '$';
    head[digits + 1] = '\r';
    head[digits + 2] = '\n';
    buf_added(out, digits + 3);
    buf_append(out, word);
    buf_append_text(out, "\r\n");
}

void resp_command(struct buf *out, const struct bytes *words, size_t count)
{
    buf_append_format(out, "*%zu\r\n", count);
    for (size_t i = 0; i < count; i++) {
        resp_word(out, words[i]);
    }
}

void resp_command_line(struct buf *out, const char *line)
{
    struct bytes words[8];
    size_t count = 0;
    for (struct bytes rest = bytes_of_text(line); rest.size > 0; count++) {
        Q_CHECK(count < sizeof words / sizeof words[0]);
        words[count] = resp_info_take(&rest, ' ');
    }
    resp_command(out, words, count);
}

struct bytes resp_number(int64_t number, uint8_t room[20])
{
    return bytes_of(room, bytes_from_int64(number, room));
}

struct bytes resp_word_of(struct bytes command, size_t place)
{
    size_t at = 0;
    int64_t size = -2; /* The first line is the count of words, which no data follows. */
    for (size_t i = 0; i < place + 2; i++) {
        at += (size_t)(size + 2);
        const uint8_t *line = command.data + at;
        const uint8_t *end = memchr(line, '\r', command.size - at);
        Q_CHECK(end != NULL && bytes_to_int64(bytes_of(line + 1, (size_t)(end - line) - 1), &size));
        at += (size_t)(end - line) + 2;
        size = i == 0 ? -2 : size;
    }
    return bytes_of(command.data + at, (size_t)size);
}

void resp_batch_add(struct resp_batch *batch, const struct bytes *words, size_t count)
{
    resp_command(&batch->bytes, words, count);
    end_command(batch);
}

void resp_batch_add_pieces(struct resp_batch *batch, const struct resp_pieces *pieces)
{
    buf_append_format(&batch->bytes, "*%zu\r\n", pieces->first_count + pieces->rest_count);
    for (size_t i = 0; i < pieces->first_count; i++) {
        resp_word(&batch->bytes, pieces->first[i]);
    }
    buf_append(&batch->bytes, pieces->rest);
    end_command(batch);
}

void resp_batch_add_written(struct resp_batch *batch, struct bytes command)
{
    buf_append(&batch->bytes, command);
    end_command(batch);
}

struct bytes resp_batch_at(const struct resp_batch *batch, size_t place)
{
    const size_t start = place == 0 ? 0 : batch->ends[place - 1];
    return bytes_of(buf_bytes(&batch->bytes).data + start, batch->ends[place] - start);
}
