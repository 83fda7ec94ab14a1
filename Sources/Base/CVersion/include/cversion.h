// SwiftPM recompiles a Swift module when an object file of a direct dependency changes. This module stands between Swift
// and CCommit, so that a new commit only compiles CCommit and links.
#pragma once

/// The release number, such as "0.1.0".
const char *_Nonnull nt_release_number(void);
/// The abbreviated commit of the build, or "unknown".
const char *_Nonnull nt_build_commit(void);
