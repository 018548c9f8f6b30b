#include "client/names.h"

#define READ    NAME_READS
#define WRITE   NAME_WRITES
#define OPTIONS NAME_OPTIONS
#define SESSION NAME_SESSION
#define CLUSTER NAME_CLUSTER
#define TOKEN   NAME_TOKEN

#define NO_KEYS  0, 0, 0
#define ONE_KEY  1, 1, 1
#define ALL_KEYS 1, -1, 1
#define PAIRS    1, -1, 2

static const struct name names[] = {
    {"ACL", -2, READ, NO_KEYS},
    {"APPEND", 3, WRITE | OPTIONS, ONE_KEY},
    {"ASKING", 1, SESSION, NO_KEYS},
    {"AUTH", -2, SESSION, NO_KEYS},
    {"CLIENT", -2, SESSION, NO_KEYS},
    {"CLUSTER", -2, READ | CLUSTER, NO_KEYS},
    {"COMMAND", -1, READ, NO_KEYS},
    {"CONFIG", -2, READ, NO_KEYS},
    {"DBSIZE", 1, READ | OPTIONS, NO_KEYS},
    {"DECR", 2, WRITE | OPTIONS, ONE_KEY},
    {"DECRBY", 3, WRITE | OPTIONS, ONE_KEY},
    {"DEL", -2, WRITE | OPTIONS, ALL_KEYS},
    {"DELEX", -2, WRITE | OPTIONS, ONE_KEY},
    {"DELIFEQ", 3, WRITE | OPTIONS, ONE_KEY},
    {"DISCARD", 1, SESSION, NO_KEYS},
    {"ECHO", 2, READ, NO_KEYS},
    {"EXEC", 1, SESSION, NO_KEYS},
    {"EXISTS", -2, READ | OPTIONS, ALL_KEYS},
    {"EXPIRE", -3, WRITE | OPTIONS, ONE_KEY},
    {"EXPIREAT", -3, WRITE | OPTIONS, ONE_KEY},
    {"EXPIRETIME", 2, READ | OPTIONS, ONE_KEY},
    {"GET", 2, READ | OPTIONS, ONE_KEY},
    {"GETDEL", 2, WRITE | OPTIONS, ONE_KEY},
    {"GETEX", -2, WRITE | OPTIONS, ONE_KEY},
    {"GETRANGE", 4, READ | OPTIONS, ONE_KEY},
    {"GETSET", 3, WRITE | OPTIONS, ONE_KEY},
    {"HDEL", -3, WRITE | OPTIONS, ONE_KEY},
    {"HELLO", -1, SESSION, NO_KEYS},
    {"HEXISTS", 3, READ | OPTIONS, ONE_KEY},
    {"HGET", 3, READ | OPTIONS, ONE_KEY},
    {"HGETALL", 2, READ | OPTIONS, ONE_KEY},
    {"HINCRBY", 4, WRITE | OPTIONS, ONE_KEY},
    {"HINCRBYFLOAT", 4, WRITE | OPTIONS, ONE_KEY},
    {"HKEYS", 2, READ | OPTIONS, ONE_KEY},
    {"HLEN", 2, READ | OPTIONS, ONE_KEY},
    {"HMGET", -3, READ | OPTIONS, ONE_KEY},
    {"HMSET", -4, WRITE | OPTIONS, ONE_KEY},
    {"HSCAN", -3, READ | OPTIONS, ONE_KEY},
    {"HSET", -4, WRITE | OPTIONS, ONE_KEY},
    {"HSETNX", 4, WRITE | OPTIONS, ONE_KEY},
    {"HSTRLEN", 3, READ | OPTIONS, ONE_KEY},
    {"HVALS", 2, READ | OPTIONS, ONE_KEY},
    {"INCR", 2, WRITE | OPTIONS, ONE_KEY},
    {"INCRBY", 3, WRITE | OPTIONS, ONE_KEY},
    {"INCRBYFLOAT", 3, WRITE | OPTIONS, ONE_KEY},
    {"INFO", -1, READ, NO_KEYS},
    {"KEYS", 2, READ, NO_KEYS},
    {"LATENCY", -2, READ, NO_KEYS},
    {"LINDEX", 3, READ | OPTIONS, ONE_KEY},
    {"LLEN", 2, READ | OPTIONS, ONE_KEY},
    {"LPOP", -2, WRITE | OPTIONS, ONE_KEY},
    {"LPUSH", -3, WRITE | OPTIONS, ONE_KEY},
    {"LPUSHX", -3, WRITE | OPTIONS, ONE_KEY},
    {"LRANGE", 4, READ | OPTIONS, ONE_KEY},
    {"LSET", 4, WRITE | OPTIONS, ONE_KEY},
    {"LTRIM", 4, WRITE | OPTIONS, ONE_KEY},
    {"MEMORY", -2, READ, NO_KEYS},
    {"MGET", -2, READ | OPTIONS, ALL_KEYS},
    {"MSET", -3, WRITE | OPTIONS, PAIRS},
    {"MSETNX", -3, WRITE | OPTIONS, PAIRS},
    {"MULTI", 1, SESSION, NO_KEYS},
    {"OBJECT", -2, READ, NO_KEYS},
    {"PERSIST", 2, WRITE | OPTIONS, ONE_KEY},
    {"PEXPIRE", -3, WRITE | OPTIONS, ONE_KEY},
    {"PEXPIREAT", -3, WRITE | OPTIONS, ONE_KEY},
    {"PEXPIRETIME", 2, READ | OPTIONS, ONE_KEY},
    {"PING", -1, READ, NO_KEYS},
    {"PSETEX", 4, WRITE | OPTIONS, ONE_KEY},
    {"PSUBSCRIBE", -2, SESSION, NO_KEYS},
    {"PTTL", 2, READ | OPTIONS, ONE_KEY},
    {"PUNSUBSCRIBE", -1, SESSION, NO_KEYS},
    {"Q.AFTER", 2, READ | TOKEN, NO_KEYS},
    {"Q.EXPLAIN", -2, READ, NO_KEYS},
    {"Q.INSPECT", 2, READ | OPTIONS, ONE_KEY},
    {"Q.OUTCOME", 3, WRITE | OPTIONS, ONE_KEY},
    {"Q.REMOVE", 3, WRITE | OPTIONS, ONE_KEY},
    {"Q.REPLACE", 4, WRITE | OPTIONS, ONE_KEY},
    {"Q.RESTORE", -4, WRITE | OPTIONS, ONE_KEY},
    {"Q.SIBLINGS", 2, READ | OPTIONS, ONE_KEY},
    {"Q.TOKEN", 1, READ | TOKEN, NO_KEYS},
    {"Q.WATCH", -2, READ, NO_KEYS},
    {"Q.WITH", -2, READ, NO_KEYS},
    {"QUIT", -1, SESSION, NO_KEYS},
    {"RANDOMKEY", 1, READ, NO_KEYS},
    {"READONLY", 1, SESSION, NO_KEYS},
    {"READWRITE", 1, SESSION, NO_KEYS},
    {"RENAME", 3, WRITE | OPTIONS, 1, 2, 1},
    {"RENAMENX", 3, WRITE | OPTIONS, 1, 2, 1},
    {"RESET", 1, SESSION, NO_KEYS},
    {"ROLE", 1, READ, NO_KEYS},
    {"RPOP", -2, WRITE | OPTIONS, ONE_KEY},
    {"RPUSH", -3, WRITE | OPTIONS, ONE_KEY},
    {"RPUSHX", -3, WRITE | OPTIONS, ONE_KEY},
    {"SADD", -3, WRITE | OPTIONS, ONE_KEY},
    {"SCAN", -2, READ | OPTIONS, NO_KEYS},
    {"SCARD", 2, READ | OPTIONS, ONE_KEY},
    {"SELECT", 2, SESSION, NO_KEYS},
    {"SET", -3, WRITE | OPTIONS, ONE_KEY},
    {"SETEX", 4, WRITE | OPTIONS, ONE_KEY},
    {"SETNX", 3, WRITE | OPTIONS, ONE_KEY},
    {"SETRANGE", 4, WRITE | OPTIONS, ONE_KEY},
    {"SISMEMBER", 3, READ | OPTIONS, ONE_KEY},
    {"SLOWLOG", -2, READ, NO_KEYS},
    {"SMEMBERS", 2, READ | OPTIONS, ONE_KEY},
    {"SMISMEMBER", -3, READ | OPTIONS, ONE_KEY},
    {"SPOP", -2, WRITE | OPTIONS, ONE_KEY},
    {"SRANDMEMBER", -2, READ | OPTIONS, ONE_KEY},
    {"SREM", -3, WRITE | OPTIONS, ONE_KEY},
    {"SSCAN", -3, READ | OPTIONS, ONE_KEY},
    {"STRLEN", 2, READ | OPTIONS, ONE_KEY},
    {"SUBSCRIBE", -2, SESSION, NO_KEYS},
    {"SUBSTR", 4, READ | OPTIONS, ONE_KEY},
    {"TIME", 1, READ, NO_KEYS},
    {"TOUCH", -2, READ | OPTIONS, ALL_KEYS},
    {"TTL", 2, READ | OPTIONS, ONE_KEY},
    {"TYPE", 2, READ | OPTIONS, ONE_KEY},
    {"UNLINK", -2, WRITE | OPTIONS, ALL_KEYS},
    {"UNSUBSCRIBE", -1, SESSION, NO_KEYS},
    {"UNWATCH", 1, SESSION, NO_KEYS},
    {"WAIT", 3, SESSION, NO_KEYS},
    {"WAITAOF", 4, SESSION, NO_KEYS},
    {"WATCH", -2, SESSION, ALL_KEYS},
};

const struct name *names_all(size_t *out_count)
{
    *out_count = sizeof names / sizeof names[0];
    return names;
}

const struct name *names_find(struct bytes text)
{
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (bytes_equal_word(text, names[i].text)) {
            return &names[i];
        }
    }
    return NULL;
}

size_t names_option_width(struct bytes word)
{
    if (bytes_equal_word(word, "LEVEL") || bytes_equal_word(word, "MAXSTALE") ||
        bytes_equal_word(word, "REQID") || bytes_equal_word(word, "AFTER")) {
        return 2;
    }
    return bytes_equal_word(word, "WITHMETA") ? 1 : 0;
}
