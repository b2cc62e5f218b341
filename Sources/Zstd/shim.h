#ifndef MAGPIE_ZSTD_SHIM_H
#define MAGPIE_ZSTD_SHIM_H
#include <zstd.h>
#endif
