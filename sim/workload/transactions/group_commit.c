#include "sim/workload/transactions/group_commit.h"

#include "sim/world/world.h"

/* Silent corruption does not alter the versions of keys that begin with "xa"
 * (sim/fault/silent_corruption.c). */
#define SHARED "xa-all"
#define OWN    "xa-own"

static const char SCRIPT[] = "local\tr={redis.call('INCR',KEYS[1]),redis.call('INCR',ARGV[1])}\t"
                             "if\tARGV[2]=='1'\tthen\tredis.call('KEYS','none')\tend\treturn\tr";

static struct ticket_group_client *client_of(const struct actor *actor)
{
    return &actor->world->crowd.clients[actor->number];
}

/* ---- commands ---- */

static void send_request(struct actor *actor, const struct ticket_request *request)
{
    if (request->kind == TICKET_AUDIT) {
        actor_send(actor, "MGET " SHARED " " OWN "0 " OWN "1 " OWN "2 " OWN "3");
        return;
    }
    if (request->kind == TICKET_SCRIPT || request->kind == TICKET_LISTING) {
        actor_send(actor, "EVAL %s 1 " SHARED " " OWN "%u %d", SCRIPT, actor->number,
                   request->kind == TICKET_LISTING);
        return;
    }
    if (request->kind == TICKET_WATCHED) {
        actor_send(actor, "WATCH " SHARED " xa-absent");
        actor_send(actor, "GET " SHARED);
    }
    actor_send(actor, "MULTI");
    actor_send(actor, "INCR " SHARED);
    actor_send(actor, "INCR " OWN "%u", actor->number);
    if (request->kind == TICKET_WITH_ID || request->kind == TICKET_REPEAT) {
        actor_send(actor, "Q.WITH REQID %llu-g%u-%llu EXEC",
                   (unsigned long long)(SIM_WALL_BASE_MS + request->id_us / MILLISECOND),
                   actor->number, (unsigned long long)request->id_us);
    } else {
        actor_send(actor, "EXEC");
    }
}

static struct ticket_request draw(struct actor *actor, const struct ticket_group_client *client)
{
    static const enum ticket_kind KINDS[] = {TICKET_MULTI,  TICKET_MULTI,   TICKET_SCRIPT,
                                             TICKET_SCRIPT, TICKET_WITH_ID, TICKET_WITH_ID,
                                             TICKET_REPEAT, TICKET_AUDIT};
    struct prng *prng = &actor->prng;
    const enum ticket_kind kind = KINDS[prng_below(prng, sizeof KINDS / sizeof KINDS[0])];
    if (client->count == 1 && prng_chance(prng, 1, 2)) {
        return (struct ticket_request){.kind = TICKET_WATCHED};
    }
    if (prng_chance(prng, 1, 40)) {
        return (struct ticket_request){.kind = TICKET_LISTING};
    }
    return kind == TICKET_REPEAT
               ? client->repeat
               : (struct ticket_request){.kind = kind,
                                         .id_us = actor->world->now_us + actor->reply_count};
}

static void fill_batch(struct actor *actor)
{
    struct ticket_group_client *client = client_of(actor);
    client->count = (uint32_t)prng_between(&actor->prng, 1, TICKET_GROUP_BATCH_MAX);
    client->answered_count = 0;
    client->floor = actor->world->crowd.highest;
    for (uint32_t i = 0; i < client->count; i++) {
        client->batch[i] = draw(actor, client);
        send_request(actor, &client->batch[i]);
        client->batch[i].last_reply = actor->reply_count - 1;
    }
}

/* ---- replies ---- */

static void on_disconnect(struct actor *actor)
{
    struct ticket_group_client *client = client_of(actor);
    client->unknown_count += client->count - client->answered_count;
}

/* Consumes and returns the first of the comma-separated numbers; "(nil)" counts as 0. */
static int64_t take_number(struct bytes *text)
{
    const uint8_t *comma = text->size > 0 ? memchr(text->data, ',', text->size) : NULL;
    const size_t size = comma != NULL ? (size_t)(comma - text->data) : text->size;
    int64_t number = 0;
    const bool is_number = bytes_to_int64(bytes_of(text->data, size), &number);
    *text = comma != NULL ? bytes_of(comma + 1, text->size - size - 1) : bytes_of("", 0);
    return is_number ? number : 0;
}

