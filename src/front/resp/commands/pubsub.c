/* PUBSUB: asks every node about its subscriptions (front/pubsub/channels.h), and merges the
 * answers. With mode=redis-cluster it asks only this node, because the client adds them up. */
#include "base/os/heap.h"
#include "front/pubsub/channels.h"
#include "front/resp/commands/publish.h"
#include "front/resp/handlers.h"
#include "front/resp/session.h"
#include "node/links/broadcast.h"

#include <stdlib.h>

struct survey {
    struct resp_task base;
    struct broadcast broadcast;
    struct links *links;
    struct buf question; /* Owned. */
    uint64_t *counts;    /* Owned: for NUMSUB, a count for each name. */
    size_t name_count;
    struct buf names; /* Owned: the names from all nodes, each after its size. */
    bool wants_count; /* NUMPAT. */
    bool is_too_big;
};

static void free_survey(struct survey *survey)
{
    buf_deinit(&survey->question);
    buf_deinit(&survey->names);
    heap_free(survey->counts);
    heap_free(survey);
}

static void on_answer(struct broadcast *broadcast, struct bytes answer)
{
    struct survey *survey = LIST_ITEM(broadcast, struct survey, broadcast);
    struct reader r = reader_of(answer);
    survey->is_too_big |= read_u8(&r) != 0 || buf_size(&survey->names) > BROADCAST_ANSWERS_MAX;
    if (r.failed || survey->is_too_big) {
        return;
    }
    if (survey->counts == NULL) {
        buf_append(&survey->names, read_bytes(&r, reader_left(&r)));
        return;
    }
    for (size_t i = 0; i < survey->name_count; i++) {
        survey->counts[i] += read_u32(&r);
    }
}

static void print_counts(const struct survey *survey, struct buf *out)
{
    struct reader r = reader_of(buf_bytes(&survey->question));
    (void)read_u16(&r);
    resp_print_array(out, 2 * survey->name_count);
    for (size_t i = 0; i < survey->name_count; i++) {
        resp_print_bulk(out, read_sized(&r));
        resp_print_integer(out, (int64_t)survey->counts[i]);
    }
}

static int compare_names(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

/* Prints each name once, though several nodes may have it. */
static void print_names(const struct survey *survey, struct buf *out)
{
    struct bytes *names = heap_alloc_raw((buf_size(&survey->names) / 4 + 1) * sizeof *names);
    size_t count = 0;
    struct reader r = reader_of(buf_bytes(&survey->names));
    while (reader_left(&r) > 0 && !r.failed) {
        names[count] = read_sized(&r);
        count += !r.failed;
    }
    qsort(names, count, sizeof *names, compare_names);
    size_t distinct = 0;
    for (size_t i = 0; i < count; i++) {
        if (distinct == 0 || !bytes_equal(names[distinct - 1], names[i])) {
            names[distinct++] = names[i];
        }
    }
    if (survey->wants_count) {
        resp_print_integer(out, (int64_t)distinct);
    } else {
        resp_print_array(out, distinct);
    }
    for (size_t i = 0; i < distinct && !survey->wants_count; i++) {
        resp_print_bulk(out, names[i]);
    }
    heap_free(names);
}

static void on_done(struct broadcast *broadcast)
{
    struct survey *survey = LIST_ITEM(broadcast, struct survey, broadcast);
    struct buf out = {0};
    if (survey->is_too_big) {
        resp_print_error_format(&out, "TOOBIG", "the names have more than 16 MiB; ask for fewer");
    } else if (survey->counts != NULL) {
        print_counts(survey, &out);
    } else {
        print_names(survey, &out);
    }
    resp_task_ended(&survey->base, buf_bytes(&out));
    buf_deinit(&out);
    free_survey(survey);
}

static void run(struct resp_task *base)
{
    struct survey *survey = LIST_ITEM(base, struct survey, base);
    const struct session *session = base->slot->resp->session;
    if (session->listener->mode != LISTENER_REDIS_CLUSTER || session->resp->is_tool) {
        links_broadcast(survey->links, &survey->broadcast, buf_bytes(&survey->question));
        return;
    }
    struct buf answer = {0};
    pubsub_receive(session->front, buf_bytes(&survey->question), BROADCAST_ANSWERS_MAX, &answer);
    on_answer(&survey->broadcast, buf_bytes(&answer));
    buf_deinit(&answer);
    on_done(&survey->broadcast);
}

static void abandon(struct resp_task *base)
{
    struct survey *survey = LIST_ITEM(base, struct survey, base);
    links_broadcast_cancel(survey->links, &survey->broadcast);
    free_survey(survey);
}

static struct survey *survey_new(const struct call *call, uint8_t question, enum topic_kind kind)
{
    struct survey *survey = heap_alloc(sizeof *survey);
    survey->base = (struct resp_task){.run = run, .abandon = abandon};
    survey->broadcast = (struct broadcast){.answered = on_answer, .done = on_done};
    survey->links = call->resp->session->front->node->links;
    buf_append_uint(&survey->question, question, 1);
    buf_append_uint(&survey->question, kind, 1);
    return survey;
}

static struct resp_task *admit(struct call *call, struct survey *survey)
{
    if (!call_can_broadcast(call, buf_size(&survey->question))) {
        free_survey(survey);
        return NULL;
    }
    return &survey->base;
}

struct resp_task *start_pubsub_numsub(struct call *call)
{
    const bool is_sharded = call->command->id == CMD_PUBSUB_SHARDNUMSUB;
    struct survey *survey =
        survey_new(call, QUESTION_NUMSUB, is_sharded ? TOPIC_SHARD_CHANNEL : TOPIC_CHANNEL);
    survey->name_count = call->arg_count - 2;
    survey->counts = heap_alloc(call->arg_count * sizeof *survey->counts);
    for (size_t i = 2; i < call->arg_count; i++) {
        buf_append_sized(&survey->question, call->args[i]);
    }
    return admit(call, survey);
}

struct resp_task *start_pubsub_channels(struct call *call)
{
    if (call->arg_count > 3) {
        resp_print_error_format(call->out, "ERR",
                                "unknown subcommand or wrong number of arguments for '%s'. Try "
                                "PUBSUB HELP.",
                                call->command->name);
        return NULL;
    }
    const struct bytes pattern = call->arg_count == 3 ? call->args[2] : bytes_of_text("*");
    if (pattern.size > KEY_SIZE_MAX) {
        resp_print_error_format(call->out, "TOOBIG", "a pattern may have at most %zu bytes",
                                KEY_SIZE_MAX);
        return NULL;
    }
    const bool is_sharded = call->command->id == CMD_PUBSUB_SHARDCHANNELS;
    struct survey *survey =
        survey_new(call, QUESTION_LIST, is_sharded ? TOPIC_SHARD_CHANNEL : TOPIC_CHANNEL);
    buf_append(&survey->question, pattern);
    return admit(call, survey);
}

struct resp_task *start_pubsub_numpat(struct call *call)
{
    struct survey *survey = survey_new(call, QUESTION_LIST, TOPIC_PATTERN);
    survey->wants_count = true;
    buf_append_text(&survey->question, "*");
    return admit(call, survey);
}
