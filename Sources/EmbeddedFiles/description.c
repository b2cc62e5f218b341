#include "EmbeddedFiles.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char description[] = {
#embed "../ControlAPI/openapi.json"
};

magpie_embedded_file magpie_api_description(void) {
    return (magpie_embedded_file){"openapi.json", description, sizeof description};
}
