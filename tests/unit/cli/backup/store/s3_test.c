/* The parts of the S3 backend that send nothing: settings, encodings and part sizes. */
#include "base/prng.h"
#include "cli/backup/store/s3.h"
#include "cli/backup/store/s3_signature.h"
#include "cli/connect/curl_library.h"
#include "harness/seeds.h"
#include "harness/temporary_directory.h"

#define OPTIONS(...) (&(struct object_store_options){__VA_ARGS__})

static struct s3_config config;
static char error[OBJECT_ERROR_SIZE];

static void reset_environment(void)
{
    for (size_t i = 0; environ[i] != NULL; i++) {
        char name[100];
        (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(environ[i], "="), environ[i]);
        if (object_has_prefix(name, "AWS_")) {
            (void)setenv(name, "", 1);
        }
    }
    (void)setenv("HOME", "/nonexistent", 1);
    (void)setenv("AWS_ACCESS_KEY_ID", "variable", 1);
    (void)setenv("AWS_SECRET_ACCESS_KEY", "hunter2\n", 1);
}

static void expect_url(const char *location,
                       const struct object_store_options *options,
                       const char *url)
{
    REQUIRE(s3_config_load(&config, location, options, error));
    assert_string_equal(config.bucket_url, url);
}

static bool is_refused(const char *location,
                       const struct object_store_options *options,
                       const char *why)
{
    return !s3_config_load(&config, location, options, error) && strstr(error, why) != NULL &&
           strstr(error, "hunter2") == NULL;
}

