/* Fuzz: the codecs and the pattern matcher of scripts. The input is a format, a zero byte, and
 * data. Whatever decodes can be encoded again, and that decodes to as many values. */
#include "base/check.h"
#include "db/script/lua/sandbox.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char CODE[] =
    "local format, data = ARGV[1], ARGV[2] "
    "local function again(ok, ...) if ok and select('#', ...) > 0 then "
    "  local fits, packed = pcall(cmsgpack.pack, ...) if not fits then return end "
    "  local is_read, count = pcall(function() return select('#', cmsgpack.unpack(packed)) end) "
    "  assert(count == select('#', ...) or not is_read and count:find('table index')) end end "
    "again(pcall(cmsgpack.unpack, data)) "
    "pcall(cmsgpack.unpack_limit, data, 2, #format) "
    "local values = {pcall(struct.unpack, format, data)} "
    "if values[1] then assert(table.remove(values) <= #data + 1) "
    "  pcall(struct.pack, format, unpack(values, 2)) end "
    "pcall(struct.size, format) "
    "pcall(string.gsub, data, format, '%1') "
    "again(pcall(cjson.decode, data))";

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *zero = size > 0 ? memchr(data, 0, size) : NULL;
    const size_t format_size = zero != NULL ? (size_t)(zero - data) : 0;
    const size_t skipped = zero != NULL ? format_size + 1 : 0;
    const struct bytes args[] = {bytes_of(data, format_size),
                                 bytes_of(size > 0 ? data + skipped : data, size - skipped)};
    const struct script_limits limits = {.time_ms = 5, .memory = (size_t)4 * 1024 * 1024};
    struct sandbox *sandbox = sandbox_new(&limits);
    struct script_usage usage = {0};
    const struct script_run run = {.code = bytes_of_text(CODE),
                                   .args = args,
                                   .arg_count = 2,
                                   .host = &(struct script_host){0},
                                   .usage = &usage};
    struct buf reply = {0};
    const bool has_ended_by_itself = sandbox_run(sandbox, &run, &reply);
    Q_CHECK(has_ended_by_itself ? buf_bytes(&reply).data[0] == REPLY_NIL
                                : memmem(reply.data, reply.end, "exceeded", 8) != NULL);
    buf_deinit(&reply);
    sandbox_free(sandbox);
    return 0;
}
