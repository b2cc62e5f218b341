// Keeps a container running after its program has exited, so leftover processes can finish.
#pragma once
#include <stdint.h>

// Runs a command as a child; returns its exit code, or 128 plus the signal that has ended it.
//
// Erases `arguments`, this process's argv, so that `pgrep -f` finds the program only once.
int run_as_parent(char **command, uint64_t grace_ms, char **arguments);
