#include "EmbeddedFiles.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char index_html[] = {
#embed "../Dashboard/index.html"
};

static const magpie_embedded_file files[] = {
    {"index.html", index_html, sizeof index_html},
};

size_t magpie_dashboard_file_count(void) { return sizeof files / sizeof files[0]; }

magpie_embedded_file magpie_dashboard_file(size_t index) { return files[index]; }
