#include "wire/rdb/packed.h"

#define ZIPLIST_HEADER_SIZE   10
#define ZIPLIST_LONG_PREVIOUS 0xfe

struct element {
    struct bytes text;
    int64_t integer;
    bool is_integer;
};

static struct element integer_of(int64_t value)
{
    return (struct element){.integer = value, .is_integer = true};
}

static struct element read_integer(struct reader *r, size_t width)
{
    return integer_of(sign_extend(read_uint(r, width), 8 * width));
}

static struct element read_text(struct reader *r, size_t size)
{
    return (struct element){.text = read_bytes(r, size)};
}

static struct element read_listpack_contents(struct reader *r)
{
    static const uint8_t widths[] = {2, 3, 4, 8};
    const size_t first = read_u8(r);
    if (first < LISTPACK_STRING_6) {
        return integer_of((int64_t)first);
    }
    if (first < LISTPACK_INT_13) {
        return read_text(r, first - LISTPACK_STRING_6);
    }
    if (first < LISTPACK_STRING_12) {
        return integer_of(sign_extend((first - LISTPACK_INT_13) << 8 | read_u8(r), 13));
    }
    if (first < LISTPACK_STRING_32) {
        return read_text(r, (first - LISTPACK_STRING_12) << 8 | read_u8(r));
    }
    if (first == LISTPACK_STRING_32) {
        return read_text(r, read_u32(r));
    }
    r->failed = r->failed || first > LISTPACK_INT_64;
    return r->failed ? integer_of(0) : read_integer(r, widths[first - LISTPACK_INT_16]);
}

/* An element ends with its size in groups of 7 bits, highest first, which may begin with a zero. */
static struct element read_listpack_element(struct reader *r)
{
    const uint8_t *start = r->at;
    const struct element element = read_listpack_contents(r);
    const uint64_t size = (uint64_t)(r->at - start);
    uint64_t stated = read_u8(r);
    while (!r->failed && stated < size) {
        stated = stated << 7 | (read_u8(r) & 0x7f);
    }
    r->failed = r->failed || stated != size;
    return element;
}

static struct element read_ziplist_element(struct reader *r)
{
    if (read_u8(r) == ZIPLIST_LONG_PREVIOUS) {
        (void)read_u32(r); /* The previous element's size, only needed to walk backwards. */
    }
    const size_t first = read_u8(r);
    if (first < 0x40) {
        return read_text(r, first);
    }
    if (first < 0x80) {
        return read_text(r, (first - 0x40) << 8 | read_u8(r));
    }
    switch (first) {
    case 0x80: return read_text(r, __builtin_bswap32(read_u32(r)));
    case 0xfe: return read_integer(r, 1);
    case 0xc0: return read_integer(r, 2);
    case 0xf0: return read_integer(r, 3);
    case 0xd0: return read_integer(r, 4);
    case 0xe0: return read_integer(r, 8);
    default: break;
    }
    r->failed = r->failed || first < 0xf1 || first == PACKED_END;
    return integer_of((int64_t)first - 0xf1);
}

static struct element read_element(struct packed *packed)
{
    if (packed->r.failed) {
        return integer_of(0);
    }
    switch (packed->kind) {
    case PACKED_LISTPACK: return read_listpack_element(&packed->r);
    case PACKED_ZIPLIST: return read_ziplist_element(&packed->r);
    case PACKED_INTSET: break;
    }
    return read_integer(&packed->r, packed->width);
}

struct packed packed_open(enum packed_kind kind, struct bytes container)
{
    struct packed packed = {.r = reader_of(container), .kind = kind};
    struct reader *r = &packed.r;
    const uint64_t first = read_u32(r);
    if (kind == PACKED_INTSET) {
        const uint64_t count = read_u32(r);
        packed.width = first;
        r->failed = r->failed || (first != 2 && first != 4 && first != 8) ||
                    count * first != reader_left(r);
        return packed;
    }
    (void)read_bytes(r, (kind == PACKED_ZIPLIST ? ZIPLIST_HEADER_SIZE : LISTPACK_HEADER_SIZE) - 4);
    r->failed =
        r->failed || first != container.size || reader_left(r) == 0 || r->end[-1] != PACKED_END;
    if (!r->failed) {
        r->end--;
    }
    return packed;
}

bool packed_has_next(const struct packed *packed)
{
    return !packed->r.failed && reader_left(&packed->r) > 0;
}

struct bytes packed_text(struct packed *packed, uint8_t room[20])
{
    const struct element element = read_element(packed);
    return element.is_integer ? bytes_of(room, bytes_from_int64(element.integer, room))
                              : element.text;
}

int64_t packed_integer(struct packed *packed)
{
    struct element element = read_element(packed);
    if (!element.is_integer && !bytes_to_int64(element.text, &element.integer)) {
        packed->r.failed = true;
    }
    return element.integer;
}
