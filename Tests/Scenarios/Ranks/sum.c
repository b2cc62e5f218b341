// Prints the number of processes, the sum of their ranks, and one bit for each node that runs any.
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>

int main(int argc, char **argv) {
    int rank, size, sum, nodes, node = 1 << atoi(getenv("MAGPIE_RANK"));
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    MPI_Allreduce(&rank, &sum, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
    MPI_Allreduce(&node, &nodes, 1, MPI_INT, MPI_BOR, MPI_COMM_WORLD);
    if (rank == size - 1) printf("%d %d %d\n", size, sum, nodes);
    return MPI_Finalize();
}
