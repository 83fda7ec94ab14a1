import RemoteLog
import RemoteReads
import Requests
import Vocabulary

/// Runs the lookups of one request that may need the bucket, a few at a time and up to a deadline.
final class RemoteLookUps<Value> {
    typealias LookUp = (Int, RemoteObjects) throws(RemoteError) -> Value
    /// Nil for a lookup that has timed out.
    typealias Results = [Result<Value, RemoteError>?]

    private static var concurrency: Int { 16 }

    private unowned let loop: LoopEnvironment
    private let lookUp: LookUp
    private var waiting: Range<Int>
    private var results: Results
    private var runningCount: Int = 0
    private var timer: LoopTimers.Timer?
    private var completion: ((Results) -> Void)?

    init(count: Int, on loop: LoopEnvironment, _ lookUp: @escaping LookUp) {
        (self.loop, waiting, results) = (loop, 0..<count, Array(repeating: nil, count: count))
        self.lookUp = lookUp
    }

    func run(timeoutMs: Int64, completion: @escaping (Results) -> Void) {
        self.completion = completion
        timer = loop.timers.schedule(at: loop.now.adding(milliseconds: timeoutMs), finish)
        advance()
    }

    private func advance() {
        while runningCount < Self.concurrency, let index = waiting.popFirst() {
            runningCount += 1
            loop.remote.run({ [lookUp] objects throws(RemoteError) in try lookUp(index, objects) }) {
                [self] in
                (results[index], runningCount) = ($0, runningCount - 1)
                advance()
            }
        }
        if runningCount == 0 { finish() }
    }

    private func finish() {
        waiting = 0..<0
        loop.timers.cancel(timer.take())
        completion.take()?(results)
    }
}
