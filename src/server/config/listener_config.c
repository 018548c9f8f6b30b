#include "server/config/listener_config.h"

#include "base/text/url.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define UNIX_MODE_DEFAULT 0600

/* Where errors go, and the entry they are about. */
struct reading {
    const char *entry;
    char *error;
    size_t error_size;
};

static bool fail(const struct reading *reading, const char *why)
{
    (void)snprintf(reading->error, reading->error_size, "listener: '%.200s': %s", reading->entry,
                   why);
    return false;
}

static bool is_name(const char *text)
{
    const size_t size = strlen(text);
    return size > 0 && size < LISTENER_NAME_SIZE &&
           strspn(text, "abcdefghijklmnopqrstuvwxyz0123456789-") == size;
}

/* An address without a port gets port 0, which stands for the port that is bound. */
static bool read_advertised(const char *text, struct address *out_address)
{
    struct url url;
    if (strpbrk(text, "/@") != NULL || text[0] == ':' ||
        url_read(bytes_of_text(text), &url) != NULL || address_names_wildcard(url.address.host)) {
        return false;
    }
    *out_address = url.address;
    return true;
}

static bool read_moved(const char *text, enum moved_rule *out_moved)
{
    static const enum moved_rule rules[] = {MOVED_AUTO, MOVED_ALWAYS, MOVED_NEVER};
    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
        if (strcmp(text, moved_rule_text(rules[i])) == 0) {
            *out_moved = rules[i];
            return true;
        }
    }
    return false;
}

static bool read_mode(const char *text, enum listener_mode *out_mode)
{
    static const enum listener_mode modes[] = {LISTENER_CLUSTER, LISTENER_STANDALONE,
                                               LISTENER_SENTINEL, LISTENER_REDIS_CLUSTER};
    for (size_t i = 0; i < sizeof modes / sizeof modes[0]; i++) {
        if (strcmp(text, listener_mode_text(modes[i])) == 0) {
            *out_mode = modes[i];
            return true;
        }
    }
    return false;
}

static bool read_permissions(const char *text, uint16_t *out_mode)
{
    unsigned mode = 0;
    for (; *text >= '0' && *text <= '7' && mode <= 077; text++) {
        mode = 8 * mode + (unsigned)(*text - '0');
    }
    if (*text != '\0' || mode == 0) {
        return false;
    }
    *out_mode = (uint16_t)mode;
    return true;
}

enum part {
    PART_NAME,
    PART_LISTEN,
    PART_ADVERTISE,
    PART_PUBLISHED,
    PART_MOVED,
    PART_MODE,
    PART_MASTER,
    PART_HELLO,
    PART_UNIX,
    PART_UNIX_MODE,
    PART_TRAILING,
    PART_COUNT
};

static const struct {
    const char *key;
    const char *rule; /* The error for a part that is repeated or malformed. */
} PARTS[PART_COUNT] = {
    [PART_NAME] = {"name", "name: once, 1 to 31 of a-z 0-9 -, and not 'peer'"},
    [PART_LISTEN] = {"listen", "listen: once, an address HOST:PORT"},
    [PART_ADVERTISE] = {"advertise", "advertise: once, the HOST:PORT by which clients reach it; "
                                     "not 0.0.0.0, not port 0"},
    [PART_PUBLISHED] = {"published", "published: once, the HOST:PORT by which browsers reach it; "
                                     "not 0.0.0.0, not port 0"},
    [PART_MOVED] = {"moved", "moved: once, one of auto|always|never"},
    [PART_MODE] = {"mode", "mode: once, one of cluster|standalone|sentinel|redis-cluster"},
    [PART_MASTER] = {"master", "master: once, the name of another listener"},
    [PART_HELLO] = {"hello", "hello: once, one of quorate|redis"},
    [PART_UNIX] = {"unix", "unix: once, an absolute path of at most 107 bytes"},
    [PART_UNIX_MODE] = {"unix-mode", "unix-mode: once, octal permissions such as 660"},
    [PART_TRAILING] = {"trailing-options", "trailing-options: once, one of on|off"},
};

/* One parsed --listener entry. An empty name was not given. */
struct entry {
    char name[LISTENER_NAME_SIZE];
    char master[LISTENER_NAME_SIZE];
    struct listener_config config;
    struct address published;
    bool has[PART_COUNT];
};

