#include "EmbeddedFiles.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char job_sh[] = {
#embed "../SlurmJob/job.sh"
};

magpie_embedded_file magpie_slurm_job(void) {
    return (magpie_embedded_file){"job.sh", job_sh, sizeof job_sh};
}
