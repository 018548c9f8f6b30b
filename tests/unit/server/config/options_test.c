/* server/config/options and server/config: who wins, and what is refused with which words. Set
 * QUORATE_UPDATE_DOCS=1 to rewrite docs/reference/configuration.md. */
#include "harness/test.h"
#include "server/commands/commands.h"
#include "server/config/config.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *const no_environment[] = {NULL};

#define WORDS_MAX 32

/* Loads and says whether it worked; `error` keeps the text. */
struct loaded {
    struct options options;
    char error[800];
    bool is_fine;
    char *argv[WORDS_MAX]; /* The options go on looking at both. */
    char *environment[WORDS_MAX];
};

/* Literals are const, the words of a command line are not. */
static void copy_words(const char *const *words, size_t count, char *out[WORDS_MAX])
{
    REQUIRE(count < WORDS_MAX);
    for (size_t i = 0; i < count; i++) {
        out[i] = (char *)(uintptr_t)words[i];
    }
    out[count] = NULL;
}

static void load(struct loaded *loaded,
                 size_t count,
                 const char *const *words,
                 const char *const *variables)
{
    size_t variable_count = 0;
    while (variables[variable_count] != NULL) {
        variable_count++;
    }
    copy_words(words, count, loaded->argv);
    copy_words(variables, variable_count, loaded->environment);
    options_init(&loaded->options, &serve_options);
    loaded->error[0] = '\0';
    loaded->is_fine = options_load(&loaded->options, (int)count, loaded->argv, loaded->environment,
                                   loaded->error, sizeof loaded->error);
}

#define LOAD(loaded, environment, ...)                                                             \
    load(loaded, sizeof((const char *[]){__VA_ARGS__}) / sizeof(char *),                           \
         (const char *[]){__VA_ARGS__}, environment)

/* A file with these contents; the caller unlinks it. */
static void write_file(char path[64], const char *text)
{
    (void)snprintf(path, 64, "/tmp/quorate-options-XXXXXX");
    const int fd = mkstemp(path);
    REQUIRE(fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text));
    (void)close(fd);
}

TEST(a_flag_wins_over_the_environment_and_that_over_the_file_and_that_over_the_default)
{
    char path[64];
    write_file(path, "heartbeat-ms = 10\nelection-min-ms = 111\nlog-level = warn ; a comment\n"
                     "# another\n");
    const char *const environment[] = {"QUORATE_HEARTBEAT_MS=20", "QUORATE_ELECTION_MIN_MS=222",
                                       "HOME=/", NULL};
    struct loaded loaded;
    LOAD(&loaded, environment, "--heartbeat-ms", "30", "--config", path);
    EXPECT(loaded.is_fine);
    EXPECT(options_number(&loaded.options, "heartbeat-ms") == 30);
    EXPECT(strcmp(options_origin(&loaded.options, "heartbeat-ms"), "flag") == 0);
    EXPECT(options_number(&loaded.options, "election-min-ms") == 222);
    EXPECT(strcmp(options_origin(&loaded.options, "election-min-ms"), "QUORATE_ELECTION_MIN_MS") ==
           0);
    EXPECT(strcmp(options_text(&loaded.options, "log-level"), "warn") == 0);
    char place[80];
    (void)snprintf(place, sizeof place, "%s:3", path);
    EXPECT(strcmp(options_origin(&loaded.options, "log-level"), place) == 0);
    EXPECT(strcmp(options_origin(&loaded.options, "drain-ms"), "default") == 0);
    options_deinit(&loaded.options);
    (void)unlink(path);
}

