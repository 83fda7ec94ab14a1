// Writes past the page cache that are on the disk when they are reported, without a thread that waits: io_uring, by its system
// calls, since a few writes at a time need no library.
#define _GNU_SOURCE
#include "clinux.h"

#include <errno.h>
#include <linux/io_uring.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef IORING_SETUP_COOP_TASKRUN
#define IORING_SETUP_COOP_TASKRUN (1U << 8)
#endif

struct nt_ring {
    int fd;
    unsigned entries;
    void *submissions, *completions;
    size_t submissions_size, completions_size;
    struct io_uring_sqe *slots;
    _Atomic unsigned *submission_tail, *completion_head, *completion_tail;
    unsigned *submission_mask, *submission_order, *completion_mask;
    struct io_uring_cqe *results;
};

static void *map(int fd, size_t size, off_t offset) {
    void *at = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_POPULATE, fd, offset);
    return at == MAP_FAILED ? NULL : at;
}

nt_ring *nt_ring_create(void) {
    struct io_uring_params facts;
    memset(&facts, 0, sizeof facts);
    // More may end at once than are submitted at once.
    // COOP_TASKRUN: a loop makes system calls often, so a completion need not interrupt it.
    facts.flags = IORING_SETUP_CQSIZE | IORING_SETUP_COOP_TASKRUN;
    facts.cq_entries = 1024;
    nt_ring *ring = calloc(1, sizeof *ring);
    if (!ring) return NULL;
    ring->fd = (int)syscall(SYS_io_uring_setup, 8, &facts);
    if (ring->fd < 0 && errno == EINVAL) {  // Before Linux 5.19.
        facts.flags = IORING_SETUP_CQSIZE;
        ring->fd = (int)syscall(SYS_io_uring_setup, 8, &facts);
    }
    if (ring->fd < 0 || !(facts.features & IORING_FEAT_CQE_SKIP)) {
        int reason = ring->fd < 0 ? errno : EOPNOTSUPP;
        if (ring->fd >= 0) close(ring->fd);
        free(ring);
        errno = reason;
        return NULL;
    }
    ring->entries = facts.sq_entries;
    ring->submissions_size = facts.sq_off.array + facts.sq_entries * sizeof(unsigned);
    ring->completions_size = facts.cq_off.cqes + facts.cq_entries * sizeof(struct io_uring_cqe);
    ring->submissions = map(ring->fd, ring->submissions_size, IORING_OFF_SQ_RING);
    ring->completions = map(ring->fd, ring->completions_size, IORING_OFF_CQ_RING);
    ring->slots = map(ring->fd, facts.sq_entries * sizeof(struct io_uring_sqe), IORING_OFF_SQES);
    if (!ring->submissions || !ring->completions || !ring->slots) {
        int reason = errno;
        nt_ring_destroy(ring);
        errno = reason;
        return NULL;
    }
    char *submissions = ring->submissions, *completions = ring->completions;
    ring->submission_tail = (void *)(submissions + facts.sq_off.tail);
    ring->submission_mask = (void *)(submissions + facts.sq_off.ring_mask);
    ring->submission_order = (void *)(submissions + facts.sq_off.array);
    ring->completion_head = (void *)(completions + facts.cq_off.head);
    ring->completion_tail = (void *)(completions + facts.cq_off.tail);
    ring->completion_mask = (void *)(completions + facts.cq_off.ring_mask);
    ring->results = (void *)(completions + facts.cq_off.cqes);
    return ring;
}

void nt_ring_destroy(nt_ring *ring) {
    if (ring->submissions) munmap(ring->submissions, ring->submissions_size);
    if (ring->completions) munmap(ring->completions, ring->completions_size);
    if (ring->slots) munmap(ring->slots, ring->entries * sizeof(struct io_uring_sqe));
    close(ring->fd);
    free(ring);
}

int nt_ring_descriptor(const nt_ring *ring) { return ring->fd; }

static struct io_uring_sqe *entry_at(nt_ring *ring, unsigned place) {
    unsigned slot = place & *ring->submission_mask;
    ring->submission_order[slot] = slot;
    struct io_uring_sqe *entry = &ring->slots[slot];
    memset(entry, 0, sizeof *entry);
    return entry;
}

int nt_ring_write(nt_ring *ring, int fd, const void *bytes, size_t count, int64_t position, uint64_t token) {
    // Every slot is free again once its write has been submitted, which is at once.
    unsigned tail = atomic_load_explicit(ring->submission_tail, memory_order_relaxed);
    // A write and the flush behind it, and not one write with RWF_DSYNC: the kernel ends such a one in a thread that is bound to
    // the processor which the disk interrupts, and where others keep that busy it waits for them, 4 ms each time.
    struct io_uring_sqe *entry = entry_at(ring, tail);
    entry->opcode = IORING_OP_WRITE;
    entry->flags = IOSQE_IO_LINK;
    entry->fd = fd;
    entry->addr = (uint64_t)(uintptr_t)bytes;
    entry->len = (unsigned)count;
    entry->off = (uint64_t)position;
    entry->user_data = token;
    entry = entry_at(ring, tail + 1);
    entry->opcode = IORING_OP_FSYNC;
    entry->fd = fd;
    entry->fsync_flags = IORING_FSYNC_DATASYNC;
    entry->user_data = token;
    atomic_store_explicit(ring->submission_tail, tail + 2, memory_order_release);
    long taken;
    do taken = syscall(SYS_io_uring_enter, ring->fd, 2, 0, 0, NULL, 0);
    while (taken < 0 && errno == EINTR);
    if (taken < 0) taken = 0;
    // What the kernel has not taken must not be taken later: a link does not span two submissions.
    atomic_store_explicit(ring->submission_tail, tail + (unsigned)taken, memory_order_release);
    return (int)taken;
}

int nt_ring_next(nt_ring *ring, uint64_t *token, int *outcome) {
    unsigned head = atomic_load_explicit(ring->completion_head, memory_order_relaxed);
    if (head == atomic_load_explicit(ring->completion_tail, memory_order_acquire)) return 0;
    struct io_uring_cqe *found = &ring->results[head & *ring->completion_mask];
    *token = found->user_data;
    *outcome = found->res;
    atomic_store_explicit(ring->completion_head, head + 1, memory_order_release);
    return 1;
}

int nt_ring_wait(nt_ring *ring) {
    long outcome;
    do outcome = syscall(SYS_io_uring_enter, ring->fd, 0, 1, IORING_ENTER_GETEVENTS, NULL, 0);
    while (outcome < 0 && errno == EINTR);
    return outcome < 0 ? -1 : 0;
}
