// These methods shadow the standard library's in every file that imports Vocabulary, and give the same stable order.
// The compiler specializes the standard merge sort for each element type and predicate, which costs about an eighth
// of a module's optimization time. Here all callers share one sort over indices, at one indirect call per comparison.

extension Sequence {
    @inlinable
    package func sorted(by precedes: (Element, Element) -> Bool) -> [Element] {
        var elements = Array(self)
        elements.sort(by: precedes)
        return elements
    }
}

extension Sequence where Element: Comparable {
    @inlinable
    package func sorted() -> [Element] {
        var elements = Array(self)
        elements.sort()
        return elements
    }
}

extension Array where Element: Comparable {
    @inlinable
    package mutating func sort() { sort(by: <) }
}

extension Array {
    @inlinable
    @inline(never)
    package mutating func sort(by precedes: (Element, Element) -> Bool) {
        guard count > 1 else { return }
        withUnsafeMutableBufferPointer { buffer in
            let elements = buffer
            if let order = sortedIndices(count: elements.count, by: { precedes(elements[$0], elements[$1]) })
            {
                permute(elements, into: order)
            }
        }
    }
}

/// The indices `0..<count` in sorted order, or nil if they are in order already.
@usableFromInline
@inline(never)
func sortedIndices(count: Int, by precedes: (Int, Int) -> Bool) -> ContiguousArray<Int>? {
    guard (1..<count).contains(where: { precedes($0, $0 - 1) }) else { return nil }
    // ContiguousArray's `sort` is the standard library's.
    var indices = ContiguousArray(0..<count)
    indices.sort(by: precedes)
    return indices
}

/// Moves the element at `order[i]` to `i`, without copying elements.
@usableFromInline
@inline(never)
@_semantics("optimize.sil.specialize.generic.never")
func permute<Element>(_ elements: UnsafeMutableBufferPointer<Element>, into order: ContiguousArray<Int>) {
    guard let target = elements.baseAddress else { return }
    let original = UnsafeMutablePointer<Element>.allocate(capacity: elements.count)
    defer { original.deallocate() }
    original.moveInitialize(from: target, count: elements.count)
    for (index, source) in order.enumerated() { (target + index).initialize(to: (original + source).move()) }
}
