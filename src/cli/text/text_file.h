/* Reads the text files that people write: configuration, passwords, scripts and dumps.
 *
 * All of them may be UTF-8 or UTF-16, with or without a byte order mark (base/text/text.h), and
 * their lines may end with LF, CRLF or CR.
 */
#ifndef Q_CLI_TEXT_TEXT_FILE_H
#define Q_CLI_TEXT_TEXT_FILE_H

#include "base/os/buf.h"
#include "base/text/text.h"

#include <stdio.h>

#define TEXT_FILE_SECRET_SIZE_MAX 4096

/* To begin, set `file` and zero the rest. The reader does not close the file. */
struct text_reader {
    FILE *file;
    size_t line_number;   /* The number of the line that was read last, from 1. */
    const char *line_end; /* That line's end: "\n", "\r\n", "\r", or "" at the end of the file. */
    const char *problem;  /* NULL, or why reading stopped before the end of the file. */
    struct text_decoder decoder;
    uint8_t decoded[TEXT_DECODED_SIZE_MAX];
    size_t decoded_at;
    size_t decoded_size;
};

/* Returns the next byte of the text as UTF-8, or EOF at the end and after a problem. */
int text_reader_byte(struct text_reader *reader);

/* Replaces the contents of `out_line` with the next line, without its end. Returns false at the end
 * and after a problem. A line of more than `size_max` bytes is a problem. */
bool text_reader_line(struct text_reader *reader, size_t size_max, struct buf *out_line);

/* Like text_reader_line, for a file of passwords. Lines that are empty or all blanks are skipped.
 * Other blanks are part of the password. A NUL byte is a problem. */
bool text_reader_secret(struct text_reader *reader, struct buf *out_secret);

/* Returns a warning if the secret has invisible characters that its author may not have noticed,
 * and otherwise NULL. */
const char *text_secret_warning(struct bytes secret);

/* Appends the whole file as UTF-8, with every line ended by LF. On failure returns false, and
 * `error` names the file and the cause, such as a NUL byte or more than `size_max` bytes. */
bool text_file_read(
    const char *path, size_t size_max, struct buf *out_text, char *error, size_t error_size);

/* Reads a file that holds exactly one password or token into `out_secret`, with no terminator. On
 * failure returns false, and `error` names the file and the cause, but never the contents. */
bool text_file_read_secret(const char *path,
                           struct buf *out_secret,
                           char *error,
                           size_t error_size);

#endif
