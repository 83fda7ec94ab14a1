// One loop's io_uring, by its system calls, since a few operations at a time need no library. It makes durable writes without a
// thread that waits. From Linux 6.15 on, one call also submits a turn's sends and writes, and waits for epoll.
#define _GNU_SOURCE
#include "clinux.h"

#include <errno.h>
#include <linux/io_uring.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef IORING_SETUP_COOP_TASKRUN
#define IORING_SETUP_COOP_TASKRUN (1U << 8)
#endif

// Linux 6.15 added these, and older headers lack them.
enum { OP_EPOLL_WAIT = 59, ENTER_NO_IOWAIT = 1 << 7, FEAT_NO_IOWAIT = 1 << 17 };
enum { SUBMISSIONS = 4 * NT_RING_SENDS, COMPLETIONS = 1024, EVENTS = 255 };
static const uint64_t WAKE_TAG = 1ULL << 61, SEND_TAG = 1ULL << 62, EPOLL_TAG = 1ULL << 63;

// Not in the ring, because the kernel cancels a wait only some time after its ring is closed.
static _Thread_local struct epoll_event found[EVENTS];

struct nt_ring {
    int fd;
    unsigned entries;
    void *submissions, *completions;
    size_t submissions_size, completions_size;
    struct io_uring_sqe *slots;
    _Atomic unsigned *submission_head, *submission_tail, *completion_head, *completion_tail;
    unsigned *submission_mask, *submission_order, *completion_mask;
    struct io_uring_cqe *results;
    int can_poll, polls;
    enum { UNARMED, ARMED, FIRED } epoll_state;
    int found_count, has_short_send, sent[NT_RING_SENDS];
    // The sends without a completion. The kernel may still read their bytes.
    unsigned pending_sends;
    // The completions of writes that `nt_ring_next` has not taken.
    struct { uint64_t token; int outcome; } ended[COMPLETIONS];
    unsigned ended_head, ended_tail;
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
    facts.cq_entries = COMPLETIONS;
    nt_ring *ring = calloc(1, sizeof *ring);
    if (!ring) return NULL;
    ring->fd = (int)syscall(SYS_io_uring_setup, SUBMISSIONS, &facts);
    if (ring->fd < 0 && errno == EINVAL) {  // Before Linux 5.19.
        facts.flags = IORING_SETUP_CQSIZE;
        ring->fd = (int)syscall(SYS_io_uring_setup, SUBMISSIONS, &facts);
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
    ring->can_poll = (facts.features & FEAT_NO_IOWAIT) != 0;
    ring->submission_head = (void *)(submissions + facts.sq_off.head);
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

int nt_ring_begin_polling(nt_ring *ring) {
    uint64_t space[2 + OP_EPOLL_WAIT + 1] = {0};
    struct io_uring_probe *probe = (void *)space;
    ring->polls = ring->can_poll && syscall(SYS_io_uring_register, ring->fd, IORING_REGISTER_PROBE, probe, OP_EPOLL_WAIT + 1) == 0
        && (probe->ops[OP_EPOLL_WAIT].flags & IO_URING_OP_SUPPORTED);
    return ring->polls;
}

static void complete(nt_ring *ring, uint64_t token, int outcome) {
    if (token == EPOLL_TAG) {
        ring->epoll_state = FIRED;
        ring->found_count = outcome;
    } else if (token & SEND_TAG) {
        int *sent = &ring->sent[token % NT_RING_SENDS];
        if (outcome < *sent) ring->has_short_send = 1;
        *sent = outcome < 0 ? 0 : outcome;
        ring->pending_sends--;
    } else if (token != WAKE_TAG) {
        ring->ended[ring->ended_tail % COMPLETIONS].token = token;
        ring->ended[ring->ended_tail++ % COMPLETIONS].outcome = outcome;
    }
}

static void read_completions(nt_ring *ring) {
    unsigned head = *ring->completion_head;
    for (; head != *ring->completion_tail; head++) {
        struct io_uring_cqe *result = &ring->results[head & *ring->completion_mask];
        complete(ring, result->user_data, result->res);
    }
    atomic_store_explicit(ring->completion_head, head, memory_order_release);
}

static unsigned queued(nt_ring *ring) { return *ring->submission_tail - *ring->submission_head; }

// Submits what is queued, and awaits the completions of its sends. Returns how many entries the kernel has refused.
static unsigned enter(nt_ring *ring, unsigned awaited, unsigned flags, struct io_uring_getevents_arg *limit) {
    syscall(SYS_io_uring_enter, ring->fd, queued(ring), awaited, flags, limit, limit ? sizeof *limit : 0);
    // What the kernel has not taken must not be taken later: a link does not span two submissions.
    unsigned refused = queued(ring), head = *ring->submission_head;
    atomic_store_explicit(ring->submission_tail, head, memory_order_release);
    if (!ring->polls) return refused;
    for (unsigned i = 0; i < refused; i++) complete(ring, ring->slots[(head + i) & *ring->submission_mask].user_data, -EAGAIN);
    read_completions(ring);
    // A send that does not wait for its socket nearly always ends within its submission, but io_uring does not promise that.
    while (ring->pending_sends) {
        syscall(SYS_io_uring_enter, ring->fd, 0, 1, IORING_ENTER_GETEVENTS, NULL, 0);
        read_completions(ring);
    }
    return refused;
}

void nt_ring_submit(nt_ring *ring) {
    if (queued(ring)) enter(ring, 0, 0, NULL);
}

// The kernel reads the entry only in `enter`.
static struct io_uring_sqe *add_entry(nt_ring *ring, uint8_t opcode, int fd, const void *bytes, size_t count, uint64_t token) {
    if (queued(ring) == ring->entries) nt_ring_submit(ring);
    unsigned tail = *ring->submission_tail, slot = tail & *ring->submission_mask;
    ring->submission_order[slot] = slot;
    struct io_uring_sqe *entry = memset(&ring->slots[slot], 0, sizeof *entry);
    entry->opcode = opcode;
    entry->fd = fd;
    entry->addr = (uint64_t)(uintptr_t)bytes;
    entry->len = (unsigned)count;
    entry->user_data = token;
    atomic_store_explicit(ring->submission_tail, tail + 1, memory_order_release);
    return entry;
}

int nt_ring_write(nt_ring *ring, int fd, const void *bytes, size_t count, int64_t position, uint64_t token) {
    if (queued(ring) + 2 > ring->entries) nt_ring_submit(ring);
    // A write and the flush behind it, and not one write with RWF_DSYNC: the kernel ends such a one in a thread that is bound to
    // the processor which the disk interrupts, and where others keep that busy it waits for them, 4 ms each time.
    struct io_uring_sqe *entry = add_entry(ring, IORING_OP_WRITE, fd, bytes, count, token);
    entry->flags = IOSQE_IO_LINK;
    entry->off = (uint64_t)position;
    add_entry(ring, IORING_OP_FSYNC, fd, NULL, 0, token)->fsync_flags = IORING_FSYNC_DATASYNC;
    return ring->polls ? 2 : 2 - (int)enter(ring, 0, 0, NULL);
}

void nt_ring_send(nt_ring *ring, int fd, const void *bytes, size_t count, int slot) {
    if (queued(ring) + 2 > ring->entries) nt_ring_submit(ring);
    struct io_uring_sqe *entry = add_entry(ring, IORING_OP_SEND, fd, bytes, count, SEND_TAG | (uint64_t)slot);
    entry->msg_flags = MSG_NOSIGNAL | MSG_DONTWAIT | MSG_WAITALL;
    // A wait counts completions, so a short send must post one more than a whole one. MSG_WAITALL makes it a failure, which
    // cancels the linked no-op.
    entry->flags = IOSQE_IO_LINK;
    add_entry(ring, IORING_OP_NOP, -1, NULL, 0, WAKE_TAG)->flags = IOSQE_CQE_SKIP_SUCCESS;
    ring->sent[slot] = (int)count;
    ring->pending_sends++;
}

int nt_ring_sent(const nt_ring *ring, int slot) { return ring->sent[slot]; }

int nt_ring_poll(nt_ring *ring, int epoll, nt_event *events, int timeout_ms) {
    read_completions(ring);
    if (ring->epoll_state == UNARMED) {
        add_entry(ring, OP_EPOLL_WAIT, epoll, found, EVENTS, EPOLL_TAG);
        ring->epoll_state = ARMED;
    }
    struct __kernel_timespec timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000000LL};
    struct io_uring_getevents_arg limit = {.ts = (uint64_t)(uintptr_t)&timeout};
    if (ring->epoll_state == FIRED) {
        nt_ring_submit(ring);
    } else {
        unsigned waits = timeout_ms > 0 && ring->ended_head == ring->ended_tail && !ring->has_short_send;
        // Without the last flag, an idle broker would count as waiting for its disk.
        enter(ring, waits ? 1 + ring->pending_sends : 0, IORING_ENTER_GETEVENTS | IORING_ENTER_EXT_ARG | ENTER_NO_IOWAIT, &limit);
    }
    ring->has_short_send = 0;
    if (ring->epoll_state != FIRED) return 0;
    ring->epoll_state = UNARMED;
    if (ring->found_count < 0) return nt_epoll_wait(epoll, events, EVENTS, timeout_ms > 0);
    for (int i = 0; i < ring->found_count; i++) events[i] = (nt_event){found[i].data.u64, found[i].events};
    return ring->found_count;
}

int nt_ring_next(nt_ring *ring, uint64_t *token, int *outcome) {
    read_completions(ring);
    if (ring->ended_head == ring->ended_tail) return 0;
    *token = ring->ended[ring->ended_head % COMPLETIONS].token;
    *outcome = ring->ended[ring->ended_head++ % COMPLETIONS].outcome;
    return 1;
}

void nt_ring_wait(nt_ring *ring) {
    enter(ring, ring->ended_head == ring->ended_tail ? 1 + ring->pending_sends : 0, IORING_ENTER_GETEVENTS, NULL);
}
