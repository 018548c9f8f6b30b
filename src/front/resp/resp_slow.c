/* SLOWLOG and LATENCY. */
#include "front/resp/resp_slow.h"

#include "base/short_bytes.h"
#include "front/metrics.h"
#include "front/resp/resp_handlers.h"
#include "front/resp/resp_session.h"

#include <stdio.h>

#define SLOWLOG_COUNT_DEFAULT 10

void slow_command_note(struct slow_command *out, const struct call *call)
{
    const struct bytes key = call->arg_count > 1 ? call->args[1] : (struct bytes){0};
    const size_t kept = key.size < SLOW_KEY_SIZE_MAX ? key.size : SLOW_KEY_SIZE_MAX;
    out->name = call->command->name;
    out->is_upper_case = call->args[0].data[0] < 'a';
    out->arg_count = (uint32_t)call->arg_count;
    out->key_size = (uint16_t)(key.size < UINT16_MAX ? key.size : UINT16_MAX);
    (void)short_bytes_copy(out->key, bytes_of(key.data, kept));
}

/* Not snprintf: under overload every request is slow, and would be a tenth slower still. */
static void copy_name(char out[SLOW_NAME_SIZE], const char *name)
{
    const size_t whole = strlen(name);
    const size_t size = whole < SLOW_NAME_SIZE ? whole : SLOW_NAME_SIZE - 1;
    memcpy(out, name, size);
    out[size] = '\0';
}

static void note_spike(struct latency_spikes *spikes, uint64_t at_s, uint64_t took_ms)
{
    struct latency_sample *last = &spikes->samples[(spikes->count - 1) % LATENCY_SAMPLES_MAX];
    if (spikes->count == 0 || last->at_s != at_s) {
        last = &spikes->samples[spikes->count++ % LATENCY_SAMPLES_MAX];
        *last = (struct latency_sample){.at_s = at_s};
    }
    last->took_ms = took_ms > last->took_ms ? took_ms : last->took_ms;
    spikes->longest_ms = took_ms > spikes->longest_ms ? took_ms : spikes->longest_ms;
}

void slow_command_answered(struct session *session,
                           const struct slow_command *command,
                           uint64_t took_us)
{
    struct front *front = session->front;
    const uint64_t spike_ms = front->settings.latency_threshold_ms;
    if (spike_ms > 0 && took_us / 1000 >= spike_ms) {
        note_spike(&front->metrics->spikes, /* Without metrics nothing is timed. */
                   front->env->wall_ms(front->env->context) / 1000, took_us / 1000);
    }
    if (front->slow_log.least_us == 0 || took_us < front->slow_log.least_us) {
        return;
    }
    struct slow_entry *entry = slow_log_add(&front->slow_log);
    entry->command = *command;
    entry->took_us = took_us;
    entry->wall_ms = front->env->wall_ms(front->env->context);
    copy_name(entry->peer, session->peer);
    copy_name(entry->client, client_name_text(&session->resp->name));
}

/* ---- SLOWLOG ---- */

/* Redis has the name as it was sent, which a stand-alone port follows. */
static void print_name(const struct call *call, const struct slow_command *command)
{
    char name[COMMAND_NAME_MAX + 1];
    (void)snprintf(name, sizeof name, "%s", command->name);
    const bool is_upper_case =
        command->is_upper_case && call->resp->session->listener->mode == LISTENER_STANDALONE;
    for (char *at = name; is_upper_case && *at != '\0'; at++) {
        *at = (char)(*at >= 'a' && *at <= 'z' ? *at - 'a' + 'A' : *at);
    }
    resp_print_text(call->out, name);
}

static void print_command(const struct call *call, const struct slow_command *command)
{
    struct buf *out = call->out;
    const bool has_key = command->arg_count > 1;
    const bool is_cut = command->key_size > SLOW_KEY_SIZE_MAX;
    char text[64];
    resp_print_array(out, 1 + (size_t)has_key + (command->arg_count > 2));
    print_name(call, command);
    if (has_key) {
        struct buf key = {0};
        buf_append(&key, bytes_of(command->key, is_cut ? SLOW_KEY_SIZE_MAX : command->key_size));
        if (is_cut) {
            buf_append_format(&key, "... (%u more bytes)", command->key_size - SLOW_KEY_SIZE_MAX);
        }
        resp_print_bulk(out, buf_bytes(&key));
        buf_deinit(&key);
    }
    if (command->arg_count > 2) {
        (void)snprintf(text, sizeof text, "... (%u more arguments)", command->arg_count - 2);
        resp_print_text(out, text);
    }
}

void answer_slowlog_get(struct call *call)
{
    const struct slow_log *log = &call->resp->session->front->slow_log;
    int64_t wanted = SLOWLOG_COUNT_DEFAULT;
    if (call->arg_count > 3) {
        (void)call_syntax_error(call);
        return;
    }
    if (call->arg_count == 3 && (!bytes_to_int64(call->args[2], &wanted) || wanted < -1)) {
        resp_print_error_format(call->out, "ERR", "count should be greater than or equal to -1");
        return;
    }
    const size_t there = slow_log_count(log);
    const size_t count = wanted < 0 || (uint64_t)wanted > there ? there : (size_t)wanted;
    resp_print_array(call->out, count);
    for (size_t i = 0; i < count; i++) {
        const struct slow_entry *entry = slow_log_at(log, i);
        resp_print_array(call->out, 6);
        resp_print_integer(call->out, (int64_t)entry->id);
        resp_print_integer(call->out, (int64_t)(entry->wall_ms / 1000));
        resp_print_integer(call->out, (int64_t)entry->took_us);
        print_command(call, &entry->command);
        resp_print_text(call->out, entry->peer);
        resp_print_text(call->out, entry->client);
    }
}

