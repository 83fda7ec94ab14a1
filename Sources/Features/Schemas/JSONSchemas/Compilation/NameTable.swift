import JSONValues
import SchemaModel
import Vocabulary

/// A dictionary that is searched with a payload's bytes. It is sorted, so colliding names cannot make it slow.
struct NameTable<Element: Sendable>: Sendable {
    private var names: [UInt8] = []
    private var entries: [(fingerprint: UInt32, name: Range<Int>, element: Element)] = []

    init(_ elements: [ExactText: Element]) {
        let sorted = elements.map { name, element in
            (
                key: (
                    Array(name.text.utf8).withUnsafeBytes { BorrowedText($0).fingerprint },
                    name.text.utf8.count, name
                ), element: element
            )
        }.sorted { $0.key < $1.key }
        entries.reserveCapacity(sorted.count)
        for ((fingerprint, count, name), element) in sorted {
            entries.append((fingerprint, names.count..<names.count + count, element))
            names += name.text.utf8
        }
    }

    var elements: [Element] { entries.map(\.element) }
    var reservedBytes: Int { names.heapBytes + entries.heapBytes }

    subscript(bytes: UnsafeRawBufferPointer) -> Element? {
        let name = BorrowedText(bytes)
        let fingerprint = name.fingerprint
        var (low, high) = (0, entries.count)
        while low < high {
            let middle = (low + high) / 2
            let entry = entries[middle]
            var order = Int(fingerprint) - Int(entry.fingerprint)
            if order == 0 {
                order = names.withUnsafeBytes {
                    name.compare(to: BorrowedText(UnsafeRawBufferPointer(rebasing: $0[entry.name])))
                }
            }
            if order == 0 { return entry.element }
            if order < 0 { high = middle } else { low = middle + 1 }
        }
        return nil
    }
}
