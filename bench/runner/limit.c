// The least that a replicated, durable produce path can cost on a machine. It speaks just enough of Kafka's protocol for
// `needletail bench produce`: it verifies checksums, assigns offsets, replicates and stores, and acknowledges when every
// replica has the batch. It has no index, recovery or consumers, and trusts its input, so it listens only on loopback.
//
//   limit MODE DIRECTORY PARTITIONS INDEX PORT...
//
//   journal-cache   a direct, flushed journal write, and later the segments through the page cache
//   journal-direct  the same, but the segments get direct writes
//   segments        a direct, flushed write to each partition's file
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <endian.h>
#include <fcntl.h>
#include <isa-l/crc.h>
#include <liburing.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <unistd.h>

#define CHECK(c) do { if (!(c)) { perror(#c); exit(1); } } while (0)
enum { JOURNAL_CACHE, JOURNAL_DIRECT, SEGMENTS };
enum { BLOCK = 4096, MIB = 1 << 20, BUFFER = 128 * MIB, JOURNAL = 256 * MIB, QUEUE = 8192, REPLICATE = 1000, ACKNOWLEDGE = 1001 };
typedef unsigned char byte;
typedef struct { int fd; byte *in, *out; size_t have, unsent; uint64_t acknowledged; } Link;
typedef struct { int fd, side, busy[2]; byte *tail[2]; size_t used, fresh; uint64_t written, allocated, offset; } Partition;
typedef struct { Link *link; uint64_t round, write; int size; byte response[2048]; } Wait;
typedef struct { Wait items[QUEUE]; unsigned head, tail; } Waits;

static int mode, partitionCount, self, brokers, ports[8], poller, journal, side, pending;
static size_t chunk = 512 << 10, filled;
static uint64_t round_ = 1, writing, durable, position;
static byte *buffers[2];
static Partition *partitions;
static Link *followers[8];
static Waits produced, replicated;
static struct iovec batches[1024];
static int batchCount = 1;
static struct io_uring ring;

static uint64_t get(byte **p, int n) { uint64_t v = 0; while (n--) v = v << 8 | *(*p)++; return v; }
static void put(byte **p, int n, uint64_t v) { while (n--) *(*p)++ = v >> 8 * n; }
static void skipString(byte **p) { int16_t n = get(p, 2); if (n > 0) *p += n; }
static void copyString(byte **to, byte **from) { byte *s = *from; skipString(from); *to = mempcpy(*to, s, *from - s); }
static byte *huge(size_t n) { byte *p = aligned_alloc(2 * MIB, n); madvise(p, n, MADV_HUGEPAGE); return p; }
static void watch(Link *l, int operation) { epoll_ctl(poller, operation, l->fd, &(struct epoll_event){EPOLLIN | (l->unsent ? EPOLLOUT : 0), {l}}); }

static Link *addLink(int fd) {
    Link *l = malloc(sizeof *l);
    *l = (Link){fd, malloc(BUFFER), malloc(BUFFER)};
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    fcntl(fd, F_SETFL, O_NONBLOCK);
    watch(l, EPOLL_CTL_ADD);
    return l;
}

static void sendParts(Link *l, struct iovec *parts, int count) {
    ssize_t sent = l->unsent ? 0 : sendmsg(l->fd, &(struct msghdr){.msg_iov = parts, .msg_iovlen = count}, MSG_NOSIGNAL);
    size_t skip = sent < 0 ? 0 : sent, before = l->unsent;
    for (int i = 0; i < count; i++) {
        size_t n = parts[i].iov_len, done = skip < n ? skip : n;
        memcpy(l->out + l->unsent, (byte *)parts[i].iov_base + done, n - done);
        l->unsent += n - done, skip -= done;
    }
    if (l->unsent && !before) watch(l, EPOLL_CTL_MOD);
}

static void submit(int fd, byte *data, size_t size, uint64_t at, int flush, int *counter) {
    struct io_uring_sqe *s = io_uring_get_sqe(&ring);
    io_uring_prep_write(s, fd, data, size, at);
    if (flush) {
        s->flags |= IOSQE_IO_LINK | IOSQE_CQE_SKIP_SUCCESS, s->user_data = 0;
        io_uring_prep_fsync(s = io_uring_get_sqe(&ring), fd, IORING_FSYNC_DATASYNC);
    }
    io_uring_sqe_set_data(s, counter), ++*counter;
}

