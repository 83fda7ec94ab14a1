import Vocabulary

/// What a node tells every voter about itself, twice a second. A new controller therefore needs no time to learn it.
struct HealthReport: Equatable {
    /// A log directory whose fsyncs hang or are slow. The controller decides whether that is unusual.
    struct Directory: Equatable {
        let id: UUID128
        let path: String
        /// For how long no fsync has completed. 0 below the threshold.
        var hungMs: Int64 = 0
        /// What even the fastest fsyncs have taken for several seconds. 0 below the threshold.
        var slowMs: Int64 = 0
        var blocksMetadata: Bool = false
    }

    var directories: [Directory] = []
    /// The usual and the longest duration of the node's recent fsyncs, as a baseline for the other nodes'.
    /// The first is -1 if there were none.
    var usualFsyncMs: Int64 = -1
    var longestFsyncMs: Int64 = 0
    var unreachable: [BrokerID] = []
    var clockErrorMs: Int64 = 0
    var isStalled: Bool = false
    /// How many nodes report to this one.
    var reportingNodes: Int32 = 0

    var hasFault: Bool { !directories.isEmpty || !unreachable.isEmpty || clockErrorMs != 0 || isStalled }
}

extension HealthReport {
    func encode(to out: inout FieldWriter) {
        out.put(directories) { out, directory in
            out.put(directory.id)
            out.put(directory.path)
            out.put(zigzag: directory.hungMs)
            out.put(zigzag: directory.slowMs)
            out.put(directory.blocksMetadata)
        }
        out.put(zigzag: usualFsyncMs)
        out.put(zigzag: longestFsyncMs)
        out.put(unreachable)
        out.put(zigzag: clockErrorMs)
        out.put(isStalled)
        out.put(zigzag: reportingNodes)
    }

    init(from input: inout FieldReader) throws(FieldError) {
        directories = try input.array(itemBytesMin: 20) { input throws(FieldError) in
            Directory(
                id: try input.uuid(), path: try input.string(), hungMs: try input.zigzag64(),
                slowMs: try input.zigzag64(), blocksMetadata: try input.boolean())
        }
        usualFsyncMs = try input.zigzag64()
        longestFsyncMs = try input.zigzag64()
        unreachable = try input.brokers()
        clockErrorMs = try input.zigzag64()
        isStalled = try input.boolean()
        reportingNodes = try input.zigzag32()
    }
}
