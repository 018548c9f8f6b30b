#include "cli/backup/store/s3_config.h"

#include "base/cursor.h"
#include "base/text/setting_line.h"
#include "cli/text/text_file.h"

#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_SIZE_MAX      ((size_t)4 * 1024 * 1024)
#define DEFAULT_REGION     "us-east-1"
#define DEFAULT_TIMEOUT_MS 60000
#define PART_SIZE_MIN      ((uint64_t)5 * 1024 * 1024)
#define PART_SIZE_MAX      ((uint64_t)1024 * 1024 * 1024)
/* Cloudflare R2 refuses an upload whose parts differ in size. */
#define R2_DOMAIN     ".r2.cloudflarestorage.com"
#define R2_PART_SIZE  ((size_t)32 * 1024 * 1024)
#define ENDPOINT_SIZE 512
/* S3 allows keys of 1,024 bytes, of which a name may take half. */
#define PREFIX_SIZE_MAX  500
#define LABEL_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789-"
#define NAME_CHARACTERS  LABEL_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZ._"

struct aws_file {
    char path[PATH_MAX];
    struct buf text; /* Empty if there is no such file. */
};

struct loader {
    struct s3_config *config;
    const struct object_store_options *options;
    struct aws_file credentials;
    struct aws_file settings;
    bool is_amazon; /* No S3 endpoint was given. */
    char *error;
};

__attribute__((format(printf, 2, 3))) static bool refuse(struct loader *loader,
                                                         const char *format,
                                                         ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(loader->error, OBJECT_ERROR_SIZE, format, arguments);
    va_end(arguments);
    return false;
}

static bool consists_of(const char *text, const char *characters)
{
    return text[0] != '\0' && text[strspn(text, characters)] == '\0';
}

bool s3_config_copy_value(struct bytes value, char *out, size_t size)
{
    value = text_trim(value);
    memset(out, 0, size);
    for (size_t i = 0; i < value.size; i++) {
        if (i + 1 == size || value.data[i] < ' ') {
            return false;
        }
        out[i] = (char)value.data[i];
    }
    return true;
}

/* Returns `given` if it is not NULL, else the environment variable `name`, or NULL if that is unset
 * or empty. */
static const char *or_variable(const char *given, const char *name)
{
    const char *value = getenv(name);
    return given == NULL && value != NULL && value[0] != '\0' ? value : given;
}

/* ---- the shared files ---- */

static bool is_section_of(struct bytes section, const char *profile)
{
    static const char word[] = "profile";
    const size_t size = sizeof word - 1;
    section = text_trim(section);
    if (section.size > size && memcmp(section.data, word, size) == 0) {
        const struct bytes rest = bytes_of(section.data + size, section.size - size);
        section = text_blank_size(rest) > 0 ? rest : section;
    }
    return bytes_equal(setting_unquote(section), bytes_of_text(profile));
}

struct bytes s3_profile_setting(struct bytes text, const char *profile, const char *upper_name)
{
    struct bytes value = bytes_of_text("");
    bool is_in_profile = false;
    for (struct reader rest = reader_of(text); reader_left(&rest) > 0; (void)read_u8(&rest)) {
        const uint8_t *end = memchr(rest.at, '\n', reader_left(&rest));
        const struct bytes raw =
            text_trim(read_bytes(&rest, (size_t)((end != NULL ? end : rest.end) - rest.at)));
        const struct setting_line line = setting_line_parse(raw);
        if (raw.size > 0 && raw.data[0] == '[') { /* A malformed heading ends the section too. */
            is_in_profile = is_section_of(line.name, profile);
        } else if (is_in_profile && line.kind == SETTING_LINE_VALUE &&
                   bytes_equal_word(line.name, upper_name)) {
            value = line.value;
        }
    }
    return value;
}

/* Reads `path`, or ~/.aws/NAME. As in the AWS tools, the file need not exist. */
static bool read_aws_file(struct loader *loader,
                          struct aws_file *file,
                          const char *path,
                          const char *name)
{
    const char *home = getenv("HOME") != NULL ? getenv("HOME") : "";
    if (path == NULL) {
        (void)snprintf(file->path, sizeof file->path, "%s/.aws/%s", home, name);
    } else {
        const bool is_in_home = strncmp(path, "~/", 2) == 0;
        (void)snprintf(file->path, sizeof file->path, "%s%s", is_in_home ? home : "",
                       path + is_in_home);
    }
    const bool is_required = path != NULL && path == loader->options->s3_credentials_file;
    return (!is_required && access(file->path, F_OK) != 0) ||
           text_file_read(file->path, FILE_SIZE_MAX, &file->text, loader->error, OBJECT_ERROR_SIZE);
}

