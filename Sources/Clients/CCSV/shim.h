#pragma clang module import SwiftGlibc

#include <csv.h>
