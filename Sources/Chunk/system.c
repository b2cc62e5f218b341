#define _GNU_SOURCE
#include "system.h"

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static uint64_t read_clock(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return (uint64_t)time.tv_sec * 1000 + (uint64_t)time.tv_nsec / 1000000;
}

uint64_t now_ms(void) {
    static uint64_t offset;
    if (offset == 0) offset = read_clock(CLOCK_REALTIME) - read_clock(CLOCK_BOOTTIME);
    return offset + read_clock(CLOCK_BOOTTIME);
}

void read_text(const char *path, char *text, size_t size) {
    int file = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t count = file < 0 ? 0 : read(file, text, size - 1);
    text[count < 0 ? 0 : count] = 0;
    if (file >= 0) close(file);
}

uint64_t memory_kill_count(void) {
    static bool is_opened;
    static int events;
    if (!is_opened) {
        events = open("/sys/fs/cgroup/memory.events", O_RDONLY | O_CLOEXEC);
        if (events < 0) events = open("/sys/fs/cgroup/memory/memory.oom_control", O_RDONLY | O_CLOEXEC);
        is_opened = true;
    }
    char text[512];
    ssize_t size = events < 0 ? 0 : pread(events, text, sizeof text - 1, 0);
    text[size < 0 ? 0 : size] = 0;
    const char *line = strstr(text, "\noom_kill ");
    return line == NULL ? 0 : strtoull(line + strlen("\noom_kill "), NULL, 10);
}

void die(const char *operation) {
    fprintf(stderr, "magpie-chunk: could not %s: %s\n", operation, strerror(errno));
    exit(125);
}
