/* Preload this to fail the n-th call of one kind on the files below a folder. Linux only. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { READ, WRITE, RENAME, SYNC, KINDS };

static char folder[PATH_MAX];
static long calls[KINDS], first, last;
static int failing_kind = -1;

void arm_faults(const char *path, int kind, long first_call, long last_call) {
    snprintf(folder, sizeof folder, "%s/", path);
    failing_kind = kind;
    first = first_call;
    last = last_call;
}

long count_calls(int kind) { return calls[kind]; }

static int fails(int kind, const char *path) {
    if (!folder[0] || strncmp(path, folder, strlen(folder))) return 0;
    long number = __sync_add_and_fetch(&calls[kind], 1);
    if (kind != failing_kind || number < first || number > last) return 0;
    errno = EIO;
    return 1;
}

static int fails_on(int kind, int descriptor) {
    char link[32], path[PATH_MAX + 1];
    snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    ssize_t length = readlink(link, path, PATH_MAX - 1);
    if (length < 0) return 0;
    strcpy(path + length, "/");
    return fails(kind, path);
}

#define WRAP(type, name, parameters, arguments, failure)                             \
    type name parameters {                                                           \
        if (failure) return -1;                                                      \
        return ((type(*) parameters)dlsym(RTLD_NEXT, #name)) arguments;              \
    }

WRAP(ssize_t, read, (int d, void *to, size_t n), (d, to, n), fails_on(READ, d))
WRAP(ssize_t, pread64, (int d, void *to, size_t n, off64_t at), (d, to, n, at), fails_on(READ, d))
WRAP(ssize_t, write, (int d, const void *from, size_t n), (d, from, n), fails_on(WRITE, d))
WRAP(ssize_t, pwrite64, (int d, const void *from, size_t n, off64_t at), (d, from, n, at), fails_on(WRITE, d))
WRAP(int, rename, (const char *from, const char *to), (from, to), fails(RENAME, to))
WRAP(int, link, (const char *from, const char *to), (from, to), fails(RENAME, to))
WRAP(int, fsync, (int d), (d), fails_on(SYNC, d))
WRAP(int, fdatasync, (int d), (d), fails_on(SYNC, d))
