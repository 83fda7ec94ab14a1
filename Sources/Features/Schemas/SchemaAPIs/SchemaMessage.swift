import BrokerRuntime
import Partitions
import Requests

/// For the first data loop, which keeps the broker's copy of the registry current.
enum SchemaMessage: LoopMessage {
    case catchUp(LoopCallback<String?>)
    case write(SchemaWriter.Change)
}

extension LoopEnvironment {
    func post(toSchemas message: SchemaMessage) { post(Mail(message, to: LoopID(0))) }

    /// Calls back once `SharedSchemas` has every change that was acknowledged before, or with the reason why not.
    func catchUpSchemas(_ completion: @escaping (String?) -> Void) {
        post(toSchemas: .catchUp(LoopCallback(on: id, completion)))
    }
}
