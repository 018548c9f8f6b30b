/* sim/dialect/hosts: simulated nodes have the options that `quorate serve` gives real ones. */
#include "compat/common/server/profile.h"
#include "harness/test.h"
#include "server/commands/commands.h"
#include "server/config/config.h"
#include "sim/dialect/driver.h"
#include "sim/dialect/hosts.h"

#include <stdio.h>

#define VIEW      "VIEW=10.0.0.1:8080,10.0.0.2:8080,10.0.0.3:8080,10.0.0.4:8080"
#define PEERS     "10.0.0.1:18080,10.0.0.2:18080,10.0.0.3:18080,10.0.0.4:18080"
#define WORDS_MAX 32

/* Splits the text at its spaces, in place. */
static int split(char *text, char *out[WORDS_MAX])
{
    int count = 0;
    while (text != NULL && text[0] != '\0') {
        REQUIRE(count < WORDS_MAX - 1);
        out[count++] = strsep(&text, " ");
    }
    out[count] = NULL;
    return count;
}

/* Clears what differs on purpose: sizes, and settings of scripts. */
static void clear_differences(struct node_options *options)
{
    options->log_keep_bytes = 0;
    options->log_retain_min = 0;
    options->wal_segment_size = 0;
    options->value_size_max = 0;
    options->bitmap_size_max = 0;
    options->script_time_ms = 0;
    options->script_memory_max = 0;
    options->policy = NULL; /* The ward sets it. */
    memset(options->self, 0, sizeof options->self);
    memset(options->addresses, 0, sizeof options->addresses);
}

/* Compares the first of four founders, with two shards or K=2. Nothing is opened. */
static void compare(const struct dialect_driver *driver,
                    const char *arguments,
                    const char *variables)
{
    static struct config config;
    static struct node_options simulated;
    char texts[2][1024];
    char *words[2][WORDS_MAX];
    char error[800] = "";
    (void)snprintf(texts[0], sizeof texts[0], "--data-dir=/data --memory=8G %s", arguments);
    (void)snprintf(texts[1], sizeof texts[1], "%s", variables);
    (void)split(texts[1], words[1]);
    struct options options;
    options_init(&options, &serve_options);
    REQUIRE(options_load(&options, split(texts[0], words[0]), words[0], words[1], error,
                         sizeof error) &&
            config_from_options(&options, &config, error, sizeof error));
    options_deinit(&options);
    assert_string_equal(error, "");

    struct testbed *bed = testbed_new(driver, 1, false);
    bed->founder_count = 4;
    bed->layout = 2;
    bed->hosts[1].is_founder = true;
    bed->hosts[1].listed = host_bit(5) - host_bit(1);
    hosts_configure(bed, 1, &simulated);
    testbed_free(bed);
    clear_differences(&simulated);
    clear_differences(&config.node);
    assert_memory_equal(&simulated, &config.node, sizeof simulated);
}

TEST(the_nodes_of_each_profile_have_the_servers_options)
{
    (void)state_;
    compare(&SHARDED_DRIVER, "", "SOCKET_ADDRESS=10.0.0.1:8080 SHARD_COUNT=2 " VIEW);
    compare(&PARTITIONED_DRIVER, "", "ip_port=10.0.0.1:8080 K=2 " VIEW);
    compare(&RING_DRIVER, "--profile=ring --founding-wait-ms=1000 9000", "");
    compare(&RAFT_KEYS_DRIVER,
            "--profile=raft-keys 8080 10.0.0.1:6000 10.0.0.2:6000 10.0.0.3:6000 10.0.0.4:6000", "");
}

TEST(native_nodes_have_the_servers_defaults)
{
    (void)state_;
    compare(&NATIVE_DRIVER, "--insecure --peer=10.0.0.1:18080 --cluster=" PEERS, "");
}

TEST(the_managers_nodes_have_the_flags_that_it_passes_on)
{
    (void)state_;
    char flags[800] = "--cluster=127.0.0.1:7482,127.0.0.1:7492,127.0.0.1:7502,127.0.0.1:7512";
    for (size_t i = 0; i < replicas_profile.setting_count; i++) {
        const struct profile_setting *setting = &replicas_profile.settings[i];
        const size_t used = strlen(flags);
        (void)snprintf(flags + used, sizeof flags - used, " --%s=%s", setting->name, setting->text);
    }
    compare(&REPLICAS_DRIVER, flags, "");
}
