/* The commands SLOWLOG and LATENCY, and the recording of their data. A "note" is the description of
 * a command that the slow log keeps. */
#include "front/resp/slow_commands.h"

#include "base/inline.h"
#include "front/resp/commands/client.h"
#include "front/resp/handlers.h"
#include "front/resp/session.h"
#include "front/stats/metrics.h"
#include "front/stats/slow_entries.h"

#define SLOWLOG_COUNT_DEFAULT 10
/* Limit on one transaction's notes: enough for at least 4,000 commands, and usually 12,000. */
#define QUEUED_NOTES_MAX ((size_t)1024 * 1024)
/* The limit while memory is short: usually enough for 45 commands. */
#define QUEUED_NOTES_LEAST ((size_t)4096)
/* The command's number and the note's size precede each note. */
#define QUEUED_NOTE_SIZE_MAX (8 + sizeof(struct slow_command))

Q_NOINLINE static void note_words(struct slow_command *out, const struct call *call)
{
    out->word_count = 0;
    if (call->request.op == OP_EXEC) {
        slow_command_keep_transaction(out, &call->request);
        return;
    }
    if (call->arg_count > 1 && call->command->keys.first != 1) {
        slow_word_keep(&out->words[out->word_count++], call->args[1]);
        out->first_key = 1;
    }
    (void)command_each_key(call->command, call->args, call->arg_count, slow_command_keep_key, out);
}

void slow_command_note(struct slow_command *out, const struct call *call)
{
    out->command = call->command;
    out->parent = call->parent;
    out->is_upper_case = call->args[0].data[0] < 'a';
    out->arg_count = (uint32_t)call->arg_count;
    out->word_count = 1;
    out->first_key = 0;
    if (call->command->keys.first == 1 && !key_spec_has_many(&call->command->keys)) {
        slow_word_keep(&out->words[0], call->args[1]);
    } else {
        note_words(out, call);
    }
}

/* Returns the note's size without its unused words. */
static size_t note_size(const struct slow_command *command)
{
    return offsetof(struct slow_command, words) + command->word_count * sizeof *command->words;
}

/* Notes count as their client's memory. They stop growing once a quarter of all clients' memory is
 * in use, long before a client would wait or be closed for them. */
static size_t notes_size_max(const struct front *front)
{
    const struct budget *memory = front->share.memory;
    const bool is_short = memory != NULL && memory->used > memory->limit / 4;
    return is_short ? QUEUED_NOTES_LEAST : QUEUED_NOTES_MAX;
}

void slow_queued_note(struct buf *notes, size_t number, const struct call *call)
{
    if (buf_size(notes) + QUEUED_NOTE_SIZE_MAX <= notes_size_max(call->resp->session->front)) {
        struct slow_command command;
        slow_command_note(&command, call);
        buf_append_uint(notes, number, 4);
        buf_append_sized(notes, bytes_of(&command, note_size(&command)));
    }
}

