#include "cli/admin/doctor/findings.h"

#include <stdarg.h>

void doctor_find(struct doctor *doctor,
                 int64_t node,
                 const char *check,
                 enum doctor_severity severity,
                 const char *format,
                 ...)
{
    static const char *const WORDS[] = {"fine", "note", "note", "wrong"};
    char text[DOCTOR_FINDING_SIZE];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    json_t *finding =
        json_pack("{so ss ss so*}", "node", node != 0 ? json_integer(node) : json_null(), "check",
                  check, "result", WORDS[severity], "text", json_string(text));
    (void)json_array_append_new(doctor->findings, finding);
    doctor->wrong += severity == DOCTOR_WRONG ? 1 : 0;
    doctor->at_risk += severity == DOCTOR_AT_RISK ? 1 : 0;
}
