/* Loads the address of an S3 bucket and the credentials for it, from flags, the AWS_* variables and
 * the shared AWS files, in that order (docs/guide/backup-storage.md). No instance metadata service
 * is queried. */
#ifndef Q_CLI_BACKUP_STORE_S3_CONFIG_H
#define Q_CLI_BACKUP_STORE_S3_CONFIG_H

#include "cli/backup/store/object_store.h"

#include <limits.h>

#define S3_SCHEME "s3://"

struct s3_credentials {
    char access_key[256];
    char secret_key[256];
    char session_token[8192]; /* Empty = none. */
};

struct s3_web_identity {
    char token_file[PATH_MAX]; /* Empty = web identity is not used. */
    char role_arn[2049];
    char session_name[65];
    char sts_url[800];
};

struct s3_config {
    char bucket[256];
    char bucket_url[800]; /* Requests append a slash and a key. */
    char region[64];
    char ca_file[PATH_MAX]; /* Empty = the system's CAs. */
    char profile[128];
    char credentials_file[PATH_MAX]; /* Empty = the credentials are not from a file. */
    struct s3_credentials credentials;
    struct s3_web_identity web_identity;
    uint64_t timeout_ms;
    size_t part_size; /* 0 = the parts of an upload grow. */
};

static inline bool s3_config_has_web_identity(const struct s3_config *config)
{
    return config->web_identity.token_file[0] != '\0';
}

/* `location` begins with S3_SCHEME. Returns false on failure, with a message in `error` that quotes
 * no secret. */
bool s3_config_load(struct s3_config *config,
                    const char *location,
                    const struct object_store_options *options,
                    char error[OBJECT_ERROR_SIZE]);
/* Reads the credentials file again. True if it has new, complete credentials. */
bool s3_config_refresh(struct s3_config *config);

/* Copies a trimmed value. Returns false if it does not fit, or has a control character, which could
 * end an HTTP header. */
bool s3_config_copy_value(struct bytes value, char *out, size_t size);

/* Returns a setting from the section [PROFILE] or [profile PROFILE] of an AWS file. The result
 * borrows from `text`, and is empty if there is no such setting. */
struct bytes s3_profile_setting(struct bytes text, const char *profile, const char *upper_name);

#endif
