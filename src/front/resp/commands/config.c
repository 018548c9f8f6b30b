/* CONFIG: Redis's settings, with the values that apply to Quorate.
 *
 * A few can be changed, for this node and until it restarts. Those that only tune Redis's memory
 * layout are remembered but have no effect. Any other can only be set to its current value, so that
 * a program that relies on a different value gets an error.
 */
#include "base/text/glob.h"
#include "front/acl/directory.h"
#include "front/pubsub/notifier.h"
#include "front/resp/commands/neutral_values.h"
#include "front/resp/commands/select.h"
#include "front/resp/handlers.h"
#include "front/resp/session.h"
#include "front/stats/metrics.h"
#include "node/raft/eviction/eviction_stats.h"

#include <inttypes.h>
#include <stdio.h>

/* The new values of one CONFIG SET, applied only if all are valid. */
struct draft {
    struct settings settings;
    uint64_t slow_us;
    size_t acl_log_max;
    uint32_t idle_timeout_ms;
};

enum unit { UNIT_NUMBER, UNIT_BYTES, UNIT_YES_NO };

static const struct remembered {
    const char *name;
    const char *alias;
    enum unit unit;
    int64_t initial;
    int64_t least;
} REMEMBERED[] = {
    {"activerehashing", NULL, UNIT_YES_NO, 1, 0},
    {"busy-reply-threshold", "lua-time-limit", UNIT_NUMBER, 5000, 0},
    {"hash-max-listpack-entries", "hash-max-ziplist-entries", UNIT_NUMBER, 512, 0},
    {"hash-max-listpack-value", "hash-max-ziplist-value", UNIT_BYTES, 64, 0},
    {"hll-sparse-max-bytes", NULL, UNIT_BYTES, 3000, 0},
    {"lazyfree-lazy-eviction", NULL, UNIT_YES_NO, 0, 0},
    {"lazyfree-lazy-expire", NULL, UNIT_YES_NO, 0, 0},
    {"lazyfree-lazy-server-del", NULL, UNIT_YES_NO, 0, 0},
    {"lazyfree-lazy-user-del", NULL, UNIT_YES_NO, 0, 0},
    {"lazyfree-lazy-user-flush", NULL, UNIT_YES_NO, 0, 0},
    {"list-compress-depth", NULL, UNIT_NUMBER, 0, 0},
    {"list-max-listpack-size", "list-max-ziplist-size", UNIT_NUMBER, -2, INT32_MIN},
    {"set-max-intset-entries", NULL, UNIT_NUMBER, 512, 0},
    {"set-max-listpack-entries", NULL, UNIT_NUMBER, 128, 0},
    {"set-max-listpack-value", NULL, UNIT_BYTES, 64, 0},
    {"stream-node-max-bytes", NULL, UNIT_BYTES, 4096, 0},
    {"stream-node-max-entries", NULL, UNIT_NUMBER, 100, 0},
    {"zset-max-listpack-entries", "zset-max-ziplist-entries", UNIT_NUMBER, 128, 0},
    {"zset-max-listpack-value", "zset-max-ziplist-value", UNIT_BYTES, 64, 0},
};

#define REMEMBERED_COUNT (sizeof REMEMBERED / sizeof REMEMBERED[0])
_Static_assert(REMEMBERED_COUNT <= SETTINGS_REMEMBERED_MAX, "each has a place in struct settings");

/* ---- values ---- */

static const char NOT_AN_INTEGER[] = "argument couldn't be parsed into an integer";

static bool parse_bytes(struct bytes text, int64_t *out_value)
{
    static const struct {
        const char *suffix;
        int64_t factor;
    } UNITS[] = {{"", 1},        {"B", 1},        {"K", 1000},       {"KB", 1024},
                 {"M", 1000000}, {"MB", 1048576}, {"G", 1000000000}, {"GB", 1073741824}};
    size_t digits = 0;
    while (digits < text.size && text.data[digits] >= '0' && text.data[digits] <= '9') {
        digits++;
    }
    for (size_t i = 0; i < sizeof UNITS / sizeof UNITS[0]; i++) {
        if (bytes_equal_word(bytes_of(text.data + digits, text.size - digits), UNITS[i].suffix)) {
            return bytes_to_int64(bytes_of(text.data, digits), out_value) &&
                   !__builtin_mul_overflow(*out_value, UNITS[i].factor, out_value);
        }
    }
    return false;
}

