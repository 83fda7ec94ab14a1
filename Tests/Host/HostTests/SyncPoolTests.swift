import Dispatch
import Platform
import Ports
import SimulatedDisk
import Synchronization
import Testing
import Vocabulary

@testable import Host

@Suite struct SyncPoolTests {
    @Test func `everyone who asks is answered, and who asks while a target is synced shares the next sync`()
        throws
    {
        let directory = TemporaryDirectory()
        let (disk, held) = try holdingSyncs(PosixDisk(directory.path))
        let files = try (0..<5).map { try disk.open("\($0)", .create) }
        let calls = Atomic(0)
        let pool = SyncPool<Int>(disk: disk) { _, _, _ in calls.add(1, ordering: .relaxed) }
        let answers = try answers(of: 500) { index, done in
            pool.sync([.file(files[index % 5]), .directory("")], owner: index, done: done)
            if index == 499 { held.leave() }
        }
        #expect(answers.map(\.owner).sorted() == Array(0..<500))
        #expect(answers.allSatisfy { $0.error == nil })
        // Six targets: each is synced for those who asked before its sync began, and once for all the others.
        #expect((6...12).contains(calls.load(ordering: .relaxed)))
        pool.stop(by: .distantFuture)
    }

    @Test func `hundreds of files are synced by one call`() throws {
        let directory = TemporaryDirectory()
        let disk = try PosixDisk(directory.path)
        let files = try (0..<1000).map { try disk.open("\($0)", .create) }
        let calls = Atomic(0)
        let pool = SyncPool<Int>(disk: disk, threadsMax: 1) { _, _, _ in calls.add(1, ordering: .relaxed) }
        let answers = try answers(of: 2) { index, done in
            pool.sync(
                index == 0 ? files.map { .file($0) } : [.file(files[7]), .file(files[7])], owner: index,
                done: done)
        }
        #expect(answers.count == 2)
        #expect(calls.load(ordering: .relaxed) < 20)
        pool.stop(by: .distantFuture)
    }

    @Test func `a failed sync is told to all it was for, and nothing succeeds after it`() throws {
        let directory = TemporaryDirectory()
        let disk = try PosixDisk(directory.path)
        let file = try disk.open("file", .create)
        let pipe = try brokenFile(disk, directory)
        let pool = SyncPool<Int>(disk: disk)
        let failed = try answers(of: 1) { index, done in
            pool.sync([.file(pipe), .file(file)], owner: index, done: done)
        }
        #expect(failed[0].error != nil)
        let later = try answers(of: 3) { index, done in pool.sync([.file(file)], owner: index, done: done) }
        #expect(later.allSatisfy { $0.error?.reason == .offline })
        pool.stop(by: .distantFuture)
    }

    @Test func `a file removed meanwhile has nothing to be synced`() throws {
        let disk = SimulatedDisk()
        let file = try disk.open("file", .create)
        try disk.remove("file")
        let pool = SyncPool<Int>(disk: disk)
        let answers = try answers(of: 1) { index, done in pool.sync([.file(file)], owner: index, done: done)
        }
        #expect(answers[0].error == nil)
        pool.stop(by: .distantFuture)
    }

    @Test func `a drain waits for all that was asked before it, though others go on asking`() throws {
        let directory = TemporaryDirectory()
        let disk = try PosixDisk(directory.path)
        let files = try (0..<8).map { try disk.open("\($0)", .create) }
        let busy = try disk.open("busy", .create)
        let pool = SyncPool<Int>(disk: disk, threadsMax: 3)
        let endless = Endless(pool, busy)
        endless.ask()
        let told = Atomic(0)
        for round in 1...20 {
            for file in files + files {
                pool.sync([.file(file), .file(busy)], owner: 0) { _, _ in told.add(1, ordering: .relaxed) }
            }
            pool.drain(by: .distantFuture)
            #expect(told.load(ordering: .relaxed) == 16 * round)
        }
        endless.ends.store(true, ordering: .relaxed)
        pool.stop(by: .distantFuture)
    }

    @Test func `a disk that hangs is not waited for longer than wanted`() throws {
        let directory = TemporaryDirectory()
        let (disk, held) = try holdingSyncs(PosixDisk(directory.path))
        let file = try disk.open("file", .create)
        let pool = SyncPool<Int>(disk: disk)
        pool.sync([.file(file)], owner: 0) { _, _ in }
        #expect(!pool.drain(by: SystemClock.instant().adding(milliseconds: 20)))
        #expect(!pool.stop(by: SystemClock.instant().adding(milliseconds: 20)))
        held.leave()
        #expect(pool.stop(by: .distantFuture))
    }

    /// Syncs wait until the group is left, so that what is asked for meanwhile is known and not a matter of how fast the machine's
    /// disk is.
    private func holdingSyncs(_ disk: PosixDisk) -> (WatchedDisk<PosixDisk>, held: DispatchGroup) {
        let held = DispatchGroup()
        held.enter()
        let watched = WatchedDisk(disk)
        watched.watch { if $0 == .sync { held.wait() } }
        return (watched, held)
    }

    /// Asks again as soon as it is told.
    private final class Endless: Sendable {
        let ends = Atomic(false)
        private let pool: SyncPool<Int>
        private let file: FileID
        init(_ pool: SyncPool<Int>, _ file: FileID) {
            self.pool = pool
            self.file = file
        }

        func ask() {
            pool.sync([.file(file)], owner: 0) { [self] _, _ in
                if !ends.load(ordering: .relaxed) { ask() }
            }
        }
    }

    /// Asks so often, and waits for all answers.
    private func answers(
        of count: Int, ask: (Int, @escaping SyncPool<Int>.Done) -> Void
    ) throws -> [(owner: Int, error: DiskError?)] {
        let found = Mutex<[(owner: Int, error: DiskError?)]>([])
        let pending = DispatchGroup()
        for index in 0..<count {
            pending.enter()
            ask(index) { owner, error in
                found.withLock { $0.append((owner, error)) }
                pending.leave()
            }
        }
        try #require(pending.wait(timeout: .now() + 60) == .success)
        return found.withLock { $0 }
    }
}
