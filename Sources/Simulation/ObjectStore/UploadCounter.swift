import Records

/// Limits how often one leader uploads the same batch.
struct UploadCounter {
    /// An upload is repeated when its manifest could not be recorded, which takes a timeout each time.
    static let limit: Int = 6

    /// Of segments.
    private(set) var count: Int = 0
    /// By directory and base offset. A log that moves counts its versions from the start, so only the last is kept.
    private var logs: [String: (version: [Int], counts: [Int64: Int])] = [:]

    /// - Parameter version: changes whenever a log has a reason to be uploaded again. Nil: any upload is allowed.
    mutating func add(_ segment: [UInt8], in directory: String, version: [Int]?) throws(Violation) {
        count += 1
        guard let version else { return }
        if logs[directory]?.version != version { logs[directory] = (version, [:]) }
        for header in SimulatedBucket.batches(in: segment) {
            logs[directory]?.counts[header.baseOffset, default: 0] += 1
            if logs[directory]?.counts[header.baseOffset] ?? 0 > Self.limit {
                throw Violation(
                    "a batch is uploaded a bounded number of times",
                    "offset \(header.baseOffset) of \(directory) was uploaded \(Self.limit + 1) times")
            }
        }
    }
}
