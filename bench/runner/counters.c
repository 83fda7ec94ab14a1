// Preloaded into a broker to count its calls. counters.py defines the capitalized names that are not defined here.
// The wrappers pass six integers on, whatever the real signature is, so libc's headers cannot be included.
#include <stddef.h>
#include <sys/syscall.h>

void *dlsym(void *, const char *), *mmap(void *, size_t, int, int, int, long);
void *__libc_malloc(size_t), *__libc_calloc(size_t, size_t);
char *getenv(const char *);
int open(const char *, int, ...), mprotect(void *, size_t, int);
int dl_iterate_phdr(int (*)(long *, size_t, long *), long *);

enum { SLOTS, SLOT_COUNT };
enum { READ = 1, WRITE = 2, EXECUTE = 4, SHARED = 1, PRIVATE_ANONYMOUS = 0x22, READ_WRITE = 2 };
enum { REALTIME = 0, MONOTONIC = 1, BOOTTIME = 7, SECOND = 1000000000 };
static long early[SLOT_COUNT], *slots = early;

#define ARGS long a, long b, long c, long d, long e, long f
#define ADD(slot, n) __atomic_fetch_add(&slots[slot], n, __ATOMIC_RELAXED)
#define REAL(name) static long (*real)(long, ...); if (!real) real = dlsym((void *)-1, #name)
#define WRAP(name, before) long name(ARGS) { REAL(name); before; return real(a, b, c, d, e, f); }
#define COUNT(name, slot) WRAP(name, ADD(slot, 1))

COUNT(recv, RECEIVES) COUNT(recvmsg, RECEIVES) COUNT(send, SENDS) COUNT(sendmsg, SENDS) COUNT(sendfile, SENDS)
COUNT(pwrite, FILE_CALLS) COUNT(pwritev, FILE_CALLS) COUNT(pwritev2, FILE_CALLS) COUNT(fallocate, FILE_CALLS)
COUNT(pread, FILE_CALLS) COUNT(preadv, FILE_CALLS) COUNT(preadv2, FILE_CALLS) COUNT(sync_file_range, FILE_CALLS)
COUNT(fsync, FILE_CALLS) COUNT(fdatasync, FILE_CALLS) COUNT(syncfs, FILE_CALLS) COUNT(posix_fadvise, FILE_CALLS)
COUNT(write, EVENTFD_WRITES) COUNT(eventfd_write, EVENTFD_WRITES) COUNT(epoll_pwait2, POLLS) COUNT(writev, SENDS)
COUNT(read, OTHER_CALLS) COUNT(epoll_ctl, OTHER_CALLS) COUNT(setsockopt, OTHER_CALLS) COUNT(getsockopt, OTHER_CALLS)
COUNT(ioctl, OTHER_CALLS) COUNT(timerfd_settime, OTHER_CALLS) COUNT(sched_yield, OTHER_CALLS)
COUNT(realloc, ALLOCATIONS) COUNT(posix_memalign, ALLOCATIONS) COUNT(aligned_alloc, ALLOCATIONS)
WRAP(memcpy, ADD(MEMCPY_BYTES, c)) WRAP(memmove, ADD(MEMCPY_BYTES, c))

// dlsym itself allocates.
void *malloc(size_t size) { ADD(ALLOCATIONS, 1); return __libc_malloc(size); }
void *calloc(size_t count, size_t size) { ADD(ALLOCATIONS, 1); return __libc_calloc(count, size); }

// From the monotonic time in SLOW_SINCE on, clocks and timeouts run SLOWDOWN times slower.
static long nanoseconds(const long *time) { return time[0] * SECOND + time[1]; }
static long since_slowed(const long *time) { return slots[SLOW_SINCE] ? nanoseconds(time) - slots[SLOW_SINCE] : 0; }
static void shift(long *time, long by) { by += nanoseconds(time); time[0] = by / SECOND; time[1] = by % SECOND; }
static int stretch(int ms) { return !slots[SLOW_SINCE] || ms <= 0 ? ms : ms < 1000 / SLOWDOWN ? ms * SLOWDOWN : 1000; }