/* Returns false if the value is malformed; the entry is then of no use. */
static bool read_part(enum part part, const char *value, struct entry *entry)
{
    struct listener_config *config = &entry->config;
    switch (part) {
    case PART_NAME:
        bytes_to_text(bytes_of_text(value), entry->name, sizeof entry->name);
        return is_name(value) && strcmp(value, "peer") != 0;
    case PART_LISTEN: return address_read(bytes_of_text(value), PORT_RESP, &config->listen) == NULL;
    case PART_ADVERTISE: return read_advertised(value, &config->advertise);
    case PART_PUBLISHED: return read_advertised(value, &entry->published);
    case PART_MOVED: return read_moved(value, &config->moved);
    case PART_MODE: return read_mode(value, &config->mode);
    case PART_MASTER:
        bytes_to_text(bytes_of_text(value), entry->master, sizeof entry->master);
        return is_name(value);
    case PART_HELLO:
        config->names_redis = strcmp(value, "redis") == 0;
        return config->names_redis || strcmp(value, "quorate") == 0;
    case PART_UNIX:
        bytes_to_text(bytes_of_text(value), config->unix_path, sizeof config->unix_path);
        return value[0] == '/' && strlen(value) < UNIX_PATH_SIZE_MAX;
    case PART_UNIX_MODE: return read_permissions(value, &config->unix_mode);
    case PART_TRAILING:
        config->ignores_trailing = strcmp(value, "off") == 0;
        return config->ignores_trailing || strcmp(value, "on") == 0;
    case PART_COUNT: break;
    }
    return false;
}

static bool take_part(const struct reading *reading,
                      const char *key,
                      const char *value,
                      struct entry *entry)
{
    enum part part = 0;
    while (part < PART_COUNT && strcmp(key, PARTS[part].key) != 0) {
        part++;
    }
    if (part == PART_COUNT) {
        return fail(reading, "its parts are name=, listen=, advertise=, published=, moved=, mode=, "
                             "master=, hello=, unix=, unix-mode= and trailing-options=, with "
                             "commas between");
    }
    if (entry->has[part] || !read_part(part, value, entry)) {
        return fail(reading, PARTS[part].rule);
    }
    entry->has[part] = true;
    return true;
}

/* Parses "key=value,key=value", splitting `text` in place. */
static bool read_entry(const struct reading *reading, char *text, struct entry *entry)
{
    *entry = (struct entry){.config.unix_mode = UNIX_MODE_DEFAULT};
    for (char *at = text; at != NULL;) {
        char *comma = strchr(at, ',');
        if (comma != NULL) {
            *comma = '\0';
        }
        char *equals = strchr(at, '=');
        if (equals == NULL) {
            return take_part(reading, "", "", entry);
        }
        *equals = '\0';
        if (!take_part(reading, at, equals + 1, entry)) {
            return false;
        }
        at = comma != NULL ? comma + 1 : NULL;
    }
    if (entry->name[0] == '\0') {
        return fail(reading, "it needs a name=");
    }
    if (entry->config.mode == LISTENER_STANDALONE && entry->config.moved == MOVED_ALWAYS) {
        return fail(reading, "mode=standalone never answers MOVED: leave moved=always out");
    }
    if (entry->config.mode == LISTENER_REDIS_CLUSTER && !entry->has[PART_MOVED]) {
        entry->config.moved = MOVED_ALWAYS;
    }
    if (entry->has[PART_UNIX_MODE] && entry->config.unix_path[0] == '\0') {
        return fail(reading, "unix-mode= needs unix=");
    }
    if (entry->master[0] != '\0' && entry->config.mode != LISTENER_SENTINEL) {
        return fail(reading, "master= needs mode=sentinel");
    }
    if (entry->config.mode == LISTENER_SENTINEL && strcmp(entry->name, LISTENER_DEFAULT) == 0) {
        return fail(reading,
                    "the listener 'client' must serve data: give the sentinel another name");
    }
    return true;
}

struct listener_list {
    struct listener_config *items;
    size_t count;
    bool told[RESP_LISTENERS_MAX];                        /* The listener has advertise=. */
    char masters[RESP_LISTENERS_MAX][LISTENER_NAME_SIZE]; /* Each one's master=, or empty. */
    bool named_default;
    bool named_http;
    struct http_addresses *http;
};

static bool is_same_address(const struct address *a, const struct address *b)
{
    return a->port == b->port && a->port != 0 && strcmp(a->host, b->host) == 0;
}

static bool add_http(const struct reading *reading,
                     const struct entry *entry,
                     struct listener_list *list)
{
    if (list->named_http) {
        return fail(reading, "two listeners have this name");
    }
    if (!(entry->has[PART_ADVERTISE] || entry->has[PART_PUBLISHED]) || entry->has[PART_LISTEN] ||
        entry->has[PART_MOVED] || entry->has[PART_MODE] || entry->has[PART_TRAILING] ||
        entry->has[PART_HELLO] || entry->config.unix_path[0] != '\0') {
        return fail(
            reading,
            "the listener 'http' is the one of --http, and takes only advertise= and published=");
    }
    list->named_http = true;
    *list->http = (struct http_addresses){entry->config.advertise, entry->published};
    return true;
}

