/// A list that is filled and taken over and over. Two arrays take turns, so that neither is allocated again.
package struct WorkList<Element> {
    private static var keptCapacityMax: Int { 4096 }

    package private(set) var elements: [Element] = []
    private var taken: [Element] = []

    package init() {}

    package var isEmpty: Bool { elements.isEmpty }

    package mutating func append(_ element: Element) { elements.append(element) }

    /// The elements stay alive until the next `take` or `release`.
    package mutating func take() -> [Element] {
        release()
        swap(&elements, &taken)
        return taken
    }

    package mutating func release() {
        if !taken.isEmpty { taken.removeAll(keepingCapacity: taken.capacity <= Self.keptCapacityMax) }
    }
}
