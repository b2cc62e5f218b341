# Maps a function with the Slurm template that batchtools ships.
library(batchtools)
registry <- makeRegistry("registry")
registry$cluster.functions <- makeClusterFunctionsSlurm("slurm-simple")
batchMap(function(number) number^2, 1:4)
submitJobs(resources = list(walltime = 600, memory = 500, ncpus = 1))
stopifnot(waitForJobs(), unlist(reduceResultsList()) == c(1, 4, 9, 16))
