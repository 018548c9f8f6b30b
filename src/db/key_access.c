#include "db/key_access.h"

/* Each list ends with CMD_LIMIT. */

/* They return no value. */
static const enum command_id METADATA[] = {CMD_EXISTS,
                                           CMD_HEXISTS,
                                           CMD_HLEN,
                                           CMD_HSTRLEN,
                                           CMD_LLEN,
                                           CMD_MEMORY_USAGE,
                                           CMD_OBJECT_ENCODING,
                                           CMD_OBJECT_FREQ,
                                           CMD_OBJECT_IDLETIME,
                                           CMD_OBJECT_REFCOUNT,
                                           CMD_SCARD,
                                           CMD_SISMEMBER,
                                           CMD_STRLEN,
                                           CMD_TOUCH,
                                           CMD_TYPE,
                                           CMD_WATCH,
                                           CMD_XLEN,
                                           CMD_ZCARD,
                                           CMD_LIMIT};
/* They change their keys and return no value. Redis also counts XCLAIM and XAUTOCLAIM, which do. */
static const enum command_id WRITE_ONLY[] = {CMD_APPEND,
                                             CMD_DEL,
                                             CMD_EXPIRE,
                                             CMD_EXPIREAT,
                                             CMD_GEOADD,
                                             CMD_HDEL,
                                             CMD_HEXPIRE,
                                             CMD_HEXPIREAT,
                                             CMD_HMSET,
                                             CMD_HPERSIST,
                                             CMD_HPEXPIRE,
                                             CMD_HPEXPIREAT,
                                             CMD_HSET,
                                             CMD_HSETEX,
                                             CMD_HSETNX,
                                             CMD_LINSERT,
                                             CMD_LPUSH,
                                             CMD_LPUSHX,
                                             CMD_LREM,
                                             CMD_LSET,
                                             CMD_LTRIM,
                                             CMD_MSET,
                                             CMD_MSETEX,
                                             CMD_MSETNX,
                                             CMD_PERSIST,
                                             CMD_PEXPIRE,
                                             CMD_PEXPIREAT,
                                             CMD_PFADD,
                                             CMD_PSETEX,
                                             CMD_RESTORE_DUMP,
                                             CMD_RPUSH,
                                             CMD_RPUSHX,
                                             CMD_SADD,
                                             CMD_SETEX,
                                             CMD_SETNX,
                                             CMD_SETRANGE,
                                             CMD_SREM,
                                             CMD_UNLINK,
                                             CMD_XACK,
                                             CMD_XADD,
                                             CMD_XDEL,
                                             CMD_XGROUP_CREATE,
                                             CMD_XGROUP_CREATECONSUMER,
                                             CMD_XGROUP_DELCONSUMER,
                                             CMD_XGROUP_DESTROY,
                                             CMD_XGROUP_SETID,
                                             CMD_XSETID,
                                             CMD_XTRIM,
                                             CMD_ZADD,
                                             CMD_ZREM,
                                             CMD_ZREMRANGEBYLEX,
                                             CMD_ZREMRANGEBYRANK,
                                             CMD_ZREMRANGEBYSCORE,
                                             CMD_LIMIT};
/* The destination comes before the sources. */
static const enum command_id STORE_FIRST[] = {
    CMD_BITOP,      CMD_GEOSEARCHSTORE, CMD_SDIFFSTORE,  CMD_SINTERSTORE, CMD_SUNIONSTORE,
    CMD_ZDIFFSTORE, CMD_ZINTERSTORE,    CMD_ZRANGESTORE, CMD_ZUNIONSTORE, CMD_LIMIT};
/* The source comes before the destination. */
static const enum command_id STORE_LAST[] = {CMD_COPY, CMD_GEORADIUS, CMD_GEORADIUSBYMEMBER,
                                             CMD_SORT, CMD_LIMIT};
/* They take from the first key and add to the second. */
static const enum command_id MOVES[] = {CMD_BLMOVE,   CMD_BRPOPLPUSH, CMD_LMOVE, CMD_RENAME,
                                        CMD_RENAMENX, CMD_RPOPLPUSH,  CMD_SMOVE, CMD_LIMIT};

static bool is_among(const struct command *command, const enum command_id *ids)
{
    while (*ids != CMD_LIMIT && *ids != command->id) {
        ids++;
    }
    return *ids != CMD_LIMIT;
}

static bool has_word(const struct bytes *args, size_t from, size_t count, const char *word)
{
    while (from < count && !bytes_equal_word(args[from], word)) {
        from++;
    }
    return from < count;
}

/* Of a command that treats all its keys alike. */
static enum key_access access_of(const struct command *command,
                                 const struct bytes *args,
                                 size_t count)
{
    if (command->id == CMD_SET) { /* A comparison tells of the value, too. */
        const bool reads = has_word(args, 3, count, "GET") || has_word(args, 3, count, "IFEQ") ||
                           has_word(args, 3, count, "IFNE");
        return reads ? KEY_ACCESS_BOTH : KEY_ACCESS_WRITE;
    }
    if (command->id == CMD_BITFIELD) {
        const bool writes = has_word(args, 2, count, "SET") || has_word(args, 2, count, "INCRBY");
        return writes ? KEY_ACCESS_BOTH : KEY_ACCESS_READ;
    }
    if (command->id == CMD_XREADGROUP) {
        return KEY_ACCESS_READ; /* It changes only the group. */
    }
    if ((command->flags & COMMAND_WRITE) != 0) {
        return is_among(command, WRITE_ONLY) ? KEY_ACCESS_WRITE : KEY_ACCESS_BOTH;
    }
    return is_among(command, METADATA) ? KEY_ACCESS_METADATA : KEY_ACCESS_READ;
}

struct key_accesses command_key_accesses(const struct command *command,
                                         const struct bytes *args,
                                         size_t arg_count)
{
    if (is_among(command, STORE_FIRST)) {
        return (struct key_accesses){KEY_ACCESS_WRITE, KEY_ACCESS_READ};
    }
    if (is_among(command, STORE_LAST)) {
        return (struct key_accesses){KEY_ACCESS_READ, KEY_ACCESS_WRITE};
    }
    if (is_among(command, MOVES)) {
        return (struct key_accesses){KEY_ACCESS_BOTH, KEY_ACCESS_WRITE};
    }
    if (command->id == CMD_PFMERGE) {
        return (struct key_accesses){KEY_ACCESS_BOTH, KEY_ACCESS_READ};
    }
    const enum key_access access = access_of(command, args, arg_count);
    return (struct key_accesses){access, access};
}
