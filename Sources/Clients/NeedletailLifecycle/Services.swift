public import Needletail
public import ServiceLifecycle

extension Producer: Service {
    /// Waits for the shutdown, and then flushes and closes. List it before the services that send through it.
    public func run() async throws {
        try? await gracefulShutdown()
        try await close()
    }
}

extension Coordination: Service {
    /// Waits for the shutdown, and then ends the session.
    public func run() async {
        try? await gracefulShutdown()
        await close()
    }
}

extension Consumer {
    /// A service that calls ``run(_:)``. At a graceful shutdown it finishes its record, commits and leaves the group.
    public func service(_ handler: @escaping @Sendable (ConsumerRecord) async throws -> Void) -> some Service
    {
        HandlerService(
            work: { try await self.run { try await handler($0) } }, stop: shutDownGracefully, close: close)
    }

    /// The same for ``run(concurrency:_:)``.
    public func service(
        concurrency: Int, _ handler: @escaping @Sendable (ConsumerRecord) async throws -> Void
    ) -> some Service {
        HandlerService(
            work: { try await self.run(concurrency: concurrency, handler) }, stop: shutDownGracefully,
            close: close)
    }
}

extension Queue {
    /// A service that calls ``work(concurrency:_:)``. At a graceful shutdown it finishes its running tasks.
    public func service(concurrency: Int = 1, _ handler: @escaping @Sendable (Delivery) async throws -> Void)
        -> some Service
    {
        HandlerService(
            work: { try await self.work(concurrency: concurrency, handler) }, stop: shutDownGracefully,
            close: {})
    }
}

private struct HandlerService: Service {
    let work: @Sendable () async throws -> Void
    let stop: @Sendable () -> Void
    let close: @Sendable () async -> Void

    func run() async throws {
        do {
            try await withGracefulShutdownHandler {
                try await work()
            } onGracefulShutdown: {
                stop()
            }
        } catch {
            await close()
            throw error
        }
    }
}
