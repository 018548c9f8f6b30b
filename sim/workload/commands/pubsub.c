#include "sim/workload/commands/pubsub.h"

#include "node/context/facts.h"
#include "sim/fault/budget.h"
#include "sim/world/world.h"

/* The part of PUBLICATIONS_MAX that is reserved for the closing phase. */
#define MESSAGES_SPARE 1024
/* Steps per subscriber. About every eighth step changes the node. */
#define SUBSCRIBER_STEPS 24

#define SCRIPT                                                                                     \
    "for\t_,k\tin\tipairs(KEYS)do\tredis.call('RPUSH',k,ARGV[1])end;"                              \
    "return(redis.call('PUBLISH',ARGV[2],ARGV[1]))"

/* The slots of these hash tags are far apart, so that the logs are in different shards if there are
 * several. */
static const char *const TAGS[PUBLICATION_LOGS] = {"p0", "p3"};

enum message_form {
    FORM_ALONE,
    FORM_SCRIPT,
    FORM_TRANSACTION,
    FORM_WATCHED, /* A transaction whose watched key has changed. */
    FORM_DISCARDED
};

/* ---- publishers ---- */

static struct publisher *publisher_of(const struct actor *actor)
{
    return &actor->world->pubsub.publishers[actor->number];
}

static const struct host *host_of(const struct actor *actor)
{
    return &actor->world->hosts[actor->connection.host];
}

static bool are_all_at_version_8(const struct world *world)
{
    bool are_all = true;
    for (uint32_t id = 1; id <= SIM_NODES_MAX; id++) {
        const struct node *node = world->hosts[id].node;
        are_all &= node == NULL || node_has_version(node->ctx, CLUSTER_VERSION_8);
    }
    return are_all;
}

static void send_message(struct actor *actor, enum message_form form)
{
    struct publisher *publisher = publisher_of(actor);
    const uint32_t log = (uint32_t)prng_below(&actor->prng, PUBLICATION_LOGS);
    const bool has_both = prng_chance(&actor->prng, 1, 3);
    const uint32_t logs = has_both ? 3 : 1U << log;
    const uint32_t message =
        publications_add(&actor->world->pubsub.publications,
                         (struct published){.publisher = actor->number,
                                            .host = actor->connection.host,
                                            .incarnation = host_of(actor)->incarnation,
                                            .is_guaranteed = form == FORM_ALONE &&
                                                             are_all_at_version_8(actor->world),
                                            .logs = form != FORM_ALONE ? logs : 0,
                                            .connection = actor->connection.epoch,
                                            .is_refused = form == FORM_DISCARDED});
    const char *channel =
        actor->world->options.key_channel && message % 2 == 1 ? "__keynews" : "news";
    if (form == FORM_WATCHED) {
        actor_send(actor, "WATCH {%s}watched", TAGS[log]);
        actor_send(actor, "INCR {%s}watched", TAGS[log]);
    }
    if (form == FORM_ALONE) {
        actor_send(actor, "PUBLISH %s %u", channel, message);
    } else if (form == FORM_SCRIPT && has_both) {
        actor_send(actor, "EVAL " SCRIPT " 2 {%s}log {%s}log %u %s", TAGS[log], TAGS[1 - log],
                   message, channel);
    } else if (form == FORM_SCRIPT) {
        actor_send(actor, "EVAL " SCRIPT " 1 {%s}log %u %s", TAGS[log], message, channel);
    } else {
        actor_send(actor, "MULTI");
        actor_send(actor, "RPUSH {%s}log %u", TAGS[log], message);
        if (has_both) {
            actor_send(actor, "RPUSH {%s}log %u", TAGS[1 - log], message);
        }
        actor_send(actor, "PUBLISH %s %u", channel, message);
        actor_send(actor, "%s", form == FORM_DISCARDED ? "DISCARD" : "EXEC");
    }
    publisher->ends[publisher->count++] = actor->reply_count - 1;
}

static void read_log(struct actor *actor, uint32_t log)
{
    publisher_of(actor)->log = log;
    actor_send(actor, "LRANGE {%s}log 0 -1", TAGS[log]);
}

/* Whether a subscriber still lacks a plain message that it must get unless it is disconnected: from
 * the publisher's node or, if that has died, because another subscriber's node has it. */
static bool is_any_owed(const struct world *world)
{
    const struct publications *publications = &world->pubsub.publications;
    for (uint32_t i = 0; i < publications->count; i++) {
        const struct published *published = &publications->all[i];
        const struct host *host = &world->hosts[published->host];
        const bool lives = host->node != NULL && host->incarnation == published->incarnation;
        const bool is_known =
            lives ? published->is_acknowledged && budget_is_in_core(world, published->host)
                  : publications_is_held(publications, i);
        for (uint32_t subscriber = 0; is_known && subscriber < SUBSCRIBERS; subscriber++) {
            if (publications_lacks(publications, subscriber, i)) {
                return true;
            }
        }
    }
    return false;
}

static bool has_reached_all(const struct actor *actor)
{
    for (uint32_t subscriber = 0; subscriber < SUBSCRIBERS; subscriber++) {
        if (!publications_have_reached(&actor->world->pubsub.publications, subscriber,
                                       actor->number, publisher_of(actor)->closing_first)) {
            return false;
        }
    }
    return true;
}

