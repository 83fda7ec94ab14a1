/// A first-in, first-out queue with amortized constant-time operations.
@usableFromInline
package struct Queue<Element> {
    /// The oldest elements, in reverse order.
    @usableFromInline var front: [Element] = []
    @usableFromInline var back: [Element]

    @inlinable package init(_ elements: [Element] = []) { back = elements }

    @inlinable package var count: Int { front.count + back.count }
    @inlinable package var isEmpty: Bool { front.isEmpty && back.isEmpty }
    @inlinable package var first: Element? { front.last ?? back.first }
    /// A copy of the elements, oldest first.
    @inlinable package var elements: [Element] { front.reversed() + back }

    @inlinable package mutating func append(_ element: Element) { back.append(element) }

    @inlinable package mutating func popFirst() -> Element? {
        if front.isEmpty { while let newest = back.popLast() { front.append(newest) } }
        return front.popLast()
    }

    /// Removes the oldest element if it satisfies the condition.
    @inlinable package mutating func popFirst(if condition: (Element) -> Bool) -> Element? {
        first.map(condition) == true ? popFirst() : nil
    }
}
