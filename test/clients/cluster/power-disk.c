// Preloaded into the nodes of power-failure.ts. While the directory FLAGS has the file hung-N, a call that would make data
// durable on device N does not begin. Other reads and writes go on, so the node still takes records.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define POLL_MICROSECONDS 10000

static void wait_while_hung(int file) {
  struct stat status;
  char flag[sizeof FLAGS + 32];
  if (fstat(file, &status) != 0) return;
  snprintf(flag, sizeof flag, FLAGS "/hung-%lu", (unsigned long)status.st_dev);
  while (access(flag, F_OK) == 0) usleep(POLL_MICROSECONDS);
}

#define HANGING(name)                                         \
  int name(int file) {                                        \
    static int (*original)(int);                              \
    if (original == NULL) original = dlsym(RTLD_NEXT, #name); \
    wait_while_hung(file);                                    \
    return original(file);                                    \
  }

HANGING(fsync)
HANGING(fdatasync)
