import Coordinators
import HashTreeCollections
import Metadata
import Vocabulary

/// Which topics the patterns of a group's members mean. A pattern can be made so that it takes milliseconds for each name: never on a loop.
package struct PatternLookUp: Sendable {
    let group: String
    let image: ClusterImage
    private var open: [ExactText]
    private var names: [ExactText]?
    private(set) var found: [ExactText: [ExactText]] = [:]
    private var openViews: [PatternView]
    /// The part of `found` that each member may describe.
    private(set) var visible: [PatternView: [ExactText]] = [:]
    private var lastVisible: [ExactText] = []

    private static let namesAtOnce = 50

    init(group: String, patterns: [ExactText], views: [PatternView], image: ClusterImage) {
        (self.group, open, openViews, self.image) = (group, patterns, views, image)
    }

    /// - Returns: whether there is more to do.
    package mutating func step() -> Bool {
        guard let text = open.last else { return filterForNextView() }
        // Internal topics are asked for by name only.
        if names == nil { names = image.topicIDs.keys.filter { !TopicName.isInternal($0.text) } }
        if let pattern = try? NamePattern(text.text) {
            found[text, default: []] += names!.suffix(Self.namesAtOnce).filter { pattern.matches($0.text) }
            names!.removeLast(min(Self.namesAtOnce, names!.count))
        } else {
            (found[text], names) = ([], [])
        }
        if names!.isEmpty {
            found[text]!.sort()
            open.removeLast()
            names = nil
        }
        return !open.isEmpty || !openViews.isEmpty
    }

    private mutating func filterForNextView() -> Bool {
        guard let view = openViews.popLast() else { return false }
        let acls = image.acls
        let names = (found[view.pattern] ?? []).filter { view.viewer.mayDescribe($0, acls) }
        // Most members see the same topics, and then share one array.
        if names != lastVisible { lastVisible = names }
        visible[view] = lastVisible
        return !openViews.isEmpty
    }
}
