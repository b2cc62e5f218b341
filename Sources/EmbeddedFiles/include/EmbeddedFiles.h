#pragma once

#include <stddef.h>

/// A file that is compiled into the programs.
///
/// C embeds a file in milliseconds. SwiftPM's `embedInCode` writes an array literal, which is slow to compile.
typedef struct {
    /// The file's name, without a folder.
    const char *_Nonnull name;
    const unsigned char *_Nonnull bytes;
    size_t count;
} magpie_embedded_file;

/// Returns `Sources/ControlAPI/openapi.json`.
magpie_embedded_file magpie_api_description(void);

/// Returns the number of files in `Sources/Dashboard`.
size_t magpie_dashboard_file_count(void);

/// Returns one of the files in `Sources/Dashboard`. `index` must be less than their number.
magpie_embedded_file magpie_dashboard_file(size_t index);
