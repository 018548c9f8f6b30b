#include "cli/admin/reshard_forecast.h"

#include "cli/connect/member_addresses.h"
#include "cli/text/terminal.h"

#include <string.h>

#define NODE_TIMEOUT_MS   2000
#define KEYS_SHOWN        10
#define PREFIXES_SHOWN    7 /* This many prefix rules of any length fit in a keyspace. */
#define PROPOSAL_SIZE_MIN 3
#define PROPOSAL_SIZE_MAX 63
/* A key is hot if it occurs in at least HOT_SAMPLES_MIN samples, and in at least 1/HOT_SHARE of the
 * samples with its prefix. */
#define HOT_SAMPLES_MIN 3
#define HOT_SHARE       4
#define RATE            "requests_per_second"
/* Characters that need no escaping in an encoded key or in a shell. */
#define PLAIN "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._:/@"

/* ---- merging ---- */

static double rate_of(const json_t *tally)
{
    return json_number_value(json_object_get(tally, RATE));
}

static json_int_t rounded_up(double rate)
{
    return rate > 0 && rate < 1e15 ? (json_int_t)(rate + 0.999) : 0;
}

/* Adds a sample to the tally of that name, and returns the tally. */
static json_t *count_sample(json_t *tallies, const char *name, double rate)
{
    if (json_object_get(tallies, name) == NULL) {
        (void)json_object_set_new(tallies, name, json_pack("{s:{}}", "keys"));
    }
    json_t *tally = json_object_get(tallies, name);
    (void)json_object_set_new(tally, "samples", json_integer(cluster_number(tally, "samples") + 1));
    (void)json_object_set_new(tally, RATE, json_real(rate_of(tally) + rate));
    return tally;
}

static void count_keys(json_t *tallies, const json_t *keys, double rate)
{
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const char *key = json_string_value(json_array_get(keys, i));
        if (key != NULL) {
            (void)count_sample(tallies, key, rate);
        }
    }
}

/* Finds the common prefix of `keys`, up to its last colon or, if it has none, without trailing
 * digits. Returns false if the prefix is too short, or if a key is hidden (the user may not read
 * it) or may have a hash tag. */
static bool common_prefix(const json_t *keys, char out_prefix[PROPOSAL_SIZE_MAX + 1])
{
    const char *first = json_string_value(json_array_get(keys, 0));
    if (first == NULL) {
        return false;
    }
    size_t size = strspn(first, PLAIN);
    size = size < PROPOSAL_SIZE_MAX ? size : PROPOSAL_SIZE_MAX;
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const char *key = json_string_value(json_array_get(keys, i));
        if (key == NULL || strstr(key, "%7B") != NULL) {
            return false;
        }
        while (strncmp(first, key, size) != 0) {
            size--;
        }
    }
    const bool has_colon = memchr(first, ':', size) != NULL;
    while (size > 0 && (has_colon ? first[size - 1] != ':'
                                  : first[size - 1] >= '0' && first[size - 1] <= '9')) {
        size--;
    }
    (void)snprintf(out_prefix, PROPOSAL_SIZE_MAX + 1, "%.*s", (int)size, first);
    return has_colon || size >= PROPOSAL_SIZE_MIN;
}

/* Only a prefix with a hot key is proposed. Without one, requests do not wait for each other, and
 * it is better to spread their keys over the shards. */
static bool has_hot_key(const json_t *prefix)
{
    json_t *keys = json_object_get(prefix, "keys");
    for (void *at = json_object_iter(keys); at != NULL; at = json_object_iter_next(keys, at)) {
        const int64_t count = cluster_number(json_object_iter_value(at), "samples");
        if (count >= HOT_SAMPLES_MIN && count * HOT_SHARE >= cluster_number(prefix, "samples")) {
            return true;
        }
    }
    return false;
}

/* Returns tallies of the prefixes that have a hot key. Each includes the rates of the longer
 * prefixes that begin with it. */
