/// Exported by the concurrency runtime, whose public API shows the id only in descriptions.
@_silgen_name("swift_task_getJobTaskId")
private func runtimeID(ofTask task: UnsafeRawPointer) -> UInt64

/// Unique in the process, and 0 outside a task.
///
/// A task cannot stand for itself: that of an `async let` is freed with its scope, whatever still refers to it, and a
/// later task can get its address.
func currentTaskID() -> UInt64 {
    withUnsafeCurrentTask { task in
        // A task is one reference.
        withUnsafeBytes(of: task) { $0.load(as: UnsafeRawPointer?.self) }.map(runtimeID(ofTask:)) ?? 0
    }
}