static void reap(int wait) {
    struct io_uring_cqe *c;
    if (wait) io_uring_submit_and_wait(&ring, 1);
    while (!io_uring_peek_cqe(&ring, &c)) {
        CHECK(c->res >= 0);
        --*(int *)io_uring_cqe_get_data(c);
        io_uring_cqe_seen(&ring, c);
    }
    if (!pending) durable = writing;
}

static void reserve(int fd, uint64_t *end, uint64_t needed, size_t step) {
    for (; *end < needed; *end += step) CHECK(!fallocate(fd, 0, *end, step));
}

// Writes the tail. A partial last block is padded, and stays for the next write.
static void writeTail(Partition *p, int flush) {
    size_t whole = p->used / BLOCK * BLOCK, size = flush ? (p->used + BLOCK - 1) / BLOCK * BLOCK : whole;
    byte *data = p->tail[p->side];
    reserve(p->fd, &p->allocated, p->written + size, 32 * MIB);
    if (mode == JOURNAL_CACHE) {
        CHECK(pwrite(p->fd, data, size, p->written) == (ssize_t)size);
        sync_file_range(p->fd, p->written, size, SYNC_FILE_RANGE_WRITE);
    } else {
        submit(p->fd, data, size, p->written, flush, flush ? &pending : &p->busy[p->side]);
        for (p->side ^= 1; p->busy[p->side];) reap(1);
    }
    memmove(p->tail[p->side], data + whole, p->used -= whole);
    p->written += whole, p->fresh = 0;
}

// An entry is a partition, a size and a batch, as in a Produce request.
static void store(byte *entry) {
    byte *batch = entry;
    Partition *p = &partitions[get(&batch, 4)];
    size_t size = get(&batch, 4);
    CHECK(~crc32_iscsi(batch + 21, size - 21, ~0u) == be32toh(*(uint32_t *)(batch + 17)));
    CHECK(filled + size + 8 < BUFFER - BLOCK);
    if (mode != SEGMENTS) memcpy(buffers[side] + filled, entry, size + 8);
    filled += size + 8;
    memcpy(p->tail[p->side] + p->used, batch, size);
    p->used += size, p->fresh = 1;
    if (mode != SEGMENTS && p->used >= chunk) writeTail(p, 0);
}

static void startWrite(void) {
    if (pending || !filled) return;
    size_t size = (filled + BLOCK - 1) / BLOCK * BLOCK;
    if (mode == SEGMENTS) {
        for (int i = 0; i < partitionCount; i++) if (partitions[i].fresh) writeTail(&partitions[i], 1);
    } else {
        if (position + size > JOURNAL) position = 0;
        submit(journal, buffers[side], size, position, 1, &pending);
    }
    position += size, filled = 0, side ^= 1, writing++;
}

static Wait *enqueue(Waits *q, Link *l, uint64_t round) {
    Wait *w = &q->items[q->tail++ % QUEUE];
    w->link = l, w->round = round, w->write = writing + 1;
    return w;
}

static void replicate(void) {
    if (batchCount == 1) return;
    byte header[14], *h = header;
    size_t size = 10;
    for (int i = 1; i < batchCount; i++) size += batches[i].iov_len;
    put(&h, 4, size), put(&h, 2, REPLICATE), put(&h, 8, round_++);
    batches[0] = (struct iovec){header, sizeof header};
    for (int i = 0; i < brokers; i++) if (i != self) sendParts(followers[i], batches, batchCount);
    batchCount = 1;
}