static json_t *choose_prefixes(json_t *all)
{
    json_t *hot = json_object();
    json_t *chosen = json_object();
    for (void *at = json_object_iter(all); at != NULL; at = json_object_iter_next(all, at)) {
        if (has_hot_key(json_object_iter_value(at))) {
            (void)json_object_set_new(hot, json_object_iter_key(at), json_true());
        }
    }
    for (void *at = json_object_iter(all); at != NULL; at = json_object_iter_next(all, at)) {
        const char *prefix = json_object_iter_key(at);
        char start[PROPOSAL_SIZE_MAX + 1] = "";
        for (size_t i = 0; prefix[i] != '\0' && json_object_get(hot, start) == NULL; i++) {
            start[i] = prefix[i];
        }
        if (json_object_get(hot, start) != NULL) {
            (void)count_sample(chosen, start, rate_of(json_object_iter_value(at)));
        }
    }
    json_decref(hot);
    return chosen;
}

/* Takes ownership of `tallies`, and returns rows for up to `most` of them, highest rate first. */
static json_t *rank(json_t *tallies, const char *field, size_t most)
{
    json_t *rows = json_array();
    while (json_array_size(rows) < most && json_object_size(tallies) > 0) {
        void *best = json_object_iter(tallies);
        for (void *at = best; at != NULL; at = json_object_iter_next(tallies, at)) {
            if (rate_of(json_object_iter_value(at)) > rate_of(json_object_iter_value(best))) {
                best = at;
            }
        }
        const char *name = json_object_iter_key(best);
        const json_int_t rate = rounded_up(rate_of(json_object_iter_value(best)));
        (void)json_array_append_new(rows, json_pack("{s:s,s:I}", field, name, RATE, rate));
        (void)json_object_del(tallies, name);
    }
    json_decref(tallies);
    return rows;
}

static bool has_hidden_key(const json_t *keys)
{
    for (size_t i = 0; i < json_array_size(keys); i++) {
        if (!json_is_string(json_array_get(keys, i))) {
            return true;
        }
    }
    return false;
}

json_t *reshard_forecast_merge(const json_t *answers, bool may_have_prefixes)
{
    json_t *keys = json_object();
    json_t *prefixes = json_object();
    json_int_t sample_count = 0;
    json_int_t crossing_count = 0;
    json_int_t hidden_count = 0;
    double total = 0;
    for (size_t i = 0; i < json_array_size(answers); i++) {
        const json_t *answer = json_array_get(answers, i);
        const json_t *crossing = json_object_get(answer, "crossing");
        const int64_t window_ms = cluster_number(answer, "window_ms");
        const double rate = 1000.0 * (double)cluster_number(answer, "requests_per_sample") /
                            (double)(window_ms > 0 ? window_ms : 1);
        sample_count += (uint32_t)cluster_number(answer, "samples");
        for (size_t j = 0; j < json_array_size(crossing); j++) {
            const json_t *sample = json_array_get(crossing, j);
            char prefix[PROPOSAL_SIZE_MAX + 1];
            crossing_count++;
            hidden_count += has_hidden_key(sample);
            total += rate;
            count_keys(keys, sample, rate);
            if (may_have_prefixes && common_prefix(sample, prefix)) {
                const json_t *tally = count_sample(prefixes, prefix, rate);
                count_keys(json_object_get(tally, "keys"), sample, rate);
            }
        }
    }
    json_t *chosen = choose_prefixes(prefixes);
    json_decref(prefixes);
    return json_pack("{s:I,s:I,s:I,s:I,s:I,s:o,s:o}", "nodes", (json_int_t)json_array_size(answers),
                     "samples", sample_count, "crossing", crossing_count, "hidden", hidden_count,
                     RATE, rounded_up(total), "keys", rank(keys, "key", KEYS_SHOWN), "prefixes",
                     rank(chosen, "prefix", PREFIXES_SHOWN));
}

/* ---- querying the nodes ---- */