TEST(what_is_wrong_in_a_file_is_named_with_key_file_and_line)
{
    const char *cases[][2] = {
        {"\nheartbeat = 10\n", ":2: unknown key 'heartbeat'"},
        {"heartbeat-ms = soon\n", ":1: heartbeat-ms: 'soon' is not a number"},
        {"heartbeat-ms = 4\n", ":1: heartbeat-ms: 4 is not within 5..60000"},
        {"heartbeat-ms = 60001\n", ":1: heartbeat-ms: 60001 is not within 5..60000"},
        {"heartbeat-ms = 50\nheartbeat-ms = 50\n", ":2: heartbeat-ms is given twice"},
        {"[node]\nheartbeat-ms = 50\n", ":2: unknown section [node]"},
        {"heartbeat-ms\n", ":1: not a line 'name = value'"},
        {"listen = 7480\n", ":1: listen: '7480' is not an address HOST:PORT"},
        {"cluster = a:1,,b:2\n", ":1: cluster: '' is not an address HOST:PORT: it is empty"},
        {"insecure = sure\n", ":1: insecure: 'sure' is not true or false"},
        {"log-level = loud\n", ":1: log-level: 'loud' is not one of debug|info|warn|error|off"},
        {"value-size-max = 17M\n", ":1: value-size-max: 17M is not within 1 to 16M"},
        {"config = other\n", ":1: unknown key 'config'"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char path[64];
        write_file(path, cases[i][0]);
        struct loaded loaded;
        LOAD(&loaded, no_environment, "--config", path);
        EXPECT(!loaded.is_fine);
        EXPECT(strstr(loaded.error, path) != NULL);
        if (strstr(loaded.error, cases[i][1]) == NULL) {
            print_message("got: %s\nwanted: %s\n", loaded.error, cases[i][1]);
        }
        EXPECT(strstr(loaded.error, cases[i][1]) != NULL);
        options_deinit(&loaded.options);
        (void)unlink(path);
    }
    struct loaded loaded;
    LOAD(&loaded, no_environment, "--config", "/nowhere/quorate.conf");
    EXPECT(!loaded.is_fine && strstr(loaded.error, "/nowhere/quorate.conf") != NULL);
    options_deinit(&loaded.options);
}

/* A bad value must not hide behind a flag that happens to win over it today. */
TEST(a_bad_value_in_the_file_is_an_error_even_where_a_flag_wins)
{
    char path[64];
    write_file(path, "heartbeat-ms = soon\n");
    struct loaded loaded;
    LOAD(&loaded, no_environment, "--config", path, "--heartbeat-ms", "50");
    EXPECT(!loaded.is_fine && strstr(loaded.error, "soon") != NULL);
    options_deinit(&loaded.options);
    (void)unlink(path);
}

TEST(long_lines_are_read_whole_or_refused)
{
    char text[6000] = "cluster = ";
    size_t used = strlen(text);
    for (int i = 0; i < 7; i++) {
        used += (size_t)snprintf(text + used, sizeof text - used, "%s%060d.example:%d",
                                 i > 0 ? "," : "", i, 7000 + i);
    }
    text[used] = '\n';
    char path[64];
    write_file(path, text);
    struct loaded loaded;
    LOAD(&loaded, no_environment, "--config", path);
    EXPECT(loaded.is_fine);
    EXPECT(strlen(options_text(&loaded.options, "cluster")) > 500);
    options_deinit(&loaded.options);
    (void)unlink(path);
    (void)memset(text, 'x', sizeof text - 1);
    text[sizeof text - 1] = '\0';
    write_file(path, text);
    LOAD(&loaded, no_environment, "--config", path);
    EXPECT(!loaded.is_fine && strstr(loaded.error, "longer than") != NULL);
    options_deinit(&loaded.options);
    (void)unlink(path);
}

TEST(unknown_repeated_and_incomplete_flags_are_errors)
{
    struct loaded loaded;
    LOAD(&loaded, no_environment, "--hartbeat-ms", "50");
    EXPECT(!loaded.is_fine && strstr(loaded.error, "unknown flag --hartbeat-ms") != NULL);
    options_deinit(&loaded.options);
    LOAD(&loaded, no_environment, "--heartbeat-ms");
    EXPECT(!loaded.is_fine && strstr(loaded.error, "needs a value") != NULL);
    options_deinit(&loaded.options);
    LOAD(&loaded, no_environment, "--heartbeat-ms=50", "--heartbeat-ms=60");
    EXPECT(!loaded.is_fine && strstr(loaded.error, "given twice") != NULL);
    options_deinit(&loaded.options);
    LOAD(&loaded, no_environment, "--insecure", "--log-format=json");
    EXPECT(loaded.is_fine && options_switch(&loaded.options, "insecure"));
    options_deinit(&loaded.options);
}

TEST(a_bad_environment_value_is_an_error_and_a_foreign_variable_a_warning)
{
    struct loaded loaded;
    const char *const bad[] = {"QUORATE_HEARTBEAT_MS=never", NULL};
    LOAD(&loaded, bad, "--insecure");
    EXPECT(!loaded.is_fine && strstr(loaded.error, "QUORATE_HEARTBEAT_MS") != NULL);
    options_deinit(&loaded.options);
    const char *const foreign[] = {"QUORATE_SERVICE_HOST=10.0.0.1", NULL};
    LOAD(&loaded, foreign, "--insecure");
    const struct bytes warnings = buf_bytes(&loaded.options.warnings);
    EXPECT(loaded.is_fine && memmem(warnings.data, warnings.size, "_SERVICE_HOST", 13) != NULL);
    options_deinit(&loaded.options);
}

TEST(sizes_take_units_and_do_not_overflow)
{
    struct loaded loaded;
    LOAD(&loaded, no_environment, "--value-size-max", "16M", "--log-keep-bytes", "65536k");
    EXPECT(loaded.is_fine);
    EXPECT(options_number(&loaded.options, "value-size-max") == UINT64_C(16777216));
    EXPECT(options_number(&loaded.options, "log-keep-bytes") == UINT64_C(67108864));
    options_deinit(&loaded.options);
    LOAD(&loaded, no_environment, "--value-size-max", "18014398509481985G");
    EXPECT(!loaded.is_fine);
    options_deinit(&loaded.options);
    LOAD(&loaded, no_environment, "--value-size-max", "M");
    EXPECT(!loaded.is_fine);
    options_deinit(&loaded.options);
}

/* What --print-config shows is a file that means the same. */
TEST(the_printed_configuration_is_a_valid_file_with_the_same_values)
{
    struct loaded loaded;
    LOAD(&loaded, no_environment, "--heartbeat-ms", "77", "--cluster", "127.0.0.1:1,127.0.0.1:2",
         "--listener", "name=a,listen=127.0.0.1:1", "--listener", "name=client,moved=never");
    EXPECT(loaded.is_fine);
    char path[64];
    write_file(path, "");
    FILE *file = fopen(path, "we");
    REQUIRE(file != NULL);
    options_print(&loaded.options, file);
    (void)fclose(file);
    struct loaded again;
    LOAD(&again, no_environment, "--config", path);
    if (!again.is_fine) {
        print_message("%s\n", again.error);
    }
    EXPECT(again.is_fine);
    for (size_t i = 0; i < serve_options.count; i++) {
        const char *name = serve_options.specs[i].name;
        if (!serve_options.specs[i].not_in_file) {
            EXPECT(strcmp(options_text(&loaded.options, name),
                          options_text(&again.options, name)) == 0);
        }
    }
    options_deinit(&loaded.options);
    options_deinit(&again.options);
    (void)unlink(path);
}

static bool configure(struct config *config, char *error, size_t count, const char *const *words)
{
    struct loaded loaded;
    load(&loaded, count, words, no_environment);
    REQUIRE(loaded.is_fine);
    const bool is_fine = config_from_options(&loaded.options, config, error, 800);
    options_deinit(&loaded.options);
    return is_fine;
}

#define CONFIGURE(config, error, ...)                                                              \
    configure(config, error, sizeof((const char *[]){__VA_ARGS__}) / sizeof(char *),               \
              (const char *[]){__VA_ARGS__})

TEST(settings_that_contradict_each_other_are_refused)
{
    struct config config;
    char error[800];
    EXPECT(!CONFIGURE(&config, error, "--data-dir=/x", "--heartbeat-ms=200"));
    EXPECT(strstr(error, "election-min-ms") != NULL);
    EXPECT(CONFIGURE(&config, error, "--data-dir=/x", "--heartbeat-ms=175"));
    EXPECT(!CONFIGURE(&config, error, "--data-dir=/x", "--heartbeat-ms=176"));
    EXPECT(!CONFIGURE(&config, error, "--data-dir=/x", "--election-min-ms=700"));
    EXPECT(strstr(error, "election-max-ms") != NULL);
    EXPECT(!CONFIGURE(&config, error, "--data-dir=/x", "--cluster=127.0.0.1:1,127.0.0.1:2"));
    EXPECT(strstr(error, "127.0.0.1:7482") != NULL && strstr(error, "--advertise") != NULL);
    EXPECT(!CONFIGURE(&config, error, "--data-dir=/x",
                      "--cluster=127.0.0.1:7482,127.0.0.1:2,127.0.0.1:2"));
    EXPECT(strstr(error, "twice") != NULL);
    char list[OPTION_VALUE_SIZE_MAX] = "--cluster=127.0.0.1:7482";
    for (int i = 2; i <= CLUSTER_NODES_MAX; i++) {
        (void)snprintf(list + strlen(list), sizeof list - strlen(list), ",192.168.100.%d:18090", i);
    }
    EXPECT(CONFIGURE(&config, error, "--data-dir=/x", "--peer=127.0.0.1", list));
    EXPECT(config.node.address_count == CLUSTER_NODES_MAX);
    (void)snprintf(list + strlen(list), sizeof list - strlen(list), ",h:1");
    EXPECT(!CONFIGURE(&config, error, "--data-dir=/x", list));
    EXPECT(strstr(error, "more than 128") != NULL);
}

TEST(a_node_forms_a_cluster_or_joins_one)
{
    struct config config;
    char error[800];
    EXPECT(CONFIGURE(&config, error, "--data-dir=/x", "--join=h:1,h:2", "--zone=east-1"));
    EXPECT(config.node.contact_count == 2 && strcmp(config.node.contacts[1], "h:2") == 0);
    EXPECT(strcmp(config.node.zone, "east-1") == 0 && !config.node.await_invite);
    EXPECT(CONFIGURE(&config, error, "--data-dir=/x", "--await-invite"));
    EXPECT(config.node.contact_count == 0 && config.node.await_invite);
    EXPECT(CONFIGURE(&config, error, "--data-dir=/x"));
    EXPECT(config.node.contact_count == 0 && !config.node.await_invite && config.node.rejoin);
    EXPECT(
        !CONFIGURE(&config, error, "--data-dir=/x", "--join=h:1", "--cluster=127.0.0.1:7482,h:1"));
    EXPECT(strstr(error, "join: a node either forms") != NULL);
    EXPECT(!CONFIGURE(&config, error, "--data-dir=/x", "--await-invite",
                      "--cluster=127.0.0.1:7482,h:1"));
    EXPECT(strstr(error, "await-invite: a node either forms") != NULL);
    EXPECT(!CONFIGURE(&config, error, "--data-dir=/x", "--join=h:1,127.0.0.1:7482"));
    EXPECT(strstr(error, "is this node's own peer address") != NULL);
    EXPECT(CONFIGURE(&config, error, "--data-dir=/x", "--join=h:1,h:2,h:3,h:4,h:5,h:6,h:7"));
    EXPECT(!CONFIGURE(&config, error, "--data-dir=/x", "--join=h:1,h:2,h:3,h:4,h:5,h:6,h:7,h:8"));
    EXPECT(strstr(error, "more than 7") != NULL);
    EXPECT(!CONFIGURE(&config, error, "--data-dir=/x", "--zone=down town"));
    EXPECT(strstr(error, "zone: 'down town' is not") != NULL);
}

TEST(addresses_that_others_can_reach_need_an_explicit_insecure)
{
    struct config config;
    char error[800];
    EXPECT(!CONFIGURE(&config, error, "--data-dir=/x", "--listen=0.0.0.0:7480"));
    EXPECT(strstr(error, "listen") != NULL && strstr(error, "--insecure") != NULL);
    EXPECT(!CONFIGURE(&config, error, "--data-dir=/x", "--http=[::]:7481"));
    EXPECT(!CONFIGURE(&config, error, "--data-dir=/x", "--peer=10.1.2.3:7482"));
    EXPECT(!CONFIGURE(&config, error, "--data-dir=/x", "--listener=name=a,listen=10.1.2.3:1"));
    EXPECT(strstr(error, "listener 'a'") != NULL && strstr(error, "--insecure") != NULL);
    EXPECT(CONFIGURE(&config, error, "--data-dir=/x", "--listen=127.9.9.9:7480"));
}

static bool is_address(const struct address *address, const char *host, uint16_t port)
{
    return strcmp(address->host, host) == 0 && address->port == port;
}

TEST(a_listener_of_every_interface_advertises_an_address_that_others_can_use)
{
    struct config config;
    char error[800];
    EXPECT(CONFIGURE(&config, error, "--data-dir=/x", "--listen=0.0.0.0", "--http=[::]",
                     "--peer=0.0.0.0:9000", "--advertise=db1", "--insecure"));
    EXPECT(strcmp(config.node.self, "db1:9000") == 0);
    EXPECT(is_address(&config.listeners[0].advertise, "db1", 7480));
    EXPECT(is_address(&config.http[0].advertise, "db1", 7481));
    EXPECT(CONFIGURE(&config, error, "--data-dir=/x", "--listen=0.0.0.0", "--insecure",
                     "--listener=name=http,advertise=web:80"));
    EXPECT(!address_names_wildcard(config.listeners[0].advertise.host));
    EXPECT(config.listeners[0].advertise.host[0] != '\0' && config.listener_count == 1);
    EXPECT(is_address(&config.http[0].advertise, "web", 80));
    EXPECT(config.http[0].published.host[0] == '\0');
    EXPECT(CONFIGURE(&config, error, "--data-dir=/x", "--listener=name=http,published=desk:81"));
    EXPECT(is_address(&config.http[0].advertise, "127.0.0.1", 7481));
    EXPECT(is_address(&config.http[0].published, "desk", 81));
    EXPECT(CONFIGURE(&config, error, "--data-dir=/x", "--listen=0.0.0.0:7480", "--insecure",
                     "--listener=name=client,advertise=db1.example:17480,moved=never"));
    EXPECT(is_address(&config.listeners[0].advertise, "db1.example", 17480));
    EXPECT(is_address(&config.listeners[0].listen, "0.0.0.0", 7480));
    EXPECT(config.listeners[0].moved == MOVED_NEVER);
    /* The other nodes' way to this one is better than nothing. */
    EXPECT(CONFIGURE(&config, error, "--data-dir=/x", "--listen=:7480", "--peer=10.1.2.3:7482",
                     "--insecure"));
    EXPECT(is_address(&config.listeners[0].advertise, "10.1.2.3", 7480));
}

TEST(listeners_are_read_from_flags_environment_and_file_alike)
{
    struct config config;
    char error[800];
    EXPECT(CONFIGURE(&config, error, "--data-dir=/x", "--listener",
                     "name=public,listen=127.0.0.1:7490,advertise=db:1,moved=always", "--listener",
                     "name=inside,listen=[::1]:7491"));
    EXPECT(config.listener_count == 3);
    EXPECT(strcmp(config.listeners[0].name, "client") == 0);
    EXPECT(is_address(&config.listeners[0].advertise, "127.0.0.1", 7480));
    EXPECT(config.listeners[0].moved == MOVED_AUTO);
    EXPECT(strcmp(config.listeners[1].name, "public") == 0);
    EXPECT(is_address(&config.listeners[1].advertise, "db", 1));
    EXPECT(config.listeners[1].moved == MOVED_ALWAYS);
    EXPECT(is_address(&config.listeners[2].advertise, "::1", 7491));
    char path[64];
    write_file(path,
               "listener = name=a,listen=127.0.0.1:1\nlistener = name=b,listen=127.0.0.1:2\n");
    const char *const environment[] = {"QUORATE_LISTENER=name=c,listen=127.0.0.1:3 "
                                       "name=d,listen=127.0.0.1:4",
                                       NULL};
    struct loaded loaded;
    LOAD(&loaded, no_environment, "--config", path);
    EXPECT(loaded.is_fine && config_from_options(&loaded.options, &config, error, sizeof error));
    EXPECT(config.listener_count == 3 && strcmp(config.listeners[2].name, "b") == 0);
    options_deinit(&loaded.options);
    LOAD(&loaded, environment, "--config", path); /* The environment wins as a whole. */
    EXPECT(loaded.is_fine && config_from_options(&loaded.options, &config, error, sizeof error));
    EXPECT(config.listener_count == 3 && strcmp(config.listeners[2].name, "d") == 0);
    options_deinit(&loaded.options);
    (void)unlink(path);
}

TEST(a_listener_that_cannot_be_is_refused_with_what_to_do)
{
    static const char *const cases[][2] = {
        {"listen=127.0.0.1:1", "needs a name="},
        {"name=a", "needs a listen=HOST:PORT"},
        {"name=A,listen=127.0.0.1:1", "a-z 0-9 -"},
        {"name=,listen=127.0.0.1:1", "a-z 0-9 -"},
        {"name=http,listen=127.0.0.1:1", "takes only advertise="},
        {"name=http,published=0.0.0.0:1", "published: once"},
        {"name=http,published=a:1,published=a:2", "published: once"},
        {"name=http,published=a:1 name=http,advertise=b:1", "two listeners have this name"},
        {"name=client,published=a:1", "published= needs name=http"},
        {"name=peer,listen=127.0.0.1:1", "not 'peer'"},
        {"name=abcdefghijabcdefghijabcdefghijab,listen=127.0.0.1:1", "1 to 31"},
        {"name=a,listen=1", "HOST:PORT"},
        {"name=a,listen=127.0.0.1:1,advertise=0.0.0.0:1", "not 0.0.0.0"},
        {"name=a,listen=127.0.0.1:1,advertise=[::]:1", "not 0.0.0.0"},
        {"name=a,listen=127.0.0.1:1,advertise=:1", "not 0.0.0.0"},
        {"name=a,listen=127.0.0.1:1,advertise=db:0", "not port 0"},
        {"name=a,listen=127.0.0.1:1,advertise=d=b", "HOST:PORT"},
        {"name=a,listen=127.0.0.1:1,moved=maybe", "auto|always|never"},
        {"name=a,listen=127.0.0.1:1,moved=auto,moved=auto", "once"},
        {"name=a,listen=127.0.0.1:1,tls=yes", "its parts are"},
        {"name=a,listen=127.0.0.1:1,", "its parts are"},
        {"name=client,hello=valkey", "quorate|redis"},
        {"name=client,unix=relative", "an absolute path"},
        {"name=client,unix=/a,unix-mode=680", "octal"},
        {"name=client,unix-mode=660", "needs unix="},
        {"name=client,listen=127.0.0.1:1", "is the one of --listen"},
        {"name=a,listen=127.0.0.1:1 name=a,listen=127.0.0.1:2", "two listeners have this name"},
        {"name=client name=client", "two listeners have this name"},
        {"name=a,listen=127.0.0.1:7480", "another listener has this address"},
    };
    struct config config;
    char error[800];
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const bool is_fine = CONFIGURE(&config, error, "--data-dir=/x", "--listener", cases[i][0]);
        if (is_fine || strstr(error, cases[i][1]) == NULL) {
            print_message("%s: %s\n", cases[i][0], is_fine ? "taken" : error);
        }
        EXPECT(!is_fine && strstr(error, cases[i][1]) != NULL);
    }
    char many[1024] = "";
    size_t size = 0;
    for (int i = 0; i < RESP_LISTENERS_MAX; i++) {
        if (i == RESP_LISTENERS_MAX - 1) {
            EXPECT(CONFIGURE(&config, error, "--data-dir=/x", "--listener", many));
            EXPECT(config.listener_count == RESP_LISTENERS_MAX);
        }
        size += (size_t)snprintf(many + size, sizeof many - size, "%sname=l%d,listen=127.0.0.1:%d",
                                 i > 0 ? " " : "", i, 1 + i);
    }
    EXPECT(!CONFIGURE(&config, error, "--data-dir=/x", "--listener", many));
    EXPECT(strstr(error, "8 listeners") != NULL);
}

