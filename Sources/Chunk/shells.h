// Passes a stop signal through shells and wrappers, which would die of it and leave their children unwarned.
#pragma once
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

// How often `are_shells_waiting` must be called.
enum { shell_look_ms = 20 };

// Signals a program. If it is a shell without a handler, its children get the signal first,
// unless they have no grace period.
void signal_through_shells(pid_t program, int number, uint64_t grace_ms);

// Whether shells still wait for their children; signals and resumes them once those have ended.
bool are_shells_waiting(void);

// Whether shells have waited for children, and all of those exited with 0.
bool have_children_succeeded(void);

// Forgets the shells of a program that has ended.
void forget_shells(void);
