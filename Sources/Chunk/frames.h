// Writes the members' output and results to standard output, for `ChunkLog` to take apart.
#pragma once
#include <stddef.h>
#include <stdint.h>

// The most output in one line.
enum { output_size_max = 8000 };
// The longest path of `log_overwritten`; each byte takes up to four in the line.
enum { overwritten_path_size_max = 1000 };

// The raw values of `LogStream` and `ChunkLog.End.Cause`.
enum stream { stream_output = 1, stream_errors = 2 };
enum cause { cause_exited, cause_timed_out, cause_out_of_memory, cause_stopped };

// The next member starts; what follows is about that member.
void log_start(void);

// Writes output at once.
void log_output(enum stream stream, const char *bytes, size_t size);

void log_end(int code, enum cause cause);

// Names a file that one member wrote and a later one overwrote.
void log_overwritten(const char *path);

// Writes the starts and ends that have waited long enough, and now and then a summary. Returns when to
// call it again, as a time of `now_ms`, or UINT64_MAX.
uint64_t log_flush_if_due(void);

// Writes all ends again, so that the end of the log alone has them.
void log_summary(void);
