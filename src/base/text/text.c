#include "base/text/text.h"

#include "base/text/utf8.h"

#define BYTE_ORDER_MARK 0xfeffU
#define HIGH_SURROGATE  0xd800U
#define LOW_SURROGATE   0xdc00U
#define SURROGATE_MASK  0xfc00U

static const uint8_t utf8_mark[3] = {0xef, 0xbb, 0xbf};

static uint32_t held_unit(const struct text_decoder *decoder, size_t index)
{
    const uint32_t first = decoder->held[2 * index];
    const uint32_t second = decoder->held[2 * index + 1];
    return decoder->encoding == TEXT_UTF16_LE ? second << 8 | first : first << 8 | second;
}

static size_t decode_utf16(struct text_decoder *decoder, uint8_t out[TEXT_DECODED_SIZE_MAX])
{
    if (decoder->held_size % 2 != 0) {
        return 0;
    }
    uint32_t point = held_unit(decoder, 0);
    const bool is_pair = (point & SURROGATE_MASK) == HIGH_SURROGATE;
    if (is_pair && decoder->held_size == 2) {
        return 0;
    }
    if (is_pair ? (held_unit(decoder, 1) & SURROGATE_MASK) != LOW_SURROGATE
                : (point & SURROGATE_MASK) == LOW_SURROGATE) {
        decoder->problem = "this is UTF-16 with half a surrogate pair; save it as UTF-8";
        return 0;
    }
    if (point == 0) {
        decoder->problem = "this is UTF-32 or binary data; save it as UTF-8";
        return 0;
    }
    if (is_pair) {
        point = 0x10000 + ((point - HIGH_SURROGATE) << 10 | (held_unit(decoder, 1) & 0x3ffU));
    }
    const bool is_mark = point == BYTE_ORDER_MARK && !decoder->has_begun;
    decoder->held_size = 0;
    decoder->has_begun = true;
    return is_mark ? 0 : utf8_encode(point, out);
}

static size_t release_held(struct text_decoder *decoder, uint8_t out[TEXT_DECODED_SIZE_MAX])
{
    const struct bytes held = text_skip_mark(bytes_of(decoder->held, decoder->held_size));
    memcpy(out, held.data, held.size);
    decoder->held_size = 0;
    return held.size;
}

size_t text_decoder_push(struct text_decoder *decoder,
                         uint8_t byte,
                         uint8_t out[TEXT_DECODED_SIZE_MAX])
{
    if (decoder->encoding == TEXT_BYTES) {
        out[0] = byte;
        return 1;
    }
    if (decoder->problem != NULL) {
        return 0;
    }
    decoder->held[decoder->held_size++] = byte;
    if (decoder->encoding == TEXT_UNDECIDED) {
        if (decoder->held_size == 1 ||
            (decoder->held_size == 2 && memcmp(decoder->held, utf8_mark, 2) == 0)) {
            return 0;
        }
        decoder->encoding = text_encoding_of(bytes_of(decoder->held, decoder->held_size));
    }
    return decoder->encoding == TEXT_BYTES ? release_held(decoder, out)
                                           : decode_utf16(decoder, out);
}

size_t text_decoder_finish(struct text_decoder *decoder, uint8_t out[TEXT_DECODED_SIZE_MAX])
{
    if (decoder->encoding == TEXT_UNDECIDED) {
        decoder->encoding = TEXT_BYTES;
        return release_held(decoder, out);
    }
    if (decoder->held_size > 0 && decoder->problem == NULL) {
        decoder->problem = "this is UTF-16 that ends in the middle of a character";
    }
    return 0;
}

enum text_encoding text_encoding_of(struct bytes text)
{
    if (text.size < 2) {
        return TEXT_BYTES;
    }
    const uint8_t first = text.data[0];
    const uint8_t second = text.data[1];
    if ((first == 0xff && second == 0xfe) || (first < 0x80 && second == 0)) {
        return TEXT_UTF16_LE;
    }
    if ((first == 0xfe && second == 0xff) || (first == 0 && second < 0x80)) {
        return TEXT_UTF16_BE;
    }
    return TEXT_BYTES;
}

struct bytes text_skip_mark(struct bytes text)
{
    if (text.size < sizeof utf8_mark || memcmp(text.data, utf8_mark, sizeof utf8_mark) != 0) {
        return text;
    }
    return bytes_of(text.data + sizeof utf8_mark, text.size - sizeof utf8_mark);
}

size_t text_blank_size(struct bytes text)
{
    const size_t size = text.size > 0 ? utf8_character_size(text) : 0;
    if (size == 0) {
        return 0;
    }
    uint32_t point = size == 1 ? text.data[0] : text.data[0] & (0x7fU >> size);
    for (size_t i = 1; i < size; i++) {
        point = point << 6 | (text.data[i] & 0x3fU);
    }
    const bool is_blank = point == ' ' || (point >= '\t' && point <= '\r') || point == 0xa0 ||
                          (point >= 0x2000 && point <= 0x200b) || point == 0x202f ||
                          point == 0x205f || point == 0x3000 || point == BYTE_ORDER_MARK;
    return is_blank ? size : 0;
}

struct bytes text_trim_start(struct bytes text)
{
    for (size_t size = text_blank_size(text); size > 0; size = text_blank_size(text)) {
        text = bytes_of(text.data + size, text.size - size);
    }
    return text;
}

struct bytes text_trim(struct bytes text)
{
    text = text_trim_start(text);
    size_t end = 0;
    for (size_t at = 0; at < text.size;) {
        const size_t blank = text_blank_size(bytes_of(text.data + at, text.size - at));
        at += blank > 0 ? blank : 1;
        end = blank > 0 ? end : at;
    }
    return bytes_of(text.data, end);
}
