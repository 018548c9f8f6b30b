#include "server/dev/control.h"

#include "base/os/clock.h"
#include "cli/connect/cli_tls.h"
#include "cli/connect/credentials.h"
#include "compat/replicas/cli/replicas_client.h"
#include "server/config/config.h"

#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define POLL_MS           50
#define REQUEST_WAIT_MS   40000 /* The replica manager gives up after 30 s. */
#define CONTROL_FILE_SIZE (6 * OPTION_VALUE_SIZE_MAX + 512) /* Fits a fully escaped token. */

struct control {
    /* A client of the replica manager or of the supervisor's fault-injection API (lab.h). Both take
     * JSON, with a bearer token. */
    struct replicas_client client;
    const char *verb;
    const char *noun;
    int first_id;
    int node_limit; /* How many nodes the cluster can have. */
    int is_manager;
    bool starts;
};

bool dev_control_publish(const char *path,
                         const struct dev_layout *layout,
                         const struct lab_board *board)
{
    const struct dev_child *first = &layout->children[0];
    json_t *address = first->is_manager ? json_string(first->server)
                                        : json_sprintf("127.0.0.1:%u", (unsigned)board->port);
    json_t *json = json_pack("{s:o,s:s,s:s,s:i,s:i,s:b,s:i,s:i,s:i}", "address", address, "token",
                             first->is_manager ? layout->token : board->token, "noun",
                             layout->profile->noun, "first", (int)layout->profile->first_id,
                             "limit", dev_layout_can_grow(layout) ? NODES_MAX : (int)layout->count,
                             "manager", first->is_manager, "pid", (int)getpid(), "port",
                             (int)first->port, "nodes", (int)dev_layout_node_count(layout));
    char text[CONTROL_FILE_SIZE] = "";
    /* On failure the file is empty, and is refused. */
    (void)json_dumpb(json, text, sizeof text - 1, 0);
    json_decref(json);
    return dev_replace_file(path, text, false);
}

size_t dev_control_find_nodes(uint16_t *out_port)
{
    static const char path[] = DEV_DIRECTORY_DEFAULT "/" DEV_CONTROL_FILE;
    struct stat file;
    /* Another user's file must not decide where a login is sent. */
    if (lstat(path, &file) != 0 || !S_ISREG(file.st_mode) || file.st_uid != geteuid()) {
        return 0;
    }
    int pid = 0;
    int port = 0;
    int count = 0;
    json_t *json = json_load_file(path, 0, NULL);
    const int result =
        json_unpack(json, "{s:i,s:i,s:i}", "pid", &pid, "port", &port, "nodes", &count);
    json_decref(json);
    if (result != 0 || pid < 1 || kill(pid, 0) != 0 || count < 1 || count > NODES_MAX || port < 1 ||
        port > UINT16_MAX - DEV_PORTS_PER_NODE * count) {
        return 0;
    }
    *out_port = (uint16_t)port;
    return (size_t)count;
}

/* Returns -1 for a text that is not a node number. */
static int parse_id(const char *text)
{
    int64_t id = 0;
    return bytes_to_int64(bytes_of_text(text), &id) && id >= 0 && id <= INT_MAX ? (int)id : -1;
}

bool dev_control_accepts(const struct options *options)
{
    for (size_t i = 1; i < options->operand_count; i++) {
        if (parse_id(options->operands[i]) < 0) {
            return false;
        }
    }
    const char *verb = options->operands[0];
    return verb == NULL || strcmp(verb, "stop") == 0 ||
           (options->operand_count > 1 &&
            (strcmp(verb, "kill") == 0 || strcmp(verb, "start") == 0));
}

/* The caller owns the answer. NULL: the reason has been printed. */
static json_t *request(const struct control *control, const char *method, const char *path)
{
    json_t *answer = NULL;
    if (replicas_call(&control->client, method, path, bytes_of_text(""), NULL, &answer) == 200) {
        return answer;
    }
    (void)fprintf(stderr, "quorate dev: %s\n", replicas_message(answer));
    json_decref(answer);
    return NULL;
}

/* Checks all numbers before any node is touched. `start` may name the next new node. */
static bool check_ids(const struct control *control, const struct options *options)
{
    json_t *state = request(control, "GET", control->is_manager ? "/nodes" : "/v1/lab");
    if (state == NULL) {
        return false;
    }
    int count = (int)json_array_size(json_object_get(state, "nodes"));
    json_decref(state);
    for (size_t i = 1; i < options->operand_count; i++) {
        const int index = parse_id(options->operands[i]) - control->first_id;
        const bool can_grow = control->starts && count < control->node_limit;
        if (can_grow && index == count) {
            count++;
        } else if (index < 0 || index >= count) {
            (void)fprintf(stderr, "quorate dev: there is no %s %d; the %ss are %d to %d%s\n",
                          control->noun, index + control->first_id, control->noun,
                          control->first_id, control->first_id + count - 1,
                          can_grow ? ", and the next number adds one" : "");
            return false;
        }
    }
    return true;
}

