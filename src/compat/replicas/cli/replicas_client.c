#include "compat/replicas/cli/replicas_client.h"

#include "base/err.h"
#include "base/os/percent.h"
#include "cli/connect/cluster_client.h"
#include "cli/connect/http_client.h"

static int make_error(const char *reason, json_t **out_answer)
{
    *out_answer = json_object();
    (void)json_object_set_new(*out_answer, "message", json_string(reason));
    return 0;
}

int replicas_call(const struct replicas_client *client,
                  const char *method,
                  const char *path,
                  struct bytes rest,
                  json_t *body,
                  json_t **out_answer)
{
    struct buf whole_path = {0};
    struct buf headers = {0};
    struct buf text = {0};
    buf_append_text(&whole_path, path);
    percent_encode(&whole_path, rest, "-._~");
    buf_append(&whole_path, bytes_of("", 1));
    buf_append_format(&headers, "Authorization: Bearer %s\r\n", client->token);
    buf_append(&headers, bytes_of("", 1));
    if (body != NULL) {
        (void)json_dump_callback(body, cluster_append_json, &text, JSON_COMPACT);
        json_decref(body);
    }
    const struct http_call call = {.address = client->address,
                                   .method = method,
                                   .path = (const char *)buf_bytes(&whole_path).data,
                                   .headers = (const char *)buf_bytes(&headers).data,
                                   .body = buf_bytes(&text),
                                   .timeout_ms = client->timeout_ms};
    struct http_answer answer;
    char error[400];
    const int result = http_call(&call, &answer, error, sizeof error);
    buf_deinit(&whole_path);
    buf_deinit(&headers);
    buf_deinit(&text);
    if (result != Q_OK) {
        return make_error(error, out_answer);
    }
    const struct bytes said = buf_bytes(&answer.body);
    *out_answer = json_loadb((const char *)said.data, said.size, JSON_ALLOW_NUL, NULL);
    buf_deinit(&answer.body);
    if (*out_answer == NULL) {
        return make_error("the answer is no JSON; does the profile replicas serve there?",
                          out_answer);
    }
    return answer.status;
}

const char *replicas_message(const json_t *answer)
{
    const char *message = json_string_value(json_object_get(answer, "message"));
    return message != NULL ? message : "";
}
