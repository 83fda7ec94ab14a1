import Vocabulary

/// The users that a request names. Each gets one result, in the order of first mention.
struct NamedUsers {
    let all: [(user: String, isRepeated: Bool)]

    init(_ names: [String]) {
        var users: [(user: String, isRepeated: Bool)] = []
        var positions: [ExactText: Int] = [:]
        for name in names {
            if let position = positions[name] {
                users[position].isRepeated = true
            } else {
                positions[name] = users.count
                users.append((name, false))
            }
        }
        all = users
    }
}
