// This program's other roles in the containers of a task with --launcher. `RankFolder` in the
// runner makes the links that select them.
#pragma once

#define RANK_FOLDER "/dev/.magpie"

// magpie-idle SIGNAL: keeps a rank's container alive until the node sends that signal.
int run_idle(int stop_signal);

// magpie-rsh [-n] HOST WORD…: runs a shell command in another rank, and returns its exit code.
int run_remote_shell(char **arguments);
