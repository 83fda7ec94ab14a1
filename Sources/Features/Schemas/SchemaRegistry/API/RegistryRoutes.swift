import JSONValues
import Schemas

/// Maps a method and path to its operation.
struct RegistryRoutes {
    private typealias Operation = @Sendable (RegistryCall, _ arguments: [String]) throws -> RegistryOutcome

    private struct Route {
        let method: String
        let pattern: [String]
        let run: Operation

        init(_ text: String, _ run: @escaping Operation) {
            let words = text.split { $0 == " " || $0 == "/" }.map(String.init)
            (method, pattern, self.run) = (words[0], Array(words[1...]), run)
        }
    }

    let call: RegistryCall
    let method: String
    let path: [String]

    func run() throws(RegistryError) -> RegistryOutcome {
        let matching = Self.all.lazy.filter { $0.pattern.elementsEqual(path) { $0 == "*" || $0 == $1 } }
        guard let route = matching.first(where: { $0.method == method }) else {
            throw matching.isEmpty ? .noRoute : .noMethod
        }
        do { return try route.run(call, zip(route.pattern, path).filter { $0.0 == "*" }.map(\.1)) } catch {
            throw error as? RegistryError ?? RegistryError(500, "\(error)")
        }
    }

    private static let all: [Route] =
        [
            Route("GET /schemas/ids/*") { try SchemaQueries($0, id: $1[0]).schema() },
            Route("GET /schemas/guids/*") { try SchemaQueries($0, guid: $1[0]).schema() },
            Route("GET /schemas/guids/*/ids") { try SchemaQueries($0, guid: $1[0]).ids() },
            Route("GET /schemas/ids/*/schema") { try SchemaQueries($0, id: $1[0]).text() },
            Route("GET /schemas/ids/*/subjects") { try SchemaQueries($0, id: $1[0]).subjects() },
            Route("GET /schemas/ids/*/versions") { try SchemaQueries($0, id: $1[0]).versions() },
            Route("GET /schemas/types") { _, _ in
                RegistryOutcome(.strings(SchemaFormat.allCases.map(\.rawValue)), isStable: true)
            },
            Route("GET /") { _, _ in RegistryOutcome([:], isStable: true) },
            Route("GET /v1/metadata/id") { call, _ in serverID(cluster: call.clusterID) },
            Route("GET /v1/metadata/version") { _, _ in
                // Tools choose their requests by it, so it is the release of Confluent whose API is served.
                RegistryOutcome(
                    ["version": .string("8.0.0"), "commitId": .string("needletail")], isStable: true)
            },
            Route("POST /needletail/import") { call, _ in try VersionImport(call).run() },
            Route("POST /needletail/import/*") { try VersionImport.adoptConfig($0, $1[0]) },
            Route("POST /needletail/skip-ids") { call, _ in try IDGap.leave(for: call) },
            // Needs no permission: a lookup by id tells any user whether it exists.
            Route("GET /needletail/ids") { call, _ in call.page(call.state.idNumbers.sorted()) { .of($0) } },
            Route("GET /schemas") { call, _ in Listings(call: call).schemas() },
            Route("GET /subjects") { call, _ in Listings(call: call).subjects() },
            Route("GET /contexts") { call, _ in Listings(call: call).contexts() },
            Route("GET /subjects/*/versions") { try SubjectQueries($0, $1[0]).versions() },
            Route("GET /subjects/*/metadata") { try SubjectQueries($0, $1[0]).latestWithMetadata() },
            Route("GET /subjects/*/versions/*") {
                call, names in
                try SubjectQueries(call, names[0]).inAnyContext { try $0.version(names[1], textOnly: false) }
            },
            Route("GET /subjects/*/versions/*/schema") {
                call, names in
                try SubjectQueries(call, names[0]).inAnyContext { try $0.version(names[1], textOnly: true) }
            },
            Route("GET /subjects/*/versions/*/referencedby") {
                try SubjectQueries($0, $1[0]).referrers(of: $1[1])
            },
            Route("POST /subjects/*") { try SubjectQueries($0, $1[0]).inAnyContext { try $0.lookUp() } },
            Route("POST /compatibility/subjects/*/versions") {
                try SubjectQueries($0, $1[0]).check(against: nil)
            },
            Route("POST /compatibility/subjects/*/versions/*") {
                try SubjectQueries($0, $1[0]).check(against: $1[1])
            },
            Route("POST /subjects/*/versions") { try Registration($0, $1[0]).run() },
            Route("DELETE /subjects/*") { try Deletion($0, $1[0]).deleteSubject() },
            Route("DELETE /subjects/*/versions/*") { try Deletion($0, $1[0]).delete(version: $1[1]) },
            Route("DELETE /contexts/*") {
                try Settings($0, ":\(RegistryCall.context(named: $1[0])):").deleteContext()
            },
        ] + settings("") + settings("/*")

    private static func serverID(cluster: String) -> RegistryOutcome {
        let clusters: JSON = [
            "kafka-cluster": .string(cluster), "schema-registry-cluster": .string("schema-registry"),
        ]
        return RegistryOutcome(
            ["scope": ["path": .array([]), "clusters": clusters], "id": .string("")], isStable: true)
    }

    private static func settings(_ suffix: String) -> [Route] {
        [
            Route("GET /config" + suffix) { try Settings($0, $1.first).config() },
            Route("PUT /config" + suffix) { try Settings($0, $1.first).setConfig() },
            Route("DELETE /config" + suffix) { try Settings($0, $1.first).deleteConfig() },
            Route("GET /mode" + suffix) { try Settings($0, $1.first).mode() },
            Route("PUT /mode" + suffix) { try Settings($0, $1.first).setMode() },
            Route("DELETE /mode" + suffix) { try Settings($0, $1.first).deleteMode() },
        ]
    }
}
