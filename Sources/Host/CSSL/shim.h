#pragma clang module import SwiftGlibc

#include <openssl/ssl.h>
