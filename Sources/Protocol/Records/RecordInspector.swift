package import Vocabulary

/// Checks the contents of a well-formed batch while its records are decompressed.
package protocol RecordInspector: AnyObject {
    /// - Returns: nil to admit the batch.
    func inspect(_ records: UnsafeRawBufferPointer, count: Int32, _ rules: SchemaValidation)
        -> ProduceVerdict?
}
