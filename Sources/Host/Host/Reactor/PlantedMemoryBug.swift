#if SANITIZED
    import Glibc

    /// Shows that a sanitizer sees the loops. It is only in the builds of the stages `tsan` and `asan`.
    enum PlantedMemoryBug {
        private static let isPlanted: Bool = getenv("NEEDLETAIL_PLANT_MEMORY_BUG") != nil
        private nonisolated(unsafe) static var turns: Int = 0

        /// All loops count their turns without a lock, through a buffer that they have freed.
        static func turnEnded() {
            guard isPlanted else { return }
            let buffer: UnsafeMutablePointer<Int> = .allocate(capacity: 8)
            buffer[7] = 1
            buffer.deallocate()
            turns &+= buffer[7]
        }
    }
#endif
