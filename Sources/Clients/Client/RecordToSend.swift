package import Vocabulary

/// One record on its way to a broker.
package struct RecordToSend: Equatable, Sendable {
    package struct Header: Equatable, Sendable {
        /// Brokers do not check that a header's key is UTF-8.
        package var keyBytes: [UInt8]
        package var value: [UInt8]?

        package var key: String { String(decoding: keyBytes, as: UTF8.self) }

        package init(key: String, value: [UInt8]?) { self.init(keyBytes: Array(key.utf8), value: value) }

        package init(keyBytes: [UInt8], value: [UInt8]?) {
            self.keyBytes = keyBytes
            self.value = value
        }
    }
    package var key: [UInt8]?
    package var value: [UInt8]?
    package var headers: [Header] = []
    package var timestamp: Timestamp
    /// nil: the partitioner chooses.
    package var partition: Int32?

    package init(key: [UInt8]? = nil, value: [UInt8]?, timestamp: Timestamp) {
        self.key = key
        self.value = value
        self.timestamp = timestamp
    }
}
