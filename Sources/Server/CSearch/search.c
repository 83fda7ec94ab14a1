#define _GNU_SOURCE
#include <string.h>

#include "csearch.h"

bool nt_contains(const void *bytes, size_t count, const void *text, size_t text_count) {
    return memmem(bytes, count, text, text_count) != NULL;
}
