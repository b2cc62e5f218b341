// Writes the members' output and results to standard output, for `ChunkLog` to parse.
#pragma once
#include <stddef.h>
#include <stdint.h>

// The most bytes of output in one log line.
enum { output_size_max = 8000 };

// The raw values of `LogStream` and `ChunkLog.End.Cause`.
enum stream { stream_output = 1, stream_errors = 2 };
enum cause { cause_exited, cause_timed_out, cause_out_of_memory, cause_stopped };

// Logs the next member's start; later calls refer to that member.
void log_start(void);

// Writes output at once.
void log_output(enum stream stream, const char *bytes, size_t size);

void log_end(int code, enum cause cause);

// Flushes start and end records that are due, and now and then a summary. Returns when to call it
// again, as a time of `now_ms`, or UINT64_MAX.
uint64_t log_flush_if_due(void);

// Repeats all end records, so that the log's tail alone has every result.
void log_summary(void);
