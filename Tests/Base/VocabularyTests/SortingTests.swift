import Testing
import Vocabulary

struct SortingTests {
    private final class Item {
        let key: Int
        init(_ key: Int) { self.key = key }
    }

    @Test(arguments: [0, 1, 2, 3, 63, 64, 65, 500])
    func `sorting is stable for shuffled, ascending and descending keys`(count: Int) {
        for key: (Int) -> Int in [{ ($0 * $0 + 5 * $0 + 9) % 11 }, { $0 / 3 }, { (count - $0) / 3 }] {
            let items = (0..<count).map { Item(key($0)) }
            let expected = (0...count + 11).flatMap { key in items.filter { $0.key == key } }
            #expect(
                items.sorted { $0.key < $1.key }.map(ObjectIdentifier.init)
                    == expected.map(ObjectIdentifier.init))
            #expect(items.lazy.map(\.key).sorted() == expected.map(\.key))
        }
    }

    @Test func `sorting leaves other copies alone and leaks no element`() {
        var items = [Item(2), Item(1)]
        var copy = items
        items.sort { $0.key < $1.key }
        #expect(items.map(\.key) == [1, 2])
        #expect(copy.map(\.key) == [2, 1])
        copy = []
        let isUnique = isKnownUniquelyReferenced(&items[0])
        #expect(isUnique)
    }
}
