// The wheel's `client` and `magpie` on the PATH: executes the real client in site-packages.
//
// An entry point would add Python's startup to each command, and a shell would change the
// environment that `client slurm sbatch` exports. Scripts/package defines BUILD as the line in the
// file of that name.
#define _GNU_SOURCE
#include <errno.h>
#include <glob.h>
#include <libgen.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

// The path from the scripts folder to the packages, in a venv, a prefix or a --target.
#define PLACES "/../{lib*/*/site-packages,lib*/*/dist-packages,.}/magpie_cluster.programs"
// Equals TaskClient.program. Needed in tasks, whose environments lack the programs.
#define TASK_CLIENT "/dev/.magpie-program"

// Several Pythons may share a prefix, each with another version of the wheel.
static bool is_own_build(const char *folder) {
    char path[PATH_MAX], line[sizeof BUILD];
    snprintf(path, sizeof path, "%s/BUILD", folder);
    FILE *file = fopen(path, "re");
    if (file == NULL) return false;
    bool is_own = fgets(line, sizeof line, file) != NULL && strcmp(line, BUILD) == 0;
    fclose(file);
    return is_own;
}

static bool find_client(char client[static PATH_MAX]) {
    char own[PATH_MAX], pattern[2 * PATH_MAX + sizeof PLACES], *end = pattern;
    if (realpath("/proc/self/exe", own) == NULL) return false;
    for (const char *next = dirname(own); *next != 0; next++) {
        if (strchr("\\*?[]{},", *next) != NULL) *end++ = '\\';
        *end++ = *next;
    }
    strcpy(end, PLACES);
    glob_t found;
    if (glob(pattern, GLOB_BRACE, NULL, &found) != 0) return false;
    for (char **folder = found.gl_pathv; *folder != NULL; folder++)
        if (is_own_build(*folder)) return snprintf(client, PATH_MAX, "%s/client", *folder) < PATH_MAX;
    return false;
}

int main(int, char **argv) {
    char found[PATH_MAX];
    const char *client = find_client(found) ? found : TASK_CLIENT;
    execv(client, argv);
    if (client == found || errno != ENOENT) {
        fprintf(stderr, "client: could not run %s: %s\n", client, strerror(errno));
        return 126;
    }
    fputs(getenv("MAGPIE_TASK_ID") != NULL
              ? "client: Magpie's programs are not sent with an environment; run the task with --with-client\n"
              : "client: Magpie's programs are missing from this environment; install the wheel again\n",
          stderr);
    return 127;
}
