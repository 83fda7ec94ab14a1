#include "CProtobuf.h"

#include <google/protobuf/type.pb.h>
#include <google/protobuf/util/json_util.h>

namespace pb = google::protobuf;

struct nt_proto_type {
    pb::Message *message;
};

namespace {

nt_proto_result make_result(bool ok, const std::string &text) {
    uint8_t *bytes = new uint8_t[text.size()];
    memcpy(bytes, text.data(), text.size());
    return {ok, bytes, text.size()};
}

class CallerTypes : public pb::util::TypeResolver {
public:
    CallerTypes(void *context, nt_proto_describe describe) : context(context), describe(describe) {}

    pb::util::Status ResolveEnumType(const std::string &url, pb::Enum *type) override { return resolve(url, true, {type}); }
    pb::util::Status ResolveMessageType(const std::string &url, pb::Type *type) override { return resolve(url, false, {type}); }

private:
    pb::util::Status resolve(const std::string &url, bool is_enum, nt_proto_type type) {
        if (describe(context, url.c_str() + (url.rfind('/') + 1), is_enum, &type)) return pb::util::Status();
        return pb::util::NotFoundError("the schema neither declares nor imports the type");
    }

    void *context;
    nt_proto_describe describe;
};

}  // namespace

void nt_proto_result_free(nt_proto_result result) { delete[] result.bytes; }

bool nt_proto_type_set(nt_proto_type *type, const uint8_t *bytes, size_t size) { return type->message->ParseFromArray(bytes, int(size)); }

nt_proto_result nt_proto_convert(bool to_json, const char *type_url, const uint8_t *bytes, size_t size, void *context, nt_proto_describe describe) {
    static pb::LogHandler *const silenced = pb::SetLogHandler(nullptr);
    (void)silenced;
    try {
        CallerTypes types(context, describe);
        std::string input(reinterpret_cast<const char *>(bytes), size), output;
        pb::util::Status status = to_json ? pb::util::BinaryToJsonString(&types, type_url, input, &output)
                                          : pb::util::JsonToBinaryString(&types, type_url, input, &output);
        return status.ok() ? make_result(true, output) : make_result(false, std::string(status.message()));
    } catch (const std::exception &error) {
        // libprotobuf reports a failed internal check as an exception.
        return make_result(false, error.what());
    }
}
