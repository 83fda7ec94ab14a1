import Foundation
import ObjectStores
import Platform
import Ports
import Testing

struct FileStoreTests {
    private let scratch: Scratch = Scratch()
    private let server: MockServer = MockServer(.hang)

    private func store(timeoutMs: Int = 30_000) throws -> PooledObjectStore {
        try makeStore(server, url: "file://\(scratch.path)", timeoutMs: timeoutMs)
    }

    @Test func keysCannotLeaveTheRoot() throws {
        let (store, root) = (try store(), "file://\(scratch.path)/root")
        #expect(store.failure(.put("a", []), at: root) == nil)
        symlink("..", scratch.path + "/root/link")
        for key in ["../x", "b/../../x", scratch.path + "/x", "", "b//x", "link/x", "a/x"] {
            #expect(store.failure(.put(key, []), at: root)?.reason == .refused)
        }
        #expect(store.failure(at: "file://relative")?.reason == .refused)
        #expect(try store(.list(prefix: "", after: nil)).keys == ["root/a"])
    }

    @Test func temporaryFilesAreHiddenAndRemovedWhenStale() throws {
        utimes(try scratch.write(".upload~old", ""), [timeval(), timeval()])
        try scratch.write(".upload~new", "")
        try store()(.put("a", []))
        #expect(try store()(.list(prefix: "", after: nil)).keys == ["a"])
        #expect(try scratch.contents() == [".upload~new", "a"])
    }

    @Test func writesSurviveTheConcurrentRemovalOfTheirDirectory() throws {
        let errors = Monitor<[ObjectError]>([])
        let threads = try (0..<3).map { index in
            let (store, key) = (try store(), "a/b/c/\(index)")
            return HostThread("writer") {
                for _ in 0..<100 {
                    let steps: [ObjectRequest.Operation] = [
                        .put(key, [1]), .get(key, nil), .delete([key]), .list(prefix: "", after: nil),
                    ]
                    let found = steps.compactMap { store.failure($0) }
                    errors.withLock { $0 += found }
                }
            }
        }
        for thread in threads { thread.join() }
        #expect(errors.withLock { $0 } == [])
        #expect(try scratch.contents() == [])
    }

    @Test func aHungSystemCallTimesOut() throws {
        mkfifo(scratch.path + "/key", 0o600)
        #expect(try store(timeoutMs: 100).failure()?.reason == .unavailable)
        close(open(scratch.path + "/key", O_RDWR))
    }
}
