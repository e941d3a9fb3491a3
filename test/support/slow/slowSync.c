/*
 * Preloaded into mongod. While the file $SLOW_PREFIX.PHASE exists, the thread of that phase does not return from fdatasync.
 * If the file is empty, the thread hangs; otherwise it writes 2 MiB a second. It announces itself in the file PHASE.reached.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static const char *phase(void) {
  char thread[16] = "";
  prctl(PR_GET_NAME, thread);
  if (syscall(SYS_gettid) == getpid()) return "start";
  if (strncmp(thread, "fsyncLo", 7) == 0) return "lock";
  if (strncmp(thread, "IndexBu", 7) == 0) return "index";
  return "other";
}

static void hold(void) {
  static char block[512 * 1024];
  char control[PATH_MAX], reached[PATH_MAX + 8];
  snprintf(control, sizeof control, "%s.%s", getenv("SLOW_PREFIX"), phase());
  snprintf(reached, sizeof reached, "%s.reached", control);
  for (struct stat status; stat(control, &status) == 0; usleep(250000)) {
    int output = open(reached, O_WRONLY | O_CREAT, 0600);
    if (status.st_size > 0) write(output, block, sizeof block);
    close(output);
  }
}

int fdatasync(int file) {
  hold();
  return syscall(SYS_fdatasync, file);
}

/* An index build need not call fdatasync. */
ssize_t pwrite(int file, const void *data, size_t size, off_t offset) {
  if (strcmp(phase(), "index") == 0) hold();
  return syscall(SYS_pwrite64, file, data, size, offset);
}
