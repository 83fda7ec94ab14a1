#include "asset.h"

static const unsigned char index_html[] = {
#embed "console/index.html"
};

static const nt_asset assets[] = {
    ASSET("index.html", index_html),
};

const nt_asset *nt_console_asset(size_t index) { return ASSET_AT(assets, index); }
