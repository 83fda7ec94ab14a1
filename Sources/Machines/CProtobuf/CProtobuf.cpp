// One translation unit, because libprotobuf's headers take most of the compile time.
#include "CProtobuf.h"

#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/stubs/strutil.h>
#include <google/protobuf/text_format.h>
#include <google/protobuf/type.pb.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/type_resolver_util.h>

#include "Parsing.h"

struct nt_proto_pool {
    pb::DescriptorPool files;
};

namespace {

constexpr char type_host[] = "type.googleapis.com";

std::string type_url(const std::string &name) { return std::string(type_host) + "/" + name; }

std::string as_string(const uint8_t *bytes, size_t size) { return std::string(reinterpret_cast<const char *>(bytes), size); }

nt_proto_result make_result(bool ok, const std::string &text) {
    uint8_t *bytes = new uint8_t[text.size()];
    memcpy(bytes, text.data(), text.size());
    return {ok, bytes, text.size()};
}

/// libprotobuf also reports a failed internal check as an exception.
template <typename Body> nt_proto_result guarded(Body body) {
    static pb::LogHandler *const silenced = pb::SetLogHandler(nullptr);
    (void)silenced;
    try {
        return make_result(true, body());
    } catch (const std::exception &error) {
        return make_result(false, error.what());
    }
}

struct LinkErrors : pb::DescriptorPool::ErrorCollector {
    std::string first;

    void AddError(const std::string &, const std::string &element, const pb::Message *, ErrorLocation, const std::string &reason) override {
        if (first.empty()) first = element + ": " + reason;
    }
};

/// The linker interprets only these options. It would refuse undeclared ones and those of later releases, and it
/// recurses without limit through the types of custom ones.
bool is_standard(const pb::UninterpretedOption &option, const pb::Descriptor &owner) {
    return option.name_size() == 1 && !option.name(0).is_extension() && !option.has_aggregate_value() &&
           owner.FindFieldByName(option.name(0).name_part());
}

/// Encodes the option if it is Confluent's metadata, whose tags clients read from the descriptor. Like Confluent, this
/// ignores what does not fit `meta`, a scratch message of type confluent.Meta.
void encode_meta(const pb::UninterpretedOption &option, pb::Message &meta, pb::Message &options) {
    const std::string &name = option.name(0).name_part();
    const pb::FieldDescriptor *extension = meta.GetDescriptor()->file()->pool()->FindExtensionByName(name.substr(name[0] == '.'));
    if (!extension || extension->file() != meta.GetDescriptor()->file() || option.name_size() > 2) return;
    if (extension->containing_type()->name() != options.GetDescriptor()->name()) return;
    std::string text = option.aggregate_value();
    if (option.name_size() == 2) {
        if (option.has_string_value()) text = '"' + pb::CEscape(option.string_value()) + '"';
        else if (text[0] != '[') text = '{' + text + '}';
        text = option.name(1).name_part() + ": " + text;
    }
    pb::TextFormat::Parser parser;
    parser.AllowUnknownField(true);
    if (!parser.ParseFromString(text, &meta)) return;
    pb::io::StringOutputStream stream(options.GetReflection()->MutableUnknownFields(&options)->AddLengthDelimited(extension->number()));
    pb::io::CodedOutputStream output(&stream);
    output.SetSerializationDeterministic(true);
    meta.SerializeToCodedStream(&output);
}

/// Message indexes count only declared messages, so the types of maps and groups go last.
void move_implicit_types_last(pb::DescriptorProto &message) {
    std::set<std::string> groups;
    for (const auto *fields : {&message.field(), &message.extension()}) {
        for (const auto &field : *fields) {
            if (field.type() == pb::FieldDescriptorProto::TYPE_GROUP) groups.insert(field.type_name());
        }
    }
    auto &types = *message.mutable_nested_type();
    for (int index = 0, declared = 0; index < types.size(); index++) {
        if (!types[index].options().map_entry() && !groups.count(types[index].name())) types.SwapElements(index, declared++);
    }
}

void prepare_for_linking(pb::Message &element, pb::Message *meta) {
    const pb::Reflection &reflection = *element.GetReflection();
    if (element.GetDescriptor() == pb::DescriptorProto::descriptor()) move_implicit_types_last(static_cast<pb::DescriptorProto &>(element));
    std::vector<const pb::FieldDescriptor *> fields;
    reflection.ListFields(element, &fields);
    for (const pb::FieldDescriptor *field : fields) {
        if (!field->message_type()) continue;
        if (!field->is_repeated()) {
            prepare_for_linking(*reflection.MutableMessage(&element, field), meta);
            continue;
        }
        int count = reflection.FieldSize(element, field), kept = 0;
        for (int index = 0; index < count; index++) {
            pb::Message &child = *reflection.MutableRepeatedMessage(&element, field, index);
            if (field->message_type() == pb::UninterpretedOption::descriptor()) {
                const auto &option = static_cast<const pb::UninterpretedOption &>(child);
                if (meta) encode_meta(option, *meta, element);
                if (!is_standard(option, *element.GetDescriptor())) continue;
            } else {
                prepare_for_linking(child, meta);
            }
            reflection.SwapElements(&element, field, index, kept++);
        }
        for (; count > kept; count--) reflection.RemoveLast(&element, field);
    }
}

/// The JSON converter supports neither groups nor extensions, so this describes them as ordinary fields.
class JSONTypes : public pb::util::TypeResolver {
public:
    explicit JSONTypes(const pb::DescriptorPool &pool) : pool(pool), base(pb::util::NewTypeResolverForDescriptorPool(type_host, &pool)) {}

