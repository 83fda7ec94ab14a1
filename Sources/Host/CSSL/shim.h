// Without this, Swift attributes libc types to CSSL, and files that import only Glibc fail.
#pragma clang module import SwiftGlibc

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

// Macros and variadic functions, which Swift cannot import.

static const uint64_t nt_ssl_options =
    SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET | SSL_OP_CIPHER_SERVER_PREFERENCE;

static inline EVP_PKEY *nt_generate_p256_key(void) { return EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256"); }
static inline void nt_openssl_free(void *memory) { OPENSSL_free(memory); }
