#include "EmbeddedFiles.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char job_sh[] = {
#embed "../Compatibility/SlurmJob/job.sh"
};

magpie_embedded_file magpie_slurm_job(void) {
    return (magpie_embedded_file){"job.sh", job_sh, sizeof job_sh};
}

static const unsigned char nodes_sh[] = {
#embed "../Compatibility/SlurmJob/nodes.sh"
};

magpie_embedded_file magpie_slurm_nodes(void) {
    return (magpie_embedded_file){"nodes.sh", nodes_sh, sizeof nodes_sh};
}
