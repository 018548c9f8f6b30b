#include "node/router/scripts/script_texts.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "db/script/cache.h"
#include "db/script/evaluate.h"
#include "db/script/registry.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/router/request/requests.h"
#include "node/router/request/router_state.h"

#define LOOKUPS_MAX 256
/* How long the result "not in the registry" is kept for the request that asked. */
#define MISSING_MS 1000

enum lookup_state {
    LOOKUP_FREE,
    LOOKUP_NEAREST, /* The nearest replica is asked next. */
    LOOKUP_LEADER,  /* The leader is asked next. */
    LOOKUP_ASKED,
    LOOKUP_DROPPED, /* The registry had no room for the script. Valid for one request. */
    LOOKUP_FLUSHED  /* Valid for all requests of the lookup's generation. */
};

struct lookup {
    struct node_request fetch;
    struct script_sha sha;
    uint64_t generation; /* The registry generation in which a front end saw the script. */
    uint64_t until_ms;   /* Until when the result "not in the registry" is kept. */
    enum lookup_state state;
    bool is_library;
    bool was_used; /* Used by the request that is being checked. */
};

struct script_texts {
    struct router *router; /* Borrowed. */
    struct script_cache cache;
    struct lookup *lookups[LOOKUPS_MAX]; /* Owned. */
    size_t lookup_count;
};

struct script_texts *script_texts_new(struct router *router)
{
    struct script_texts *texts = heap_alloc(sizeof *texts);
    texts->router = router;
    script_cache_init(&texts->cache);
    return texts;
}

void script_texts_free(struct script_texts *texts)
{
    if (texts == NULL) {
        return;
    }
    for (size_t i = 0; i < texts->lookup_count; i++) {
        heap_free(texts->lookups[i]);
    }
    script_cache_clear(&texts->cache);
    heap_free(texts);
}

static bool is_missing(const struct lookup *lookup)
{
    return lookup->state == LOOKUP_DROPPED || lookup->state == LOOKUP_FLUSHED;
}

/* After an error of the leader, the next try of the request starts another lookup. */
static void on_fetched(struct node_request *fetch, struct bytes reply)
{
    struct script_texts *texts = fetch->owner;
    struct lookup *lookup = LIST_ITEM(fetch, struct lookup, fetch);
    struct reader r = reader_of(reply);
    struct reply_item generation;
    struct reply_item text;
    const bool is_answer = reply_read(&r, &text) && text.kind == REPLY_ARRAY &&
                           reply_read(&r, &generation) && reply_read(&r, &text);
    lookup->state = LOOKUP_FREE;
    if (is_answer && text.kind == REPLY_BULK) {
        script_cache_put(&texts->cache, &lookup->sha, text.bytes);
    } else if (fetch->request.level == LEVEL_LOCAL) {
        lookup->state = LOOKUP_LEADER;
    } else if (is_answer) {
        const bool was_flushed =
            !lookup->is_library && (uint64_t)generation.integer > lookup->generation;
        lookup->state = was_flushed ? LOOKUP_FLUSHED : LOOKUP_DROPPED;
        lookup->until_ms = texts->router->ctx->now_ms + MISSING_MS;
    }
    if (is_answer) {
        requests_retry_parked(texts->router);
    }
}

static void request_text(struct script_texts *texts, struct lookup *lookup, enum level level)
{
    const struct bytes sha = script_sha_bytes(&lookup->sha);
    lookup->state = LOOKUP_ASKED;
    lookup->fetch =
        (struct node_request){.request = {.op = OP_SCRIPT_FETCH,
                                          .level = level,
                                          .a = lookup->is_library ? SCRIPT_ALSO_LIBRARIES : 0,
                                          .args = &sha,
                                          .arg_count = 1},
                              .done = on_fetched,
                              .owner = texts};
    request_follow_current_rules(&lookup->fetch.request);
    request_submit_queued(texts->router, &lookup->fetch, CLUSTER_GROUP_ROOT);
}

void script_texts_turn(struct script_texts *texts)
{
    for (size_t i = texts->lookup_count; i-- > 0;) {
        struct lookup *lookup = texts->lookups[i];
        if (lookup->state == LOOKUP_NEAREST) {
            request_text(texts, lookup, LEVEL_LOCAL);
        } else if (lookup->state == LOOKUP_LEADER) {
            request_text(texts, lookup, LEVEL_LINEARIZABLE);
        } else if (lookup->state == LOOKUP_FREE ||
                   (is_missing(lookup) && texts->router->ctx->now_ms >= lookup->until_ms)) {
            heap_free(lookup);
            texts->lookups[i] = texts->lookups[--texts->lookup_count];
        }
    }
}

/* Whether the script is known to be missing from the registry. Starts a lookup if there is none
 * yet, and room for one. */
static bool is_known_to_be_missing(struct script_texts *texts,
                                   const struct script_sha *sha,
                                   uint64_t generation,
                                   bool is_library)
{
    for (size_t i = 0; i < texts->lookup_count; i++) {
        struct lookup *lookup = texts->lookups[i];
        if (lookup->state != LOOKUP_FREE && lookup->generation == generation &&
            lookup->is_library == is_library && memcmp(&lookup->sha, sha, sizeof *sha) == 0) {
            lookup->was_used = true;
            return is_missing(lookup);
        }
    }
    if (texts->lookup_count < LOOKUPS_MAX) {
        struct lookup *lookup = heap_alloc(sizeof *lookup);
        *lookup = (struct lookup){.sha = *sha,
                                  .generation = generation,
                                  .state = LOOKUP_NEAREST,
                                  .is_library = is_library};
        texts->lookups[texts->lookup_count++] = lookup;
    }
    return false;
}

static bool is_ready(struct script_texts *texts, const struct request *command)
{
    struct script_sha sha;
    struct bytes function;
    struct bytes text;
    if (!op_has(command->op, COMMAND_MAY_HAVE_SCRIPT) ||
        !request_script_name(command, &sha, &function)) {
        return true;
    }
    if ((command->a & SCRIPT_BY_HASH) == 0) {
        script_cache_put(&texts->cache, &sha, command->args[SCRIPT_ARG_BODY]);
        return true;
    }
    return script_cache_get(&texts->cache, &sha, &text) ||
           is_known_to_be_missing(texts, &sha, (uint64_t)command->a >> SCRIPT_GENERATION_SHIFT,
                                  function.size > 0);
}

struct readiness_check {
    struct script_texts *texts;
    bool are_ready;
};

/* Goes on after a missing text, so that all lookups start together. */
static bool check_command(void *context, const struct request *command)
{
    struct readiness_check *check = context;
    check->are_ready = is_ready(check->texts, command) && check->are_ready;
    return true;
}

bool script_texts_are_ready(struct script_texts *texts, const struct request *request)
{
    struct readiness_check check = {texts, true};
    (void)request_all_commands(request, texts->router->ctx->args + request->arg_count,
                               REQUEST_ARGS_MAX - request->arg_count, check_command, &check);
    const bool are_ready = check.are_ready;
    for (size_t i = 0; i < texts->lookup_count; i++) {
        struct lookup *lookup = texts->lookups[i];
        if (are_ready && lookup->was_used && lookup->state == LOOKUP_DROPPED) {
            lookup->state = LOOKUP_FREE; /* The client may load the script again. */
        }
        lookup->was_used = false;
    }
    return are_ready;
}

bool script_texts_find(struct script_texts *texts,
                       const struct script_sha *sha,
                       struct bytes *out_text)
{
    return script_cache_get(&texts->cache, sha, out_text);
}
