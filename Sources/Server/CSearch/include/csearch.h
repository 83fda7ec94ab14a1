#pragma once
#include <stdbool.h>
#include <stddef.h>

/// memmem, which Swift's Glibc module does not declare.
bool nt_contains(const void *bytes, size_t count, const void *text, size_t text_count);