static void publisher_act(struct actor *actor)
{
    static const enum message_form FORMS[] = {FORM_ALONE,       FORM_ALONE,   FORM_ALONE,
                                              FORM_SCRIPT,      FORM_SCRIPT,  FORM_TRANSACTION,
                                              FORM_TRANSACTION, FORM_WATCHED, FORM_DISCARDED};
    const struct world *world = actor->world;
    struct publisher *publisher = publisher_of(actor);
    publisher->first = world->pubsub.publications.count;
    publisher->count = 0;
    publisher->unconfirmed = host_of(actor)->front.unconfirmed_messages;
    /* Messages must keep their order even if the commands around them do not. */
    if (!actor->is_greeted && world->options.seed % 2 == 0) {
        actor_send(actor, "CLIENT ORDER SHARD");
    }
    actor->is_greeted = true;
    if (world->phase != PHASE_FIRE) {
        if (has_reached_all(actor)) {
            read_log(actor, publisher->logs_closed);
        } else if (publisher->first < PUBLICATIONS_MAX) {
            send_message(actor, FORM_ALONE);
        }
        return;
    }
    if (publisher->first >= PUBLICATIONS_MAX - MESSAGES_SPARE || prng_chance(&actor->prng, 1, 5)) {
        read_log(actor, (uint32_t)prng_below(&actor->prng, PUBLICATION_LOGS));
        return;
    }
    for (uint64_t left = prng_between(&actor->prng, 1, PUBLISHER_DEPTH_MAX); left > 0; left--) {
        send_message(actor, FORMS[prng_below(&actor->prng, sizeof FORMS / sizeof FORMS[0])]);
    }
    publisher->closing_first = world->pubsub.publications.count;
}

static void publisher_on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    struct publisher *publisher = publisher_of(actor);
    struct publications *publications = &actor->world->pubsub.publications;
    const bool is_refused = resp_is_refusal(reply) || resp_is_error(reply, "EXECABORT ");
    if (reply->kind == RESP_ERROR && !is_refused && !resp_is_error(reply, "OUTCOMEUNKNOWN")) {
        actor_report_reply(actor, reply);
    }
    if (publisher->count == 0 && reply->kind == RESP_ARRAY) {
        const bool is_complete =
            publications_log_read(publications, publisher->log, actor->sent_us, reply->text);
        publisher->logs_closed += is_complete && actor->world->phase == PHASE_CLOSING &&
                                  has_reached_all(actor) && !is_any_owed(actor->world);
    }
    for (uint32_t i = 0; i < publisher->count; i++) {
        publications->all[publisher->first + i].is_acknowledged |=
            publisher->ends[i] == at && reply->kind == RESP_INTEGER;
        if (publisher->ends[i] == at && (is_refused || reply->kind == RESP_NIL)) {
            publications_refused(publications, publisher->first + i);
        } else if (publisher->ends[i] == at && reply->kind != RESP_ERROR &&
                   publisher->unconfirmed == host_of(actor)->front.unconfirmed_messages) {
            publications_confirmed(publications, publisher->first + i);
        }
    }
}

static bool publisher_has_work(const struct actor *actor)
{
    return publisher_of(actor)->logs_closed < PUBLICATION_LOGS;
}

/* ---- subscribers ---- */

static void subscriber_act(struct actor *actor)
{
    if (!actor->is_greeted && actor->world->options.key_channel) {
        actor_send(actor, "PSUBSCRIBE *news");
    } else if (!actor->is_greeted) {
        actor_send(actor, "%s",
                   prng_chance(&actor->prng, 1, 2) ? "SUBSCRIBE news" : "PSUBSCRIBE n*");
    }
}

static void subscriber_on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    const struct bytes text = reply->text;
    size_t from = text.size;
    while (from > 0 && text.data[from - 1] != ',') {
        from--;
    }
    int64_t last = 0; /* The message, or the number of subscriptions. */
    if (reply->kind != RESP_ARRAY ||
        !bytes_to_int64(bytes_of(text.data + from, text.size - from), &last)) {
        actor_report_reply(actor, reply);
    } else if (at == ACTOR_PUSH) {
        publications_delivered(&actor->world->pubsub.publications, actor->number, last,
                               actor->world->now_us);
    } else {
        publications_subscribed(&actor->world->pubsub.publications, actor->number);
    }
    actor->is_greeted = true;
}

/* A client is not told why it is dropped, so the reason is read from the session. */
static void subscriber_closed(struct actor *actor)
{
    if (session_was_dropped_for(actor->connection.session, DROP_LATE_MESSAGE)) {
        publications_overtaken(&actor->world->pubsub.publications);
    }
}

static bool subscriber_has_work(const struct actor *actor)
{
    return !actor->is_greeted;
}

void pubsub_init(struct world *world)
{
    static const struct actor_role PUBLISHER = {.name = "publisher",
                                                .has_work = publisher_has_work,
                                                .fill_batch = publisher_act,
                                                .on_reply = publisher_on_reply,
                                                .wakes_in_step = true};
    static const struct actor_role SUBSCRIBER = {.name = "subscriber",
                                                 .has_work = subscriber_has_work,
                                                 .fill_batch = subscriber_act,
                                                 .on_reply = subscriber_on_reply,
                                                 .closed = subscriber_closed,
                                                 .takes_pushes = true};
    const struct sim_options *options = &world->options;
    world->pubsub.publications.violation = &world->violation;
    for (uint32_t i = 0; i < options->publisher_count; i++) {
        actors_add(world, &PUBLISHER, i, options->operation_count / 16);
    }
    for (uint32_t i = 0; i < SUBSCRIBERS && options->publisher_count > 0; i++) {
        actors_add(world, &SUBSCRIBER, i, SUBSCRIBER_STEPS);
    }
}
