// Preloaded by slow-disk.ts: every call that makes data durable returns DELAY_NS later. Calls that run concurrently are
// delayed concurrently, as on a network disk. The throughput is not limited.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

// clock_nanosleep returns its error instead of setting errno, which still has to describe the delayed call.
static void pause_thread(void) {
  struct timespec left = {DELAY_NS / 1000000000, DELAY_NS % 1000000000};
  while (clock_nanosleep(CLOCK_MONOTONIC, 0, &left, &left) != 0) continue;
}

#define DELAYED(type, name, parameters, arguments, condition) \
  type name parameters {                                      \
    static type (*original) parameters;                       \
    if (original == NULL) original = dlsym(RTLD_NEXT, #name); \
    type result = original arguments;                         \
    if (result >= 0 && (condition)) pause_thread();           \
    return result;                                            \
  }

DELAYED(int, fsync, (int file), (file), 1)
DELAYED(int, fdatasync, (int file), (file), 1)

// Kafka flushes its indexes, which are mapped into memory.
DELAYED(int, msync, (void *address, size_t size, int flags), (address, size, flags), flags & MS_SYNC)
