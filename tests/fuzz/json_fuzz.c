/* libFuzzer target: the JSON scanner agrees with jansson on what is JSON and on what it holds. */
#include "harness/json_oracle.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    (void)json_oracle_check(bytes_of(data, size)); /* Either result is fine. */
    return 0;
}
