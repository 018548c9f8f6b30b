/* CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO. Errors have Redis's texts. */
#include "base/os/heap.h"
#include "front/resp/handlers.h"
#include "front/tracking/private.h"

/* The most bytes of a prefix that an error message shows. */
#define SHOWN_SIZE_MAX 128

struct tracking_options {
    bool is_broadcast;
    bool is_opt_in;
    bool is_opt_out;
    bool skips_own;
    uint64_t redirect;
    struct key_list prefixes; /* Owned. */
};

/* Parses the REDIRECT id. Whether a client of another node exists is found out only at the first
 * invalidation. */
static bool take_redirect(struct call *call, struct bytes word, struct tracking_options *options)
{
    const struct front *front = call->resp->session->front;
    int64_t id = 0;
    if (options->redirect != 0) {
        return call_refuse(call, "A client can only redirect to a single other client");
    }
    if (!call_integer(call, word, &id)) {
        return false;
    }
    options->redirect = (uint64_t)id;
    const bool is_local = client_id_is_local(front, options->redirect);
    const uint64_t owner = options->redirect / CLIENT_IDS_PER_NODE;
    if (is_local ? client_find(front, options->redirect) == NULL
                 : id <= 0 || node_address(front->node->links, (node_id)owner) == NULL) {
        return call_refuse(call, "The client ID you want redirect to does not exist");
    }
    return true;
}

static bool take_options(struct call *call, struct tracking_options *options)
{
    for (size_t i = 3; i < call->arg_count; i++) {
        const struct bytes word = call->args[i];
        const bool has_value = i + 1 < call->arg_count;
        if (bytes_equal_word(word, "REDIRECT") && has_value) {
            if (!take_redirect(call, call->args[++i], options)) {
                return false;
            }
        } else if (bytes_equal_word(word, "PREFIX") && has_value) {
            key_list_add(&options->prefixes, call->args[++i]);
        } else if (bytes_equal_word(word, "BCAST")) {
            options->is_broadcast = true;
        } else if (bytes_equal_word(word, "OPTIN")) {
            options->is_opt_in = true;
        } else if (bytes_equal_word(word, "OPTOUT")) {
            options->is_opt_out = true;
        } else if (bytes_equal_word(word, "NOLOOP")) {
            options->skips_own = true;
        } else {
            return call_syntax_error(call);
        }
    }
    return true;
}

static bool check_modes(struct call *call, const struct tracking_options *options)
{
    const struct tracker *tracker = call->resp->tracker;
    if (!options->is_broadcast && options->prefixes.count > 0) {
        return call_refuse(call, "PREFIX option requires BCAST mode to be enabled");
    }
    if (tracker != NULL && tracker->is_broadcast != options->is_broadcast) {
        return call_refuse(call,
                           "You can't switch BCAST mode on/off before disabling tracking for this "
                           "client, and then re-enabling it with a different mode.");
    }
    if (options->is_broadcast && (options->is_opt_in || options->is_opt_out)) {
        return call_refuse(call, "OPTIN and OPTOUT are not compatible with BCAST");
    }
    if (options->is_opt_in && options->is_opt_out) {
        return call_refuse(call, "You can't specify both OPTIN mode and OPTOUT mode");
    }
    if (tracker != NULL && ((options->is_opt_in && tracker->is_opt_out) ||
                            (options->is_opt_out && tracker->is_opt_in))) {
        return call_refuse(call,
                           "You can't switch OPTIN/OPTOUT mode before disabling tracking for this "
                           "client, and then re-enabling it with a different mode.");
    }
    return true;
}

static int shown_size(struct bytes prefix)
{
    return (int)(prefix.size < SHOWN_SIZE_MAX ? prefix.size : SHOWN_SIZE_MAX);
}

/* Checks that `prefix` overlaps none of `others`, a list of size-prefixed prefixes. `whose`
 * describes them in the error. Returns false after answering with an error. */
static bool overlaps_none(struct call *call,
                          struct bytes prefix,
                          struct reader others,
                          const char *whose)
{
    while (reader_left(&others) > 0) {
        const struct bytes other = read_sized(&others);
        const size_t size = prefix.size < other.size ? prefix.size : other.size;
        if (bytes_equal(bytes_of(prefix.data, size), bytes_of(other.data, size))) {
            resp_print_error_format(call->out, "ERR",
                                    "Prefix '%.*s' overlaps with %s prefix '%.*s'. Prefixes for a "
                                    "single client must not overlap.",
                                    shown_size(prefix), (const char *)prefix.data, whose,
                                    shown_size(other), (const char *)other.data);
            return false;
        }
    }
    return true;
}

static bool check_prefixes(struct call *call, const struct key_list *prefixes)
{
    static const struct key_list NONE = {0};
    const struct tracker *tracker = call->resp->tracker;
    const struct key_list *known = tracker != NULL ? &tracker->prefixes : &NONE;
    if (known->count + prefixes->count > TRACKING_PREFIXES_MAX) {
        resp_print_error_format(call->out, "ERR", "a connection may track at most %d prefixes",
                                TRACKING_PREFIXES_MAX);
        return false;
    }
    struct reader r = reader_of(buf_bytes(&prefixes->keys));
    while (reader_left(&r) > 0) {
        const struct bytes prefix = read_sized(&r);
        if (prefix.size > KEY_SIZE_MAX) {
            resp_print_error_format(call->out, "TOOBIG", "a prefix may have at most %zu bytes",
                                    KEY_SIZE_MAX);
            return false;
        }
        if (!overlaps_none(call, prefix, reader_of(buf_bytes(&known->keys)), "an existing") ||
            !overlaps_none(call, prefix, r, "another provided")) {
            return false;
        }
    }
    return true;
}

