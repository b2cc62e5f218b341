"""Adds up the ranks of one MPI job with the named MPICH library; rank 0 prints size and sum."""

import ctypes
import sys

# The handles of MPICH's ABI.
WORLD, INT, SUM = 0x44000000, 0x4C000405, 0x58000003

mpi = ctypes.CDLL(sys.argv[1], ctypes.RTLD_GLOBAL)
rank, size, total = ctypes.c_int(), ctypes.c_int(), ctypes.c_int()
mpi.MPI_Init(None, None)
mpi.MPI_Comm_rank(WORLD, ctypes.byref(rank))
mpi.MPI_Comm_size(WORLD, ctypes.byref(size))
mpi.MPI_Allreduce(ctypes.byref(rank), ctypes.byref(total), 1, INT, SUM, WORLD)
if rank.value == 0:
    print(size.value, total.value, flush=True)
mpi.MPI_Finalize()
