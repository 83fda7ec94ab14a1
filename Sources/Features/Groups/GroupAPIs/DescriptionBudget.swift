import Vocabulary
import Wire

/// Limits the size of a response that describes groups.
struct DescriptionBudget {
    /// For the groups beyond the limit. Clients ask for them again.
    static let error: ErrorCode = .coordinatorNotAvailable

    static let bytesMax: Int = 32 << 20

    private var bytesLeft: Int = bytesMax

    var isSpent: Bool { bytesLeft < 0 }

    mutating func charge<Description: Message>(_ description: Description, version: Int16) -> Description {
        bytesLeft -= description.size(version: version)
        return description
    }
}