static struct tracker *need_tracker(struct resp_session *resp, bool is_broadcast)
{
    if (resp->tracker == NULL) {
        struct tracking *tracking = tracking_need(resp->session->front);
        resp->tracker = heap_alloc(sizeof *resp->tracker);
        resp->tracker->resp = resp;
        resp->tracker->is_broadcast = is_broadcast;
        list_init(&resp->tracker->registrations);
        list_append(is_broadcast ? &tracking->broadcasters : &tracking->trackers,
                    &resp->tracker->link);
    }
    return resp->tracker;
}

static bool switch_on(struct call *call, const struct tracking_options *options)
{
    if (!check_modes(call, options) || !check_prefixes(call, &options->prefixes)) {
        return false;
    }
    struct tracker *tracker = need_tracker(call->resp, options->is_broadcast);
    if (tracker->redirect != options->redirect) {
        relay_end(tracker);
    }
    tracker->redirect = options->redirect;
    tracker->is_redirect_broken = false;
    tracker->is_opt_in = options->is_opt_in;
    tracker->is_opt_out = options->is_opt_out;
    tracker->skips_own = options->skips_own;
    tracker->has_caching = false;
    buf_append(&tracker->prefixes.keys, buf_bytes(&options->prefixes.keys));
    tracker->prefixes.count += options->prefixes.count;
    if (options->is_broadcast && options->prefixes.count == 0) {
        key_list_clear(&tracker->prefixes); /* The empty prefix covers all others. */
        key_list_add(&tracker->prefixes, bytes_of_text(""));
    }
    return true;
}

void answer_client_tracking(struct call *call)
{
    struct tracking_options options = {0};
    bool is_done = take_options(call, &options);
    if (is_done && bytes_equal_word(call->args[2], "OFF")) {
        tracking_end(call->resp);
    } else if (is_done) {
        is_done = bytes_equal_word(call->args[2], "ON") ? switch_on(call, &options)
                                                        : call_syntax_error(call);
    }
    if (is_done) {
        resp_print_ok(call->out);
    }
    key_list_clear(&options.prefixes);
}

void answer_client_caching(struct call *call)
{
    struct tracker *tracker = call->resp->tracker;
    const bool is_yes = bytes_equal_word(call->args[2], "YES");
    if (tracker == NULL) {
        (void)call_refuse(call,
                          "CLIENT CACHING can be called only when the client is in tracking mode "
                          "with OPTIN or OPTOUT mode enabled");
    } else if (!is_yes && !bytes_equal_word(call->args[2], "NO")) {
        (void)call_syntax_error(call);
    } else if (is_yes ? !tracker->is_opt_in : !tracker->is_opt_out) {
        resp_print_error_format(
            call->out, "ERR",
            "CLIENT CACHING %s is only valid when tracking is enabled in %s mode.",
            is_yes ? "YES" : "NO", is_yes ? "OPTIN" : "OPTOUT");
    } else {
        tracker->has_caching = true;
        resp_print_ok(call->out);
    }
}

int64_t tracking_redirect_id(const struct resp_session *resp)
{
    return resp->tracker != NULL ? (int64_t)resp->tracker->redirect : -1;
}

const char *tracking_flags(const struct resp_session *resp)
{
    const struct tracker *tracker = resp->tracker;
    if (tracker == NULL) {
        return "";
    }
    if (tracker->is_redirect_broken) {
        return tracker->is_broadcast ? "tRB" : "tR";
    }
    return tracker->is_broadcast ? "tB" : "t";
}

void answer_client_getredir(struct call *call)
{
    resp_print_integer(call->out, tracking_redirect_id(call->resp));
}

static void print_flags(struct call *call, const struct tracker *tracker)
{
    const char *const flags[] = {call->resp->tracker != NULL ? "on" : "off",
                                 tracker->is_broadcast ? "bcast" : NULL,
                                 tracker->is_opt_in ? "optin" : NULL,
                                 tracker->is_opt_in && tracker->has_caching ? "caching-yes" : NULL,
                                 tracker->is_opt_out ? "optout" : NULL,
                                 tracker->is_opt_out && tracker->has_caching ? "caching-no" : NULL,
                                 tracker->skips_own ? "noloop" : NULL,
                                 tracker->is_redirect_broken ? "broken_redirect" : NULL};
    size_t count = 0;
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++) {
        count += flags[i] != NULL ? 1 : 0;
    }
    resp_print_set(call->out, call->protocol, count);
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++) {
        if (flags[i] != NULL) {
            resp_print_text(call->out, flags[i]);
        }
    }
}

void answer_client_trackinginfo(struct call *call)
{
    static const struct tracker OFF = {0};
    const struct tracker *tracker = call->resp->tracker != NULL ? call->resp->tracker : &OFF;
    resp_print_map(call->out, call->protocol, 3);
    resp_print_text(call->out, "flags");
    print_flags(call, tracker);
    resp_print_integer_field(call->out, "redirect", tracking_redirect_id(call->resp));
    resp_print_text(call->out, "prefixes");
    resp_print_array(call->out, tracker->prefixes.count);
    struct reader r = reader_of(buf_bytes(&tracker->prefixes.keys));
    for (size_t i = 0; i < tracker->prefixes.count; i++) {
        resp_print_bulk(call->out, read_sized(&r));
    }
}
