// Delays the syncs of a process that preloads this library. The target of the symbolic link in $HOLDFAST_SYNC_DELAY is
// the delay in milliseconds. A sync that is waiting ends as soon as a test has shortened the delay.
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static long delay_ms(void) {
    const char *link = getenv("HOLDFAST_SYNC_DELAY");
    char number[24] = "";
    return link && readlink(link, number, sizeof number - 1) > 0 ? atol(number) : 0;
}

static int sync_late(long call, int file) {
    for (long waited_ms = 0; waited_ms < delay_ms(); waited_ms += 10) {
        usleep(10000);
    }
    return syscall(call, file);
}

int fsync(int file) { return sync_late(SYS_fsync, file); }

int fdatasync(int file) { return sync_late(SYS_fdatasync, file); }
