// Regular expressions of RE2: matching takes time in proportion to the text, whatever the expression. Behind plain C, since RE2 speaks C++.
#pragma once

#include <stdbool.h>
#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

/// NULL when it is none; then `error` says why, ended by a zero.
void *_Nullable nt_regex_compile(const char *_Nonnull pattern, size_t size, char *_Nonnull error, size_t error_room);
/// Like `nt_regex_compile`, with capture groups.
void *_Nullable nt_regex_compile_capturing(const char *_Nonnull pattern, size_t size, char *_Nonnull error, size_t error_room);
typedef enum { NT_REGEX_MALFORMED, NT_REGEX_UNSUPPORTED, NT_REGEX_TOO_LARGE } nt_regex_failure;
/// Like `nt_regex_compile`, with `memory` bytes for the program and its caches.
void *_Nullable nt_regex_compile_within(const char *_Nonnull pattern, size_t size, size_t memory, nt_regex_failure *_Nonnull failure);
int nt_regex_instruction_count(const void *_Nonnull regex);
int nt_regex_group_count(const void *_Nonnull regex);
/// Finds the first match at or after `start`. `bounds` receives the start and end offsets of the match, then those of
/// each group. A group that did not take part is empty.
bool nt_regex_find(const void *_Nonnull regex, const char *_Nonnull text, size_t size, size_t start, long *_Nonnull bounds);
/// Whether the whole text matches.
bool nt_regex_matches(const void *_Nonnull regex, const char *_Nonnull text, size_t size);
/// Whether any part of the text matches.
bool nt_regex_search(const void *_Nonnull regex, const char *_Nonnull text, size_t size);
void nt_regex_free(void *_Nonnull regex);

#ifdef __cplusplus
}
#endif
