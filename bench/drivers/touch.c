// Touches the requested amount of free memory and releases it, because a virtual machine may have returned
// those pages to its host.
#include "common.h"
#include <sys/mman.h>

static long long free_bytes() {
  FILE *file = fopen("/proc/meminfo", "r");
  char line[256];
  long long kilobytes = -1;
  while (file != nullptr && kilobytes < 0 && fgets(line, sizeof line, file) != nullptr) sscanf(line, "MemFree: %lld kB", &kilobytes);
  if (kilobytes < 0) fail("/proc/meminfo has no MemFree");
  fclose(file);
  return kilobytes * 1024;
}

// Memory left free for other processes.
#define RESERVE_BYTES (1LL << 30)
#define PAGE_BYTES 4096

int main(int count, char **values) {
  read_arguments(count, values);
  long long bytes = number_or("bytes", 0), most = free_bytes() - RESERVE_BYTES;
  if (bytes > most) bytes = most;
  uint64_t began = now_us();
  if (bytes > 0) {
    char *memory = mmap(nullptr, (size_t)bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) fail("mmap of %lld bytes failed", bytes);
    // With huge pages, resident memory takes 0.1 s per GB to touch.
    madvise(memory, (size_t)bytes, MADV_HUGEPAGE);
    for (long long at = 0; at < bytes; at += PAGE_BYTES) memory[at] = 1;
  }
  printf("{\"bytes\":%lld,\"seconds\":%.3f}\n", bytes > 0 ? bytes : 0, (double)(now_us() - began) / 1e6);
  return 0;
}