static void handle(Link *l, byte *p, byte *end) {
    int key = get(&p, 2);
    if (key == ACKNOWLEDGE) { l->acknowledged = get(&p, 8); return; }
    if (key == REPLICATE) {
        Wait *w = enqueue(&replicated, l, 0);
        byte *o = w->response;
        put(&o, 4, 10), put(&o, 2, ACKNOWLEDGE), put(&o, 8, get(&p, 8)), w->size = 14;
        for (; p < end; p += 8 + be32toh(*(uint32_t *)(p + 4))) store(p);
        return;
    }
    static byte reply[MIB];
    byte *o = reply + 4;
    p += 2, put(&o, 4, get(&p, 4)), skipString(&p);
    if (key == 18) {
        static const int versions[][3] = {{0, 8, 8}, {2, 5, 5}, {3, 8, 8}, {18, 0, 4}, {22, 1, 1}};
        put(&o, 2, 0), put(&o, 1, 6);
        for (int i = 0; i < 5; i++) put(&o, 2, versions[i][0]), put(&o, 2, versions[i][1]), put(&o, 2, versions[i][2]), put(&o, 1, 0);
        put(&o, 5, 0);
    } else if (key == 22) {
        put(&o, 6, 0), put(&o, 8, rand()), put(&o, 2, 0);
    } else if (key == 2) {
        p += 5, put(&o, 4, 0), put(&o, 4, get(&p, 4)), copyString(&o, &p);
        int count = get(&p, 4);
        for (put(&o, 4, count); count--; p += 12) put(&o, 4, get(&p, 4)), put(&o, 2, 0), put(&o, 8, -1), put(&o, 8, 0), put(&o, 4, 0);
    } else if (key == 3) {
        put(&o, 4, 0), put(&o, 4, brokers);
        for (int i = 0; i < brokers; i++) put(&o, 4, i), put(&o, 2, 9), o = mempcpy(o, "127.0.0.1", 9), put(&o, 4, ports[i]), put(&o, 2, -1);
        int topics = get(&p, 4);
        put(&o, 2, -1), put(&o, 4, 0), put(&o, 4, topics = topics < 0 ? 0 : topics);
        while (topics--) {
            put(&o, 2, 0), copyString(&o, &p), put(&o, 1, 0), put(&o, 4, partitionCount);
            for (int n = 0; n < partitionCount; n++) {
                put(&o, 2, 0), put(&o, 4, n), put(&o, 4, n % brokers), put(&o, 4, 0);
                for (int list = 0; list < 2; list++) { put(&o, 4, brokers); for (int i = 0; i < brokers; i++) put(&o, 4, (n + i) % brokers); }
                put(&o, 4, 0);
            }
            put(&o, 4, 0);
        }
        put(&o, 4, 0);
    } else {
        CHECK(key == 0);
        skipString(&p), p += 6;
        int topics = get(&p, 4);
        for (put(&o, 4, topics); topics--;) {
            copyString(&o, &p);
            int count = get(&p, 4);
            for (put(&o, 4, count); count--;) {
                byte *entry = p;
                int index = get(&p, 4), size = get(&p, 4);
                *(uint64_t *)p = htobe64(partitions[index].offset);
                put(&o, 4, index), put(&o, 2, 0), put(&o, 8, partitions[index].offset), put(&o, 8, -1), put(&o, 8, 0), put(&o, 4, 0), put(&o, 2, -1);
                partitions[index].offset += be32toh(*(uint32_t *)(p + 57));
                store(entry);
                if (batchCount == 1024) replicate();
                batches[batchCount++] = (struct iovec){entry, size + 8}, p += size;
            }
        }
        put(&o, 4, 0);
    }
    *(uint32_t *)reply = htobe32(o - reply - 4);
    if (key) return sendParts(l, &(struct iovec){reply, o - reply}, 1);
    Wait *w = enqueue(&produced, l, round_);
    CHECK(o - reply <= (long)sizeof w->response);
    memcpy(w->response, reply, w->size = o - reply);
}

// Returns the bytes of whole frames. They stay in place until the turn has replicated them.
static size_t receive(Link *l) {
    ssize_t n = read(l->fd, l->in + l->have, BUFFER - l->have);
    if (n == 0) epoll_ctl(poller, EPOLL_CTL_DEL, l->fd, 0);
    if (n > 0) l->have += n;
    size_t at = 0;
    for (size_t size; at + 4 <= l->have && at + 4 + (size = be32toh(*(uint32_t *)(l->in + at))) <= l->have; at += 4 + size)
        handle(l, l->in + at + 4, l->in + at + 4 + size);
    return at;
}

