/// Names the cause and the remedy.
package struct SetupError: Error, CustomStringConvertible {
    package let description: String
    package let isUnreachable: Bool

    init(_ description: String, isUnreachable: Bool = false) {
        (self.description, self.isUnreachable) = (description, isUnreachable)
    }
}
