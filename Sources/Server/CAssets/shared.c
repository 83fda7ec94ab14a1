#include "asset.h"

static const unsigned char document[] = {
#embed "openapi.json"
};

nt_asset nt_openapi_document(void) { return (nt_asset)ASSET("openapi.json", document); }

// Package.swift defines it if the environment variable of this name is set.
#ifndef NEEDLETAIL_CHART_JS
#define NEEDLETAIL_CHART_JS "/usr/share/javascript/chart.js/chart.min.js"
#endif

static const unsigned char chart[] = {
#if __has_embed(NEEDLETAIL_CHART_JS)
#embed NEEDLETAIL_CHART_JS suffix(, )
#else
#warning "Building without charts. Install libjs-chart.js, or set NEEDLETAIL_CHART_JS to the chart.min.js of Chart.js 3."
#endif
    0};

nt_asset nt_chart_library(void) { return (nt_asset){"chart.js", chart, sizeof chart - 1}; }
