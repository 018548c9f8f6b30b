#include "cli/text/text_file.h"

#include <errno.h>

static const char *const has_nul = "the input has a NUL byte, so it is not text";

static int peek(struct text_reader *reader)
{
    while (reader->decoded_at == reader->decoded_size) {
        if (reader->problem != NULL) {
            return EOF;
        }
        const int byte = getc_unlocked(reader->file);
        if (byte == EOF && ferror(reader->file) != 0) {
            reader->problem = strerror(errno);
            return EOF;
        }
        reader->decoded_at = 0;
        reader->decoded_size =
            byte == EOF ? text_decoder_finish(&reader->decoder, reader->decoded)
                        : text_decoder_push(&reader->decoder, (uint8_t)byte, reader->decoded);
        reader->problem = reader->decoder.problem;
        if (byte == EOF && reader->decoded_size == 0) {
            return EOF;
        }
    }
    return reader->decoded[reader->decoded_at];
}

static bool contains_nul(const struct buf *text)
{
    return memchr(buf_bytes(text).data, '\0', buf_size(text)) != NULL;
}

static bool open_reader(struct text_reader *reader, const char *path)
{
    *reader = (struct text_reader){.file = fopen(path, "re")};
    if (reader->file == NULL) {
        reader->problem = strerror(errno);
    }
    return reader->file != NULL;
}

/* Closes the file. Returns false, with `error` set, if there was a problem. */
static bool close_reader(struct text_reader *reader, const char *path, char *error, size_t size)
{
    if (reader->file != NULL) {
        (void)fclose(reader->file); /* Opened for reading only. */
    }
    if (reader->problem != NULL) {
        (void)snprintf(error, size, "cannot read %s: %s", path, reader->problem);
    }
    return reader->problem == NULL;
}

int text_reader_byte(struct text_reader *reader)
{
    const int byte = peek(reader);
    reader->decoded_at += byte != EOF ? 1 : 0;
    return byte;
}

bool text_reader_line(struct text_reader *reader, size_t size_max, struct buf *out_line)
{
    buf_clear(out_line);
    if (reader->problem != NULL || peek(reader) == EOF) {
        return false;
    }
    reader->line_number++;
    int byte = text_reader_byte(reader);
    for (; byte != EOF && byte != '\n' && byte != '\r'; byte = text_reader_byte(reader)) {
        if (buf_size(out_line) == size_max) {
            reader->problem = "a line is too long";
            return false;
        }
        *buf_reserve(out_line, 1) = (uint8_t)byte;
        buf_added(out_line, 1);
    }
    reader->line_end = byte == EOF ? "" : byte == '\n' ? "\n" : "\r";
    if (byte == '\r' && peek(reader) == '\n') {
        reader->decoded_at++;
        reader->line_end = "\r\n";
    }
    return reader->problem == NULL;
}

bool text_reader_secret(struct text_reader *reader, struct buf *out_secret)
{
    while (text_reader_line(reader, TEXT_FILE_SECRET_SIZE_MAX, out_secret)) {
        if (contains_nul(out_secret)) {
            reader->problem = has_nul;
            return false;
        }
        if (text_trim(buf_bytes(out_secret)).size > 0) {
            return true;
        }
    }
    return false;
}

const char *text_secret_warning(struct bytes secret)
{
    if (text_trim(secret).size < secret.size) {
        return "the password begins or ends with a blank, which is a part of it";
    }
    for (size_t at = 0; at < secret.size; at++) {
        const struct bytes rest = bytes_of(secret.data + at, secret.size - at);
        if (rest.data[0] < ' ' || text_blank_size(rest) > 1) {
            return "the password has a no-break space or another invisible character in it";
        }
    }
    return NULL;
}

bool text_file_read(
    const char *path, size_t size_max, struct buf *out_text, char *error, size_t error_size)
{
    struct text_reader reader;
    struct buf line = {0};
    size_t size = 0;
    const bool is_open = open_reader(&reader, path);
    while (is_open && text_reader_line(&reader, size_max, &line)) {
        size += buf_size(&line) + 1;
        if (size > size_max || contains_nul(&line)) {
            reader.problem = size > size_max ? "it is too large" : has_nul;
            break;
        }
        buf_append(out_text, buf_bytes(&line));
        buf_append_text(out_text, "\n");
    }
    buf_deinit(&line);
    return close_reader(&reader, path, error, error_size);
}

bool text_file_read_secret(const char *path, struct buf *out_secret, char *error, size_t error_size)
{
    struct text_reader reader;
    struct buf second = {0};
    const bool has_one = open_reader(&reader, path) && text_reader_secret(&reader, out_secret);
    if (has_one && text_reader_secret(&reader, &second)) {
        reader.problem = "it has several lines, and must hold one password";
    } else if (!has_one && reader.problem == NULL) {
        reader.problem = "it is empty, and must hold one password";
    }
    buf_deinit(&second);
    return close_reader(&reader, path, error, error_size);
}
