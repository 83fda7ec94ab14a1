package import HashTreeCollections
package import Vocabulary

extension TreeDictionary {
    /// Looks up a string by its bytes. Other modules cannot specialize this, so their hot paths pass `name.exact`.
    package subscript(name: String) -> Value? where Key == ExactText {
        get { self[ExactText(name)] }
        set { self[ExactText(name)] = newValue }
    }
}
