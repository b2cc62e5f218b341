// Keeps a container open after its only program has exited, for the processes that are left.
#pragma once
#include <stdint.h>

// Runs a command as a child; returns its exit code, or 128 plus the signal that has ended it.
//
// It erases `arguments`, those of this process, so that `pgrep -f` finds the program only once.
int run_as_parent(char **command, uint64_t grace_ms, char **arguments);
