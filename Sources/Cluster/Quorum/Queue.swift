/// A first-in, first-out queue with amortized constant-time operations.
struct Queue<Element> {
    /// The oldest elements, in reverse order.
    private var front: [Element] = []
    private var back: [Element]

    init(_ elements: [Element] = []) { back = elements }

    var count: Int { front.count + back.count }
    var isEmpty: Bool { front.isEmpty && back.isEmpty }
    var first: Element? { front.last ?? back.first }
    /// A copy of the elements, oldest first.
    var elements: [Element] { front.reversed() + back }

    mutating func append(_ element: Element) { back.append(element) }

    mutating func popFirst() -> Element? {
        if front.isEmpty { while let newest = back.popLast() { front.append(newest) } }
        return front.popLast()
    }

    /// Removes the oldest element if it satisfies the condition.
    mutating func popFirst(if condition: (Element) -> Bool) -> Element? {
        first.map(condition) == true ? popFirst() : nil
    }
}
