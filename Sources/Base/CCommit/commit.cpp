// Finds the checked-out commit at compile time.
//
// Package.swift cannot do this: SwiftPM caches the evaluated manifest, and would keep reporting an old commit. The
// compiler lists embedded files as dependencies, so this file is compiled again whenever HEAD moves. Only the digits
// reach the object file.
#include "ccommit.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

namespace {

// A detached HEAD holds the commit. Otherwise it names a branch, and the last line of its reflog holds the commit.
constexpr unsigned char head[] = {
#ifdef __has_embed
#if __has_embed("../../../.git/HEAD")
#embed "../../../.git/HEAD" suffix(, )
#endif
#endif
    0};

constexpr unsigned char reflog[] = {
#ifdef __has_embed
#if __has_embed("../../../.git/logs/HEAD")
#embed "../../../.git/logs/HEAD" suffix(, )
#endif
#endif
    0};

constexpr int digits = 12;

struct Commit {
    char text[digits + 1] = {};
};

constexpr Commit parse(const unsigned char *start) {
    Commit commit;
    bool is_null = true;
    for (int i = 0; i < digits; i++) {
        unsigned char digit = start[i];
        if (!(digit >= '0' && digit <= '9') && !(digit >= 'a' && digit <= 'f')) return {};
        is_null = is_null && digit == '0';
        commit.text[i] = static_cast<char>(digit);
    }
    return is_null ? Commit{} : commit;
}

constexpr Commit find() {
    if (parse(head).text[0]) return parse(head);
    // A line is "OLD NEW AUTHOR TIME\tMESSAGE\n".
    long at = static_cast<long>(sizeof reflog) - 2;
    if (at < 0) return {};
    while (at > 0 && reflog[at - 1] != '\n') at--;
    while (reflog[at] && reflog[at] != ' ') at++;
    return reflog[at] ? parse(reflog + at + 1) : Commit{};
}

constexpr Commit commit = find();

}  // namespace

const char *nt_commit(void) { return commit.text; }
