/* The flags of `backup` and `restore` that say how a backup is stored: encryption and S3. */
#ifndef Q_SERVER_COMMANDS_STORAGE_OPTIONS_H
#define Q_SERVER_COMMANDS_STORAGE_OPTIONS_H

#include "cli/backup/store/object_store.h"
#include "server/config/options.h"

/* clang-format off */
#define STORAGE_OPTIONS                                                                            \
    {"encryption-key-file", OPTION_PATH, false, "",                                                \
     "file with the backup's key, from `openssl rand -hex 32` "                                    \
     "(default: $QUORATE_ENCRYPTION_KEY_FILE, or no encryption)", 0, 0, NULL},                     \
    {"s3-endpoint", OPTION_TEXT, false, "",                                                        \
     "URL of the S3 server (default: $AWS_ENDPOINT_URL, or Amazon S3)", 0, 0, NULL},               \
    {"s3-region", OPTION_TEXT, false, "",                                                          \
     "region of the bucket (default: $AWS_REGION, or us-east-1)", 0, 0, NULL},                     \
    {"s3-addressing", OPTION_CHOICE, false, "auto",                                                \
     "whether the bucket is named in the path or in the host", 0, 0, "auto|path|virtual"},         \
    {"s3-ca-file", OPTION_PATH, false, "",                                                         \
     "CAs that verify the S3 server (default: $AWS_CA_BUNDLE, or the system's)", 0, 0, NULL},      \
    {"s3-credentials-file", OPTION_PATH, false, "",                                                \
     "AWS credentials file (default: $AWS_ACCESS_KEY_ID, or ~/.aws/credentials)", 0, 0, NULL},     \
    {"s3-profile", OPTION_TEXT, false, "",                                                         \
     "profile in the AWS files (default: $AWS_PROFILE, or default)", 0, 0, NULL},                  \
    {"s3-part-size", OPTION_SIZE, false, "0",                                                      \
     "size of every part of an upload, from 5M; with 0 the parts grow", 0, 1 << 30, NULL},         \
    {"s3-timeout-ms", OPTION_NUMBER, false, "60000",                                               \
     "how long to retry an S3 request that makes no progress", 1, 86400000, NULL}
/* clang-format on */

/* The strings are borrowed from `options`. */
struct object_store_options storage_options_read(const struct options *options);

#endif
