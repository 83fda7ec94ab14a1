#pragma once

#ifdef __cplusplus
extern "C" {
#endif

/// The first 12 digits of the commit that was checked out at build time, or an empty string if that is not known.
const char *nt_commit(void);

#ifdef __cplusplus
}
#endif
