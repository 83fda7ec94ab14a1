package import HashTreeCollections

extension TreeDictionary {
    /// Like assigning through the subscript, for a table that seldom changes. All tables share this slower code,
    /// whereas the subscript compiles 20 kB for each pair of key and value types.
    @inline(never) @_semantics("optimize.sil.specialize.generic.never")
    package mutating func store(_ value: Value?, for key: Key) { self[key] = value }
}
