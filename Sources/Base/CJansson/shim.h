#pragma clang module import SwiftGlibc

#include <jansson.h>
