/* Checks the frames that a mixed client receives against a model of its connection. Each frame must
 * be a push that the model allows, or a valid reply to the oldest pending command. */
#include "front/resp/drop.h"
#include "sim/workload/mixed/private.h"

#include <stdio.h>

enum error_class {
    ERROR_IMPOSSIBLE, /* The command cannot get this error. */
    ERROR_OF_USAGE,   /* Nothing was done, and the pipeline need not halt. */
    ERROR_FINAL,      /* Nothing was done; halts the pipeline under ON-ERROR STRICT. */
    ERROR_TRANSIENT,  /* Nothing was done; halts it under STRICT and HALT. */
    ERROR_IN_DOUBT
};

/* ---- kinds of commands ---- */

static bool is_blocking(const struct mixed_command *command)
{
    return command->kind == MIXED_POP || command->kind == MIXED_READ_STREAM;
}

static bool is_exec(const struct mixed_command *command)
{
    return (command->features >> FEATURE_MULTI & 1) != 0;
}

static bool has_effect(const struct mixed_command *command)
{
    return command->kind == MIXED_WRITE || command->kind == MIXED_POP;
}

static bool runs_on_keys(const struct mixed_command *command)
{
    return is_blocking(command) || (command->lists != 0 && command->kind != MIXED_QUEUED);
}

static bool needs_cluster(const struct mixed_command *command)
{
    const enum mixed_kind kind = command->kind;
    return runs_on_keys(command) || kind == MIXED_WRITE || kind == MIXED_WATCH ||
           kind == MIXED_SET_USER || kind == MIXED_FINAL_READ;
}

static bool is_forbidden(const struct mixed_model *model, const struct mixed_command *command)
{
    return model->is_restricted &&
           (command->kind == MIXED_SET_USER || (command->lists >> EFFECT_SECRET & 1) != 0);
}

static bool is_unfit_for_subscriber(const struct mixed_model *model, enum mixed_kind kind)
{
    return !model->is_resp3 && model->topics != 0 && kind != MIXED_SUBSCRIBE &&
           kind != MIXED_UNSUBSCRIBE && kind != MIXED_PING && kind != MIXED_QUIT &&
           kind != MIXED_RESET;
}

/* Whether the command must not run because an error has halted the pipeline. Reads may have
 * started before that error. */
static bool is_halted(const struct mixed_model *model, const struct mixed_command *command)
{
    return model->halted_from != 0 && runs_on_keys(command) &&
           (command->number >= model->halted_from || is_blocking(command) ||
            (has_effect(command) && model->halts_writes));
}

static void note_no_effect(struct mixed *mixed, const struct mixed_command *command)
{
    if (command->kind == MIXED_WRITE) {
        effects_refused(&mixed->effects, command->argument);
    } else if (command->kind == MIXED_POP) {
        effects_popped(&mixed->effects, command->argument, 0);
    }
}

/* ---- pushes ---- */

static void take_message(struct mixed_client *client, enum mixed_topic topic, uint32_t number)
{
    struct mixed *mixed = client->mixed;
    mixed_require(client, (client->talk.model.topics >> topic & 1) != 0, "replies",
                  "a message arrives without a subscription");
    if (topic != MIXED_TOPIC_KEY && effects_observed(&mixed->effects, number)) {
        uint32_t *receiver = &mixed->writes[number].receivers[client->number][topic];
        mixed_require(client, mixed->writes[number].publishes && *receiver != client->talk.number,
                      "effects", "a message arrives more often than it was published");
        *receiver = client->talk.number;
    }
}

static void take_invalidation(struct mixed_client *client, const char *keys)
{
    struct mixed_model *model = &client->talk.model;
    if (strcmp(keys, "_") == 0 || strstr(keys, MIXED_LEFT_KEY) != NULL) {
        model->cached &= ~(1U << EFFECT_LEFT);
    }
    if (strcmp(keys, "_") == 0 || strstr(keys, MIXED_RIGHT_KEY) != NULL) {
        model->cached &= ~(1U << EFFECT_RIGHT);
    }
}

/* Returns false if the frame is not a push. In RESP2, pushes are arrays and only a subscriber
 * expects them. */
