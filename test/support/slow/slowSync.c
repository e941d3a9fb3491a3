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
  if (strncmp(thread, "conn", 4) == 0) return "flush";
  if (strncmp(thread, "fsyncLo", 7) == 0) return "lock";
  return strcmp(thread, "SignalHandler") == 0 ? "shutdown" : "other";
}

int fdatasync(int file) {
  static char block[512 * 1024];
  char control[PATH_MAX], reached[PATH_MAX + 8];
  snprintf(control, sizeof control, "%s.%s", getenv("SLOW_PREFIX"), phase());
  snprintf(reached, sizeof reached, "%s.reached", control);
  for (struct stat status; stat(control, &status) == 0; usleep(250000)) {
    int output = open(reached, O_WRONLY | O_CREAT, 0600);
    if (status.st_size > 0) write(output, block, sizeof block);
    close(output);
  }
  return syscall(SYS_fdatasync, file);
}
