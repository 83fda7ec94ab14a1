// Estimates for `ParsedSchema.reservedBytes`. Each covers one allocation, without what its elements refer to.

/// An object's header, and the allocator's.
private let overhead: Int = 48

extension String {
    package var heapBytes: Int { utf8.count <= 15 ? 0 : overhead + utf8.count }
}

extension Array {
    package var heapBytes: Int { capacity == 0 ? 0 : overhead + capacity * MemoryLayout<Element>.stride }
}

extension Dictionary {
    package var heapBytes: Int {
        capacity == 0 ? 0 : 2 * overhead + capacity * MemoryLayout<Element>.stride * 4 / 3
    }
}