static void write_file(const char *path, const char *text)
{
    FILE *file = fopen(path, "we");
    REQUIRE(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
}

TEST(the_url_follows_the_endpoint_region_and_addressing)
{
    reset_environment();
    expect_url("s3://b/p", OPTIONS(0), "https://b.s3.us-east-1.amazonaws.com");
    (void)setenv("AWS_DEFAULT_REGION", "eu-west-1", 1);
    expect_url("s3://a.b", OPTIONS(0), "https://s3.eu-west-1.amazonaws.com/a.b");
    expect_url("s3://b", OPTIONS(.s3_region = "cn-north-1", .s3_addressing = "path"),
               "https://s3.cn-north-1.amazonaws.com.cn/b");
    (void)setenv("AWS_ENDPOINT_URL", "HTTP://[::1]:9/", 1);
    expect_url("s3://b", OPTIONS(0), "http://[::1]:9/b");
    expect_url("s3://b", OPTIONS(.s3_endpoint = "localhost:9", .s3_addressing = "virtual"),
               "https://b.localhost:9");
    EXPECT(strcmp(config.credentials.secret_key, "hunter2") == 0);
}

TEST(bad_settings_are_refused_without_quoting_a_secret)
{
    reset_environment();
    EXPECT(is_refused("s3:", OPTIONS(0), "s3://BUCKET"));
    EXPECT(is_refused("s3://me:hunter2@b", OPTIONS(0), "s3://BUCKET"));
    EXPECT(is_refused("s3://b/p?secret=hunter2", OPTIONS(0), "parameters"));
    EXPECT(is_refused("s3://b/p/..", OPTIONS(0), "prefix"));
    EXPECT(is_refused("s3://b", OPTIONS(.s3_region = "a:b"), "region"));
    EXPECT(is_refused("s3://b", OPTIONS(.s3_ca_file = "/nonexistent"), "CA file"));
    EXPECT(is_refused("s3://b", OPTIONS(.s3_credentials_file = "/nonexistent"), "No such file"));
    const char *const endpoints[] = {"", "http://", "ftp://localhost", "me:hunter2@localhost"};
    for (size_t i = 0; i < sizeof endpoints / sizeof endpoints[0]; i++) {
        EXPECT(is_refused("s3://b", OPTIONS(.s3_endpoint = endpoints[i]), "endpoint"));
    }
    (void)setenv("AWS_SESSION_TOKEN", "hunter2\r\nx: y", 1);
    EXPECT(is_refused("s3://b", OPTIONS(0), "AWS_SESSION_TOKEN"));
}

TEST(a_profile_gives_settings_and_credentials_that_can_rotate)
{
    struct temporary_directory home;
    temporary_directory_make(&home);
    EXPECT(chdir(home.path) == 0);
    reset_environment();
    (void)setenv("HOME", home.path, 1);
    (void)setenv("AWS_SHARED_CREDENTIALS_FILE", "~/credentials", 1);
    (void)setenv("AWS_CONFIG_FILE", "config", 1);
    write_file("credentials", "\xef\xbb\xbf[ a ]\r\nAWS_ACCESS_KEY_ID=one\r\n# note\r\n"
                              "aws_secret_access_key = \"x/y=\"\r\n[b\r\naws_access_key_id=two");
    write_file("config", "[profile a]\nendpoint_url = localhost\n[profile c]\nservices = own\n");
    EXPECT(is_refused("s3://b", OPTIONS(.s3_profile = "b"), "section [b]"));
    EXPECT(is_refused("s3://b", OPTIONS(.s3_profile = "c"), "give --s3-endpoint"));
    expect_url("s3://b", OPTIONS(.s3_profile = "a"), "https://localhost/b");
    EXPECT(strcmp(config.credentials.secret_key, "x/y=") == 0 && !s3_config_refresh(&config));
    write_file("credentials", "[a]\naws_access_key_id=new\n");
    EXPECT(!s3_config_refresh(&config) && strcmp(config.credentials.access_key, "one") == 0);
    write_file("credentials", "[a]\naws_access_key_id=new\naws_secret_access_key=z\n");
    EXPECT(s3_config_refresh(&config) && strcmp(config.credentials.access_key, "new") == 0);
    temporary_directory_remove(&home);
}

TEST(any_key_survives_a_listing_and_no_truncated_listing_parses)
{
    for (uint64_t seed = 0; seed < seeds_count(300, 30000); seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        char key[40] = "";
        char decoded[sizeof key];
        for (size_t i = prng_between(&prng, 1, sizeof key - 1); i > 0; i--) {
            key[i - 1] = (char)prng_between(&prng, 1, 255);
        }
        struct buf text = {0};
        buf_append_text(&text, "\n <s3:R><Owner><Key/></Owner><ETag>");
        s3_xml_append_escaped(&text, "\"<&>\"");
        buf_append_text(&text, "</ETag><Key>");
        s3_url_encode(&text, key, seed % 2 == 0);
        buf_append_text(&text, "</Key></s3:R>");
        struct xml_element *root = s3_xml_parse(buf_bytes(&text));
        EXPECT(s3_xml_is(root, "R") && strcmp(s3_xml_text(root, "ETag"), "\"<&>\"") == 0);
        EXPECT(!s3_url_decode(s3_xml_text(root, "Key"), decoded, strlen(key)));
        EXPECT(s3_url_decode(s3_xml_text(root, "Key"), decoded, strlen(key) + 1));
        EXPECT(strcmp(key, decoded) == 0);
        EXPECT(s3_xml_parse(bytes_of(text.data, prng_below(&prng, buf_size(&text)))) == NULL);
        s3_xml_free(root);
        buf_deinit(&text);
    }
}

TEST(entities_endless_nesting_and_bad_escapes_are_refused)
{
    EXPECT(s3_xml_parse(bytes_of_text("<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;</a>")) == NULL);
    struct buf text = {0};
    for (int i = 0; i < 2 * 50001; i++) {
        buf_append_text(&text, i < 50001 ? "<a>" : "</a>");
    }
    EXPECT(s3_xml_parse(buf_bytes(&text)) == NULL);
    buf_deinit(&text);
    char key[8];
    EXPECT(!s3_url_decode("%4", key, 8) && !s3_url_decode("%4g", key, 8) &&
           !s3_url_decode("%00", key, 8));
}

TEST(parts_of_5_to_64_mib_hold_492_gib)
{
    config.part_size = 0;
    uint64_t total = 0;
    for (size_t i = 0; i < S3_PART_COUNT_MAX; i++) {
        EXPECT(s3_part_size(&config, i) >= 5 << 20 && s3_part_size(&config, i) <= 64 << 20);
        total += s3_part_size(&config, i);
    }
    EXPECT(total >> 30 == 492);
}

TEST(parts_are_equal_on_request_and_for_r2)
{
    reset_environment();
    REQUIRE(s3_config_load(&config, "s3://b", OPTIONS(.s3_part_size = 6 << 20), error));
    EXPECT(s3_part_size(&config, 0) == 6 << 20 && s3_part_size(&config, 9999) == 6 << 20);
    REQUIRE(s3_config_load(&config, "s3://b", OPTIONS(.s3_endpoint = "a.r2.cloudflarestorage.com"),
                           error));
    EXPECT(s3_part_size(&config, 0) == 32 << 20 && s3_part_size(&config, 9999) == 32 << 20);
    EXPECT(is_refused("s3://b", OPTIONS(.s3_part_size = (5 << 20) - 1), "between 5M and 1G"));
}

/* Loading a configuration contacts nothing. */
TEST(a_web_identity_token_goes_to_amazon_only_for_a_bucket_there)
{
    reset_environment();
    (void)setenv("AWS_WEB_IDENTITY_TOKEN_FILE", "hunter2", 1);
    EXPECT(s3_config_load(&config, "s3://b", OPTIONS(0), error) &&
           !s3_config_has_web_identity(&config));
    (void)unsetenv("AWS_ACCESS_KEY_ID");
    EXPECT(is_refused("s3://b", OPTIONS(0), "AWS_ROLE_ARN is missing"));
    (void)setenv("AWS_ROLE_ARN", "role", 1);
    EXPECT(is_refused("s3://b", OPTIONS(0), "cannot be read"));
    (void)setenv("AWS_WEB_IDENTITY_TOKEN_FILE", "/dev/null", 1);
    REQUIRE(s3_config_load(&config, "s3://b", OPTIONS(.s3_region = "eu-west-1"), error));
    assert_string_equal(config.web_identity.sts_url, "https://sts.eu-west-1.amazonaws.com");
    EXPECT(is_refused("s3://b", OPTIONS(.s3_endpoint = "localhost:9"), "AWS_ENDPOINT_URL_STS"));
    (void)setenv("AWS_ENDPOINT_URL_STS", "localhost:8", 1);
    REQUIRE(s3_config_load(&config, "s3://b", OPTIONS(.s3_endpoint = "localhost:9"), error));
    assert_string_equal(config.web_identity.sts_url, "https://localhost:8");
    (void)unsetenv("AWS_ENDPOINT_URL_STS");
    (void)unsetenv("AWS_WEB_IDENTITY_TOKEN_FILE");
}

TEST(the_signed_host_has_no_default_port)
{
    static const struct s3_pair hosts[] = {{"https://s3.example:443/b/k", "s3.example"},
                                           {"http://s3.example:80/b/?prefix=a%3A80", "s3.example"},
                                           {"http://s3.example:443/b/k", "s3.example:443"},
                                           {"https://s3.example:4430/b/k", "s3.example:4430"},
                                           {"http://[::1]:80/b/k", "[::1]"},
                                           {"http://[::80]/b/k", "[::80]"}};
    REQUIRE(curl_library_load());
    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++) {
        struct s3_headers headers = {0};
        s3_signature_add(&headers, &config, "GET", hosts[i].name);
        EXPECT(strcmp(headers.host, hosts[i].value) == 0);
    }
}
