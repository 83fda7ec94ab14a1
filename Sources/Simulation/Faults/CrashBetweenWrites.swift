import SimulatedDisk

/// Crashes a broker in the middle of its next loop turn or background step that makes enough calls to one disk.
struct CrashBetweenWrites {
    let node: SimulatedNode
    let disk: SimulatedDisk
    /// So many calls take effect.
    let callCount: Int
    let crash: Fault

    /// - Returns: whether the step went too far, so that the crash is due. Its later calls have had no effect.
    func interrupts(_ step: () -> Void) -> Bool {
        let willGoDown = node.willGoDown
        // The checkers cannot read a stopped disk.
        node.willGoDown = { if !disk.hasStopped { disk.resume(); willGoDown?() } }
        disk.stop(after: callCount)
        step()
        node.willGoDown = willGoDown
        defer { disk.resume() }
        return disk.hasStopped
    }
}
