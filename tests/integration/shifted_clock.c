// Shifts the system clock of a process that preloads this library. The target of the symbolic link in
// $HOLDFAST_CLOCK_SHIFT is the number of seconds, so that a test can replace it atomically.
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t id, struct timespec *now) {
    int failed = syscall(SYS_clock_gettime, id, now);
    const char *link = id == CLOCK_REALTIME ? getenv("HOLDFAST_CLOCK_SHIFT") : NULL;
    char seconds[24] = "";
    if (!failed && link && readlink(link, seconds, sizeof seconds - 1) > 0) {
        now->tv_sec += atol(seconds);
    }
    return failed;
}