/* Returns NULL, or why the value is invalid. */
static const char *parse_value(enum unit unit, int64_t least, struct bytes text, int64_t *out_value)
{
    if (unit == UNIT_YES_NO) {
        *out_value = bytes_equal_word(text, "YES");
        const bool is_valid = *out_value == 1 || bytes_equal_word(text, "NO");
        return is_valid ? NULL : "argument must be 'yes' or 'no'";
    }
    if (unit == UNIT_BYTES) {
        return parse_bytes(text, out_value) ? NULL : "argument must be a memory value";
    }
    if (!bytes_to_int64(text, out_value)) {
        return NOT_AN_INTEGER;
    }
    if (*out_value >= least) {
        return NULL;
    }
    return least == 0 ? "argument must be between 0 and 9223372036854775807 inclusive"
                      : "argument is out of range";
}

static void print_remembered(const struct settings *settings, size_t place, struct buf *out)
{
    const int64_t value =
        settings->is_remembered[place] ? settings->remembered[place] : REMEMBERED[place].initial;
    if (REMEMBERED[place].unit == UNIT_YES_NO) {
        buf_append_text(out, value != 0 ? "yes" : "no");
    } else {
        buf_append_format(out, "%" PRId64, value);
    }
}

/* ---- settings that mean something here ---- */

static size_t acl_log_max(const struct front *front)
{
    return front->directory != NULL ? front->directory->acl_log.count_max : 0;
}

static void get_acl_log_max(const struct front *front, struct buf *out)
{
    buf_append_format(out, "%zu", acl_log_max(front));
}

static const char *set_acl_log_max(struct draft *draft, struct bytes text)
{
    int64_t count = 0;
    if (!bytes_to_int64(text, &count)) {
        return NOT_AN_INTEGER;
    }
    draft->acl_log_max = (size_t)count;
    return count < 0 || count > ACL_LOG_COUNT_MAX ? "argument must be between 0 and 4096 inclusive"
                                                  : NULL;
}

static void get_bind(const struct front *front, struct buf *out)
{
    buf_append_text(out, front->listeners[0].host != NULL ? front->listeners[0].host : "");
}

/* Prints one more than the highest number that SELECT accepts. Not all lower numbers need exist. */
static void get_databases(const struct front *front, struct buf *out)
{
    unsigned count = DATABASE_COUNT;
    for (size_t i = 0; i < node_keyspace_count(front->node->ctx); i++) {
        const uint16_t number = node_keyspace_at(front->node->ctx, i)->number;
        count = number != CLUSTER_NUMBER_NONE && number >= count ? number + 1U : count;
    }
    buf_append_format(out, "%u", count);
}

static void get_dir(const struct front *front, struct buf *out)
{
    buf_append_text(out, front->data_directory == NULL ? "" : front->data_directory);
}

static void get_latency_threshold(const struct front *front, struct buf *out)
{
    buf_append_format(out, "%" PRIu64, front->settings.latency_threshold_ms);
}

static const char *set_latency_threshold(struct draft *draft, struct bytes text)
{
    int64_t ms = 0;
    const char *why = parse_value(UNIT_NUMBER, 0, text, &ms);
    draft->settings.latency_threshold_ms = (uint64_t)ms;
    return why;
}

static void get_maxclients(const struct front *front, struct buf *out)
{
    buf_append_format(out, "%zu", front->clients_max);
}

static void get_memory_max(const struct front *front, struct buf *out)
{
    buf_append_format(out, "%" PRIu64, front->settings.memory_max);
}

static const char *set_memory_max(struct draft *draft, struct bytes text)
{
    int64_t size = 0;
    const char *why = parse_value(UNIT_BYTES, 0, text, &size);
    draft->settings.memory_max = (uint64_t)size;
    return why;
}

static void get_notify(const struct front *front, struct buf *out)
{
    settings_print_notify(&front->settings, out);
}

