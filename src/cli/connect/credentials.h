/* The login that the CLI sends to nodes: the user in QUORATE_USER (or `default`), and the password
 * in QUORATE_PASSWORD or in the file that QUORATE_PASSWORD_FILE names.
 *
 * There are no flags for these, because every user of a machine can read command lines.
 */
#ifndef Q_CLI_CONNECT_CREDENTIALS_H
#define Q_CLI_CONNECT_CREDENTIALS_H

#include "base/os/buf.h"

#define CREDENTIALS_USER          "QUORATE_USER"
#define CREDENTIALS_PASSWORD      "QUORATE_PASSWORD"
#define CREDENTIALS_PASSWORD_FILE "QUORATE_PASSWORD_FILE"
/* Appended to an error message about a missing or refused login. */
#define CREDENTIALS_HINT " (" CREDENTIALS_USER " and " CREDENTIALS_PASSWORD " say who you are)"

/* Reads the password file, if one is named. Returns false on failure, with a message in `error`. */
bool credentials_load(char *error, size_t error_size);
/* Gets the words of the AUTH command, which are valid until the credentials change. Returns false
 * if there are no credentials. */
bool credentials_command(struct bytes out_words[3]);
/* Returns a number that changes whenever the password file gives a new password. Read it before a
 * login, for credentials_reread. */
unsigned credentials_generation(void);
/* Reads the password file again after a refused login. Returns true if there is a newer password
 * than that of `generation`, so that another attempt is worthwhile. May be called from any
 * thread. */
bool credentials_reread(unsigned generation);
/* Appends an HTTP Authorization header line, if there are credentials. */
void credentials_append_header(struct buf *out);
/* Returns CREDENTIALS_HINT for the statuses 401 and 403, and otherwise "". For 401 it also names
 * blanks in the password that are easy to overlook. */
const char *credentials_hint(int status);
/* Sets the credentials for later connections; both empty = none. Must not be called while other
 * threads run. */
void credentials_replace(struct bytes user, struct bytes password);
/* While suspended, no credentials are sent. Must not be called while other threads run. */
void credentials_suspend(bool suspends);
/* Like credentials_suspend, but the client's certificate does not log in either. Only for HTTP
 * requests that read. */
void credentials_go_anonymous(bool goes);

#endif
