/* Keeps the program's code in memory while its cgroup is over a limit.
 *
 * Above memory.high, the kernel drops every page that it can read again, and delays each new page
 * by up to two seconds. A process without its code would take hours to free anything.
 */
#ifndef Q_SERVER_MEMORY_PROGRAM_PAGES_H
#define Q_SERVER_MEMORY_PROGRAM_PAGES_H

/* Locks the read-only pages of the program and its libraries once they have been used, as far as
 * `ulimit -l` allows. */
void program_pages_lock(void);

#endif
