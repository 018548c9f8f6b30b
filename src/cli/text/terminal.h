/* Escapes stored bytes for a terminal, so that they cannot move the cursor, change the terminal's
 * state or fake extra lines.
 *
 * Printable UTF-8 text is shown as it is. With terminal_write, pipes and files get the exact bytes.
 */
#ifndef Q_CLI_TEXT_TERMINAL_H
#define Q_CLI_TEXT_TERMINAL_H

#include "base/os/buf.h"

#include <stdio.h>

enum terminal_form {
    TERMINAL_ITEM,   /* An item of a list, on one line: quoted unless it is all printable. */
    TERMINAL_VALUE,  /* A value on its own: like an item, but line ends and tabs are allowed. */
    TERMINAL_QUOTED, /* Always quoted, with the escapes that `quorate shell` reads. */
    TERMINAL_MESSAGE /* A message or page that contains stored bytes: escaped, but not quoted. */
};

void terminal_append(struct buf *out, struct bytes text, enum terminal_form form);
/* Writes `text` in the given form, even if `out` is not a terminal. */
void terminal_print(FILE *out, struct bytes text, enum terminal_form form);
/* Writes `text` in the given form if `out` is a terminal, and otherwise unchanged. */
void terminal_write(FILE *out, struct bytes text, enum terminal_form form);

#endif
