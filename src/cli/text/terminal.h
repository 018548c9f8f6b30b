/* Stored bytes on a terminal: they must not move the cursor, change its state or fake more lines.
 * Text in any script is shown as it is. Pipes and files get the exact bytes.
 */
#ifndef Q_CLI_TEXT_TERMINAL_H
#define Q_CLI_TEXT_TERMINAL_H

#include "base/os/buf.h"

#include <stdio.h>

enum terminal_form {
    TERMINAL_ITEM,   /* One of a list, on one line: quoted unless it is plain. */
    TERMINAL_VALUE,  /* By itself: likewise, but line ends and tabs count as plain. */
    TERMINAL_QUOTED, /* Always quoted, with the escapes that the shell reads. */
    TERMINAL_MESSAGE /* Prose or a page with stored bytes in it: escapes, but no quotes. */
};

void terminal_append(struct buf *out, struct bytes text, enum terminal_form form);
/* Writes it in that form, whatever `out` is. */
void terminal_print(FILE *out, struct bytes text, enum terminal_form form);
/* In that form when `out` is a terminal; else the bytes as they are. */
void terminal_write(FILE *out, struct bytes text, enum terminal_form form);

#endif
