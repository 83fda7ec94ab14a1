import Vocabulary

// The structs inside outcomes, version 0. The rules of growth stand in `MetadataRecord+Codec.swift`.

extension MetadataError {
    func encode(to out: inout FieldWriter) {
        out.put(code.rawValue)
        out.put(message)
    }

    init(from input: inout FieldReader) throws(FieldError) {
        self.init(try input.choice(ErrorCode.self, "error code"), try input.string())
    }
}

extension CreatedTopic {
    func encode(to out: inout FieldWriter) {
        out.put(name)
        out.put(id)
        out.put(error) { $1.encode(to: &$0) }
        out.put(partitionCount)
        out.put(replicationFactor)
    }

    init(from input: inout FieldReader) throws(FieldError) {
        self.init(name: try input.string())
        id = try input.uuid()
        error = try input.optional(MetadataError.init(from:))
        partitionCount = try input.integer(Int32.self)
        replicationFactor = try input.integer(Int16.self)
    }
}

extension DeletedTopic {
    func encode(to out: inout FieldWriter) {
        out.put(name)
        out.put(id)
        out.put(error) { $1.encode(to: &$0) }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        self.init(
            name: try input.nullableString(), id: try input.uuid(),
            error: try input.optional(MetadataError.init(from:)))
    }
}

extension TopicResult {
    func encode(to out: inout FieldWriter) {
        out.put(topic)
        out.put(error) { $1.encode(to: &$0) }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        self.init(topic: try input.string(), error: try input.optional(MetadataError.init(from:)))
    }
}

extension ConfigResult {
    func encode(to out: inout FieldWriter) {
        resource.encode(to: &out)
        out.put(error) { $1.encode(to: &$0) }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        self.init(
            resource: try ConfigResource(from: &input), error: try input.optional(MetadataError.init(from:)))
    }
}

extension PartitionResult {
    func encode(to out: inout FieldWriter) {
        partition.encode(to: &out)
        out.put(error.rawValue)
        out.put(state) { $1.encode(to: &$0) }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        self.init(
            partition: try TopicIDPartition(from: &input),
            error: try input.choice(ErrorCode.self, "error code"),
            state: try input.optional(PartitionState.init(from:)))
    }
}

extension DirectoryResult {
    func encode(to out: inout FieldWriter) {
        partition.encode(to: &out)
        out.put(error.rawValue)
    }

    init(from input: inout FieldReader) throws(FieldError) {
        self.init(
            partition: try TopicIDPartition(from: &input),
            error: try input.choice(ErrorCode.self, "error code"))
    }
}

extension PartitionAnswer {
    func encode(to out: inout FieldWriter) {
        out.put(topic)
        out.put(partition)
        out.put(error) { $1.encode(to: &$0) }
    }

    init(from input: inout FieldReader) throws(FieldError) {
        self.init(
            topic: try input.string(), partition: try input.integer(Int32.self),
            error: try input.optional(MetadataError.init(from:)))
    }
}
