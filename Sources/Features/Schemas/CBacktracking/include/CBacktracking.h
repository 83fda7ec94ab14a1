// Regular expressions of PCRE2, for what RE2 lacks. A search can take exponential time, so its work is counted.
// It uses PCRE2's interpreter, which backtracks on the heap and needs no executable memory.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

enum { NT_BACKTRACKING_HEAP_MIB = 128 };

typedef enum { NT_BACKTRACKING_FOUND, NT_BACKTRACKING_ABSENT, NT_BACKTRACKING_NO_STEPS, NT_BACKTRACKING_NO_MEMORY } nt_backtracking_result;

/// Patterns and texts are Unicode scalars. On failure it returns NULL, and `error` holds the cause as a C string.
void *_Nullable nt_backtracking_compile(const uint32_t *_Nonnull pattern, size_t count, bool captures, char *_Nonnull error, size_t error_room);
size_t nt_backtracking_bytes(const void *_Nonnull code);
/// Subtracts its work from `steps`: at least `item_cost` for each item of the pattern that it tries.
nt_backtracking_result nt_backtracking_search(const void *_Nonnull code, const uint32_t *_Nonnull text, size_t count, long item_cost, long *_Nonnull steps);
void nt_backtracking_free(void *_Nonnull code);

#ifdef __cplusplus
}
#endif