Q_NOINLINE static void add_entry(const struct slot *slot, uint64_t took_us)
{
    const uint32_t slowest = slot->node_request.times.slowest;
    struct slow_command command = slot->what;
    struct reader r = reader_of(buf_bytes(&slot->slow_notes));
    while (slowest != 0 && reader_left(&r) > 0) {
        const uint32_t number = read_u32(&r);
        const struct bytes note = read_sized(&r);
        if (number == slowest) {
            memcpy(&command, note.data, note.size);
        }
    }
    slow_entry_add(slot->resp->session, &command, &slot->node_request, took_us,
                   client_name_text(&slot->resp->name));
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

void slow_command_answered(const struct slot *slot, uint64_t took_us)
{
    struct front *front = slot->resp->session->front;
    const uint64_t spike_ms = front->settings.latency_threshold_ms;
    if (spike_ms > 0 && took_us / 1000 >= spike_ms) {
        note_spike(&front->metrics->spikes, /* Only reached with metrics. */
                   front_wall_ms(front) / 1000, took_us / 1000);
    }
    if (slow_log_takes(&front->slow_log, took_us)) {
        add_entry(slot, took_us);
    }
}

/* Only these tasks are logged. Others wait on purpose, or may have secrets among their
 * arguments. */
static bool is_task_on_data(enum command_id id)
{
    return id == CMD_KEYS || id == CMD_RANDOMKEY || id == CMD_FLUSHDB || id == CMD_FLUSHALL;
}

void slow_task_note(struct slot *slot, const struct call *call)
{
    slot->node_request.times = (struct request_times){0};
    if (is_task_on_data(call->command->id)) {
        slow_command_note(&slot->what, call);
    }
}

void slow_task_answered(const struct slot *slot)
{
    if (is_task_on_data(slot->command->id)) {
        slow_command_answered(slot,
                              metrics_begin(slot->resp->session->front->metrics) - slot->began_us);
    }
}

/* ---- SLOWLOG ---- */

/* Redis shows the name as the client sent it, so a stand-alone listener restores upper case. */
static void print_name(const struct call *call, const struct slow_command *command)
{
    char name[SLOW_NAME_SIZE];
    slow_command_name(command, name);
    const bool is_upper_case =
        command->is_upper_case && call->resp->session->listener->mode == LISTENER_STANDALONE;
    for (char *at = name; is_upper_case && *at != '\0'; at++) {
        *at = (char)(*at >= 'a' && *at <= 'z' ? *at - 'a' + 'A' : *at);
    }
    resp_print_text(call->out, name);
}

/* Prints the name and the first argument. Keys follow only if the first argument is not a key. */
static void print_command(const struct call *call, const struct slow_command *command)
{
    const size_t count =
        command->command != NULL && command->command->keys.first == 1 ? 1 : command->word_count;
    const bool has_more = command->arg_count > 1 + count;
    struct buf text = {0};
    resp_print_array(call->out, 1 + count + has_more);
    print_name(call, command);
    for (size_t i = 0; i < count; i++) {
        const struct slow_word *word = &command->words[i];
        buf_append(&text, slow_word_start(word));
        if (word->size > SLOW_WORD_SIZE_MAX) {
            buf_append_format(&text, "... (%d more bytes)", word->size - SLOW_WORD_SIZE_MAX);
        }
        resp_print_bulk(call->out, buf_bytes(&text));
        buf_clear(&text);
    }
    if (has_more) {
        buf_append_format(&text, "... (%zu more arguments)", command->arg_count - 1 - count);
        resp_print_bulk(call->out, buf_bytes(&text));
    }
    buf_deinit(&text);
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
    const struct slow_entry *entries[SLOW_LOG_MAX];
    const size_t there = slow_log_list(log, entries);
    const size_t count = wanted < 0 || (uint64_t)wanted > there ? there : (size_t)wanted;
    resp_print_array(call->out, count);
    for (size_t i = 0; i < count; i++) {
        const struct slow_entry *entry = entries[i];
        resp_print_array(call->out, 6);
        resp_print_integer(call->out, (int64_t)entry->id);
        resp_print_integer(call->out, (int64_t)(entry->wall_ms / 1000));
        resp_print_integer(call->out, (int64_t)entry->took_us);
        const struct slow_command shown = slow_entry_shown(call->resp->session, entry);
        print_command(call, &shown);
        resp_print_text(call->out, entry->peer);
        resp_print_text(call->out, entry->client);
    }
}

void answer_slowlog_len(struct call *call)
{
    const struct slow_log *log = &call->resp->session->front->slow_log;
    const struct slow_entry *entries[SLOW_LOG_MAX];
    resp_print_integer(call->out, (int64_t)slow_log_list(log, entries));
}

void answer_slowlog_reset(struct call *call)
{
    slow_log_reset(&call->resp->session->front->slow_log);
    resp_print_ok(call->out);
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

void answer_latency_doctor(struct call *call)
{
    const struct front *front = call->resp->session->front;
    struct buf text = {0};
    if (has_spikes(front->metrics)) {
        buf_append_format(&text, "command: %llu latency spikes, the worst of %llu ms.\n",
                          (unsigned long long)front->metrics->spikes.count,
                          (unsigned long long)front->metrics->spikes.longest_ms);
    } else if (front->settings.latency_threshold_ms == 0) {
        buf_append_text(&text, "Latency monitoring is disabled: set latency-monitor-threshold.\n");
    } else {
        buf_append_text(&text, "No latency spike was observed on this node.\n");
    }
    buf_append_text(&text, "`quorate top` shows where the time of slow commands goes.\n");
    client_print_page(call->resp, call->protocol, call->out, buf_bytes(&text));
    buf_deinit(&text);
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

/* Sums the histograms of all consistency levels. */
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

/* Several commands may share one operation, and so one histogram. Only the shortest name reports
 * it: "set", not "getset". */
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

/* ---- INFO latencystats ---- */

/* Returns the upper bound of the bucket that holds the quantile. */
static double quantile_us(const struct histogram *histogram, uint64_t per_mille)
{
    const uint64_t rank = (histogram_count(histogram) * per_mille + 999) / 1000;
    size_t step = 0;
    for (uint64_t count = histogram->counts[0]; count < rank && step + 1 < HISTOGRAM_STEPS;) {
        count += histogram->counts[++step];
    }
    return (double)histogram_step_us(step);
}

void latency_print_percentiles(const struct front *front, struct buf *out)
{
    size_t count = 0;
    const struct command *all = commands_all(&count);
    for (size_t i = 0; i < count; i++) {
        const struct histogram times = histogram_of(front, all[i].op);
        if (histogram_count(&times) > 0 && is_counted(all, count, i)) {
            buf_append_format(out, "latency_percentiles_usec_%s:p50=%.3f,p99=%.3f,p99.9=%.3f\r\n",
                              all[i].name, quantile_us(&times, 500), quantile_us(&times, 990),
                              quantile_us(&times, 999));
        }
    }
}
