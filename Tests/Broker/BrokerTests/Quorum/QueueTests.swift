import Testing
import Vocabulary

@testable import MetadataLog
@testable import Quorum

struct QueueTests {
    @Test func `a queue behaves like an array`() {
        var random = SeededGenerator(seed: 1)
        var model = [-2, -1]
        var queue = Queue(model)
        for number in 0..<2000 {
            switch Int.random(in: 0..<5, using: &random) {
            case 0, 1:
                queue.append(number)
                model.append(number)
            case 2:
                let isEven = model.first?.isMultiple(of: 2) == true
                #expect(queue.popFirst { $0.isMultiple(of: 2) } == (isEven ? model.removeFirst() : nil))
            default: #expect(queue.popFirst() == (model.isEmpty ? nil : model.removeFirst()))
            }
            #expect(queue.elements == model && queue.first == model.first)
            #expect(queue.count == model.count && queue.isEmpty == model.isEmpty)
        }
    }
}
