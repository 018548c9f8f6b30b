/* base/text/address and base/text/url: what people type to name a server. */
#include "base/prng.h"
#include "base/text/url.h"
#include "harness/test.h"

#include <stdio.h>

static bool reads_as(const char *text, const char *wanted)
{
    struct address address;
    char got[ADDRESS_SIZE_MAX];
    if (address_read(bytes_of_text(text), PORT_PEER, &address) != NULL) {
        return false;
    }
    address_format(&address, got);
    return strcmp(got, wanted) == 0;
}

TEST(an_address_gets_its_default_port_and_loses_its_blanks)
{
    EXPECT(reads_as("db1", "db1:7482") && reads_as(" db_1.example.:1\t", "db_1.example.:1"));
    EXPECT(reads_as("[::1]", "[::1]:7482") && reads_as("[fe80::1%eth0]:9", "[fe80::1%eth0]:9"));
    EXPECT(reads_as(":0", "0.0.0.0:0") && reads_as("10.0.0.1", "10.0.0.1:7482"));
}

TEST(a_refusal_names_its_cause)
{
    static const char *const cases[][2] = {
        {"n2=127.0.0.1:7492", "'='"},
        {"::1", "brackets"},
        {"7480", "needs a host"},
        {"db1:", "port"},
        {"db1:65536", "port"},
        {"db1:http", "port"},
        {"db 1", "letters"},
        {"[::1", "letters"},
        {"", "missing"},
        {"ftp://db1", "scheme"},
        {"redis://", "missing"},
        {"redis://db1:0", "port 0"},
        {"redis://db1?db=1", "query"},
        {"http://h/a/b", "path"},
        {"redis://:%zz@h", "%25"},
        {"redis://:%00@h", "zero"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct url url;
        const char *problem = url_read(bytes_of_text(cases[i][0]), &url);
        EXPECT(problem != NULL && strstr(problem, cases[i][1]) != NULL);
    }
}

TEST(the_usual_forms_of_a_url_are_read)
{
    struct url url;
    EXPECT(url_read(bytes_of_text("REDISS://:p@s/s@:6380/2"), &url) == NULL);
    EXPECT(url.is_tls && url.user[0] == '\0' && strcmp(url.password, "p@s/s") == 0);
    EXPECT(strcmp(url.address.host, "127.0.0.1") == 0 && strcmp(url.database, "2") == 0);
    EXPECT(url_read(bytes_of_text("http://db1/v1/carts/"), &url) == NULL);
    EXPECT(url.protocol == URL_HTTP && url.address.port == 0 && strcmp(url.database, "carts") == 0);
    EXPECT(url_read(bytes_of_text("redis://secret@db1"), &url) == NULL);
    url_take_user_as_password(&url);
    EXPECT(url.user[0] == '\0' && strcmp(url.password, "secret") == 0);
}

TEST(only_loopback_hosts_count_as_such)
{
    EXPECT(address_names_loopback("127.0.1.1") && address_names_loopback("LocalHost"));
    EXPECT(address_names_loopback("::1") && !address_names_loopback("127.example.org"));
    EXPECT(!address_names_loopback("10.127.0.1") && !address_names_loopback(""));
}

/* Fills `out` with any bytes but zero, and appends them to the URL percent-encoded. */
static void append_random(struct prng *prng, char *out, char *text, size_t size)
{
    const size_t count = prng_between(prng, 1, 20);
    for (size_t i = 0; i < count; i++) {
        const unsigned c = (unsigned)prng_between(prng, 1, 255);
        const size_t used = strlen(text);
        out[i] = (char)c;
        (void)snprintf(text + used, size - used, c >= 'a' && c <= 'u' ? "%c" : "%%%02X", c);
    }
}

TEST(a_url_that_is_put_together_from_random_parts_gives_them_back)
{
    static const char *const schemes[] = {"", "redis://", "rediss://", "http://", "https://"};
    static const char *const hosts[][2] = {
        {"db1", "db1"}, {"10.0.0.1", "10.0.0.1"}, {"[2001:db8::1]", "2001:db8::1"}};
    for (uint64_t seed = 1; seed <= 5000; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        const size_t scheme = prng_below(&prng, 5);
        const size_t host = prng_below(&prng, 3);
        const unsigned port = prng_chance(&prng, 1, 2) ? (unsigned)prng_below(&prng, 65536) : 0;
        struct url wanted = {.has_password = prng_chance(&prng, 1, 2)};
        char text[400];
        (void)snprintf(text, sizeof text, "%s", schemes[scheme]);
        if (wanted.has_password) {
            append_random(&prng, wanted.user, text, sizeof text);
            (void)snprintf(text + strlen(text), 2, ":");
            append_random(&prng, wanted.password, text, sizeof text);
        }
        (void)snprintf(text + strlen(text), 40, port != 0 ? "%s%s:%u/" : "%s%s/",
                       wanted.has_password ? "@" : "", hosts[host][0], port);
        if (prng_chance(&prng, 1, 2)) {
            append_random(&prng, wanted.database, text, sizeof text);
        }
        struct url url;
        EXPECT(url_read(bytes_of_text(text), &url) == NULL);
        EXPECT(url.protocol == (scheme == 0 ? URL_UNSPECIFIED : scheme < 3 ? URL_RESP : URL_HTTP));
        EXPECT(url.is_tls == (scheme == 2 || scheme == 4));
        EXPECT(strcmp(url.address.host, hosts[host][1]) == 0 && url.address.port == port);
        EXPECT(strcmp(url.user, wanted.user) == 0 && strcmp(url.password, wanted.password) == 0);
        EXPECT(url.has_password == wanted.has_password);
        EXPECT(strcmp(url.database, wanted.database) == 0);
    }
}

TEST(whatever_is_read_can_be_formatted_and_read_again)
{
    static const char alphabet[] = "ab01.:[]%-_ /=";
    size_t read_count = 0;
    for (uint64_t seed = 1; seed <= 50000; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        char text[10] = "";
        for (size_t i = prng_below(&prng, sizeof text); i > 0; i--) {
            text[i - 1] = alphabet[prng_below(&prng, sizeof alphabet - 1)];
        }
        struct address address;
        struct address parsed;
        char canonical[ADDRESS_SIZE_MAX];
        if (address_read(bytes_of_text(text), PORT_PEER, &address) == NULL) {
            read_count++;
            address_format(&address, canonical);
            EXPECT(reads_as(canonical, canonical) && address_parse(canonical, &parsed));
            EXPECT(strcmp(parsed.host, address.host) == 0 && parsed.port == address.port);
        }
    }
    EXPECT(read_count > 1000);
}
