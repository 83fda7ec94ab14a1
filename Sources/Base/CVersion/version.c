#include "cversion.h"

#include "ccommit.h"

const char *nt_release_number(void) { return "0.1.0"; }

const char *nt_build_commit(void) { return nt_commit()[0] ? nt_commit() : "unknown"; }
