import Partitions
package import Quorum
package import Requests

/// An API, and the loop that executes it. Every data loop receives and routes it.
package struct API {
    let served: ServedAPI
    let onDataLoop: (DataServices) -> Void
    private(set) var onControlLoop: ((ControlServices, LocalHandlers) -> Void)?
    private(set) var onQuorumLoop: ((QuorumMember, LocalHandlers) -> Void)?

    package static func inPlace<Handler: InPlaceHandler>(_ make: @escaping (DataServices) -> Handler) -> API {
        API(served: ServedAPI(inPlace: Handler.self)) { $0.dispatcher.register(inPlace: make($0)) }
    }

    package static func data<Handler: APIHandler>(_ make: @escaping (DataServices) -> Handler) -> API {
        API(served: ServedAPI(Handler.self)) { $0.dispatcher.register(make($0)) }
    }

    package static func control<Handler: APIHandler>(_ make: @escaping (ControlServices) -> Handler) -> API {
        var api = API(served: ServedAPI(Handler.self)) { $0.dispatcher.register(Handler.self, on: .control) }
        api.onControlLoop = { $1.register(make($0)) }
        return api
    }

    package static func quorum<Handler: APIHandler>(_ make: @escaping (QuorumMember) -> Handler) -> API {
        var api = API(served: ServedAPI(Handler.self)) { $0.dispatcher.register(Handler.self, on: .quorum) }
        api.onQuorumLoop = { $1.register(make($0)) }
        return api
    }
}
