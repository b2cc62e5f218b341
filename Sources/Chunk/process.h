// Starts a member's program, and ends what it leaves behind.
#pragma once
#include <signal.h>
#include <stdbool.h>
#include <sys/types.h>

// Why a program was not started: 127 not found, 126 not executable, 125 anything else.
struct failure {
    int code;
    char message[640];  // ends with a newline
};

// Prepares this process for `start_program`; programs get the signal mask `mask`.
void prepare_programs(const sigset_t *mask);

// Starts a command in a process group of its own, with no input. Returns -1 after a failure.
pid_t start_program(char **command, int output, int errors, struct failure *failure);

// Runs a command in place of this process; returns only after a failure.
void become_program(char **command, struct failure *failure);

// Reaps exited children; returns whether any child still runs.
bool has_live_children(void);

// Kills and reaps every descendant, after the program that led `group` was reaped.
void end_leftovers(pid_t group);
