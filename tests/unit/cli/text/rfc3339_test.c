/* cli/text/rfc3339: spellings, refusals, and random times against the C library's calendar. */
#include "base/prng.h"
#include "cli/text/rfc3339.h"
#include "harness/seeds.h"
#include "harness/test.h"

#include <time.h>

static bool reads_as(const char *text, uint64_t expected_ms)
{
    uint64_t ms = 1;
    return rfc3339_read(bytes_of_text(text), &ms) == NULL && ms == expected_ms;
}

static bool is_refused(const char *text, const char *cause)
{
    uint64_t ms = 0;
    const char *error = rfc3339_read(bytes_of_text(text), &ms);
    return error != NULL && strstr(error, cause) != NULL;
}

TEST(the_spellings_of_common_tools_are_read)
{
    EXPECT(reads_as("1970-01-01T00:00:00Z", 0));
    EXPECT(reads_as("1970-01-01t00:00:01.5z", 1500));
    EXPECT(reads_as("1970-01-01 01:00:00,123999999+01:00", 123));
    EXPECT(reads_as("1969-12-31T23:30:00-0030", 0));
    EXPECT(reads_as("2016-12-31T23:59:60Z", 1483228799999));
    const char *const same[] = {"2026-03-01 14:05:00 UTC",   "2026-03-01 14:05 gmt",
                                "2026-03-01T14:05Z",         "2026-03-01 14:05:00+00",
                                "2026-03-01 15:05 +01",      "2026-03-01 14:05:00 +0000 UTC",
                                " 2026-03-01 08:35-05:30\n", "1772373900",
                                "@1772373900.0009",          "1772373900000",
                                "1772373900000999",          "1772373900000999999"};
    for (size_t i = 0; i < sizeof same / sizeof same[0]; i++) {
        EXPECT(reads_as(same[i], 1772373900000));
    }
    EXPECT(reads_as("Sun Mar  1 14:05:00 UTC 2026", 1772373900000));
    EXPECT(reads_as("Sun Mar 1 11:05:00 -03 2026\n", 1772373900000));
}

TEST(a_time_is_never_guessed)
{
    EXPECT(is_refused("2026-03-01T14:05:09", "no zone"));
    EXPECT(is_refused("", "looks like") && is_refused("2026-03-01", "looks like"));
    EXPECT(is_refused("2026-03-01T14:05:09.Z", "looks like"));
    EXPECT(is_refused("2026-03-01T14:05:09Z1", "looks like"));
    EXPECT(is_refused("2026-03-01T14:05:0901:00", "looks like"));
    EXPECT(is_refused("2026-03-01T14:05:09+24:00", "looks like"));
    EXPECT(is_refused("2100-02-29T00:00:00Z", "no such"));
    EXPECT(is_refused("2026-13-01T00:00:00Z", "no such"));
    EXPECT(is_refused("2026-03-01T24:00:00Z", "no such"));
    EXPECT(is_refused("1970-01-01T00:00:00+00:01", "before 1970"));
    EXPECT(is_refused("2026-03-01 14:05", "no zone"));
    EXPECT(is_refused("2026-03-01 14:05 CST", "ambiguous"));
    EXPECT(is_refused("2026-03-01 02:05 PM", "00 to 23"));
    EXPECT(is_refused("2026-03-01 14:05 +0100 UTC", "looks like"));
    EXPECT(is_refused("2026-03-01 14:05 UTC+1", "looks like"));
    EXPECT(is_refused("2026-03-01 14:05.5Z", "looks like"));
    EXPECT(is_refused("2026-03-01 14:05+01:", "looks like"));
    EXPECT(is_refused("1772373900000.5", "looks like") && is_refused("14:05", "looks like"));
    EXPECT(is_refused("202603011405", "10 digits") && is_refused("20260301", "10 digits"));
    EXPECT(is_refused("@", "10 digits"));
    EXPECT(is_refused("Sun Mar  1 14:05:00 2026", "no zone"));
    EXPECT(is_refused("Sun Mar  1 14:05:00 CST 2026", "ambiguous"));
    EXPECT(is_refused("Sun Mar  1 02:05:00 PM UTC 2026", "looks like"));
    EXPECT(is_refused("Sun Mar  1 14:05:00 UTC", "looks like") && is_refused("Sun Mar 1", "looks"));
    EXPECT(is_refused("Mon Feb 30 14:05:00 UTC 2026", "no such"));
}

TEST(random_times_in_random_zones_are_read_back)
{
    const struct seeds seeds = seeds_of("RFC3339", seeds_count(2000, 200000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        seeds_announce(seed);
        struct prng prng;
        prng_init(&prng, seed);
        const uint64_t ms = prng_below(&prng, UINT64_C(1) << 47);
        const long zone = (long)prng_below(&prng, 1440);
        const bool is_west = seed % 2 == 0;
        const time_t local = (time_t)(ms / 1000) + 60 * (is_west ? -zone : zone);
        struct tm parts;
        char text[100];
        const size_t size = strftime(text, 30, "%FT%T", gmtime_r(&local, &parts));
        (void)snprintf(text + size, sizeof text - size, ".%03u%c%02ld:%02ld", (unsigned)(ms % 1000),
                       is_west ? '-' : '+', zone / 60, zone % 60);
        EXPECT(reads_as(text, ms));
    }
}

TEST(random_spellings_are_read_back_and_refused_without_their_zone)
{
    const struct seeds seeds = seeds_of("RFC3339", seeds_count(2000, 200000));
    for (uint64_t seed = seeds.first; seed < seeds.first + seeds.count; seed++) {
        static const struct {
            const char *text;
            long minutes;
        } ZONES[] = {{"Z", 0}, {"UTC", 0}, {"gmt", 0}, {"+00", 0}, {"-08", -480}, {"+0545", 345}};
        seeds_announce(seed);
        struct prng prng;
        prng_init(&prng, seed);
        const uint64_t ms = UINT64_C(1000000000000) + prng_below(&prng, UINT64_C(9000000000000));
        const uint64_t zone = prng_below(&prng, sizeof ZONES / sizeof ZONES[0]);
        const bool has_seconds = prng_below(&prng, 2) == 0;
        const time_t local = (time_t)(ms / 1000) + 60 * ZONES[zone].minutes;
        struct tm parts;
        char text[100];
        const size_t size =
            strftime(text, 30, has_seconds ? "%F %T" : "%FT%R", gmtime_r(&local, &parts));
        EXPECT(is_refused(text, "no zone"));
        (void)snprintf(text + size, sizeof text - size, "%s%s",
                       prng_below(&prng, 2) == 0 ? " " : "", ZONES[zone].text);
        EXPECT(reads_as(text, ms - ms % (has_seconds ? 1000 : 60000)));
        const time_t utc = (time_t)(ms / 1000);
        (void)strftime(text, sizeof text, "%a %b %e %T UTC %Y", gmtime_r(&utc, &parts));
        EXPECT(reads_as(text, ms - ms % 1000));
        (void)snprintf(text, sizeof text, "%llu", (unsigned long long)ms);
        EXPECT(reads_as(text, ms));
        (void)snprintf(text + 10, sizeof text - 10, ".%03u", (unsigned)(ms % 1000));
        EXPECT(reads_as(text, ms));
    }
}
