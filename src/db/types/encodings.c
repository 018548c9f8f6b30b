/* Shared parsers for the ENCODED rows of db/commands.def, and the adapters that convert an
 * operation's reply to the type that its command returns. */
#include "db/types/encodings.h"

#include "db/types/type.h"

bool parse_wrong_arity(struct parse *parse)
{
    reply_error(parse->error, "ERR", "wrong number of arguments for '%s' command",
                parse->command->name);
    return false;
}

bool parse_pairs(struct parse *parse)
{
    const size_t keys_before = parse->request->op == OP_HSET ? 1 : 0;
    return parse->request->arg_count % 2 == keys_before || parse_wrong_arity(parse);
}

void adapt_nil_to_nil_array(struct reply_item *head, struct reader *rest)
{
    (void)rest;
    if (head->kind == REPLY_NIL) {
        head->kind = REPLY_NIL_ARRAY;
    }
}

void adapt_ok_to_one(struct reply_item *head, struct reader *rest)
{
    (void)rest;
    if (head->kind == REPLY_STATUS || head->kind == REPLY_NIL) {
        *head = (struct reply_item){.kind = REPLY_INTEGER, .integer = head->kind == REPLY_STATUS};
    }
}

void adapt_to_element(struct reply_item *head, struct reader *rest)
{
    if (head->kind == REPLY_ARRAY && head->integer == 1) {
        (void)reply_read(rest, head); /* On failure the array stays, and lacks its element. */
    }
}

static void adapt_to_recorded(struct reply_item *head, struct reader *rest, const char *error)
{
    adapt_zero_to_nil(head, rest);
    if (head->kind == REPLY_INTEGER && head->integer >= EXISTS_NUMBER_BASE) {
        head->integer -= EXISTS_NUMBER_BASE;
    } else if (head->kind == REPLY_INTEGER) {
        *head = (struct reply_item){.kind = REPLY_ERROR, .bytes = bytes_of_text(error)};
    }
}

void adapt_to_frequency(struct reply_item *head, struct reader *rest)
{
    adapt_to_recorded(head, rest,
                      "ERR access frequency is not tracked: it needs an LFU eviction policy that "
                      "covers the key, and a read at the leader");
}

/* OBJECT IDLETIME is refused where reads are not recorded. With 0, a cleanup job would keep idle
 * keys; with the time since the last write, it would delete keys that are in use. */
void adapt_to_idle_time(struct reply_item *head, struct reader *rest)
{
    adapt_to_recorded(head, rest,
                      "ERR idle time is not tracked: it needs an eviction policy that covers the "
                      "key, and a read at the leader");
}

void adapt_to_map(struct reply_item *head, struct reader *rest)
{
    (void)rest;
    if (head->kind == REPLY_ARRAY) {
        *head = (struct reply_item){.kind = REPLY_MAP, .integer = head->integer / 2};
    }
}

void adapt_to_ok(struct reply_item *head, struct reader *rest)
{
    struct reply_item skipped;
    uint64_t left = reply_child_count(head);
    while (left > 0 && reply_read(rest, &skipped)) {
        left--;
    }
    if (head->kind != REPLY_ERROR && left == 0) {
        *head = (struct reply_item){.kind = REPLY_STATUS, .bytes = bytes_of_text("OK")};
    }
}

void adapt_to_set(struct reply_item *head, struct reader *rest)
{
    (void)rest;
    if (head->kind == REPLY_ARRAY) {
        head->kind = REPLY_SET;
    }
}

void adapt_type_to_encoding(struct reply_item *head, struct reader *rest)
{
    (void)rest;
    if (head->kind != REPLY_STATUS) {
        return;
    }
    const struct type *type = type_named(head->bytes);
    *head = type != NULL
                ? (struct reply_item){.kind = REPLY_BULK, .bytes = bytes_of_text(type->encoding)}
                : (struct reply_item){.kind = REPLY_NIL};
}

void adapt_zero_to_nil(struct reply_item *head, struct reader *rest)
{
    (void)rest;
    if (head->kind == REPLY_INTEGER && head->integer == 0) {
        head->kind = REPLY_NIL;
    }
}
