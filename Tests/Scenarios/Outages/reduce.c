// Sums a number of each rank, round after round, until rank 0 finds /tmp/stop or has done as many as is asked.
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int main(int argc, char **argv) {
    int rank, is_over = 0;
    long rounds = 0, total = 0;
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    while (!is_over) {
        long own = (rank + 1) * rounds++, sum;
        MPI_Allreduce(&own, &sum, 1, MPI_LONG, MPI_SUM, MPI_COMM_WORLD);
        total += sum;
        is_over = argc > 1 ? rounds == atol(argv[1]) : access("/tmp/stop", F_OK) == 0;
        MPI_Bcast(&is_over, 1, MPI_INT, 0, MPI_COMM_WORLD);
        if (argc == 1) usleep(200000);
    }
    if (rank == 0) printf("%ld %ld\n", rounds, total);
    return MPI_Finalize();
}