TEST(without_a_list_a_node_is_a_cluster_of_itself)
{
    struct config config;
    char error[800];
    EXPECT(CONFIGURE(&config, error, "--data-dir=relative/path"));
    EXPECT(config.node.address_count == 1);
    EXPECT(strcmp(config.node.self, config.node.addresses[0]) == 0);
    EXPECT(config.data_directory[0] == '/');
    EXPECT(strstr(config.data_directory, "/relative/path") != NULL);
}

/* What only a profile understands is not dropped without a word. */
TEST(words_and_bind_are_refused_without_a_profile)
{
    struct config config;
    char error[800];
    EXPECT(!CONFIGURE(&config, error, "--data-dir=/x", "data"));
    EXPECT(strstr(error, "unexpected 'data'") != NULL);
    EXPECT(!CONFIGURE(&config, error, "--data-dir=/x", "--bind", "127.0.0.1"));
    EXPECT(strstr(error, "--bind is for the ports of a --profile") != NULL);
    EXPECT(CONFIGURE(&config, error, "--data-dir=/x"));
    EXPECT(config.profile == NULL && config.listener_count == 2 && config.http_count == 1);
}

TEST(a_profile_opens_its_own_port_and_the_peer_port_and_no_others)
{
    struct config config;
    char error[800];
    EXPECT(CONFIGURE(&config, error, "--profile", "raft-keys", "8080", "10.0.0.1:6000",
                     "10.0.0.2:6000", "10.0.0.3:6000", "--bind=0.0.0.0"));
    EXPECT(strcmp(config.profile, "raft-keys") == 0);
    EXPECT(config.listener_count == 0 && config.http_count == 1);
    EXPECT(strcmp(config.http[0].listen.host, "0.0.0.0") == 0 &&
           config.http[0].listen.port == 8080);
    EXPECT(strcmp(config.http[0].advertise.host, "10.0.0.1") == 0);
    EXPECT(strcmp(config.peer.host, "0.0.0.0") == 0 && config.peer.port == 6000);
    EXPECT(strcmp(config.node.self, "10.0.0.1:6000") == 0 && config.node.address_count == 3);
    EXPECT(config.node.shard_count == 1);
    EXPECT(strstr(config.data_directory, "/raft-keys-10.0.0.1:6000") != NULL);
}

