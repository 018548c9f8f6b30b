#include "server/commands/storage_options.h"

/* NULL if the flag is absent. An empty value is kept and later refused: a script with an unset
 * variable must not get an unencrypted backup, or send it to another server. */
static const char *given_text(const struct options *options, const char *name)
{
    return options_is_given(options, name) ? options_text(options, name) : NULL;
}

struct object_store_options storage_options_read(const struct options *options)
{
    const char *key_file = given_text(options, "encryption-key-file");
    return (struct object_store_options){
        .key_file =
            key_file != NULL ? key_file : options_variable(options, "QUORATE_ENCRYPTION_KEY_FILE"),
        .s3_endpoint = given_text(options, "s3-endpoint"),
        .s3_region = given_text(options, "s3-region"),
        .s3_addressing = options_text(options, "s3-addressing"),
        .s3_ca_file = given_text(options, "s3-ca-file"),
        .s3_credentials_file = given_text(options, "s3-credentials-file"),
        .s3_profile = given_text(options, "s3-profile"),
        .s3_part_size = options_number(options, "s3-part-size"),
        .s3_timeout_ms = options_number(options, "s3-timeout-ms"),
    };
}
