import Records
import Vocabulary

/// Limits how often one leader uploads the same batch.
struct UploadCounter {
    private struct Key: Hashable {
        let version: [Int]
        let directory: String
        let baseOffset: Int64
    }

    /// An upload is repeated when its manifest could not be recorded, which takes a timeout each time.
    static let limit: Int = 6

    /// Of segments.
    private(set) var count: Int = 0
    private var counts: [Key: Int] = [:]

    /// - Parameter version: changes whenever a log has a reason to be uploaded again. Nil: any upload is allowed.
    mutating func add(_ segment: [UInt8], in directory: String, version: [Int]?) throws(Violation) {
        count += 1
        guard let version else { return }
        for header in SimulatedBucket.batches(in: segment) {
            let key = Key(version: version, directory: directory, baseOffset: header.baseOffset)
            counts[key, default: 0] += 1
            if counts[key]! > Self.limit {
                throw Violation(
                    "a batch is uploaded a bounded number of times",
                    "offset \(header.baseOffset) of \(directory) was uploaded \(Self.limit + 1) times")
            }
        }
    }
}