static const char *problem_of(const json_t *node, int status, const json_t *answer)
{
    const char *message = cluster_string(answer, "message");
    if (member_address_problem(node) != NULL) {
        return member_address_problem(node);
    }
    if (status == 404) {
        return "it does not know the keyspace yet";
    }
    return message != NULL ? message : "it does not answer";
}

json_t *reshard_forecast_fetch(const struct cluster_client *client,
                               const char *path,
                               json_t *body,
                               bool may_have_prefixes)
{
    json_t *members = cluster_fetch_members(client, client->errors);
    const json_t *nodes = json_object_get(members, "nodes");
    json_t *answers = json_array();
    json_t *errors = json_array();
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        json_t *answer = NULL;
        int status = 0;
        if (member_address(node) != NULL) {
            struct cluster_client at = cluster_client_at(client, member_address(node));
            at.timeout_ms = at.timeout_ms < NODE_TIMEOUT_MS ? at.timeout_ms : NODE_TIMEOUT_MS;
            status = cluster_ask(&at, "POST", path, json_incref(body), &answer);
        }
        if (status == 200 && json_is_array(json_object_get(answer, "crossing"))) {
            (void)json_array_append(answers, answer);
        } else {
            (void)json_array_append_new(
                errors, json_pack("{s:I,s:s}", "node", (json_int_t)cluster_number(node, "number"),
                                  "error", problem_of(node, status, answer)));
        }
        json_decref(answer);
    }
    json_t *forecast = reshard_forecast_merge(answers, may_have_prefixes);
    (void)json_object_set_new(forecast, "errors", errors);
    json_decref(answers);
    json_decref(members);
    return forecast;
}

/* ---- printing ---- */

/* How to print one list of a forecast: the JSON names of the list and of its two columns, and a
 * title. */
struct columns {
    const char *list;
    const char *number;
    const char *text;
    const char *title;
};

static void print_list(const json_t *forecast, struct columns columns, bool is_plain, FILE *out)
{
    const json_t *rows = json_object_get(forecast, columns.list);
    if (!is_plain && json_array_size(rows) > 0) {
        (void)fprintf(out, "\n%s\n", columns.title);
    }
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        (void)fprintf(out, is_plain ? "%s\t%lld\t" : "%s%10lld  ", is_plain ? columns.text : "",
                      (long long)cluster_number(row, columns.number));
        terminal_print(out, bytes_of_text(cluster_text(row, columns.text)), TERMINAL_ITEM);
        (void)fputc('\n', out);
    }
}

static void print_summary(const json_t *forecast, FILE *out)
{
    const long long hidden_count = cluster_number(forecast, "hidden");
    if (cluster_number(forecast, "samples") == 0) {
        (void)fputs("No request on several keys has been sampled lately.\n", out);
        return;
    }
    (void)fprintf(out,
                  "%lld of %lld sampled requests on several keys will cross shards: about %lld a "
                  "second.\n",
                  (long long)cluster_number(forecast, "crossing"),
                  (long long)cluster_number(forecast, "samples"),
                  (long long)cluster_number(forecast, RATE));
    if (hidden_count > 0) {
        (void)fprintf(out, "%lld of them use keys that you may not read.\n", hidden_count);
    }
}

void reshard_forecast_print(const json_t *forecast, enum cli_output output, FILE *out)
{
    static const struct columns LISTS[] = {
        {"keys", RATE, "key", "requests/s  key"},
        {"prefixes", RATE, "prefix", "requests/s  would stay in one shard with --prefix"},
        {"errors", "node", "error", "      node  is left out of the forecast"},
    };
    if (output == CLI_JSON) {
        cluster_print_json(forecast, out);
        return;
    }
    if (output == CLI_TABLE) {
        print_summary(forecast, out);
    } else {
        (void)fprintf(out, "crossing\t%lld\n", (long long)cluster_number(forecast, RATE));
    }
    for (size_t i = 0; i < sizeof LISTS / sizeof LISTS[0]; i++) {
        print_list(forecast, LISTS[i], output == CLI_PLAIN, out);
    }
}