static bool take_push(struct mixed_client *client, const char *text)
{
    const struct mixed_model *model = &client->talk.model;
    uint32_t number = 0;
    if (model->is_resp3 ? *text != '>' : *text != '*' || model->topics == 0) {
        return false;
    }
    if (strict_frame_take(&text, ">2 $invalidate ", NULL)) {
        take_invalidation(client, text);
    } else if (strict_frame_is(text + 1, "3 $message $" MIXED_CHANNEL " $#", &number)) {
        take_message(client, MIXED_TOPIC_CHANNEL, number);
    } else if (strict_frame_is(text + 1, "4 $pmessage $" MIXED_PATTERN " $" MIXED_CHANNEL " $#",
                               &number)) {
        take_message(client, MIXED_TOPIC_PATTERN, number);
    } else if (strict_frame_begins(text + 1, "3 $message $" MIXED_KEY_CHANNEL " $")) {
        take_message(client, MIXED_TOPIC_KEY, 0);
    } else {
        return false;
    }
    return true;
}

/* ---- errors ---- */

static enum error_class classify_error(const struct mixed_model *model,
                                       const struct mixed_command *command,
                                       const char *text)
{
    const bool logs_in = command->kind == MIXED_AUTH || command->kind == MIXED_WRONG_AUTH;
    const bool is_remote = needs_cluster(command);
    const struct {
        const char *prefix;
        bool is_possible;
        enum error_class class;
    } errors[] = {
        {"-ERR Can't execute ", is_unfit_for_subscriber(model, command->kind), ERROR_OF_USAGE},
        {"-ERR unsubscribe before ", logs_in && model->topics != 0, ERROR_OF_USAGE},
        {"-WRONGPASS ", logs_in, ERROR_OF_USAGE}, /* The node may not know the user yet. */
        {"-TRYAGAIN ", logs_in, ERROR_OF_USAGE},
        {"-NOPERM this user has lost ", model->is_restricted && is_blocking(command), ERROR_FINAL},
        {"-NOPERM ", is_forbidden(model, command), ERROR_FINAL},
        {"-EXECABORT ", is_exec(command) && (model->is_aborted || model->is_restricted),
         ERROR_FINAL},
        {"-REQIDEXPIRED ", (command->features >> FEATURE_REQID & 1) != 0, ERROR_FINAL},
        {"-HALTED ", is_remote && model->on_error == ON_ERROR_STRICT, ERROR_FINAL},
        {"-NOSPACE ", is_remote, ERROR_FINAL},
        {"-CLUSTERDOWN ", is_remote, ERROR_TRANSIENT},
        {"-TRYAGAIN ", is_remote, ERROR_TRANSIENT},
        {"-BUSY ", is_remote, ERROR_TRANSIENT},
        {"-OUTCOMEUNKNOWN ",
         has_effect(command) || command->kind == MIXED_SET_USER ||
             command->kind == MIXED_FINAL_READ,
         ERROR_IN_DOUBT},
    };
    for (size_t i = 0; i < sizeof errors / sizeof errors[0]; i++) {
        if (errors[i].is_possible && strict_frame_begins(text, errors[i].prefix)) {
            return errors[i].class;
        }
    }
    return ERROR_IMPOSSIBLE;
}

static bool take_error(struct mixed_client *client, const char *text)
{
    struct mixed_model *model = &client->talk.model;
    const struct mixed_command *command = &client->pending[0];
    const enum error_class class = classify_error(model, command, text);
    if (class == ERROR_IMPOSSIBLE) {
        return false;
    }
    if (class != ERROR_IN_DOUBT || is_halted(model, command)) {
        note_no_effect(client->mixed, command);
    }
    client->talk.may_be_stuck |= client->talk.has_had_doubt && class == ERROR_TRANSIENT;
    client->talk.has_had_doubt |= class == ERROR_IN_DOUBT;
    model->is_aborted |= command->kind == MIXED_QUEUED || command->kind == MIXED_WATCH;
    const bool halts = (model->on_error == ON_ERROR_STRICT && class >= ERROR_FINAL) ||
                       (model->on_error == ON_ERROR_HALT && class >= ERROR_TRANSIENT);
    if (halts && runs_on_keys(command)) {
        model->halted_from =
            model->halted_from != 0 ? model->halted_from : client->mixed->command_count + 1;
        /* A write with unknown outcome may have committed, and later writes after it. */
        model->halts_writes |= class != ERROR_IN_DOUBT || is_blocking(command);
    }
    return true;
}

/* ---- successful replies ---- */

static bool take_confirmation(struct mixed_model *model,
                              const struct mixed_command *command,
                              const char *text)
{
    const bool adds = command->kind == MIXED_SUBSCRIBE;
    const enum mixed_topic topic = (enum mixed_topic)command->argument;
    model->topics = adds ? model->topics | 1U << topic : model->topics & ~(1U << topic);
    char wanted[96];
    (void)snprintf(wanted, sizeof wanted, "%c3 $%s%ssubscribe $%s :%d", model->is_resp3 ? '>' : '*',
                   topic == MIXED_TOPIC_PATTERN ? "p" : "", adds ? "" : "un",
                   mixed_topic_name(topic), __builtin_popcount(model->topics));
    return strcmp(text, wanted) == 0;
}

