package import Metadata
package import Vocabulary

/// What a data loop needs from the controller. The control loop forwards it.
package enum ControllerCall: LoopMessage {
    /// Creates topics with the default settings. The callback receives the errors by topic name.
    case createTopics([String], LoopCallback<[ExactText: ErrorCode]>)
    case command(MetadataCommand, LoopCallback<MetadataOutcome>)
}

/// Asks the quorum loop for an image with everything that was committed before. It is nil without a quorum.
package struct ImageRead: LoopMessage {
    package let callback: LoopCallback<ClusterImage?>

    package init(_ callback: LoopCallback<ClusterImage?>) { self.callback = callback }
}
