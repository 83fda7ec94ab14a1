import Dispatch
import Foundation
import Testing

@testable import Partitions

extension Partition {
    /// Runs `body` while another thread holds the files lock, as a hung write does.
    ///
    /// A body that waits for the lock fails after a timeout.
    func duringHungWrite(_ body: () throws -> Void) rethrows {
        let locked = DispatchSemaphore(value: 0)
        let resume = DispatchSemaphore(value: 0)
        let unlocked = DispatchSemaphore(value: 0)
        Thread.detachNewThread {
            self.withFiles { _ in
                locked.signal()
                _ = resume.wait(timeout: .now() + 30)
            }
            unlocked.signal()
        }
        locked.wait()
        defer {
            let isStillHeld = tryFiles { _ in true } == nil
            #expect(isStillHeld, "the test waited for the hung write")
            resume.signal()
            unlocked.wait()
        }
        try body()
    }
}
