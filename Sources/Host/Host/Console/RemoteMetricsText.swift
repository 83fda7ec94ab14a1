import BrokerRuntime

/// The metrics of tiered storage in Prometheus' text format. All are 0 while it is disabled.
enum RemoteMetricsText {
    @_optimize(none)
    static func render(_ text: inout String, _ values: RemoteStorage.Counters) {
        let counters: [(String, UInt64, String)] = [
            ("requests", values.requests, "Requests to the object store, without retries."),
            (
                "request_errors", values.failedRequests,
                "Requests to the object store that failed after their retries."
            ),
            ("lost_reads", values.lostReads, "Reads that found remote data missing or corrupt."),
            ("uploaded_bytes", values.uploadedBytes, "Bytes written to the object store."),
            ("downloaded_bytes", values.downloadedBytes, "Bytes read from the object store."),
            ("deleted_objects", values.deletedObjects, "Objects deleted from the object store."),
        ]
        for (name, value, help) in counters {
            PrometheusText.counter(&text, "broker_remote_\(name)_total", help, value)
        }
        let gauges: [(String, Double, String)] = [
            (
                "remote_log_bytes", Double(values.remoteBytes),
                "Uploaded bytes of the partitions that this broker leads."
            ),
            (
                "remote_log_segments", Double(values.remoteSegments),
                "Remote segments of the partitions that this broker leads."
            ),
            (
                "remote_upload_lag_bytes", Double(values.lagBytes),
                "Committed bytes that this broker has yet to upload."
            ),
            (
                "remote_restoring_partitions", Double(values.restoringPartitions),
                "Elected replicas that take no writes until they have downloaded their log."
            ),
            (
                "remote_upload_interval_seconds", Double(values.uploadIntervalMs ?? 0) / 1000,
                "The value of remote.storage.upload.interval.ms."
            ),
            (
                "restore_point_age_seconds", Double(values.restorePointAgeMs) / 1000,
                "Age of the newest complete restore point, or without one the time since this broker enabled tiered storage."
            ),
        ]
        for (name, value, help) in gauges { PrometheusText.gauge(&text, "broker_\(name)", help, value) }
    }
}
