/* OP_KILL_SCRIPTS: ends the long scripts of this node, and answers when one has certainly ended. */
#include "base/mark.h"
#include "node/router/request/router_state.h"
#include "node/router/scripts/long_script_private.h"

static bool names_keyspace(const struct node_request *kill, const struct long_script *script)
{
    struct reader r = reader_of(kill->request.args[0]);
    while (reader_left(&r) >= sizeof(uint32_t)) {
        if (read_u32(&r) == script->context.keyspace) {
            return true;
        }
    }
    return false;
}

static bool covers_script(const struct node_request *kill, const struct long_script *script)
{
    return (kill->request.a & script->kill_kinds) != 0 && names_keyspace(kill, script);
}

static bool has_victim(const struct router *router, const struct node_request *kill)
{
    const struct list *all = &router->long_runs->all;
    for (struct list *link = all->next; link != all; link = link->next) {
        const struct long_script *script = long_script_at(link);
        if (script != NULL && script->is_killed && covers_script(kill, script)) {
            return true;
        }
    }
    return false;
}

static void answer_kill(struct router *router, struct node_request *kill, enum kill_result result)
{
    struct buf reply = {0};
    Q_MARK_IF(SCRIPT_KILLED, result == KILL_DONE);
    reply_integer(&reply, result);
    request_finish(router, kill, buf_bytes(&reply));
    buf_deinit(&reply);
}

void long_script_settle_kills(struct long_script *script, enum kill_result result)
{
    struct long_scripts *scripts = script->run.router->long_scripts;
    if (!script->is_killed) {
        return;
    }
    script->is_killed = false;
    struct list *link = scripts->kills.next;
    while (link != &scripts->kills) {
        struct node_request *kill = request_at(link);
        link = link->next;
        if (covers_script(kill, script) &&
            (result == KILL_DONE || !has_victim(script->run.router, kill))) {
            answer_kill(script->run.router, kill, result);
            link = scripts->kills.next; /* The answer may have cancelled other kills. */
        }
    }
}

void long_scripts_kill(struct router *router, struct node_request *request)
{
    struct long_scripts *scripts = router->long_scripts;
    enum kill_result result = KILL_FOUND_NONE;
    const struct list *all = &router->long_runs->all;
    for (struct list *link = all->next; link != all; link = link->next) {
        struct long_script *script = long_script_at(link);
        if (script == NULL) {
            continue;
        }
        if (!covers_script(request, script)) {
            const bool is_first = result == KILL_FOUND_NONE && names_keyspace(request, script);
            result = is_first ? KILL_FOUND_OTHER_KIND : result;
            continue;
        }
        script->run.fiber.must_stop = true;
        script->is_killed |= script->workspace == NULL && !script->run.has_returned;
        if (script->workspace != NULL) {
            /* The coordinator is the client's node, so no other node will send the request
             * again. */
            script->workspace->is_killed = true;
            result = KILL_DONE;
        }
    }
    if (result != KILL_DONE && has_victim(router, request)) {
        request_wait(request, REQUEST_DUE, &scripts->kills);
    } else {
        answer_kill(router, request, result);
    }
}
