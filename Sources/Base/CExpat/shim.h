#pragma clang module import SwiftGlibc

#include <expat.h>
