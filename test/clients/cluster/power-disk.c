// Preloaded into the nodes of power-failure.ts. While the directory FLAGS has the file hung-N, a call that would make data
// durable on device N does not begin. Other reads and writes go on, so the node still takes records.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#define POLL_MICROSECONDS 10000

static void wait_while_hung(int file) {
  struct stat status;
  char flag[sizeof FLAGS + 32];
  if (fstat(file, &status) != 0) return;
  snprintf(flag, sizeof flag, FLAGS "/hung-%lu", (unsigned long)status.st_dev);
  while (access(flag, F_OK) == 0) usleep(POLL_MICROSECONDS);
}

#define HANGING(type, name, parameters, arguments, condition) \
  type name parameters {                                      \
    static type (*original) parameters;                       \
    if (original == NULL) original = dlsym(RTLD_NEXT, #name); \
    if (condition) wait_while_hung(file);                     \
    return original arguments;                                \
  }

HANGING(int, fsync, (int file), (file), 1)
HANGING(int, fdatasync, (int file), (file), 1)

// With direct I/O, the journal's writes need no separate fsync.
HANGING(ssize_t, pwrite64, (int file, const void *bytes, size_t size, off64_t position), (file, bytes, size, position),
        fcntl(file, F_GETFL) & O_DSYNC)
HANGING(ssize_t, pwritev64, (int file, const struct iovec *chunks, int count, off64_t position),
        (file, chunks, count, position), fcntl(file, F_GETFL) & O_DSYNC)
