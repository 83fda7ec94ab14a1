/// Bytes that are none of the forms in which this program stores and sends what it decides.
@usableFromInline
package indirect enum FieldError: Error, Hashable, Sendable, CustomStringConvertible {
    /// Written by a later version of the program, or damaged.
    case unknownType(UInt64, at: Int)
    /// Written by a later version of the program.
    case unknownVersion(UInt64, at: Int)
    case truncated(at: Int)
    case malformed(at: Int, String)

    @usableFromInline
    package var description: String {
        switch self {
        case .unknownType(let type, let at):
            "unknown type \(type) at byte \(at): written by a newer release"
        case .unknownVersion(let version, let at):
            "unknown version \(version) at byte \(at): written by a newer release"
        case .truncated(let at): "truncated in the middle of a field at byte \(at)"
        case .malformed(let at, let why): "malformed at byte \(at): \(why)"
        }
    }
}