static void release(Waits *q, uint64_t round) {
    struct iovec parts[64];
    int count = 0;
    Link *link = 0;
    for (Wait *w; q->head != q->tail && (w = &q->items[q->head % QUEUE])->write <= durable && w->round <= round; q->head++) {
        if (count && (w->link != link || count == 64)) sendParts(link, parts, count), count = 0;
        link = w->link, parts[count++] = (struct iovec){w->response, w->size};
    }
    if (count) sendParts(link, parts, count);
}

static void openFiles(const char *directory) {
    CHECK(!chdir(directory));
    buffers[0] = huge(BUFFER), buffers[1] = huge(BUFFER);
    CHECK((journal = open("journal", O_CREAT | O_WRONLY | O_DIRECT, 0600)) >= 0);
    if (mode != SEGMENTS)
        for (int at = 0; at < JOURNAL; at += MIB) CHECK(pwrite(journal, buffers[0], MIB, at) == MIB);
    partitions = calloc(partitionCount, sizeof *partitions);
    for (int i = 0; i < partitionCount; i++) {
        char name[16];
        sprintf(name, "%d", i);
        CHECK((partitions[i].fd = open(name, O_CREAT | O_WRONLY | (mode >= JOURNAL_DIRECT ? O_DIRECT : 0), 0600)) >= 0);
        for (int s = 0; s < 2; s++) partitions[i].tail[s] = partitionCount <= 24 ? huge(BUFFER / 2) : aligned_alloc(BLOCK, BUFFER / 8);
    }
}

int main(int count, char **words) {
    static const char *modes[] = {"journal-cache", "journal-direct", "segments"};
    while (strcmp(words[1], modes[mode])) CHECK(++mode <= SEGMENTS);
    partitionCount = atoi(words[3]), self = atoi(words[4]);
    for (; brokers < count - 5; brokers++) ports[brokers] = atoi(words[5 + brokers]);
    openFiles(words[2]);
    CHECK(!io_uring_queue_init(4096, &ring, 0));
    struct sockaddr_in address = {AF_INET, htons(ports[self]), {htonl(INADDR_LOOPBACK)}};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(!bind(listener, (void *)&address, sizeof address) && !listen(listener, 128));
    poller = epoll_create1(0);
    epoll_ctl(poller, EPOLL_CTL_ADD, listener, &(struct epoll_event){EPOLLIN, {&listener}});
    epoll_ctl(poller, EPOLL_CTL_ADD, ring.ring_fd, &(struct epoll_event){EPOLLIN, {&ring}});
    for (int i = 0, fd; i < brokers; i++) {
        if (i == self) continue;
        address.sin_port = htons(ports[i]);
        while (connect(fd = socket(AF_INET, SOCK_STREAM, 0), (void *)&address, sizeof address)) close(fd), usleep(20000);
        followers[i] = addLink(fd);
    }
    puts("ready"), fflush(stdout);
    for (;;) {
        struct epoll_event events[128];
        size_t consumed[128] = {0};
        int ready = epoll_wait(poller, events, 128, -1);
        for (int i = 0; i < ready; i++) {
            Link *l = events[i].data.ptr;
            if ((void *)l == &listener) addLink(accept(listener, 0, 0));
            if ((void *)l == &listener || (void *)l == &ring) continue;
            if (events[i].events & EPOLLIN) consumed[i] = receive(l);
            ssize_t sent = l->unsent ? send(l->fd, l->out, l->unsent, MSG_NOSIGNAL) : 0;
            if (sent > 0) memmove(l->out, l->out + sent, l->unsent -= sent), watch(l, EPOLL_CTL_MOD);
        }
        reap(0), startWrite(), io_uring_submit(&ring), replicate();
        for (int i = 0; i < ready; i++) {
            Link *l = events[i].data.ptr;
            if (consumed[i]) memmove(l->in, l->in + consumed[i], l->have -= consumed[i]);
        }
        uint64_t everywhere = round_;
        for (int i = 0; i < brokers; i++) if (i != self && followers[i]->acknowledged < everywhere) everywhere = followers[i]->acknowledged;
        release(&replicated, 0), release(&produced, everywhere);
    }
}
