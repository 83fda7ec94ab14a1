// The configs of a client metrics subscription (KIP-714).
extension ConfigCatalogue {
    @_optimize(none)
    mutating func addClientMetrics() {
        addLines(
            .now, reach: .clusterWide,
            [
                .init(.int, "interval.ms", "300000", "Interval between a client's metric pushes, from 100 to 3600000."),
                .init(.list, "metrics", "", "Prefixes of the metric names to collect, or * for all."),
                .init(.list, "match", "", "Clients to collect from, as a list of attribute=regex. Empty matches all."),
            ])
    }

    /// What `match` can ask of a client.
    static let clientMatches: Set = [
        "client_instance_id", "client_id", "client_software_name", "client_software_version", "client_source_address",
        "client_source_port",
    ]
}