static bool send_action(const struct control *control, int id)
{
    char path[64];
    if (control->is_manager) {
        (void)snprintf(path, sizeof path, "/%s/%d", control->starts ? "recover" : "fail", id);
    } else {
        (void)snprintf(path, sizeof path, "/v1/lab/nodes/%d/%s", id - control->first_id + 1,
                       control->verb);
    }
    json_t *answer = request(control, "POST", path);
    const bool is_accepted = answer != NULL;
    json_decref(answer);
    return is_accepted;
}

static const char *text_of(const json_t *node, const char *field)
{
    const char *text = json_string_value(json_object_get(node, field));
    return text != NULL ? text : "";
}

static bool are_all_reachable(const json_t *nodes)
{
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        if (strcmp(text_of(node, "state"), "running") != 0 ||
            json_is_true(json_object_get(node, "isolated"))) {
            return false;
        }
    }
    return true;
}

/* Prints the outcome for one node and returns the exit code, or returns -1 to wait longer. */
static int check_outcome(const struct control *control,
                         const json_t *nodes,
                         int id,
                         uint64_t waited_ms)
{
    const json_t *node = json_array_get(nodes, (size_t)(id - control->first_id));
    const char *name = text_of(node, "name");
    const char *phase = text_of(node, "start");
    const char *reason = text_of(node, "reason");
    const bool runs = json_integer_value(json_object_get(node, "pid")) != 0;
    if (!control->starts && !runs) {
        (void)printf("%s is down\n", name);
        return EXIT_OK;
    }
    if (control->starts && (strcmp(phase, "ready") == 0 || strcmp(phase, "idle") == 0)) {
        (void)printf("%s is %s at %s\n", name,
                     strcmp(phase, "idle") == 0 ? "waiting to be added to the view" : "ready",
                     text_of(node, "address"));
        return EXIT_OK;
    }
    if (control->starts && strcmp(phase, "failed") == 0) {
        (void)fprintf(stderr, "quorate dev: %s did not start: %s\n", name, reason);
        return EXIT_ERROR;
    }
    /* The node may need the nodes that are down, which the user will start next. */
    if (control->starts && runs && reason[0] != '\0' && waited_ms >= DEV_START_ALONE_MS &&
        !are_all_reachable(nodes)) {
        (void)printf("%s runs, but is not ready, and others are down: %s\n", name, reason);
        return EXIT_OK;
    }
    if (waited_ms < DEV_START_WAIT_MS) {
        return -1;
    }
    (void)fprintf(stderr, "quorate dev: %s is not %s after %d s%s%s\n", name,
                  control->starts ? "ready" : "down", DEV_START_WAIT_MS / 1000,
                  reason[0] != '\0' ? ": " : "", reason);
    return EXIT_ERROR;
}

static int await_node(const struct control *control, int id, uint64_t began_ms)
{
    if (control->is_manager) {
        /* The manager answers only after the change is complete. */
        (void)printf("node %d is %s\n", id, control->starts ? "ready" : "down");
        return EXIT_OK;
    }
    for (;;) {
        json_t *state = request(control, "GET", "/v1/lab");
        if (state == NULL) {
            return EXIT_ERROR;
        }
        const int code = check_outcome(control, json_object_get(state, "nodes"), id,
                                       clock_monotonic_ms() - began_ms);
        json_decref(state);
        if (code >= 0) {
            return code;
        }
        (void)usleep(POLL_MS * 1000);
    }
}

static int apply_action(const struct control *control, const struct options *options)
{
    if (!check_ids(control, options)) {
        return EXIT_ERROR;
    }
    const uint64_t began_ms = clock_monotonic_ms();
    for (size_t i = 1; i < options->operand_count; i++) {
        if (!send_action(control, parse_id(options->operands[i]))) {
            return EXIT_ERROR;
        }
    }
    int code = EXIT_OK;
    for (size_t i = 1; i < options->operand_count; i++) {
        if (await_node(control, parse_id(options->operands[i]), began_ms) != EXIT_OK) {
            code = EXIT_ERROR;
        }
    }
    return code;
}

int dev_control_run(const char *path, const struct options *options)
{
    struct control control = {.client.timeout_ms = REQUEST_WAIT_MS,
                              .verb = options->operands[0],
                              .starts = strcmp(options->operands[0], "start") == 0};
    /* The login and TLS files in the environment are meant for nodes, not for the supervisor. */
    char error[400];
    credentials_replace(bytes_of(NULL, 0), bytes_of(NULL, 0));
    (void)cli_tls_configure(&(struct cli_tls){.use = CLI_TLS_OFF}, error, sizeof error);
    json_t *json = json_load_file(path, 0, NULL);
    int code = EXIT_ERROR;
    if (json_unpack(json, "{s:s,s:s,s:s,s:i,s:i,s:b}", "address", &control.client.address, "token",
                    &control.client.token, "noun", &control.noun, "first", &control.first_id,
                    "limit", &control.node_limit, "manager", &control.is_manager) == 0) {
        code = apply_action(&control, options);
    } else {
        (void)fprintf(stderr, "quorate dev: cannot read %s; has the cluster printed 'ready' yet?\n",
                      path);
    }
    json_decref(json);
    return code;
}
