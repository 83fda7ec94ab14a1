extension Optional {
    /// Changes the value in place, starting from `initial` if there is none.
    ///
    /// Replaces `TreeDictionary`'s defaulted subscript, which compiles a second insertion path for each value type.
    mutating func modify(default initial: @autoclosure () -> Wrapped, _ body: (inout Wrapped) -> Void) {
        var value = take() ?? initial()
        body(&value)
        self = value
    }
}