static const char *set_notify(struct draft *draft, struct bytes text)
{
    if (settings_set_notify(&draft->settings, text)) {
        return NULL;
    }
    return memchr(text.data, 'm', text.size) != NULL
               ? "key misses (m) are not notified"
               : "Invalid event class character. Use 'Ag$lshzxeKEtdn'.";
}

static void get_port(const struct front *front, struct buf *out)
{
    buf_append_format(out, "%u", (unsigned)front->listeners[0].port);
}

/* The first listener with a Unix socket; NULL = none. */
static const struct front_listener *unix_listener(const struct front *front)
{
    for (size_t i = 0; i < front->listener_count; i++) {
        if (front->listeners[i].unix_path != NULL) {
            return &front->listeners[i];
        }
    }
    return NULL;
}

static void get_unix_path(const struct front *front, struct buf *out)
{
    const struct front_listener *listener = unix_listener(front);
    buf_append_text(out, listener != NULL ? listener->unix_path : "");
}

static void get_unix_mode(const struct front *front, struct buf *out)
{
    const struct front_listener *listener = unix_listener(front);
    buf_append_format(out, "%o", listener != NULL ? listener->unix_mode : 0U);
}

static void get_value_size(const struct front *front, struct buf *out)
{
    buf_append_format(out, "%" PRIu64, front->value_size_max);
}

static void get_slow_us(const struct front *front, struct buf *out)
{
    const uint64_t us = front->slow_log.least_us;
    buf_append_format(out, "%" PRId64, us > 0 ? (int64_t)us : -1);
}

static const char *set_slow_us(struct draft *draft, struct bytes text)
{
    int64_t us = 0;
    if (!bytes_to_int64(text, &us)) {
        return NOT_AN_INTEGER;
    }
    draft->slow_us = us < 0 ? 0 : us == 0 ? 1 : (uint64_t)us; /* Redis: negative = none, 0 = all. */
    return NULL;
}

static void get_slow_count(const struct front *front, struct buf *out)
{
    (void)front;
    buf_append_format(out, "%d", SLOW_LOG_MAX);
}

static void get_timeout(const struct front *front, struct buf *out)
{
    buf_append_format(out, "%u", front->idle_timeout_ms / 1000);
}

static const char *set_timeout(struct draft *draft, struct bytes text)
{
    int64_t seconds = 0;
    if (!bytes_to_int64(text, &seconds)) {
        return NOT_AN_INTEGER;
    }
    if (seconds < 0 || seconds > UINT32_MAX / 1000) {
        return "argument must be between 0 and 4294967 inclusive";
    }
    draft->idle_timeout_ms = (uint32_t)seconds * 1000;
    return NULL;
}

static void get_tracked_keys(const struct front *front, struct buf *out)
{
    buf_append_format(out, "%" PRIu64, front->settings.tracked_keys_max);
}

static const char *set_tracked_keys(struct draft *draft, struct bytes text)
{
    int64_t count = 0;
    const char *why = parse_value(UNIT_NUMBER, 0, text, &count);
    draft->settings.tracked_keys_max = (uint64_t)count;
    return why;
}

static const char DURABLE[] = "every write is durable before it is acknowledged";
static const char NO_ROLES[] = "every node takes writes, and a majority stores them";
static const char BY_FLAG[] = "it is a flag, environment variable or file of `quorate serve`";

/* Refuses the current value too; see security_refusal. */
static const char *refuse_bind(struct draft *draft, struct bytes text)
{
    (void)draft;
    (void)text;
    return BY_FLAG;
}