static bool add_entry(const struct reading *reading,
                      const struct entry *entry,
                      struct listener_list *list)
{
    if (strcmp(entry->name, LISTENER_HTTP) == 0) {
        return add_http(reading, entry, list);
    }
    if (entry->has[PART_PUBLISHED]) {
        return fail(reading, "published= needs name=http; for Redis clients, add a listener that "
                             "has the published address in advertise=");
    }
    if (strcmp(entry->name, LISTENER_DEFAULT) == 0) {
        if (list->named_default) {
            return fail(reading, "two listeners have this name");
        }
        if (entry->has[PART_LISTEN]) {
            return fail(reading, "the listener 'client' is the one of --listen; give its address "
                                 "there and leave listen= out here");
        }
        list->named_default = true;
        const struct address listen = list->items[0].listen;
        list->items[0] = entry->config;
        list->items[0].listen = listen;
        memcpy(list->items[0].name, entry->name, sizeof entry->name);
        list->told[0] = entry->has[PART_ADVERTISE];
        return true;
    }
    if (!entry->has[PART_LISTEN]) {
        return fail(reading, "it needs a listen=HOST:PORT");
    }
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->items[i].name, entry->name) == 0) {
            return fail(reading, "two listeners have this name");
        }
        if (is_same_address(&list->items[i].listen, &entry->config.listen)) {
            return fail(reading, "another listener has this address already");
        }
    }
    if (list->count == RESP_LISTENERS_MAX) {
        return fail(reading, "there can be 8 listeners, 'client' included");
    }
    struct listener_config *item = &list->items[list->count];
    *item = entry->config;
    (void)snprintf(item->name, sizeof item->name, "%s", entry->name);
    memcpy(list->masters[list->count], entry->master, sizeof entry->master);
    list->told[list->count++] = entry->has[PART_ADVERTISE];
    return true;
}

static bool read_entries(const char *text,
                         struct listener_list *list,
                         char *error,
                         size_t error_size)
{
    for (const char *at = text; *at != '\0';) {
        const size_t size = strcspn(at, " ");
        char whole[OPTION_VALUE_SIZE_MAX];
        char cut[OPTION_VALUE_SIZE_MAX];
        struct entry entry;
        (void)snprintf(whole, sizeof whole, "%.*s", (int)size, at);
        (void)snprintf(cut, sizeof cut, "%s", whole);
        const struct reading reading = {whole, error, error_size};
        if (size > 0 &&
            (!read_entry(&reading, cut, &entry) || !add_entry(&reading, &entry, list))) {
            return false;
        }
        at += size + (at[size] == ' ' ? 1 : 0);
    }
    return true;
}

/* Without master=, a sentinel names the first stand-alone listener, or else the default one. */
static bool find_master(struct listener_list *list, size_t place, struct option_error error)
{
    const char *name = list->masters[place];
    for (size_t i = 0; i < list->count; i++) {
        const struct listener_config *item = &list->items[i];
        if (name[0] == '\0' ? item->mode == LISTENER_STANDALONE
                            : item->mode != LISTENER_SENTINEL && strcmp(item->name, name) == 0) {
            list->items[place].master = i;
            return true;
        }
    }
    if (name[0] != '\0') {
        (void)snprintf(error.text, error.size,
                       "listener: '%s' has master=%s, but no listener of that name serves data",
                       list->items[place].name, name);
    }
    return name[0] == '\0';
}

struct address listener_default_advertise(const struct address *listen, const char *own)
{
    struct address address = *listen;
    if (!address_names_wildcard(listen->host)) {
        return address;
    }
    char name[ADDRESS_HOST_SIZE_MAX] = "";
    const bool is_own_useful = !address_names_loopback(own) && !address_names_wildcard(own);
    if (!is_own_useful) {
        (void)gethostname(name, sizeof name - 1); /* On failure `name` stays empty. */
    }
    if (!read_advertised(name, &address)) {
        (void)snprintf(address.host, sizeof address.host, "%s", is_own_useful ? own : "localhost");
    }
    address.port = listen->port;
    return address;
}

bool listeners_from_options(const struct options *options,
                            const char *own,
                            struct listener_config out[RESP_LISTENERS_MAX],
                            size_t *out_count,
                            struct http_addresses *out_http,
                            struct option_error error)
{
    struct listener_list list = {.items = out, .count = 1, .http = out_http};
    out[0] = (struct listener_config){.name = LISTENER_DEFAULT};
    if (!address_parse(options_text(options, "listen"), &out[0].listen)) {
        (void)snprintf(error.text, error.size, "listen: not an address HOST:PORT");
        return false;
    }
    if (!read_entries(options_text(options, "listener"), &list, error.text, error.size)) {
        return false;
    }
    for (size_t i = 0; i < list.count; i++) {
        if (out[i].mode == LISTENER_SENTINEL && !find_master(&list, i, error)) {
            return false;
        }
        if (!list.told[i]) {
            out[i].advertise = listener_default_advertise(&out[i].listen, own);
        }
    }
    *out_count = list.count;
    return true;
}
