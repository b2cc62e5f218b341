// Gives the processes that a program has left behind time to finish, as `sort` in `seq 9 > >(sort >f)`.
#pragma once
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

// How often `is_worth_waiting` must be called.
enum { leftover_look_ms = 10 };

struct leftovers {
    pid_t program;
    uint64_t deadline, window_start;
    // The leftovers' total CPU time at the last poll, and their use in this window.
    uint64_t ticks, used_ticks;
    int look_count, busy_count;
    bool was_working;  // in the window before
    // When the program exited, in clock ticks since the boot.
    uint64_t exit_ticks;
    // The polls that found only monitors, minus the others.
    int monitor_lead;
    // The most unread input of any leftover at the last poll, and when that last changed.
    int unread_size;
    uint64_t read_at;
    bool has_read;
};

// Call this first, so that unread task input is not mistaken for a leftover process's work.
void remember_task_input(void);

// Starts waiting for leftover processes, after the program was reaped.
struct leftovers watch_leftovers(pid_t program, uint64_t grace_ms);

// Polls the leftovers: false once none is left, all are idle, or the grace period is over.
bool is_worth_waiting(struct leftovers *leftovers);

// Reports to the runner a file that leftovers are writing, or that they are still working.
void note_writer(const struct leftovers *leftovers);

// Reports to the runner the files that leftovers are writing, when a stop kills them at once.
void note_open_files(void);

// Tells the runner that the stop came after the program's exit.
void note_exit_before_stop(void);

// Tells the runner that a member has left nothing that --download matches.
void note_no_result(uint32_t index);

// Tells the runner that the children of a shell exited with 0 after the stop signal.
void note_children_succeeded(void);
