// libprotobuf's JSON converter behind plain C. No function logs or throws.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif
#pragma clang assume_nonnull begin

/// The output of a call, or its error message. The caller passes it to `nt_proto_result_free`.
typedef struct {
    bool ok;
    uint8_t *_Nullable bytes;
    size_t size;
} nt_proto_result;

void nt_proto_result_free(nt_proto_result result);

typedef struct nt_proto_type nt_proto_type;

/// Fills in a type from an encoded google.protobuf.Type or Enum.
bool nt_proto_type_set(nt_proto_type *type, const uint8_t *bytes, size_t size);
/// Calls `nt_proto_type_set`, or returns false if there is no type of this name.
typedef bool (*nt_proto_describe)(void *context, const char *name, bool is_enum, nt_proto_type *type);

/// Converts a message to or from JSON. A message must be valid and of limited depth, with groups length-delimited.
nt_proto_result nt_proto_convert(bool to_json, const char *type_url, const uint8_t *bytes, size_t size, void *context, nt_proto_describe describe);

#pragma clang assume_nonnull end
#ifdef __cplusplus
}
#endif
