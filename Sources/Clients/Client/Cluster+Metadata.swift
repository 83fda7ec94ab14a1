import Messages
import Vocabulary
import Wire

/// Keeping the picture of the cluster fresh: one Metadata request at a time, spaced by the backoff.
extension Cluster {
    /// Requests metadata while a broker is silent, also if that broker has the last request for it.
    /// - Returns: when to check again.
    mutating func checkSilence(at now: Instant) -> Instant? {
        guard view.brokers.count > 1, let due = detector.nextCheck(of: links.values) else { return nil }
        if due > now { return due }
        if detector.responsiveTarget(in: self, at: now) != nil { (metadata.isWanted, metadata.isAsking) = (true, false) }
        return detector.didCheck(at: now)
    }

    mutating func askForMetadata(at now: Instant) {
        if metadata.freshUntil <= now, viewAge > 0 { metadata.isWanted = true }
        guard metadata.isWanted, !metadata.isAsking, metadata.notBefore <= now else { return }
        metadata.isWanted = false
        if settings.usesControllers {
            metadata.isAsking = true
            return send(controllersCall, to: .any, token: Self.metadataToken, at: now)
        }
        if viewAge == 0, let endpoint = controllerListener {
            return unreachable = "\(endpoint) is a controller listener; use a broker's address, or --bootstrap-controller"
        }
        metadata.isAsking = true
        requestMetadata(from: .any, at: now)
    }

    mutating func requestMetadata(from target: Target, at now: Instant) {
        var request = MetadataRequest(allowAutoTopicCreation: settings.allowsTopicCreation)
        if allTopics {
            request.topics = nil
        } else {
            request.topics = topics.sorted().map { name in .init(name: name.text) }
        }
        let call = MessageCall(request, versionMax: 12) { request, version in
            if version < 4 { request.allowAutoTopicCreation = true }  // Old brokers know no other way.
        }
        send(call, to: target, token: Self.metadataToken, at: now)
    }

    mutating func takeMetadata(
        _ frame: RawSpan, bodyAt: Int, version: Int16, on link: LinkID, at now: Instant
    ) throws(ClientError) {
        metadata.isAsking = false
        if settings.usesControllers { return try takeControllers(frame, bodyAt: bodyAt, version: version, at: now) }
        var at = bodyAt
        let response: MetadataResponse
        do throws(WireError) { response = try MetadataResponse(frame, &at, version: version) } catch {
            throw .malformed("Metadata: \(error)")
        }
        if let broker = owners[link]?.broker { metadata.receivedAt[broker] = now }
        if settings.failsOverEarly, !detector.accepts(isStale: view.isNewer(than: response), from: link, at: now) {
            (metadata.isWanted, metadata.notBefore) = (true, now.adding(milliseconds: settings.backoffMinMs))
            return
        }
        view.apply(response)
        viewAge += 1
        for id in settings.failsOverEarly ? detector.replacedLinks(in: self, at: now) : [] {
            effects.append(.close(id))
            lost(id, .timedOut, at: now)
        }
        let isSettled = topics.allSatisfy { name in
            guard let topic = view.topics[name] else { return false }
            return !topic.error.isRetriable && topic.partitions.allSatisfy { $0.leader != .none }
        }
        // An unsettled picture is asked for again, more and more slowly.
        metadata.failures = isSettled ? 0 : metadata.failures + 1
        if !isSettled { metadata.isWanted = true }
        metadata.notBefore = now.adding(milliseconds: backoffMs(failures: max(1, metadata.failures)))
        metadata.freshUntil = now.adding(milliseconds: settings.metadataAgeMaxMs)
    }
}
