#include "sim/workload/edge_cases.h"

#include "base/check.h"
#include "base/limits.h"

/* In a command this word stands for a value, or a key, that is one byte too large. */
#define TOO_LARGE_VALUE "@value"
#define TOO_LARGE_KEY   "@key"

/* The refusals across shards and within one. */
#define OVER_MEMORY_LIMIT "TOOBIG within the memory budget|TOOBIG the request needs more than"
/* HSCAN returns a hash in one page unless it has many fields, or a value of over 64 bytes. */
#define LONG_VALUE "a-value-that-is-too-long-for-a-hash-which-is-returned-in-a-single-page"

struct edge_case {
    const char *command; /* Words separated by single spaces. */
    const char *errors;  /* Prefixes of its allowed errors, separated by |; NULL = none. */
    bool must_fail;
};

static const struct edge_case EDGE_CASES[] = {
    {"DBSIZE", NULL, false},
    {"SCAN 0 COUNT 1", NULL, false},
    {"MGET f0 f1 f2 f3 f4 f5 f6 f7 f8 f9 f10 f11 f12 f13 f14 f15", OVER_MEMORY_LIMIT, false},
    {"EXISTS o0 o1 o2 o3 o4 o5 o6 o7 o8 o9 o10 o11 o12 o13 o14 o15 o16 o17", NULL, false},
    {"SET o0 word", NULL, false},
    {"SET o0 once NX", NULL, false},
    {"SET o1 word", NULL, false},
    {"MSET o0 one o1 two", NULL, false},
    {"INCRBY o0 1", "ERR value is not an integer", false},
    {"RPUSH o1 a b c d e f g h i j k l m n o p q r s t", "WRONGTYPE ", false},
    {"LPUSH o1 z", "WRONGTYPE ", false},
    {"LPOP o1", "WRONGTYPE ", false},
    {"RPOP o1 3", "WRONGTYPE ", false},
    {"GETRANGE o1 0 3", "WRONGTYPE ", false},
    {"DEL o0 o1", NULL, false},
    {"GET o0 LEVEL local MAXSTALE 1", NULL, false},
    {"SET o0 " TOO_LARGE_VALUE, "TOOBIG ", true},
    {"GET " TOO_LARGE_KEY, "TOOBIG ", true},
    {"SET o0 word LEVEL local", "LEVEL ", true},
    {"SET o0 word REQID 1", "ERR REQID", true},
    {"GET", "ERR wrong number", true},
    {"COUNT o0", "ERR unknown command", true},
    /* The rest are drawn only with `more`, so that kept seeds without it replay unchanged. */
    {"HSET {o}h a 1 b 2 c 3 d 4", "WRONGTYPE ", false},
    {"HSET {o}h e " LONG_VALUE " a 6", "WRONGTYPE ", false},
    {"HDEL {o}h a c none", "WRONGTYPE ", false},
    {"HINCRBY {o}h b 7", "WRONGTYPE ", false},
    {"HINCRBYFLOAT {o}h d 0.1", "WRONGTYPE ", false},
    {"HGETALL {o}h", "WRONGTYPE ", false},
    {"HSCAN {o}h 0 COUNT 1", "WRONGTYPE ", false},
    {"SADD {o}s a b c d e f g h", "WRONGTYPE ", false},
    {"SREM {o}s b d x", "WRONGTYPE ", false},
    {"SPOP {o}s 3", "WRONGTYPE ", false},
    {"SMEMBERS {o}s", "WRONGTYPE ", false},
    {"RENAME {o}h {o}s", "ERR no such key", false},
    {"RENAME {o}s {o}h", "ERR no such key", false},
    {"DEL {o}s {o}h", NULL, false},
    {"EXPIRE {o}h 1", NULL, false},
    {"SETRANGE o0 3 abc", "WRONGTYPE ", false},
    {"INCRBYFLOAT {o}f 0.3", NULL, false},
    {"WAIT 9 50", NULL, false},
    {"KEYS o*", NULL, false},
    {"RANDOMKEY", NULL, false},
    {"LTRIM o1 3 -14", "WRONGTYPE ", false},
};
#define EDGE_CASE_COUNT (sizeof EDGE_CASES / sizeof EDGE_CASES[0])
#define FIRST_ONES      22
/* A malformed request, which ends the connection. */
#define MALFORMED UINT8_MAX

static const struct edge_case *edge_case_of(uint8_t edge_case)
{
    Q_CHECK(edge_case > 0 && edge_case <= EDGE_CASE_COUNT);
    return &EDGE_CASES[edge_case - 1];
}

uint8_t edge_case_draw(struct prng *prng, bool more)
{
    const uint64_t count = more ? EDGE_CASE_COUNT : FIRST_ONES;
    const uint64_t drawn = prng_between(prng, 1, count + 1);
    return drawn > count ? MALFORMED : (uint8_t)drawn;
}

static bool is_word(struct bytes word, const char *text)
{
    return bytes_equal(word, bytes_of_text(text));
}

static void add_word(struct buf *out, struct bytes word)
{
    size_t size = word.size;
    size = is_word(word, TOO_LARGE_VALUE) ? VALUE_SIZE_DEFAULT + 1 : size;
    size = is_word(word, TOO_LARGE_KEY) ? KEY_SIZE_MAX + 1 : size;
    buf_append_format(out, "$%zu\r\n", size);
    if (size == word.size) {
        buf_append(out, word);
    } else {
        memset(buf_reserve(out, size), 'x', size);
        buf_added(out, size);
    }
    buf_append_text(out, "\r\n");
}

void edge_case_encode(uint8_t edge_case, struct buf *out)
{
    if (edge_case == MALFORMED) {
        buf_append_text(out, "*1\r\n$-5\r\n");
        return;
    }
    const char *at = edge_case_of(edge_case)->command;
    size_t words = 1;
    for (size_t i = 0; at[i] != '\0'; i++) {
        words += at[i] == ' ';
    }
    buf_append_format(out, "*%zu\r\n", words);
    while (words > 0) {
        size_t size = 0;
        while (at[size] != ' ' && at[size] != '\0') {
            size++;
        }
        add_word(out, bytes_of(at, size));
        at += size + 1;
        words--;
    }
}

static bool starts_with_any(struct bytes text, const char *prefixes)
{
    for (const char *at = prefixes; *at != '\0'; at += *at == '|') {
        const size_t size = strcspn(at, "|");
        if (text.size >= size && memcmp(text.data, at, size) == 0) {
            return true;
        }
        at += size;
    }
    return false;
}

bool edge_case_accepts(uint8_t edge_case, const struct resp_reply *reply)
{
    /* What any request may get while the cluster is in trouble. */
    static const char TROUBLE[] = "CLUSTERDOWN |BUSY |TRYAGAIN |OUTCOMEUNKNOWN ";
    if (edge_case == MALFORMED) {
        return reply->kind == RESP_ERROR && starts_with_any(reply->text, "ERR Protocol error");
    }
    const struct edge_case *odd = edge_case_of(edge_case);
    if (reply->kind != RESP_ERROR) {
        return !odd->must_fail;
    }
    return (!odd->must_fail && starts_with_any(reply->text, TROUBLE)) ||
           (odd->errors != NULL && starts_with_any(reply->text, odd->errors));
}

const char *edge_case_text(uint8_t edge_case)
{
    return edge_case == MALFORMED ? "(malformed)" : edge_case_of(edge_case)->command;
}
