#include "db/keys/key_access.h"

/* Reads that return no stored value. */
static const bool METADATA[CMD_LIMIT] = {
    [CMD_EXISTS] = true,          [CMD_HEXISTS] = true,     [CMD_HLEN] = true,
    [CMD_HSTRLEN] = true,         [CMD_LLEN] = true,        [CMD_MEMORY_USAGE] = true,
    [CMD_OBJECT_ENCODING] = true, [CMD_OBJECT_FREQ] = true, [CMD_OBJECT_IDLETIME] = true,
    [CMD_OBJECT_REFCOUNT] = true, [CMD_SCARD] = true,       [CMD_SISMEMBER] = true,
    [CMD_STRLEN] = true,          [CMD_TOUCH] = true,       [CMD_TYPE] = true,
    [CMD_WATCH] = true,           [CMD_XLEN] = true,        [CMD_ZCARD] = true};
/* Writes that return no stored value. Redis also counts XCLAIM and XAUTOCLAIM here, although they
 * return values. */
static const bool WRITE_ONLY[CMD_LIMIT] = {[CMD_APPEND] = true,
                                           [CMD_DEL] = true,
                                           [CMD_EXPIRE] = true,
                                           [CMD_EXPIREAT] = true,
                                           [CMD_GEOADD] = true,
                                           [CMD_HDEL] = true,
                                           [CMD_HEXPIRE] = true,
                                           [CMD_HEXPIREAT] = true,
                                           [CMD_HMSET] = true,
                                           [CMD_HPERSIST] = true,
                                           [CMD_HPEXPIRE] = true,
                                           [CMD_HPEXPIREAT] = true,
                                           [CMD_HSET] = true,
                                           [CMD_HSETEX] = true,
                                           [CMD_HSETNX] = true,
                                           [CMD_LINSERT] = true,
                                           [CMD_LPUSH] = true,
                                           [CMD_LPUSHX] = true,
                                           [CMD_LREM] = true,
                                           [CMD_LSET] = true,
                                           [CMD_LTRIM] = true,
                                           [CMD_MSET] = true,
                                           [CMD_MSETEX] = true,
                                           [CMD_MSETNX] = true,
                                           [CMD_PERSIST] = true,
                                           [CMD_PEXPIRE] = true,
                                           [CMD_PEXPIREAT] = true,
                                           [CMD_PFADD] = true,
                                           [CMD_PSETEX] = true,
                                           [CMD_RESTORE_DUMP] = true,
                                           [CMD_RPUSH] = true,
                                           [CMD_RPUSHX] = true,
                                           [CMD_SADD] = true,
                                           [CMD_SETEX] = true,
                                           [CMD_SETNX] = true,
                                           [CMD_SETRANGE] = true,
                                           [CMD_SREM] = true,
                                           [CMD_UNLINK] = true,
                                           [CMD_XACK] = true,
                                           [CMD_XACKDEL] = true,
                                           [CMD_XADD] = true,
                                           [CMD_XDEL] = true,
                                           [CMD_XDELEX] = true,
                                           [CMD_XGROUP_CREATE] = true,
                                           [CMD_XGROUP_CREATECONSUMER] = true,
                                           [CMD_XGROUP_DELCONSUMER] = true,
                                           [CMD_XGROUP_DESTROY] = true,
                                           [CMD_XGROUP_SETID] = true,
                                           [CMD_XNACK] = true,
                                           [CMD_XSETID] = true,
                                           [CMD_XTRIM] = true,
                                           [CMD_ZADD] = true,
                                           [CMD_ZREM] = true,
                                           [CMD_ZREMRANGEBYLEX] = true,
                                           [CMD_ZREMRANGEBYRANK] = true,
                                           [CMD_ZREMRANGEBYSCORE] = true};
/* The destination comes before the sources. */
static const bool STORE_FIRST[CMD_LIMIT] = {
    [CMD_BITOP] = true,       [CMD_GEOSEARCHSTORE] = true, [CMD_SDIFFSTORE] = true,
    [CMD_SINTERSTORE] = true, [CMD_SUNIONSTORE] = true,    [CMD_ZDIFFSTORE] = true,
    [CMD_ZINTERSTORE] = true, [CMD_ZRANGESTORE] = true,    [CMD_ZUNIONSTORE] = true};
/* The source comes before the destination. */
static const bool STORE_LAST[CMD_LIMIT] = {
    [CMD_COPY] = true, [CMD_GEORADIUS] = true, [CMD_GEORADIUSBYMEMBER] = true, [CMD_SORT] = true};
/* Commands that take from the first key and add to the second. */
static const bool MOVES[CMD_LIMIT] = {
    [CMD_BLMOVE] = true,   [CMD_BRPOPLPUSH] = true, [CMD_LMOVE] = true, [CMD_RENAME] = true,
    [CMD_RENAMENX] = true, [CMD_RPOPLPUSH] = true,  [CMD_SMOVE] = true};

static bool has_word(const struct bytes *args, size_t from, size_t count, const char *word)
{
    while (from < count && !bytes_equal_word(args[from], word)) {
        from++;
    }
    return from < count;
}

/* Returns the access of a command that treats all its keys alike. */
static enum key_access access_of(const struct command *command,
                                 const struct bytes *args,
                                 size_t count)
{
    if (command->id == CMD_SET) { /* A comparison reveals the value, too. */
        const bool reads = has_word(args, 3, count, "GET") || has_word(args, 3, count, "IFEQ") ||
                           has_word(args, 3, count, "IFNE") || has_word(args, 3, count, "IFDEQ") ||
                           has_word(args, 3, count, "IFDNE");
        return reads ? KEY_ACCESS_BOTH : KEY_ACCESS_WRITE;
    }
    if (command->id == CMD_BITFIELD) {
        const bool writes = has_word(args, 2, count, "SET") || has_word(args, 2, count, "INCRBY");
        return writes ? KEY_ACCESS_BOTH : KEY_ACCESS_READ;
    }
    if (command->id == CMD_XREADGROUP) {
        return KEY_ACCESS_READ; /* It changes only the consumer group. */
    }
    if ((command->flags & COMMAND_WRITE) != 0) {
        return WRITE_ONLY[command->id] ? KEY_ACCESS_WRITE : KEY_ACCESS_BOTH;
    }
    return METADATA[command->id] ? KEY_ACCESS_METADATA : KEY_ACCESS_READ;
}

struct key_accesses command_key_accesses(const struct command *command,
                                         const struct bytes *args,
                                         size_t arg_count)
{
    if (STORE_FIRST[command->id]) {
        return (struct key_accesses){KEY_ACCESS_WRITE, KEY_ACCESS_READ};
    }
    if (STORE_LAST[command->id]) {
        return (struct key_accesses){KEY_ACCESS_READ, KEY_ACCESS_WRITE};
    }
    if (MOVES[command->id]) {
        return (struct key_accesses){KEY_ACCESS_BOTH, KEY_ACCESS_WRITE};
    }
    if (command->id == CMD_PFMERGE) {
        return (struct key_accesses){KEY_ACCESS_BOTH, KEY_ACCESS_READ};
    }
    const enum key_access access = access_of(command, args, arg_count);
    return (struct key_accesses){access, access};
}