static bool load_profile(struct loader *loader)
{
    const char *profile = or_variable(loader->options->s3_profile, "AWS_PROFILE");
    if (!s3_config_copy_value(bytes_of_text(profile != NULL ? profile : "default"),
                              loader->config->profile, sizeof loader->config->profile)) {
        return refuse(loader, "the name of the AWS profile is not valid");
    }
    const char *path =
        or_variable(loader->options->s3_credentials_file, "AWS_SHARED_CREDENTIALS_FILE");
    return read_aws_file(loader, &loader->credentials, path, "credentials") &&
           read_aws_file(loader, &loader->settings, or_variable(NULL, "AWS_CONFIG_FILE"), "config");
}

static struct bytes file_setting(const struct loader *loader,
                                 const struct aws_file *file,
                                 const char *upper_name)
{
    return s3_profile_setting(buf_bytes(&file->text), loader->config->profile, upper_name);
}

/* Returns `given` if it is not NULL, else the profile's setting. */
static struct bytes or_setting(const struct loader *loader,
                               const char *given,
                               const char *upper_name)
{
    if (given != NULL) {
        return bytes_of_text(given);
    }
    const struct bytes value = file_setting(loader, &loader->credentials, upper_name);
    return value.size > 0 ? value : file_setting(loader, &loader->settings, upper_name);
}

/* ---- credentials ---- */

/* Reads credentials from the text of a file, or from the environment if `file` is NULL. Returns
 * NULL, or the name of the value that is missing or malformed. */
static const char *read_credentials(const struct buf *file,
                                    const char *profile,
                                    struct s3_credentials *out)
{
    const struct {
        const char *name;
        char *value;
        size_t size;
        bool is_required;
    } fields[] = {{"AWS_ACCESS_KEY_ID", out->access_key, sizeof out->access_key, true},
                  {"AWS_SECRET_ACCESS_KEY", out->secret_key, sizeof out->secret_key, true},
                  {"AWS_SESSION_TOKEN", out->session_token, sizeof out->session_token, false}};
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        const char *variable = getenv(fields[i].name);
        const struct bytes value =
            file != NULL ? s3_profile_setting(buf_bytes(file), profile, fields[i].name)
                         : bytes_of_text(variable != NULL ? variable : "");
        if (!s3_config_copy_value(value, fields[i].value, fields[i].size) ||
            (fields[i].is_required && fields[i].value[0] == '\0')) {
            return fields[i].name;
        }
    }
    return NULL;
}

/* Returns the part of `endpoint` after its scheme, or NULL if it is malformed. An endpoint without
 * a scheme means HTTPS. */
static const char *find_host(const char *endpoint, const char **out_scheme)
{
    const char *scheme = strncasecmp(endpoint, "http://", 7) == 0 ? "http://" : "https://";
    const char *host =
        endpoint + (strncasecmp(endpoint, scheme, strlen(scheme)) == 0 ? strlen(scheme) : 0);
    if (!consists_of(host, NAME_CHARACTERS ":[]/") || host[0] == '/' ||
        strstr(host, "//") != NULL) {
        return NULL;
    }
    *out_scheme = scheme;
    return host;
}

static void amazon_endpoint(const char *service, const char *region, char out[ENDPOINT_SIZE])
{
    (void)snprintf(out, ENDPOINT_SIZE, "%s.%s.amazonaws.com%s", service, region,
                   strncmp(region, "cn-", 3) == 0 ? ".cn" : "");
}

/* Amazon's STS is the default only if S3 is Amazon's too: a token that is meant for another server
 * must not be sent to Amazon. */
static bool load_sts_endpoint(struct loader *loader)
{
    struct s3_config *config = loader->config;
    const char *given = or_variable(or_variable(NULL, "AWS_ENDPOINT_URL_STS"), "AWS_ENDPOINT_URL");
    char endpoint[ENDPOINT_SIZE];
    const bool is_text =
        s3_config_copy_value(or_setting(loader, given, "ENDPOINT_URL"), endpoint, sizeof endpoint);
    if (is_text && endpoint[0] == '\0') {
        if (!loader->is_amazon) {
            return refuse(loader, "web identity with an S3 endpoint needs AWS_ENDPOINT_URL_STS");
        }
        amazon_endpoint("sts", config->region, endpoint);
    }
    const char *scheme = NULL;
    const char *host = is_text ? find_host(endpoint, &scheme) : NULL;
    if (host == NULL) {
        return refuse(loader, "the STS endpoint must be http[s]://HOST[:PORT], without a login");
    }
    (void)snprintf(config->web_identity.sts_url, sizeof config->web_identity.sts_url, "%s%s",
                   scheme, host);
    return true;
}