static bool take_echo(const struct mixed_client *client, const char *text)
{
    const struct mixed_model *model = &client->talk.model;
    const struct mixed_command *command = &client->pending[0];
    for (uint32_t list = 0; command->kind == MIXED_PING && list < EFFECT_JOBS; list++) {
        mixed_require(client,
                      (model->cached >> list & 1) == 0 ||
                          model->cached_lengths[list] >= command->known_lengths[list],
                      "tracking", "PING overtakes the invalidation of an acknowledged write");
    }
    uint32_t tag = 0;
    const bool is_array = !model->is_resp3 && model->topics != 0;
    return strict_frame_is(text, is_array ? "*2 $pong $tag#" : "$tag#", &tag) &&
           tag == command->number;
}

static bool take_success(struct mixed_client *client, const char *text)
{
    struct mixed_model *model = &client->talk.model;
    const struct mixed_command *command = &client->pending[0];
    switch (command->kind) {
    case MIXED_HELLO:
        model->is_resp3 = command->argument == 3;
        model->cached = model->is_resp3 ? model->cached : 0;
        return strict_frame_begins(text, model->is_resp3 ? "%# $server " : "*# $server ");
    case MIXED_AUTH: model->is_restricted = command->argument != 0; break;
    case MIXED_WRONG_AUTH: return false;
    case MIXED_SET_USER: client->mixed->has_created_user = true; break;
    case MIXED_RESET: *model = (struct mixed_model){0}; return strcmp(text, "+RESET") == 0;
    case MIXED_QUIT: model->is_closed = true; break;
    case MIXED_ON_ERROR:
        model->on_error = (enum on_error)command->argument;
        model->halted_from = 0;
        model->halts_writes = false;
        break;
    case MIXED_TRACKING:
        model->is_tracking = command->argument != 0;
        model->cached = 0;
        break;
    case MIXED_SUBSCRIBE:
    case MIXED_UNSUBSCRIBE: return take_confirmation(model, command, text);
    case MIXED_PING:
    case MIXED_ECHO: return take_echo(client, text);
    case MIXED_WATCH: model->is_watching = true; break;
    case MIXED_MULTI:
    case MIXED_DISCARD: break;
    case MIXED_QUEUED: return strcmp(text, "+QUEUED") == 0;
    case MIXED_LENGTH: return mixed_take_length(client, text);
    case MIXED_WRITE: return !model->is_aborted && mixed_take_write(client, text);
    case MIXED_POP: return mixed_take_pop(client, text);
    case MIXED_READ_STREAM: return mixed_take_stream(client, text);
    case MIXED_FINAL_READ: return mixed_take_final_read(client, text);
    }
    return strcmp(text, "+OK") == 0;
}

/* Records the coverage of feature pairs. Two features form a pair if commands that use them succeed
 * in one pipeline, or if a command that uses one succeeds while the other is enabled on the
 * connection. */
static void count_pairs(struct mixed_client *client)
{
    struct mixed_conversation *talk = &client->talk;
    const struct mixed_model *model = &talk->model;
    const feature_set state = feature_if(model->is_resp3 ? FEATURE_RESP3 : FEATURE_RESP2, true) |
                              feature_if(FEATURE_SUBSCRIPTION, model->topics != 0) |
                              feature_if(FEATURE_TRACKING, model->is_tracking) |
                              feature_if(FEATURE_STRICT, model->on_error == ON_ERROR_STRICT) |
                              feature_if(FEATURE_USER, model->is_restricted) |
                              feature_if(FEATURE_CLOSING, talk->has_ended);
    talk->used |= client->pending[0].features;
    feature_pairs_add(&client->mixed->world->coverage.pairs, talk->used);
    feature_pairs_add(&client->mixed->world->coverage.pairs, state | client->pending[0].features);
}

static bool take_reply(struct mixed_client *client, const char *text)
{
    const struct mixed_model *model = &client->talk.model;
    const struct mixed_command *command = &client->pending[0];
    if (*text == '-') {
        return take_error(client, text);
    }
    if (is_unfit_for_subscriber(model, command->kind) || !take_success(client, text)) {
        return false;
    }
    mixed_require(client, !is_forbidden(model, command), "access", "the user may not run it");
    mixed_require(client, !is_halted(model, command), "halts",
                  "it has run behind an error that halts the pipeline");
    if (runs_on_keys(command) || command->kind == MIXED_SUBSCRIBE) {
        count_pairs(client);
    }
    return true;
}

