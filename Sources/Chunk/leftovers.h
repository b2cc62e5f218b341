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
};

// Begins a wait, after the program was reaped.
struct leftovers watch_leftovers(uint64_t grace_ms);

// Looks at them: false once none is left, none has worked for a while, or the grace period is over.
bool is_worth_waiting(struct leftovers *leftovers);

// Tells the runner of a file that they have open for writing, if they are still at work.
void note_writer(const struct leftovers *leftovers);

// Tells the runner which files they have open for writing, when a stop ends them without a wait.
void note_open_files(void);

// Tells the runner that the stop came after the program's exit.
void note_exit_before_stop(void);