static void require(const struct actor *actor, bool holds, const char *problem, int64_t number)
{
    if (!holds) {
        violation_report(&actor->world->violation, "serializable", "crowd client %u: %s: %lld",
                         actor->number, problem, (long long)number);
    }
}

static void handle_audit(const struct actor *actor, struct bytes text)
{
    int64_t rest = take_number(&text);
    require(actor, rest >= client_of(actor)->floor, "the shared counter is stale", rest);
    while (text.size > 0) {
        rest -= take_number(&text);
    }
    require(actor, rest == 0, "tickets that no client has counted", rest);
}

static void handle_ticket(struct actor *actor,
                          const struct ticket_request *request,
                          struct bytes text)
{
    struct ticket_group *crowd = &actor->world->crowd;
    struct ticket_group_client *client = client_of(actor);
    const int64_t ticket = take_number(&text);
    const int64_t count = take_number(&text);
    require(actor, request->wanted == 0 || ticket == request->wanted,
            "a repeated or watched transaction got another ticket", ticket);
    if (request->kind == TICKET_REPEAT) {
        return;
    }
    client->done_count++;
    require(actor, ticket > client->floor, "a ticket is out of order", ticket);
    require(actor,
            count >= client->done_count && count <= client->done_count + client->unknown_count,
            "its counter does not match its replies", count);
    for (struct reader r = reader_of(buf_bytes(&crowd->tickets)); reader_left(&r) > 0;) {
        require(actor, read_u64(&r) != (uint64_t)ticket, "a ticket was given twice", ticket);
    }
    buf_append_uint(&crowd->tickets, (uint64_t)ticket, 8);
    client->floor = ticket;
    crowd->highest = ticket > crowd->highest ? ticket : crowd->highest;
    if (request->kind == TICKET_WITH_ID) {
        client->repeat = (struct ticket_request){
            .kind = TICKET_REPEAT, .id_us = request->id_us, .wanted = ticket};
    }
}

static void on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    struct ticket_group_client *client = client_of(actor);
    struct ticket_request *request = &client->batch[client->answered_count];
    const bool is_watched = request->kind == TICKET_WATCHED;
    struct bytes text = reply->text;
    if (at < request->last_reply) {
        request->wanted =
            is_watched && reply->kind == RESP_BULK ? take_number(&text) + 1 : request->wanted;
        return;
    }
    client->answered_count++;
    const bool is_refused =
        resp_is_refusal(reply) || resp_is_error(reply, "REQIDEXPIRED ") ||
        resp_is_error(reply, "NOSPACE ") ||
        (is_watched && (reply->kind == RESP_NIL || resp_is_error(reply, "EXECABORT ")));
    if (is_refused) {
        return;
    }
    if (resp_is_error(reply, "OUTCOMEUNKNOWN")) {
        client->unknown_count++;
    } else if (reply->kind == RESP_ERROR) {
        actor_report_reply(actor, reply);
    } else if (request->kind == TICKET_AUDIT) {
        handle_audit(actor, text);
    } else {
        handle_ticket(actor, request, text);
    }
}

void ticket_group_init(struct world *world)
{
    static const struct actor_role ROLE = {.name = "crowd client",
                                           .fill_batch = fill_batch,
                                           .on_reply = on_reply,
                                           .on_disconnect = on_disconnect,
                                           .wakes_in_step = true,
                                           .gathers = true};
    const struct sim_options *options = &world->options;
    for (uint32_t i = 0;
         options->crosser_count > 0 && options->seed % 4 < 2 && i < TICKET_GROUP_SIZE; i++) {
        actors_add(world, &ROLE, i, options->operation_count / 32);
    }
}

void ticket_group_deinit(struct world *world)
{
    buf_deinit(&world->crowd.tickets);
}
