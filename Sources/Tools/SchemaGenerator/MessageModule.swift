/// The modules that hold generated files. Their directories are siblings.
package enum MessageModule: String, CaseIterable, Sendable {
    case messages = "Messages"
    case testSupport = "MessageTestSupport"
}