static const struct setting {
    const char *name;
    const char *value; /* NULL = call `get`. */
    void (*get)(const struct front *front, struct buf *out);
    /* Returns NULL, or why the value is invalid. Without this function the setting is fixed, for
     * the reason in `why_fixed`. */
    const char *(*set)(struct draft *draft, struct bytes text);
    const char *why_fixed;
} SETTINGS[] = {
    {"acllog-max-len", .get = get_acl_log_max, .set = set_acl_log_max},
    {"appendfsync", .value = "always", .why_fixed = DURABLE},
    {"appendonly", .value = "yes", .why_fixed = DURABLE},
    {"bind", .get = get_bind, .set = refuse_bind},
    {"databases", .get = get_databases, .why_fixed = "use `quorate keyspace create`"},
    {"dir", .get = get_dir, .why_fixed = BY_FLAG},
    {"latency-monitor-threshold", .get = get_latency_threshold, .set = set_latency_threshold},
    {"maxclients", .get = get_maxclients, .why_fixed = BY_FLAG},
    {"maxmemory", .get = get_memory_max, .set = set_memory_max},
    {"min-replicas-to-write", .value = "0", .why_fixed = NO_ROLES},
    {"notify-keyspace-events", .get = get_notify, .set = set_notify},
    {"port", .get = get_port, .why_fixed = BY_FLAG},
    {"proto-max-bulk-len", .get = get_value_size, .why_fixed = BY_FLAG},
    {"replica-read-only", .value = "no", .why_fixed = NO_ROLES},
    {"save", .value = "", .why_fixed = DURABLE},
    {"slave-read-only", .value = "no", .why_fixed = NO_ROLES},
    {"slowlog-log-slower-than", .get = get_slow_us, .set = set_slow_us},
    {"slowlog-max-len", .get = get_slow_count, .why_fixed = "the slow log has a fixed size"},
    {"timeout", .get = get_timeout, .set = set_timeout},
    {"tracking-table-max-keys", .get = get_tracked_keys, .set = set_tracked_keys},
    {"unixsocket", .get = get_unix_path, .why_fixed = BY_FLAG},
    {"unixsocketperm", .get = get_unix_mode, .why_fixed = BY_FLAG},
};

#define SETTING_COUNT (sizeof SETTINGS / sizeof SETTINGS[0])
_Static_assert(SETTING_COUNT <= 32, "each has a bit in struct settings");

static void print_setting(const struct front *front, const struct setting *setting, struct buf *out)
{
    if (setting->value != NULL) {
        buf_append_text(out, setting->value);
    } else {
        setting->get(front, out);
    }
}

/* The one setting that depends on the listener. */
static struct setting cluster_enabled(const struct call *call)
{
    const bool is_cluster =
        listener_mode_reported(call->resp->session->listener->mode) == LISTENER_CLUSTER;
    return (struct setting){"cluster-enabled", .value = is_cluster ? "yes" : "no",
                            .why_fixed = BY_FLAG};
}

static const char POLICY_SETTING[] = "maxmemory-policy";

/* Returns NULL if the selected database has been dropped, or the node has no map yet. */
static const struct cluster_keyspace *selected_keyspace(const struct call *call)
{
    return node_keyspace(call->resp->session->front->node->ctx, call->resp->keyspace);
}

static enum eviction_policy selected_policy(const struct call *call)
{
    const struct cluster_keyspace *keyspace = selected_keyspace(call);
    return keyspace != NULL ? keyspace->eviction : EVICTION_NONE;
}

/* ---- CONFIG GET ---- */

/* Prints the pair if a pattern matches the name. Returns how many it has printed. */
static size_t print_if_matched(const struct call *call,
                               const char *name,
                               struct bytes value,
                               struct buf *out)
{
    for (size_t i = 2; name != NULL && i < call->arg_count; i++) {
        if (glob_matches(call->args[i], bytes_of_text(name), GLOB_IGNORE_CASE)) {
            resp_print_bulk_field(out, name, value);
            return 1;
        }
    }
    return 0;
}

