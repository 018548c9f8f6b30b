#include "cli/load/print.h"

#include <inttypes.h>

struct figure {
    const char *name;
    uint64_t value;
};

static uint64_t per_second(uint64_t count, uint64_t time_us)
{
    return time_us > 0 ? (count * 1000000 + time_us / 2) / time_us : 0;
}

static double quantile_ms(const struct latencies *latencies, unsigned per_mille)
{
    return (double)latencies_quantile_us(latencies, per_mille) / 1000;
}

static void print_quantiles(FILE *out, const struct latencies *latencies)
{
    (void)fprintf(out, "p50 %.3f   p90 %.3f   p99 %.3f   p99.9 %.3f   max %.3f ms\n",
                  quantile_ms(latencies, 500), quantile_ms(latencies, 900),
                  quantile_ms(latencies, 990), quantile_ms(latencies, 999),
                  quantile_ms(latencies, 1000));
}

static void print_json(FILE *out,
                       const struct figure *figures,
                       size_t count,
                       const struct latencies *latencies)
{
    (void)fputc('{', out);
    for (size_t i = 0; i < count; i++) {
        (void)fprintf(out, "\"%s\":%" PRIu64 ",", figures[i].name, figures[i].value);
    }
    (void)fputs("\"histogram\":[", out);
    uint64_t seen = 0;
    for (size_t i = 0; seen < latencies->count; i++) {
        if (latencies->buckets[i] > 0) {
            (void)fprintf(out, "%s[%" PRIu64 ",%" PRIu64 "]", seen > 0 ? "," : "",
                          latencies_bucket_us(i), latencies->buckets[i]);
            seen += latencies->buckets[i];
        }
    }
    (void)fputs("]}\n", out);
}

static void print_table(const struct load_plan *plan, const struct load_result *result)
{
    FILE *out = plan->out;
    (void)fprintf(out, "load        %s loop, %zu clients x %zu in flight, %" PRIu64 " %% reads\n",
                  plan->rate > 0 ? "open" : "closed", plan->client_count, plan->pipeline,
                  plan->fills ? 0 : plan->read_percent);
    (void)fprintf(out, "keys        %" PRIu64 ", %s, values of %zu bytes\n", plan->key_count,
                  plan->fills     ? "each once"
                  : plan->is_zipf ? "Zipf"
                                  : "uniform",
                  plan->value_size);
    (void)fprintf(out, "throughput  %" PRIu64 " ops/s (%" PRIu64 " in %.2f s)\nlatency     ",
                  per_second(result->operations, result->measured_us), result->operations,
                  (double)result->measured_us / 1e6);
    print_quantiles(out, &result->latencies);
    if (plan->rate > 0) {
        (void)fputs("own lag     ", out);
        print_quantiles(out, &result->lag);
    }
    (void)fprintf(out, "errors      %" PRIu64 "\n", result->errors);
    if (result->misses > 0) {
        (void)fprintf(out, "misses      %" PRIu64 " reads found no key; --fill writes them all\n",
                      result->misses);
    }
}

void load_print_interval(const struct load_plan *plan,
                         const struct latencies *latencies,
                         uint64_t from_us,
                         uint64_t to_us)
{
    const uint64_t rate = per_second(latencies->count, to_us - from_us);
    const struct figure figures[] = {{"from_us", from_us}, {"to_us", to_us}, {"ops_per_s", rate}};
    switch (plan->output) {
    case CLI_JSON:
        print_json(plan->out, figures, sizeof figures / sizeof figures[0], latencies);
        break;
    case CLI_PLAIN:
        (void)fprintf(plan->out, "interval\t%" PRIu64 "\t%" PRIu64 "\t%" PRIu64 "\n", rate,
                      latencies_quantile_us(latencies, 500), latencies_quantile_us(latencies, 990));
        break;
    case CLI_TABLE:
        (void)fprintf(plan->out, "%9" PRIu64 " ops/s   ", rate);
        print_quantiles(plan->out, latencies);
        break;
    }
    (void)fflush(plan->out);
}

void load_print_result(const struct load_plan *plan, const struct load_result *result)
{
    const struct figure figures[] = {
        {"ops_per_s", per_second(result->operations, result->measured_us)},
        {"operations", result->operations},
        {"measured_us", result->measured_us},
        {"all_operations", result->all_operations},
        {"misses", result->misses},
        {"errors", result->errors},
        {"unsent", result->unsent},
        {"p50_us", latencies_quantile_us(&result->latencies, 500)},
        {"p90_us", latencies_quantile_us(&result->latencies, 900)},
        {"p99_us", latencies_quantile_us(&result->latencies, 990)},
        {"p999_us", latencies_quantile_us(&result->latencies, 999)},
        {"max_us", result->latencies.max_us},
        {"lag_p50_us", latencies_quantile_us(&result->lag, 500)},
        {"lag_p99_us", latencies_quantile_us(&result->lag, 990)},
    };
    const size_t count = sizeof figures / sizeof figures[0];
    switch (plan->output) {
    case CLI_JSON: print_json(plan->out, figures, count, &result->latencies); break;
    case CLI_PLAIN:
        for (size_t i = 0; i < count; i++) {
            (void)fprintf(plan->out, "%s\t%" PRIu64 "\n", figures[i].name, figures[i].value);
        }
        break;
    case CLI_TABLE: print_table(plan, result); break;
    }
}