    pb::util::Status ResolveEnumType(const std::string &url, pb::Enum *type) override { return base->ResolveEnumType(url, type); }

    pb::util::Status ResolveMessageType(const std::string &url, pb::Type *type) override {
        pb::util::Status status = base->ResolveMessageType(type_url(url.substr(url.rfind('/') + 1)), type);
        if (!status.ok()) return status;
        std::vector<const pb::FieldDescriptor *> extensions;
        pool.FindAllExtensions(pool.FindMessageTypeByName(type->name()), &extensions);
        for (const pb::FieldDescriptor *extension : extensions) {
            pb::Field &field = *type->add_fields();
            field.set_name("[" + extension->full_name() + "]");
            field.set_json_name(field.name());
            field.set_number(extension->number());
            field.set_kind(pb::Field::Kind(extension->type()));
            field.set_cardinality(pb::Field::Cardinality(extension->label()));
            if (extension->message_type()) field.set_type_url(type_url(extension->message_type()->full_name()));
            if (extension->enum_type()) field.set_type_url(type_url(extension->enum_type()->full_name()));
        }
        for (pb::Field &field : *type->mutable_fields()) {
            if (field.kind() == pb::Field::TYPE_GROUP) field.set_kind(pb::Field::TYPE_MESSAGE);
        }
        return status;
    }

private:
    const pb::DescriptorPool &pool;
    std::unique_ptr<pb::util::TypeResolver> base;
};

void require(const pb::util::Status &status) {
    if (!status.ok()) throw std::runtime_error(std::string(status.message()));
}

}  // namespace

void nt_proto_result_free(nt_proto_result result) { delete[] result.bytes; }

nt_proto_result nt_proto_parse(const uint8_t *text, size_t size, size_t depth_max, size_t work_max) {
    return guarded([&] { return parse(tokenize(text, size, TokenLimits(depth_max, work_max))); });
}

nt_proto_result nt_proto_unescape(const uint8_t *literal, size_t size) {
    return guarded([&] {
        std::string bytes;
        pb::io::Tokenizer::ParseString(as_string(literal, size), &bytes);
        return bytes;
    });
}

nt_proto_result nt_proto_well_known_file(const char *name) {
    return guarded([&] {
        const pb::FileDescriptor *file = pb::DescriptorPool::generated_pool()->FindFileByName(name);
        if (!file) throw std::runtime_error(std::string("libprotobuf does not contain ") + name);
        pb::FileDescriptorProto proto;
        file->CopyTo(&proto);
        return proto.SerializeAsString();
    });
}

nt_proto_pool *nt_proto_pool_new(void) { return new nt_proto_pool; }

void nt_proto_pool_free(nt_proto_pool *pool) { delete pool; }

nt_proto_result nt_proto_pool_add(nt_proto_pool *pool, const uint8_t *file, size_t size) {
    return guarded([&] {
        pb::FileDescriptorProto proto;
        if (!proto.ParseFromArray(file, int(size))) throw std::runtime_error("The file descriptor is malformed.");
        pb::DynamicMessageFactory factory;
        const pb::FileDescriptor *meta_file = pool->files.FindFileByName("confluent/meta.proto");
        std::unique_ptr<pb::Message> meta(meta_file ? factory.GetPrototype(meta_file->FindMessageTypeByName("Meta"))->New() : nullptr);
        prepare_for_linking(proto, meta.get());
        LinkErrors errors;
        const pb::FileDescriptor *linked = pool->files.BuildFileCollectingErrors(proto, &errors);
        if (!linked) throw std::runtime_error(errors.first);
        proto.Clear();
        linked->CopyTo(&proto);
        return proto.SerializeAsString();
    });
}

nt_proto_result nt_proto_to_json(const nt_proto_pool *pool, const char *type, const uint8_t *message, size_t size) {
    return guarded([&] {
        JSONTypes types(pool->files);
        std::string json;
        require(pb::util::BinaryToJsonString(&types, type_url(type), as_string(message, size), &json));
        return json;
    });
}

nt_proto_result nt_proto_from_json(const nt_proto_pool *pool, const char *type, const uint8_t *json, size_t size) {
    return guarded([&] {
        JSONTypes types(pool->files);
        std::string message;
        require(pb::util::JsonToBinaryString(&types, type_url(type), as_string(json, size), &message));
        return message;
    });
}
