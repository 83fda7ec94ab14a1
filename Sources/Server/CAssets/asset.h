// #embed makes each file a dependency of the build, which .incbin would not.
#pragma once
#include "cassets.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

#define ASSET(path, array) {path, array, sizeof array}
#define ASSET_AT(table, index) (index < sizeof table / sizeof *table ? &table[index] : NULL)
