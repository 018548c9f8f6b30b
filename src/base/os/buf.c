#include "base/os/buf.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "base/os/pages.h"

#include <stdarg.h>
#include <stdio.h>

#define CAPACITY_FIRST 256
/* When the buffer grows, contents of at least this size that also exceed `kept_max` are moved with
 * pages_move, so that they are never resident twice. Only a memory budget sets `kept_max`. */
#define MOVE_SIZE_MIN ((size_t)3 * 1024 * 1024)

void buf_deinit(struct buf *buf)
{
    heap_free(buf->data);
    *buf = (struct buf){0};
}

void buf_clear(struct buf *buf)
{
    buf->start = 0;
    buf->end = 0;
}

static size_t kept_max = SIZE_MAX;

void buf_recycle(struct buf *buf, size_t capacity_max)
{
    if (buf->capacity > capacity_max || buf->capacity > kept_max) {
        buf_deinit(buf);
    } else {
        buf_clear(buf);
    }
}

void buf_shrink(struct buf *buf)
{
    if (buf_size(buf) == 0) {
        buf_deinit(buf);
        return;
    }
    buf->data = heap_realloc(buf->data, buf->end);
    buf->capacity = buf->end;
}

void buf_limit_kept(size_t capacity_max)
{
    kept_max = capacity_max;
}

/* Leaves the contents at the start of the memory. */
static void grow_capacity(struct buf *buf, size_t capacity)
{
    const size_t used = buf_size(buf);
    if (used > kept_max && used >= MOVE_SIZE_MIN) {
        uint8_t *data = heap_alloc_raw(capacity);
        pages_move(data, buf->data + buf->start, used);
        heap_free(buf->data);
        buf->data = data;
    } else if (buf->start == 0 && used > buf->capacity / 2) {
        /* A large allocation often grows in place, which saves the copy and its page faults. */
        buf->data = heap_realloc(buf->data, capacity);
    } else {
        uint8_t *data = heap_alloc_raw(capacity);
        if (used > 0) {
            memcpy(data, buf->data + buf->start, used);
        }
        heap_free(buf->data);
        buf->data = data;
    }
    buf->capacity = capacity;
}

Q_NOINLINE static void slide_or_grow(struct buf *buf, size_t size)
{
    const size_t used = buf_size(buf);
    /* Moving the contents to the front is cheaper than growing, once at least as many bytes were
     * consumed as remain. */
    if (buf->start >= used && buf->capacity - used >= size) {
        if (used > 0) {
            memcpy(buf->data, buf->data + buf->start, used);
        }
    } else {
        size_t capacity = buf->capacity > 0 ? buf->capacity * 2 : CAPACITY_FIRST;
        while (capacity < used + size) {
            capacity *= 2;
        }
        grow_capacity(buf, capacity);
    }
    buf->start = 0;
    buf->end = used;
}

/* Not inlined, so that the fast path of buf_reserve stays a few instructions. Most calls are for
 * the first use of a buffer that lives for one command. */
Q_NOINLINE static void make_room(struct buf *buf, size_t size)
{
    if (buf->capacity == 0 && size <= CAPACITY_FIRST) {
        buf->data = heap_alloc_raw(CAPACITY_FIRST);
        buf->capacity = CAPACITY_FIRST;
    } else {
        slide_or_grow(buf, size);
    }
}

uint8_t *buf_reserve(struct buf *buf, size_t size)
{
    if (buf->capacity - buf->end < size) {
        make_room(buf, size);
    }
    return buf->data + buf->end;
}

void buf_append(struct buf *buf, struct bytes bytes)
{
    if (bytes.size > 0) {
        memcpy(buf_reserve(buf, bytes.size), bytes.data, bytes.size);
        buf->end += bytes.size;
    }
}

void buf_append_text(struct buf *buf, const char *text)
{
    buf_append(buf, bytes_of_text(text));
}

void buf_append_format(struct buf *buf, const char *format, ...)
{
    char line[1024];
    va_list arguments;
    va_start(arguments, format);
    const int size = vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    Q_CHECK(size >= 0);
    if ((size_t)size < sizeof line) {
        buf_append(buf, bytes_of(line, (size_t)size));
        return;
    }
    uint8_t *room = buf_reserve(buf, (size_t)size + 1);
    va_start(arguments, format);
    (void)vsnprintf((char *)room, (size_t)size + 1, format, arguments);
    va_end(arguments);
    buf_added(buf, (size_t)size);
}

void buf_append_uint(struct buf *buf, uint64_t value, size_t width)
{
    uint8_t *room = buf_reserve(buf, width);
    if (width == sizeof value) {
        memcpy(room, &value, sizeof value); /* Little endian, as base/cursor.h. */
    } else {
        for (size_t i = 0; i < width; i++) {
            room[i] = (uint8_t)(value >> (8 * i));
        }
    }
    buf_added(buf, width);
}

void buf_append_sized(struct buf *buf, struct bytes bytes)
{
    buf_append_uint(buf, bytes.size, 4);
    buf_append(buf, bytes);
}

void buf_trim(struct buf *buf, size_t size)
{
    Q_CHECK(size <= buf_size(buf));
    buf->start += size;
    if (buf->start == buf->end) {
        buf_clear(buf);
    }
}

void buf_chop_to(struct buf *buf, size_t size)
{
    Q_CHECK(size <= buf_size(buf));
    buf->end = buf->start + size;
}
