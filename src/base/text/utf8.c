#include "base/text/utf8.h"

size_t utf8_character_size(struct bytes text)
{
    const uint8_t first = text.data[0];
    if (first < 0x80) {
        return 1;
    }
    const size_t size = first >= 0xc2 && first <= 0xdf   ? 2
                        : first >= 0xe0 && first <= 0xef ? 3
                        : first >= 0xf0 && first <= 0xf4 ? 4
                                                         : 0;
    if (size == 0 || text.size < size) {
        return 0;
    }
    for (size_t i = 1; i < size; i++) {
        if ((text.data[i] & 0xc0) != 0x80) {
            return 0;
        }
    }
    const uint8_t second = text.data[1];
    const bool is_sound = (first != 0xe0 || second >= 0xa0) && (first != 0xed || second < 0xa0) &&
                          (first != 0xf0 || second >= 0x90) && (first != 0xf4 || second < 0x90);
    return is_sound ? size : 0;
}

size_t utf8_printable_size(struct bytes text)
{
    const size_t size = utf8_character_size(text);
    const uint8_t first = text.data[0];
    const bool is_c1 = size == 2 && first == 0xc2 && text.data[1] < 0xa0;
    return first < ' ' || first == 0x7f || is_c1 ? 0 : size;
}

size_t utf8_copy_printable(struct bytes text, char *out, size_t room)
{
    size_t used = 0;
    while (used < text.size) {
        const size_t printable = utf8_printable_size(bytes_of(text.data + used, text.size - used));
        const struct bytes shown =
            printable > 0 ? bytes_of(text.data + used, printable) : bytes_of_text("?");
        if (used + shown.size > room) {
            break;
        }
        memcpy(out + used, shown.data, shown.size);
        used += shown.size;
    }
    return used;
}

struct bytes utf8_drop_partial(struct bytes text)
{
    for (size_t back = 1; back <= 3 && back <= text.size; back++) {
        const uint8_t c = text.data[text.size - back];
        if ((c & 0xc0) != 0x80) {
            const size_t needed = c >= 0xf0 ? 4 : c >= 0xe0 ? 3 : c >= 0xc0 ? 2 : 1;
            return bytes_of(text.data, needed > back ? text.size - back : text.size);
        }
    }
    return text;
}

size_t utf8_encode(uint32_t point, uint8_t out[4])
{
    static const uint8_t leads[] = {0x00, 0xc0, 0xe0, 0xf0};
    const size_t size = point < 0x80 ? 1 : point < 0x800 ? 2 : point < 0x10000 ? 3 : 4;
    for (size_t i = size - 1; i > 0; i--, point >>= 6) {
        out[i] = (uint8_t)(0x80 | (point & 0x3f));
    }
    out[0] = (uint8_t)(leads[size - 1] | point);
    return size;
}