void answer_slowlog_len(struct call *call)
{
    const struct slow_log *log = &call->resp->session->front->slow_log;
    resp_print_integer(call->out, (int64_t)slow_log_count(log));
}

void answer_slowlog_reset(struct call *call)
{
    slow_log_reset(&call->resp->session->front->slow_log);
    resp_print_status(call->out, bytes_of_text("OK"));
}

/* ---- LATENCY LATEST and HISTORY: one event, `command` ---- */

static bool has_spikes(const struct metrics *metrics)
{
    return metrics != NULL && metrics->spikes.count > 0;
}

/* `number` counts from the first sample ever. */
static void print_sample(struct buf *out, const struct latency_spikes *spikes, uint64_t number)
{
    const struct latency_sample *sample = &spikes->samples[number % LATENCY_SAMPLES_MAX];
    resp_print_integer(out, (int64_t)sample->at_s);
    resp_print_integer(out, (int64_t)sample->took_ms);
}

void answer_latency_history(struct call *call)
{
    const struct metrics *metrics = call->resp->session->front->metrics;
    const bool has_some =
        has_spikes(metrics) && bytes_equal(call->args[2], bytes_of_text("command"));
    const uint64_t end = has_some ? metrics->spikes.count : 0;
    const uint64_t first = end > LATENCY_SAMPLES_MAX ? end - LATENCY_SAMPLES_MAX : 0;
    resp_print_array(call->out, (size_t)(end - first));
    for (uint64_t number = first; number < end; number++) {
        resp_print_array(call->out, 2);
        print_sample(call->out, &metrics->spikes, number);
    }
}

void answer_latency_latest(struct call *call)
{
    const struct metrics *metrics = call->resp->session->front->metrics;
    resp_print_array(call->out, has_spikes(metrics) ? 1 : 0);
    if (has_spikes(metrics)) {
        resp_print_array(call->out, 4);
        resp_print_text(call->out, "command");
        print_sample(call->out, &metrics->spikes, metrics->spikes.count - 1);
        resp_print_integer(call->out, (int64_t)metrics->spikes.longest_ms);
    }
}

void answer_latency_reset(struct call *call)
{
    struct metrics *metrics = call->resp->session->front->metrics;
    bool is_named = call->arg_count == 2;
    for (size_t i = 2; i < call->arg_count; i++) {
        is_named |= bytes_equal(call->args[i], bytes_of_text("command"));
    }
    const bool resets = is_named && has_spikes(metrics);
    if (resets) {
        metrics->spikes = (struct latency_spikes){0};
    }
    resp_print_integer(call->out, resets ? 1 : 0);
}

/* ---- LATENCY HISTOGRAM ---- */

/* All levels together. */
static struct histogram histogram_of(const struct front *front, enum op op)
{
    struct histogram sum = {0};
    for (size_t level = 0; front->metrics != NULL && level < METRICS_LEVELS; level++) {
        const struct histogram *one = &front->metrics->requests[op][level];
        for (size_t i = 0; i <= HISTOGRAM_STEPS; i++) {
            sum.counts[i] += one->counts[i];
        }
        sum.sum_us += one->sum_us;
    }
    return sum;
}

/* Several names may be the same to the node: the shortest one speaks for all, "set" and not
 * "getset". */
static bool is_counted(const struct command *all, size_t count, size_t i)
{
    bool is_it = command_takes_options(&all[i]);
    for (size_t other = 0; other < count && is_it; other++) {
        const size_t size = strlen(all[other].name);
        const size_t own = strlen(all[i].name);
        const bool is_before = size < own || (size == own && other < i);
        is_it = !command_takes_options(&all[other]) || all[other].op != all[i].op || !is_before;
    }
    return is_it;
}

static bool is_asked(const struct call *call, const struct command *command)
{
    bool is_named = call->arg_count == 2;
    for (size_t i = 2; i < call->arg_count && !is_named; i++) {
        is_named = commands_find(call->args[i]) == command;
    }
    return is_named;
}

static void print_histogram(struct call *call, const struct histogram *histogram)
{
    size_t steps = 0;
    for (size_t i = 0; i < HISTOGRAM_STEPS; i++) {
        steps += histogram->counts[i] > 0;
    }
    uint64_t count = 0;
    resp_print_map(call->out, call->protocol, 2);
    resp_print_text(call->out, "calls");
    resp_print_integer(call->out, (int64_t)histogram_count(histogram));
    resp_print_text(call->out, "histogram_usec");
    resp_print_map(call->out, call->protocol, steps);
    for (size_t i = 0; i < HISTOGRAM_STEPS; i++) {
        count += histogram->counts[i];
        if (histogram->counts[i] > 0) {
            resp_print_integer(call->out, (int64_t)histogram_step_us(i));
            resp_print_integer(call->out, (int64_t)count);
        }
    }
}

void answer_latency_histogram(struct call *call)
{
    const struct front *front = call->resp->session->front;
    size_t all_count = 0;
    const struct command *all = commands_all(&all_count);
    struct buf out = {0};
    struct buf *const real = call->out;
    size_t found = 0;
    call->out = &out;
    for (size_t i = 0; i < all_count; i++) {
        const bool is_wanted =
            call->arg_count == 2 ? is_counted(all, all_count, i) : command_takes_options(&all[i]);
        const struct histogram histogram = histogram_of(front, is_wanted ? all[i].op : OP_NOTHING);
        if (is_wanted && is_asked(call, &all[i]) && histogram_count(&histogram) > 0) {
            resp_print_text(&out, all[i].name);
            print_histogram(call, &histogram);
            found++;
        }
    }
    call->out = real;
    resp_print_map(real, call->protocol, found);
    buf_append(real, buf_bytes(&out));
    buf_deinit(&out);
}
