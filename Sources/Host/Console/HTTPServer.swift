import Glibc
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization
import Vocabulary

/// HTTP for operators: `GET /metrics`, `GET /health`, `GET /ready`, and wishes by POST. One thread; not on any hot path.
///
/// Whoever comes is answered, whatever others do: there are 64 connections at most, and for a new one the one goes that has
/// kept us waiting longest. `HTTPResponder` bounds what one may take. A POST needs the header `x-needletail-admin`,
/// which pages of other sites cannot have a browser send unasked.
package final class HTTPServer: Sendable {
    package struct Answer: Sendable {
        package var status: Int
        package var contentType: String
        package var body: String

        package init(status: Int, contentType: String, body: String) {
            self.status = status
            self.contentType = contentType
            self.body = body
        }
    }

    package struct Request: Sendable {
        package let isPost: Bool
        package let path: String
        /// Behind the question mark, `to=3`.
        package let query: String
    }

    /// Answers a request, now or later; nil is 404.
    package typealias Respond = @Sendable (_ request: Request, _ answer: @escaping @Sendable (Answer?) -> Void) -> Void

    private let group: MultiThreadedEventLoopGroup

    /// - Parameter listener: this server's from here on.
    package init(_ listener: OpenListener, respond: @escaping Respond) {
        group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let connections = HTTPConnections()
        let bootstrap = ServerBootstrap(group: group).childChannelInitializer { channel in
            connections.add(channel)
            return channel.eventLoop.makeCompletedFuture {
                try HTTPResponder.install(on: channel.pipeline.syncOperations, connections, respond)
            }
        }
        do {
            _ = try bootstrap.withBoundSocket(listener.descriptor).wait()
        } catch {
            fatalError("Cannot start the HTTP server: \(error)")  // The system gives no epoll, or no memory.
        }
    }

    /// Closes everything; gives up after a second.
    package func stop() {
        let hasEnded = Monitor(false)
        group.shutdownGracefully { _ in
            hasEnded.withLock { $0 = true }
            hasEnded.wakeAll()
        }
        _ = hasEnded.wait(by: SystemClock.instant().adding(milliseconds: 1000)) { $0 ? () : nil }
    }
}

extension HTTPServer.Answer {
    static func text(_ status: Int, _ line: String) -> HTTPServer.Answer {
        HTTPServer.Answer(status: status, contentType: "text/plain; charset=utf-8", body: Escape.terminal(line) + "\n")
    }
}

/// The open connections, the one that has kept us waiting longest first.
final class HTTPConnections: Sendable {
    private let channels = Mutex<[any Channel]>([])
    private static var countMax: Int { 64 }

    func add(_ channel: any Channel) {
        let oldest = channels.withLock { channels -> (any Channel)? in
            channels.append(channel)
            return channels.count > Self.countMax ? channels.removeFirst() : nil
        }
        oldest?.close(promise: nil)
        channel.closeFuture.whenComplete { [self] _ in remove(channel) }
    }

    /// It sent a whole request.
    func asked(_ channel: any Channel) {
        channels.withLock { channels in
            guard let index = channels.firstIndex(where: { $0 === channel }) else { return }
            channels.append(channels.remove(at: index))
        }
    }

    private func remove(_ channel: any Channel) {
        channels.withLock { $0.removeAll { $0 === channel } }
    }
}
