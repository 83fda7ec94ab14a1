import Shares

/// Collects the records of one response for one partition, in offset order.
struct TaskPicker {
    private var countMax: Int
    private var bytesLeft: Int
    private let room: PendingShareCall.Room
    private let rules: DeliveryRules
    private var selection: TaskSource.Selection = TaskSource.Selection()
    private var batch: TaskBatch?
    private var indexes: [Int] = []

    init(count: Int, room: PendingShareCall.Room, rules: DeliveryRules) {
        (countMax, bytesLeft, self.room, self.rules) = (count, room.bytes, room, rules)
    }

    var isEmpty: Bool { selection.offsets.isEmpty }

    /// - Returns: false if the response cannot take the record.
    mutating func add(_ source: TaskBatch, _ index: Int, entry: TaskEntry) -> Bool {
        let record = source.records[index]
        let isFirst = isEmpty && room.isEmpty
        if entry.deliveries > 0, let size = rules.responseSizeMax(with: entry, requested: room.records) {
            // A record that may crash its consumer does not travel with the records of other partitions.
            guard room.isEmpty, selection.offsets.count < size else { return false }
            countMax = min(countMax, size)
            selection.isExclusive = true
        }
        guard selection.offsets.count < countMax, isFirst || record.bytes.count <= bytesLeft else {
            return false
        }
        if isEmpty {
            selection.offsets.reserveCapacity(min(countMax, 512))
            selection.records.reserveCapacity(min(min(countMax, 512) * record.bytes.count + 1024, 120 << 10))
        }
        if source !== batch { flush(next: source) }
        indexes.append(index)
        selection.offsets.append(record.offset)
        bytesLeft -= record.bytes.count
        return true
    }

    private mutating func flush(next: TaskBatch?) {
        batch?.append(indexes, to: &selection.records)
        indexes.removeAll(keepingCapacity: true)
        (batch, bytesLeft) = (next, room.bytes - selection.records.count)
    }

    mutating func finish() -> TaskSource.Selection {
        flush(next: nil)
        return selection
    }
}