void answer_config_get(struct call *call)
{
    const struct front *front = call->resp->session->front;
    struct buf pairs = {0};
    struct buf value = {0};
    size_t count = 0;
    for (size_t i = 0; i < SETTING_COUNT; i++) {
        buf_clear(&value);
        print_setting(front, &SETTINGS[i], &value);
        count += print_if_matched(call, SETTINGS[i].name, buf_bytes(&value), &pairs);
    }
    for (size_t i = 0; i < REMEMBERED_COUNT; i++) {
        buf_clear(&value);
        print_remembered(&front->settings, i, &value);
        count += print_if_matched(call, REMEMBERED[i].name, buf_bytes(&value), &pairs);
        count += print_if_matched(call, REMEMBERED[i].alias, buf_bytes(&value), &pairs);
    }
    const struct setting mode = cluster_enabled(call);
    count += print_if_matched(call, mode.name, bytes_of_text(mode.value), &pairs);
    count += print_if_matched(call, POLICY_SETTING,
                              bytes_of_text(eviction_policy_name(selected_policy(call))), &pairs);
    for (const struct neutral_setting *row = neutral_settings; row->name != NULL; row++) {
        count += print_if_matched(call, row->name, bytes_of_text(row->value), &pairs);
    }
    resp_print_map(call->out, call->protocol, count);
    buf_append(call->out, buf_bytes(&pairs));
    buf_deinit(&value);
    buf_deinit(&pairs);
}

/* ---- CONFIG SET ---- */

static bool is_named(struct bytes word, const char *name)
{
    return name != NULL && glob_matches(bytes_of_text(name), word, GLOB_IGNORE_CASE);
}

/* If `why` is not NULL, prints it as an error and returns false. */
static bool report_setting_error(struct call *call, const char *name, const char *why)
{
    if (why != NULL) {
        resp_print_error_format(call->out, "ERR",
                                "CONFIG SET failed (possibly related to argument '%s') - %s", name,
                                why);
    }
    return why == NULL;
}

static bool keep_fixed(struct call *call, const struct setting *setting, struct bytes text)
{
    struct buf value = {0};
    print_setting(call->resp->session->front, setting, &value);
    struct buf why = {0};
    buf_append_format(&why, "it stays '%.*s': %s%c", (int)buf_size(&value),
                      buf_size(&value) > 0 ? (const char *)buf_bytes(&value).data : "",
                      setting->why_fixed, '\0');
    const bool is_same =
        bytes_equal(text, buf_bytes(&value)) ||
        report_setting_error(call, setting->name, (const char *)buf_bytes(&why).data);
    buf_deinit(&why);
    buf_deinit(&value);
    return is_same;
}

/* Accepts only the selected database's policy. An application's set-up code expects to configure
 * a server of its own, and must not make a shared database lose keys. */
static bool keep_policy(struct call *call, struct bytes text)
{
    const struct cluster_keyspace *keyspace = selected_keyspace(call);
    enum eviction_policy wanted = EVICTION_NONE;
    const bool is_policy = eviction_policy_parse(text, &wanted);
    if (is_policy && wanted == selected_policy(call)) {
        return true;
    }
    const bool needs_quota =
        (!is_policy || wanted != EVICTION_NONE) && (keyspace == NULL || keyspace->quota == 0);
    char why[256];
    (void)snprintf(why, sizeof why,
                   "it stays '%s': each database has its own policy; use `quorate keyspace alter "
                   "%s%s --eviction %s`",
                   eviction_policy_name(selected_policy(call)),
                   keyspace != NULL ? keyspace->name.text : "NAME",
                   needs_quota ? " --quota SIZE" : "",
                   is_policy ? eviction_policy_name(wanted) : "POLICY");
    return report_setting_error(call, POLICY_SETTING, why);
}

/* Returns why a security setting is refused even with its current value, or NULL for other
 * settings. An OK would wrongly claim that a protection was removed. */
static const char *security_refusal(const char *name)
{
    if (strcmp(name, "requirepass") == 0) {
        return "use ACL SETUSER default";
    }
    const bool is_of_listener =
        strcmp(name, "protected-mode") == 0 || strncmp(name, "tls-", 4) == 0;
    return is_of_listener ? BY_FLAG : NULL;
}

