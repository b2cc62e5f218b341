// Takes STEPS steps that mix the values of all ranks. After each, every rank rewrites its shard in `ckpt`.
//
//   shards FOLDER
//
// The ranks note in FOLDER/loads where they began. They wait at a place for as long as FOLDER/gate names it: "3 saved"
// after a save, "3 saving RANK" halfway through that rank's shard, or "3 unsaved" before a save. Only in the last
// place do they handle the stop signal: they save, and exit with 0.
#include <mpi.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { STEPS = 9 };

static const char *folder;
static int rank;
static volatile sig_atomic_t is_stopped;

static void stop(int number) { is_stopped = number; }

static FILE *open_outside(const char *name, const char *mode) {
    char path[4096];
    snprintf(path, sizeof path, "%s/%s", folder, name);
    return fopen(path, mode);
}

static void note(const char *name, const char *text, int step) {
    FILE *file = open_outside(name, "a");
    fprintf(file, "%d %s\n", step, text);
    fclose(file);
}

static int is_gate(int step, const char *place) {
    char gate[32] = "", here[32];
    FILE *file = open_outside("gate", "r");
    if (!file) return 0;
    int has_line = fgets(gate, sizeof gate, file) != NULL;
    fclose(file);
    snprintf(here, sizeof here, "%d %s\n", step, place);
    return has_line && strcmp(gate, here) == 0;
}

static void pass(int step, const char *place) {
    if (is_gate(step, place)) note("reached", place, step);
    while (is_gate(step, place)) usleep(50000);
}

// Returns whether any rank got the stop signal.
static int pass_unsaved(int step) {
    int own[2], any[2];
    if (!is_gate(step, "unsaved")) return 0;
    signal(SIGTERM, stop);
    MPI_Barrier(MPI_COMM_WORLD);
    note("reached", "unsaved", step);
    do {
        usleep(50000);
        own[0] = is_stopped, own[1] = is_gate(step, "unsaved");
        MPI_Allreduce(own, any, 2, MPI_INT, MPI_MAX, MPI_COMM_WORLD);
    } while (!any[0] && any[1]);
    return any[0];
}

int main(int argc, char **argv) {
    char shard[32], saving[32];
    int step = 0;
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    folder = argv[1];
    snprintf(shard, sizeof shard, "ckpt/shard-%d", rank);
    snprintf(saving, sizeof saving, "saving %d", rank);

    unsigned value = rank + 1, sum;
    FILE *file = fopen(shard, "r");
    int is_whole = !file || fscanf(file, "%d %u", &step, &value) == 2;
    if (file) fclose(file);
    int own[3] = {step, -step, !is_whole}, most[3];
    MPI_Allreduce(own, most, 3, MPI_INT, MPI_MAX, MPI_COMM_WORLD);
    if (most[0] != -most[1] || most[2]) {
        fprintf(stderr, "the checkpoint does not load: %s is %s, at step %d\n", shard, is_whole ? "whole" : "cut", step);
        MPI_Finalize();
        return 3;
    }
    if (rank == 0) note("loads", "loaded", step);

    int is_last = 0;
    while (step < STEPS && !is_last) {
        step++;
        MPI_Allreduce(&value, &sum, 1, MPI_UNSIGNED, MPI_SUM, MPI_COMM_WORLD);
        value = value * 31 + sum + step;
        is_last = pass_unsaved(step);
        file = fopen(shard, "w");
        fprintf(file, "%d ", step);
        fflush(file);
        pass(step, saving);
        fprintf(file, "%u\n", value);
        fclose(file);
        MPI_Barrier(MPI_COMM_WORLD);
        pass(step, "saved");
    }
    return MPI_Finalize();
}
