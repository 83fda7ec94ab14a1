// Runs libprotobuf's parser, which has no limits of its own on recursion, time or memory.
#pragma once

#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <set>
#include <stdexcept>

namespace {

namespace pb = google::protobuf;
using Token = pb::io::Tokenizer::Token;

[[noreturn]] void fail_at(int line, int column, const std::string &reason) {
    throw std::runtime_error("line " + std::to_string(line + 1) + ", column " + std::to_string(column + 1) + ": " + reason);
}

[[noreturn]] void fail_at(const Token &token, const std::string &reason) { fail_at(token.line, token.column, reason); }

/// Stops at the first error, because the parser's error recovery can recurse deeper than the braces nest.
class SyntaxErrors : public pb::io::ErrorCollector {
public:
    /// With `tokens`, a line number is an index into them.
    explicit SyntaxErrors(const std::vector<Token> *tokens = nullptr) : tokens(tokens) {}

    void AddError(int line, int column, const std::string &reason) override {
        if (!tokens) fail_at(line, column, reason);
        fail_at(tokens->at(std::min(size_t(line), tokens->size() - 1)), reason);
    }

private:
    const std::vector<Token> *tokens;
};

class TokenLimits {
public:
    TokenLimits(size_t depth_max, size_t work_max) : depth_max(depth_max), work_max(work_max) {}

    void check(const Token &token, const std::string &previous) {
        char symbol = token.text[0], before = previous.empty() ? ';' : previous[0];
        if (before == ';' || before == '{' || before == '}') keyword = token.text;
        if (blocks.size() == 1 && keyword == "edition") {
            fail_at(token, "Protobuf editions are not supported. Use syntax \"proto2\" or \"proto3\".");
        }
        bool continues_name = symbol == '.' || before == '.';
        if (!continues_name) name_bytes = 0;
        if (token.type != pb::io::Tokenizer::TYPE_STRING) name_bytes += token.text.size();
        if (name_bytes > 1024) fail_at(token, "The name is too long.");

        if (!continues_name || brackets > 0 || keyword == "option") work += 7 + blocks.size();
        charge_range_options(token);
        if (work > work_max) fail_at(token, "The file has too many declarations. Split it into several files.");

        // The parser needs cubic time to name the synthetic oneofs of optional fields that share a name.
        if (symbol == '=' && keyword == "optional") {
            if (!blocks.back().optional_fields.insert(previous).second) fail_at(token, "\"" + previous + "\" is already defined.");
            keyword.clear();
        }
        check_nesting(token);
    }

private:
    struct Block {
        char closer;
        std::set<std::string> optional_fields;
    };

    /// The parser copies the options of an `extensions` statement to each of its ranges.
    void charge_range_options(const Token &token) {
        if (brackets > 0) work += copies * (7 + blocks.size() + token.text.size());
        else if (keyword != "extensions") copies = 0;
        else if (token.text[0] == ',') copies++;
    }

    void check_nesting(const Token &token) {
        char symbol = token.text[0];
        if (symbol == '{' || symbol == '<' || symbol == '[') {
            if (blocks.size() > depth_max) fail_at(token, "The text is nested more than " + std::to_string(depth_max) + " levels deep.");
            blocks.push_back({symbol == '{' ? '}' : symbol == '<' ? '>' : ']', {}});
            brackets += symbol == '[';
        } else if (symbol == '}' || symbol == '>' || symbol == ']') {
            if (blocks.back().closer != symbol) fail_at(token, "Unmatched \"" + token.text + "\".");
            blocks.pop_back();
            brackets -= symbol == ']';
        }
    }

    const size_t depth_max, work_max;
    size_t work = 0, name_bytes = 0, brackets = 0, copies = 0;
    /// The first token of the current statement.
    std::string keyword;
    std::vector<Block> blocks = std::vector<Block>(1);
};

std::vector<Token> tokenize(const uint8_t *text, size_t size, TokenLimits limits) {
    pb::io::ArrayInputStream input(text, int(size));
    SyntaxErrors errors;
    pb::io::Tokenizer tokenizer(&input, &errors);
    std::vector<Token> tokens;
    while (tokenizer.Next()) {
        limits.check(tokenizer.current(), tokenizer.previous().text);
        tokens.push_back(tokenizer.current());
    }
    return tokens;
}

/// True for options, defaults, ranges, reserved names and the first field of a block: a descriptor loses their layout.
bool affects_layout(const pb::SourceCodeInfo::Location &location, const std::vector<Token> &tokens) {
    int length = location.path_size(), start = location.span(0);
    if (length >= 2 && location.path(length - 2) == pb::FileOptions::kUninterpretedOptionFieldNumber) return true;
    if (start < 2) return false;
    if (length % 2 == 1) return tokens.at(start - 2).text == "default";
    const std::string &previous = tokens.at(start - 1).text;
    return previous == "reserved" || previous == "extensions" || previous == "," || previous == "{";
}

/// One token per line. Confluent accepts a list as an option's value, which libprotobuf takes only inside braces.
std::string parser_input(const std::vector<Token> &tokens) {
    std::string lines;
    size_t list_depth = 0;
    for (size_t index = 0; index < tokens.size(); index++) {
        const std::string &text = tokens[index].text;
        bool opens_list = text == "[" && (list_depth > 0 || (index > 0 && tokens[index - 1].text == "="));
        if (opens_list && list_depth++ == 0) lines += '{';
        lines += text;
        if (text == "]" && list_depth > 0 && --list_depth == 0) lines += '}';
        lines += '\n';
    }
    return lines;
}

std::string parse(const std::vector<Token> &tokens) {
    std::string lines = parser_input(tokens);
    pb::io::ArrayInputStream input(lines.data(), int(lines.size()));
    SyntaxErrors errors(&tokens);
    pb::io::Tokenizer tokenizer(&input, &errors);
    pb::compiler::Parser parser;
    parser.RecordErrorsTo(&errors);
    pb::FileDescriptorProto file;
    if (!parser.Parse(&tokenizer, &file)) throw std::runtime_error("The text is not a .proto file.");

    pb::SourceCodeInfo all;
    all.Swap(file.mutable_source_code_info());
    for (auto &location : *all.mutable_location()) {
        if (affects_layout(location, tokens)) file.mutable_source_code_info()->add_location()->Swap(&location);
    }
    pb::UnknownFieldSet fields;
    fields.AddLengthDelimited(1, file.SerializePartialAsString());
    std::string &spelled = *fields.AddLengthDelimited(2);
    for (const Token &token : tokens) spelled.append(token.text).push_back('\n');
    std::string output;
    fields.SerializeToString(&output);
    return output;
}

}  // namespace
