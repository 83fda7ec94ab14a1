import MetadataLog

/// Holds an `ActiveController` while this node leads the quorum.
package final class Leadership {
    let context: ControllerContext
    private(set) var controller: ActiveController?

    init(_ context: ControllerContext) { self.context = context }

    /// The controller, if it may decide. Nil as soon as Raft steps down, even before `leaderChanged`.
    package var serving: ActiveController? { isServing ? controller : nil }
    package var isServing: Bool { controller?.isServing ?? false }

    func leaderChanged() {
        if controller?.proposer.isLeading == false { controller.take()?.resign() }
        if controller == nil, context.replica.isLeading { controller = ActiveController(context) }
    }
}
