import Metadata
import Vocabulary

/// A decision in the making: the records so far, and the image they lead to, so that what is asked later in a
/// command sees what was granted earlier in it.
///
/// It cannot be copied: a copy kept to go back to would copy all records with the next one added, for each item of a
/// command anew. `attempt` goes back at the cost of what it takes back.
struct Draft: ~Copyable {
    private(set) var image: ClusterImage
    private var added: [MetadataRecord] = []
    private var conclusion: [MetadataRecord] = []

    init(_ image: ClusterImage) { self.image = image }

    mutating func add(_ record: MetadataRecord) {
        image.apply(record)
        added.append(record)
    }

    /// Adds a record that the rest of the command does not read, and so leaves `image` as it is.
    mutating func addWithoutApplying(_ record: MetadataRecord) { added.append(record) }

    /// Applies a record now, and puts it behind all others: what follows from it is written before it, so that when only
    /// a part gets written, the command can be given again and does the rest. The two must commute.
    mutating func conclude(with record: MetadataRecord) {
        image.apply(record)
        conclusion.append(record)
    }

    /// Adds all that `body` adds, or nothing when it throws.
    mutating func attempt<Result>(
        _ body: (inout Draft) throws(MetadataError) -> Result
    ) throws(MetadataError) -> Result {
        let (image, addedCount, conclusionCount) = (self.image, added.count, conclusion.count)
        do throws(MetadataError) {
            return try body(&self)
        } catch {
            self.image = image
            added.removeSubrange(addedCount...)
            conclusion.removeSubrange(conclusionCount...)
            throw error
        }
    }

    var recordCount: Int { added.count + conclusion.count }
    var records: [MetadataRecord] { conclusion.isEmpty ? added : added + conclusion }
}
