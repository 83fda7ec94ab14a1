// libprotobuf's parser, linker and JSON converter behind plain C. No function logs or throws.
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

/// Parses .proto text. The output is a message with two fields:
/// 1. A FileDescriptorProto with names and options as written. Its source locations have token indexes as lines.
/// 2. The tokens, each followed by a newline.
/// A token costs 8 units of `work_max`, and one more for each enclosing block.
nt_proto_result nt_proto_parse(const uint8_t *text, size_t size, size_t depth_max, size_t work_max);
/// The bytes that a string literal, given with its quotes, stands for.
nt_proto_result nt_proto_unescape(const uint8_t *literal, size_t size);
/// The FileDescriptorProto of a file that is compiled into libprotobuf.
nt_proto_result nt_proto_well_known_file(const char *name);

typedef struct nt_proto_pool nt_proto_pool;

nt_proto_pool *nt_proto_pool_new(void);
void nt_proto_pool_free(nt_proto_pool *pool);
/// Checks and adds a FileDescriptorProto from the functions above. The output has resolved names, and only the
/// standard options and those of confluent/meta.proto, which must be the built-in file.
nt_proto_result nt_proto_pool_add(nt_proto_pool *pool, const uint8_t *file, size_t size);

/// Both conversions are thread-safe, and treat groups as length-delimited. `message` must be valid and of limited depth.
nt_proto_result nt_proto_to_json(const nt_proto_pool *pool, const char *type, const uint8_t *message, size_t size);
nt_proto_result nt_proto_from_json(const nt_proto_pool *pool, const char *type, const uint8_t *json, size_t size);

#pragma clang assume_nonnull end
#ifdef __cplusplus
}
#endif
