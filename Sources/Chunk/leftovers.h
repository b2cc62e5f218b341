// Gives the processes that a program has left behind time to finish, as `sort` in `seq 9 > >(sort >f)`.
#pragma once
#include <stdbool.h>
#include <stdint.h>

// How often `is_worth_waiting` must be called.
enum { leftover_look_ms = 10 };

struct leftovers {
    uint64_t deadline, window_start;
    // Their CPU time at the last look, and how much of it they have used in this window.
    uint64_t ticks, used_ticks;
    int look_count, busy_count;
    bool was_working;  // in the window before
    // The most unread input that one of them had at the last look, and when that last changed.
    int unread_size;
    uint64_t read_at;
    bool has_read;
};

// Call it first: what the program has left of the task's own input is nobody's work.
void remember_task_input(void);

// Begins a wait, after the program was reaped.
struct leftovers watch_leftovers(uint64_t grace_ms);

// Looks at them: false once none is left, none has worked for a while, or the grace period is over.
bool is_worth_waiting(struct leftovers *leftovers);

// Tells the runner of a file that they have open for writing, or that they are still at work.
void note_writer(const struct leftovers *leftovers);

// Tells the runner which files they have open for writing, when a stop ends them without a wait.
void note_open_files(void);

// Tells the runner that the stop came after the program's exit.
void note_exit_before_stop(void);

// Tells the runner that a member has left nothing that --download matches.
void note_no_result(uint32_t index);
