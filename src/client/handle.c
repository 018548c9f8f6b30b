/* Opens and closes a libquorate handle, and changes its settings. */
#include "client/handle.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap_try.h"

#include <sys/epoll.h>
#include <sys/random.h>

#define TIMEOUT_MS_DEFAULT 10000

#define TEXT_OF(number)       #number
#define TEXT_OF_VALUE(number) TEXT_OF(number)

/* Draws the random part of request ids, with enough bits that no two handles of a cluster
 * collide. */
static void draw_random(struct quorate *db)
{
    if (getrandom(db->random, sizeof db->random, GRND_NONBLOCK) != (ssize_t)sizeof db->random) {
        db->random[0] = clock_wall_ms() << 20 ^ clock_monotonic_us();
        db->random[1] = (uint64_t)(uintptr_t)db;
    }
}

static struct quorate *new_handle(void)
{
    struct quorate *db = heap_try_alloc(sizeof *db);
    if (db == NULL) {
        return NULL;
    }
    db->poller = epoll_create1(EPOLL_CLOEXEC);
    if (db->poller < 0) {
        heap_try_free(db);
        return NULL;
    }
    db->timer = -1;
    db->timer_ms = UINT64_MAX;
    db->timeout_ms = TIMEOUT_MS_DEFAULT;
    db->look_at_ms = UINT64_MAX;
    db->keyspace.name[0] = '0';
    routes_init(&db->routes);
    list_init(&db->waiting);
    list_init(&db->out);
    list_init(&db->done);
    list_init(&db->unfinished);
    list_init(&db->doubts);
    list_init(&db->connections);
    draw_random(db);
    return db;
}

int quorate_open(const char *addresses, struct quorate **out_db)
{
    struct quorate *db = addresses != NULL ? new_handle() : NULL;
    if (db == NULL) {
        return addresses != NULL ? QUORATE_NO_MEMORY : QUORATE_MISUSE;
    }
    if (routes_seed(&db->routes, addresses) != Q_OK) {
        quorate_close(db);
        return QUORATE_MISUSE;
    }
    /* Spread handles that are opened with the same address list over the nodes. */
    db->home = (uint16_t)(db->random[1] % db->routes.count);
    db->next_teacher = db->home;
    *out_db = db;
    return QUORATE_OK;
}

/* Fails all requests of a list because the handle is closing. */
static void end_all(struct quorate *db, struct list *requests)
{
    struct list *link = list_first(requests);
    while (link != NULL) {
        struct client_request *request = LIST_ITEM(link, struct client_request, link);
        const enum retry_action action =
            retry_after_deadline(&request->tries, request->connection != NULL);
        request_explain(request, "the handle was closed");
        request_complete(db, request, action == RETRY_UNKNOWN ? QUORATE_UNKNOWN : QUORATE_CLOSED,
                         NULL);
        link = list_first(requests);
    }
}

void quorate_close(struct quorate *db)
{
    if (db == NULL || db->is_calling) {
        return;
    }
    db->is_closing = true;
    end_all(db, &db->waiting);
    end_all(db, &db->out);
    struct list *link = list_first(&db->connections);
    while (link != NULL) {
        struct node_connection *connection = LIST_ITEM(link, struct node_connection, link);
        receive_release(db, connection);
        list_remove(&connection->link);
        connection_free(connection);
        link = list_first(&db->connections);
    }
    (void)requests_call_back(db);
    order_deinit(db);
    tokens_deinit(&db->tokens);
    poll_deinit(db);
    transport_tls_free(db->tls);
    explicit_bzero(db->password, sizeof db->password);
    heap_try_free(db);
}

int quorate_set_keyspace(struct quorate *db, const char *name_or_number)
{
    const size_t size = name_or_number != NULL ? strlen(name_or_number) : 0;
    if (size == 0 || size >= sizeof db->keyspace.name || db->connection_count > 0 ||
        db->request_count > 0) {
        return handle_fail(db, QUORATE_MISUSE,
                           "a handle is for one keyspace, which is named before the first request; "
                           "open another one");
    }
    memcpy(db->keyspace.name, name_or_number, size + 1);
    return QUORATE_OK;
}

int quorate_set_credentials(struct quorate *db, const char *user, const char *password)
{
    const char *name = user != NULL ? user : "default";
    if (name[0] == '\0' || strlen(name) >= sizeof db->user || password == NULL ||
        strlen(password) >= sizeof db->password || db->connection_count > 0 ||
        db->request_count > 0) {
        return handle_fail(db, QUORATE_MISUSE,
                           "a user has 1 to 63 bytes, a password at most 512, and they are named "
                           "before the first request");
    }
    memcpy(db->user, name, strlen(name) + 1);
    memcpy(db->password, password, strlen(password) + 1);
    return QUORATE_OK;
}

int quorate_set_level(struct quorate *db, int level, uint32_t max_stale_ms)
{
    if (level < QUORATE_LEVEL_DEFAULT || level > QUORATE_LOCAL ||
        (max_stale_ms > 0 && level != QUORATE_LOCAL)) {
        return handle_fail(db, QUORATE_MISUSE,
                           "a level is one of enum quorate_level, and max_stale_ms is for "
                           "QUORATE_LOCAL");
    }
    db->level = level;
    db->max_stale_ms = max_stale_ms;
    return QUORATE_OK;
}

int quorate_set_timeout(struct quorate *db, uint32_t timeout_ms)
{
    if (timeout_ms == 0 || timeout_ms > TIMEOUT_MS_MAX) {
        return handle_fail(db, QUORATE_MISUSE, "a time-out has 1 to %d ms", TIMEOUT_MS_MAX);
    }
    db->timeout_ms = timeout_ms;
    return QUORATE_OK;
}

void quorate_free(void *memory)
{
    heap_try_free(memory);
}

const char *quorate_version(void)
{
    return TEXT_OF_VALUE(QUORATE_VERSION_MAJOR) "." TEXT_OF_VALUE(
        QUORATE_VERSION_MINOR) "." TEXT_OF_VALUE(QUORATE_VERSION_PATCH);
}
