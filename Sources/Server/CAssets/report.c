#include "asset.h"

static const unsigned char report_html[] = {
#embed "report/report.html"
};

static const unsigned char report_css[] = {
#embed "report/report.css"
};

static const unsigned char model_js[] = {
#embed "report/model.js"
};

static const unsigned char format_js[] = {
#embed "report/format.js"
};

static const unsigned char tables_js[] = {
#embed "report/tables.js"
};

static const unsigned char plots_js[] = {
#embed "report/plots.js"
};

static const unsigned char charts_js[] = {
#embed "report/charts.js"
};

static const unsigned char main_js[] = {
#embed "report/main.js"
};

// The page joins the scripts in this order, so they share one scope.
static const nt_asset assets[] = {
    ASSET("report.html", report_html),
    ASSET("report.css", report_css),
    ASSET("model.js", model_js),
    ASSET("format.js", format_js),
    ASSET("tables.js", tables_js),
    ASSET("plots.js", plots_js),
    ASSET("charts.js", charts_js),
    ASSET("main.js", main_js),
};

const nt_asset *nt_report_asset(size_t index) { return ASSET_AT(assets, index); }