/* A profile is no leave for the ports that a flag opens beside its own. */
TEST(a_flag_wins_over_a_profile_which_excuses_its_own_ports_alone)
{
    struct config config;
    char error[800];
    EXPECT(CONFIGURE(&config, error, "--profile=raft-keys", "8080", "10.0.0.1:6000",
                     "--data-dir=/x", "--peer=10.0.0.1:7000", "--listen=127.0.0.1:7480",
                     "--http=127.0.0.1:7481"));
    EXPECT(strcmp(config.data_directory, "/x") == 0 && config.peer.port == 7000);
    EXPECT(config.listener_count == 1 && config.http_count == 2);
    EXPECT(!CONFIGURE(&config, error, "--profile=raft-keys", "8080", "10.0.0.1:6000",
                      "--listen=10.0.0.1:7480"));
    EXPECT(strstr(error, "allow that with --insecure") != NULL);
    EXPECT(!CONFIGURE(&config, error, "--profile=raft-keys", "8080", "10.0.0.1:6000",
                      "--http=10.0.0.1:7481"));
    EXPECT(strstr(error, "allow that with --insecure") != NULL);
    EXPECT(!CONFIGURE(&config, error, "--profile=raft-keys", "8080", "127.0.0.1:6000",
                      "--listener=name=a,listen=127.0.0.1:1"));
    EXPECT(strstr(error, "needs --listen") != NULL);
}

