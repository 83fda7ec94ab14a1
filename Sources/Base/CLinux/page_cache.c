// Names the page cache of a file system, so that a process can tell whether its predecessor's unsynced writes are still there.
#define _GNU_SOURCE
#include "clinux.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

// Linux 6.8 added the flag, and older headers lack it and the field.
enum { MNT_ID_UNIQUE = 0x4000, MNT_ID_OFFSET = 0x90 };

// Each start of a container or a sandboxed service gets new mounts of the same file system. Its directory in sysfs lasts from
// the first mount to the last unmount instead, and gets a new inode number each time.
static uint64_t superblock_id(const struct statx *facts) {
    char path[PATH_MAX], device[PATH_MAX] = {0};
    snprintf(path, sizeof path, "/sys/dev/block/%u:%u", facts->stx_dev_major, facts->stx_dev_minor);
    if (readlink(path, device, sizeof device - 1) < 0 || !strrchr(device, '/')) return 0;
    const char *types[] = {"ext4", "xfs"};
    for (int i = 0; i < 2; i++) {
        struct stat directory;
        snprintf(path, sizeof path, "/sys/fs/%s%.255s", types[i], strrchr(device, '/'));
        if (stat(path, &directory) == 0) return directory.st_ino;
    }
    return 0;
}

int nt_page_cache_id(int fd, void *text, size_t size) {
    char boot[37] = {0};
    int file = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    if (file < 0) return -1;
    ssize_t count = read(file, boot, sizeof boot - 1);
    close(file);
    struct statx facts;
    if (count != sizeof boot - 1 || statx(fd, "", AT_EMPTY_PATH, MNT_ID_UNIQUE, &facts) != 0) return -1;
    uint64_t id = superblock_id(&facts);
    const char *kind = id ? "superblock" : "mount";
    if (!id && (facts.stx_mask & MNT_ID_UNIQUE)) memcpy(&id, (char *)&facts + MNT_ID_OFFSET, sizeof id);
    if (!id) return -1;
    int length = snprintf(text, size, "boot %s %s %llu", boot, kind, (unsigned long long)id);
    return length < (int)size ? length : -1;
}
