/// A list that is filled and taken over and over. Two arrays take turns, so that neither is allocated again.
@usableFromInline
package struct WorkList<Element> {
    @inlinable static var keptCapacityMax: Int { 4096 }

    @usableFromInline package internal(set) var elements: [Element] = []
    @usableFromInline var taken: [Element] = []

    @inlinable package init() {}

    @inlinable package var isEmpty: Bool { elements.isEmpty }

    @inlinable package mutating func append(_ element: Element) { elements.append(element) }

    /// The elements stay alive until the next `take` or `release`.
    @inlinable package mutating func take() -> [Element] {
        release()
        swap(&elements, &taken)
        return taken
    }

    @inlinable package mutating func release() {
        if !taken.isEmpty { taken.removeAll(keepingCapacity: taken.capacity <= Self.keptCapacityMax) }
    }
}