TEST(arguments_of_a_profile_that_make_no_sense_are_named)
{
    const char *cases[][4] = {
        {"8080", "", "", "needs its HTTP port"},
        {"http", "127.0.0.1:6000", "", "'http' is no port"},
        {"0", "127.0.0.1:6000", "", "'0' is no port"},
        {"65536", "127.0.0.1:6000", "", "'65536' is no port"},
        {"8080", "6000", "", "'6000' is no address"},
        {"8080", "127.0.0.1:0", "", "'127.0.0.1:0' is no address"},
        {"8080", "../a:6000", "", "'../a:6000' is no address"},
        {"8080", "127.0.0.1:6000", "b:1,c:2", "'b:1,c:2' is no address"},
        {"8080", "127.0.0.1:6000", "127.0.0.1:6000", "appears twice"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const char *words[4] = {"--profile=raft-keys"};
        size_t count = 1;
        for (size_t j = 0; j < 3 && cases[i][j][0] != '\0'; j++) {
            words[count++] = cases[i][j];
        }
        struct config config;
        char error[800] = "";
        EXPECT(!configure(&config, error, count, words));
        if (strstr(error, cases[i][3]) == NULL) {
            print_message("got: %s\nwanted: %s\n", error, cases[i][3]);
        }
        EXPECT(strstr(error, cases[i][3]) != NULL);
    }
}

TEST(the_reference_page_is_made_from_the_tables)
{
    const char *path = TEST_SOURCE_DIR "/../docs/reference/configuration.md";
    char *made = NULL;
    size_t size = 0;
    FILE *memory = open_memstream(&made, &size);
    REQUIRE(memory != NULL);
    options_write_reference(memory);
    EXPECT(fclose(memory) == 0);
    if (getenv("QUORATE_UPDATE_DOCS") != NULL) {
        FILE *out = fopen(path, "wb");
        REQUIRE(out != NULL);
        EXPECT(fwrite(made, 1, size, out) == size);
        EXPECT(fclose(out) == 0);
    }
    FILE *in = fopen(path, "rb");
    REQUIRE(in != NULL);
    char *page = calloc(1, size + 2);
    const size_t got = fread(page, 1, size + 1, in);
    EXPECT(got == size && memcmp(page, made, size) == 0);
    (void)fclose(in);
    free(page);
    free(made);
}
