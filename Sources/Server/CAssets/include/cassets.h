#pragma once
#include <stddef.h>

/// A file that is embedded in the binary.
typedef struct {
    /// Relative to its directory, such as "views/topics.js".
    const char *_Nonnull path;
    const unsigned char *_Nonnull bytes;
    size_t count;
} nt_asset;

/// The console's files. Returns null after the last one.
const nt_asset *_Nullable nt_console_asset(size_t index);

/// The files of the benchmark report. Returns null after the last one.
const nt_asset *_Nullable nt_report_asset(size_t index);

nt_asset nt_openapi_document(void);

/// Empty if Chart.js was not installed at build time.
nt_asset nt_chart_library(void);
