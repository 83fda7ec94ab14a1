import Admin
import Client
import Messages
import Vocabulary

extension SurveyConnection {
    /// Asks the broker itself, because the metadata omits the topics that this user may not describe.
    /// - Returns: false if the broker is still handing over after that time, or does not respond.
    package func awaitHandovers(from id: Int32, withinMs: Int64) throws -> Bool {
        let deadline: Instant = currentTime.adding(milliseconds: withinMs)
        // A broker may apply the change a moment after the one that has shown it.
        var quietRounds: Int = 0
        while try refresh(topics: []).brokers[BrokerID(id)] != nil {
            let request = DescribeClusterRequest(includeStatistics: true)
            let response = try? callEach(request, to: [.broker(BrokerID(id))], withinMs: 1500)[0].get()
            let isQuiet: Bool =
                response?.errorCode == 0
                && response?.featureProblems.allSatisfy { $0.code != ClusterDiagnosis.handoverCode } == true
            quietRounds = isQuiet ? quietRounds + 1 : 0
            if quietRounds == 2 { break }
            if !isQuiet, currentTime >= deadline { return false }
            try pause()
        }
        return true
    }
}
