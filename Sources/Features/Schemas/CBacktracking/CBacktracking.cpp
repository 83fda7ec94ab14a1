#include "CBacktracking.h"

// The 8-bit library limits a program to 64 KiB, which `(.|\n){1,2000}` exceeds.
#define PCRE2_CODE_UNIT_WIDTH 32
#include <pcre2.h>
#include <stdlib.h>

// Repeated groups are copied, so a short pattern can ask for gigabytes.
static void *allocate(size_t size, void *) { return size <= 8 << 20 ? malloc(size) : nullptr; }

static void release(void *block, void *) { free(block); }

void *nt_backtracking_compile(const uint32_t *pattern, size_t count, bool captures, char *error, size_t error_room) {
    pcre2_general_context *memory = pcre2_general_context_create(allocate, release, nullptr);
    pcre2_compile_context *context = pcre2_compile_context_create(memory);
    if (!memory || !context) abort();
    pcre2_set_compile_extra_options(context, PCRE2_EXTRA_ALLOW_SURROGATE_ESCAPES);
    // The compiler recurses on the thread's stack.
    pcre2_set_parens_nest_limit(context, 100);
    uint32_t options = PCRE2_UTF | PCRE2_DOLLAR_ENDONLY | PCRE2_MATCH_UNSET_BACKREF | PCRE2_NEVER_BACKSLASH_C | PCRE2_AUTO_CALLOUT;
    int failure;
    PCRE2_SIZE offset;
    pcre2_code *code = pcre2_compile(pattern, count, options | (captures ? 0 : PCRE2_NO_AUTO_CAPTURE), &failure, &offset, context);
    pcre2_compile_context_free(context);
    pcre2_general_context_free(memory);
    if (code) return code;
    PCRE2_UCHAR message[256] = {};
    pcre2_get_error_message(failure == PCRE2_ERROR_HEAP_FAILED ? PCRE2_ERROR_PATTERN_TOO_LARGE : failure, message, 256);
    size_t length = 0;
    for (; message[length] && length + 1 < error_room; length++) error[length] = char(message[length]);
    error[length] = 0;
    return nullptr;
}

size_t nt_backtracking_bytes(const void *code) {
    size_t size = 0;
    pcre2_pattern_info(static_cast<const pcre2_code *>(code), PCRE2_INFO_SIZE, &size);
    return size;
}

namespace {
struct Meter {
    long steps, item_cost, position;
};
}

// PCRE2's own match limit restarts at each position of the text, ignores the length of a scan, and does not report
// how much of it was used.
static int charge(pcre2_callout_block *block, void *data) {
    Meter *meter = static_cast<Meter *>(data);
    meter->steps -= meter->item_cost + labs(long(block->current_position) - meter->position) / 8;
    meter->position = long(block->current_position);
    // A backreference can compare a whole group without advancing.
    for (uint32_t group = 1; group < block->capture_top; group++) {
        meter->steps -= labs(long(block->offset_vector[2 * group + 1] - block->offset_vector[2 * group])) / 512;
    }
    return meter->steps < 0 ? PCRE2_ERROR_MATCHLIMIT : 0;
}

nt_backtracking_result nt_backtracking_search(const void *code, const uint32_t *text, size_t count, long item_cost, long *steps) {
    pcre2_match_data *match = pcre2_match_data_create(1, nullptr);
    pcre2_match_context *context = pcre2_match_context_create(nullptr);
    if (!match || !context) abort();
    size_t frame_bytes = 0;
    pcre2_pattern_info(static_cast<const pcre2_code *>(code), PCRE2_INFO_FRAMESIZE, &frame_bytes);
    Meter meter = {*steps, item_cost + long(frame_bytes / 512), 0};
    pcre2_set_callout(context, charge, &meter);
    pcre2_set_match_limit(context, UINT32_MAX);
    pcre2_set_heap_limit(context, NT_BACKTRACKING_HEAP_MIB << 10);
    int result = pcre2_match(static_cast<const pcre2_code *>(code), text, count, 0, PCRE2_NO_UTF_CHECK, match, context);
    pcre2_match_context_free(context);
    pcre2_match_data_free(match);
    *steps = meter.steps;
    if (result >= 0) return NT_BACKTRACKING_FOUND;
    if (result == PCRE2_ERROR_NOMATCH) return NT_BACKTRACKING_ABSENT;
    return result == PCRE2_ERROR_MATCHLIMIT ? NT_BACKTRACKING_NO_STEPS : NT_BACKTRACKING_NO_MEMORY;
}

void nt_backtracking_free(void *code) { pcre2_code_free(static_cast<pcre2_code *>(code)); }