static bool load_web_identity(struct loader *loader, const char *token_file)
{
    struct s3_web_identity *role = &loader->config->web_identity;
    const char *arn = or_variable(NULL, "AWS_ROLE_ARN");
    const char *name = or_variable(NULL, "AWS_ROLE_SESSION_NAME");
    if (arn == NULL ||
        !s3_config_copy_value(bytes_of_text(arn), role->role_arn, sizeof role->role_arn)) {
        return refuse(loader, "the variable AWS_ROLE_ARN is missing or malformed");
    }
    if (!s3_config_copy_value(bytes_of_text(name != NULL ? name : "quorate"), role->session_name,
                              sizeof role->session_name)) {
        return refuse(loader, "the variable AWS_ROLE_SESSION_NAME is malformed");
    }
    /* The value is not quoted, because it may be the token itself. */
    if (access(token_file, R_OK) != 0) {
        return refuse(loader, "the file that AWS_WEB_IDENTITY_TOKEN_FILE names cannot be read: %s",
                      strerror(errno));
    }
    (void)snprintf(role->token_file, sizeof role->token_file, "%s", token_file);
    return load_sts_endpoint(loader);
}

static bool load_credentials(struct loader *loader)
{
    struct s3_config *config = loader->config;
    const bool names_file = loader->options->s3_credentials_file != NULL;
    const bool uses_variables = !names_file && loader->options->s3_profile == NULL;
    if (uses_variables && or_variable(NULL, "AWS_ACCESS_KEY_ID") != NULL) {
        const char *bad = read_credentials(NULL, "", &config->credentials);
        return bad == NULL || refuse(loader, "the variable %s is missing or malformed", bad);
    }
    const struct aws_file *file = &loader->credentials;
    if (!names_file && file_setting(loader, file, "AWS_ACCESS_KEY_ID").size == 0) {
        file = &loader->settings;
    }
    if (file_setting(loader, file, "AWS_ACCESS_KEY_ID").size == 0) {
        const char *token_file = or_variable(NULL, "AWS_WEB_IDENTITY_TOKEN_FILE");
        if (uses_variables && token_file != NULL) {
            return load_web_identity(loader, token_file);
        }
        return refuse(loader,
                      "no S3 credentials: %s has no aws_access_key_id in a section [%s]. Give an "
                      "access key there or in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or set "
                      "AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN; instance roles, SSO and "
                      "credential_process are not supported",
                      loader->credentials.path, config->profile);
    }
    memcpy(config->credentials_file, file->path, sizeof file->path);
    const char *bad = read_credentials(&file->text, config->profile, &config->credentials);
    return bad == NULL || refuse(loader, "%s: %s of [%s] is missing or malformed", file->path, bad,
                                 config->profile);
}

bool s3_config_refresh(struct s3_config *config)
{
    struct buf text = {0};
    struct s3_credentials fresh;
    struct stat status;
    char ignored[64]; /* The file may be in the middle of being rewritten. */
    const bool is_new =
        stat(config->credentials_file, &status) == 0 && S_ISREG(status.st_mode) &&
        text_file_read(config->credentials_file, FILE_SIZE_MAX, &text, ignored, sizeof ignored) &&
        read_credentials(&text, config->profile, &fresh) == NULL &&
        memcmp(&fresh, &config->credentials, sizeof fresh) != 0;
    if (is_new) {
        config->credentials = fresh;
    }
    buf_deinit(&text);
    return is_new;
}

/* ---- the bucket and its server ---- */

static bool load_bucket(struct loader *loader, const char *location)
{
    struct s3_config *config = loader->config;
    const char *bucket = location + strnlen(location, strlen(S3_SCHEME));
    const size_t size = strcspn(bucket, "/");
    if (size == 0 || strspn(bucket, NAME_CHARACTERS) != size || bucket[0] == '.' ||
        !s3_config_copy_value(bytes_of(bucket, size), config->bucket, sizeof config->bucket)) {
        return refuse(loader,
                      "an S3 location is s3://BUCKET/PREFIX, without a host, port or login; "
                      "give the server with --s3-endpoint");
    }
    char path[PREFIX_SIZE_MAX + 3];
    if ((size_t)snprintf(path, sizeof path, "%s/", bucket + size) >= sizeof path) {
        return refuse(loader, "an S3 prefix has at most %d bytes", PREFIX_SIZE_MAX);
    }
    if (strchr(path, '?') != NULL) {
        return refuse(loader, "an S3 location takes no ?parameters: use the --s3-* flags");
    }
    if (strstr(path, "//") != NULL || strstr(path, "/./") != NULL || strstr(path, "/../") != NULL) {
        return refuse(loader, "no part of an S3 prefix may be empty, . or ..");
    }
    return true;
}

