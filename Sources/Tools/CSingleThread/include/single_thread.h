// The simulator has one thread, so the linker sends its retains and releases to versions without atomic instructions.
#pragma once

#include <stdint.h>

void *__wrap_swift_retain(void *object);
void __wrap_swift_release(void *object);
void *__wrap_swift_retain_n(void *object, uint32_t count);
void __wrap_swift_release_n(void *object, uint32_t count);
