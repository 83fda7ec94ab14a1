package import Vocabulary

/// The metadata quorum as one node sees it.
package struct QuorumGauges: Sendable {
    package struct Voter: Sendable {
        package let id: BrokerID
        package let lagRecords: Int64
        package let lagNanoseconds: Int64
        package let sinceContactNanoseconds: Int64

        package init(id: BrokerID, lagRecords: Int64, lagNanoseconds: Int64, sinceContactNanoseconds: Int64) {
            self.id = id
            self.lagRecords = lagRecords
            self.lagNanoseconds = lagNanoseconds
            self.sinceContactNanoseconds = sinceContactNanoseconds
        }
    }

    package var voterCount = 0
    package var isVoter = false
    package var epoch: Int32 = 0
    /// By id. Empty except on the leader, which alone knows the voters' progress.
    package var voters: [Voter] = []

    package init() {}
}
