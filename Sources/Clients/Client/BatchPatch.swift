import Records
import Vocabulary

/// Fields of a finished batch that are set late, when it is sent; each write is followed by a new checksum.
package enum BatchPatch {
    /// An idempotent producer's fields (KIP-98). A batch's place in its partition's sequence is known only when it is first sent.
    package struct Stamp: Equatable, Sendable {
        let producerID: Int64
        let epoch: Int16
        let sequence: Int32

        package func write(to batch: UnsafeMutableRawBufferPointer) {
            batch.storeBytes(of: producerID.bigEndian, toByteOffset: 43, as: Int64.self)
            batch.storeBytes(of: epoch.bigEndian, toByteOffset: 51, as: Int16.self)
            batch.storeBytes(of: sequence.bigEndian, toByteOffset: 53, as: Int32.self)
            updateChecksum(of: batch)
        }
    }

    /// Changes fields that the checksum covers.
    package static func write(_ batch: inout [UInt8], _ change: (UnsafeMutableRawBufferPointer) -> Void) {
        invariant(batch.count >= BatchHeader.byteCount, "a batch of \(batch.count) bytes is shorter than its header")
        batch.withUnsafeMutableBytes { bytes in
            change(bytes)
            updateChecksum(of: bytes)
        }
    }

    private static func updateChecksum(of batch: UnsafeMutableRawBufferPointer) {
        let crc = crc32c(UnsafeRawBufferPointer(rebasing: batch[BatchHeader.checksummedFrom...]))
        batch.storeBytes(of: crc.bigEndian, toByteOffset: 17, as: UInt32.self)
    }

    /// `count` numbers after `sequence`; they go from 2^31 - 1 to 0.
    package static func advance(_ sequence: Int32, by count: Int32) -> Int32 { (sequence &+ count) & .max }
}
