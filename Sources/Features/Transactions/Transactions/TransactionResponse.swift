package import Messages

/// The responses that may wait for the previous transaction of their id to complete.
package enum TransactionResponse: Sendable {
    case initProducerID(InitProducerIdResponse)
    case addPartitions(AddPartitionsToTxnResponse)
    case end(EndTxnResponse)
}
