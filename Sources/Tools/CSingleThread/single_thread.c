#include "single_thread.h"

void *swift_nonatomic_retain(void *object);
void swift_nonatomic_release(void *object);
void *swift_nonatomic_retain_n(void *object, uint32_t count);
void swift_nonatomic_release_n(void *object, uint32_t count);

void *__wrap_swift_retain(void *object) { return swift_nonatomic_retain(object); }
void __wrap_swift_release(void *object) { swift_nonatomic_release(object); }
void *__wrap_swift_retain_n(void *object, uint32_t count) { return swift_nonatomic_retain_n(object, count); }
void __wrap_swift_release_n(void *object, uint32_t count) { swift_nonatomic_release_n(object, count); }
