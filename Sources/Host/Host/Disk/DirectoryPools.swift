import BrokerRuntime
import Partitions
import Platform
import Ports
import Vocabulary

/// The threads for work off the loops. Each log directory has its own, so that a hung disk cannot use up those of
/// another.
struct DirectoryPools: Sendable {
    private struct Pools {
        let appends: WorkPool
        let maintenance: WorkPool
        let pages: PagePool = PagePool("pages")
        /// A saturated disk blocks these threads, and reads must not queue behind them.
        let writeback: PagePool = PagePool("writeback")
    }

    private let shared: Pools
    private let schemas: WorkPool
    private let byDisk: [ObjectIdentifier: Pools]

    init(disks: [any Disk], dataLoops: Int, done: @escaping @Sendable (WorkRequest) -> Void) {
        func makePools() -> Pools {
            Pools(
                appends: WorkPool(
                    name: "append", isBackground: false,
                    threadsMax: dataLoops * WorkPlace.appendsPerLoopMax,
                    done: done),
                maintenance: WorkPool(done: done))
        }
        shared = makePools()
        // One record or schema cannot be interrupted, so even a small machine has threads for others to pass it.
        schemas = WorkPool(name: "schemas", threadsMax: 8, done: done)
        byDisk = Dictionary(disks.map { (ObjectIdentifier($0), makePools()) }) { first, _ in first }
        shared.maintenance.startThread()
        for pools in byDisk.values {
            pools.appends.startThread()
            pools.maintenance.startThread()
            pools.pages.startThread()
        }
    }

    private subscript(disk: any Disk) -> Pools { byDisk[ObjectIdentifier(disk)] ?? shared }

    func run(_ request: WorkRequest) {
        switch request.place {
        case .shared: shared.maintenance.submit(request)
        case .validation: schemas.submit(request)
        case .maintenance(let disk): self[disk.disk].maintenance.submit(request)
        case .appends(let disk): self[disk.disk].appends.submit(request)
        }
    }

    func move(_ request: PageRequest) {
        let pools = self[request.disk]
        (request.direction == .read ? pools.pages : pools.writeback).submit(request)
    }

    /// - Returns: whether all threads have ended by then.
    func stop(by deadline: Instant) -> Bool {
        schemas.stop(by: deadline)
            && ([shared] + byDisk.values).allSatisfy {
                $0.pages.stop(by: deadline) && $0.writeback.stop(by: deadline)
                    && $0.appends.stop(by: deadline)
                    && $0.maintenance.stop(by: deadline)
            }
    }
}
