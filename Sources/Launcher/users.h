// Creates and joins the user namespaces that rootless containers need.
#ifndef MAGPIE_LAUNCH_USERS_H
#define MAGPIE_LAUNCH_USERS_H

#include <stdbool.h>

// Says on standard error what could not be done, and why; returns the program's exit code.
int fail(const char *operation, const char *subject);

// The paths of newuidmap and newgidmap, which can map more than the caller's own ID; or NULL.
struct mappers {
    const char *users;
    const char *groups;
};

// Makes the caller root of a new user namespace. Each map is in uid_map format, on a single line.
int own_users(struct mappers mappers, const char *users, const char *groups);

// Enters the user namespace of a process, if it is the one with this inode.
int join_users(const char *process, const char *inode, bool *is_joined);

#endif
