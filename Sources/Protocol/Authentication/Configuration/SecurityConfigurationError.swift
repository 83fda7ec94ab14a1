/// A JAAS configuration, mapping rule or key set that cannot be used. The message contains no secret.
package struct SecurityConfigurationError: Error, Equatable, CustomStringConvertible {
    package let description: String

    package init(_ description: String) { self.description = description }
}
