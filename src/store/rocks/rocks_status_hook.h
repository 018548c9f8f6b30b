/* Reports the read errors that the iterators of RocksDB before 8.7 drop.
 *
 * Such an iterator can lose the error of one level and continue with the others, so it skips rows
 * or returns old ones, and ends without an error (docs/decisions/0177).
 * Before it loses an error, RocksDB copies the error's status, which calls Status::CopyState. This
 * module replaces that function of the shared library, and records the message for the calling
 * thread. With a later RocksDB it replaces nothing, and no error is ever recorded.
 */
#ifndef Q_STORE_ROCKS_ROCKS_STATUS_HOOK_H
#define Q_STORE_ROCKS_ROCKS_STATUS_HOOK_H

#include <stdbool.h>

/* Whether the linked RocksDB can drop an iterator's error. */
bool rocks_status_hook_is_needed(void);

/* Forgets the calling thread's recorded error. */
void rocks_status_hook_clear(void);

/* The message of the first error that RocksDB raised in this thread since the last clearing, or
 * NULL. RocksDB may have handled that error. Borrowed until the next clearing. */
const char *rocks_status_hook_message(void);

#endif
