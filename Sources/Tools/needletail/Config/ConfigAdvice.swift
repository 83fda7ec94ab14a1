import Assembly
import Client
import ClientRuntime
import CommandSupport
import Configuration
import Vocabulary

/// Catches the slips that people make in configs.
enum ConfigAdvice {
    private static let durations: [String] = ["retention.ms", "segment.ms", "roll.ms", "compaction.lag.ms"]

    /// Adds what an unknown name may have meant to a broker's error message.
    static func explain(_ message: String?) -> String? {
        for catalogue in [ConfigCatalogue.topic, .broker, .group] {
            let prefix: String = "Unknown \(catalogue.kind) config name: "
            guard let message, message.hasPrefix(prefix) else { continue }
            return message + catalogue.suggestion(for: String(message.dropFirst(prefix.count)))
        }
        return message
    }

    /// A small number without a unit was probably meant as days or gigabytes.
    static func warnOfMissingUnits(in pairs: [ConfigPair]) {
        for pair in pairs where !pair.hadUnit {
            if pair.name.hasSuffix("retention.ms"), let seconds = Int(pair.value),
                seconds == 3600 || seconds > 0 && seconds % 86_400 == 0 && seconds % 1000 != 0
            {
                complain(
                    "warning: \(pair.name)=\(seconds) is in milliseconds, which makes \(seconds / 1000) s; for seconds, write \(seconds)s"
                )
            }
            guard let number = Int(pair.value), (2..<1000).contains(number) else { continue }
            if durations.contains(where: pair.name.hasSuffix) {
                complain(
                    "warning: \(pair.name)=\(number) means \(number) milliseconds; for days, write \(number)d"
                )
            } else if pair.name.hasSuffix("retention.bytes") {
                complain(
                    "warning: \(pair.name)=\(number) means \(number) bytes; for gigabytes, write \(number)GB")
            } else if ["max.message.bytes", "message.max.bytes", "bytes.per.second"].contains(
                where: pair.name.hasSuffix)
            {
                complain(
                    "warning: \(pair.name)=\(number) means \(number) bytes; for megabytes, write \(number)MB")
            }
        }
    }

    /// - Parameter replicaCount: is asked only if the pairs set the minimum ISR.
    static func warnOfMinimumISR(in pairs: [ConfigPair], of topic: String, replicaCount: () -> Int?) {
        guard
            let minimum = pairs.last(where: { $0.name == "min.insync.replicas" }).flatMap({ Int($0.value) }),
            let replicas = replicaCount(), (1..<max(1, minimum)).contains(replicas)
        else { return }
        complain(
            "warning: \(topic) has \(count(replicas, "replica")), so min.insync.replicas=\(minimum) acts as \(replicas), and writes with acks=all stop when one is out of sync"
        )
    }

    static func warnOfMinimumISR(in pairs: [ConfigPair], of topic: String, _ session: AdminSession) {
        warnOfMinimumISR(in: pairs, of: topic) {
            (try? session.refresh(topics: [topic]))?.topics[topic]?.partitions.map(\.replicas.count).min()
        }
    }
}
