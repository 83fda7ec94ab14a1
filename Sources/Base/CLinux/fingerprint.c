#define _GNU_SOURCE
#include "clinux.h"

#include <dirent.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static uint64_t mix(uint64_t hash, uint64_t value) {
    hash = (hash ^ value) * 0x9E3779B97F4A7C15u;
    return hash ^ hash >> 29;
}

// The ctime is left out, because Kubernetes may chown a volume at every start.
static int add_entry(int directory, const char *name, uint64_t *sum) {
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0) return 0;
    struct stat facts;
    if (fstatat(directory, name, &facts, 0) != 0) return -1;
    uint64_t hash = mix(mix(mix(mix(1, facts.st_ino), facts.st_size), facts.st_mtim.tv_sec), facts.st_mtim.tv_nsec);
    hash = mix(mix(hash, facts.st_mode), facts.st_uid);
    for (; *name; name++) hash = mix(hash, (unsigned char)*name);
    *sum += hash;
    return 0;
}

int nt_directory_fingerprint(const char *path, uint64_t *fingerprint) {
    int directory = nt_open_directory(path), status = 0;
    if (directory < 0) return -1;
    _Alignas(struct dirent64) char buffer[8192];
    ssize_t count;
    *fingerprint = 0;
    while ((count = getdents64(directory, buffer, sizeof buffer)) > 0) {
        for (ssize_t at = 0; at < count;) {
            struct dirent64 *entry = (struct dirent64 *)(buffer + at);
            status |= add_entry(directory, entry->d_name, fingerprint);
            at += entry->d_reclen;
        }
    }
    close(directory);
    return count < 0 ? -1 : status;
}
