package import Partitions
package import Vocabulary

/// A topic that runs here, or is coming up, or going away.
package final class RunningTopic {
    let name: String
    package let id: TopicID
    /// What its partitions here are configured with.
    package var config: TopicConfig
    /// By index, from 0 without gaps; nil where other brokers have the replicas, and where the log is still being made.
    package var partitions: [Partition?] = []
    /// Partitions whose logs are being made or opened, and in which log directory.
    var beingMade = [Int32: Int]()
    /// How much of what was ordered for it in the log directories is not done yet.
    var ordersLeft = 0
    /// As the data loops see it; nil while it comes up or goes away.
    var published: Topic?
    /// A partition took another's place since.
    var isStale = false

    init(name: String, id: TopicID, config: TopicConfig) {
        self.name = name
        self.id = id
        self.config = config
    }
}
