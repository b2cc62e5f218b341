// `ChunkLogLines` and `ChunkLogRecord` in Sources/Model/Arrays describe the format.
//
// Each line costs the monitor and the daemon work. So newlines in the output are escaped, and start
// and end records are briefly batched into one line.
#include "frames.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "members.h"
#include "system.h"

enum { mark = 0x1E, inner_newline = 0x1F, escape = 0x1D, escaped_bit = 0x40 };
enum {
    delay_ms = 50,
    // A line longer than this is flushed before the next record.
    records_size_max = 4096,
    record_size_max = 160,
    // Log bytes between summaries, as a killed chunk writes no final one. Other nodes keep only a
    // log's last 64 KiB.
    summary_distance_min = 32 << 10,
    // Large summaries are written less often, so that they fill at most 1/16 of the log.
    summary_share = 16,
};

struct member {
    uint64_t started, duration, output_size;
    int code;
    enum cause cause;
};

static struct member members[member_count_max];
static int ended_count;

static char line[records_size_max + 3 * record_size_max + 2 * output_size_max];
static size_t line_size;
// The time of the line's last record, and when the line must be written.
static uint64_t line_time, line_due;
static uint64_t written_size, summary_due_size = summary_distance_min;

__attribute__((format(printf, 1, 2))) static void append(const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    line_size += (size_t)vsnprintf(line + line_size, sizeof line - line_size, format, arguments);
    va_end(arguments);
}

static void flush(void) {
    if (line_size == 0) return;
    uint32_t hash = 0x811C9DC5;
    for (size_t index = 1; index < line_size; index++)
        hash = (hash ^ (unsigned char)line[index]) * 0x01000193;
    append("%08" PRIx32 "\n", hash);
    for (size_t done = 0; done < line_size;) {
        ssize_t count = write(STDOUT_FILENO, line + done, line_size - done);
        if (count >= 0) done += (size_t)count;
        else if (errno == EAGAIN) poll(&(struct pollfd){STDOUT_FILENO, POLLOUT, 0}, 1, -1);
        else if (errno != EINTR) die("write to the log");
    }
    written_size += line_size;
    line_size = 0;
}

static void begin_record(char letter, int position, uint64_t time) {
    if (line_size > records_size_max || time < line_time) flush();
    if (line_size == 0) {
        line[line_size++] = mark;
        line_time = 0;
        line_due = now_ms() + delay_ms;
    }
    append("%c%d,%" PRIu64, letter, position, time - line_time);
    line_time = time;
}

static void append_end(int position) {
    const struct member *member = &members[position];
    begin_record('e', position, member->started);
    append(",%" PRIu64 ",%d,%d,%" PRIu64 ";", member->duration, member->code, (int)member->cause,
           member->output_size);
}

void log_start(void) {
    members[ended_count].started = now_ms();
    begin_record('s', ended_count, members[ended_count].started);
    append(";");
}

void log_output(enum stream stream, const char *bytes, size_t size) {
    struct member *member = &members[ended_count];
    begin_record('o', ended_count, now_ms());
    append(",%d,%" PRIu64 ";", (int)stream, member->output_size);
    char *next = line + line_size;
    for (size_t index = 0; index < size; index++) {
        char byte = bytes[index];
        if (byte == escape || byte == mark || byte == inner_newline) {
            *next++ = escape;
            byte |= escaped_bit;
        }
        *next++ = byte == '\n' ? inner_newline : byte;
    }
    line_size = (size_t)(next - line);
    member->output_size += size;
    flush();
}

void log_end(int code, enum cause cause) {
    struct member *member = &members[ended_count];
    member->duration = now_ms() - member->started;
    member->code = code;
    member->cause = cause;
    append_end(ended_count++);
}

uint64_t log_flush_if_due(void) {
    if (line_size > 0 && now_ms() >= line_due) flush();
    if (written_size >= summary_due_size) log_summary();
    return line_size > 0 ? line_due : UINT64_MAX;
}

void log_summary(void) {
    flush();
    uint64_t before = written_size;
    for (int position = 0; position < ended_count; position++) append_end(position);
    flush();
    uint64_t distance = (written_size - before) * summary_share;
    summary_due_size = written_size + (distance > summary_distance_min ? distance : summary_distance_min);
}
