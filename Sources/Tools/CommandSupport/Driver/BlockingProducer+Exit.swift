import ArgumentParser
package import Client
import ClientRuntime
package import Records

extension BlockingProducer {
    package convenience init(
        _ connection: ConnectionOptions, clientID: String, batchBytes: Int, codec: Codec = .none
    )
        throws
    {
        self.init(
            cluster: try connection.settings(clientID: clientID), batchBytes: batchBytes, codec: codec,
            tls: try connection.config.load().kafkaTLS)
    }

    /// - Returns: the indexes of the records that are too large for the topic.
    /// - Throws: `ExitCode` after its line was printed.
    package func sendOrExit(_ records: [RecordToSend], to topic: String) throws -> [RefusedRecord] {
        do { return try send(records, to: topic) } catch {
            guard case .failed(let topic, let cause) = error else { throw ExitCode(130) }
            let message = "cannot produce to \(topic): \(cause.explained(needs: "write on the topic"))"
            if case .broker = cause { throw Failure.failed(message) }
            throw Failure.unavailable(message)
        }
    }
}