long syscall(long number, ARGS) {
    REAL(syscall);
    ADD(number == SYS_io_uring_enter ? IO_URING_CALLS : OTHER_CALLS, 1);
    // Valgrind 3.19 runs no other thread while one waits in io_uring, so the broker must wait in epoll.
    if (number == SYS_io_uring_register && UNDER_VALGRIND) return -1;
    if (number == SYS_io_uring_enter && e) {
        long *timeout = ((long **)e)[2], ms = nanoseconds(timeout) / 1000000;
        shift(timeout, (stretch(ms) - ms) * 1000000);
    }
    return real(number, a, b, c, d, e, f);
}

WRAP(epoll_wait, ADD(POLLS, 1); d = stretch(d))
WRAP(epoll_pwait, ADD(POLLS, 1); d = stretch(d))
WRAP(poll, ADD(POLLS, 1); c = stretch(c))

int clock_gettime(int clock, long *time) {
    REAL(clock_gettime);
    ADD(CLOCK_READS, 1);
    int failed = real(clock, time);
    if (failed || (clock != REALTIME && clock != MONOTONIC && clock != BOOTTIME)) return failed;
    long now[2] = {time[0], time[1]};
    if (clock != MONOTONIC) real(MONOTONIC, now);
    long elapsed = since_slowed(now);
    if (elapsed > 0) shift(time, elapsed / SLOWDOWN - elapsed);
    return 0;
}

int pthread_cond_clockwait(long condition, long mutex, long clock, const long *deadline) {
    REAL(pthread_cond_clockwait);
    long time[2] = {deadline[0], deadline[1]};
    // A distant deadline would overflow.
    if (time[0] - slots[SLOW_SINCE] / SECOND < 86400) shift(time, since_slowed(time) * (SLOWDOWN - 1));
    return real(condition, mutex, clock, time);
}

static const struct { long address, slot; } functions[] = {FUNCTIONS};
static int program_base(long *info, size_t size, long *base) { *base = *info; return 1; }

// The Swift runtime is linked statically, so preloading cannot wrap it. Instead, this points each direct x86-64 call
// or jump to one of `functions` at a stub that counts it. Only this process's copy of the code changes.
static void redirect_calls(void) {
    long base, count = sizeof functions / sizeof *functions;
    dl_iterate_phdr(program_base, &base);
    unsigned char *text = (void *)(base + TEXT_START), *stubs = (void *)(base - (1 << 20));
    if (mmap(stubs, 1 << 16, READ | WRITE | EXECUTE, PRIVATE_ANONYMOUS, -1, 0) != stubs) __builtin_trap();
    if (mprotect(text, TEXT_BYTES, READ | WRITE | EXECUTE)) __builtin_trap();
    for (long i = 0; i < count; i++) {
        unsigned char *stub = stubs + 32 * i;
        *(short *)stub = 0xBB49;  // mov r11, slot
        *(long **)(stub + 2) = &slots[functions[i].slot];
        // lock add [r11], rdx; or lock inc [r11]
        *(int *)(stub + 10) = functions[i].slot == CHECKSUMMED_BYTES ? 0x130149F0 : 0x03FF49F0;
        stub[14] = 0xE9;  // jmp function
        *(int *)(stub + 15) = base + functions[i].address - (long)(stub + 19);
    }
    for (unsigned char *call = text; call < text + TEXT_BYTES - 5; call++) {
        if ((*call & 0xFE) != 0xE8) continue;
        long from = (long)call - base, to = from + 5 + *(int *)(call + 1), found = -1;
        for (long i = 0; i < count; i++)
            if (to == functions[i].address) found = i;
        // A function that only jumps to another of its kind must not count twice.
        for (long i = 0; i < count && found >= 0; i++)
            if (functions[i].slot == functions[found].slot && (size_t)(from - functions[i].address) < 48) found = -1;
        if (found < 0) continue;
        *(int *)(call + 1) = stubs + 32 * found - (call + 5);
        call += 4;
    }
    mprotect(text, TEXT_BYTES, READ | EXECUTE);
}

__attribute__((constructor)) static void start(void) {
    slots = mmap(NULL, sizeof early, READ | WRITE, SHARED, open(getenv("COUNTERS_FILE"), READ_WRITE), 0);
    if (sizeof functions) redirect_calls();
}
