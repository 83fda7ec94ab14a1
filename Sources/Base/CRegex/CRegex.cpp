#include "CRegex.h"

#include <re2/re2.h>
#include <stdio.h>

#include <vector>

static void *compile(const char *pattern, size_t size, bool captures, char *error, size_t error_room) {
    RE2::Options options;
    options.set_log_errors(false);
    options.set_never_capture(!captures);
    // A short expression can stand for a large machine.
    options.set_max_mem(1 << 20);
    RE2 *regex = new RE2(re2::StringPiece(pattern, size), options);
    if (regex->ok()) return regex;
    snprintf(error, error_room, "%s", regex->error().c_str());
    delete regex;
    return nullptr;
}

void *nt_regex_compile(const char *pattern, size_t size, char *error, size_t error_room) {
    return compile(pattern, size, false, error, error_room);
}

void *nt_regex_compile_capturing(const char *pattern, size_t size, char *error, size_t error_room) {
    return compile(pattern, size, true, error, error_room);
}

void *nt_regex_compile_within(const char *pattern, size_t size, size_t memory, nt_regex_failure *failure) {
    RE2::Options options;
    options.set_log_errors(false);
    options.set_never_capture(true);
    options.set_max_mem(int64_t(memory));
    RE2 *regex = new RE2(re2::StringPiece(pattern, size), options);
    switch (regex->error_code()) {
    case RE2::NoError: return regex;
    case RE2::ErrorMissingBracket:
    case RE2::ErrorMissingParen:
    case RE2::ErrorUnexpectedParen:
    case RE2::ErrorTrailingBackslash:
    case RE2::ErrorRepeatArgument: *failure = NT_REGEX_MALFORMED; break;
    case RE2::ErrorPatternTooLarge: *failure = NT_REGEX_TOO_LARGE; break;
    default: *failure = NT_REGEX_UNSUPPORTED;
    }
    delete regex;
    return nullptr;
}

int nt_regex_instruction_count(const void *regex) { return static_cast<const RE2 *>(regex)->ProgramSize(); }

int nt_regex_group_count(const void *regex) { return static_cast<const RE2 *>(regex)->NumberOfCapturingGroups(); }

bool nt_regex_find(const void *regex, const char *text, size_t size, size_t start, long *bounds) {
    std::vector<re2::StringPiece> groups(nt_regex_group_count(regex) + 1);
    if (!static_cast<const RE2 *>(regex)->Match(re2::StringPiece(text, size), start, size, RE2::UNANCHORED, groups.data(), int(groups.size()))) return false;
    for (const re2::StringPiece &group : groups) {
        long offset = group.data() ? group.data() - text : 0;
        *bounds++ = offset;
        *bounds++ = offset + long(group.size());
    }
    return true;
}

bool nt_regex_matches(const void *regex, const char *text, size_t size) {
    return RE2::FullMatch(re2::StringPiece(text, size), *static_cast<const RE2 *>(regex));
}

bool nt_regex_search(const void *regex, const char *text, size_t size) {
    return RE2::PartialMatch(re2::StringPiece(text, size), *static_cast<const RE2 *>(regex));
}

void nt_regex_free(void *regex) { delete static_cast<RE2 *>(regex); }