static void drop_oldest(struct mixed_client *client)
{
    struct mixed_conversation *talk = &client->talk;
    if (is_exec(&client->pending[0]) || client->pending[0].kind == MIXED_DISCARD) {
        talk->model.is_watching = false;
        talk->model.is_aborted = false;
    }
    talk->has_cut_wait = talk->has_ended && is_blocking(&client->pending[0]);
    talk->pending_count--;
    memmove(client->pending, client->pending + 1, talk->pending_count * sizeof *client->pending);
    talk->progress_us = client->mixed->world->now_us;
    talk->used = talk->pending_count > 0 ? talk->used : 0;
}

static bool is_reply_due(const struct mixed_client *client)
{
    const struct mixed_conversation *talk = &client->talk;
    return talk->pending_count > 0 && !talk->model.is_closed &&
           client->pending[0].end_offset <= talk->delivered_size;
}

void mixed_take_frame(struct mixed_client *client, const struct strict_frame *frame)
{
    const bool is_push = take_push(client, frame->text);
    const bool is_reply = !is_push && is_reply_due(client);
    mixed_require(client, is_push || is_reply, "replies", "no command awaits this frame");
    if (is_reply) {
        mixed_require(client, take_reply(client, frame->text), "replies",
                      "the frame is no reply to this command");
    }
    mixed_require(client, client->talk.model.is_resp3 ? !frame->needs_resp2 : !frame->needs_resp3,
                  "replies", "the frame is of the other protocol version");
    if (is_reply) {
        drop_oldest(client);
    }
}

/* ---- the end of a connection ---- */

/* Whether the user has lost a command while a script or transaction, which could use it, was in
 * flight. The node then cancels all commands, and their outcomes are unknown. */
static bool is_revoked(const struct mixed_client *client)
{
    bool may_use_it = false;
    for (uint32_t i = 0; i < client->talk.pending_count; i++) {
        const struct mixed_command *command = &client->pending[i];
        const feature_set opaque =
            feature_if(FEATURE_MULTI, true) | feature_if(FEATURE_SCRIPT, true);
        may_use_it |= command->kind == MIXED_WRITE && (command->features & opaque) != 0;
    }
    return may_use_it && session_was_dropped_for(client->connection.session, DROP_PERMISSIONS);
}

void mixed_take_close(struct mixed_client *client)
{
    struct mixed_conversation *talk = &client->talk;
    if (is_revoked(client)) {
        return;
    }
    const bool is_served = talk->has_ended && (!is_reply_due(client) || talk->has_cut_wait);
    /* A standalone listener sends no nil for a blocking command whose client has closed its side,
     * and drops its clients when the node has no majority. */
    const bool is_dropped =
        client->connection.listener != NULL &&
        (talk->was_isolated || (talk->has_ended && is_blocking(&client->pending[0])));
    /* A subscription to notifications waits for its feed, and is dropped if that cannot start. */
    const bool subscribes =
        talk->model.topics != 0 ||
        (talk->pending_count > 0 && client->pending[0].kind == MIXED_SUBSCRIBE &&
         client->pending[0].argument == MIXED_TOPIC_KEY);
    mixed_require(client,
                  is_served || is_dropped || talk->model.is_closed || subscribes ||
                      talk->may_be_stuck,
                  "replies", "the node closes the connection without a reason");
    /* A node answers each command that it has started, unless the grace period for closing has run
     * out. Within that period, the unanswered commands have therefore not run. */
    const uint64_t waited_us = client->mixed->world->now_us - client->pending[0].sent_us;
    talk->model.is_closed |=
        talk->pending_count > 0 && waited_us < DROP_GRACE_MS * MILLISECOND * 3 / 4;
}

void mixed_abandon_pending(struct mixed_client *client)
{
    struct mixed_conversation *talk = &client->talk;
    struct mixed_model model = talk->model;
    for (uint32_t i = 0; i < talk->pending_count; i++) {
        const struct mixed_command *command = &client->pending[i];
        const enum mixed_kind kind = command->kind;
        if (model.is_closed || command->end_offset > talk->delivered_size ||
            is_halted(&model, command) || is_forbidden(&model, command)) {
            note_no_effect(client->mixed, command);
        }
        model.is_closed |= kind == MIXED_QUIT;
        model.is_restricted &= kind != MIXED_AUTH && kind != MIXED_RESET;
        model.halted_from = kind != MIXED_ON_ERROR && kind != MIXED_RESET ? model.halted_from : 0;
    }
    talk->pending_count = 0;
}
