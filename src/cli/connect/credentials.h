/* Who this process is to nodes: QUORATE_USER (else `default`) and QUORATE_PASSWORD, or
 * the file that QUORATE_PASSWORD_FILE names.
 *
 * There are no flags for them: everybody on a machine can read command lines.
 */
#ifndef Q_CLI_CONNECT_CREDENTIALS_H
#define Q_CLI_CONNECT_CREDENTIALS_H

#include "base/os/buf.h"

#define CREDENTIALS_USER          "QUORATE_USER"
#define CREDENTIALS_PASSWORD      "QUORATE_PASSWORD"
#define CREDENTIALS_PASSWORD_FILE "QUORATE_PASSWORD_FILE"
/* Ends a sentence about a login that is missing or was refused. */
#define CREDENTIALS_HINT " (" CREDENTIALS_USER " and " CREDENTIALS_PASSWORD " say who you are)"

/* Reads the password file, if one is named. False: `error` says why. */
bool credentials_load(char *error, size_t error_size);
/* The words of AUTH, borrowed until the credentials change. False: there are none. */
bool credentials_command(struct bytes out_words[3]);
/* Changes whenever the password file gives a new password. Take it before a login. */
unsigned credentials_generation(void);
/* After a refused login: reads the password file again. True if there is a newer password than that
 * of `generation`, so that another attempt is worthwhile. For any thread. */
bool credentials_reread(unsigned generation);
/* Appends the line of an HTTP head, if there are any. */
void credentials_append_header(struct buf *out);
/* CREDENTIALS_HINT for 401 and 403, else "". */
const char *credentials_hint(int status);
/* For connections that are made from now on; both empty = none. Not while other threads run. */
void credentials_replace(struct bytes user, struct bytes password);
/* While suspended there are none. Not while other threads run. */
void credentials_suspend(bool suspends);

#endif
