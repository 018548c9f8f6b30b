#include "server/config/redis_settings.h"

#include <string.h>

static const struct {
    const char *names; /* Names of Redis's settings, each followed by a space. */
    const char *advice;
} SETTINGS[] = {
    {"requirepass ",
     "give the user admin a password with --admin-password-file FILE. For clients that send only "
     "a password, then run `quorate user set default 'on ~* &* +@all' --password-stdin`"},
    {"aclfile ", "users are stored in the cluster: run `quorate import users FILE`"},
    {"port ", "use --listener name=standalone,listen=HOST:PORT,mode=standalone,hello=redis for "
              "applications; --listen HOST:PORT moves the port of Quorate's tools"},
    {"unixsocket unixsocketperm ", "add unix=PATH and unix-mode=MODE to a --listener"},
    {"cluster-enabled ", "give a --listener mode=cluster"},
    {"cluster-announce-ip cluster-announce-port ", "add advertise=HOST:PORT to a --listener"},
    {"sentinel ", "nodes answer Sentinel's commands themselves: give a --listener mode=sentinel"},
    {"protected-mode ",
     "--insecure allows addresses other than loopback without TLS or a password"},
    {"maxclients ", "use --clients-max"},
    {"timeout ", "use --idle-timeout-ms"},
    {"tls-port ", "--tls-cert, --tls-key and --tls-ca enable TLS on all ports"},
    {"tls-cert-file ", "use --tls-cert"},
    {"tls-key-file ", "use --tls-key"},
    {"tls-ca-cert-file ", "use --tls-ca"},
    {"tls-auth-clients ", "use --tls-client-auth"},

    {"maxmemory maxmemory-policy ",
     "--memory SIZE limits a node's memory, and evicts nothing. For a cache, run `quorate keyspace "
     "alter default --quota SIZE --eviction allkeys-lru`"},
    {"dir ", "use --data-dir"},
    {"appendonly appendfsync appendfilename ",
     "leave it out: every write is synced before it is acknowledged"},
    {"save dbfilename ", "leave it out: every write is durable, and `quorate backup` takes copies"},
    {"databases ", "leave it out: databases are keyspaces, which `quorate keyspace` manages"},
    {"proto-max-bulk-len ", "use --value-size-max"},
    {"lua-time-limit busy-reply-threshold ", "use --script-time-ms"},
    {"notify-keyspace-events ", "send CONFIG SET notify-keyspace-events to each node"},
    {"loadmodule ", "Quorate has no modules"},

    {"replicaof slaveof masterauth ",
     "nodes replicate within a cluster: use --cluster or --join. `quorate import` copies a Redis"},
    {"cluster-config-file ", "leave it out: the cluster's map is stored in --data-dir"},
    {"cluster-node-timeout ", "use --election-min-ms and --election-max-ms"},
    {"io-threads ", "use --cells"},

    {"loglevel ", "use --log-level"},
    {"logfile ", "a node logs to its standard error: redirect that"},
    {"slowlog-log-slower-than ", "use --slow-log-us"},
    {"daemonize pidfile supervised ",
     "leave it out: a node runs in the foreground, and notifies systemd by itself"},
};

const char *redis_setting_advice(struct bytes name)
{
    for (size_t i = 0; i < sizeof SETTINGS / sizeof SETTINGS[0]; i++) {
        for (const char *at = SETTINGS[i].names; *at != '\0'; at = strchr(at, ' ') + 1) {
            if (bytes_equal(name, bytes_of(at, strcspn(at, " ")))) {
                return SETTINGS[i].advice;
            }
        }
    }
    return NULL;
}
