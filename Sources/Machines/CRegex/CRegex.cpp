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

void nt_regex_free(void *regex) { delete static_cast<RE2 *>(regex); }