static bool load_region(struct loader *loader)
{
    struct s3_config *config = loader->config;
    const char *given =
        or_variable(or_variable(loader->options->s3_region, "AWS_REGION"), "AWS_DEFAULT_REGION");
    const struct bytes region = or_setting(loader, given, "REGION");
    return (s3_config_copy_value(region.size > 0 ? region : bytes_of_text(DEFAULT_REGION),
                                 config->region, sizeof config->region) &&
            consists_of(config->region, NAME_CHARACTERS)) ||
           refuse(loader, "the S3 region must be a name such as " DEFAULT_REGION);
}

static bool load_ca_file(struct loader *loader)
{
    char *path = loader->config->ca_file;
    const char *given = or_variable(loader->options->s3_ca_file, "AWS_CA_BUNDLE");
    if (!s3_config_copy_value(or_setting(loader, given, "CA_BUNDLE"), path, PATH_MAX)) {
        return refuse(loader, "the name of the S3 CA file is not valid");
    }
    return path[0] == '\0' || access(path, R_OK) == 0 ||
           refuse(loader, "the S3 CA file %s cannot be read: %s", path, strerror(errno));
}

/* False if the endpoint is malformed. */
static bool set_bucket_url(struct s3_config *config, const char *endpoint, bool is_virtual)
{
    const char *scheme = NULL;
    const char *host = find_host(endpoint, &scheme);
    if (host == NULL) {
        return false;
    }
    const int size = (int)strlen(host) - (host[strlen(host) - 1] == '/');
    if (is_virtual) {
        (void)snprintf(config->bucket_url, sizeof config->bucket_url, "%s%s.%.*s", scheme,
                       config->bucket, size, host);
    } else {
        (void)snprintf(config->bucket_url, sizeof config->bucket_url, "%s%.*s/%s", scheme, size,
                       host, config->bucket);
    }
    return true;
}

static bool load_endpoint(struct loader *loader)
{
    struct s3_config *config = loader->config;
    const char *given = or_variable(
        or_variable(loader->options->s3_endpoint, "AWS_ENDPOINT_URL_S3"), "AWS_ENDPOINT_URL");
    if (given == NULL && or_setting(loader, NULL, "SERVICES").size > 0) {
        return refuse(
            loader,
            "the AWS profile [%s] has a services section, which is not read: give --s3-endpoint",
            config->profile);
    }
    char endpoint[ENDPOINT_SIZE];
    const bool is_text =
        s3_config_copy_value(or_setting(loader, given, "ENDPOINT_URL"), endpoint, sizeof endpoint);
    loader->is_amazon = given == NULL && endpoint[0] == '\0';
    if (loader->is_amazon) {
        amazon_endpoint("s3", config->region, endpoint);
    }
    /* Amazon's wildcard certificate does not cover a bucket with a dot in its name. */
    const char *style = loader->options->s3_addressing;
    const bool is_virtual = style == NULL || strcasecmp(style, "auto") == 0
                                ? loader->is_amazon && consists_of(config->bucket, LABEL_CHARACTERS)
                                : strcasecmp(style, "virtual") == 0;
    return (is_text && set_bucket_url(config, endpoint, is_virtual)) ||
           refuse(loader, "the S3 endpoint must be http[s]://HOST[:PORT], without a login");
}

static bool load_part_size(struct loader *loader)
{
    struct s3_config *config = loader->config;
    const uint64_t size = loader->options->s3_part_size;
    if (size != 0 && (size < PART_SIZE_MIN || size > PART_SIZE_MAX)) {
        return refuse(loader, "--s3-part-size must be between 5M and 1G");
    }
    config->part_size =
        size == 0 && strstr(config->bucket_url, R2_DOMAIN) != NULL ? R2_PART_SIZE : (size_t)size;
    return true;
}

bool s3_config_load(struct s3_config *config,
                    const char *location,
                    const struct object_store_options *options,
                    char error[OBJECT_ERROR_SIZE])
{
    error[0] = '\0';
    *config = (struct s3_config){.timeout_ms = options->s3_timeout_ms > 0 ? options->s3_timeout_ms
                                                                          : DEFAULT_TIMEOUT_MS};
    struct loader loader = {.config = config, .options = options, .error = error};
    const bool is_loaded = load_bucket(&loader, location) && load_profile(&loader) &&
                           load_region(&loader) && load_endpoint(&loader) &&
                           load_part_size(&loader) && load_ca_file(&loader) &&
                           load_credentials(&loader);
    buf_deinit(&loader.credentials.text);
    buf_deinit(&loader.settings.text);
    return is_loaded;
}
