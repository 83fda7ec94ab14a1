/// An object's identity as a dictionary key on a hot path. Clients cannot choose addresses, so it needs no SipHash.
@usableFromInline
package struct ObjectKey: Hashable {
    @usableFromInline let address: UInt

    @inlinable package init(_ object: some AnyObject) { address = UInt(bitPattern: ObjectIdentifier(object)) }

    @inlinable package static func == (left: Self, right: Self) -> Bool { left.address == right.address }

    /// `Dictionary` and `Set` call this instead of `hash(into:)`.
    @inlinable package func _rawHashValue(seed: Int) -> Int {
        let product = (address ^ UInt(bitPattern: seed)).multipliedFullWidth(by: 0x9E37_79B9_7F4A_7C15)
        return Int(bitPattern: product.high ^ product.low)
    }
}
