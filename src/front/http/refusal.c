#include "front/http/refusal.h"

#include "front/http/answer.h"

static const struct {
    const char *prefix;
    struct http_refusal refusal;
} refusals[] = {
    {"BUSY ", {503, "busy", "nothing was done; try again, more slowly"}},
    {"CAUSAL ",
     {503, "causal",
      "no replica within reach has what this client has seen; try again, or with level one"}},
    {"CLUSTERDOWN ", {503, "unavailable", "nothing was done; try again"}},
    {"CROSSSLOT ",
     {400, "cross_slot",
      "the keys of an atomic batch are in one hash slot: give them the same {hash tag}; nothing "
      "was done"}},
    {"ERR REQID needs a raft keyspace",
     {400, "needs_raft",
      "an Idempotency-Key needs a raft keyspace; in a leaderless one a PUT or DELETE that is "
      "repeated may undo a later write"}},
    {"ERR increment or decrement",
     {409, "not_a_number", "the sum would not fit into 64 bits; nothing was done"}},
    {"ERR value is not an integer",
     {409, "not_a_number", "the value is not a 64-bit integer; nothing was done"}},
    {"ERR this command needs an order of writes",
     {400, "needs_raft", "this needs an order of writes, and so a raft keyspace"}},
    {"ERR storage", {500, "storage", "this node cannot read its disk; ask another one"}},
    {"ERR the keyspace was dropped", {404, "no_keyspace", "the keyspace was dropped meanwhile"}},
    {"LOADING ",
     {503, "loading", "nothing was done; the keyspace is being restored: see the detail"}},
    {"NOREPLICAS ", {503, "unavailable", "nothing was done; try again, or with another level"}},
    {"NOSNAPSHOT ",
     {503, "no_snapshot", "this node cannot scan from a snapshot now; see the detail"}},
    {"NOSPACE ", {507, "no_space", "nothing was done; a disk is full, or the quota is reached"}},
    {"OOM ",
     {507, "out_of_memory", "nothing was done; the quota is reached, and no key may be evicted"}},
    {"OUTCOMEUNKNOWN ",
     {504, "unknown",
      "the write may or may not take effect; try again with the same Idempotency-Key, or read"}},
    {"REQIDEXPIRED ", {409, "id_expired", "nothing was done; the id's time is out of its window"}},
    {"REQIDREUSED ",
     {422, "id_reused",
      "nothing was done; this Idempotency-Key was used for another operation or key"}},
    {"TOOBIG ", {413, "too_big", "it exceeds a limit"}},
    {"TRYAGAIN ", {503, "unavailable", "this replica cannot answer now; ask another node"}},
    {"WITHDRAWN ",
     {409, "withdrawn", "nothing was done: Q.OUTCOME has said of this id that it never happens"}},
    {"WRONGTYPE ", {409, "wrong_type", "the key holds a value of another type"}},
};

struct http_refusal http_refusal_of(struct bytes text)
{
    for (size_t i = 0; i < sizeof refusals / sizeof refusals[0]; i++) {
        if (bytes_starts_with(text, refusals[i].prefix)) {
            return refusals[i].refusal;
        }
    }
    return (struct http_refusal){400, "bad_request", "the node refused the request"};
}

void http_refuse(struct http_session *http, struct bytes text)
{
    const struct http_refusal refusal = http_refusal_of(text);
    http_answer_error(http, refusal.status, refusal.error, refusal.message, text);
}
