import BrokerRuntime
import CommitLog
package import Consensus
import Ports
import Vocabulary

/// Entries and snapshots on their way: from the leader here, and from here to others.
extension LogReplica {
    // MARK: - What comes from others

    /// A message of another replica's, with the bytes that belong to it.
    /// - Returns: what is wrong with it, if anything is.
    package func received(_ message: RaftMessage, _ payload: [UInt8], from key: ReplicaKey) -> String? {
        if let flaw = message.flaw { return flaw }
        checkStorage(against: message, from: key)
        var message = message
        switch message.body {
        case .append(let append):
            if append.end > append.previous.end, turn.now.instant < fullUntil {
                message = RaftMessage(term: message.term, .append(append.withoutEntries))
            } else {
                inHand = InHand(from: append.previous.end, end: append.end, bytes: payload)
            }
        case .snapshotChunk(let chunk):
            guard payload.count == chunk.count else { return "the snapshot chunk has the wrong size" }
            inHand = InHand(from: 0, end: 0, bytes: payload)
        default: guard payload.isEmpty else { return "unexpected payload after the message" }
        }
        step(.received(message, from: key))
        inHand = nil
        return nil
    }

    func appendReceived(from: Offset, end: Offset) {
        guard let inHand, inHand.from <= from, inHand.end >= end else {
            invariantFailed("entries \(from) to \(end) were not received")
        }
        do {
            let bytes = try inHand.bytes(from: from, end: end)
            for entry in try log.appendReceived(bytes, end: end, now: turn.now.timestamp) { pending.append(entry) }
        } catch let error as UpgradeNeeded {
            stop("\(error)")
        } catch let error as LogError {
            appendFailed(error)
        } catch {
            appendFailed(.unfitting("\(error)"))
        }
    }

    private func appendFailed(_ error: LogError) {
        switch error {
        case .disk(let error) where error.isResourceShortage:
            turn.log(.error, "Cannot append to the metadata log: out of disk space or file descriptors. Retrying.", [("reason", "\(error)")])
            fullUntil = turn.now.instant.adding(milliseconds: Self.fullMs)
        case .unfitting(let why):
            turn.log(.error, "Received invalid metadata log entries from the leader; fetching them again.", [("reason", why)])
        default: return fail("\(error)")
        }
        mustRestart = true
    }

    // MARK: - What goes to others

    /// How many bytes of entries go in one message, about.
    private static var appendBytesMax: Int { 256 << 10 }

    /// The next entries or piece of a snapshot for that replica; nil when there is nothing for now, or it cannot be read.
    package func nextMessage(to key: ReplicaKey) -> (RaftMessage, payload: [UInt8])? {
        guard failure == nil else { return nil }
        var unread: (offset: Offset, error: LogError)?
        let outgoing = nextAppend(to: key) { from in
            do throws(LogError) {
                return try log.end(from: from, bytesMax: Self.appendBytesMax)
            } catch {
                unread = (from, error)
                return from
            }
        }
        switch outgoing {
        case nil: break
        case .append(let message):
            guard case .append(let append) = message.body else { invariantFailed("expected an append message: \(message)") }
            do throws(LogError) {
                return (message, payload: try log.read(from: append.previous.end, end: append.end))
            } catch {
                unread = (append.previous.end, error)
            }
        case .snapshotChunk(let message):
            guard case .snapshotChunk(let chunk) = message.body else { invariantFailed("expected a snapshot chunk: \(message)") }
            return snapshotBytes(chunk, to: key).map { (message, payload: $0) }
        }
        if let unread { unreadable(unread.offset, unread.error) }
        return nil
    }
}

/// What came with a message of Raft's: entries, or a piece of a snapshot.
struct InHand {
    /// Of entries: where they begin.
    let from: Offset
    let end: Offset
    let bytes: [UInt8]

    /// The batches `from..<end` of those in hand.
    func bytes(from: Offset, end: Offset) throws(QuorumError) -> [UInt8] {
        if from == self.from, end == self.end { return bytes }
        guard let cut = try? LoggedEntry.range(of: bytes, from: from, end: end) else {
            throw QuorumError("offset \(from) or \(end) is not at a batch boundary")
        }
        return Array(bytes[cut])
    }
}

extension Append {
    /// The leader's word without its entries, for a replica that cannot take them just now.
    fileprivate var withoutEntries: Append {
        Append(
            previous: previous, end: previous.end, runs: [], committed: min(committed, previous.end),
            round: round)
    }
}
