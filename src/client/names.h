/* What the client has to know of commands: where their keys are, and whether they write.
 *
 * The table is the client's own, for a library does not change with the servers that it talks to;
 * tests/unit/client/names_test.c holds it against that of the front. What is not in it is sent to
 * any node, and never twice.
 */
#ifndef Q_CLIENT_NAMES_H
#define Q_CLIENT_NAMES_H

#include "base/bytes.h"

enum name_flag {
    NAME_READS = 1 << 0,   /* Changes nothing: may be sent again. */
    NAME_WRITES = 1 << 1,  /* Takes a REQID in raft keyspaces. */
    NAME_OPTIONS = 1 << 2, /* Takes LEVEL and the like. */
    NAME_SESSION = 1 << 3, /* Changes its connection, of which the library has several. */
    NAME_CLUSTER = 1 << 4, /* Who sends it is answered MOVED from then on. */
    NAME_TOKEN = 1 << 5    /* About what the handle depends on. */
};

struct name {
    const char *text; /* Upper case. */
    int arity;        /* With the name; negative = at least. Without options. */
    unsigned flags;
    /* Positions of keys: first, last (negative from the end), step; all 0 without keys. */
    int first_key;
    int last_key;
    int key_step;
};

/* All of them; *out_count. */
const struct name *names_all(size_t *out_count);
/* Ignores case. NULL: none that is known. */
const struct name *names_find(struct bytes text);

/* The words of the option with this name, itself included; 0: it names none. Ignores case. */
size_t names_option_width(struct bytes word);

#endif
