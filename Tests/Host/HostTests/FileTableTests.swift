import Ports
import Testing
import Vocabulary

@testable import Host

struct FileTableTests {
    @Test func `all ids of a file follow its renames and removal`() throws {
        var generator = SeededGenerator(seed: 1)
        var table = FileTable(descriptorsMax: 1000)
        var model: [(file: FileID, path: String)] = []
        var surplus: [Int32] = []
        for descriptor in 0..<500 as Range<Int32> {
            let paths = ["a/x", "a/y", "b/x"].shuffled(using: &generator)
            switch Int.random(in: 0..<16, using: &generator) {
            case 0:
                _ = table.forget(path: paths[0])
                model.removeAll { $0.path == paths[0] }
            case 1:
                _ = table.forget(below: "a")
                model.removeAll { $0.path.hasPrefix("a/") }
            case 2:
                _ = table.rename(paths[0], to: paths[1])
                model.removeAll { $0.path == paths[1] }
                model = model.map { ($0.file, $0.path == paths[0] ? paths[1] : $0.path) }
            case 3..<6 where !model.isEmpty:
                _ = table.forget(model.remove(at: Int.random(in: model.indices, using: &generator)).file)
            default:
                model.append(
                    (table.insert(path: paths[0], descriptor: descriptor, surplus: &surplus), paths[0]))
            }
            try #require(table.descriptorCount == model.count)
            try #require(model.allSatisfy { table.path(of: $0.file) == $0.path })
        }
    }

    @Test func `a descriptor that is pinned without the table is neither evicted nor closed`() {
        let pins = DescriptorPins()
        var table = FileTable(descriptorsMax: 8, pins: pins)
        var surplus: [Int32] = []
        let file = table.insert(path: "a/x", descriptor: 7, surplus: &surplus)
        #expect(pins.pinIfOpen(file) == 7)
        #expect(table.evict() == nil)
        #expect(table.forget(file) == nil)
        #expect(pins.pinIfOpen(file) == nil)
        #expect(pins.unpin(file, wrote: false, synced: false))
        #expect(table.recycle(file) == 7)

        let next = table.insert(path: "a/y", descriptor: 9, surplus: &surplus)
        #expect(
            next.slot == file.slot && pins.pinIfOpen(file) == nil,
            "an old id does not reach the slot's new file")
        #expect(table.evict() == 9)
        #expect(pins.pinIfOpen(next) == nil)
    }
}
