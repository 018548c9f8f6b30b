/* Text as editors save it: encodings, byte order marks and invisible blanks.
 *
 * The decoder takes a byte at a time, so that it serves pipes and files of any size.
 * cli/text/text_file.h reads files and lines with it. It does not use iconv, which loads a module
 * for UTF-16: the self-contained archive could not name that in a directory with a colon.
 */
#ifndef Q_BASE_TEXT_TEXT_H
#define Q_BASE_TEXT_TEXT_H

#include "base/bytes.h"

#define TEXT_DECODED_SIZE_MAX 4 /* What one call of the decoder writes at most. */

enum text_encoding {
    TEXT_UNDECIDED,
    TEXT_BYTES, /* UTF-8, or anything else that is not UTF-16. It is passed on unchecked. */
    TEXT_UTF16_LE,
    TEXT_UTF16_BE
};

/* Turns a file into UTF-8 without its byte order mark. UTF-16 is recognised by its mark, or by a
 * first character that is ASCII. A zeroed decoder is at the start of a file. */
struct text_decoder {
    enum text_encoding encoding;
    uint8_t held[4]; /* Bytes of an incomplete mark or character. */
    size_t held_size;
    bool has_begun;      /* A character of UTF-16 has been decoded. */
    const char *problem; /* NULL, or why the input is not text. Nothing is decoded after it. */
};

/* Both return how many bytes they wrote. The caller looks at `problem` when it is done. */
size_t text_decoder_push(struct text_decoder *decoder,
                         uint8_t byte,
                         uint8_t out[TEXT_DECODED_SIZE_MAX]);
size_t text_decoder_finish(struct text_decoder *decoder, uint8_t out[TEXT_DECODED_SIZE_MAX]);

/* Detects the encoding of a complete text. Never returns TEXT_UNDECIDED. */
enum text_encoding text_encoding_of(struct bytes text);
/* `text` without a UTF-8 byte order mark at its start. */
struct bytes text_skip_mark(struct bytes text);

/* The size of the blank at the start of `text`, or 0. Blanks are ASCII white space, the Unicode
 * spaces (no-break spaces among them), the zero-width space and the byte order mark. */
size_t text_blank_size(struct bytes text);
/* `text` without blanks at its start, or at both ends. */
struct bytes text_trim_start(struct bytes text);
struct bytes text_trim(struct bytes text);

#endif