/* False after printing an error. */
static bool set_one(struct call *call, struct draft *draft, struct bytes name, struct bytes text)
{
    for (size_t i = 0; i < SETTING_COUNT; i++) {
        const struct setting *setting = &SETTINGS[i];
        if (is_named(name, setting->name)) {
            return setting->set != NULL
                       ? report_setting_error(call, setting->name, setting->set(draft, text))
                       : keep_fixed(call, setting, text);
        }
    }
    for (size_t i = 0; i < REMEMBERED_COUNT; i++) {
        const struct remembered *row = &REMEMBERED[i];
        if (is_named(name, row->name) || is_named(name, row->alias)) {
            draft->settings.is_remembered[i] = true;
            return report_setting_error(
                call, is_named(name, row->name) ? row->name : row->alias,
                parse_value(row->unit, row->least, text, &draft->settings.remembered[i]));
        }
    }
    const struct setting mode = cluster_enabled(call);
    if (is_named(name, mode.name)) {
        return keep_fixed(call, &mode, text);
    }
    if (is_named(name, POLICY_SETTING)) {
        return keep_policy(call, text);
    }
    for (const struct neutral_setting *row = neutral_settings; row->name != NULL; row++) {
        if (is_named(name, row->name)) {
            const struct setting fixed = {row->name, row->value,
                                          .why_fixed = "Quorate does not use this setting"};
            return report_setting_error(call, row->name, security_refusal(row->name)) &&
                   keep_fixed(call, &fixed, text);
        }
    }
    resp_print_error_format(call->out, "ERR",
                            "Unknown option or number of arguments for CONFIG SET - '%.*s'",
                            (int)(name.size < 128 ? name.size : 128), (const char *)name.data);
    return false;
}

/* Applies the draft, and notes the settings whose values it changes. */
static void apply_draft(struct front *front, const struct draft *draft)
{
    struct buf before[SETTING_COUNT] = {0};
    for (size_t i = 0; i < SETTING_COUNT; i++) {
        print_setting(front, &SETTINGS[i], &before[i]);
    }
    front->settings = draft->settings;
    front->idle_timeout_ms = draft->idle_timeout_ms;
    front->slow_log.least_us = draft->slow_us;
    if (front->directory != NULL) {
        front->directory->acl_log.count_max = draft->acl_log_max;
    }
    for (size_t i = 0; i < SETTING_COUNT; i++) {
        struct buf after = {0};
        print_setting(front, &SETTINGS[i], &after);
        if (!bytes_equal(buf_bytes(&before[i]), buf_bytes(&after))) {
            front->settings.changed |= UINT32_C(1) << i;
        }
        buf_deinit(&after);
        buf_deinit(&before[i]);
    }
}

void settings_print_metrics(const struct settings *settings, struct buf *out)
{
    metrics_family(out, "quorate_setting_changed", "gauge",
                   "1 for a setting that CONFIG SET has changed on this node since its start.");
    for (size_t i = 0; i < SETTING_COUNT; i++) {
        if ((settings->changed >> i & 1) != 0) {
            buf_append_format(out, "quorate_setting_changed{setting=\"%s\"} 1\n", SETTINGS[i].name);
        }
    }
}

/* Applies all settings or none. The reply is a plain OK, because clients compare it with that; the
 * audit log and `quorate doctor` say that only this node has changed. */
void answer_config_set(struct call *call)
{
    struct front *front = call->resp->session->front;
    if (call->arg_count % 2 == 1) {
        (void)call_syntax_error(call);
        return;
    }
    struct draft draft = {front->settings, front->slow_log.least_us, acl_log_max(front),
                          front->idle_timeout_ms};
    for (size_t i = 2; i < call->arg_count; i += 2) {
        if (!set_one(call, &draft, call->args[i], call->args[i + 1])) {
            return;
        }
    }
    apply_draft(front, &draft);
    notifiers_update(front);
    resp_print_ok(call->out);
}

void answer_config_resetstat(struct call *call)
{
    struct front *front = call->resp->session->front;
    front->commands_processed = 0;
    if (front->metrics != NULL) {
        struct node_status status;
        node_status(front->node, &status);
        struct command_stats *stats = &front->metrics->commands;
        memset(stats, 0, sizeof *stats);
        stats->connections_before = front->next_session_id - 1;
        stats->snapshots_before = status.snapshots_sent;
        stats->expired_before = status.expired_keys;
        stats->expired_fields_before = status.expired_fields;
        stats->evicted_before = eviction_stats_total(front->node->groups).evicted_keys;
        if (front->metrics->client_traffic != NULL) {
            stats->traffic_before = front->metrics->client_traffic(front->metrics->context);
        }
    }
    resp_print_ok(call->out);
}
